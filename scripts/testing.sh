# Sourced by scripts/test and scripts/test-integration: compiles test binaries, runs them in parallel, and reports.
#
# A test that cannot run on a machine writes "skipped: NAME: why" to standard error. With BELLWETHER_STRICT=1 that
# is a failure.
# shellcheck shell=bash

# The same default as in tests/mutate/src/seed.rs.
export PROPTEST_RNG_SEED=${BELLWETHER_SEED:-1}
# Selects the tests of `run_binaries`.
libtest_arguments=()
skip_pattern='skipped: .+: .*'
work=$(mktemp -d)
log=$work/all.log
touch "$log" "$work/binaries"
status=0
trap 'rm -rf "$work"' EXIT
# Background jobs of a script ignore Ctrl-C.
trap 'jobs -p | xargs kill 2>/dev/null; exit 130' INT TERM

# Installs a Debian package unless the given file exists. Without the package, some tests are skipped.
install_for_tests() {
    compgen -G "$2" >/dev/null && return
    if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then return; fi
    install_packages test "$1" || log "test: continuing without $1"
}

# Compiles with these arguments of `cargo test`, and writes "NAME<TAB>EXECUTABLE<TAB>DIRECTORY" for each test binary to
# $work/binaries.
compile_tests() {
    cargo test --no-run --message-format json-render-diagnostics "$@" |
        sed -nE 's|.*"manifest_path":"([^"]*)/Cargo.toml".*"test":true\},"features".*"executable":"([^"]*/([^"/]*)-[0-9a-f]+)".*|\3\t\2\t\1|p' \
            >"$work/binaries"
    [ -s "$work/binaries" ] || die "test: cargo built no test binary"
}

# Runs one binary, and prints its output in one piece. The arguments are a line of $work/binaries, then libtest's.
run_binary() {
    local name=$1 executable=$2 directory=$3 output=$work/${2##*/}.out code=0 limit=()
    shift 3
    command -v timeout >/dev/null && limit=(timeout --kill-after 10s 30m)
    printf '\n     Running %s (%s)\n' "$name" "${directory#"$root/"}" >"$output"
    (cd "$directory" && CARGO_MANIFEST_DIR=$directory exec ${limit[@]+"${limit[@]}"} "$executable" "$@") >>"$output" 2>&1 </dev/null &
    trap 'kill $! 2>/dev/null' TERM
    wait $! || code=$?
    trap - TERM
    [ "$code" = 0 ] || echo "$name (exit status $code)" >>"$work/failed"
    grep -aq '^test result:' "$output" || echo "$name (ended early)" >>"$work/failed"
    tee -a "$log" <"$output"
}

# Runs a number of binaries at once: those that match the patterns and have not run yet, in that order.
run_binaries() {
    local parallel=$1 pattern name executable directory
    shift
    # shellcheck disable=SC2053 # the pattern is a glob
    for pattern in "$@"; do
        while IFS=$'\t' read -r name executable directory; do
            [[ $name = $pattern && ! -e $work/${executable##*/}.started ]] || continue
            touch "$work/${executable##*/}.started"
            # A binary that cannot list its tests is run, so that its error is reported.
            "$executable" --list "${libtest_arguments[@]}" 2>&1 | grep '^0 tests' >/dev/null && continue
            while [ "$(jobs -rp | wc -l)" -ge "$parallel" ]; do sleep 0.2; done
            run_binary "$name" "$executable" "$directory" "${libtest_arguments[@]}" &
        done <"$work/binaries"
    done
    wait
}

# Runs a command and includes its output in the summary.
run_logged() { "$@" 2>&1 | tee -a "$log" || echo "$*" >>"$work/failed"; }

# Runs each test in its own process, as .config/nextest.toml schedules them. Arguments: the program, cargo's arguments.
run_nextest() {
    local nextest=$1 report=$work/junit.xml
    shift
    printf '[profile.default.junit]\npath = "%s"\nstore-success-output = true\n' "$report" >"$work/nextest.toml"
    "$nextest" nextest run --retries 0 --color never --tool-config-file "bellwether:$work/nextest.toml" "$@" 2>&1 |
        tee -a "$log" || echo nextest >>"$work/failed"
    # A skipped test passes, so only the report has its output.
    grep -ahosE "$skip_pattern" "$report" >>"$log" || true
    # Use libtest's words in the summary: what nextest calls skipped are the ignored tests.
    sed -i -E '/^ +Summary \[/ { s/^/test result:/; s/skipped/ignored/; s/timed out|exec failed/failed/g; }' "$log"
}

# Sums a count, such as `passed`, over the summary lines of libtest, Vitest and Playwright.
count() {
    { grep -aE '^test result:|^ +Tests |^ +[0-9]+ (passed|failed)' "$log" | grep -aoE "[0-9]+ $1" || true; } |
        awk '{ n += $1 } END { print n + 0 }'
}

# Prints the error of each failed test. In the full output it follows long node logs, which CI systems truncate.
print_errors() {
    awk '/^---- .* stdout ----$|^ +FAIL \[/ { inside = 1; left = 1 }
        /^failures:$/ { inside = 0 }
        /^ *Error: |^ *thread .* panicked at / { left = 6 }
        inside && left-- > 0 && NF { print substr($0, 1, 1000) }' "$log"
}

# Prints skips, failures, a closing remark and the totals, and exits.
finish() {
    local skips totals
    # libtest may have begun the line already. Vitest and Playwright only count their skips.
    skips=$(grep -aoE -e "$skip_pattern" -e '^ +(Tests .*)?[0-9]+ (skipped|todo)' "$log" | sort -u || true)
    totals="$(count passed) passed, $(count failed) failed"
    log ""
    if [ -n "$skips" ]; then
        log "$skips"
        totals+=", $(grep -c . <<<"$skips") skipped"
        [ "${BELLWETHER_STRICT:-}" != 1 ] || { log "test: BELLWETHER_STRICT=1 allows no skipped test" && status=1; }
    fi
    if [ -s "$work/failed" ]; then
        log "test: failed: $(paste -sd, "$work/failed")"
        grep -aE '^test .* FAILED$|^ +(FAIL|TIMEOUT|SIG[A-Z]+) \[' "$log" | sort -u >&2 || true
        print_errors >&2
        [ -z "${BELLWETHER_SEED:-}" ] || log "test: this run had BELLWETHER_SEED=$BELLWETHER_SEED"
        status=1
    fi
    [ "$(count passed)" != 0 ] || { log "test: no test passed" && status=1; }
    log "test: $(count ignored) ignored, $((SECONDS / 60)) min $((SECONDS % 60)) s"
    echo "$totals"
    [ $# = 0 ] || log "$1"
    exit "$status"
}

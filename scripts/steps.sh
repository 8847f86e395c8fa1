# Sourced by .ci/run, scripts/verify and scripts/test-all: runs named steps, and reports their times and failures.
# shellcheck shell=bash

step_report=()
has_failed_step=
step_output=$(mktemp)
trap 'rm -f "$step_output"' EXIT

# Arguments: seconds, the result, the name.
report_line() { printf '%4d min %2d s  %-6s  %s' "$(($1 / 60))" "$(($1 % 60))" "$2" "$3"; }

# Continues after a failure, so that one run reports all problems. Arguments: the name, the command.
step() {
    local name=$1 started=$SECONDS result=ok
    shift
    log "==> $name"
    if ! "$@" | tee -a "$step_output"; then
        result=FAILED
        has_failed_step=1
    fi
    step_report+=("$(report_line "$((SECONDS - started))" "$result" "$name")")
}

# Prints the steps and the sum of their test counts. Exits if a step failed.
finish_steps() {
    printf '%s\n' "" "${step_report[@]}" "$(report_line "$SECONDS" "" "in total")" >&2
    awk '/^[0-9]+ passed, [0-9]+ failed/ { passed += $1; failed += $3 }
        END { if (passed + failed) printf "total: %d passed, %d failed\n", passed, failed }' "$step_output"
    [ -z "$has_failed_step" ] || exit 1
}

# Call this before a slow step, so that a quick failure is reported quickly.
stop_if_failed() { [ -z "$has_failed_step" ] || finish_steps; }

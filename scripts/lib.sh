# Shared paths and helper functions, sourced by every script.
#
# Expensive build outputs are cached outside the clone, so that a fresh clone does not compile RocksDB again. The cache
# is $BELLWETHER_CACHE, or bellwether/ in the user's cache directory.
# shellcheck shell=bash
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"

# Messages go to standard error, so that standard output contains only results.
log() { printf '%s\n' "$*" >&2; }

die() {
    log "$*"
    exit 1
}

# Exits unless each value is valid. Arguments: the start of the message, the valid values as one string, the values.
require_one_of() {
    local value
    for value in "${@:3}"; do
        [[ " $2 " = *" $value "* ]] || die "$1 \`$value\`; expected one of: $2"
    done
}

# Succeeds if the script may prompt the user.
can_prompt() { [ -t 0 ] && [ -z "${CI:-}" ] && [ "${BELLWETHER_YES:-}" != 1 ]; }

# Installs Debian or Ubuntu packages without their recommended extras. Prints the commands first and, on a terminal,
# prompts for confirmation. Fails if the user declines.
# Arguments: the prefix for messages, the packages.
install_packages() {
    local prefix=$1 sudo=() install reply
    shift
    [ "$(id -u)" = 0 ] || sudo=(sudo)
    install=("${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$@")
    log "$prefix: the packages $* are missing; installing them with:"
    log "  ${sudo[*]:+sudo }apt-get update -q"
    log "  ${install[*]}"
    if can_prompt; then
        printf 'Continue? [Y/n] ' >&2
        read -r reply || reply=n
        case $reply in "" | [Yy] | [Yy][Ee][Ss]) ;; *) return 1 ;; esac
    fi
    "${sudo[@]}" apt-get update -q >&2 || log "$prefix: apt-get update failed; continuing with the existing package lists"
    "${install[@]}" >&2
}

# Lists tracked and untracked files, except ignored and deleted ones.
project_files() {
    local file
    git ls-files --cached --others --exclude-standard -- "$@" | while read -r file; do
        if [ -f "$file" ]; then printf '%s\n' "$file"; fi
    done
}

# Prints the version of a package in Cargo.lock.
locked_version() {
    awk -F '"' -v name="$1" '/^name = /{ found = $2 == name } /^version = / && found { print $2; exit }' Cargo.lock
}

cache=${BELLWETHER_CACHE:-${XDG_CACHE_HOME:-${HOME:?is not set; set BELLWETHER_CACHE}/.cache}/bellwether}
# cargo would resolve a relative path against each directory that it runs in.
case $cache in /*) ;; *) cache=$root/$cache ;; esac
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$cache/target}

# The RocksDB libraries that scripts/rocksdb provides. Increment the number after the version whenever their build
# changes.
rocksdb_release=$cache/rocksdb/$(locked_version librocksdb-sys)-2
rocksdb_dev=$rocksdb_release-dev

# Selects the library that cargo links: the optimised one if it has been built, or else the one for development.
select_rocksdb() {
    export ROCKSDB_LIB_DIR=$rocksdb_dev ROCKSDB_STATIC=1
    [ ! -f "$rocksdb_release/librocksdb.a" ] || ROCKSDB_LIB_DIR=$rocksdb_release
    [ ! -f "$ROCKSDB_LIB_DIR/librocksdb.so" ] || unset ROCKSDB_STATIC
}
select_rocksdb

# Prints the output directory of a profile. cargo uses "debug" for both `dev` and `test`.
profile_dir() {
    case $1 in
        dev | test) printf '%s/debug\n' "$CARGO_TARGET_DIR" ;;
        *) printf '%s/%s\n' "$CARGO_TARGET_DIR" "$1" ;;
    esac
}

# The node's cargo features whose SDKs are slow to compile. `make run` and `make test` leave them out.
# shellcheck disable=SC2034 # used by the scripts that source this one
optional_features=(aws google azure s3)

# The areas of integration tests that .ci/run includes, and those that `make test-all` adds.
# shellcheck disable=SC2034
core_areas=(databases full kubernetes pulsar ui)
# shellcheck disable=SC2034
other_areas=(alertmanager brokers chaos clients clouds findings hosts logs mail networks oidc profiles prometheus sinks stores)

# Sets `selection` to cargo's arguments. Arguments: the profile, and a comma-separated list of optional features or `all`.
select_crates() {
    local name
    selection=(--workspace)
    if [ -z "$2" ]; then
        for name in cloud source-aws source-google source-azure bench fuzz; do selection+=(--exclude "bellwether-$name"); done
    fi
    for name in ${2//,/ }; do selection+=(--features "bellwether-node/${name/#all/full}"); done
    # Development builds have the features that tests need, so that both share their crates. Optimised builds must not.
    case $1 in
        dev | test) [ -z "$2" ] || selection+=(--features bellwether-cloud/testing) ;;
        *) selection+=(--exclude bellwether-workspace-hack) ;;
    esac
}

# Builds binaries. $features limits the optional features. Arguments: the profile, then cargo's arguments.
build() {
    local profile=$1 selection
    shift
    select_crates "$profile" "${features-all}"
    cargo build --profile "$profile" "${selection[@]}" "$@"
}

# Sets `bin` to the binary that $BIN selects for a package or an image, and `crate` to its cargo package.
# shellcheck disable=SC2034 # used by the scripts that source this one
select_binary() {
    bin=${BIN:-bellwether}
    case $bin in
        bellwether) crate=bellwether-node ;;
        bellwether-agent) crate=$bin ;;
        *) die "unknown BIN \`$bin\`; expected bellwether or bellwether-agent" ;;
    esac
}

# Must run before every build. Clones share the target directory, and cargo detects changes only by modification time.
# So if another clone built last, this deletes the fingerprints of the workspace crates. What clippy-driver compiles
# has other file names, so .ci/run and a clone's own builds do not disturb each other.
prepare_build() {
    local owner_file=$CARGO_TARGET_DIR/.bellwether-clone${RUSTC_WORKSPACE_WRAPPER:+-ci}
    select_rocksdb
    scripts/ui retry
    mkdir -p "$CARGO_TARGET_DIR"
    if [ -f "$owner_file" ] && [ "$(cat "$owner_file")" != "$root" ]; then
        rm -rf "$CARGO_TARGET_DIR"/*/build/bellwether-*/*/fingerprint
    fi
    printf '%s\n' "$root" >"$owner_file"
}

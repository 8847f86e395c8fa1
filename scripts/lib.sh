# Sourced by every script: where things are kept, and how we speak.
#
# What is expensive to build lives outside the clone, so that a fresh clone does not compile
# RocksDB again: $BELLWETHER_CACHE, or bellwether/ in the user's cache directory.
# shellcheck shell=bash
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"

# Scripts talk on standard error; what a program prints stays alone on standard output.
say() { printf '%s\n' "$*" >&2; }

die() {
    say "$*"
    exit 1
}

# Whether a person sits there who can be asked.
can_ask() { [ -t 0 ] && [ -z "${CI:-}" ] && [ "${BELLWETHER_YES:-}" != 1 ]; }

# Installs packages of Debian or Ubuntu, without recommended extras, so that the machine stays as small as
# it was: who wants them, the packages. Says first what it runs, and asks a person; fails where the answer is no.
install_packages() {
    local who=$1 rights=() install answer
    shift
    [ "$(id -u)" = 0 ] || rights=(sudo)
    install=("${rights[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$@")
    say "$who: this machine lacks the packages $*; they are installed by"
    say "  ${rights[*]:+sudo }apt-get update -q"
    say "  ${install[*]}"
    if can_ask; then
        printf 'Go on? [Y/n] ' >&2
        read -r answer || answer=n
        case $answer in "" | [Yy] | [Yy][Ee][Ss]) ;; *) return 1 ;; esac
    fi
    "${rights[@]}" apt-get update -q >&2 || say "$who: apt-get update failed; trying with the lists there are"
    "${install[@]}" >&2
}

# Tracked files and those about to be, less the ones about to go.
ours() {
    local file
    git ls-files --cached --others --exclude-standard -- "$@" | while read -r file; do
        if [ -f "$file" ]; then printf '%s\n' "$file"; fi
    done
}

# The version of a package that Cargo.lock pins.
locked_version() {
    awk -F '"' -v name="$1" '/^name = /{ found = $2 == name } /^version = / && found { print $2; exit }' Cargo.lock
}

cache=${BELLWETHER_CACHE:-${XDG_CACHE_HOME:-${HOME:?is not set; set BELLWETHER_CACHE}/.cache}/bellwether}
# cargo would take a relative path as one below each folder that it is called in.
case $cache in /*) ;; *) cache=$root/$cache ;; esac
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$cache/target}

# The RocksDB libraries that scripts/rocksdb provides. The number after the version grows with each change of how
# they are built.
rocksdb_release=$cache/rocksdb/$(locked_version librocksdb-sys)-2
rocksdb_dev=$rocksdb_release-dev

# Selects the library that cargo links: the optimised one if it has been built, or else the one for development.
select_rocksdb() {
    export ROCKSDB_LIB_DIR=$rocksdb_dev ROCKSDB_STATIC=1
    [ ! -f "$rocksdb_release/librocksdb.a" ] || ROCKSDB_LIB_DIR=$rocksdb_release
    [ ! -f "$ROCKSDB_LIB_DIR/librocksdb.so" ] || unset ROCKSDB_STATIC
}
select_rocksdb

# The folder of a profile's outputs: cargo calls that of `dev` and `test` "debug".
profile_dir() {
    case $1 in
        dev | test) printf '%s/debug\n' "$CARGO_TARGET_DIR" ;;
        *) printf '%s/%s\n' "$CARGO_TARGET_DIR" "$1" ;;
    esac
}

# The node's cargo features whose SDKs are slow to compile. `make run` and `make test` leave them out.
# shellcheck disable=SC2034 # used by the scripts that source this one
optional_features=(aws google azure s3)

# Prints cargo's arguments for a profile and a comma-separated list of optional features, or `all`. Features are resolved
# for the whole workspace and include what tests need, so that all builds and tests share the compiled dependencies.
cargo_arguments() {
    local profile=$1 feature
    printf -- '--profile %s --workspace' "$profile"
    case $profile in dev | test) printf ' --features bellwether-node/test-util,bellwether-cloud/testing' ;; esac
    [ "$2" != all ] || return 0
    printf ' --no-default-features'
    for feature in core ${2//,/ }; do printf ' --features bellwether-node/%s' "$feature"; done
}

# Builds binaries: the profile, then cargo's arguments. $features limits the optional features.
build() {
    local profile=$1
    shift
    # shellcheck disable=SC2046 # several words
    cargo build $(cargo_arguments "$profile" "${features-all}") "$@"
}

# Before every build. cargo tells outputs of two clones apart by nothing but the age of the
# sources: when another clone has built here before, what it built of ours is forgotten.
prepare_build() {
    local claim=$CARGO_TARGET_DIR/.bellwether-clone
    select_rocksdb
    # Once, however many scripts call each other.
    [ -n "${BELLWETHER_PAGES_TRIED:-}" ] || scripts/ui
    export BELLWETHER_PAGES_TRIED=1
    mkdir -p "$CARGO_TARGET_DIR"
    [ "$(cat "$claim" 2>/dev/null)" = "$root" ] && return
    rm -rf "$CARGO_TARGET_DIR"/*/.fingerprint/bellwether-*
    printf '%s\n' "$root" >"$claim"
}

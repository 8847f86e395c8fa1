# The version, the architecture and the binaries of a release, for scripts/dist, scripts/package and scripts/image.
# shellcheck shell=bash disable=SC2034 # used by the scripts that source this one

version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -n 1)
machine=$(uname -m)
# The architecture's name in Debian and in images.
case $machine in
    x86_64) arch=amd64 ;;
    aarch64) arch=arm64 ;;
    *) arch=$machine ;;
esac
# The commit's time, so that builds are reproducible.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
umask 022

# Sets `BIN_DIR` to a directory with a binary, which it builds for this machine unless the caller has set that variable.
# The node comes with the agent, which it offers for download. Arguments: the profile, the binary's name.
provide_binaries() {
    local name
    if [ -z "${BIN_DIR:-}" ]; then
        # For every profile: other machines cannot load a shared library from the cache.
        scripts/setup release
        [ "$2" != bellwether ] || scripts/ui need
        prepare_build
        # cargo compiles all C code again when this changes, which the commit's time always does.
        local -x SOURCE_DATE_EPOCH=0
        if [ "$2" = bellwether ]; then build "$1" --bin "$2" --bin bellwether-agent; else build "$1" --bin "$2"; fi >&2
        BIN_DIR=$(profile_dir "$1")
    fi
    for name in "$2" bellwether-agent; do
        [ -x "$BIN_DIR/$name" ] || die "BIN_DIR: there is no executable $BIN_DIR/$name"
    done
}

# Prints the shared libraries that a binary names.
needed_libraries() { objdump -p "$1" | awk '$1 == "NEEDED" { print $2 }'; }

# Prints "NAME PATH" for each shared library that a binary loads. Debian's are preferred to others of the same name,
# such as those of a newer GCC, unless they are too old.
linked_libraries() {
    local listing
    # ldd fails for a static binary.
    listing=$(LD_LIBRARY_PATH=/usr/lib/$machine-linux-gnu${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} ldd "$1" 2>&1) || true
    [[ $listing != *"not found"* ]] || listing=$(ldd "$1" 2>&1) || true
    [[ $listing != *"not found"* ]] || die "$1 cannot start: $(grep 'not found' <<<"$listing")"
    awk '$2 == "=>" { print $1, $3 } $2 != "=>" && $1 ~ /^\// { print $1, $1 }' <<<"$listing"
}

# Prints the symbol versions that a binary needs, such as GLIBC_2.28, in ascending order.
needed_versions() { objdump -p "$1" | awk '$1 ~ /^0x/ && $2 ~ /^0x/ && NF == 4 { print $4 }' | sort -uV; }

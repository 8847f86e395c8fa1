# Helpers for the demos, sourced after lib.sh: track background processes, wait for conditions, and clean up on exit.
# shellcheck shell=bash

demo=$(basename "$0")
home=${DEMO_DIR:-$root/data}/$demo
rm -rf "$home"
mkdir -p "$home"
# Deny access to other users.
chmod go= "$home"

# The PIDs of all background processes.
pids=()
stopped() { trap - EXIT INT TERM; for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null || true; done; wait; }
trap stopped EXIT
trap 'exit 1' INT TERM

# Stops tracking a process, so that its exit is not treated as a failure.
forget() {
    local pid left=()
    for pid in "${pids[@]}"; do [ "$pid" = "$1" ] || left+=("$pid"); done
    pids=("${left[@]}")
}

# Polls a command until it succeeds. Exits with an error on timeout, or if a tracked process exits.
# Arguments: the timeout in seconds, a description of the condition, the command.
until_it() {
    local seconds=$1 what=$2 waited=0 pid
    shift 2
    until "$@" >/dev/null 2>&1; do
        waited=$((waited + 1))
        [ "$waited" -le $((seconds * 2)) ] || die "$demo: timed out waiting for $what; see $home"
        for pid in "${pids[@]}"; do
            kill -0 "$pid" 2>/dev/null || die "$demo: a background process exited while waiting for $what; see $home"
        done
        sleep 0.5
    done
}

# Exits with an error if one of the loopback ports is in use. Arguments: the remedy to suggest, the ports.
must_be_free() {
    local remedy=$1 port
    shift
    for port in "$@"; do
        ! (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null ||
            die "$demo: port $port is in use; $remedy first"
    done
}

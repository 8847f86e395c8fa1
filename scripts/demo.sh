# Helpers for the demos, sourced after lib.sh: track background processes, wait for conditions, and clean up on exit.
# shellcheck shell=bash

demo=$(basename "$0")
base_dir=${DEMO_DIR:-$root/data}/$demo
rm -rf "$base_dir"
mkdir -p "$base_dir"
# Deny access to other users.
chmod go= "$base_dir"

# The PIDs of all background processes.
pids=()
cleanup() { trap - EXIT INT TERM; for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null || true; done; wait; }
trap cleanup EXIT
trap 'exit 1' INT TERM

# Stops tracking a process, so that its exit is not treated as a failure.
untrack() {
    local pid remaining=()
    for pid in "${pids[@]}"; do [ "$pid" = "$1" ] || remaining+=("$pid"); done
    pids=("${remaining[@]}")
}

# Polls a command until it succeeds. Exits with an error on timeout, or if a tracked process exits.
# Arguments: the timeout in seconds, a description of the condition, the command.
wait_until() {
    local seconds=$1 condition=$2 attempts=0 pid
    shift 2
    until "$@" >/dev/null 2>&1; do
        attempts=$((attempts + 1))
        [ "$attempts" -le $((seconds * 2)) ] || die "$demo: timed out waiting for $condition; see $base_dir"
        for pid in "${pids[@]}"; do
            kill -0 "$pid" 2>/dev/null || die "$demo: a background process exited while waiting for $condition; see $base_dir"
        done
        sleep 0.5
    done
}

# Sourced by each scenario. A scenario is PID 1 of its own namespaces, so its ports are free, and its processes and
# mounts end with it. Its working directory is temporary, and its components are in PATH.
# shellcheck shell=bash
set -euo pipefail
[ $$ = 1 ] || { echo "run this with: make test-integration AREA=profiles" >&2 && exit 2; }

scenarios=$(dirname "${BASH_SOURCE[0]}")
# Overrides of the profile's limits, as JSON.
limits='{}'

# Standard output carries the steps, so the servers' output goes to standard error.
exec 3>&1 >&2

# Has the test run a step, and waits for it. ../monitor.rs describes the steps.
step() {
    local IFS=$'\t'
    echo "$*" >&3
    read -r _
}
monitor() { step monitor "$limits" "$@"; }
stays_healthy() { step stays_healthy; }
pages_once() { step pages_once "$1"; }
recovers() { step recovers; }

# Repeats a command until it succeeds, for at most five minutes.
retry() {
    local deadline=$((SECONDS + 300))
    until "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || { echo "timed out: $*" && return 1; }
        sleep 0.2
    done
}

request() { curl --noproxy '*' --silent --fail --max-time 10 --output /dev/null "$@"; }

# Runs a client of traffic.py. Start it with `&`.
traffic() { exec python3 -B "$scenarios/traffic.py" "$@"; }

# Stops processes, and waits until their ports are free.
stop() {
    kill "$@"
    wait "$@" || true
}

# shellcheck shell=sh disable=SC2154 # setup.sh sets the paths
# Installs the agent as a service, and enrols it. A node serves this file after service.sh, setup.sh and the functions
# `print_unit` and `print_config`; see api/src/agents/install.rs.
#
#   sh install.sh MACHINE=SHA256[,…] --server URL --token TOKEN [--name NAME] [--proxy URL]
#
# Invariant: it succeeds only if the cluster has accepted the agent. Otherwise the earlier settings and binary apply again.

data=/var/lib/$package
config=/etc/$package/agent.yaml
# Only for hosts without systemd.
log_file=/var/log/$package.log
pid_file=/run/$package.pid
journal_override=/run/systemd/system/$package.service.d/zz-installer.conf
# Two of the agent's attempts to connect, which time out after 30 s.
timeout_seconds=60

read_arguments() {
    checksums=$1
    shift
    servers=
    while [ $# -gt 0 ]; do
        case $1 in
            --*=*)
                option=$1
                shift
                set -- "${option%%=*}" "${option#*=}" "$@"
                ;;
        esac
        case $1 in
            --server) servers=${servers:+$servers,}${2%/} ;;
            --token) export BELLWETHER_AGENT_TOKEN="$2" ;;
            --name) export BELLWETHER_AGENT_NAME="$2" ;;
            --proxy) export BELLWETHER_AGENT_PROXY="$2" ;;
            *) fail "unknown option $1; expected --server, --token, --name or --proxy" ;;
        esac
        [ $# -gt 1 ] || fail "$1 needs a value"
        shift 2
    done
    export BELLWETHER_AGENT_SERVER="$servers"
    validate_variables
}

has_checksum() { [ -f "$1" ] && [ "$(sha256sum <"$1")" = "$2  -" ]; }

# Prints the proxy of the environment, unless the server is reachable without it.
needed_proxy() {
    case $servers in
        https:*) proxy=${https_proxy:-${HTTPS_PROXY:-}} ;;
        *) proxy=${http_proxy:-} ;;
    esac
    proxy=${proxy:-${all_proxy:-${ALL_PROXY:-}}}
    [ -z "$proxy" ] || fetch "${servers%%,*}" install.sh --noproxy '*' --max-time 5 >/dev/null 2>&1 || echo "$proxy"
}

# The checksum authenticates the file, so the host need not trust the node's certificate.
fetch() {
    url=$1/api/v1/agent-files/$2
    shift 2
    curl --fail --silent --show-error --insecure --globoff --compressed --speed-time "$timeout_seconds" \
        ${BELLWETHER_AGENT_PROXY:+--proxy "$BELLWETHER_AGENT_PROXY"} "$@" "$url"
}

# During an upgrade, the nodes behind a load balancer have different agents, so each server gets several attempts.
fetch_agent() {
    remaining=$servers,$servers,$servers,
    while [ -n "$remaining" ]; do
        server=${remaining%%,*}
        remaining=${remaining#*,}
        echo "Downloading the agent from $server"
        fetch "$server" "$machine" --retry 4 --connect-timeout 10 --output "$local_binary.new" || continue
        ! has_checksum "$local_binary.new" "$checksum" || return 0
        echo "The download has the wrong checksum; if the node has been upgraded, create a new command." >&2
    done
    fail "cannot download the agent"
}

download() {
    machine=$(uname -m)
    checksum=$(echo "$checksums" | tr , '\n' | sed -n "s/^$machine=//p")
    [ -n "$checksum" ] ||
        fail "the node has no agent for $machine; install the agent's package, and run this command again"
    ! has_checksum "$local_binary" "$checksum" || return 0
    mkdir -p "${local_binary%/*}"
    fetch_agent
    chmod 0755 "$local_binary.new"
    "$local_binary.new" --version || fail "the node's agent does not run on this system; use the static agent or the agent's image"
    if [ -e "$local_binary" ]; then ln -f "$local_binary" "$local_binary.old"; fi
    mv "$local_binary.new" "$local_binary"
}

install_files() {
    binary=/usr/bin/$package
    if [ -x "$binary" ] && { [ -e "/usr/lib/systemd/system/$package.service" ] ||
        [ -e "/lib/systemd/system/$package.service" ]; }; then
        echo "Using the installed package: $("$binary" --version)"
        return
    fi
    if [ -e "$local_unit" ] && ! grep -qxF "$marker" "$local_unit"; then
        fail "$local_unit is masked or was written by someone else; remove it, and run this command again"
    fi
    download
    create_user
    mkdir -p "${config%/*}" "${local_unit%/*}"
    [ -e "$config" ] || print_config >"$config"
    { echo "$marker"; print_unit | sed "/^Documentation=/d; s|=$binary |=$local_binary |"; } >"$local_unit"
    binary=$local_binary
}

if has_systemd; then
    start_agent() {
        systemctl daemon-reload
        # Repeated commands would reach the unit's rate limit.
        systemctl reset-failed "$package" 2>/dev/null || true
        started=$(date +%s.%6N)
        systemctl start "$package"
    }
    # The result is read from the journal, so a log that the administrator has redirected goes there meanwhile.
    capture_log() {
        systemctl daemon-reload
        systemctl cat "$package" 2>/dev/null | grep -q '^ *Standard\(Output\|Error\)' || return 0
        mkdir -p "${journal_override%/*}"
        printf '[Service]\nStandardOutput=journal\nStandardError=journal\n' >"$journal_override"
    }
    stop_agent() { systemctl stop "$package" 2>/dev/null || true; }
    is_running() { systemctl --quiet is-active "$package"; }
    print_log() { journalctl --quiet --no-pager --output cat --identifier "$package" --since "@$started"; }
else
    start_agent() {
        install -d -m 0700 -o "$package" -g "$package" "$data"
        install -m 0600 /dev/null "$log_file"
        # chroot changes the user without a further process, unlike su.
        # shellcheck disable=SC2016 # the inner shell expands them
        env -i PATH="$PATH" setsid sh -ac '. "$0"; exec "$@"' "$environment" \
            chroot --userspec "$package:$package" / "$binary" </dev/null >>"$log_file" 2>&1 &
        echo $! >"$pid_file"
    }
    stop_agent() {
        if is_running; then kill "$(cat "$pid_file")"; fi
        while is_running; do sleep 1; done
    }
    is_running() { [ -s "$pid_file" ] && grep -qs "bin/$package" "/proc/$(cat "$pid_file")/cmdline"; }
    print_log() { cat "$log_file"; }
fi

wait_for_connection() {
    for _ in $(seq "$timeout_seconds"); do
        sleep 1
        is_running || return 1
        if print_log | grep -m 1 -o 'connected to http.*'; then return; fi
    done
    return 1
}

enrol() {
    stop_agent
    if [ -e "$environment" ]; then cp -p "$environment" "$backup/"; fi
    store_variables
    trap 'roll_back; clean_up' EXIT
    # The service's user owns this directory, so root must not follow its links.
    if [ -f "$data/identity.json" ]; then cp -a "$data/identity.json" "$backup/"; fi
    # An agent that was started by hand has left files of root.
    if [ -d "$data" ]; then chown -RP "$package:$package" "$data"; fi
    if has_systemd; then capture_log; fi
    if ! { start_agent && wait_for_connection; }; then
        print_log | tail | grep . >&2 || echo "The agent's log, from which this command reads the result, is empty." >&2
        fail "the enrolment has failed; correct the problem above, and run the command again"
    fi
    trap clean_up EXIT
    print_log | grep -q 'enrolled as' || echo "This host was already enrolled, so the token's labels were not applied."
    if [ -e "$journal_override" ]; then
        rm "$journal_override"
        stop_agent
        start_agent
    fi
}

# A first attempt retains its identity, because the cluster may have accepted it without a response.
roll_back() {
    stop_agent
    rm -f "$environment" "$journal_override"
    [ -e "$backup/environment" ] || return 0
    if [ -e "$local_binary.old" ]; then mv "$local_binary.old" "$local_binary"; fi
    cp -p "$backup/environment" "$environment"
    if [ -e "$backup/identity.json" ]; then cp -aT --remove-destination "$backup/identity.json" "$data/identity.json"; fi
    start_agent
    echo "The agent was restarted with its earlier settings." >&2
}

clean_up() { rm -rf "$backup" "$local_binary.new" "$local_binary.old"; }

read_arguments "$@"
[ "$(uname -s)" = Linux ] || fail "the agent runs only on Linux"
# Neither sudo nor the service inherits the environment.
if [ -z "${BELLWETHER_AGENT_PROXY+set}" ] && proxy=$(needed_proxy) && [ -n "$proxy" ]; then
    set -- "$@" --proxy "$proxy"
    read_arguments "$@"
fi
if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || fail "run this command as root"
    exec sudo sh "$0" "$@"
fi
# `su` without a login shell omits these directories.
PATH=$PATH:/usr/sbin:/sbin
umask 022
backup=$(mktemp -d)
trap clean_up EXIT
trap 'exit 1' HUP INT TERM
install_files
enrol
if has_systemd; then
    systemctl --quiet enable "$package"
    echo "The agent is enrolled, and starts at boot. Its log: journalctl -u $package"
else
    echo "The agent is enrolled and running. Its log: $log_file"
    echo "warning: this host has no systemd; make its init system run $binary as the user $package at boot" >&2
fi

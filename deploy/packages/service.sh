# shellcheck shell=sh disable=SC2154 # node/setup.sh or agent/setup.sh sets `package`
# The start of each package script and of the agent's installer. The package, its user and its unit share one name.
set -e

has_systemd() { [ -d /run/systemd/system ]; }

create_user() {
    ! getent passwd "$package" >/dev/null || return 0
    getent group "$package" >/dev/null || groupadd --system "$package"
    useradd --system --gid "$package" --home-dir "/var/lib/$package" --shell /usr/sbin/nologin "$package"
}

# shellcheck shell=sh disable=SC2154 # node/setup.sh or agent/setup.sh sets `package`
# The package scripts. scripts/package joins service.sh, a setup.sh, this file and a call of one of these functions.
#
# Invariant: an upgrade restarts a running service, and never enables or unmasks one that the administrator turned off.
# A service that fails to start does not fail the package manager's transaction.

unit=$package.service

reload_units() { ! has_systemd || systemctl daemon-reload || true; }

# Debian's helpers remember the administrator's choices across a removal, and obey policy-rc.d.
deb_postinstall() {
    [ "$1" != configure ] || configure
    deb-systemd-helper unmask "$unit" >/dev/null || true
    action=update-state
    if deb-systemd-helper --quiet was-enabled "$unit"; then action=enable; fi
    deb-systemd-helper "$action" "$unit" >/dev/null || true
    reload_units
    ! has_systemd || deb-systemd-invoke restart "$unit" || true
}

deb_preremove() {
    if [ "$1" = remove ] && has_systemd; then deb-systemd-invoke stop "$unit" || true; fi
}

deb_postremove() {
    if [ "$1" = purge ]; then
        rm -rf "/etc/${package:?}" "/var/lib/${package:?}"
        deb-systemd-helper purge "$unit" >/dev/null || true
    fi
    reload_units
}

# rpm passes the number of versions that are installed after the step.
rpm_postinstall() {
    configure
    action=try-restart
    if [ "$1" = 1 ]; then
        action=restart
        systemctl --quiet enable "$unit" || true
    fi
    reload_units
    ! has_systemd || systemctl "$action" "$unit" || true
}

rpm_preremove() {
    [ "$1" = 0 ] || return 0
    systemctl --quiet disable "$unit" || true
    ! has_systemd || systemctl stop "$unit" || true
}

rpm_postremove() { reload_units; }

# shellcheck shell=sh
package=bellwether-agent
environment=/etc/$package/environment
variables="BELLWETHER_AGENT_SERVER BELLWETHER_AGENT_TOKEN BELLWETHER_AGENT_NAME BELLWETHER_AGENT_PROXY"
# The files of install.sh, and the first line of its unit.
local_binary=/usr/local/bin/$package
local_unit=/etc/systemd/system/$package.service
marker="# Written by the agent's installer. To change it, run: systemctl edit $package"

fail() {
    printf '%s\n' "$package: $*" >&2
    exit 1
}

# Rejects the characters that systemd or a shell would interpret in the file, such as quotes and line breaks.
validate_variables() {
    for name in $variables; do
        case $(printenv "$name") in *[!A-Za-z0-9._~:/,=+@%[\]-]*)
            fail "$name may contain only letters, digits and ._~:/,=+@%[]-; correct it, and run the command again"
            ;;
        esac
    done
}

# Replaces the variables that the caller has set. Other lines are retained.
store_variables() (
    umask 077
    for name in $variables; do
        value=$(printenv "$name") || continue
        { grep -sv "^$name=" "$environment" || true; printf '%s=%s\n' "$name" "$value"; } >"$environment.new"
        mv "$environment.new" "$environment"
    done
)

# Creates the service user, and stores the server, token, name and proxy from the package manager's environment.
configure() {
    create_user
    # The installer's files would take precedence over those of the package.
    if grep -qsxF "$marker" "$local_unit"; then
        rm -f "$local_unit" "$local_binary"
        systemctl --quiet reenable "$package" || true
    fi
    if [ -e "$environment" ] || { [ -n "${BELLWETHER_AGENT_SERVER:-}" ] && [ -n "${BELLWETHER_AGENT_TOKEN:-}" ]; }; then
        validate_variables
        store_variables
    else
        echo "To enrol this host, run the command that \`bellwether agent token create\` prints."
    fi
}

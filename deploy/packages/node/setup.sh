# shellcheck shell=sh
package=bellwether

# Creates the service user and, if there is no configuration yet, generates one for this host.
configure() {
    config=/etc/$package/bellwether.yaml
    create_user
    install -d -m 0700 -o "$package" -g "$package" "/var/lib/$package"
    [ ! -e "$config" ] || return 0
    install -d "/etc/$package"
    /usr/bin/bellwether config init --data-dir "/var/lib/$package" >"$config.new"
    # The file may later contain passwords.
    chown "root:$package" "$config.new"
    chmod 0640 "$config.new"
    mv "$config.new" "$config"
    echo "The configuration is $config, and the dashboard is at http://127.0.0.1:7420"
}

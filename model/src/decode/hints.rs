//! Hints for names that are misplaced, or that other monitors use (Prometheus, blackbox exporter, Gatus, Uptime Kuma).
//!
//! Hints only change error messages; they never make a document valid. Names in the tables are separated by spaces.

use crate::ResourceType::{self, Database, Endpoint, Host, Service};

/// One key of each probing check kind that no other mapping has.
const CHECKS: &str = "body_contains send starttls max_loss_percent";
/// A key that all database check kinds have.
const DATABASES: &str = "rules";

/// Rows of marker keys, unknown keys, and the hint. A row applies only to a mapping that allows one of its markers.
const KEYS: &[(&str, &str, &str)] = &[
    // The top level, and `alerts`.
    ("alerts", "receivers alerting notifications", "list receivers in `alerts.receivers`"),
    ("alerts", "route inhibit_rules time_intervals", "move it under `alerts`"),
    ("alerts alertmanager_config_file", "routes", "list routes in `alerts.route.routes`"),
    (
        "alerts rule_files",
        "groups rules rule_files",
        "put rule groups in a Prometheus rule file, and list it in `alerts.rule_files`",
    ),
    ("history", "scrape_configs", "move it to `history.scrape_configs`"),
    ("history", "remote_write", "move it to `history.remote_write`"),
    ("history", "retention", "set the retention of samples in `history.retention`"),
    (
        "history",
        "global",
        "set `scrape_interval` and `scrape_timeout` on each job in `history.scrape_configs`, and \
         `evaluation_interval` and `external_labels` under `alerts`",
    ),
    ("history", "modules", "set the options of a probe under `check`, on each item of `resources`"),
    ("history", "web", "set the address of the dashboard and the API in `listen.http`"),
    ("history", "storage", "use `node.data_dir` and `history.retention`"),
    ("resources", "monitors endpoints checks targets", "list what to monitor under `resources`"),
    (
        "resources depends_on",
        "maintenance maintenance-windows",
        "list windows in the top-level `maintenance`, or use `bellwether maintenance create ID --for 1h`",
    ),
    // Resources and their defaults.
    ("depends_on", "runbook runbook_url", "set the label `runbook_url` under `labels`"),
    (
        "depends_on",
        "alerts",
        "every resource alerts to `alerts.receivers`; to select receivers by label, use `alerts.route`",
    ),
    (
        "failures",
        "retries maxretries max_retries failure-threshold",
        "use `failures`, the number of consecutive failed checks that make a resource unhealthy",
    ),
    ("labels", "tags", "use `labels`, such as `labels: { team: shop }`"),
    // Checks.
    (CHECKS, "interval timeout failures", "set it on the resource, next to `check`"),
    (CHECKS, "retries maxretries max_retries", "set `failures` on the resource, next to `check`"),
    (
        "verify",
        "insecure insecure_skip_verify skip_verify ignoreTls ignore_tls",
        "set `verify: false` to skip certificate verification",
    ),
    ("verify", "tls_config", "set `verify` and `ca_file` directly, without `tls_config`"),
    ("address", "host hostname port", "use `address`, such as `address: db.example:5432`"),
    (
        "body_contains",
        "valid_status_codes accepted_statuscodes expected_status status_code status_codes",
        "use `status`, such as `status: [200, 301]`",
    ),
    (
        "body_contains",
        "authorization bearer_token token",
        "use `bearer_token_file` or `bearer_token_secret`; for a password, use `basic_auth`",
    ),
    (
        "body_contains",
        "fail_if_ssl fail_if_not_ssl",
        "remove it; the scheme of `url` selects TLS, and redirects are not followed by default",
    ),
    (
        "body_contains send starttls",
        "preferred_ip_protocol ip_protocol_fallback ipFamily",
        "remove it; IPv4 addresses are tried first, then IPv6",
    ),
    ("body_contains", "keyword contains expect", "use `body_contains`"),
    (
        "body_regex",
        "fail_if_body_not_matches_regexp fail_if_not_matches_regexp regex regexp",
        "use `body_regex`",
    ),
    (
        "assert",
        "fail_if_body_matches_regexp fail_if_matches_regexp invertKeyword",
        "use `assert`, such as `assert: [{ body: { not_matches: error } }]`",
    ),
    (
        "assert",
        "conditions assertions fail_if_header_matches fail_if_header_not_matches",
        "use `status` and `assert`",
    ),
    ("body_contains", "conditions", "use `status`, `body_contains`, or `json_path` with `equals`"),
    ("json_path", "jsonPath expectedValue", "use `json_path` with `equals`"),
    (
        "body_contains",
        "maxredirects max_redirects no_follow_redirects ignore-redirect",
        "use `follow_redirects`, the number of redirects to follow (0 by default)",
    ),
    ("send", "query_response", "use `send` and `expect`"),
    ("send", "tls ssl starttls", "to check a TLS port, use a `tls` check instead of `tcp`"),
    ("expect", "query_name query-name", "in a `dns` check, use `name`"),
    (
        "expect",
        "query_type query-type dns_resolve_type record_type",
        "in a `dns` check, use `type`",
    ),
    ("server", "dns_resolve_server resolver nameserver", "use `server`"),
    ("expect", "validate_answer_rrs conditions", "use `expect`"),
    ("ttl", "heartbeat period", "use `ttl`, the maximum time between reports"),
    ("schedule", "cron crontab", "use `schedule`"),
    ("time_zone", "tz timezone", "use `time_zone`"),
    // The `snmp` source.
    ("community_file", "interval timeout labels probe_agent probe_region", "set it next to `snmp`"),
    (
        "community_file",
        "host hosts hostname address addresses agents ip",
        "use `targets`, such as `targets: [192.0.2.1]`",
    ),
    (
        "community_file",
        "community community_string",
        "put the community in a file and set `community_file`, or use `community_secret`",
    ),
    (
        "community_file",
        "password auth_password priv_password privacy_password",
        "put each password in a file, and set `auth_password_file` and `privacy_password_file`",
    ),
    (
        "community_file",
        "security_level sec_level retries max_repetitions",
        "remove it; the source chooses this itself",
    ),
    // Database checks.
    (
        "send",
        "user username password password_file database dbname",
        "a `tcp` check does not log in; for a database, use a `postgres`, `mysql` or `redis` check",
    ),
    ("password_secret", "interval timeout failures", "set it on the resource, next to `check`"),
    (
        DATABASES,
        "password pass passwd auth requirepass",
        "put the password in a file and set `password_file`, or use `password_secret`",
    ),
    (DATABASES, "username login role", "use `user`"),
    ("database", "dbname db db_name", "use `database`"),
    (DATABASES, "database dbname db", "remove it; the check covers all databases of the server"),
    (
        DATABASES,
        "sslmode ssl_mode ssl-mode ssl",
        "use `tls: true` to require TLS, with `verify: false` to skip certificate verification, or \
         `tls: false` to turn TLS off",
    ),
    (DATABASES, "sslrootcert ssl_ca ssl-ca cacert", "use `ca_file`"),
    (DATABASES, "sslcert ssl_cert ssl-cert", "use `client_cert_file`"),
    (DATABASES, "sslkey ssl_key ssl-key", "use `client_key_file`"),
    (DATABASES, "socket unix_socket", "Unix sockets are not supported; use `address`"),
    (
        DATABASES,
        "url uri dsn connection_string data_source_name",
        "use `address` and `user`; a configuration file also accepts `url` next to `check`",
    ),
];

/// Rows of a check kind, the usual resource type for it, and the names that users try for it.
const KINDS: &[(&str, ResourceType, &str)] = &[
    ("http", Endpoint, "http https url website web keyword"),
    ("tcp", Endpoint, "tcp port"),
    ("dns", Endpoint, "dns"),
    ("tls", Endpoint, "tls ssl cert certificate"),
    ("grpc", Service, "grpc grpcs"),
    ("websocket", Endpoint, "websocket ws wss"),
    ("ntp", Service, "ntp sntp"),
    ("domain", Endpoint, "domain rdap whois"),
    ("http_steps", Endpoint, "http_steps steps multistep"),
    ("icmp", Host, "icmp ping"),
    ("push", Service, "push heartbeat cron"),
    ("exec", Service, "exec script nagios command"),
    ("postgres", Database, "postgres postgresql pg pgsql psql"),
    ("mysql", Database, "mysql mariadb"),
    ("redis", Database, "redis valkey"),
];

/// Returns the hint for an unknown key of a mapping that allows the keys in `allowed`.
pub(crate) fn for_key(key: &str, allowed: &[&str]) -> Option<&'static str> {
    // Long names may have one typo; short ones would be confused with each other.
    let is_match = |name: &str| {
        name == key
            || (name.len() >= 12
                && key.len().abs_diff(name.len()) <= 1
                && strsim::osa_distance(key, name) == 1
                && !allowed.iter().any(|known| strsim::osa_distance(key, known) <= 1))
    };
    let row = KEYS.iter().find(|(markers, names, _)| {
        names.split(' ').any(is_match) && markers.split(' ').any(|marker| allowed.contains(&marker))
    });
    row.map(|(_, _, hint)| *hint)
}

/// Returns the check kind that `name` probably means, and the usual resource type for it.
pub(crate) fn for_kind(name: &str) -> Option<(&'static str, ResourceType)> {
    let row = KINDS
        .iter()
        .find(|(_, _, names)| names.split(' ').any(|known| known.eq_ignore_ascii_case(name)));
    row.map(|(kind, resource_type, _)| (*kind, *resource_type))
}

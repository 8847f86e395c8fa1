//! Tests of the hints for misplaced and differently named keys.

use super::*;

fn assert_hint(text: &str, hint: &str) {
    let problems = Files::new(&[("b.yaml", text)]).problems().join("\n");
    assert!(problems.contains(hint), "{text}: {hint} is not in {problems}");
}

#[test]
fn sections_of_other_monitors_point_to_the_right_key() {
    for (text, hint) in [
        ("receivers: []", "`alerts.receivers`"),
        ("route: {}", "move it under `alerts`"),
        ("alerts: {routes: []}", "`alerts.route.routes`"),
        ("groups: []", "`alerts.rule_files`"),
        ("rule_files: []", "`alerts.rule_files`"),
        ("scrape_configs: []", "`history.scrape_configs`"),
        ("global: {}", "on each job in `history.scrape_configs`"),
        ("modules: {}", "on each item of `resources`"),
        ("web: {}", "`listen.http`"),
        ("storage: {}", "`node.data_dir`"),
        ("maintenance-windows: []", "the top-level `maintenance`"),
        ("endpoints: []", "under `resources`"),
        ("targets: [a]", "under `resources`"),
    ] {
        assert_hint(text, hint);
    }
}

#[test]
fn keys_of_a_resource_point_to_the_right_key() {
    for (keys, hint) in [
        ("runbook: x", "the label `runbook_url`"),
        ("alerts: []", "`alerts.route`"),
        ("retries: 3", "use `failures`"),
        ("tags: [a]", "use `labels`"),
        ("status: 200", "move it to `check.http.status`"),
        ("insecure: true", "under `check.http`, set `verify: false`"),
        ("check: {http: {insecure_skip_verify: true}}", "set `verify: false`"),
        ("check: {http: {valid_status_codes: [200]}}", "use `status`"),
        ("check: {http: {vaild_status_codes: [200]}}", "use `status`"),
        ("check: {http: {authorization: {}}}", "use `bearer_token_file`"),
        ("check: {http: {fail_if_not_ssl: true}}", "the scheme of `url`"),
        ("check: {http: {preferred_ip_protocol: ip4}}", "IPv4 addresses are tried first"),
        ("check: {http: {fail_if_not_matches_regexp: [a]}}", "use `body_regex`"),
        ("check: {http: {fail_if_body_matches_regexp: [a]}}", "not_matches"),
        ("check: {http: {timeout: 1s}}", "set it on the resource"),
        ("check: {http: {follow_redirects: true}}", "from 0 to 20, such as 3, found true"),
    ] {
        let resource = format!("type: ENDPOINT, name: a, url: 'http://shop.example/', {keys}");
        assert_hint(&format!("resources: [{{{resource}}}]"), hint);
    }
}

#[test]
fn other_names_of_check_kinds_point_to_the_kind() {
    for (resource, hint) in [
        ("type: HOST, check: {ping: {}}", "unknown check `ping`; use `icmp`"),
        ("type: HOST, check: {ssl: {}}", "unknown check `ssl`; use `tls`"),
        ("type: HOST, check: {cron: {}}", "unknown check `cron`; use `push`"),
        ("type: HOST, check: {tcp: {address: 'a.example:993', tls: true}}", "use a `tls` check"),
        ("type: HOST, check: {push: {ttl: 1h, cron: daily}}", "use `schedule`"),
        ("type: http", "write `type: ENDPOINT` and put the check under `check.http`"),
        ("type: Ping", "write `type: HOST` and put the check under `check.icmp`"),
    ] {
        assert_hint(&format!("resources: [{{name: a, {resource}}}]"), hint);
    }
}

#[test]
fn keys_of_database_clients_point_to_the_right_key() {
    for (keys, hint) in [
        ("check: {postgres: {password: x}}", "set `password_file`"),
        ("url: 'redis://db', password: x", "under `check.redis`, put the password in a file"),
        ("url: 'redis://db', password_file: x", "move it to `check.redis.password_file`"),
        ("check: {mysql: {host: db, port: 1}}", "use `address`"),
        ("check: {mysql: }, host: db", "of kind `mysql`; use `address`"),
        ("check: {mysql: {username: mon}}", "use `user`"),
        ("check: {postgres: {dbname: orders}}", "use `database`"),
        ("check: {redis: {db: 1}}", "covers all databases"),
        ("check: {postgres: {sslmode: require}}", "use `tls: true`"),
        ("check: {postgres: {dsn: x}}", "accepts `url` next to `check`"),
        ("check: {mariadb: {}}", "use `mysql`"),
        ("check: {tcp: {user: mon}}", "use a `postgres`, `mysql` or `redis` check"),
    ] {
        assert_hint(&format!("resources: [{{type: DATABASE, name: a, {keys}}}]"), hint);
    }
    assert_hint("resources: [{type: valkey, name: a}]", "`type: DATABASE` and put the check under");
}

#[test]
fn host_threshold_on_a_ping_explains_the_alternatives() {
    for (metric, hint) in [
        ("disk_usage_percent", "`host:` only pings"),
        ("cpu_percent", "`host:` only pings"),
        ("duration_ms", "its metrics are loss_percent"),
        ("los_percent", "did you mean `loss_percent`?"),
    ] {
        let thresholds = format!("thresholds: {{{metric}: {{warning: 85}}}}");
        let text = format!("resources: [{{type: HOST, name: a, host: a.example, {thresholds}}}]");
        let config = Files::new(&[("b.yaml", text.as_str())]).load();
        assert!(config.ineffective[0].detail.contains(hint), "{:?}", config.ineffective);
    }
}

#[test]
fn hidden_credential_of_an_export_is_rejected_but_other_asterisks_are_text() {
    let resource = |keys: &str| {
        let check = format!("{{http: {{url: 'http://a.example', {keys}}}}}");
        format!("resources: [{{type: ENDPOINT, name: a, check: {check}}}]")
    };
    for text in [
        "alerts: {receivers: [{name: a, pagerduty_configs: [{routing_key: '***'}]}]}",
        "history: {scrape_configs: [{job_name: a, basic_auth: {username: a, password: '***'}}]}",
        resource("headers: {X-Api-Key: '***'}").as_str(),
    ] {
        assert_hint(text, "is a hidden value");
    }
    Files::new(&[("b.yaml", resource("body_contains: '***'").as_str())]).load();
}

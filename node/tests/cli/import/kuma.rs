//! `bellwether import uptime-kuma`. Every credential in the inputs contains `hunter2`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use super::assert_lists;
use crate::support::bellwether;

const BACKUP: &str = "../tests/fuzz/corpus/import/kuma-backup";
const TABLES: &str = include_str!("../../../../tests/fuzz/corpus/import/kuma-tables");

/// A result that is valid and free of credentials.
struct Imported {
    document: Value,
    messages: String,
    directory: TempDir,
}

impl Imported {
    fn file(input: &Path) -> Self {
        let directory = tempdir().unwrap();
        let secrets = directory.path().to_str().unwrap();
        let run = bellwether(&[
            "import",
            "uptime-kuma",
            input.to_str().unwrap(),
            "--secrets-dir",
            secrets,
        ]);
        assert!(run.code == 0 && !format!("{run:?}").contains("hunter2"), "{run:?}");
        let file = directory.path().join("bellwether.yaml");
        fs::write(&file, &run.stdout).unwrap();
        let checked = bellwether(&["check", "config", file.to_str().unwrap()]);
        assert_eq!(checked.code, 0, "{checked:?}");
        let document = config::prometheus::parse_yaml(run.stdout.as_bytes()).unwrap();
        Self { document, messages: run.stderr, directory }
    }

    /// Imports the sample database, after the statements in `changes`.
    fn database(changes: &str) -> Self {
        let directory = tempdir().unwrap();
        let path = directory.path().join("kuma.db");
        create_database(&path).execute_batch(changes).unwrap();
        Self::file(&path)
    }

    /// Imports one HTTP monitor with these further settings.
    fn monitor(settings: &Value) -> Self {
        let mut monitor =
            json!({"id": 1, "name": "web", "type": "http", "url": "https://shop.example/"});
        monitor.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, json!({"monitorList": [monitor]}).to_string()).unwrap();
        Self::file(file.path())
    }

    fn resource(&self, name: &str) -> &Value {
        let mut all = self.document["resources"].as_array().into_iter().flatten();
        all.find(|one| one["name"] == name)
            .unwrap_or_else(|| panic!("no {name}: {}", self.messages))
    }
}

/// All rows stay in the write-ahead log until the connection is closed.
fn create_database(path: &Path) -> Connection {
    let connection = Connection::open(path).unwrap();
    connection.pragma_update(None, "journal_mode", "WAL").unwrap();
    let tables: BTreeMap<String, Vec<BTreeMap<String, Value>>> =
        serde_json::from_str(TABLES).unwrap();
    for (table, rows) in tables {
        let names: BTreeSet<&String> = rows.iter().flat_map(BTreeMap::keys).collect();
        let columns: Vec<String> =
            names.iter().map(|name| format!("value ->> '{name}' AS `{name}`")).collect();
        let sql =
            format!("CREATE TABLE `{table}` AS SELECT {} FROM json_each(?1)", columns.join(", "));
        connection.execute(&sql, [json!(rows).to_string()]).unwrap();
    }
    connection
}

fn contents(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

#[test]
fn a_backup_and_a_database_give_the_same_resource() {
    let expected = json!({
        "name": "Café shop", "id": "endpoint:caf-shop", "type": "ENDPOINT", "description": "The storefront",
        "interval": "30s", "timeout": "2s500ms", "failures": 3,
        "labels": {"group": "Production", "team": "shop", "tag_severity": "true",
            "notify_ops_chat": "true", "notify_mail": "true"},
        "check": {"http": {"url": "https://shop.example/", "method": "POST", "body": "a=1", "follow_redirects": 3,
            "status": ["200-299", 401], "body_contains": "Add to cart", "min_days": 21,
            "basic_auth": {"username": "ann", "password_secret": "caf-shop-secret2"},
            "headers": {"Accept": "text/html", "Content-Type": "application/x-www-form-urlencoded",
                "X-Tenant": {"secret": "caf-shop-secret1"}}}},
    });
    for imported in [Imported::file(Path::new(BACKUP)), Imported::database("")] {
        assert_eq!(imported.resource("Café shop"), &expected);
        assert_eq!(
            imported.resource("ssh")["labels"],
            json!({"group": "Production", "notify_mail": "true"})
        );
    }
}

#[test]
fn each_type_of_monitor_gets_its_check() {
    let imported = Imported::database("");
    let expected = json!({
        "ssh": {"tcp": {"address": "[2001:db8::1]:22"}},
        "intranet": {"http": {"url": "https://www.shop.example/", "follow_redirects": 10, "verify": false,
            "proxy_url": "http://proxy.example:3128",
            "proxy_auth": {"username": "ann", "password_secret": "intranet-secret1"}}},
        "intranet-domain": {"domain": {"name": "shop.example", "min_days": 45}},
        "mx": {"dns": {"name": "shop.example", "type": "MX", "server": "192.0.2.53:5353", "expect": ["mail.example"]}},
        "backup": {"push": {"ttl": "2d1s", "on_missed": "critical"}},
        "telnet": {"ports": {"host": "192.0.2.1", "scan": [23], "expect": []}},
        "imap": {"tls": {"address": "mail.example:143", "starttls": "imap", "min_days": 21}},
        "orders": {"postgres": {"address": "db.example:5432", "user": "mon", "database": "orders", "tls": true,
            "verify": true, "password_secret": "orders-secret1"}},
        "crm": {"mysql": {"address": "db.example:3306", "user": "mon", "database": "crm",
            "password_secret": "crm-secret1"}},
        "cart": {"grpc": {"address": "cart.example:50051", "service": "cart", "tls": false}},
    });
    for (name, check) in expected.as_object().unwrap() {
        assert_eq!(&imported.resource(name)["check"], check);
    }
    assert_eq!(fs::read(imported.directory.path().join("orders-secret1")).unwrap(), b"hunter2!");
    assert_eq!(imported.document["sources"][0]["docker"]["required"], json!(["web"]));
    assert_lists(
        &imported.messages,
        &[
            "old: skipped: it is paused",
            "broker: skipped: there is no check for the type `mqtt`",
            "router: note: `failures` is 2",
            "backup: note: the push URL changes",
            "orders: not converted: the SQL query",
            "the maintenance `Patches` (strategy: cron, schedule: 0 2 * * 0, seconds: 3600)",
            "22 checks: 15 converted, 5 partial, 2 skipped",
        ],
    );
}

#[test]
fn notifications_become_receivers_that_match_a_label() {
    let imported = Imported::database("");
    let file = imported.directory.path().join("ops-chat-receiver1");
    let expected = json!({"name": "ops-chat", "matchers": ["notify_ops_chat=true"],
        "slack_configs": [{"api_url_file": file, "channel": "#ops", "send_resolved": true}]});
    assert_eq!(imported.document["alerts"]["receivers"][0], expected);
    assert_eq!(fs::read(file).unwrap(), b"https://hooks.example/hunter2");
    assert_lists(
        &imported.messages,
        &[
            "receiver mail: not converted: `smtpBCC`",
            "16 receivers: 13 converted, 2 partial, 1 skipped",
        ],
    );
    let run = bellwether(&["import", "uptime-kuma", BACKUP]);
    assert_lists(&run.stderr, &["receiver ops-chat: skipped: it has a password"]);
    assert!(!format!("{run:?}").contains("hunter2"), "{run:?}");
}

#[test]
fn a_status_page_has_only_public_monitors_that_run() {
    let imported = Imported::database("");
    let expected = json!([{"name": "shop", "title": "Shop status", "time_zone": "Europe/Berlin", "components": [
        {"name": "orders", "resources": ["database:orders"]},
        {"name": "Production", "resources": ["endpoint:caf-shop", "endpoint:ssh"]},
    ]}]);
    assert_eq!(imported.document["status_pages"], expected);
    assert_lists(
        &imported.messages,
        &[
            "the component `old`",
            "the monitors in `Production`",
            "draft: skipped: it is not public",
        ],
    );
}

#[test]
fn long_and_repeated_names_fit_a_status_page() {
    let imported = Imported::database(&format!(
        "UPDATE monitor SET name = '{0}'; UPDATE status_page SET slug = '{0}', title = '{0}', description = '{0}';
         UPDATE setting SET value = '\"Nowhere\"'",
        "é.a\n".repeat(500)
    ));
    let name = &imported.document["status_pages"][0]["components"][1]["name"];
    assert!(name.as_str().unwrap().ends_with(" (2)"), "{name}");
}

#[test]
fn a_json_query_keeps_its_path_and_the_type_of_its_value() {
    for (query, value, path, equals) in [
        ("db.`is-up`", "true", r#"$.db["is-up"]"#, json!(true)),
        ("$[0].pools[-1]", "5", "$[0].pools[-1]", json!(5)),
        ("version", "1.0", "$.version", json!("1.0")),
    ] {
        let imported = Imported::monitor(
            &json!({"type": "json-query", "jsonPath": query, "expectedValue": value}),
        );
        let check = &imported.resource("web")["check"]["http"];
        assert_eq!(check["json_path"], path);
        assert_eq!(check["equals"], equals);
        assert_lists(&imported.messages, &["web: note: JSONata steps into lists"]);
    }
}

#[test]
fn negative_and_numeric_conditions_become_assertions() {
    let query = |operator: &str| json!({"type": "json-query", "jsonPath": "free", "jsonPathOperator": operator, "expectedValue": "1"});
    for (settings, expected) in [
        (
            json!({"type": "keyword", "keyword": "error", "invertKeyword": true}),
            json!({"body": {"not_contains": "error"}}),
        ),
        (query(">="), json!({"json": "$.free", "at_least": 1})),
        (query("!="), json!({"json": "$.free", "not_equals": 1, "not_matches": "^(1|null)$"})),
    ] {
        let imported = Imported::monitor(&settings);
        assert_eq!(imported.resource("web")["check"]["http"]["assert"], json!([expected]));
        assert_lists(&imported.messages, &["1 check: 1 converted"]);
    }
}

#[test]
fn a_known_setting_that_the_type_does_not_use_is_listed() {
    let imported =
        Imported::monitor(&json!({"saveResponse": true, "maxredirects": 3, "userId": 1}));
    assert_lists(&imported.messages, &["other types: `saveResponse`\n", "1 check: 1 converted"]);
}

#[test]
fn a_weaker_check_is_partial() {
    for settings in [
        json!({"type": "json-query", "jsonPath": "total-used", "expectedValue": "1"}),
        json!({"type": "json-query", "jsonPath": "free", "jsonPathOperator": ">", "expectedValue": "many"}),
        json!({"type": "dns", "hostname": "shop.example", "conditions": [{"operator": "contains"}]}),
        json!({"cacheBust": true}),
        json!({"ipFamily": "ipv6"}),
        json!({"futureSetting": "hunter2"}),
        json!({"parent": 1}),
    ] {
        assert_eq!(
            Imported::monitor(&settings).resource("web")["labels"]["import"],
            "partial",
            "{settings}"
        );
    }
}

#[test]
fn a_check_that_would_mislead_or_print_a_credential_is_skipped() {
    for settings in [
        json!({"upsideDown": true}),
        json!({"upsideDown": "maybe"}),
        json!({"interval": "soon"}),
        json!({"proxyId": 1}),
        json!({"authMethod": "oauth2-cc", "oauth_client_secret": "hunter2"}),
        json!({"name": "shop.example/?apikey=hunter2", "url": "https://shop.example/?apikey=hunter2"}),
        json!({"url": "https://hunter2@shop.example/"}),
        json!({"method": "POST", "body": "user=ann&pass=hunter2"}),
        json!({"headers": "Authorization: hunter2"}),
        json!({"type": "postgres", "databaseConnectionString": "postgres://mon:a/hunter2@db.example"}),
        json!({"type": "postgres", "databaseConnectionString": "postgres://mon@db.example?password=hunter2"}),
    ] {
        let messages = Imported::monitor(&settings).messages;
        assert!(messages.contains("0 partial, 1 skipped"), "{settings}: {messages}");
    }
}

#[test]
fn the_write_ahead_log_is_read_and_no_file_changes() {
    let live = tempdir().unwrap();
    let path = live.path().join("kuma.db");
    let connection = create_database(&path);
    assert_lists(&Imported::file(&path).messages, &["22 checks"]);
    let import_copy = |suffixes: &[&str]| {
        let copy = TempDir::with_prefix("a?b%20#").unwrap();
        for name in suffixes.iter().map(|suffix| format!("kuma.db{suffix}")) {
            fs::copy(live.path().join(&name), copy.path().join(&name)).unwrap();
        }
        let before = contents(copy.path());
        assert_lists(&Imported::file(&copy.path().join("kuma.db")).messages, &["22 checks"]);
        assert!(contents(copy.path()) == before, "{suffixes:?}");
    };
    import_copy(&["", "-wal"]);
    import_copy(&["", "-wal", "-shm"]);
    drop(connection);
    import_copy(&[""]);
}

#[test]
fn unusable_input_is_rejected_with_its_cause() {
    let directory = tempdir().unwrap();
    let path = directory.path().join("input");
    let assert_rejected = |cause: &str| {
        let run = bellwether(&["import", "uptime-kuma", path.to_str().unwrap()]);
        assert!(run.code == 1 && run.stdout.is_empty() && run.stderr.contains(cause), "{run:?}");
    };
    Connection::open(&path)
        .unwrap()
        .execute_batch("CREATE VIEW monitor AS SELECT 1 AS id")
        .unwrap();
    assert_rejected("has no monitors");
    for (text, cause) in [
        ("SQLite format 3\0 cut off".to_owned(), "copy kuma.db again"),
        ("endpoints: []".to_owned(), "`monitorList`"),
        (
            json!({"monitorList": [{"id": 1}, {"id": 1}]}).to_string(),
            "entry 2 of `monitor` repeats",
        ),
        (json!({"monitorList": vec![0; 10_001]}).to_string(), "more than 10000"),
        (" ".repeat(17 << 20), "larger than 16 MiB"),
    ] {
        fs::write(&path, text).unwrap();
        assert_rejected(cause);
    }
}

#[test]
fn retries_of_a_push_monitor_become_its_grace_period() {
    let imported = Imported::monitor(
        &json!({"type": "push", "interval": 3600, "maxretries": 5, "retryInterval": 900}),
    );
    assert_eq!(imported.resource("web")["failures"], 2);
    assert_eq!(imported.resource("web")["check"]["push"]["grace"], "15m");
}

#[test]
fn monitor_without_an_id_keeps_its_tags() {
    let imported =
        Imported::monitor(&json!({"id": null, "tags": [{"name": "site", "value": "bonn"}]}));
    assert_eq!(imported.resource("web")["labels"], json!({"site": "bonn"}));
}

#[test]
fn oauth2_is_converted_without_printing_its_secret() {
    let imported = Imported::monitor(&json!({
        "authMethod": "oauth2-cc", "oauth_token_url": "https://login.example/token", "oauth_client_id": "me",
        "oauth_client_secret": "hunter2", "oauth_scopes": "a b", "oauth_audience": "shop",
    }));
    let oauth2 = &imported.document["resources"][0]["check"]["http"]["oauth2"];
    assert_eq!(oauth2["scopes"], json!(["a", "b"]), "{}", imported.messages);
    assert_eq!(oauth2["endpoint_params"]["audience"], "shop");
    assert!(!imported.document.to_string().contains("hunter2"));
}

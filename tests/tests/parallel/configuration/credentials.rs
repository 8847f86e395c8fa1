//! Puts a marker into each key that the schema declares as secret, and searches for it wherever it must not be.

use std::{collections::BTreeSet, fs, path::Path, time::Instant};

use anyhow::{Result, ensure};
use bellwether_tests::{Client, Method, Node, oracle};
use regex::Regex;
use serde_json::{Map, Value, json};

use super::{APPLY, WAIT, config, get, items, put, reload, start_mock, store, write_keys};

/// The keys that cannot have a marker on a test node, with the reasons.
const SKIPPED: [(&str, &str); 9] = [
    ("auth_secret", "is rejected, because it has no effect"),
    ("rdap_url", "may have neither a login nor a query"),
    ("chat_id", "is a number"),
    ("tls_config", "needs a matching certificate and key"),
    ("ec2_sd_configs", "would query a cloud"),
    ("consul_sd_configs", "would query a Consul agent"),
    ("kubernetes_sd_configs", "would query a cluster"),
    ("proxy_url", "only a file may set a job's proxy"),
    ("proxy_connect_header", "needs a proxy"),
];
/// The reads of a viewer that can show a declaration or its results.
const READS: [&str; 9] = [
    "infrastructure/resources?limit=500",
    "sources",
    "alerts",
    "incidents",
    "targets",
    "query?query=up",
    "receivers",
    "scrape-jobs",
    "config",
];

/// Builds declarations from a schema. All their addresses are that of the mock.
struct Generator<'a> {
    mock: &'a str,
}

/// A document with `MARKER` in one key.
struct Case {
    path: String,
    document: Value,
}

impl Generator<'_> {
    fn cases(&self, schema: &Value, name: &str) -> Vec<Case> {
        if SKIPPED.iter().any(|(skipped, _)| *skipped == name) {
            return Vec::new();
        }
        if let Some(secrecy) = schema["x-secrecy"].as_str() {
            return vec![Case {
                path: name.to_owned(),
                document: self.marked(schema, name, secrecy),
            }];
        }
        let wrap = |inner: &Value, wrap: fn(Value) -> Value| -> Vec<Case> {
            let cases = self.cases(inner, name).into_iter();
            cases.map(|case| Case { document: wrap(case.document), path: case.path }).collect()
        };
        if schema["items"].is_object() {
            return wrap(&schema["items"], |item| json!([item]));
        }
        if schema["additionalProperties"].is_object() {
            return wrap(&schema["additionalProperties"], |entry| json!({"org": entry}));
        }
        let mut cases = Vec::new();
        for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
            for case in self.cases(inner, key) {
                let mut document = self.required(schema);
                document[key] = case.document;
                cases.push(Case { path: format!("{name}.{}", case.path), document });
            }
        }
        cases
    }

    fn marked(&self, schema: &Value, name: &str, secrecy: &str) -> Value {
        let types = schema["type"].to_string();
        // No read shows it, but an export needs it.
        let secrecy = if name == "payload" { "free_text" } else { secrecy };
        if name == "http_headers" {
            return json!({"org": {"values": ["MARKER"]}});
        }
        if types.contains("object") {
            let entry = self.marked(&schema["additionalProperties"], "", secrecy);
            return json!({"org": entry});
        }
        if types.contains("array") {
            return json!([self.marked(&schema["items"], name, secrecy)]);
        }
        let is_url = schema["title"] == "URL" || secrecy != "secret" && secrecy != "free_text";
        let marker = if secrecy == "secret" { "MARKER" } else { "text.MARKER" };
        match name {
            "metrics_path" => format!("/metrics?q={marker}").into(),
            "sql" => format!("select 1 as one where '{marker}' <> ''").into(),
            _ if schema["pattern"].is_null() && secrecy == "urls" => {
                self.mock.replace("//", "//me:MARKER@").into()
            }
            _ if is_url => format!("{}/?q={marker}", self.url(schema)).into(),
            _ => marker.into(),
        }
    }

    fn url(&self, schema: &Value) -> String {
        let is_websocket = schema["pattern"].as_str().is_some_and(|start| start.starts_with("^ws"));
        self.mock.replace("http", if is_websocket { "ws" } else { "http" })
    }

    fn required(&self, schema: &Value) -> Value {
        let names = items(&schema["required"]).iter().filter_map(Value::as_str);
        let keys =
            names.map(|name| (name.to_owned(), self.sample(&schema["properties"][name], name)));
        keys.collect::<Map<_, _>>().into()
    }

    fn sample(&self, schema: &Value, name: &str) -> Value {
        match name {
            "address" | "smarthost" => self.mock.trim_start_matches("http://").into(),
            "account_sid" => format!("AC{}", "0".repeat(32)).into(),
            "chat_id" => 1.into(),
            "room_id" => "!abc:shop.example".into(),
            "to" | "from" if schema["type"] == "string" => "+15555550100".into(),
            "to" | "from" => "ann@shop.example".into(),
            _ if name.ends_with("url") => self.url(schema).into(),
            _ => "sample".into(),
        }
    }

    /// Returns a declaration for each secret key of a check.
    fn checks(&self, schema: &Value) -> Vec<Case> {
        let kinds = schema["resources"]["items"]["properties"]["check"]["properties"].as_object();
        let mut all = Vec::new();
        for (kind, schema) in kinds.into_iter().flatten() {
            for mut case in self.cases(schema, kind) {
                match kind.as_str() {
                    "http" if case.document["oauth2"].is_object() => {
                        case.document["oauth2"]["client_secret_secret"] = "client".into();
                    }
                    "domain" => case.document["name"] = "shop.example".into(),
                    "inventory" => {
                        let item = json!({"type": "SERVICE", "name": "item", "check": {"push": {"ttl": "1h"}}});
                        case.document["templates"] = json!({"default": item});
                    }
                    _ => {}
                }
                all.push(Case { document: json!({kind: case.document}), path: case.path });
            }
        }
        all
    }

    /// Returns a receiver for each credential of an integration. Their shared keys are tried with one kind.
    fn receivers(&self, schema: &Value, forms: &Value) -> Vec<Case> {
        let receiver = &schema["alerts"]["properties"]["receivers"]["items"]["properties"];
        let mut all = Vec::new();
        for form in items(forms) {
            let list = format!("{}_configs", form["name"].as_str().unwrap_or_default());
            let mut integration = receiver[&list]["items"].clone();
            if let Some(keys) = integration["properties"].as_object_mut() {
                // The others are templates and trees, whose shapes each service prescribes.
                let files: BTreeSet<_> = keys.keys().cloned().collect();
                keys.retain(|name, _| {
                    files.contains(&format!("{name}_file"))
                        || list == "webhook_configs"
                            && ["http_config", "payload"].contains(&name.as_str())
                });
            }
            for mut case in self.cases(&integration, &list) {
                for choices in items(&form["required"]).iter().map(items) {
                    let names: Vec<_> = choices.iter().filter_map(Value::as_str).collect();
                    if names.iter().all(|name| case.document[*name].is_null()) {
                        let key = &receiver[&list]["items"]["properties"][names[0]];
                        case.document[names[0]] = self.sample(key, names[0]);
                    }
                }
                if case.path.ends_with("app_token") || list == "rocketchat_configs" {
                    case.document["channel"] = "ops".into();
                }
                // No alert matches, so nothing is sent to the services' default addresses.
                let document = json!({"matchers": ["never=true"], list.as_str(): [case.document]});
                all.push(Case { document, path: case.path });
            }
        }
        all
    }

    /// Returns a job for each secret key of a scrape.
    fn jobs(&self, schema: &Value) -> Vec<Case> {
        let job = &schema["history"]["properties"]["scrape_configs"]["items"];
        let address = self.mock.trim_start_matches("http://");
        let mut all = self.cases(job, "job");
        for case in &mut all {
            let job = &mut case.document;
            job.as_object_mut().map(|keys| keys.remove("job_name"));
            job["scrape_interval"] = "1s".into();
            job["scrape_timeout"] = "900ms".into();
            if case.path.ends_with("targets") {
                // As for a blackbox exporter.
                job["relabel_configs"] = json!([
                    {"source_labels": ["__address__"], "target_label": "__param_target"},
                    {"source_labels": ["__address__"], "target_label": "instance"},
                    {"target_label": "__address__", "replacement": address}]);
            } else if case.path.ends_with("replacement") {
                let list = case.path.split('.').nth(1).unwrap_or_default();
                job[list][0]["target_label"] = "__param_target".into();
            }
            if job["static_configs"][0]["targets"].is_null() {
                let labels = job["static_configs"][0]["labels"].clone();
                job["static_configs"] = json!([{"targets": [address], "labels": labels}]);
            }
        }
        all
    }
}

/// Returns a document with a marker that names its owner and its key.
fn marked(case: &Case, owner: &str) -> Result<Value> {
    let marker = format!("k3y-{owner}-{}-", case.path.replace('.', "-"));
    Ok(serde_json::from_str(&case.document.to_string().replace("MARKER", &marker))?)
}

fn name_of(case: &Case, owner: &str) -> String {
    format!("{owner}-{}", case.path.replace(['.', '_'], "-"))
}

/// Returns the sections `resources` and `sources` with these checks.
fn sections(checks: &[&Case], owner: &str, schema: &Value) -> Result<Value> {
    let mut resources = Vec::new();
    let mut sources = Vec::new();
    for case in checks {
        let mut check = marked(case, owner)?;
        let kind = case.path.split('.').next().unwrap_or_default();
        if schema["sources"]["items"]["properties"][kind].is_object() {
            check[kind]["name"] = name_of(case, owner).into();
            sources.push(check);
        } else {
            resources
                .push(json!({"type": "SERVICE", "name": name_of(case, owner), "check": check}));
        }
    }
    Ok(json!({"resources": resources, "sources": sources}))
}

fn read_all(path: &Path, text: &mut String) -> Result<()> {
    for entry in fs::read_dir(path)? {
        let path = entry?.path();
        if path.is_dir() {
            read_all(&path, text)?;
        } else if let Ok(bytes) = fs::read(&path) {
            let plain = zstd::decode_all(bytes.as_slice()).unwrap_or(bytes);
            text.push_str(&String::from_utf8_lossy(&plain));
        }
    }
    Ok(())
}

async fn read_as(viewer: &Client) -> Result<Vec<(String, String)>> {
    let mut paths: Vec<String> = READS.map(str::to_owned).into();
    for row in viewer.list("limit=500").await? {
        let resource =
            format!("infrastructure/resources/{}", row["resource_id"].as_str().unwrap_or_default());
        paths.extend(["", "/declaration"].map(|part| format!("{resource}{part}")));
    }
    let mut texts = Vec::new();
    for path in paths {
        let response = super::send(viewer, Method::GET, &format!("/api/v1/{path}"), None).await?;
        texts.push((path, response.text));
    }
    let query = json!({"query": r#"{ resource(id: "service:api-http-body") { check } }"#});
    let response = super::send(viewer, Method::POST, "/graphql", Some(&query)).await?;
    ensure!(
        response.json()["data"]["resource"]["check"]["http"]["body"] == "***",
        "{}",
        response.text
    );
    texts.push(("GraphQL".to_owned(), response.text));
    Ok(texts)
}

#[tokio::test(flavor = "multi_thread")]
async fn no_declared_credential_reaches_a_viewer_an_export_a_log_or_a_disk() -> Result<()> {
    let mock = start_mock()?;
    let generator = Generator { mock: &mock.url };
    let mut node = Node::prepare(&config(&json!({})))?;
    let schema: Value =
        serde_json::from_slice(&node.cli(&["config", "validate", "--schema"])?.stdout)?;
    let schema = &schema["properties"];
    let checks = generator.checks(schema);
    let mut file = sections(&checks.iter().collect::<Vec<_>>(), "file", schema)?;
    file["auth"] = json!({});
    file["encryption"] = json!({"key_file": "keys"});
    file["commands"] = json!({"sample": {"path": "/bin/true"}});
    file["secrets"] = json!({"client": {"file": "client", "origins": [mock.url]}});
    fs::write(node.dir().join("client"), "sample")?;
    write_keys(&node.dir().join("keys"), &[1])?;
    node.configure(&config(&file))?;
    let started = Instant::now();
    node.launch().await?;
    let admin = node.client().with_token(&node.token(&["--role", "admin", "ann"])?)?;
    let viewer = node.client().with_token(&node.token(&["--role", "viewer", "bob"])?)?;

    // Only files may have SQL.
    let of_tokens: Vec<_> = checks.iter().filter(|case| !case.path.ends_with("sql")).collect();
    let mut writes = Vec::new();
    for resource in items(&sections(&of_tokens, "api", schema)?["resources"]) {
        let name = resource["name"].as_str().unwrap_or_default();
        writes.push((format!("infrastructure/resources/service:{name}"), resource.clone()));
    }
    let receivers = generator.receivers(schema, &get(&admin, "receiver-kinds").await?);
    for (plural, cases) in [("receivers", receivers), ("scrape-jobs", generator.jobs(schema))] {
        for case in &cases {
            writes.push((format!("{plural}/{}", name_of(case, "api")), marked(case, "api")?));
        }
    }
    let mut problems = Vec::new();
    for (path, body) in &writes {
        let response = put(&admin, path, body).await?;
        if !response.status.is_success() {
            problems.push(format!("{path} was rejected: {}", response.text));
        }
    }
    let is_sent = async |marker: &str| {
        WAIT.until(marker, async || {
            let calls = mock.calls("/");
            ensure!(
                calls.iter().any(|call| call.at > started && call.path.contains(marker)),
                "not sent"
            );
            Ok(())
        })
        .await
    };
    is_sent("k3y-file-http-url").await?;
    is_sent("k3y-api-http-url").await?;
    let row = admin.resource("service:api-http-body").await?;
    assert_eq!(
        row["check"]["http"]["body"], "text.k3y-api-http-body-",
        "an editor reads free text"
    );

    let generation = admin.resource("service:file-http-url").await?["generation"].clone();
    let rotated = file.to_string().replace("k3y-file-http-url", "k3y-rotated");
    node.configure(&config(&serde_json::from_str(&rotated)?))?;
    reload(&admin).await?.success()?;
    is_sent("k3y-rotated").await?;
    assert_eq!(admin.resource("service:file-http-url").await?["generation"], generation);
    let mut texts = read_as(&viewer).await?;

    store(&admin, APPLY, &sections(&of_tokens, "applied", schema)?).await?;
    is_sent("k3y-applied-http-url").await?;
    texts.extend(read_as(&viewer).await?);
    for export in ["config", "audit"] {
        texts.push((format!("{export} export"), node.cli_via_socket(&[export, "export"])?));
    }
    let backups = node.dir().join("backups");
    node.cli_via_socket(&["backup", "create", &backups.to_string_lossy()])?;
    node.stop().await?;
    for file in [node.log_file(), node.events_file()] {
        texts.push((file.display().to_string(), fs::read_to_string(&file)?));
    }
    for directory in [backups, node.data_dir()] {
        let mut text = String::new();
        read_all(&directory, &mut text)?;
        texts.push((directory.display().to_string(), text));
    }
    let marker = Regex::new(r"(text\.)?k3y-[a-z0-9_-]+")?;
    for (place, text) in &texts {
        let mut found: BTreeSet<_> = marker.find_iter(text).map(|found| found.as_str()).collect();
        // Only admins export, and their checks must arrive with their bodies and queries.
        found.retain(|marker| place != "config export" || !marker.starts_with("text."));
        problems.extend(found.into_iter().map(|marker| format!("{place} has {marker}")));
    }
    oracle::none("credentials that leaked or were not tried", &problems)
}

//! One file with every shared section runs on one node, on three, after the loss of a disk, and after a restore.

use std::{
    collections::BTreeMap,
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Instant,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config, Node,
    receiver::{Receiver, Reply},
    snmp::{COMMUNITY, Switch},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{
    WAIT, config, delete, endpoint, expect_status, get, heartbeat, is_notified, items, merged,
    notifications, ping_path, put, rule_groups, schedule, scrape_job, store, tokens_arrive,
    webhook, write_keys,
};

// These share no substrings, so that RocksDB's compression would store them as literals.
const FILE_SECRET: &str = "Zq7Lw2Xv9Kd4Hs8B";
const STORED_SECRET: &str = "Jm3Tc6Yp1Rg5Fn0V";
const FILE_HOOK_KEY: &str = "Ub8Ne4Qa7Wi2Ok6C";
const API_HOOK_KEY: &str = "Dx5Gh9Pz3Mj1Sy7E";
const INLINE_TOKEN: &str = "Af2Vr0Bt6Il4Ku9W";
/// A description, which is stored in plain text. Finding it shows that a search for the others could succeed.
const PLAIN_TEXT: &str = "Ho1Cy8Ew5Zn3Lq7T";

/// The kinds of objects, each with the name of one that the file declares.
const FILE_OBJECTS: [(&str, &str); 8] = [
    ("rule-groups", "inline"),
    ("receivers", "ops"),
    ("schedules", "duty"),
    ("objectives", "shop"),
    ("scrape-jobs", "steps"),
    ("status-pages", "shop"),
    ("dashboards", "shop"),
    ("secrets", "shop"),
];

/// The servers and files that all nodes share.
struct Site {
    files: TempDir,
    mock: Receiver,
    switch: Switch,
    /// The label of the mock's only series. A new value raises a new alert.
    step: Arc<Mutex<&'static str>>,
}

impl Site {
    async fn start() -> Result<Self> {
        let step = Arc::new(Mutex::new("none"));
        let exposed = Arc::clone(&step);
        let mock = Receiver::listen(Ipv4Addr::LOCALHOST.into(), move |_| {
            Reply::of(200, &format!("progress{{step=\"{}\"}} 1\n", *exposed.lock()))
        })?;
        let switch = Switch::start("127.0.0.1:0", "access", 1).await?;
        Ok(Self { files: tempfile::tempdir()?, mock, switch, step })
    }

    fn write(&self, name: &str, text: &str) -> Result<PathBuf> {
        let path = self.files.path().join(name);
        fs::write(&path, text)?;
        Ok(path)
    }

    fn alerts(&self) -> Result<Value> {
        let always = json!({"alert": "Always", "expr": "vector(1)", "labels": {"step": "all"}});
        let rules = json!({"groups": [{"name": "from-file", "rules": [always]}]});
        let template = concat!(
            r#"{{ define "line" }}"#,
            "{{ .Status }}:{{ .CommonLabels.alertname }}:{{ .CommonLabels.step }}{{ end }}"
        );
        let progress = json!({"alert": "Progress", "expr": r#"progress{job="steps"}"#});
        let hook = json!({"url": format!("{}/ops/{FILE_HOOK_KEY}", self.mock.url),
            "payload": {"text": r#"{{ template "line" . }}"#}});
        Ok(json!({
            "evaluation_interval": "1s",
            "rule_files": [self.write("rules.yml", &rules.to_string())?],
            "rule_groups": [{"name": "inline", "rules": [progress]}],
            "templates": [self.write("line.tmpl", template)?],
            "receivers": [{"name": "ops", "webhook_configs": [hook]}],
            "route": {"receiver": "ops", "group_by": ["alertname", "step"], "group_wait": "0s",
                "group_interval": "1s"},
            "schedules": [merged(&schedule("ops"), &json!({"name": "duty"}))],
            "objectives": [{"name": "shop", "target_percent": 99.9, "selector": "team=shop"}],
        }))
    }

    /// Returns the file of every node, without `peers` and `tls`. [`config`] adds `defaults`.
    fn config(&self) -> Result<Config> {
        let url = &self.mock.url;
        let keys = self.files.path().join("keys");
        write_keys(&keys, &[1])?;
        let shop = endpoint("shop", &format!("{url}/shop"), "shop");
        let snmp = json!({"name": "office", "targets": [self.switch.target()],
            "community_file": self.write("community", COMMUNITY)?});
        let job = json!({"job_name": "steps", "bearer_token": INLINE_TOKEN});
        Ok(config(&json!({
            "secrets": {"shop": {"file": self.write("shop.token", FILE_SECRET)?}},
            "encryption": {"key_file": keys},
            "templates": {"team": {"labels": {"team": "shop"}}},
            "resources": [heartbeat("backup"), merged(&shop, &json!({"use": "team"}))],
            "sources": [{"snmp": snmp, "interval": "2s", "timeout": "1s"}],
            "alerts": self.alerts()?,
            "history": {"scrape_configs": [merged(&scrape_job(&self.mock, "/steps"), &job)]},
            "status_pages": [{"name": "shop", "title": "Shop status", "selector": "team=shop"}],
            "dashboards": [{"name": "shop", "title": "Shop"}],
            "links": [{"name": "Logs", "url": format!("{url}/logs?q=${{name}}")}],
            "quotas": [{"scope": "team=shop", "resources": 4321}],
            "backup": {"schedule": "0 3 * * *", "destination": self.files.path().join("backups")},
            "commands": {"succeed": {"path": "true"}},
            "analysis": {"time_zone": "Europe/Berlin"},
            "actions": [{"name": "restart-shop", "selector": "team=shop",
                "webhook": {"url": format!("{url}/restart")}}],
        })))
    }

    /// Creates one object of each kind, named `added` unless that would be ambiguous.
    async fn add_objects(&self, client: &Client) -> Result<()> {
        let check = endpoint("added", &format!("{}/added-check", self.mock.url), "added");
        let job = scrape_job(&self.mock, "/added-job");
        let receiver = webhook(&self.mock, &format!("/added-hook/{API_HOOK_KEY}"));
        for (path, body) in [
            ("secrets/added", json!({"value": STORED_SECRET, "origins": [self.mock.url]})),
            (
                "infrastructure/resources/endpoint:added",
                merged(&check, &json!({"description": PLAIN_TEXT})),
            ),
            ("scrape-jobs/added", merged(&job, &json!({"bearer_token_secret": "added"}))),
            ("rule-groups/added", json!({"rules": [{"record": "one", "expr": "vector(1)"}]})),
            ("receivers/added", merged(&receiver, &json!({"matchers": ["alertname=Progress"]}))),
            ("schedules/added-duty", schedule("ops")),
            ("objectives/added", json!({"target_percent": 99.5})),
            ("status-pages/added", json!({"title": "Added status", "selector": "team=shop"})),
            ("dashboards/added", json!({"title": "Added"})),
        ] {
            store(client, path, &body).await?;
        }
        Ok(())
    }

    /// Checks that checks, the source, scrapes, rules and receivers all work from now on.
    async fn works(&self, step: &'static str) -> Result<()> {
        let since = Instant::now();
        let polls = self.switch.device.requests();
        *self.step.lock() = step;
        let tokens = [
            ("/shop", FILE_SECRET),
            ("/steps", INLINE_TOKEN),
            ("/added-check", STORED_SECRET),
            ("/added-job", STORED_SECRET),
        ];
        tokens_arrive(&self.mock, &tokens, since).await?;
        let ops = format!("/ops/{FILE_HOOK_KEY}");
        is_notified(&self.mock, &ops, "firing:Always:all").await?;
        is_notified(&self.mock, &ops, &format!("firing:Progress:{step}")).await?;
        is_notified(&self.mock, &format!("/added-hook/{API_HOOK_KEY}"), step).await?;
        WAIT.until("the switch is polled", async || {
            ensure!(self.switch.device.requests() > polls, "no request arrived");
            Ok(())
        })
        .await
    }

    /// Like [`Site::works`]. The step's own alert has passed through the same route, so a repeat would have too.
    async fn works_without_a_repeat(&self, step: &'static str) -> Result<()> {
        self.works(step).await.context(step)?;
        let count = notifications(&self.mock, "/ops/", ":Always:");
        ensure!(count == 1, "{step}: the firing rule was notified {count} times");
        Ok(())
    }
}

/// Returns everything about the configuration that must be the same on each node and at each step.
async fn observe(node: &Node) -> Result<BTreeMap<String, Value>> {
    let client = node.client();
    let mut seen = BTreeMap::new();
    for (kind, _) in FILE_OBJECTS {
        let list = get(&client, kind).await?;
        ensure!(items(&list).len() >= 2, "{kind} must list those of the file and the API: {list}");
        for listed in items(&list) {
            let path = format!("{kind}/{}", listed["name"].as_str().context("no name")?);
            let mut object = get(&client, &path).await?;
            // Each node has its file in another directory.
            object["declared_in"].take();
            seen.insert(path, object);
        }
    }
    for id in ["service:backup", "endpoint:shop", "endpoint:added", "source:office"] {
        let row = client.resource(id).await?;
        seen.insert(id.to_owned(), json!([row["managed_by"], row["labels"], row["check"]]));
    }
    for (path, text) in [
        ("/api/v1/infrastructure/resources?resource_type=NETWORK_DEVICE", "device:office:"),
        ("/api/v1/infrastructure/resources/endpoint:shop/links", "/logs?q=shop"),
        ("/api/v1/actions", "restart-shop"),
        ("/api/v1/on-call", "\"duty\""),
        ("/api/v1/on-call", "\"added-duty\""),
        ("/api/v1/config", "Europe/Berlin"),
        ("/api/v1/config", "4321"),
        ("/status/shop.json", "Shop status"),
        ("/status/added.json", "Added status"),
    ] {
        let response = client.get(path).await?;
        ensure!(response.text.contains(text), "{path} does not have {text}: {}", response.text);
    }
    let groups = rule_groups(&client).await?;
    for name in ["from-file", "inline", "added"] {
        ensure!(groups.iter().any(|group| group == name), "{name} is not in {groups:?}");
    }
    let ping = ping_path(&client, "service:backup").await?;
    client.get(&ping).await?.success()?;
    seen.insert("ping".to_owned(), json!(ping));
    seen.insert("export".to_owned(), json!(node.cli_via_socket(&["config", "export"])?));
    Ok(seen)
}

async fn all_show(nodes: &[Node], expected: &BTreeMap<String, Value>, step: &str) -> Result<()> {
    for (n, node) in nodes.iter().enumerate() {
        WAIT.until(&format!("{step}: node {n} shows the same configuration"), async || {
            let seen = observe(node).await?;
            ensure!(seen.keys().eq(expected.keys()), "it has {:?}", seen.keys());
            for (key, value) in expected {
                ensure!(seen[key] == *value, "{key} was {value}, and is {}", seen[key]);
            }
            Ok(())
        })
        .await?;
    }
    Ok(())
}

async fn the_api_cannot_change_objects_of_the_file(client: &Client) -> Result<()> {
    for (kind, name) in FILE_OBJECTS {
        let path = format!("{kind}/{name}");
        let object = get(client, &path).await?;
        ensure!(object["managed_by"] == "config" && object["version"].is_null(), "{object}");
        ensure!(object["declared_in"].is_string(), "{object}");
        expect_status(&delete(client, &path).await?, 409, &path)?;
    }
    let replaced = put(client, "objectives/shop", &json!({"target_percent": 90})).await?;
    expect_status(&replaced, 409, "PUT of a file's objective")
}

/// Reads all files below a directory, and decompresses the parts of a backup.
fn read_all(directory: &Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            bytes.extend(read_all(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "zst") {
            bytes.extend(zstd::decode_all(fs::File::open(&path)?)?);
        } else {
            bytes.extend(fs::read(&path)?);
        }
    }
    Ok(bytes)
}

fn ensure_no_keys(text: &str, place: &str) -> Result<()> {
    ensure!(text.contains(PLAIN_TEXT), "{place} has no description, so the search proves nothing");
    for key in [FILE_SECRET, STORED_SECRET, FILE_HOOK_KEY, API_HOOK_KEY, INLINE_TOKEN] {
        ensure!(!text.contains(key), "{place} has the key {key}");
    }
    Ok(())
}

fn ensure_no_keys_in(directory: &Path) -> Result<()> {
    let bytes = read_all(directory)?;
    ensure_no_keys(&String::from_utf8_lossy(&bytes), &directory.display().to_string())
}

/// Kills a node first, so that RocksDB deletes no file during the search.
fn kill_and_search(node: &mut Node) -> Result<()> {
    node.kill()?;
    ensure_no_keys_in(&node.data_dir().join("raft"))
}

#[tokio::test(flavor = "multi_thread")]
async fn one_file_works_on_one_node_on_three_after_a_lost_disk_and_after_a_restore() -> Result<()> {
    let site = Site::start().await?;
    let file = site.config()?;
    let mut cluster = Cluster::prepare(3, &file)?;
    cluster.nodes[0].configure(&file)?;
    cluster.nodes[0].launch().await?;
    let client = cluster.nodes[0].client();
    site.add_objects(&client).await?;
    site.works_without_a_repeat("step-alone").await?;
    the_api_cannot_change_objects_of_the_file(&client).await?;
    let expected = WAIT.until("all objects are shown", || observe(&cluster.nodes[0])).await?;
    ensure!(expected["endpoint:shop"][1]["team"] == "shop", "the template was not used");
    ensure_no_keys(&json!(expected).to_string(), "what the API returns")?;

    cluster.nodes[0].stop().await?;
    let mut member = cluster.membership(0, "n1");
    member.zone = "a".to_owned();
    cluster.nodes[0].configure(&file.clone().member(member))?;
    cluster.nodes[0].launch().await?;
    cluster.nodes[1..].iter_mut().try_for_each(Node::start_process)?;
    cluster.formed().await?;
    all_show(&cluster.nodes, &expected, "grown").await?;
    site.works_without_a_repeat("step-grown").await?;

    kill_and_search(&mut cluster.nodes[0])?;
    fs::remove_dir_all(cluster.nodes[0].data_dir())?;
    WAIT.until("n1 is replaced", async || {
        cluster.nodes[1].cli_via_socket(&["cluster", "replace", "n1"])
    })
    .await?;
    cluster.nodes[0].launch().await?;
    cluster.formed().await?;
    all_show(&cluster.nodes, &expected, "replaced").await?;
    site.works_without_a_repeat("step-replaced").await?;

    let backups = tempfile::tempdir()?;
    let location = backups.path().to_str().context("the path is not UTF-8")?;
    cluster.nodes[1].cli_via_socket(&["backup", "create", location])?;
    ensure_no_keys_in(backups.path())?;
    cluster.nodes.iter_mut().try_for_each(kill_and_search)?;

    let mut restored = Node::prepare(&file)?;
    let path = restored.config_file().display().to_string();
    restored.cli_via_socket(&["backup", "restore", location, "--config", &path])?;
    restored.launch().await?;
    all_show(std::slice::from_ref(&restored), &expected, "restored").await?;
    site.works("step-restored").await?;
    kill_and_search(&mut restored)
}

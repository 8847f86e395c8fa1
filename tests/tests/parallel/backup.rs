//! SEMANTICS 12: a cluster that has lost all its disks is restored from a backup, and a damaged backup is rejected.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config, Method, Node,
    cluster::status,
    component::{self, Missing},
    control::skip,
    eventually,
    ports::free_port,
    process::Process,
};
use serde_json::{Value, json};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const SERVICES: usize = 12;

fn stderr_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Runs a CLI command that must succeed, and returns its stdout.
fn cli_ok(node: &Node, arguments: &[&str]) -> Result<String> {
    let output = node.cli(arguments)?;
    ensure!(output.status.success(), "{arguments:?}: {}", stderr_of(&output));
    Ok(String::from_utf8(output.stdout)?)
}

/// Runs a CLI command that must fail, and returns its stderr.
fn cli_error(node: &Node, arguments: &[&str]) -> Result<String> {
    let output = node.cli(arguments)?;
    ensure!(
        output.status.code() == Some(1),
        "{arguments:?} did not exit with 1: {}",
        stderr_of(&output)
    );
    Ok(stderr_of(&output))
}

async fn report(client: &Client, n: usize, outcome: &str) -> Result<()> {
    let body = json!({"outcome": outcome, "message": "as reported"});
    client.observe(&format!("push:{n}"), &body).await?.success().map(drop)
}

/// Returns the state that a restore must preserve: resource health, events, maintenance windows and tokens.
async fn restorable_state(client: &Client) -> Result<Value> {
    let (mut rows, mut events) = (client.list("limit=500").await?, Vec::new());
    for row in &mut rows {
        let id = row["resource_id"].as_str().context("no id")?.to_owned();
        // Omit event ids: they contain the cluster incarnation, which a restore changes.
        let reported = |event: &Value| {
            json!([
                event["type"],
                event["time"],
                event["sequence"],
                event["offset"],
                event["data"]["infrastructure_status"]
            ])
        };
        events.push(client.events(&id, 0).await?.iter().map(reported).collect::<Vec<_>>());
        let fields = row.as_object_mut().context("not an object")?;
        // The other fields depend on the Raft term of the last update.
        fields.retain(|key, _| {
            ["resource_id", "health_status", "reason", "sequence"].contains(&key.as_str())
        });
    }
    let windows = client.get("/api/v1/infrastructure/maintenance").await?.success()?.json();
    let tokens = client.get("/api/v1/tokens").await?.success()?.json();
    let url = client.resource("push:0").await?["ping_url"].clone();
    let (_, key) = url.as_str().and_then(|url| url.rsplit_once('/')).context("no ping URL")?;
    Ok(json!({"rows": rows, "ping": key, "events": events, "windows": windows, "tokens": tokens}))
}

async fn populate(client: &Client) -> Result<()> {
    for n in 0..SERVICES {
        let id = format!("push:{n}");
        let team = if n == 0 { "db" } else { "shop" };
        let body = json!({"type": "SERVICE", "name": id, "labels": {"team": team}, "failures": 1,
            "successes": 1, "check": {"push": {"ttl": "1h"}}});
        client.put_until_acknowledged(&id, &body, &id, WAIT_TIMEOUT).await?;
        report(client, n, "ok").await?;
        if n % 3 == 0 {
            report(client, n, "critical").await?;
        }
    }
    let window =
        json!({"selector": "team=db", "ends_at": "2099-01-01T00:00:00Z", "reason": "upgrade"});
    let recurring = json!({"selector": "team=db", "schedule": "@weekly", "duration": "1h",
        "starts_at": "2099-01-01T00:00:00Z"});
    client.put_maintenance("patches", &recurring).await?.success()?;
    client.put_maintenance("upgrade", &window).await?.success().map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_12_a_cluster_that_has_lost_all_disks_is_restored_by_any_of_its_nodes()
-> Result<()> {
    let backups = tempfile::tempdir()?;
    let location = backups.path().to_str().context("the path is not UTF-8")?;
    let mut cluster = Cluster::start(3, &Config::new().shards(4).timing("1s", "500ms")).await?;
    populate(&cluster.nodes[0].client()).await?;
    cli_ok(&cluster.nodes[2], &["token", "create", "--role", "viewer", "dashboard"])?;
    let before = restorable_state(&cluster.nodes[2].client()).await?;
    let incarnation = status(&cluster.nodes[0].client()).await?["incarnation"].as_u64();
    let created = cli_ok(&cluster.nodes[2], &["backup", "create", location])?;
    ensure!(created.contains("12 resources"), "{created}");
    report(&cluster.nodes[0].client(), 1, "critical").await?;
    lose_all_disks(&mut cluster)?;

    // Restore on a node other than the one that bootstrapped the cluster.
    let config = cluster.nodes[1].config_file().display().to_string();
    let restoring = ["backup", "restore", location, "--config", config.as_str()];
    let restored = cli_ok(&cluster.nodes[1], &restoring)?;
    ensure!(restored.contains("12 resources"), "{restored}");
    let reason = cli_error(&cluster.nodes[1], &restoring)?;
    ensure!(reason.contains("is not empty"), "{reason}");
    cluster.nodes[1].launch().await?;
    ensure!(
        restorable_state(&cluster.nodes[1].client()).await? == before,
        "the restored state differs"
    );
    for n in [0, 2] {
        cluster.nodes[n].start_process()?;
    }
    cluster.formed().await?;
    for client in cluster.clients() {
        let now = restorable_state(&client).await?;
        ensure!(now == before, "it was {before:#}, and is {now:#}");
        ensure!(
            status(&client).await?["incarnation"].as_u64() > incarnation,
            "the cluster incarnation did not change"
        );
    }
    let client = cluster.nodes[0].client();
    report(&client, 1, "critical").await?;
    let events = client.events("push:1", 0).await?;
    let numbers: Vec<u64> =
        events.iter().filter_map(|event| event["sequence"].as_str()?.parse().ok()).collect();
    ensure!(numbers == (1..=events.len() as u64).collect::<Vec<_>>(), "{numbers:?}");
    eventually("the sink has the last event", WAIT_TIMEOUT, async || {
        let files: Vec<String> =
            cluster.nodes.iter().map(|node| node.events_file().display().to_string()).collect();
        let mut arguments = vec!["events", "verify"];
        arguments.extend(files.iter().map(String::as_str));
        cli_ok(&cluster.nodes[0], &arguments)?;
        let all = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect::<String>();
        let last = events.last().context("no event")?;
        ensure!(all.matches(&format!("\"id\":{}", last["id"])).count() == 1, "not yet");
        Ok(())
    })
    .await?;

    // Restore again: each node now has a predecessor of the same name, which must not block it from joining.
    let second = cli_ok(&cluster.nodes[2], &["backup", "create", location, "-o", "name"])?;
    lose_all_disks(&mut cluster)?;
    cli_ok(&cluster.nodes[1], &["backup", "restore", second.trim(), "--config", &config])?;
    cluster.nodes[1].launch().await?;
    for n in [0, 2] {
        cluster.nodes[n].start_process()?;
    }
    cluster.formed().await.map(drop)
}

fn lose_all_disks(cluster: &mut Cluster) -> Result<()> {
    for node in &mut cluster.nodes {
        node.kill()?;
        fs::remove_dir_all(node.data_dir())?;
    }
    Ok(())
}

/// Starts a single node with one resource in its configuration.
async fn single_node() -> Result<Node> {
    let resource =
        json!({"id": "push:a", "type": "SERVICE", "name": "a", "check": {"push": {"ttl": "1h"}}});
    Node::start(&Config::new().shards(2).resource(resource)).await
}

fn part(backup: &Path) -> PathBuf {
    backup.join("shard-001.zst")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_or_damaged_backup_is_rejected_with_a_remedy() -> Result<()> {
    let mut node = single_node().await?;
    let backups = node.dir().join("backups");
    let location = backups.to_str().context("the path is not UTF-8")?;
    let config = node.config_file().display().to_string();
    let restore = ["backup", "restore", location, "--config", config.as_str()];
    let reason = cli_error(
        &node,
        &["backup", "verify", node.dir().to_str().context("the path is not UTF-8")?],
    )?;
    ensure!(reason.contains("contains no backup") && reason.contains("backup create"), "{reason}");
    let created = cli_ok(&node, &["backup", "create", location, "-o", "name"])?;
    let backup = Path::new(created.trim());
    let reason = cli_error(&node, &restore)?;
    ensure!(reason.contains("in use by another process"), "{reason}");
    node.kill()?;
    fs::remove_dir_all(node.data_dir())?;

    let intact = fs::read(part(backup))?;
    let mut flipped = intact.clone();
    flipped[intact.len() / 2] ^= 1;
    for (bytes, expected) in
        [(&intact[..intact.len() - 9], "is truncated"), (&flipped[..], "is damaged")]
    {
        fs::write(part(backup), bytes)?;
        for arguments in [&restore[..], &["backup", "verify", location]] {
            let reason = cli_error(&node, arguments)?;
            ensure!(reason.contains("shard-001.zst") && reason.contains(expected), "{reason}");
        }
        ensure!(!node.data_dir().exists(), "the failed restore left a data directory");
    }
    fs::write(part(backup), &intact)?;
    cli_ok(&node, &["backup", "verify", location])?;
    node.configure(&Config::new().shards(3))?;
    let reason = cli_error(&node, &restore)?;
    ensure!(reason.contains("set cluster.shards to 2"), "{reason}");
    node.configure(&Config::new().shards(2).cluster("other"))?;
    let reason = cli_error(&node, &restore)?;
    ensure!(reason.contains("cluster.name"), "{reason}");
    fs::remove_file(backup.join("manifest.json"))?;
    let listed = cli_ok(&node, &["backup", "list", location])?;
    ensure!(listed.contains("unfinished"), "{listed}");
    let reason = cli_error(&node, &restore)?;
    ensure!(reason.contains("only unfinished ones"), "{reason}");
    Ok(())
}

/// A public test key of the `age` project.
const AGE_IDENTITY: &str =
    "AGE-SECRET-KEY-1GQ9778VQXMMJVE8SK7J6VT8UJ4HDQAJUVSFCWCM02D8GEWQ72PVQ2Y5J33";
const AGE_RECIPIENT: &str = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa";

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduled_backup_alerts_when_it_fails_and_is_restored_with_its_key() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let location = format!("{}/backups", directory.path().display());
    let key = format!("{}/key.txt", directory.path().display());
    fs::write(&key, AGE_IDENTITY)?;
    let config = |destination: &str| {
        let backup = json!({"schedule": "@yearly", "destination": destination, "age_recipient": AGE_RECIPIENT});
        Config::new().shards(2).extra(&format!("auth: {{}}\nbackup: {backup}"))
    };
    // The first backup is due at once, and no directory can be created below a file.
    let mut node = Node::start(&config(&format!("{key}/backups"))).await?;
    let client = node.client().with_token(&node.token(&["--role", "admin", "test"])?)?;
    let headers = [("content-type", "text/plain")];
    eventually("a sample is stored", WAIT_TIMEOUT, async || {
        let body = Some("files 3\n".to_owned());
        client.send(Method::PUT, "/metrics/job/copy", &headers, body).await?.success()?;
        let found = client.get("/api/v1/query?query=files").await?.json();
        ensure!(found["data"]["result"][0]["value"][1] == "3", "{found}");
        Ok(())
    })
    .await?;
    // The alert is still pending: it would fire after a minute.
    eventually("the alert has the reason", WAIT_TIMEOUT, async || {
        let alerts = client.get("/api/v1/alerts").await?.text;
        ensure!(
            alerts.contains("BellwetherBackupFailing") && alerts.contains("cannot write"),
            "{alerts}"
        );
        Ok(())
    })
    .await?;

    node.configure(&config(&location))?;
    node.cli_via_socket(&["reload"])?;
    eventually("the backup is listed without the key", WAIT_TIMEOUT, async || {
        let listed = cli_ok(&node, &["backup", "list", &location])?;
        ensure!(listed.contains("complete, encrypted"), "{listed}");
        Ok(())
    })
    .await?;
    node.kill()?;
    fs::remove_dir_all(node.data_dir())?;
    let backup = cli_ok(&node, &["backup", "verify", &location, "--identity", &key, "-o", "name"])?;
    let mut has_samples = false;
    for file in fs::read_dir(backup.trim())? {
        let file = file?;
        let name = file.file_name().to_string_lossy().into_owned();
        let is_encrypted = fs::read(file.path())?.starts_with(b"age-encryption.org/v1\n");
        ensure!(is_encrypted || name == "manifest.json", "{name} is not encrypted");
        has_samples |= name.starts_with("samples-");
    }
    ensure!(has_samples, "the backup has no samples");

    let config_file = node.config_file().display().to_string();
    let restore = ["backup", "restore", location.as_str(), "--config", config_file.as_str()];
    let reason = cli_error(&node, &restore)?;
    ensure!(reason.contains("pass --identity"), "{reason}");
    cli_ok(&node, &[&restore[..], &["--identity", key.as_str()]].concat())?;
    node.launch().await?;
    // The token was created before the backup.
    client.get("/api/v1/tokens").await?.success().map(drop)
}

/// Starts an S3-compatible server on loopback with the bucket `backups`. Returns the process and its URL.
async fn bucket(directory: &Path) -> Result<Result<(Process, String), Missing>> {
    let program = match component::find("moto").await {
        Ok(program) => program,
        Err(missing) => return Ok(Err(missing)),
    };
    let port = free_port()?;
    let mut command = Command::new(program);
    command.args([&port.to_string(), "backups"]);
    let mut process = Process::start("moto", &mut command, &directory.join("moto.log"))?;
    let url = format!("http://127.0.0.1:{port}");
    let client = Client::new(&url);
    process.until_ready(WAIT_TIMEOUT, async || client.get("/backups").await.is_ok()).await?;
    Ok(Ok((process, url)))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_a_backup_in_a_bucket_restores_the_configuration() -> Result<()> {
    let mut node = single_node().await?;
    let (_server, url) = match bucket(node.dir()).await? {
        Ok(started) => started,
        Err(missing) => {
            skip("a_backup_in_a_bucket_restores_the_configuration", &missing.to_string());
            return Ok(());
        }
    };
    let run_cli = |arguments: &[&str]| -> Result<String> {
        let mut command = node.command();
        command.args(["--server", &format!("http://{}", node.address())]).args(arguments);
        // Without credentials, the client would query the EC2 metadata service.
        command.envs([("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
        command.envs([("AWS_ENDPOINT_URL", url.as_str()), ("AWS_REGION", "us-east-1")]);
        let output = command.output()?;
        ensure!(output.status.success(), "{arguments:?}: {}", stderr_of(&output));
        Ok(String::from_utf8(output.stdout)?)
    };
    let location = "s3://backups/of/home";
    let before = node.client().get("/api/v1/config").await?.success()?.json();
    let created = run_cli(&["backup", "create", location])?;
    ensure!(created.contains("s3://backups/of/home/test-2"), "{created}");
    run_cli(&["backup", "verify", location])?;
    ensure!(
        run_cli(&["backup", "list", location])?.contains("complete"),
        "the backup is not listed as complete"
    );
    let config = node.config_file().display().to_string();
    let to = node.disk().join("restored").display().to_string();
    run_cli(&["backup", "restore", location, "--config", &config, "--data-dir", &to])?;
    node.kill()?;
    fs::remove_dir_all(node.data_dir())?;
    fs::rename(to, node.data_dir())?;
    node.launch().await?;
    let after = node.client().get("/api/v1/config").await?.success()?.json();
    for key in ["version", "digest", "loaded_at"] {
        ensure!(after[key] == before[key], "{key} was {} and is {}", before[key], after[key]);
    }
    ensure!(
        node.client().resource("push:a").await?["sequence"] == 1,
        "the resource was declared again"
    );
    Ok(())
}

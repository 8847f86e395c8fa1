//! Applying, diffing and rolling back the cluster-wide configuration.

use std::{path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Cluster, Config, Node, eventually};
use serde_json::{Value, json};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `bellwether config`, and returns its success and output.
fn config(node: &Node, arguments: &[&str]) -> Result<(bool, String)> {
    let output = node.cli(&[&["config"], arguments].concat())?;
    let text = [output.stdout, output.stderr].concat();
    Ok((output.status.success(), String::from_utf8_lossy(&text).into_owned()))
}

fn config_ok(node: &Node, arguments: &[&str]) -> Result<String> {
    let (ok, text) = config(node, arguments)?;
    ensure!(ok, "{arguments:?}: {text}");
    Ok(text)
}

fn config_error(node: &Node, arguments: &[&str], reason: &str) -> Result<()> {
    let (ok, text) = config(node, arguments)?;
    ensure!(!ok && text.contains(reason), "{arguments:?}: {text}");
    Ok(())
}

/// Lists the resources without `revision` and `term`, which change whenever a slot ends.
async fn rows(node: &Node) -> Result<Vec<Value>> {
    let mut rows = node.client().list("limit=500").await?;
    for row in &mut rows {
        row["revision"].take();
        row["term"].take();
    }
    Ok(rows)
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_19_a_cluster_has_one_configuration_that_any_node_can_apply() -> Result<()> {
    let mut cluster = Cluster::start(3, &Config::new().timing("1s", "500ms")).await?;
    let directory = tempfile::tempdir()?;
    let write = |name: &str, text: &str| -> Result<PathBuf> {
        let path = directory.path().join(name);
        std::fs::write(&path, text)?;
        Ok(path)
    };
    let push = |name: &str| {
        format!("- {{ type: SERVICE, name: {name}, check: {{ push: {{ ttl: 1h }} }} }}\n")
    };
    let many: String = (0..40).map(|n| push(&format!("job{n}"))).collect();
    let first = write("first.yaml", &format!("resources:\n{many}"))?;
    let first = first.to_str().unwrap_or_default();
    let [one, two, three] = &cluster.nodes[..] else { unreachable!("there are three nodes") };
    let of_files = eventually("the nodes' files become a version", WAIT_TIMEOUT, async || {
        let active = one.client().get("/api/v1/config").await?.success()?.json();
        active["version"].as_u64().filter(|version| *version > 0).context("there is no version")
    })
    .await?;
    let [v1, v2, v3] = [1, 2, 3].map(|n| of_files + n);

    config_ok(one, &["diff", &write("none.yaml", "resources: []")?.to_string_lossy()])?;
    let dry = config_ok(one, &["apply", first, "--dry-run"])?;
    ensure!(dry.contains("Added     service:job0") && dry.contains("nothing was changed"), "{dry}");
    ensure!(
        one.client().get("/api/v1/infrastructure/resources").await?.json() == Value::Array(vec![])
    );
    let applied = config_ok(two, &["apply", first])?;
    ensure!(applied.contains(&format!("version {v1} is active in every shard")), "{applied}");
    let row = three.client().resource("service:job7").await?;
    ensure!(row["managed_by"] == "config", "{row}");
    let before = rows(one).await?;
    let again = config_ok(three, &["apply", first])?;
    ensure!(again.contains("Unchanged 40") && again.contains(&format!("version {v1}")), "{again}");
    ensure!(rows(one).await? == before, "applying the same file again changed a resource");
    config_ok(one, &["diff", first])?;

    // All errors in the file are reported at once, and nothing is changed.
    let invalid = write(
        "wrong.yaml",
        "node: { name: n1 }\n\nresources:\n- { type: HOST, name: n1, check: { hots: {} } }\n- { type: HOSTS, name: a }\n",
    )?;
    let (ok, text) = config(two, &["apply", invalid.to_str().unwrap_or_default()])?;
    for part in ["wrong.yaml:1: node: is node-specific", "wrong.yaml:4", "wrong.yaml:5"] {
        ensure!(!ok && text.contains(part), "{part}: {text}");
    }
    // A truncated file must not remove resources by accident.
    let short = write("short.yaml", &format!("resources:\n{}", push("job0")))?;
    let short = short.to_str().unwrap_or_default();
    config_error(one, &["apply", short], "would remove 39 of 40")?;
    config_error(
        one,
        &["apply", short, "--allow-removals", "--if-version", "77"],
        &format!("the active version is {v1}, not 77"),
    )?;
    ensure!(
        config_ok(one, &["apply", short, "--allow-removals"])?.contains("Removed   service:job1")
    );
    let history = config_ok(two, &["history"])?;
    ensure!(history.contains("short.yaml") && history.contains("first.yaml"), "{history}");
    let back = config_ok(two, &["rollback"])?;
    ensure!(back.contains("Added") && back.contains(&format!("version {v3}")), "{back}");
    ensure!(one.client().resource("service:job39").await?["managed_by"] == "config");
    config_error(two, &["rollback", "99"], &format!("retained versions: {v3}, {v2}, {v1}"))?;

    for (file, code) in [(first, 0), (short, 4), ("missing.yaml", 1)] {
        assert_eq!(one.cli(&["config", "diff", file, "--exit-code"])?.status.code(), Some(code));
    }
    assert_eq!(one.cli(&["config", "diff", short])?.status.code(), Some(1));
    drift_follows_reloads([one, two, three]).await?;

    // The configuration can still be applied after a node fails.
    cluster.nodes[0].kill()?;
    let two = &cluster.nodes[1];
    eventually("two of three nodes accept the configuration", WAIT_TIMEOUT, async || {
        config_ok(two, &["apply", short, "--allow-removals"]).map(drop)
    })
    .await?;
    // The node that differs is unreachable now.
    prints(two, &["doctor"], "n1 could not be compared").await?;
    assert_eq!(two.client().get("/api/v1/cluster").await?.json()["config_drift"], json!([]));
    Ok(())
}

async fn prints(node: &Node, command: &[&str], text: &str) -> Result<()> {
    eventually(text, WAIT_TIMEOUT, async || {
        let printed = String::from_utf8(node.cli(command)?.stdout)?;
        ensure!(printed.contains(text), "{printed}");
        Ok(())
    })
    .await
}

/// The nodes' sinks and rule files have different paths, but only the first node has another rule.
async fn drift_follows_reloads(nodes: [&Node; 3]) -> Result<()> {
    ensure!(!nodes[1].log(usize::MAX).contains("configuration drift"));
    let rules = ["alert: A, expr: up > 2", "alert: A, expr: up > 1", "expr: 'up > 1', alert: A"];
    // Only the last edit gives new files a majority.
    for ((node, rule), exit_code) in nodes.into_iter().zip(rules).zip([1, 1, 0]) {
        let file = node.dir().join("rules.yml");
        std::fs::write(&file, format!("groups: [{{ name: g, rules: [{{ {rule} }}] }}]"))?;
        let own = std::fs::read_to_string(node.config_file())?;
        std::fs::write(node.config_file(), format!("{own}\nalerts: {{ rule_files: [{file:?}] }}"))?;
        let report: Value = serde_json::from_str(&node.cli_via_socket(&["reload", "-o", "json"])?)?;
        ensure!(report["pending"] == (exit_code == 1), "{rule}: {report}");
        let reloaded = node.cli(&["config", "reload"])?;
        ensure!(reloaded.status.code() == Some(exit_code), "{rule}: {reloaded:?}");
    }
    let line = "`alerts` differs between [n1] and [n2, n3]";
    prints(nodes[1], &["cluster", "status"], line).await?;
    prints(nodes[1], &["doctor"], "sections that differ between nodes: 1 of").await?;
    ensure!(nodes[1].log(usize::MAX).contains(line));
    eventually("the first node runs the majority's rule", WAIT_TIMEOUT, async || {
        let running = nodes[0].client().get("/api/v1/rules").await?.success()?.json();
        ensure!(running["data"]["groups"][0]["rules"][0]["query"] == "up > 1", "{running}");
        Ok(())
    })
    .await?;
    ensure!(nodes[1].client().metric("bellwether_config_drift_sections").await? > 0.0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn diff_covers_hidden_changes_and_ignores_the_layout() -> Result<()> {
    let node = Node::start(&Config::new()).await?;
    let write = |name: &str, text: &str| -> Result<String> {
        let path = node.dir().join(name);
        std::fs::write(&path, text)?;
        Ok(path.display().to_string())
    };
    let diff = |files: &[&str], code: i32| -> Result<()> {
        let output = node.cli(&[&["config", "diff", "--exit-code"], files].concat())?;
        ensure!(output.status.code() == Some(code), "{files:?}: {output:?}");
        Ok(())
    };
    let own = std::fs::read_to_string(node.config_file())?;
    let alerts = "alerts: { rule_files: [rules.yml], templates: ['*.tmpl'] }";
    std::fs::write(node.config_file(), format!("{own}\n{alerts}"))?;
    for (name, text) in [
        ("rules.yml", "groups: []"),
        ("rules.yml", "groups: [{ name: g, rules: [{ alert: A, expr: up > 1 }] }]"),
        ("a.tmpl", "one"),
        ("a.tmpl", "two"),
    ] {
        write(name, text)?;
        diff(&[], 4)?;
        node.cli_via_socket(&["reload"])?;
        diff(&[], 0)?;
    }

    // A pipeline has the file, but not the keys that it names.
    let key = write("shop.token", "key")?;
    let secrets = "secrets: { shop: { file: shop.token } }";
    std::fs::write(node.config_file(), format!("{own}\n{alerts}\n{secrets}"))?;
    node.cli_via_socket(&["reload"])?;
    std::fs::remove_file(key)?;
    diff(&[], 0)?;
    write("shop.token", "key")?;

    let endpoint = |name: &str, token: &str, more: &str| {
        let keys = format!("name: {name}, url: 'http://127.0.0.1:1/?token={token}', {more}");
        write(&format!("{name}.yaml"), &format!("resources: [{{ {keys} type: ENDPOINT }}]"))
    };
    let (a, b) = (endpoint("a", "old", "labels: {},")?, endpoint("b", "old", "")?);
    config_ok(&node, &["apply", &a, &b, "--replace-file", "--allow-removals"])?;
    diff(&[&b, &a], 0)?;
    diff(&[&a], 4)?;
    diff(&[&endpoint("a", "old", "")?, &endpoint("b", "old", "labels: {},")?], 0)?;
    diff(&[&endpoint("b", "new", "")?, &a], 4)?;
    diff(&[&a, &endpoint("b", "old", "check: { http: { headers: { X: { secret: s } } } },")?], 4)?;
    diff(&[&a, &endpoint("b", "old", "intervall: 5s,")?], 1)?;

    let job = |ttl: &str| {
        let keys = format!("type: SERVICE, name: job, check: {{ push: {{ ttl: {ttl} }} }}");
        write("job.yaml", &format!("resources: [{{ {keys} }}]"))
    };
    config_ok(&node, &["apply", &job("60s")?, "--allow-removals"])?;
    diff(&[&job("1m")?], 0)?;
    diff(&[&job("61s")?], 4)
}

#[tokio::test(flavor = "multi_thread")]
async fn apply_names_the_defaults_of_the_files_that_new_resources_do_not_get() -> Result<()> {
    let node = Node::start(&Config::new().timing("1s", "500ms")).await?;
    let directory = tempfile::tempdir()?;
    let apply = |name: &str, defaults: Value| {
        let job = json!({"type": "SERVICE", "name": name, "check": {"push": {"ttl": "1h"}}});
        let path = directory.path().join("applied.json");
        std::fs::write(&path, json!({"defaults": defaults, "resources": [job]}).to_string())?;
        config_ok(&node, &["apply", &path.to_string_lossy(), "--allow-removals"])
    };
    let printed = apply("first", json!({"interval": "1m"}))?;
    ensure!(
        printed.contains(
            "do not get the `defaults` of the nodes' files (failures, successes, timeout)"
        ),
        "{printed}"
    );
    let printed =
        apply("second", json!({"interval": "1m", "timeout": "5s", "failures": 2, "successes": 1}))?;
    ensure!(!printed.contains("`defaults`"), "{printed}");
    Ok(())
}

//! Alerting and recording rules, in a node and compared with promtool.

use anyhow::{Result, ensure};
use bellwether_tests::{Node, binary, eventually, history::Api};
use serde_json::json;

use crate::support::*;

#[tokio::test]
async fn a_rule_reads_what_the_previous_one_records_and_its_pending_time_survives_a_kill()
-> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let rules = |above: u32| {
        let alert = json!({"name": "Big", "query": format!("job:answer > {above}"), "duration": "8s", "severity": "warning", "annotations": {"summary": "{{ $labels.by }}: {{ $value }}"}});
        json!({"groups": [{"name": "g", "interval": "1s", "rules": [{"record": "job:answer", "expr": "vector(42)", "labels": {"by": "rule"}}, alert]}]}).to_string()
    };
    files.write("a.rules", &rules(1))?;
    let mut node =
        Node::start(&files.config(json!({"rule_files": [files.0.path().join("*.rules")]}))).await?;
    let (client, api) = (node.client(), Api::at(&node.address()));
    let active_at = async || {
        let rule =
            client.get("/api/v1/rules?type=alert").await?.json()["data"]["groups"][0]["rules"][0]
                .take();
        ensure!(rule["alerts"][0]["activeAt"].is_string(), "{rule}");
        Ok(rule["alerts"][0]["activeAt"].clone())
    };
    let since = eventually("the alert is pending", WAIT_TIMEOUT, &active_at).await?;
    node.kill()?;
    node.launch().await?;
    let page = calls(&to, "/team", 1).await?.remove(0).body;
    assert_eq!(
        (&page["commonLabels"], &page["commonAnnotations"]["summary"]),
        (&json!({"alertname": "Big", "by": "rule", "severity": "warning"}), &json!("rule: 42"))
    );
    assert_eq!(active_at().await?, since);
    eventually("the ALERTS series exists", WAIT_TIMEOUT, || {
        api.value("ALERTS{alertstate='firing'}")
    })
    .await?;
    files.write("a.rules", &rules(100))?;
    node.signal(rustix::process::Signal::HUP)?;
    assert_eq!(calls(&to, "/team", 2).await?[1].body["status"], "resolved");
    wait_for_output(&node, &["why-not", "Big"], "the rule's query returns no results").await?;
    Ok(())
}

/// Makes a rule fire, lets `interrupt` stop the node, and starts it without the rule's input.
async fn the_alert_outlasts(
    interrupt: impl AsyncFnOnce(&mut Node, &Files) -> Result<()>,
) -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let query = "last_over_time(input[20s])";
    let rules = |last: &str| {
        let rules = json!([{"alert": "Big", "expr": query}, {"record": last, "expr": "vector(1)"}]);
        let groups = json!({"groups": [{"name": "g", "interval": "1s", "rules": rules}]});
        files.write("a.rules", &groups.to_string())
    };
    let mut node = Node::start(&files.config(json!({"rule_files": [rules("input")?]}))).await?;
    calls(&to, "/team", 1).await?;
    interrupt(&mut node, &files).await?;
    rules("evaluated")?;
    node.launch().await?;

    let api = Api::at(&node.address());
    eventually("the rules are evaluated", WAIT_TIMEOUT, || api.value("evaluated")).await?;
    api.value(&format!("absent({query})")).await?;
    let alerts = node.client().get("/api/v1/rules?type=alert").await?.json();
    assert_eq!(alerts["data"]["groups"][0]["rules"][0]["state"], "firing");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_without_samples_resolves_no_alert() -> Result<()> {
    the_alert_outlasts(async |node, files| {
        let [backups, config] = [files.0.path().join("backups"), node.config_file()]
            .map(|path| path.display().to_string());
        stdout_of(node.cli(&["backup", "create", &backups, "--no-samples"])?)?;
        node.kill()?;
        std::fs::remove_dir_all(node.data_dir())?;
        stdout_of(node.cli(&["backup", "restore", &backups, "--config", &config])?).map(drop)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn downtime_that_empties_the_range_of_a_query_resolves_no_alert() -> Result<()> {
    the_alert_outlasts(async |node, _| {
        node.kill()?;
        // The downtime is the fault under test.
        tokio::time::sleep(std::time::Duration::from_secs(31)).await;
        Ok(())
    })
    .await
}

#[tokio::test]
#[ignore = "needs Prometheus; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_rule_files_and_their_unit_tests_pass_and_fail_as_with_promtool()
-> Result<()> {
    let Some(programs) = program("prometheus").await else { return Ok(()) };
    let (promtool, ours, files) =
        (programs.join("promtool"), binary::path()?, Files(tempfile::tempdir()?));
    let agree = |arguments: &[&str], passes: bool, what: &str| {
        for program in [&promtool, &ours] {
            let found = run(program, arguments, files.0.path())?;
            let output = [found.stdout, found.stderr].concat();
            ensure!(
                found.status.code() == Some(i32::from(!passes)),
                "{}: {what}: {}",
                program.display(),
                String::from_utf8_lossy(&output)
            );
        }
        Ok(())
    };
    let rules = [
        "expr: up",
        "alert: A",
        "alert: A, record: b, expr: up",
        "alert: A, expr: 'up +'",
        "alert: A, expr: nope(up)",
        "alert: A, expr: up, for: soon",
        "alert: A, expr: up, for: -1m",
        "alert: A, expr: up, foo: b",
        "record: 'a{b}', expr: up",
        "record: a, expr: up, for: 1m",
        "record: a, expr: up, keep_firing_for: 1m",
        "record: a, expr: up, annotations: {a: b}",
        "alert: A, expr: up, labels: {__name__: b}",
        "alert: A, expr: up, labels: [a]",
        "alert: A, expr: up, labels: {a: '{{ $x }}'}",
        "alert: A, expr: up, annotations: {a: '{{ nope }}'}",
        "alert: A, expr: up, annotations: {a: '{{ if }}'}",
        "alert: A, expr: up, expr: up",
    ];
    let groups = [
        "{rules: []}",
        "{name: g}, {name: g}",
        "{name: g, interval: often}",
        "{name: g, limit: many}",
        "{name: g, rule: []}",
    ];
    for invalid in rules
        .map(|rule| format!("{{name: g, rules: [{{{rule}}}]}}"))
        .into_iter()
        .chain(groups.map(str::to_owned))
    {
        files.write("wrong.yml", &format!("groups: [{invalid}]"))?;
        agree(&["check", "rules", "wrong.yml"], false, &invalid)?;
    }
    files.write("rules.yml", include_str!("rules.yml"))?;
    agree(&["check", "rules", "rules.yml"], true, "the rules")?;
    let tests = include_str!("rules_test.yml");
    for (right, invalid) in [
        ("", ""),
        ("eval_time: 4m", "eval_time: 3m"),
        ("eval_time: 8m", "eval_time: 9m"),
        ("value: 2}", "value: 3}"),
        ("severity: page", "severity: mail"),
    ] {
        ensure!(tests.contains(right));
        files.write("test.yml", &tests.replacen(right, invalid, 1))?;
        agree(&["test", "rules", "test.yml"], right.is_empty(), invalid)?;
    }
    Ok(())
}

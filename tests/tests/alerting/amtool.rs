//! Compatibility tests against amtool, Alertmanager's CLI.

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Node, binary, control};
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use crate::support::*;

const NAMES: [&str; 3] = ["team", "env", "severity"];
const VALUES: [&str; 4] = ["a", "ab", "b c", ""];

fn pick<'a>(random: &mut StdRng, all: &[&'a str]) -> &'a str {
    all.choose(random).copied().unwrap_or_default()
}

fn route(random: &mut StdRng, depth: u32) -> Value {
    let (name, value, pattern) = (
        pick(random, &NAMES),
        pick(random, &VALUES),
        pick(random, &["a", "a.*", "a|b c", ".+", ".*b", "a?"]),
    );
    let mut route = match random.random_range(0..8) {
        0 => json!({}),
        1 => json!({"match": {name: value}}),
        2 => json!({"match_re": {name: pattern}}),
        3 => json!({"matchers": [format!("{name} = {value}")]}),
        4 => json!({"matchers": [format!("{name}!={value:?}")]}),
        5 => json!({"matchers": [format!("{name}!~{pattern:?}")]}),
        6 => json!({"matchers": [format!("{name}=~{pattern}")]}),
        _ => {
            json!({"matchers": [format!("{{{name}=~{pattern:?}, {}!=\"a\"}}", pick(random, &NAMES))]})
        }
    };
    route["continue"] = json!(random.random_bool(0.4));
    if random.random_bool(0.8) {
        route["receiver"] = json!(format!("r{}", random.random_range(0..20)));
    }
    route["routes"] =
        (0..random.random_range(0..=depth)).map(|_| self::route(random, depth - 1)).collect();
    route
}

#[tokio::test]
#[ignore = "needs amtool; run `make test-integration AREA=alertmanager`"]
async fn integration_alertmanager_two_hundred_random_routing_trees_match_amtool() -> Result<()> {
    let Some(amtool) = program("amtool").await else { return Ok(()) };
    let (ours, (seed, mut random), mut several) = (binary::path()?, control::seeded("trees"), 0);
    for _ in 0..200 {
        let routes: Value = (0..4).map(|_| route(&mut random, 3)).collect();
        let files = Files::new(
            json!({"route": {"routes": routes}, "receivers": (0..20).map(|n| json!({"name": format!("r{n}")})).collect::<Value>()}),
        )?;
        for _ in 0..3 {
            let mut labels =
                NAMES.map(|name| format!("{name}={:?}", pick(&mut random, &VALUES))).to_vec();
            labels.retain(|label| !label.ends_with("=\"\""));
            let labels: Vec<&str> =
                labels.iter().map(String::as_str).chain(["alertname=Test"]).collect();
            let theirs = stdout_of(run(
                &amtool,
                &[&["config", "routes", "test", "--config.file=routes.yml"], &labels[..]].concat(),
                files.0.path(),
            )?)?;
            let found = stdout_of(run(
                &ours,
                &[&["route", "test", "-f", "routes.yml"], &labels[..]].concat(),
                files.0.path(),
            )?)?;
            // amtool first prints warnings about unquoted values.
            ensure!(
                found.lines().last() == theirs.lines().last(),
                "seed {seed}: {labels:?} are routed to {found}, but amtool routes them to {theirs}: {routes}"
            );
            several += usize::from(found.contains(','));
        }
    }
    control::note(&format!(
        "600 alerts in 200 routing trees are routed as by amtool, {several} of them to several receivers"
    ));
    ensure!(several > 100);
    Ok(())
}

#[tokio::test]
#[ignore = "needs amtool; run `make test-integration AREA=alertmanager`"]
async fn integration_alertmanager_a_file_that_amtool_rejects_is_rejected_with_a_line_number()
-> Result<()> {
    let Some(amtool) = program("amtool").await else { return Ok(()) };
    let (ours, files) = (binary::path()?, Files(tempfile::tempdir()?));
    files.write("broken.tmpl", "{{ define \"a\" }}{{ nope }}{{ end }}")?;
    let routed = |route: &str| format!("route: {{receiver: a, {route}}}\nreceivers: [{{name: a}}]");
    let received =
        |config: &str| format!("route: {{receiver: a}}\nreceivers: [{{name: a, {config}}}]");
    let timed = |interval: &str| {
        format!("{}\ntime_intervals: [{{name: t, time_intervals: [{{{interval}}}]}}]", routed(""))
    };
    let invalid = [
        "receivers: [{name: a}]".to_owned(),
        "route: {}\nreceivers: [{name: a}]".to_owned(),
        "route: {receiver: a}\nreceivers: [{name: a}, {name: a}]".to_owned(),
        "route: {receiver: a}\nreceivers: [{name: a}, {}]".to_owned(),
        routed("") + "\ntemplates: [broken.tmpl]",
        routed("") + "\ntime_intervals: [{name: t}, {name: t}]",
        routed("") + "\ninhibit_rules: [{source_matchers: ['a=~(']}]",
        routed("") + "\nglobal: {slack_api_url: 'http://a', slack_api_url_file: b}",
    ];
    let routes = [
        "matchers: [a=b]",
        "continue: true",
        "mute_time_intervals: [t]",
        "group_by: [a, a]",
        "group_by: [a, '...']",
        "group_interval: 0s",
        "repeat_interval: 0s",
        "group_wait: soon",
        "group_wait: 1m1h",
        "recevier: a",
        "routes: [{receiver: b}]",
        "routes: [{matchers: [a]}]",
        "routes: [{match_re: {a: '('}}]",
        "routes: [{active_time_intervals: [none]}]",
        "routes: [null]",
    ];
    let receivers = [
        "webhook_configs: [{}]",
        "webhook_configs: [{url: 'ftp://a'}]",
        "webhook_configs: [{url: 'http://a', url_file: b}]",
        "slack_configs: [{}]",
        "email_configs: [{to: a@b}]",
        "email_configs: [{to: a@b, from: a@b, smarthost: host}]",
        "pagerduty_configs: [{}]",
        "opsgenie_configs: [{}]",
        "telegram_configs: [{bot_token: a}]",
        "telegram_configs: [{bot_token: a, chat_id: 1, parse_mode: XML}]",
        "msteamsv2_configs: [{}]",
        "webhook_configs: [{url: 'http://a', http_config: {bearer_token: a, basic_auth: {username: b}}}]",
    ];
    let intervals = [
        "weekdays: [funday]",
        "days_of_month: ['0']",
        "days_of_month: ['-1:5']",
        "months: ['may:march']",
        "years: ['2030:2020']",
        "location: Mars/Olympus",
        "times: [{start_time: '10:00', end_time: '09:00'}]",
        "times: [{start_time: '10:00', end_time: '25:00'}]",
    ];
    let all = invalid
        .into_iter()
        .chain(routes.map(routed))
        .chain(receivers.map(received))
        .chain(intervals.map(timed));
    let valid = timed(
        "weekdays: ['friday:monday'], days_of_month: ['1:-1'], times: [{start_time: 09:00, end_time: '24:00'}]",
    );
    for (text, is_valid) in all.map(|text| (text, false)).chain([(valid, true)]) {
        files.write("routes.yml", &text)?;
        ensure!(
            run(&amtool, &["check-config", "routes.yml"], files.0.path())?.status.success()
                == is_valid,
            "amtool disagrees: {text}"
        );
        let found = run(&ours, &["check", "routes", "routes.yml"], files.0.path())?;
        let stderr = String::from_utf8(found.stderr)?;
        ensure!(
            found.status.success() == is_valid && (is_valid || stderr.starts_with("routes.yml:")),
            "{text}: {stderr}"
        );
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs amtool; run `make test-integration AREA=alertmanager`"]
async fn integration_alertmanager_amtool_adds_and_lists_alerts_and_creates_updates_and_expires_a_silence()
-> Result<()> {
    let Some(amtool) = program("amtool").await else { return Ok(()) };
    let to = ok_receiver()?;
    let files = Files::new(
        json!({"route": {"group_by": ["alertname"]}, "receivers": [webhook("team", &to)]}),
    )?;
    let mut node = Node::start(&files.config(json!({}))).await?;
    let url = format!("--alertmanager.url=http://{}", node.address());
    let ask = |arguments: &[&str]| {
        stdout_of(run(&amtool, &[&[&*url], arguments].concat(), files.0.path())?)
            .map(|text| text.trim().to_owned())
    };
    let id = ask(&[
        "silence",
        "add",
        "alertname=~Qui.*",
        "--comment=work",
        "--author=ann",
        "--duration=1h",
    ])?;
    ask(&["alert", "add", "Quiet", "team=shop"])?;
    ask(&["alert", "add", "Loud"])?;
    wait_for_output(&node, &["why-not", "Loud"], "was notified").await?;
    node.kill()?;
    node.launch().await?;
    wait_for_output(&node, &["why-not", "Quiet"], "silenced by ann").await?;
    let (loud, quiet) =
        (ask(&["alert", "query"])?, ask(&["alert", "query", "--silenced", "team=shop"])?);
    ensure!(
        loud.contains("Loud") && !loud.contains("Quiet") && quiet.contains("Quiet"),
        "{loud}\n{quiet}"
    );
    ensure!(ask(&["silence", "update", &id, "--duration=2h"])?.contains(&id));
    assert_eq!(
        (ask(&["silence", "query", "-q"])?, ask(&["config", "routes", "test", "a=b"])?),
        (id.clone(), "team".to_owned())
    );
    ensure!(
        !ask(&["config", "show"])?.contains(&to.url),
        "receiver URLs may be secret and must be redacted"
    );
    assert_eq!(to.calls("/team").len(), 1);
    ask(&["silence", "expire", &id])?;
    assert_eq!(calls(&to, "/team", 2).await?[1].body["groupLabels"], json!({"alertname": "Quiet"}));
    assert_eq!(ask(&["silence", "query", "-q", "--expired"])?, id);
    assert_eq!(
        node.client().get("/api/v2/alerts/groups").await?.json().as_array().map(Vec::len),
        Some(2)
    );
    Ok(())
}

#[tokio::test]
#[ignore = "needs amtool; run `make test-integration AREA=alertmanager`"]
async fn integration_alertmanager_amtool_authenticates_with_a_token_as_the_password() -> Result<()>
{
    let Some(amtool) = program("amtool").await else { return Ok(()) };
    let node = Node::start(&Config::new().shards(1).extra("auth: {}")).await?;
    let token = node.token(&["ann", "--role", "operator"])?;
    let run_with = |password: &str, arguments: &[&str]| {
        let url = format!("--alertmanager.url=http://ann:{password}@{}", node.address());
        run(&amtool, &[&[&*url], arguments].concat(), node.dir())
    };
    let add = ["silence", "add", "alertname=Quiet", "--comment=work", "--author=ann"];
    let id = stdout_of(run_with(&token, &add)?)?;
    assert_eq!(stdout_of(run_with(&token, &["silence", "query", "-q"])?)?, id);
    let stderr = String::from_utf8(run_with("wrong", &["silence", "query"])?.stderr)?;
    ensure!(stderr.contains("401") && !stderr.contains("no consumer"), "{stderr}");
    Ok(())
}

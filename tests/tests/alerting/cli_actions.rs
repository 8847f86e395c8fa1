//! `bellwether actions` against a real node.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Node, receiver::Reply};
use serde_json::{Value, json};

use crate::support::{receiver, wait_for_output};

/// Runs `bellwether actions LINE`, checks its exit code and that it prints `words`, and returns all that it printed.
fn expect(node: &Node, line: &str, code: i32, words: &str) -> Result<String> {
    let arguments: Vec<_> = ["actions"].into_iter().chain(line.split(' ')).collect();
    let output = node.cli(&arguments)?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(
        output.status.code() == Some(code) && text.contains(words),
        "{line}: {}\n{text}",
        output.status
    );
    Ok(text)
}

async fn start(url: &str) -> Result<Node> {
    let action = |name: &str, mode: &str| {
        json!({"name": name, "mode": mode, "selector": "team=shop", "verify": "0s", "max_share": "100%",
            "webhook": {"url": format!("{url}/{name}")}})
    };
    let actions =
        json!([action("restart", "auto"), action("broken", "auto"), action("flush", "approve")]);
    let node = Node::start(&Config::new().shards(1).extra(&format!("actions: {actions}"))).await?;
    for id in ["service:cart", "service:web"] {
        let declaration = json!({"type": "SERVICE", "name": id, "labels": {"team": "shop"}, "check": {"push": {"ttl": "1d"}}});
        node.client().put(id, &declaration, id).await?.success()?;
    }
    Ok(node)
}

#[tokio::test(flavor = "multi_thread")]
async fn actions_are_run_approved_listed_and_stopped_on_the_command_line() -> Result<()> {
    let target = receiver(|call| match &*call.path {
        "/broken" => Reply::of(400, "no such service"),
        _ => Reply::of(200, "done\u{1b}[2J\nsecond line"),
    })?;
    let node = start(&target.url).await?;
    expect(&node, "list --resource web", 0, "flush")?;
    expect(&node, "run restart web --dry-run", 0, "Plan:")?;
    assert!(target.calls("/").is_empty());

    let text = expect(
        &node,
        "run restart web --comment leak",
        0,
        "Run 2, restart on service:web: succeeded",
    )?;
    assert!(text.contains("  second line") && !text.contains('\u{1b}'), "{text}");
    let run: Value = serde_json::from_str(&expect(&node, "history 2 -o json", 0, "")?)?;
    assert_eq!(run["comment"], "leak");

    expect(&node, "run flush -l team=shop --by ann", 0, "`bellwether action approve 3 4`")?;
    assert_eq!(expect(&node, "history --state awaiting_approval -o name", 0, "")?, "4\n3\n");
    expect(&node, "approve 3 --by ann", 1, "cannot approve run 3")?;
    expect(&node, "reject 3 --by bob", 0, ": rejected")?;
    expect(&node, "approve 3 4 --by bob", 1, "Approved by: bob")?;
    wait_for_output(&node, &["actions", "history", "4"], "second line").await?;

    expect(&node, "run broken web", 1, "no such service")?;
    expect(&node, "run restart web", 1, "cooldown")?;
    expect(&node, "run restart", 1, "target")?;
    expect(&node, "stop --by ann", 0, "stopped")?;
    expect(&node, "list", 0, "stopped by ann")?;
    expect(&node, "run restart cart", 1, "stopped")?;
    assert_eq!(["/restart", "/flush", "/broken"].map(|path| target.calls(path).len()), [1; 3]);
    expect(&node, "resume", 0, "resumed")?;
    expect(&node, "run restart cart --no-wait", 0, ": preparing")?;
    let history = ["actions", "history", "--action", "restart", "--resource", "cart"];
    wait_for_output(&node, &history, "succeeded").await?;

    let events =
        wait_for_output(&node, &["events", "list", "--type", "action"], "action:flush:4").await?;
    assert!(!events.contains("transition") && !events.contains("HEALTHY"), "{events}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_request_for_a_run_is_retried_with_the_same_idempotency_key() -> Result<()> {
    let is_first = AtomicBool::new(true);
    let server = receiver(move |_| {
        Reply::of(if is_first.swap(false, Relaxed) { 503 } else { 202 }, r#"{"items": []}"#)
    })?;
    expect(&Node::prepare(&Config::new())?, &format!("run create --server {}", server.url), 0, "")?;
    let calls = server.calls("/api/v1/actions/create/runs");
    assert_eq!(calls.len(), 2);
    assert_eq!(calls[0].headers["idempotency-key"], calls[1].headers["idempotency-key"]);
    Ok(())
}

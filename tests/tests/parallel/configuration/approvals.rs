//! `auth.require_approval_for`: changes of objects wait for an admin.

use anyhow::{Context, Result};
use bellwether_tests::{Client, HttpResponse, Method, Node};
use serde_json::json;

use super::{config, delete, expect_status, firing_group, get, put, send, store};

const GROUP: &str = "rule-groups/shop";

/// Approves the change that a response says is pending.
async fn approve(admin: &Client, pending: &HttpResponse) -> Result<()> {
    let id = pending.header("bellwether-approval").with_context(|| pending.text.clone())?;
    send(admin, Method::POST, &format!("/api/v1/approvals/{id}/approve"), None).await?.success()?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approval_admits_one_change_of_one_version_of_an_object() -> Result<()> {
    let auth = json!({"require_approval": true, "require_approval_for": ["rule-groups"]});
    let node = Node::start(&config(&json!({"auth": auth}))).await?;
    let ann = node.client().with_token(&node.token(&["ann", "--role", "admin"])?)?;
    let bob = node.client().with_token(&node.token(&["bob", "--role", "admin"])?)?;
    let token = node.token(&["shop", "--role", "operator", "-l", "team=shop"])?;
    let team = node.client().with_token(&token)?;

    expect_status(&put(&team, GROUP, &json!({"rules": 1})).await?, 400, "an invalid group")?;
    approve(&bob, &put(&team, GROUP, &firing_group("First")).await?).await?;
    let other = put(&team, GROUP, &firing_group("Second")).await?;
    expect_status(&other, 409, "other content")?;
    store(&team, GROUP, &firing_group("First")).await?;

    approve(&bob, &delete(&ann, GROUP).await?).await?;
    approve(&bob, &put(&team, GROUP, &firing_group("Second")).await?).await?;
    store(&team, GROUP, &firing_group("Second")).await?;
    let outdated = delete(&ann, GROUP).await?;
    expect_status(&outdated, 409, "an approval for an earlier version")?;
    get(&team, GROUP).await?;

    approve(&bob, &outdated).await?;
    expect_status(&delete(&ann, GROUP).await?, 204, "the approved deletion")
}

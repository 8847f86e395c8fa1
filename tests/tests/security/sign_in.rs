//! Users sign in at a real OIDC provider and get the permissions of their groups.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node,
    control::skip,
    identity::{Browser, IdentityProvider},
};
use reqwest::Url;
use serde_json::{Value, json};

const RESOURCES: &str = "/api/v1/infrastructure/resources";

fn config(issuer: &str) -> Config {
    let client = IdentityProvider::CLIENT_ID;
    let pushed = |name: &str, team: &str| json!({"type": "SERVICE", "name": name, "labels": {"team": team}, "check": {"push": {"ttl": "1h"}}});
    Config::new().resource(pushed("shop", "shop")).resource(pushed("wiki", "office")).extra(&format!(
        "auth:\n  oidc:\n    issuer_url: {issuer}\n    client_id: {client}\n    client_secret_file: secret\n    \
         scopes: [profile, groups]\n    roles:\n      - {{ group: admins, role: admin }}\n      - {{ group: operators, \
         role: operator, selector: team=shop }}\n      - {{ group: everybody, role: viewer }}"
    ))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an OpenID provider; run `make test-integration AREA=oidc`"]
async fn integration_oidc_users_sign_in_and_get_the_permissions_of_their_groups() -> Result<()> {
    let program = match IdentityProvider::available().await {
        Ok(program) => program,
        Err(reason) => {
            skip("security::people_sign_in", &reason.to_string());
            return Ok(());
        }
    };
    let mut provider = IdentityProvider::start(&program, "http://127.0.0.1/auth/callback").await?;
    let mut node = Node::prepare(&config(provider.issuer()))?;
    fs::write(node.dir().join("secret"), IdentityProvider::CLIENT_SECRET)?;
    node.launch().await?;
    let mut signed_in = Vec::new();
    for (account, role, sees) in [
        ("admin", json!("admin"), &["service:shop", "service:wiki"][..]),
        ("operator", json!("operator"), &["service:shop"]),
        ("viewer", json!("viewer"), &["service:shop", "service:wiki"]),
    ] {
        let mut browser = Browser::new()?;
        let (status, to) = sign_in(&node, &mut browser, account).await?;
        ensure!((status, to.as_str()) == (303, "/docs"), "{account}: {status} {to}");
        let me = read(&node, &mut browser, "/api/v1/me").await?;
        ensure!(me["role"] == role, "{account} is {me}");
        let list = read(&node, &mut browser, RESOURCES).await?;
        let ids: Vec<&str> = list
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|row| row["resource_id"].as_str())
            .collect();
        ensure!(ids == sees, "{account} sees {ids:?}");
        signed_in.push(browser);
    }
    let (status, body) = sign_in(&node, &mut Browser::new()?, "guest").await?;
    ensure!(status == 403 && body.contains("lists no groups for you"), "{status} {body}");

    provider.kill()?;
    // The node redirects to the OIDC provider even while it is down, so the browser reports the failure.
    let response = Browser::new()?.open(&url(&node, "/auth/sign-in")?).await?;
    ensure!(response.status() == 303, "{}", response.status());
    for browser in &mut signed_in {
        ensure!(
            read(&node, browser, RESOURCES).await?.is_array(),
            "a session ended when the provider went down"
        );
    }
    let admin = node.token(&["--role", "admin", "ann"])?;
    node.client().with_token(&admin)?.get(RESOURCES).await?.success()?;
    Ok(())
}

fn url(node: &Node, path: &str) -> Result<Url> {
    Ok(format!("http://{}{path}", node.address()).parse()?)
}

/// Signs in, and returns the node's final status with its redirect target or response body.
async fn sign_in(node: &Node, browser: &mut Browser, account: &str) -> Result<(u16, String)> {
    let (begin, back) = (url(node, "/auth/sign-in?to=/docs")?, url(node, "/auth/callback")?);
    let back = browser.sign_in(&begin, account, &back).await?;
    let response = browser.open(&back).await?;
    let to = response.headers().get("location").and_then(|to| to.to_str().ok()).map(str::to_owned);
    let status = response.status().as_u16();
    Ok((status, if let Some(to) = to { to } else { response.text().await? }))
}

async fn read(node: &Node, browser: &mut Browser, path: &str) -> Result<Value> {
    Ok(browser.open(&url(node, path)?).await?.error_for_status()?.json().await?)
}

//! Invalid, expired and revoked credentials.

use std::time::Duration;

use anyhow::{Result, ensure};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use bellwether_tests::{Client, Config, Method, eventually};
use serde_json::json;

use crate::SecuredNode;

const RESOURCES: &str = "/api/v1/infrastructure/resources";
/// Also configures an OIDC provider, which these credentials must be rejected without contacting.
const AUTH: &str = "auth: { oidc: { issuer_url: \"http://127.0.0.1:1\", client_id: bellwether, \
                    roles: [{ group: admins, role: admin }] } }";

#[tokio::test(flavor = "multi_thread")]
async fn invalid_credentials_are_rejected_with_a_reason() -> Result<()> {
    let config = Config::new().extra(AUTH);
    let (secured_node, other) =
        (SecuredNode::start(&config).await?, SecuredNode::start(&config).await?);
    let (node, client) = (&secured_node.node, secured_node.node.client());
    let admin = &secured_node.admin;
    let revoked = node.token(&["--role", "admin", "b"])?;
    let id = revoked.split('_').nth(1).unwrap_or_default();
    node.cli_via_socket(&["token", "revoke", id])?;
    // Created last, because creating another token purges the expired ones.
    let expired = node.token(&["--role", "admin", "--expires-in", "1s", "a"])?;
    let last = if admin.ends_with('0') { '1' } else { '0' };
    let changed = format!("{}{last}", &admin[..admin.len() - 1]);
    let unsigned = unsigned(&json!({"iss": "http://127.0.0.1:1", "aud": "bellwether", "sub": "1",
        "groups": ["admins"], "exp": 4_000_000_000_u64, "iat": 1}));
    eventually("the token expires", Duration::from_secs(10), async || {
        ensure!(
            client.with_token(&expired)?.get(RESOURCES).await?.status == 401,
            "it is still accepted"
        );
        anyhow::Ok(())
    })
    .await?;
    for (tried, credentials, expected) in [
        ("nothing", String::new(), "needs a token"),
        ("a truncated token", format!("Bearer {}", &admin[..20]), "copy it again"),
        ("a token with a changed last character", format!("Bearer {changed}"), "copy it again"),
        ("a token of another cluster", format!("Bearer {}", other.admin), "the token is unknown"),
        ("an expired token", format!("Bearer {expired}"), "expired"),
        ("a revoked token", format!("Bearer {revoked}"), "revoked"),
        ("another kind of token", "Bearer ghp_x".to_owned(), "start with bw_"),
        ("a password", "Basic YTpi".to_owned(), "expected `Authorization: Bearer`"),
        ("an unsigned ID token", format!("Bearer {unsigned}"), "sign"),
        ("a truncated ID token", format!("Bearer {}", &unsigned[..40]), ""),
    ] {
        let response = get_with_credentials(&client, &credentials).await?;
        ensure!(response.0 == 401 && response.1.contains(expected), "{tried}: {response:?}");
        let secret = credentials.split(' ').nth(1).unwrap_or("nothing of this");
        ensure!(!response.1.contains(secret), "{tried}: the response echoes the credentials");
    }
    ensure!(
        client.with_token(admin)?.get(RESOURCES).await?.status == 200,
        "the valid token was rejected"
    );
    Ok(())
}

async fn get_with_credentials(client: &Client, credentials: &str) -> Result<(u16, String)> {
    let headers = [("authorization", credentials)];
    let headers = if credentials.is_empty() { &[][..] } else { &headers };
    let response = client.send(Method::GET, RESOURCES, headers, None).await?;
    Ok((response.status.as_u16(), response.text))
}

/// Builds an unsecured ID token with `alg: none` (RFC 7519, section 6).
fn unsigned(claims: &serde_json::Value) -> String {
    let part = |text: String| BASE64_URL_SAFE_NO_PAD.encode(text);
    format!("{}.{}.", part(json!({"alg": "none"}).to_string()), part(claims.to_string()))
}

//! Credentials that are not in force.

use std::time::Duration;

use anyhow::{Result, ensure};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use bellwether_tests::{Client, Config, Method, eventually};
use serde_json::json;

use crate::Guarded;

const RESOURCES: &str = "/api/v1/infrastructure/resources";
/// People are known by a provider, too, which nobody needs to ask about these.
const AUTH: &str = "auth: { oidc: { issuer_url: \"http://127.0.0.1:1\", client_id: bellwether, \
                    roles: [{ group: admins, role: admin }] } }";

#[tokio::test(flavor = "multi_thread")]
async fn what_is_not_in_force_opens_nothing_and_is_told_why() -> Result<()> {
    let config = Config::new().extra(AUTH);
    let (guarded, other) = (Guarded::start(&config).await?, Guarded::start(&config).await?);
    let (node, client) = (&guarded.node, guarded.node.client());
    let admin = &guarded.admin;
    let revoked = node.token(&["--role", "admin", "b"])?;
    let id = revoked.split('_').nth(1).unwrap_or_default();
    node.locally(&["token", "revoke", id])?;
    // Created last, because creating another token purges the expired ones.
    let expired = node.token(&["--role", "admin", "--expires-in", "1s", "a"])?;
    let last = if admin.ends_with('0') { '1' } else { '0' };
    let changed = format!("{}{last}", &admin[..admin.len() - 1]);
    let unsigned = unsigned(&json!({"iss": "http://127.0.0.1:1", "aud": "bellwether", "sub": "1",
        "groups": ["admins"], "exp": 4_000_000_000_u64, "iat": 1}));
    eventually("the token ends", Duration::from_secs(10), async || {
        ensure!(client.with_token(&expired)?.get(RESOURCES).await?.status == 401, "it counts");
        anyhow::Ok(())
    })
    .await?;
    for (tried, credentials, answered) in [
        ("nothing", String::new(), "needs a token"),
        ("the beginning of a token", format!("Bearer {}", &admin[..20]), "copy it again"),
        ("a token with another end", format!("Bearer {changed}"), "copy it again"),
        ("a token of another cluster", format!("Bearer {}", other.admin), "not known here"),
        ("a token that has ended", format!("Bearer {expired}"), "expired"),
        ("a token that was revoked", format!("Bearer {revoked}"), "revoked"),
        ("another kind of token", "Bearer ghp_x".to_owned(), "begin with bw_"),
        ("a password", "Basic YTpi".to_owned(), "expected `Authorization: Bearer`"),
        ("an ID token that nobody has signed", format!("Bearer {unsigned}"), "sign"),
        ("an ID token cut in two", format!("Bearer {}", &unsigned[..40]), ""),
    ] {
        let answer = ask(&client, &credentials).await?;
        ensure!(answer.0 == 401 && answer.1.contains(answered), "{tried}: {answer:?}");
        let secret = credentials.split(' ').nth(1).unwrap_or("nothing of this");
        ensure!(!answer.1.contains(secret), "{tried} is repeated");
    }
    ensure!(client.with_token(admin)?.get(RESOURCES).await?.status == 200, "the right one counts");
    Ok(())
}

async fn ask(client: &Client, credentials: &str) -> Result<(u16, String)> {
    let headers = [("authorization", credentials)];
    let headers = if credentials.is_empty() { &[][..] } else { &headers };
    let answer = client.send(Method::GET, RESOURCES, headers, None).await?;
    Ok((answer.status.as_u16(), answer.text))
}

/// An ID token that says that it needs no signature (RFC 7519, section 6).
fn unsigned(claims: &serde_json::Value) -> String {
    let part = |text: String| BASE64_URL_SAFE_NO_PAD.encode(text);
    format!("{}.{}.", part(json!({"alg": "none"}).to_string()), part(claims.to_string()))
}

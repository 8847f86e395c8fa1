//! TLS for clients, and certificate renewal while they are connected.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Client, Config, Node, eventually};
use reqwest::{
    Certificate,
    header::{AUTHORIZATION, HeaderMap},
    tls::TlsInfo,
};
use serde_json::json;

const READY: Duration = Duration::from_secs(60);
/// Time limit for the renewal; the node checks the files every 10 s.
const RENEWED: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn a_renewed_certificate_ends_no_connection() -> Result<()> {
    let config = Config::new().extra("auth: {}");
    let config = config.listen("tls: { cert_file: certs/n1.pem, key_file: certs/n1.key }");
    let mut node = Node::prepare(&config)?;
    certify(&node, &[])?;
    node.start_process()?;
    let url = format!("https://{}", node.address());
    let anybody = Client::by(believing(&node, "")?, &url);
    eventually("the node is ready", READY, async || anybody.get("/readyz").await?.success())
        .await?;
    let plain = node.client().get("/readyz").await?;
    ensure!(plain.status == 400 && plain.text.contains("https://"), "{}", plain.text);

    let client = Client::by(believing(&node, &node.token(&["--role", "admin", "ann"])?)?, &url);
    let mut watch = client.watch(None, "").await?;
    watch.snapshot(READY).await?;
    let former = shown(&node, &url).await?;
    certify(&node, &["--renew"])?;
    eventually("the node presents the new certificate", RENEWED, async || {
        ensure!(shown(&node, &url).await? != former, "it still presents the old one");
        anyhow::Ok(())
    })
    .await?;
    let declared = json!({"type": "HOST", "name": "n1", "check": {"host": {}}});
    client.put("host:n1", &declared, "a").await?.success()?;
    watch.find(READY, |change| change.resource_id() == Some("host:n1")).await?;
    Ok(())
}

fn certify(node: &Node, more: &[&str]) -> Result<()> {
    let made = node.command().args(["certs", "--out", "certs", "n1"]).args(more).output()?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    Ok(())
}

/// Builds a client that trusts the node's CA, and sends `token` unless it is empty.
fn believing(node: &Node, token: &str) -> Result<reqwest::Client> {
    let authority = fs::read(node.dir().join("certs/ca.pem"))?;
    let mut headers = HeaderMap::new();
    if !token.is_empty() {
        headers.insert(AUTHORIZATION, format!("Bearer {token}").parse()?);
    }
    let http = reqwest::Client::builder().no_proxy().tls_info(true).default_headers(headers);
    Ok(http.tls_certs_only([Certificate::from_pem(&authority)?]).build()?)
}

/// Returns the certificate that the node presents to a new connection.
async fn shown(node: &Node, url: &str) -> Result<Vec<u8>> {
    let answer = believing(node, "")?.get(format!("{url}/livez")).send().await?;
    let info = answer.extensions().get::<TlsInfo>().context("the connection has no TLS")?;
    Ok(info.peer_certificate().context("no certificate")?.to_vec())
}

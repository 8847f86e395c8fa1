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

const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for the renewal; the node checks the files every 10 s.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn certificate_renewal_closes_no_connection() -> Result<()> {
    let config = Config::new().extra("auth: {}");
    let config = config.listen("tls: { cert_file: certs/n1.pem, key_file: certs/n1.key }");
    let mut node = Node::prepare(&config)?;
    certify(&node, &[])?;
    node.start_process()?;
    let url = format!("https://{}", node.address());
    let anonymous = Client::with_http_client(trusting_client(&node, "")?, &url);
    eventually("the node is ready", READY_TIMEOUT, async || {
        anonymous.get("/readyz").await?.success()
    })
    .await?;
    let plain = node.client().get("/readyz").await?;
    ensure!(plain.status == 400 && plain.text.contains("https://"), "{}", plain.text);

    let client = Client::with_http_client(
        trusting_client(&node, &node.token(&["--role", "admin", "ann"])?)?,
        &url,
    );
    let mut watch = client.watch(None, "").await?;
    watch.snapshot(READY_TIMEOUT).await?;
    let previous = server_certificate(&node, &url).await?;
    certify(&node, &["--renew"])?;
    eventually("the node presents the new certificate", RENEWAL_TIMEOUT, async || {
        ensure!(
            server_certificate(&node, &url).await? != previous,
            "it still presents the old one"
        );
        anyhow::Ok(())
    })
    .await?;
    let declared = json!({"type": "HOST", "name": "n1", "check": {"host": {}}});
    client.put("host:n1", &declared, "a").await?.success()?;
    watch.find(READY_TIMEOUT, |change| change.resource_id() == Some("host:n1")).await?;
    Ok(())
}

fn certify(node: &Node, more: &[&str]) -> Result<()> {
    let made = node.command().args(["certs", "--out", "certs", "n1"]).args(more).output()?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    Ok(())
}

/// Builds a client that trusts the node's CA, and sends `token` unless it is empty.
fn trusting_client(node: &Node, token: &str) -> Result<reqwest::Client> {
    let ca = fs::read(node.dir().join("certs/ca.pem"))?;
    let mut headers = HeaderMap::new();
    if !token.is_empty() {
        headers.insert(AUTHORIZATION, format!("Bearer {token}").parse()?);
    }
    let http = reqwest::Client::builder().no_proxy().tls_info(true).default_headers(headers);
    Ok(http.tls_certs_only([Certificate::from_pem(&ca)?]).build()?)
}

/// Returns the certificate that the node presents to a new connection.
async fn server_certificate(node: &Node, url: &str) -> Result<Vec<u8>> {
    let response = trusting_client(node, "")?.get(format!("{url}/livez")).send().await?;
    let info = response.extensions().get::<TlsInfo>().context("the connection has no TLS")?;
    Ok(info.peer_certificate().context("no certificate")?.to_vec())
}

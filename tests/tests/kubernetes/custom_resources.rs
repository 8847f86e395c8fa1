//! Custom resources, and the helpers that their tests share.

mod checks;
mod monitors;
mod rules;

use std::{net::SocketAddr, sync::Arc};

use anyhow::{Result, ensure};
use bellwether_tests::{Client, eventually, kubernetes::ControlPlane};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader},
    net::TcpListener,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivateKeyDer},
};

use crate::support::{WAIT_TIMEOUT, is, until};

const SOURCE: &str = "/api/v1/infrastructure/resources/source:test";
/// The bearer token that [`exporter`] requires.
const TOKEN: &str = "open-sesame";

/// Applies a custom resource, and returns its path.
async fn apply(
    plane: &ControlPlane,
    kind: &str,
    (namespace, name): (&str, &str),
    spec: Value,
) -> Result<String> {
    let is_own = ["Check", "MaintenanceWindow"].contains(&kind);
    let version = if is_own { "bellwether.dev/v1alpha1" } else { "monitoring.coreos.com/v1" };
    let metadata = json!({"namespace": namespace, "name": name, "labels": {"app": name}});
    plane
        .api()
        .apply(&json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}))
        .await?;
    Ok(format!("/apis/{version}/namespaces/{namespace}/{}s/{name}", kind.to_lowercase()))
}

/// Adds the Secret `login`, with [`TOKEN`] in the key `token`.
async fn add_secret(plane: &ControlPlane, namespace: &str) -> Result<Value> {
    let metadata = json!({"namespace": namespace, "name": "login"});
    plane.api().apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"token": TOKEN}})).await
}

/// Defines the Prometheus Operator's kinds without schemas, so that invalid objects reach the node.
async fn install_operator_kinds(plane: &ControlPlane) -> Result<()> {
    for kind in ["ServiceMonitor", "PodMonitor", "Probe", "PrometheusRule"] {
        let (plural, group) = (format!("{}s", kind.to_lowercase()), "monitoring.coreos.com");
        let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("{plural}.{group}")},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}]},
        });
        plane.api().apply(&definition).await?;
        let path =
            format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{plural}.{group}");
        until(plane, &path, |definition| is(definition, "Established", "True")).await?;
    }
    Ok(())
}

/// Waits until a response of the node satisfies the predicate, and returns it.
async fn until_response(
    client: &Client,
    path: &str,
    predicate: impl Fn(&Value) -> bool,
) -> Result<Value> {
    eventually(path, WAIT_TIMEOUT, async || {
        let body = client.get(path).await?.json();
        ensure!(predicate(&body), "{body}");
        Ok(body)
    })
    .await
}

async fn until_text(client: &Client, path: &str, words: &str) -> Result<Value> {
    until_response(client, path, |body| body.to_string().contains(words)).await
}

/// Waits until the source lists an object as ignored, with `words` in its row.
async fn until_ignored(client: &Client, object: &str, words: &str) -> Result<Value> {
    until_response(client, &format!("{SOURCE}/details"), |details| {
        let mut rows = details["tables"][0]["rows"].as_array().into_iter().flatten();
        rows.any(|row| row[1] == object && row.to_string().contains(words))
    })
    .await
}

/// Serves metrics to requests with [`TOKEN`], over both HTTP and HTTPS.
async fn exporter(ip: &str) -> Result<SocketAddr> {
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    let key = PrivateKeyDer::Pkcs8(issued.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![issued.cert.der().clone()], key)?;
    let (tls, listener) = (TlsAcceptor::from(Arc::new(config)), TcpListener::bind((ip, 0)).await?);
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (tls, mut first) = (tls.clone(), [0]);
            tokio::spawn(async move {
                stream.peek(&mut first).await?;
                if first == *b"G" {
                    respond(stream).await
                } else {
                    respond(tls.accept(stream).await?).await
                }
            });
        }
    });
    Ok(address)
}

async fn respond(stream: impl AsyncRead + AsyncWrite + Unpin) -> std::io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).await? > 2 {}
    let status =
        if head.contains(&format!("Bearer {TOKEN}\r\n")) { "200 OK" } else { "401 Unauthorized" };
    let path = head.split(' ').nth(1).unwrap_or_default();
    let body =
        format!("node_textfile_scrape_error 1\nrequested{{path={path:?},cluster=\"own\"}} 1\n");
    let response = format!(
        "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await
}

//! Tests of which servers may receive entries of the node's `secrets:` map.

use std::net::SocketAddr;

use client::{
    dns::Resolver,
    secrets::{Secret, SecretValue},
};
use kit::{ProbeResult, Probes};
use model::{Miss, spec::Origin};
use serde_json::{Value, json};
use tokio::{
    io::AsyncWriteExt,
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
};

use super::check;
use crate::testing::{
    KINDS, TEST_TIMEOUT, assert_passed, miss, read_head, run_check_from, serve, serve_response,
    shared_with,
};

/// Builds a node whose secret `shop` is allowed for these origins.
pub(super) fn node(file: &tempfile::NamedTempFile, origins: &[String]) -> Probes {
    std::fs::write(file.path(), "s3cret\n").expect("it can be written");
    let origins = origins.iter().map(|origin| origin.parse().expect("an origin")).collect();
    let secret = Secret { value: SecretValue::File(file.path().to_owned()), origins };
    let secrets = [("shop".to_owned(), secret)].into_iter().collect();
    Probes::new(shared_with(Resolver::system(), None, secrets), &KINDS)
}

/// Starts a server that reports the head of each request on a channel.
async fn listening() -> (SocketAddr, UnboundedReceiver<String>) {
    let (received, hears) = unbounded_channel();
    let address = serve(move |mut stream| {
        let received = received.clone();
        async move {
            received.send(read_head(&mut stream).await).expect("the test listens");
            stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.ok();
        }
    })
    .await;
    (address, hears)
}

async fn found(node: &Probes, declared: Origin, check: Value) -> ProbeResult {
    run_check_from(node, declared, check, TEST_TIMEOUT).await
}

/// Returns every way to send a secret, with the header that it arrives in.
fn ways() -> [(Value, &'static str); 4] {
    [
        (json!({"bearer_token_secret": "shop"}), "authorization: bearer s3cret\r\n"),
        (
            json!({"basic_auth": {"username": "me", "password_secret": "shop"}}),
            "authorization: basic bwu6cznjcmv0\r\n",
        ),
        (json!({"headers": {"X-Api-Key": {"secret": "shop"}}}), "x-api-key: s3cret\r\n"),
        (json!({"headers": {"Authorization": {"secret": "shop"}}}), "authorization: s3cret\r\n"),
    ]
}

#[tokio::test]
async fn semantics_28_api_check_cannot_send_a_secret_to_an_unlisted_server() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let (address, mut hears) = listening().await;
    for (way, header) in ways() {
        let definition = check(address, way);
        for origins in [vec![], vec!["https://shop.example".to_owned()]] {
            let node = node(&file, &origins);
            let (reason, detail) = miss(found(&node, Origin::Api, definition.clone()).await);
            assert_eq!(reason, Miss::Secret);
            assert!(detail.contains("`origins` of the secret `shop`"), "{detail}");
        }
        assert!(hears.try_recv().is_err(), "nothing is sent");
        let allowed = node(&file, &[format!("http://{address}")]);
        assert_passed(&found(&allowed, Origin::Api, definition.clone()).await);
        let head = hears.recv().await.expect("the server got a request").to_lowercase();
        assert!(head.contains(header), "{head}");
        assert_passed(&found(&node(&file, &[]), Origin::Config, definition).await);
        hears.recv().await.expect("a check of the configuration needs no origins");
    }
}

#[tokio::test]
async fn secret_origins_also_apply_to_configured_checks() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let (address, mut hears) = listening().await;
    let node = node(&file, &["https://shop.example".to_owned()]);
    let definition = check(address, json!({"bearer_token_secret": "shop"}));
    assert_eq!(miss(found(&node, Origin::Config, definition).await).0, Miss::Secret);
    assert!(hears.try_recv().is_err(), "nothing is sent");
}

#[tokio::test]
async fn secret_is_not_sent_if_an_unlisted_party_could_read_it() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let (proxy, mut hears) = listening().await;
    let origins = ["http://shop.example".to_owned(), "https://shop.example".to_owned()];
    let node = node(&file, &origins);
    let through = format!("http://{proxy}");
    for http in [
        json!({"url": "http://shop.example/", "proxy_url": through, "bearer_token_secret": "shop"}),
        json!({"url": "https://shop.example/", "proxy_url": through, "bearer_token_secret": "shop", "verify": false}),
        json!({"url": "https://shop.example/", "proxy_url": through, "bearer_token_secret": "shop",
            "server_name": "evil.example"}),
        json!({"url": "http://shop.example/", "proxy_url": through,
            "proxy_auth": {"username": "me", "password_secret": "shop"}}),
        json!({"url": "https://shop.example/", "proxy_url": through, "bearer_token_secret": "shop",
            "headers": {"HOST": "shop.example", "Host": "evil.example"}}),
    ] {
        let (reason, detail) = miss(found(&node, Origin::Api, json!({"http": http})).await);
        assert_eq!(reason, Miss::Secret, "{http}: {detail}");
        assert!(detail.contains("`origins` of the secret `shop`"), "{detail}");
    }
    assert!(hears.try_recv().is_err(), "nothing is sent");
}

#[tokio::test]
async fn secret_header_never_follows_a_redirect_to_another_server() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let (other, mut hears) = listening().await;
    let response = format!("HTTP/1.1 307 Moved\r\nLocation: http://{other}/\r\n\r\n");
    let address = serve_response(response).await;
    let node = node(&file, &[format!("http://{address}"), format!("http://{other}")]);
    let headers = json!({"User-Agent": {"secret": "shop"}, "X-Api-Key": {"secret": "shop"}});
    let definition = check(address, json!({"follow_redirects": 1, "headers": headers}));
    assert_passed(&found(&node, Origin::Api, definition).await);
    let head = hears.recv().await.expect("the server got a request");
    assert!(!head.contains("s3cret"), "{head}");
}

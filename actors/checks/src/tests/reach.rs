//! Tests of the address policy for checks from the API. Every target is a listener on loopback.

use std::{
    io::ErrorKind,
    net::{SocketAddr, TcpListener},
};

use kit::Probes;
use model::{Miss, spec::Origin};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::testing::{
    KINDS, PATIENCE, answering, assert_passed,
    certificates::{Authority, serve_tls},
    find_declared, guarded, miss, probes, serve,
};

/// A listener that never accepts, so connections stay in its backlog.
struct Quiet(TcpListener);

impl Quiet {
    fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        listener.set_nonblocking(true).expect("it is a socket");
        Self(listener)
    }

    fn port(&self) -> u16 {
        self.0.local_addr().expect("it is bound").port()
    }

    fn assert_untouched(&self) {
        let waiting = self.0.accept().map_err(|error| error.kind());
        assert_eq!(waiting.err(), Some(ErrorKind::WouldBlock), "a connection was made");
    }
}

/// Builds a node with this allow list.
fn node(allow: &[&str]) -> Probes {
    Probes::new(guarded(allow, &[]), &KINDS)
}

/// Asserts that the policy rejects a check from the API, and returns the detail.
async fn refusal(node: &Probes, check: Value) -> String {
    let (why, detail) = miss(find_declared(node, Origin::Api, check.clone(), PATIENCE).await);
    assert_eq!(why, Miss::Permission, "{check}: {detail}");
    assert!(detail.contains("`targets.allow`"), "{check}: {detail}");
    detail
}

#[tokio::test]
async fn nothing_is_sent_to_an_address_that_is_closed() {
    let (quiet, node) = (Quiet::new(), node(&[]));
    let port = quiet.port();
    for check in [
        json!({"http": {"url": format!("http://127.0.0.1:{port}/")}}),
        json!({"http": {"url": format!("https://[::ffff:127.0.0.1]:{port}/"), "verify": false}}),
        json!({"http": {"url": "http://shop.example/", "proxy_url": format!("http://127.0.0.1:{port}")}}),
        json!({"http": {"url": "https://shop.example/", "verify": false, "proxy_url": format!("http://127.0.0.1:{port}")}}),
        json!({"tcp": {"address": format!("127.0.0.1:{port}")}}),
        json!({"tcp": {"address": format!("shop:{port}")}}),
        json!({"tls": {"address": format!("127.0.0.1:{port}"), "verify": false}}),
        json!({"icmp": {"host": "127.0.0.1"}}),
    ] {
        refusal(&node, check).await;
        quiet.assert_untouched();
    }
}

/// Returns one check of each kind that connects, each with its own server.
async fn welcome() -> [Value; 3] {
    let http = answering("HTTP/1.1 204 No Content\r\n\r\n").await;
    let tcp = serve(|stream| async { drop(stream) }).await;
    let issued = Authority::new().issue_for_days("shop.example", 99);
    let tls = serve_tls(issued, |mut session| async move {
        session.read_u8().await.ok();
        session.shutdown().await.ok();
    });
    let tls = tls.await;
    [
        json!({"http": {"url": format!("http://{http}/")}}),
        json!({"tcp": {"address": tcp.to_string()}}),
        json!({"tls": {"address": tls.to_string(), "verify": false}}),
    ]
}

#[tokio::test]
async fn exceptions_and_the_configurations_own_checks_go_through() {
    let checks = welcome().await;
    for (node, declared) in [(node(&["127.0.0.1"]), Origin::Api), (node(&[]), Origin::Config)] {
        for check in &checks {
            assert_passed(&find_declared(&node, declared, check.clone(), PATIENCE).await);
        }
    }
    // Without a policy, every address is allowed.
    let check = checks[0].clone();
    assert_passed(&find_declared(&probes(), Origin::Api, check, PATIENCE).await);
}

#[tokio::test]
async fn of_a_name_the_addresses_that_are_open_are_used() {
    let open = serve(|stream| async { drop(stream) }).await;
    let check = json!({"tcp": {"address": format!("shop:{}", open.port())}});
    assert_passed(&find_declared(&node(&["127.0.0.1"]), Origin::Api, check, PATIENCE).await);
}

#[tokio::test]
async fn a_redirect_leads_to_no_address_that_is_closed() {
    let (quiet, node) = (Quiet::new(), node(&["127.0.0.1"]));
    // A connection to 0.0.0.0 goes to loopback.
    let closed = format!("http://0.0.0.0:{}/", quiet.port());
    let open = answering(format!("HTTP/1.1 302 Found\r\nLocation: {closed}\r\n\r\n")).await;
    let check = json!({"http": {"url": format!("http://{open}/"), "follow_redirects": 1}});
    let detail = refusal(&node, check).await;
    assert!(detail.contains("0.0.0.0"), "{detail}");
    quiet.assert_untouched();
}

#[tokio::test]
async fn a_proxy_is_asked_for_no_address_that_is_closed() {
    let (quiet, node) = (Quiet::new(), node(&["127.0.0.1"]));
    let proxy = SocketAddr::from(([127, 0, 0, 1], quiet.port()));
    for url in ["http://[::1]/", "https://0.0.0.0/"] {
        let http = json!({"url": url, "verify": false, "proxy_url": format!("http://{proxy}")});
        refusal(&node, json!({ "http": http })).await;
    }
    quiet.assert_untouched();
}

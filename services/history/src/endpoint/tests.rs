use std::sync::Arc;

use parking_lot::Mutex;
use reqwest::header::HeaderMap;
use rustls::{
    RootCertStore, ServerConfig, crypto::aws_lc_rs, pki_types::PrivatePkcs8KeyDer,
    server::WebPkiClientVerifier,
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpListener,
};
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::settings::testing;

fn decode(url: &str, mut keys: Value) -> (Option<Endpoint>, Vec<String>) {
    keys["url"] = url.into();
    let (settings, problems) = testing::section(&json!({"read_url": keys}));
    (settings.read_url, problems)
}

fn endpoint(url: &str, keys: Value) -> Endpoint {
    let (endpoint, problems) = decode(url, keys);
    assert!(problems.is_empty(), "{problems:?}");
    endpoint.unwrap()
}

async fn get(endpoint: &Endpoint) -> Result<String, String> {
    let response = Box::pin(endpoint.access.get(endpoint.url.clone(), HeaderMap::new())).await;
    let response = response.map_err(|failure| failure.to_string())?;
    Ok(String::from_utf8(body(response, 1 << 20).await?).unwrap())
}

fn ok(body: &str) -> String {
    format!("200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

fn found(location: &str) -> String {
    format!("302 Found\r\ncontent-length: 0\r\nlocation: {location}\r\n\r\n")
}

async fn respond(mut stream: impl AsyncRead + AsyncWrite + Unpin, reply: impl Fn(&str) -> String) {
    let mut request = String::new();
    let is_complete = |request: &str| {
        let Some((head, body)) = request.split_once("\r\n\r\n") else { return false };
        let length = format!("content-length: {}", body.len());
        head.starts_with("GET") || head.lines().any(|line| line == length)
    };
    while !is_complete(&request) {
        let Ok(byte) = stream.read_u8().await else { return };
        request.push(char::from(byte));
    }
    let response = reply(&request).replacen("\r\n", "\r\nconnection: close\r\n", 1);
    let _ = stream.write_all(format!("HTTP/1.1 {response}").as_bytes()).await;
    let _ = stream.shutdown().await;
}

/// Starts a server and returns its URL.
async fn serve(reply: impl Fn(&str) -> String + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            respond(stream, &reply).await;
        }
    });
    url
}

#[tokio::test]
async fn an_error_page_does_not_reveal_the_credentials() {
    let url = serve(|request| {
        let header = request.lines().find_map(|line| line.strip_prefix("authorization: "));
        format!("403 Forbidden\r\n\r\nhunter2 may not read ({})", header.unwrap_or("***"))
    })
    .await;
    for keys in [
        json!({"bearer_token": "hunter2"}),
        json!({"basic_auth": {"username": "ann", "password": "hunter2"}}),
        json!({"headers": {"X-Team": "hunter2"}}),
    ] {
        let error = get(&endpoint(&url, keys)).await.unwrap_err();
        assert_eq!(error, "HTTP 403 Forbidden: *** may not read (***)");
    }
}

#[test]
fn contradictory_keys_are_rejected() {
    for (keys, words) in [
        (json!({"bearer_token": "a", "bearer_token_file": "b"}), "either"),
        (json!({"tls_config": {"cert_file": "a"}}), "`key_file`"),
        (json!({"tls_config": {"max_version": "TLS11"}}), "TLS12"),
        (json!({"http_headers": {"a b": {"values": ["c"]}}}), "header"),
    ] {
        let (_, problems) = decode("http://db", keys);
        assert!(problems.len() == 1 && problems[0].contains(words), "{problems:?}");
    }
}

#[tokio::test]
async fn redirects_are_followed_and_credentials_stay_within_the_origin() {
    let other = serve(ok).await;
    let own = serve(move |request| match request.split(' ').nth(1) {
        Some("/near") => found("echo"),
        Some("/far") => found(&other),
        Some("/loop") => found("/loop"),
        _ => ok(request),
    })
    .await;
    let keys = json!({"bearer_token": "t0k", "http_headers": {"X-Key": {"secrets": ["k3y"]}}});
    let at = |path: &str| endpoint(&format!("{own}{path}"), keys.clone());
    let near = get(&at("/near")).await.unwrap();
    assert!(near.contains("Bearer t0k") && near.contains("x-key: k3y"), "{near}");
    let far = get(&at("/far")).await.unwrap();
    assert!(!far.contains("t0k") && !far.contains("k3y"), "{far}");
    assert!(get(&at("/loop")).await.unwrap_err().contains("10 redirects"));
    let fixed = endpoint(&format!("{own}/near"), json!({"follow_redirects": false}));
    assert!(get(&fixed).await.unwrap_err().contains("302"));
}

#[tokio::test]
async fn the_proxy_gets_the_request_unless_the_host_is_exempt() {
    let (proxy, target) = (serve(ok).await, serve(|_| ok("direct")).await);
    let keys = json!({"proxy_url": proxy, "proxy_connect_header": {"X-Zone": ["dmz"]}});
    let seen = get(&endpoint(&target, keys)).await.unwrap();
    assert!(seen.starts_with(&format!("GET {target}/ ")) && seen.contains("x-zone: dmz"), "{seen}");
    let exempt = endpoint(&target, json!({"proxy_url": proxy, "no_proxy": "127.0.0.0/8"}));
    assert_eq!(get(&exempt).await.unwrap(), "direct");
}

#[tokio::test]
async fn an_oauth2_token_is_cached_and_the_secret_may_be_needed_in_the_form() {
    let requests = Arc::new(Mutex::new(0));
    let counted = Arc::clone(&requests);
    let issuer = serve(move |request| {
        *counted.lock() += 1;
        if request.ends_with("scope=a+b&client_id=me&client_secret=s3") {
            ok(r#"{"access_token": "t0k", "expires_in": "600"}"#)
        } else {
            "401 Unauthorized\r\ncontent-length: 0\r\n\r\n".to_owned()
        }
    })
    .await;
    let oauth2 = json!({"client_id": "me", "client_secret": "s3", "token_url": issuer, "scopes": ["a", "b"]});
    let target = endpoint(&serve(ok).await, json!({"oauth2": oauth2}));
    for _ in 0..2 {
        assert!(get(&target).await.unwrap().contains("Bearer t0k"));
    }
    assert_eq!(*requests.lock(), 2);
}

#[tokio::test]
async fn a_rejected_oauth2_token_is_not_sent_again() {
    for rejection in ["401 Unauthorized", "403 Forbidden"] {
        let issued = Arc::new(Mutex::new(0));
        let issuer = serve(move |_| {
            let mut issued = issued.lock();
            *issued += 1;
            ok(&json!({"access_token": format!("t{issued}")}).to_string())
        })
        .await;
        let server = serve(move |request| {
            if request.contains("Bearer t1") {
                format!("{rejection}\r\ncontent-length: 0\r\n\r\n")
            } else {
                ok("")
            }
        })
        .await;
        let oauth2 = json!({"client_id": "me", "client_secret": "s3", "token_url": issuer});
        let target = endpoint(&server, json!({"oauth2": oauth2}));
        for is_accepted in [false, true] {
            let request = Box::pin(target.request(Method::GET, target.url.clone())).await.unwrap();
            assert_eq!(target.send(request).await.unwrap().status().is_success(), is_accepted);
        }
    }
}

#[tokio::test]
async fn a_rotated_client_certificate_and_the_server_name_are_used() {
    let [server, known, unknown] = ["exporter.test", "known.test", "unknown.test"]
        .map(|name| rcgen::generate_simple_self_signed([name.to_owned()]).unwrap());
    let (provider, mut roots) = (Arc::new(aws_lc_rs::default_provider()), RootCertStore::empty());
    roots.add(known.cert.der().clone()).unwrap();
    let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
    let key = PrivatePkcs8KeyDer::from(server.signing_key.serialize_der());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(clients.build().unwrap())
        .with_single_cert(vec![server.cert.der().clone()], key.into())
        .unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, acceptor) = (listener.local_addr().unwrap(), TlsAcceptor::from(Arc::new(config)));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(stream) = acceptor.accept(stream).await else { continue };
            let name = stream.get_ref().1.server_name().unwrap_or_default().to_owned();
            respond(stream, |request| ok(&format!("{name} {request}"))).await;
        }
    });
    let directory = tempfile::tempdir().unwrap();
    let (file, url) = (directory.path().join("client.pem"), format!("https://{address}"));
    let [known, unknown] =
        [known, unknown].map(|own| own.cert.pem() + &own.signing_key.serialize_pem());
    let mut tls = json!({"ca": server.cert.pem(), "cert_file": file, "key_file": file});
    let unnamed = endpoint(&url, json!({"tls_config": tls}));
    tls["server_name"] = "exporter.test".into();
    let named = endpoint(&url, json!({"tls_config": tls}));
    std::fs::write(&file, unknown).unwrap();
    assert!(get(&named).await.is_err());
    std::fs::write(&file, known).unwrap();
    let seen = get(&named).await.unwrap();
    assert!(seen.starts_with("exporter.test GET") && seen.contains(&format!("host: {address}")));
    assert!(get(&unnamed).await.unwrap_err().contains("exporter.test"));
}

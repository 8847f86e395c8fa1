//! Tests of basic authentication, OAuth 2.0 and proxies.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
};

use model::Miss;
use serde_json::json;
use tokio::{
    io::{AsyncWriteExt, copy_bidirectional},
    net::TcpStream,
};

use super::check;
use crate::testing::{
    assert_passed,
    certificates::{TestCa, serve_tls},
    closed_port, miss, read_head, reason, run_check, serve, serve_response,
};

/// `jörg:geheim!` in UTF-8, and `me:secret`.
const KNOWN: [&str; 2] = ["Basic asO2cmc6Z2VoZWltIQ==", "Basic bWU6c2VjcmV0"];

fn password(text: &str) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), text).expect("it can be written");
    file
}

#[tokio::test]
async fn basic_auth_sends_user_name_and_password() {
    let address = serve(|mut stream| async move {
        let head = read_head(&mut stream).await;
        let known = KNOWN.iter().any(|known| head.contains(&format!("authorization: {known}\r\n")));
        let status = if known { "204 No Content" } else { "401 Unauthorized" };
        stream.write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes()).await.ok();
    })
    .await;
    let with = |username: &str, file: &tempfile::NamedTempFile| {
        check(address, json!({"basic_auth": {"username": username, "password_file": file.path()}}))
    };
    assert_passed(&run_check(with("jörg", &password("geheim!\n"))).await);
    assert_passed(&run_check(with("me", &password("\u{feff}secret\r\n"))).await);
    assert_eq!(
        reason(run_check(with("me", &password("secret "))).await),
        format!("GET http://{address}/ returned 401 Unauthorized")
    );
    let (why, detail) = miss(run_check(with("me", &password("two\nlines"))).await);
    assert_eq!(why, Miss::Secret);
    assert!(!detail.contains("lines"), "{detail}");
}

/// Starts a proxy that requires a password and forwards everything to one server.
async fn proxy(target: SocketAddr) -> SocketAddr {
    serve(move |mut stream| async move {
        let head = read_head(&mut stream).await;
        if !head
            .to_lowercase()
            .contains(&format!("proxy-authorization: {}", KNOWN[1]).to_lowercase())
        {
            let rejection =
                b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n";
            stream.write_all(rejection).await.ok();
            return;
        }
        let mut target = TcpStream::connect(target).await.expect("the target listens");
        if head.starts_with("CONNECT shop.example:443 ") {
            stream.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await.ok();
        } else {
            assert!(head.starts_with("GET http://shop.example/a?b HTTP/1.1\r\n"), "{head}");
            assert!(head.contains("host: shop.example\r\n"), "{head}");
            target.write_all(head.as_bytes()).await.ok();
        }
        copy_bidirectional(&mut stream, &mut target).await.ok();
    })
    .await
}

#[tokio::test]
async fn request_goes_through_the_proxy() {
    let test_ca = TestCa::new();
    let (file, secret) = (test_ca.file(), password("secret"));
    let clear = serve_response("HTTP/1.1 204 No Content\r\n\r\n").await;
    let secure = serve_tls(test_ca.issue_for_days("shop.example", 99), |mut session| async move {
        read_head(&mut session).await;
        session.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.ok();
        session.shutdown().await.ok();
    })
    .await;
    for (url, target) in [("http://shop.example/a?b", clear), ("https://shop.example/", secure)] {
        let mut http = json!({"url": url, "proxy_url": format!("http://{}", proxy(target).await)});
        if url.starts_with("https") {
            http["ca_file"] = json!(file.path());
        }
        let (reason, detail) = miss(run_check(json!({"http": http})).await);
        assert_eq!(reason, Miss::Permission);
        assert!(detail.contains("proxy_auth"), "{detail}");
        http["proxy_auth"] = json!({"username": "me", "password_file": secret.path()});
        assert_passed(&run_check(json!({"http": http})).await);
    }
}

#[tokio::test]
async fn proxy_error_is_never_a_failure_of_the_target() {
    let through = |proxy: SocketAddr| json!({"http": {"url": "https://shop.example/", "proxy_url": format!("http://{proxy}")}});
    let (why, detail) = miss(run_check(through(closed_port().await)).await);
    assert_eq!(why, Miss::NoRoute);
    assert!(detail.starts_with("the proxy cannot be reached: connection refused"), "{detail}");
    let strict = serve_response("HTTP/1.1 403 Forbidden\r\n\r\n").await;
    assert_eq!(miss(run_check(through(strict)).await).0, Miss::Permission);
    let cut_off = serve_response("HTTP/1.1 502 Bad Gateway\r\n\r\n").await;
    let found = reason(run_check(through(cut_off)).await);
    assert_eq!(found, "the proxy cannot reach shop.example:443: status 502");
}

fn oauth2(issuer: SocketAddr, secret: &tempfile::NamedTempFile) -> serde_json::Value {
    let token_url = format!("http://{issuer}/token");
    json!({"oauth2": {"token_url": token_url, "client_id": "me", "client_secret_file": secret.path()}})
}

#[tokio::test]
async fn a_rejected_oauth2_token_is_replaced_within_the_run() {
    let issued = Arc::new(AtomicUsize::new(0));
    let issuer = serve(move |mut stream| {
        let issued = Arc::clone(&issued);
        async move {
            assert!(read_head(&mut stream).await.contains(KNOWN[1]));
            let body = json!({"access_token": format!("t{}", issued.fetch_add(1, SeqCst))});
            let response = format!("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).await.ok();
            stream.shutdown().await.ok();
            // Closing with the request's body unread would reset the connection.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.ok();
        }
    })
    .await;
    let target = serve(|mut stream| async move {
        let head = read_head(&mut stream).await;
        let status = if head.contains("authorization: Bearer t0\r\n") {
            "401 Unauthorized"
        } else if head.contains("authorization: Bearer t2\r\n") {
            "403 Forbidden"
        } else {
            assert!(head.contains("authorization: Bearer t"));
            "204 No Content"
        };
        let response = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n");
        stream.write_all(response.as_bytes()).await.ok();
    })
    .await;
    let secret = password("secret\n");
    for _ in 0..2 {
        assert_passed(&run_check(check(target, oauth2(issuer, &secret))).await);
    }
}

#[tokio::test]
async fn a_token_endpoints_failure_is_never_a_failure_of_the_target() {
    let target = serve_response("HTTP/1.1 204 No Content\r\n\r\n").await;
    let failing = serve_response("HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n").await;
    let secret = password("secret");
    for issuer in [failing, closed_port().await] {
        let (why, detail) = miss(run_check(check(target, oauth2(issuer, &secret))).await);
        assert_eq!(why, Miss::Secret);
        assert!(detail.starts_with("oauth2: cannot get a token"), "{detail}");
    }
}

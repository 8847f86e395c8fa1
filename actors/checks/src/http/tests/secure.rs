//! Tests of HTTPS with valid and invalid certificates.

use std::net::SocketAddr;

use kit::Finding;
use model::{Outcome, Severity};
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;

use crate::testing::{
    assert_passed,
    certificates::{Authority, Issued, acceptor, serve_tls, serve_tls_as},
    find, metric, read_head, reason,
};

const GOOD: [(i32, u8, u8); 2] = [(2020, 1, 1), (2100, 1, 1)];

async fn server(issued: Issued) -> SocketAddr {
    serve_tls(issued, |mut session| async move {
        read_head(&mut session).await;
        let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
        session.write_all(answer).await.ok();
        session.shutdown().await.ok();
    })
    .await
}

fn check(address: SocketAddr, authority: &std::path::Path, more: Value) -> Value {
    let url = format!("https://localhost:{}/", address.port());
    let mut http = json!({"url": url, "ca_file": authority, "body_contains": "ok"});
    let Value::Object(more) = more else { panic!("more keys are an object") };
    http.as_object_mut().expect("it is an object").extend(more);
    json!({ "http": http })
}

#[tokio::test]
async fn a_good_certificate_passes_and_its_days_are_counted() {
    let authority = Authority::new();
    let file = authority.file();
    let address = server(authority.issue("localhost", GOOD)).await;
    let finding = find(check(address, file.path(), json!({"min_days": 30}))).await;
    assert_passed(&finding);
    for name in ["resolve_ms", "tls_ms", "first_byte_ms", "certificate_expiry_days"] {
        assert!(metric(&finding, name).is_some_and(|value| value > 0.0), "{name}");
    }
}

#[tokio::test]
async fn a_bad_certificate_fails_unless_nobody_asks() {
    let (authority, stranger) = (Authority::new(), Authority::named("a stranger"));
    let file = authority.file();
    for (issued, expected) in [
        (
            authority.issue("other.example", GOOD),
            "TLS: certificate is for other.example, not for localhost",
        ),
        (
            authority.issue("localhost", [(2020, 1, 1), (2026, 1, 1)]),
            "TLS: certificate expired on 2026-01-01",
        ),
        (stranger.issue("localhost", GOOD), "TLS: issuer is unknown: the server does not send"),
    ] {
        let address = server(issued).await;
        let finding = find(check(address, file.path(), json!({}))).await;
        assert!(metric(&finding, "certificate_expiry_days").is_some());
        assert_eq!(metric(&finding, "status_code"), None, "no request is sent before verification");
        let found = reason(finding);
        assert!(found.starts_with(expected), "{found}");
        assert_passed(&find(check(address, file.path(), json!({"verify": false}))).await);
    }
}

#[tokio::test]
async fn a_certificate_that_ends_soon_is_a_warning_but_no_excuse() {
    let authority = Authority::new();
    let file = authority.file();
    let address = server(authority.issue_for_days("localhost", 7)).await;
    let finding = find(check(address, file.path(), json!({"min_days": 14}))).await;
    let Finding::Concluded { outcome: Outcome::Failed { severity, reason: why }, .. } = finding
    else {
        panic!("7 days are fewer than 14");
    };
    assert_eq!(severity, Severity::Warning);
    assert!(why.starts_with("certificate expires in 6 days, on 20"), "{why}");
    let worse = json!({"min_days": 14, "status": [204]});
    assert_eq!(reason(find(check(address, file.path(), worse)).await), "status 200");
}

#[tokio::test]
async fn the_name_to_verify_follows_the_host_header_or_server_name() {
    let authority = Authority::new();
    let (file, address) = (authority.file(), server(authority.issue("shop.example", GOOD)).await);
    let by_address = |more: Value| {
        let mut check = check(address, file.path(), more);
        check["http"]["url"] = json!(format!("https://{address}/"));
        find(check)
    };
    for more in [
        json!({"headers": {"Host": "shop.example"}}),
        json!({"headers": {"Host": "shop.example:8443"}}),
        json!({"server_name": "shop.example"}),
        json!({"server_name": "shop.example", "headers": {"Host": "other.example"}}),
    ] {
        assert_passed(&by_address(more).await);
    }
    assert_eq!(
        reason(by_address(json!({"headers": {"Host": "other.example"}})).await),
        "TLS: certificate is for shop.example, not for other.example"
    );
}

#[tokio::test]
async fn an_answer_that_is_whole_needs_no_farewell_of_tls() {
    let authority = Authority::new();
    let file = authority.file();
    for (answer, whole) in [
        ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", true),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", true),
        ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nok", false),
        // Without close_notify, truncation by a third party cannot be ruled out (RFC 9112, section 9.8).
        ("HTTP/1.1 200 OK\r\n\r\nok", false),
    ] {
        let issued = authority.issue("localhost", GOOD);
        let address = serve_tls(issued, move |mut session| async move {
            read_head(&mut session).await;
            session.write_all(answer.as_bytes()).await.ok();
            session.flush().await.ok();
            let (mut stream, _) = session.into_inner();
            stream.shutdown().await.ok();
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.ok();
        })
        .await;
        let finding = find(check(address, file.path(), json!({}))).await;
        if whole {
            assert_passed(&finding);
        } else {
            assert!(reason(finding).contains("in the body"), "{answer}");
        }
    }
}

#[tokio::test]
async fn a_server_that_wants_a_client_certificate_says_so_in_the_reason() {
    let authority = Authority::new();
    let file = authority.file();
    let rules = acceptor(authority.issue("localhost", GOOD), Some(&authority), &[]);
    let address = serve_tls_as(rules, |mut session| async move {
        read_head(&mut session).await;
        session.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok").await.ok();
        session.shutdown().await.ok();
    })
    .await;
    let found = reason(find(check(address, file.path(), json!({}))).await);
    assert!(found.contains("requires a client certificate; set client_cert_file"), "{found}");
    let own = authority.issue("a monitor", GOOD).file();
    let with = json!({"client_cert_file": own.path()});
    assert_passed(&find(check(address, file.path(), with)).await);
}

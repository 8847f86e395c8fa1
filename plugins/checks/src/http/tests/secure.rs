//! Tests of HTTPS with valid and invalid certificates.

use std::{fs, net::SocketAddr};

use client::{
    dns::Resolver,
    secrets::{Secret, SecretValue, Secrets},
};
use kit::{ProbeResult, Probes};
use model::{Outcome, Severity, spec::Origin};
use serde_json::{Value, json};
use tokio::{io::AsyncWriteExt, time::Instant};

use crate::testing::{
    KINDS, TEST_TIMEOUT, assert_passed,
    certificates::{Issued, TestCa, acceptor, serve_tls, serve_tls_as},
    decode, metric, miss, read_head, reason, run_check, shared_with, spec,
};

const GOOD: [(i32, u8, u8); 2] = [(2020, 1, 1), (2100, 1, 1)];

async fn server(issued: Issued) -> SocketAddr {
    serve_tls(issued, |mut session| async move {
        read_head(&mut session).await;
        let response = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
        session.write_all(response).await.ok();
        session.shutdown().await.ok();
    })
    .await
}

fn check(address: SocketAddr, test_ca: &std::path::Path, more: Value) -> Value {
    let url = format!("https://localhost:{}/", address.port());
    let mut http = json!({"url": url, "ca_file": test_ca, "body_contains": "ok"});
    let Value::Object(more) = more else { panic!("more keys are an object") };
    http.as_object_mut().expect("it is an object").extend(more);
    json!({ "http": http })
}

#[tokio::test]
async fn a_good_certificate_passes_and_its_days_are_counted() {
    let test_ca = TestCa::new();
    let file = test_ca.file();
    let address = server(test_ca.issue("localhost", GOOD)).await;
    let result = run_check(check(address, file.path(), json!({"min_days": 30}))).await;
    assert_passed(&result);
    for name in ["resolve_ms", "tls_ms", "first_byte_ms", "certificate_expiry_days"] {
        assert!(metric(&result, name).is_some_and(|value| value > 0.0), "{name}");
    }
}

#[tokio::test]
async fn invalid_certificate_fails_unless_verify_is_off() {
    let (test_ca, stranger) = (TestCa::new(), TestCa::named("a stranger"));
    let file = test_ca.file();
    for (issued, expected) in [
        (
            test_ca.issue("other.example", GOOD),
            "TLS: certificate is for other.example, not for localhost",
        ),
        (
            test_ca.issue("localhost", [(2020, 1, 1), (2026, 1, 1)]),
            "TLS: certificate expired on 2026-01-01",
        ),
        (stranger.issue("localhost", GOOD), "TLS: issuer is unknown: the server does not send"),
    ] {
        let address = server(issued).await;
        let result = run_check(check(address, file.path(), json!({}))).await;
        assert!(metric(&result, "certificate_expiry_days").is_some());
        assert_eq!(metric(&result, "status_code"), None, "no request is sent before verification");
        let found = reason(result);
        assert!(found.starts_with(expected), "{found}");
        assert_passed(&run_check(check(address, file.path(), json!({"verify": false}))).await);
    }
}

#[tokio::test]
async fn expiry_warning_does_not_hide_a_failure() {
    let test_ca = TestCa::new();
    let file = test_ca.file();
    let address = server(test_ca.issue_for_days("localhost", 7)).await;
    let result = run_check(check(address, file.path(), json!({"min_days": 14}))).await;
    let ProbeResult::Concluded { outcome: Outcome::Failed { severity, reason: why }, .. } = result
    else {
        panic!("7 days are fewer than 14");
    };
    assert_eq!(severity, Severity::Warning);
    assert!(why.starts_with("certificate expires in 6 days, on 20"), "{why}");
    let worse = json!({"min_days": 14, "status": [204]});
    let why = reason(run_check(check(address, file.path(), worse)).await);
    assert!(why.ends_with(" returned 200 OK, expected 204"), "{why}");
}

#[tokio::test]
async fn an_expiring_certificate_and_a_wrong_response_are_separate_faults() {
    let test_ca = TestCa::new();
    let file = test_ca.file();
    let address = server(test_ca.issue_for_days("localhost", 7)).await;
    for (status, expected) in
        [(200, &["certificate_expiry"][..]), (204, &["check", "certificate_expiry"])]
    {
        let keys = json!({"min_days": 14, "status": [status]});
        let result = run_check(check(address, file.path(), keys)).await;
        let ProbeResult::Concluded { metrics, .. } = result else { panic!("{result:?}") };
        let codes: Vec<_> = metrics.facts().faults.iter().map(|fault| &*fault.name).collect();
        assert_eq!(codes, expected);
    }
}

#[tokio::test]
async fn the_name_to_verify_follows_the_host_header_or_server_name() {
    let test_ca = TestCa::new();
    let (file, address) = (test_ca.file(), server(test_ca.issue("shop.example", GOOD)).await);
    let by_address = |more: Value| {
        let mut check = check(address, file.path(), more);
        check["http"]["url"] = json!(format!("https://{address}/"));
        run_check(check)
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
async fn complete_response_needs_no_close_notify() {
    let test_ca = TestCa::new();
    let file = test_ca.file();
    for (response, whole) in [
        ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", true),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", true),
        ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nok", false),
        ("HTTP/1.1 200 OK\r\n\r\nok", true),
    ] {
        let issued = test_ca.issue("localhost", GOOD);
        let address = serve_tls(issued, move |mut session| async move {
            read_head(&mut session).await;
            session.write_all(response.as_bytes()).await.ok();
            session.flush().await.ok();
            let (mut stream, _) = session.into_inner();
            stream.shutdown().await.ok();
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.ok();
        })
        .await;
        let result = run_check(check(address, file.path(), json!({}))).await;
        if whole {
            assert_passed(&result);
        } else {
            assert!(reason(result).contains("in the body"), "{response}");
        }
    }
}

#[tokio::test]
async fn reason_mentions_a_required_client_certificate() {
    let test_ca = TestCa::new();
    let file = test_ca.file();
    let rules = acceptor(test_ca.issue("localhost", GOOD), Some(&test_ca), &[]);
    let address = serve_tls_as(rules, |mut session| async move {
        read_head(&mut session).await;
        session.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok").await.ok();
        session.shutdown().await.ok();
    })
    .await;
    let found = reason(run_check(check(address, file.path(), json!({}))).await);
    assert!(found.contains("requires a client certificate; set client_cert_file"), "{found}");
    let own = test_ca.issue("a monitor", GOOD).file();
    let with = json!({"client_cert_file": own.path()});
    assert_passed(&run_check(check(address, file.path(), with)).await);
}

#[tokio::test]
async fn mutual_tls_follows_its_stored_secrets_without_a_new_probe() {
    let (test_ca, other_ca) = (TestCa::new(), TestCa::new());
    let rules = acceptor(test_ca.issue("localhost", GOOD), Some(&test_ca), &[]);
    let address = serve_tls_as(rules, |mut session| async move {
        read_head(&mut session).await;
        session.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok").await.ok();
        session.shutdown().await.ok();
    })
    .await;
    let url = format!("https://localhost:{}", address.port());
    let secrets = Secrets::default();
    let store = |trusted: &TestCa, issuer: &TestCa, key_origin: &str| {
        let ca = fs::read_to_string(trusted.file().path()).unwrap();
        let own = fs::read_to_string(issuer.issue("a monitor", GOOD).file().path()).unwrap();
        let (certificate, key) = own.split_at(own.find("-----BEGIN PRIVATE").unwrap());
        let all = [
            ("site-ca", ca.as_str(), url.as_str()),
            ("client-cert", certificate, url.as_str()),
            ("client-key", key, key_origin),
        ];
        let all = all.map(|(name, text, origin)| {
            let origins = vec![origin.parse().unwrap()];
            (name.to_owned(), Secret { value: SecretValue::Stored(text.into()), origins })
        });
        secrets.replace(all.into());
    };
    let declared = spec(&json!({"http": {"url": url, "ca_secret": "site-ca",
        "client_cert_secret": "client-cert", "client_key_secret": "client-key"}}));
    assert_eq!(declared.readable_since(), 8);
    let probes = Probes::new(shared_with(Resolver::system(), None, secrets.clone()), &KINDS);
    let probe = probes.build(&declared, Origin::Config);
    let deadline = || Instant::now() + TEST_TIMEOUT;

    assert!(miss(probe.run(deadline()).await).1.contains("there is no secret"));
    for (trusted, issuer) in [(&other_ca, &test_ca), (&test_ca, &other_ca)] {
        store(trusted, issuer, &url);
        assert!(!reason(probe.run(deadline()).await).is_empty());
    }
    store(&test_ca, &test_ca, &url);
    assert_passed(&probe.run(deadline()).await);
    store(&test_ca, &test_ca, "https://shop.example");
    assert!(miss(probe.run(deadline()).await).1.contains("`origins` of the secret `client-key`"));
}

#[test]
fn certificate_file_and_its_secret_exclude_each_other() {
    let http = json!({"url": "https://a/", "ca_file": "ca.pem", "ca_secret": "site-ca"});
    let problems = decode(&json!({"http": http})).unwrap_err();
    assert!(problems.contains("ca_secret: set this or ca_file, not both"), "{problems}");
}

#[tokio::test]
async fn https_to_a_plain_port_names_the_url_and_the_remedy() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
        // Closing with unread input would reset the connection.
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.ok();
    });
    let found = reason(run_check(json!({"http": {"url": url, "verify": false}})).await);
    assert!(
        found.starts_with(&format!("GET {url}: ")) && found.ends_with("http:// URL"),
        "{found}"
    );
}

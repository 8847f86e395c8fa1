//! Tests of HTTP checks against well-behaved and faulty servers.

mod assertions;
mod auth;
mod bodies;
mod grpc;
mod hostile;
mod lenient;
mod redirects;
mod secrets;
mod secure;
mod steps;
mod versions;
mod websocket;

use std::net::SocketAddr;

use model::{Miss, spec::Origin};
use serde_json::{Value, json};

use crate::testing::{
    assert_passed, closed_port, metric, miss, probes, read_head, reason, run_check, serve,
    serve_response, spec, with_body,
};

/// Builds a check of the server at `address`, with additional keys.
fn check(address: SocketAddr, more: Value) -> Value {
    let mut http = json!({"url": format!("http://{address}/")});
    let Value::Object(more) = more else { panic!("more keys are an object") };
    http.as_object_mut().expect("it is an object").extend(more);
    json!({ "http": http })
}

#[tokio::test]
async fn healthy_response_passes_and_is_measured() {
    let address = serve_response(with_body("200 OK", "", "all ok")).await;
    let result = run_check(check(address, json!({"body_contains": "ok"}))).await;
    assert_passed(&result);
    assert_eq!(metric(&result, "status_code"), Some(200.0));
    assert_eq!(metric(&result, "body_bytes"), Some(6.0));
    for name in ["duration_ms", "connect_ms", "first_byte_ms"] {
        assert!(metric(&result, name).is_some_and(|ms| ms > 0.0), "{name}");
    }
    for name in ["resolve_ms", "tls_ms", "certificate_expiry_days"] {
        assert_eq!(metric(&result, name), None, "{name} was not measured");
    }
}

#[tokio::test]
async fn request_has_a_user_agent_and_requests_identity_encoding() {
    let (received, mut hears) = tokio::sync::mpsc::unbounded_channel();
    let address = serve(move |mut stream| {
        let received = received.clone();
        async move {
            received.send(read_head(&mut stream).await).expect("the test listens");
        }
    })
    .await;
    let url = format!("http://{address}/a%20b?c=d#e");
    let http =
        json!({"url": url, "method": "POST", "body": "hello", "headers": {"X-Team": "shop"}});
    let result = run_check(json!({ "http": http })).await;
    let head = hears.recv().await.expect("the server got a request").to_lowercase();
    let agent = concat!("user-agent: bellwether/", env!("CARGO_PKG_VERSION"), "\r\n");
    for line in [
        "post /a%20b?c=d http/1.1\r\n",
        &format!("host: {address}\r\n"),
        agent,
        "accept-encoding: identity\r\n",
        "connection: close\r\n",
        "content-length: 5\r\n",
        "x-team: shop\r\n",
    ] {
        assert!(head.contains(line), "{line:?} is not in {head:?}");
    }
    let expected = format!("connection closed by {address} while waiting for the response");
    let was_reset = format!("connection reset by {address} while waiting for the response");
    let reason = reason(result);
    assert!([expected, was_reset].contains(&reason), "{reason}");
}

#[tokio::test]
async fn only_the_details_have_the_body_of_an_error_and_not_the_credentials_in_it() {
    for (status, expected) in
        [("503 Service Unavailable", Some("no pool for ***")), ("200 OK", None)]
    {
        let address = serve_response(with_body(status, "", "no pool for open-sesame!")).await;
        let keys = json!({"status": [204], "headers": {"X-Api-Key": "open-sesame!"}});
        let probe = probes().build(&spec(&check(address, keys)), Origin::Config);
        let result = probe.run(tokio::time::Instant::now() + crate::testing::TEST_TIMEOUT).await;
        assert!(!reason(result).contains("pool"));
        let details = probe.details();
        let body = details.as_ref().and_then(|details| details.tables[0].rows[0][1].as_str());
        assert_eq!(body, expected, "{status}");
    }
}

#[tokio::test]
async fn a_status_outside_the_ranges_fails() {
    let address = serve_response(with_body("503 Service Unavailable", "", "")).await;
    let result = run_check(check(address, json!({}))).await;
    assert_eq!(metric(&result, "status_code"), Some(503.0));
    let expected = format!("GET http://{address}/ returned 503 Service Unavailable");
    assert_eq!(reason(result), expected);
    let keys = json!({"url": format!("http://{address}/?id=k3y#top"), "status": [204, "300-399"]});
    let result = run_check(check(address, keys)).await;
    assert_eq!(reason(result), format!("{expected}, expected 204, 300-399"));
    assert_passed(&run_check(check(address, json!({"status": ["200-299", 503]}))).await);
}

#[tokio::test]
async fn a_closed_port_is_refused() {
    let address = closed_port().await;
    let reason = reason(run_check(check(address, json!({}))).await);
    assert_eq!(reason, format!("connection refused by {address}"));
}

#[tokio::test]
async fn a_token_comes_from_a_file_that_may_appear_later() {
    let address = serve(|mut stream| async move {
        let head = read_head(&mut stream).await.to_lowercase();
        let known = head.contains("authorization: bearer s3cret\r\n");
        let status = if known { "204 No Content" } else { "401 Unauthorized" };
        let response = format!("HTTP/1.1 {status}\r\n\r\n");
        tokio::io::AsyncWriteExt::write_all(&mut stream, response.as_bytes()).await.ok();
    })
    .await;
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("token");
    let check = check(address, json!({"bearer_token_file": path}));
    let probe = probes().build(&spec(&check), Origin::Config);
    let deadline = || tokio::time::Instant::now() + crate::testing::TEST_TIMEOUT;
    let (reason, detail) = miss(probe.run(deadline()).await);
    assert_eq!(reason, Miss::Secret);
    assert!(detail.contains("token"), "{detail}");
    std::fs::write(&path, "s3cret\n").expect("it can be written");
    assert_passed(&probe.run(deadline()).await);
    std::fs::write(&path, "two\nlines").expect("it can be written");
    let (reason, detail) = miss(probe.run(deadline()).await);
    assert_eq!(reason, Miss::Secret);
    assert!(!detail.contains("lines"), "{detail}");
}

#[tokio::test]
async fn check_that_cannot_be_built_is_a_miss_with_a_reason() {
    let address = closed_port().await;
    let check = check(address, json!({"headers": {"Connection": "keep-alive"}}));
    let (reason, detail) = miss(run_check(check).await);
    assert_eq!(reason, Miss::NoProber);
    assert!(detail.contains("connection"), "{detail}");
}

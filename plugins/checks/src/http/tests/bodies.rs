//! Tests of body assertions.

use std::io::Write;

use flate2::{Compression, write::GzEncoder};
use serde_json::{Value, json};

use super::check;
use crate::testing::{assert_passed, metric, reason, run_check, serve_response, with_body};

async fn find_in(body: &str, keys: Value) -> kit::ProbeResult {
    let address = serve_response(with_body("200 OK", "", body)).await;
    run_check(check(address, keys)).await
}

#[tokio::test]
async fn matching_bodies_pass() {
    let json = r#"{"status": "up", "shards": [{"id": 1}, {"id": 2}], "load": 1.0}"#;
    for keys in [
        json!({"body_contains": "up"}),
        json!({"body_regex": r#""id": \d\}"#}),
        json!({"json_path": "$.status"}),
        json!({"json_path": "$.status", "equals": "up"}),
        json!({"json_path": "$.load", "equals": 1}),
        json!({"json_path": "$.shards[*].id", "equals": 2}),
        json!({"body_contains": "up", "json_path": "$.shards"}),
    ] {
        assert_passed(&find_in(json, keys).await);
    }
}

#[tokio::test]
async fn mismatch_reason_names_what_is_missing() {
    let json = r#"{"status": "down"}"#;
    for (body, keys, expected) in [
        (json, json!({"body_contains": "ok"}), r#"body does not contain "ok""#),
        (json, json!({"body_regex": "^up$"}), r#"body does not match "^up$""#),
        (json, json!({"json_path": "$.health"}), "$.health matches nothing"),
        (json, json!({"json_path": "$.status", "equals": "up"}), r#"$.status is "down", not "up""#),
        (
            "<html>",
            json!({"json_path": "$.status"}),
            "body is not JSON: expected value at line 1 column 1",
        ),
        ("", json!({"body_contains": "ok"}), r#"body does not contain "ok""#),
    ] {
        let address = serve_response(with_body("200 OK", "", body)).await;
        let result = run_check(check(address, keys)).await;
        assert_eq!(reason(result), format!("GET http://{address}/: {expected}"));
    }
}

#[tokio::test]
async fn a_body_of_one_mebibyte_is_read_and_one_byte_more_is_not() {
    let mut body = "x".repeat(1024 * 1024 - 2) + "ok";
    let result = find_in(&body, json!({"body_contains": "ok"})).await;
    assert_passed(&result);
    assert_eq!(metric(&result, "body_bytes"), Some(1_048_576.0));
    body.push('!');
    let result = find_in(&body, json!({"body_contains": "ok"})).await;
    assert_eq!(reason(result), "body exceeds 1 MiB");
}

#[tokio::test]
async fn a_body_without_assertions_is_measured() {
    let large = format!("Content-Length: 3000000\r\n\r\n{}", "x".repeat(3_000_000));
    for (method, rest, expected) in [
        ("GET", "Content-Length: 2\r\n\r\nok", Some(2.0)),
        ("GET", "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", Some(2.0)),
        ("GET", "\r\n", Some(0.0)),
        ("GET", large.as_str(), Some(3e6)),
        ("HEAD", "Content-Length: 7\r\n\r\n", Some(7.0)),
        ("HEAD", "\r\n", None),
    ] {
        let address = serve_response(format!("HTTP/1.1 200 OK\r\n{rest}")).await;
        let result = run_check(check(address, json!({"method": method}))).await;
        assert_passed(&result);
        assert_eq!(metric(&result, "body_bytes"), expected, "{method}");
    }
}

#[tokio::test]
async fn chunked_body_is_reassembled() {
    let chunked =
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\no\r\n1\r\nk\r\n0\r\n\r\n";
    let address = serve_response(chunked).await;
    assert_passed(&run_check(check(address, json!({"body_contains": "ok"}))).await);
}

#[tokio::test]
async fn body_that_ends_with_the_connection_is_complete() {
    let address = serve_response("HTTP/1.0 200 OK\r\n\r\nok").await;
    assert_passed(&run_check(check(address, json!({"body_contains": "ok"}))).await);
}

#[tokio::test]
async fn unrequested_compression_is_decoded_before_evaluation() {
    let packed = |text: &[u8]| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text).and_then(|()| encoder.finish()).expect("writes to memory succeed")
    };
    let response = |body: Vec<u8>| {
        let length = body.len();
        let head = "HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length:";
        [format!("{head} {length}\r\n\r\n").into_bytes(), body].concat()
    };
    let keys = json!({"body_contains": "ok"});
    let result =
        run_check(check(serve_response(response(packed(b"all ok"))).await, keys.clone())).await;
    assert_passed(&result);
    for (text, invalid) in [
        (b"sorry".to_vec(), r#"body does not contain "ok""#),
        (vec![b' '; 2 << 20], "body exceeds 1 MiB after decompression"),
    ] {
        let address = serve_response(response(packed(&text))).await;
        let result = run_check(check(address, keys.clone())).await;
        assert_eq!(reason(result), format!("GET http://{address}/: {invalid}"));
    }
}

#[tokio::test]
async fn text_is_found_in_the_character_set_of_the_page() {
    for (head, body) in [
        ("Content-Type: text/html; charset=iso-8859-1\r\n", &b"Gr\xf6\xdfe"[..]),
        // The server declares the wrong charset.
        ("Content-Type: text/html; charset=iso-8859-1\r\n", "Größe".as_bytes()),
        ("", b"\xff\xfeG\0r\0\xf6\0\xdf\0e\0"),
    ] {
        let head = format!("HTTP/1.1 200 OK\r\n{head}\r\n").into_bytes();
        let address = serve_response([&head, body].concat()).await;
        let result = run_check(check(address, json!({"body_contains": "Größe"}))).await;
        assert_passed(&result);
    }
}

#[tokio::test]
async fn json_with_a_byte_order_mark_is_parsed() {
    for body in ["\u{feff}{\"status\":\"UP\"}", "{\"status\":\"UP\"}"] {
        let keys = json!({"json_path": "$.status", "equals": "UP"});
        assert_passed(&find_in(body, keys.clone()).await);
        let wide: Vec<u8> = body.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let address = serve_response([&b"HTTP/1.1 200 OK\r\n\r\n"[..], &wide].concat()).await;
        assert_passed(&run_check(check(address, keys)).await);
    }
}

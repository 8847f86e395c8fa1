//! Tests of the `assert` list.

use kit::ProbeResult;
use serde_json::{Value, json};

use super::check;
use crate::testing::{assert_passed, decode, metric, reason, run_check, serve_response, with_body};

const HEADERS: &str = "Age: 7\r\nSet-Cookie: a=s3cret\r\nSet-Cookie: b=2; Secure\r\n";
const BODY: &str =
    r#"{"status": "up", "depth": 12, "load": "0.5", "pools": [3, 30], "owner": null}"#;

async fn run(response: String, assertions: Value) -> ProbeResult {
    run_check(check(serve_response(response).await, json!({"assert": assertions}))).await
}

async fn run_on_sample(assertions: Value) -> ProbeResult {
    run(with_body("200 OK", HEADERS, BODY), assertions).await
}

#[tokio::test]
async fn assertions_that_hold_pass() {
    let assertions = json!([
        {"body": {"contains": "up", "not_contains": "error", "matches": "\\d+", "not_matches": "(?i)down"}},
        {"json": "$.status", "equals": "up", "not_equals": "down", "matches": "^up$"},
        {"json": "$.depth", "above": 11, "at_least": 12, "at_most": 12, "below": 12.5},
        {"json": "$.load", "below": 1},
        {"json": "$.pools[*]", "equals": 30, "above": 2},
        {"json": "$.error", "exists": false},
        {"json": "$.error", "not_equals": "fatal", "optional": true},
        {"header": "age", "equals": 7, "below": 60},
        {"header": "Set-Cookie", "contains": "Secure"},
        {"header": "X-Debug", "exists": false},
    ]);
    assert_passed(&run_on_sample(assertions).await);
}

#[tokio::test]
async fn the_reason_names_the_subject_and_the_condition_but_no_header_text() {
    for (assertion, expected) in [
        (json!({"body": {"not_contains": "up"}}), r#"body contains "up""#),
        (json!({"body": {"not_matches": "u."}}), r#"body matches "u.""#),
        (json!({"json": "$.depth", "below": 12}), "$.depth is 12, not below 12"),
        (json!({"json": "$.depth", "above": 12}), "$.depth is 12, not above 12"),
        (json!({"json": "$.pools[*]", "at_most": 10}), "$.pools[*] is 30, not at most 10"),
        (json!({"json": "$.pools[*]", "not_equals": 30}), "$.pools[*] is 30"),
        (json!({"json": "$.status", "below": 1}), r#"$.status is "up", not a number"#),
        (json!({"json": "$.owner", "not_matches": "^null$"}), r#"$.owner matches "^null$""#),
        (json!({"json": "$.state", "not_equals": "down"}), "$.state matches nothing"),
        (json!({"json": "$.status", "exists": false}), "$.status is present"),
        (json!({"json": "$.pools[*]", "metric": "a"}), "has 2 values, but a metric needs one"),
        (json!({"header": "Server", "not_contains": "a"}), "header Server is missing"),
        (json!({"header": "Set-Cookie", "equals": "c"}), r#"header Set-Cookie is not "c""#),
    ] {
        let reason = reason(run_on_sample(json!([assertion])).await);
        assert!(reason.ends_with(expected), "{reason}");
    }
}

#[tokio::test]
async fn neither_the_type_nor_rounding_lets_a_value_pass() {
    let body = r#"{"code": 503, "ready": "false", "ratio": "1.0", "serial": 18014398509481985}"#;
    for (assertion, expected) in [
        (json!({"json": "$.code", "not_equals": "503"}), r#"$.code is "503""#),
        (json!({"json": "$.ready", "not_equals": false}), "$.ready is false"),
        (json!({"json": "$.ratio", "not_equals": 1}), "$.ratio is 1"),
        (json!({"json": "$.serial", "equals": 1_u64 << 54}), "not 18014398509481984"),
    ] {
        let reason = reason(run(with_body("200 OK", "", body), json!([assertion])).await);
        assert!(reason.ends_with(expected), "{reason}");
    }
}

#[tokio::test]
async fn numbers_are_recorded_even_after_a_failure() {
    let result = run_on_sample(json!([
        {"json": "$.depth", "below": 10, "metric": "depth"},
        {"header": "Age", "below": 1, "metric": "age"},
        {"json": "$.lag", "optional": true, "metric": "lag"},
    ]))
    .await;
    assert_eq!(metric(&result, "value:depth"), Some(12.0));
    assert_eq!(metric(&result, "value:age"), Some(7.0));
    assert_eq!(metric(&result, "value:lag"), None);
    assert!(reason(result).ends_with("$.depth is 12, not below 10"));
}

#[tokio::test]
async fn an_incomplete_body_fails_a_negative_assertion() {
    let large = "x".repeat(1024 * 1024) + "error";
    for (rest, expected) in [
        (format!("Content-Length: {}\r\n\r\n{large}", large.len()), "body exceeds 1 MiB"),
        (format!("\r\n{large}"), "body exceeds 1 MiB"),
        ("Content-Length: 7\r\n\r\nok".to_owned(), "after 2 of 7 bytes"),
    ] {
        let assertions = json!([{"body": {"not_contains": "error"}}]);
        let reason = reason(run(format!("HTTP/1.1 200 OK\r\n{rest}"), assertions).await);
        assert!(reason.contains(expected), "{reason}");
    }
}

#[tokio::test]
async fn header_assertions_put_no_limit_on_the_body() {
    let response = with_body("200 OK", HEADERS, &"x".repeat(2 << 20));
    assert_passed(&run(response, json!([{"header": "Age", "exists": true}])).await);
}

#[test]
fn an_assertion_with_a_key_that_has_no_effect_is_rejected() {
    for (assertions, expected) in [
        (json!([{"below": 1}]), "exactly one of"),
        (json!([{"body": {}}]), "exactly one of"),
        (json!([{"header": "Age", "json": "$.a", "below": 1}]), "exactly one of"),
        (json!([{"body": {"contains": "a"}, "below": 1}]), "inside it"),
        (json!([{"json": "$.a", "not_equals": null}]), "has no condition"),
        (json!([{"json": "$.a", "exists": false, "below": 1}]), "cannot be combined"),
        (json!([{"json": "$.a", "exists": true, "optional": true}]), "not both"),
        (
            json!([{"json": "$.a", "metric": "a"}, {"json": "$.b", "metric": "a"}]),
            "already records",
        ),
        (json!([{"header": "Age:", "exists": true}]), "not a header name"),
    ] {
        let check = json!({"http": {"url": "http://shop.example/", "assert": assertions}});
        let problems = decode(&check).unwrap_err();
        assert!(problems.contains(expected), "{problems}");
    }
}

#[test]
fn a_check_with_assertions_is_not_stored_while_a_node_of_0_4_0_could_lead() {
    let assertions = json!([{"body": {"not_contains": "error"}}]);
    let spec = decode(&json!({"http": {"url": "http://shop.example/", "assert": assertions}}));
    assert_eq!(spec.unwrap().check.readable_since(), model::fault::FAULT_RULES);
}

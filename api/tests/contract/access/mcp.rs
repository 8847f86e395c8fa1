//! Tests of the MCP endpoint.

use serde_json::{Value, json};

use super::{SecuredNode, scope::two_teams};
use crate::support::{App, RESOURCES, TestResponse};

fn message(method: &str, params: &Value) -> Value {
    json!({"jsonrpc": "2.0", "id": 7, "method": method, "params": params})
}

async fn send(app: &App, headers: &[(&str, &str)], body: &Value) -> TestResponse {
    app.json("POST", "/mcp", headers, body).await
}

fn tool_call(name: &str, arguments: &Value) -> Value {
    message("tools/call", &json!({"name": name, "arguments": arguments}))
}

/// Returns the text of a tool's result, and whether it is an error.
async fn call(node: &SecuredNode, token: &str, name: &str, arguments: Value) -> (String, bool) {
    let response = node.send_as(token, "POST", "/mcp", tool_call(name, &arguments)).await.json();
    let result = &response["result"];
    let text = result["content"][0]["text"].as_str().unwrap_or_else(|| panic!("{response}"));
    (text.to_owned(), result["isError"] == true)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tool_returns_what_rest_returns_to_the_same_caller() {
    let (node, [admin, viewer, _]) = two_teams().await;
    for token in [&admin, &viewer] {
        let expected = node.get(token, RESOURCES).await.text();
        assert_eq!(call(&node, token, "list_resources", json!({})).await, (expected, false));
    }
    assert!(!call(&node, &admin, "get_resource", json!({"id": "web"})).await.1);
    let (text, is_error) = call(&node, &viewer, "get_resource", json!({"id": "web"})).await;
    assert!(is_error && text.starts_with("404"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_arguments_are_explained_to_the_model() {
    let (node, [admin, ..]) = two_teams().await;
    for (name, arguments, expected) in [
        ("get_resource", json!({}), "`id` is required"),
        ("get_resource", json!({"id": ["web"]}), "must be of type string"),
        ("get_resource", json!({"id": "web/events"}), "{id}"),
        ("get_status", json!({"colour": "red"}), "unknown argument `colour`"),
        ("list_resources", json!({"health_status": "ILL"}), "?health_status"),
        ("list_resources", json!([]), "must be an object"),
    ] {
        let (text, is_error) = call(&node, &admin, name, arguments).await;
        assert!(is_error && text.contains(expected), "{name}: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_result_says_so() {
    let app = App::start().await;
    for number in 0..100 {
        assert_eq!(app.declare(&format!("r{number}"), json!({})).await.status, 201);
    }
    for (arguments, note) in [(json!({}), "more results"), (json!({"limit": 100.0}), "truncated")] {
        let response = send(&app, &[], &tool_call("list_resources", &arguments)).await.json();
        let text = |index: usize| response["result"]["content"][index]["text"].as_str().unwrap();
        assert!(text(0).len() <= 48 << 10);
        assert!(text(1).contains(note), "{}", text(1));
    }
}

#[tokio::test]
async fn the_handshake_negotiates_a_version_and_starts_no_session() {
    let app = App::start().await;
    for (requested, agreed) in [("2025-06-18", "2025-06-18"), ("1999-01-01", "2025-11-25")] {
        let hello = message("initialize", &json!({"protocolVersion": requested}));
        let response = send(&app, &[], &hello).await;
        assert_eq!(response.json()["result"]["protocolVersion"], agreed);
        assert!(!response.headers.contains_key("mcp-session-id"));
    }
    let notification = json!({"jsonrpc": "2.0", "method": "notifications/initialized"});
    let response = send(&app, &[], &notification).await;
    assert_eq!((response.status.as_u16(), response.body.len()), (202, 0));
    assert_eq!(app.get("/mcp").await.status, 405);
}

#[tokio::test]
async fn a_stateless_request_must_agree_with_its_headers() {
    let app = App::start().await;
    let params = json!({"_meta": {"io.modelcontextprotocol/protocolVersion": "2026-07-28"}});
    let headers = [("mcp-protocol-version", "2026-07-28"), ("mcp-method", "server/discover")];
    let found = send(&app, &headers, &message("server/discover", &params)).await.json();
    assert_eq!(found["result"]["resultType"], "complete");
    let rejected = send(&app, &headers, &message("tools/list", &params)).await;
    assert_eq!(rejected.status, 400);
    assert_eq!(rejected.json()["error"]["code"], -32_020);
}

#[tokio::test]
async fn invalid_requests_get_json_rpc_errors() {
    let app = App::start().await;
    let ping = message("ping", &json!({})).to_string();
    let own = ("origin", "http://n1:7420");
    for (header, body, expected) in [
        (own, "{".to_owned(), (400, -32_700)),
        (own, format!("[{ping}]"), (400, -32_600)),
        (own, " ".repeat(100_000), (413, -32_600)),
        (own, message("resources/list", &json!({})).to_string(), (200, -32_601)),
        (own, tool_call("delete_resource", &json!({})).to_string(), (200, -32_602)),
        (("mcp-protocol-version", "1999-01-01"), ping.clone(), (400, -32_022)),
        (("origin", "https://elsewhere.example"), ping, (403, -32_600)),
    ] {
        let response = app.text("POST", "/mcp", &[header], &body).await;
        let code = response.json()["error"]["code"].as_i64().unwrap();
        assert_eq!((response.status.as_u16(), code), expected, "{body:.80}");
    }
}

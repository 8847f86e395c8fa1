//! Tests of the API behind a reverse proxy with a path prefix, and of content negotiation.

use serde_json::json;

use crate::support::{App, RESOURCES, push_declaration};

#[tokio::test]
async fn links_include_the_forwarded_prefix() {
    let app = App::start().await;
    let behind = [("x-forwarded-prefix", "/monitor")];
    for name in ["a", "b"] {
        let path = format!("{RESOURCES}/svc:{name}");
        let put = app.json("PUT", &path, &behind, &push_declaration(name, json!({}))).await;
        assert_eq!(put.header("location"), format!("/monitor{path}"));
    }
    app.report("svc:a", "critical", json!({})).await;
    for path in [RESOURCES.to_owned(), format!("{RESOURCES}/svc:a/events")] {
        let page = app.get_with(&format!("{path}?limit=1"), &behind).await;
        let link = page.header("link");
        assert!(link.starts_with(&format!("</monitor{path}?")), "{link}");
        let page = app.get(&format!("{path}?limit=1")).await;
        assert!(page.header("link").starts_with(&format!("<{path}?")));
        let elsewhere = [("x-forwarded-prefix", "//evil.example")];
        let page = app.get_with(&format!("{path}?limit=1"), &elsewhere).await;
        assert!(page.header("link").starts_with(&format!("<{path}?")));
    }
    let description = app.get_with("/openapi.json", &behind).await.json();
    assert_eq!(description["servers"], json!([{"url": "/monitor"}]));
    let page = app.get("/docs").await.text();
    assert!(
        page.contains("fetch(\"openapi.json\")") && !page.contains("\"/openapi.json"),
        "{page}"
    );
}

#[tokio::test]
async fn metrics_and_events_honor_the_accept_header() {
    let app = App::start().await;
    app.declare("svc:a", json!({"labels": {"team": "shop"}})).await;
    let plain = [("accept", "text/plain;version=0.0.4, */*;q=0.1")];
    for path in ["/metrics", "/metrics/resources"] {
        let response = app.get_with(path, &plain).await;
        assert_eq!(response.header("content-type"), "text/plain; version=0.0.4; charset=utf-8");
        let text = response.text();
        assert!(!text.contains("# EOF") && !text.contains("stateset"), "{text}");
        let response = app.get_with(path, &[("accept", "*/*")]).await;
        assert!(response.header("content-type").starts_with("application/openmetrics-text"));
        assert!(response.text().ends_with("# EOF\n"));
    }
    let text = app.get_with("/metrics", &plain).await.text();
    assert!(text.contains("# TYPE bellwether_http_requests_total counter\n"), "{text}");
    let events = format!("{RESOURCES}/svc:a/events");
    let batch = "application/cloudevents-batch+json";
    let response = app.get_with(&events, &[("accept", batch)]).await;
    assert!(response.header("content-type").starts_with(batch));
    assert_eq!(response.json(), app.get(&events).await.json());
    assert_eq!(app.get(&events).await.header("content-type"), "application/json");
}

#[tokio::test]
async fn non_utf8_query_is_rejected() {
    let app = App::start().await;
    let response = app.get(&format!("{RESOURCES}?name=K%FCche")).await;
    assert!(response.problem(400).contains("%C3%BC"), "{}", response.text());
}

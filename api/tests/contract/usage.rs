//! Tests of API usage by caller and route.

use std::{io, sync::Arc, task::Poll};

use api_types::v1;
use axum::body::{Body, Bytes};
use futures_util::stream;
use serde_json::{Value, json};
use tokio::sync::Notify;

use crate::{
    access::SecuredNode,
    support::{App, RESOURCES, request},
};

const USAGE: &str = "/api/v1/cluster/usage";

/// Returns the rows as `KIND CALLER ROUTE: CALLS/ERRORS`.
fn rows(usage: &Value) -> Vec<String> {
    let row = |row: &Value| {
        let key = ["caller_kind", "caller", "route"].map(|key| row[key].as_str().unwrap_or("-"));
        format!("{}: {}/{}", key.join(" "), row["calls"], row["errors"])
    };
    usage["items"].as_array().unwrap().iter().map(row).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_and_errors_are_counted_by_token_and_route_in_every_protocol() {
    let node = SecuredNode::start().await;
    let admin = node.token(json!({"role": "admin", "name": "root"})).await.0;
    let ci = node.token(json!({"role": "viewer", "name": "ci"})).await.0;
    for id in ["a", "b", "c"] {
        node.get(&ci, &format!("{RESOURCES}/{id}")).await.problem(404);
    }
    node.get(&ci, USAGE).await.problem(403);
    node.get("bw_wrong", RESOURCES).await.problem(401);
    for method in ["A", "B"] {
        node.send_as("", method, &format!("/{method}"), json!({})).await;
    }
    for query in ["{ __typename }", "{ absent }"] {
        node.send_as(&ci, "POST", "/graphql", json!({"query": query})).await;
    }
    let mut request = tonic::Request::new(v1::GetResourceRequest::default());
    request.metadata_mut().insert("authorization", format!("Bearer {ci}").parse().unwrap());
    node.both.resources().get_resource(request).await.unwrap_err();

    let usage = node.get(&admin, USAGE).await.json();
    let found = rows(&usage);
    assert_eq!(found[0], format!("token ci GET {RESOURCES}/{{id}}: 3/3"));
    for expected in [
        "token ci GET /api/v1/cluster/usage: 1/1",
        "token ci POST /graphql: 2/1",
        "token ci gRPC bellwether.v1.ResourceService/GetResource: 1/1",
        "anonymous  GET /api/v1/infrastructure/resources: 1/1",
        "anonymous  OTHER unmatched: 2/2",
    ] {
        assert!(found.iter().any(|row| row == expected), "{expected} is not in {found:#?}");
    }
    let [mean, max] = ["mean_seconds", "max_seconds"].map(|key| usage["items"][0][key].as_f64());
    assert!(Some(0.0) < mean && mean <= max, "{usage}");

    let busiest = node.get(&admin, &format!("{USAGE}?by=caller&limit=1")).await.json();
    assert_eq!(rows(&busiest), ["token ci -: 7/6"]);
    assert_eq!(busiest["total_items"], 4, "ci, root, the local user and anonymous callers");
    let routes = rows(&node.get(&admin, &format!("{USAGE}?by=route")).await.json());
    assert!(routes.contains(&format!("- - GET {USAGE}: 3/1")), "{routes:#?}");
    node.get(&admin, &format!("{USAGE}?by=token")).await.problem(400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_the_client_abandons_counts_as_an_error() {
    let app = App::start().await;
    let is_reading = Arc::new(Notify::new());
    let reading = Arc::clone(&is_reading);
    let endless = stream::poll_fn(move |_| {
        reading.notify_one();
        Poll::<Option<io::Result<Bytes>>>::Pending
    });
    let put = request("PUT", &format!("{RESOURCES}/a"), &[("content-type", "application/json")]);
    tokio::select! {
        _ = app.send(put.map(|_| Body::from_stream(endless))) => panic!("the body has not ended"),
        () = is_reading.notified() => {}
    }
    app.call("PATCH", RESOURCES).await;
    assert_eq!(
        rows(&app.get(&format!("{USAGE}?by=route")).await.json()),
        [format!("- - PATCH {RESOURCES}: 1/1"), format!("- - PUT {RESOURCES}/{{id}}: 1/1")]
    );
}

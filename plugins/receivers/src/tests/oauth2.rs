//! OAuth 2.0 in `http_config`. `mail.rs` has XOAUTH2.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use alerts::Outcome;
use axum::{
    Router,
    http::{HeaderMap, StatusCode},
    routing::post,
};
use client::{AddressPolicy, Client, dns::Resolver, secrets::Secrets};
use model::WallTime;
use serde_json::{Value, json};
use tokio::{net::TcpListener, time::Instant};

use super::{alert, load, notification};
use crate::{Integration, RenderedMessage};

async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, router).into_future());
    url
}

/// Starts an endpoint that issues `t0`, `t1` and so on. Returns `oauth2` for it, and the number of its tokens.
pub(super) async fn issuer() -> (Value, Arc<AtomicUsize>) {
    let count = Arc::new(AtomicUsize::new(0));
    let issued = Arc::clone(&count);
    let issue = move |_form: String| {
        let body = json!({"access_token": format!("t{}", issued.fetch_add(1, SeqCst))});
        async move { body.to_string() }
    };
    let url = serve(Router::new().route("/", post(issue))).await;
    (json!({"client_id": "me", "client_secret": "hunter2", "token_url": url}), count)
}

fn webhook(url: &str, oauth2: &Value) -> Arc<Integration> {
    let receiver = json!({"webhook_configs": [{"url": url, "http_config": {"oauth2": oauth2}}]});
    load(Path::new(""), &json!({}), &receiver).0.remove(0)
}

fn render(integration: &Arc<Integration>) -> RenderedMessage {
    let notification = notification("g", vec![alert("critical", true)]);
    RenderedMessage::new(Arc::clone(integration), notification, "", WallTime(0)).unwrap()
}

async fn send(message: RenderedMessage) -> Outcome {
    message.send(Instant::now() + Duration::from_secs(120)).await.outcome
}

#[tokio::test]
async fn a_token_is_reused_until_it_is_rejected() {
    let (oauth2, issued) = issuer().await;
    let valid = Arc::new(AtomicUsize::new(0));
    let accepted = Arc::clone(&valid);
    let handle = move |headers: HeaderMap, _body: String| {
        let is_valid = headers["authorization"] == format!("Bearer t{}", accepted.load(SeqCst));
        async move { if is_valid { StatusCode::OK } else { StatusCode::UNAUTHORIZED } }
    };
    let integration = webhook(&serve(Router::new().fallback(handle)).await, &oauth2);
    for _ in 0..2 {
        assert_eq!(send(render(&integration)).await, Outcome::Sent);
    }
    assert_eq!(issued.load(SeqCst), 1);
    valid.store(1, SeqCst);
    assert!(matches!(send(render(&integration)).await, Outcome::NotSent(..)));
    assert_eq!(send(render(&integration)).await, Outcome::Sent);
}

#[tokio::test]
async fn the_address_policy_applies_to_the_token_endpoint() {
    let (oauth2, issued) = issuer().await;
    let integration = webhook(&serve(Router::new()).await, &oauth2);
    let policy = AddressPolicy::new(Vec::new(), Vec::new());
    let client = Client::new(Resolver::system(), Some(policy), Secrets::default()).unwrap();
    let outcome = send(render(&integration).with_policy(Arc::new(client).into())).await;
    let Outcome::NotSent(reason, None) = outcome else { panic!("{outcome:?}") };
    assert!(reason.starts_with("oauth2: ") && reason.contains("a loopback address"), "{reason}");
    assert_eq!(issued.load(SeqCst), 0);
}

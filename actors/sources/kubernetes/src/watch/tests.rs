//! Tests of watches against a misbehaving API server.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
};

use kit::source::{Look, Source};
use model::Outcome;
use serde_json::{Value, json};

use super::*;
use crate::testing::server::{Answer, Watched, status};

const NODES: &str = "/api/v1/nodes?";

fn node(name: &str, version: u32) -> Value {
    json!({"metadata": {"name": name, "uid": name, "resourceVersion": version.to_string()}})
}

fn list(version: u32, items: &[Value]) -> Answer {
    let metadata = json!({"resourceVersion": version.to_string()});
    Answer::json(&json!({"kind": "List", "metadata": metadata, "items": items}))
}

fn added(object: &Value) -> Value {
    json!({"type": "ADDED", "object": object})
}

/// Responses of an API server without objects.
fn nothing(path: &str) -> Answer {
    match path {
        "/livez" => Answer::Whole(200, "ok".to_owned()),
        watch if watch.contains("watch=true") => Answer::Watch(Vec::new()),
        _ => list(1, &[]),
    }
}

fn is_there(cluster: &Cluster, node: &str) -> bool {
    let id = format!("node:prod:{node}").parse().unwrap();
    matches!(cluster.look(&id), Look::There(_))
}

fn is_gone(cluster: &Cluster, node: &str) -> bool {
    cluster.look(&format!("node:prod:{node}").parse().unwrap()) == Look::Gone
}

fn sight(cluster: &Cluster, feed: &str) -> Sight {
    let feeds = cluster.feeds().into_iter();
    feeds.filter(|known| known.name == feed).map(|feed| feed.sight).next().expect("the feed exists")
}

fn blind(cluster: &Cluster, feed: &str) -> Option<String> {
    match sight(cluster, feed) {
        Sight::Blind(reason) => Some(reason),
        Sight::Opening | Sight::Sees => None,
    }
}

#[tokio::test]
async fn what_was_deleted_while_nobody_watched_is_gone() {
    let lists = AtomicUsize::new(0);
    let watched = Watched::at(move |path| match path {
        nodes if !nodes.starts_with(NODES) => nothing(nodes),
        watch if watch.contains("resourceVersion=5") => {
            let gone = status(410, "too old resource version: 5 (9)");
            Answer::Watch(vec![json!({"type": "ERROR", "object": gone})])
        }
        watch if watch.contains("watch=true") => Answer::Watch(vec![added(&node("n3", 10))]),
        _ if lists.fetch_add(1, SeqCst) == 0 => list(5, &[node("n1", 2), node("n2", 3)]),
        _ => list(9, &[node("n2", 3)]),
    });
    let watched = watched.await;
    watched.until("listed", |cluster| is_there(cluster, "n1")).await;
    watched.until("followed", |cluster| is_there(cluster, "n3")).await;
    assert!(is_gone(&watched.cluster, "n1") && is_there(&watched.cluster, "n2"));
}

#[tokio::test]
async fn a_long_list_is_read_in_pages() {
    let watched = Watched::at(|path| match path {
        nodes if !nodes.starts_with(NODES) || nodes.contains("watch=true") => nothing(nodes),
        rest if rest.contains("continue=more") => list(5, &[node("n2", 3)]),
        _ => Answer::json(&json!({
            "metadata": {"resourceVersion": "5", "continue": "more"}, "items": [node("n1", 2)],
        })),
    });
    let watched = watched.await;
    watched.until("seen", |cluster| sight(cluster, "nodes") == Sight::Sees).await;
    assert!(is_there(&watched.cluster, "n1") && is_there(&watched.cluster, "n2"));
}

#[tokio::test]
async fn a_kind_that_may_not_be_read_is_blind_and_the_others_see() {
    let watched = Watched::at(|path| match path {
        nodes if nodes.starts_with(NODES) => {
            Answer::refusal(403, r#"nodes is forbidden: User "bw" cannot list resource "nodes""#)
        }
        other => nothing(other),
    });
    let watched = watched.await;
    watched.until("blind", |cluster| blind(cluster, "nodes").is_some()).await;
    watched.until("seen", |cluster| sight(cluster, "namespaces") == Sight::Sees).await;
    let reason = blind(&watched.cluster, "nodes").unwrap();
    assert!(reason.starts_with("nodes are forbidden: bw needs a ClusterRole"), "{reason}");
    let id = "node:prod:n1".parse().unwrap();
    assert_eq!(watched.cluster.look(&id), Look::Unsure, "the node is not reported as deleted");
}

#[tokio::test]
async fn an_api_server_that_has_too_much_to_do_is_asked_again() {
    let asked = AtomicUsize::new(0);
    let watched = Watched::at(move |path| match path {
        nodes if !nodes.starts_with(NODES) || nodes.contains("watch=true") => nothing(nodes),
        _ if asked.fetch_add(1, SeqCst) < 2 => Answer::Whole(429, "Too many requests".to_owned()),
        _ => list(5, &[node("n1", 2)]),
    });
    watched.await.until("seen", |cluster| is_there(cluster, "n1")).await;
}

#[tokio::test]
async fn a_silent_api_server_blinds_all_kinds_and_watches_go_on_where_they_were() {
    let (silent, lists) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
    let (is_silent, listed) = (Arc::clone(&silent), Arc::clone(&lists));
    let watched = Watched::at(move |path| match path {
        _ if is_silent.load(SeqCst) => Answer::Silence,
        nodes if !nodes.starts_with(NODES) => nothing(nodes),
        watch if watch.contains("watch=true") && listed.load(SeqCst) == 1 => {
            Answer::Watch(vec![added(&node("n2", 6))])
        }
        watch if watch.contains("watch=true") => Answer::Watch(Vec::new()),
        newest if newest.contains("limit=1&") || newest.ends_with("limit=1") => list(6, &[]),
        _ => {
            listed.fetch_add(1, SeqCst);
            list(5, &[node("n1", 2)])
        }
    });
    let watched = watched.await;
    watched.until("seen", |cluster| is_there(cluster, "n2")).await;
    silent.store(true, SeqCst);
    watched.until("blind", |cluster| blind(cluster, "nodes").is_some()).await;
    let reason = blind(&watched.cluster, "namespaces").unwrap();
    assert!(reason.ends_with("is not responding"), "{reason}");
    // The cluster resource is CRITICAL; the source only warns.
    assert_eq!(watched.outcome().await, Outcome::warning(format!("cannot watch the cluster: {reason}")));
    silent.store(false, SeqCst);
    watched.until("synced again", |cluster| is_there(cluster, "n1")).await;
    assert_eq!(lists.load(SeqCst), 1, "there was no relist");
}

#[tokio::test]
async fn a_store_that_was_restored_is_listed_anew() {
    let is_restored = AtomicBool::new(false);
    let watched = Watched::at(move |path| match path {
        nodes if !nodes.starts_with(NODES) => nothing(nodes),
        watch if watch.contains("watch=true") && !is_restored.swap(true, SeqCst) => {
            let broken = status(500, "etcdserver: no leader");
            Answer::Watch(vec![json!({"type": "ERROR", "object": broken})])
        }
        // The watch waits for a resource version that lies in the future.
        watch if watch.contains("watch=true") => Answer::Watch(Vec::new()),
        _ if is_restored.load(SeqCst) => list(30, &[node("n1", 20)]),
        _ => list(900, &[node("n1", 800), node("n2", 850)]),
    });
    let watched = watched.await;
    watched.until("seen", |cluster| sight(cluster, "nodes") == Sight::Sees).await;
    watched.until("relisted", |cluster| is_gone(cluster, "n2")).await;
    assert!(is_there(&watched.cluster, "n1"));
}

#[tokio::test]
async fn a_watch_that_has_lost_its_connection_is_opened_again() {
    let watches = AtomicUsize::new(0);
    let watched = Watched::at(move |path| match path {
        nodes if !nodes.starts_with(NODES) => nothing(nodes),
        watch if watch.contains("watch=true") => match watches.fetch_add(1, SeqCst) {
            0 => Answer::Watch(Vec::new()),
            _ => Answer::Watch(vec![added(&node("n1", 7))]),
        },
        _ => list(5, &[]),
    });
    watched.await.until("opened again", |cluster| is_there(cluster, "n1")).await;
}

#[tokio::test]
async fn credentials_that_are_refused_are_told_and_read_again() {
    let accepted = Arc::new(Mutex::new(false));
    let is_accepted = Arc::clone(&accepted);
    let watched = Watched::at(move |path| match *is_accepted.lock().unwrap() {
        true => nothing(path),
        false => Answer::refusal(401, "Unauthorized"),
    });
    let watched = watched.await;
    watched.until("blind", |cluster| blind(cluster, "nodes").is_some()).await;
    let reason = blind(&watched.cluster, "nodes").unwrap();
    assert!(reason.contains("rejected the token in `token_secret` (401)"), "{reason}");
    assert_eq!(watched.outcome().await, Outcome::critical(reason));
    *accepted.lock().unwrap() = true;
    watched.until("seen", |cluster| sight(cluster, "nodes") == Sight::Sees).await;
}

//! Lists: filters, pages, cursors, compression.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use model::cursor::Cursor;
use serde_json::{Value, json};

use crate::support::{App, RESOURCES, TestResponse};

fn ids(response: &TestResponse) -> Vec<String> {
    let rows = response.json();
    let ids = rows.as_array().unwrap().iter().map(|row| row["resource_id"].as_str().unwrap());
    ids.map(str::to_owned).collect()
}

fn next(response: &TestResponse) -> Option<String> {
    let link = response.headers.get("link")?.to_str().unwrap();
    let (url, rel) = link.strip_prefix('<').unwrap().split_once('>').unwrap();
    assert_eq!(rel, "; rel=\"next\"");
    Some(url.to_owned())
}

async fn declare_services(app: &App, size: usize) -> BTreeSet<String> {
    for n in 0..size {
        let labels = json!({"labels": {"parity": if n % 2 == 0 { "even" } else { "odd" }}});
        assert_eq!(app.declare(&format!("svc:{n:03}"), labels).await.status, 201);
    }
    (0..size).map(|n| format!("svc:{n:03}")).collect()
}

#[tokio::test]
async fn pages_give_every_row_once_in_order_and_one_cursor() {
    let app = App::start().await;
    let all = declare_services(&app, 23).await;
    let mut path = format!("{RESOURCES}?limit=5&consistency=linearizable");
    let (mut found, mut cursors) = (Vec::new(), BTreeSet::new());
    loop {
        let page = app.get(&path).await;
        assert_eq!(page.status, 200, "{}", page.text());
        assert!(ids(&page).len() <= 5);
        found.extend(ids(&page));
        cursors.insert(page.header("bellwether-cursor").to_owned());
        // A resource that is added during pagination must not move the cursor.
        app.declare(&format!("zzz:{}", found.len()), json!({"type": "HOST"})).await;
        match next(&page) {
            Some(next) => path = next,
            None => break,
        }
    }
    let services: Vec<String> = found.iter().filter(|id| id.starts_with("svc:")).cloned().collect();
    assert_eq!(services, all.into_iter().collect::<Vec<_>>());
    assert!(found.is_sorted());
    assert_eq!(cursors.len(), 1, "every page has the first one's cursor");
}

#[tokio::test]
async fn filters_are_combined() {
    let app = App::start().await;
    declare_services(&app, 6).await;
    app.configure("host:n1").await;
    app.declare("svc:warn", json!({"namespace": "web", "region": "eu-1", "cluster_id": "c1"}))
        .await;
    app.report("svc:warn", "warning", json!({})).await;
    for (query, expected) in [
        ("labels=parity%3Deven", vec!["svc:000", "svc:002", "svc:004"]),
        ("labels=parity%20in%20(odd),!x&name=svc:00", vec!["svc:001", "svc:003", "svc:005"]),
        ("health_status=WARNING", vec!["svc:warn"]),
        ("namespace=web&region=eu-1&cluster_id=c1", vec!["svc:warn"]),
        ("managed_by=config", vec!["host:n1"]),
        ("resource_type=host", vec!["host:n1"]),
        ("resource_type=HOST&managed_by=api", vec![]),
    ] {
        let response = app.get(&format!("{RESOURCES}?{query}")).await;
        assert_eq!(ids(&response), expected, "{query}");
        assert_eq!(next(&response), None, "{query}");
    }
}

#[tokio::test]
async fn semantics_13_the_cursor_of_a_partial_list_covers_what_was_read() {
    let app = App::start().await;
    declare_services(&app, 6).await;
    let covered = |page: &TestResponse| {
        let cursor: Cursor = page.header("bellwether-cursor").parse().unwrap();
        cursor.shards.len()
    };
    let whole = app.get(&format!("{RESOURCES}?limit=3&partial=allow")).await;
    assert_eq!(covered(&whole), 4);
    // From here on, no shard responds.
    app.shards.close().await;
    for path in [format!("{RESOURCES}?partial=allow"), next(&whole).unwrap()] {
        let partial = app.get(&path).await;
        assert_eq!(partial.header("bellwether-missing-shards"), "0,1,2,3", "{path}");
        assert_eq!((covered(&partial), partial.json()), (0, json!([])), "{path}");
    }
}

/// Simulates a first page that came from a node that was further ahead.
#[tokio::test]
async fn semantics_13_cursor_moves_back_after_a_page_from_a_lagging_node() {
    let app = App::start().await;
    declare_services(&app, 2).await;
    let page = app.get(&format!("{RESOURCES}?limit=1")).await;
    let here: Cursor = page.header("bellwether-cursor").parse().unwrap();
    let mut ahead = here.clone();
    ahead.shards.values_mut().for_each(|position| position.index += 1_000);
    let token = URL_SAFE_NO_PAD.encode(format!("1 {ahead} svc:000"));
    let path = format!("{RESOURCES}?limit=1&consistency=stale&continue={token}");
    let page = app.get(&path).await;
    assert_eq!(ids(&page), ["svc:001"]);
    assert_eq!(page.header("bellwether-cursor"), here.to_string());
}

#[tokio::test]
async fn an_empty_list_is_an_empty_array() {
    let app = App::start().await;
    let response = app.get(RESOURCES).await;
    assert_eq!((response.status.as_u16(), response.json()), (200, json!([])));
    assert!(!response.header("bellwether-cursor").is_empty());
    assert!(!response.headers.contains_key("bellwether-missing-shards"));
}

#[tokio::test]
async fn chunked_page_has_every_row() {
    let app = App::start().await;
    let labels: BTreeMap<String, String> =
        (0..16).map(|n| (format!("label-{n}"), "x".repeat(60))).collect();
    for n in 0..200 {
        let declared = app.declare(&format!("fat:{n:03}"), json!({"labels": labels})).await;
        assert_eq!(declared.status, 201);
    }
    let page = app.get(RESOURCES).await;
    assert!(page.body.len() > 256 * 1024, "it is long: {}", page.body.len());
    assert_eq!(page.header("content-type"), "application/json");
    let all: Vec<String> = (0..200).map(|n| format!("fat:{n:03}")).collect();
    assert_eq!(ids(&page), all);
}

#[tokio::test]
async fn long_responses_are_compressed_on_request() {
    let app = App::start().await;
    declare_services(&app, 6).await;
    for coding in ["gzip", "zstd"] {
        let response = app.get_with(RESOURCES, &[("accept-encoding", coding)]).await;
        assert_eq!(response.header("content-encoding"), coding);
        assert!(response.header("vary").contains("accept-encoding"));
    }
    let plain = app.get(RESOURCES).await;
    assert!(!plain.headers.contains_key("content-encoding"));
    assert!(matches!(plain.json(), Value::Array(rows) if rows.len() == 6));
}

//! Stored objects, with dashboards as the example: their bytes, and records that this version cannot decode.

use serde_json::json;

use crate::support::App;

const PATH: &str = "/api/v1/dashboards/shop";
const KEY: &str = "dashboard/shop";

#[tokio::test]
async fn a_dashboard_is_stored_in_the_released_format() {
    let app = App::start().await;
    let dashboard = json!({"title": "Shop", "panels": [{"title": "Note", "kind": "text"}]});

    let saved = app.json("PUT", PATH, &[], &dashboard).await;

    let expected = r#"{"title":"Shop","panels":[{"title":"Note","kind":"text","width":6,"unit":"","text":"","queries":[]}]}"#;
    let stored = app.shards.active_record(KEY).unwrap();
    assert_eq!(str::from_utf8(&stored), Ok(expected));
    assert_eq!(saved.header("etag"), format!("\"{:08x}\"", crc32c::crc32c(&stored)));
}

#[tokio::test]
async fn an_undecodable_object_is_listed_and_reported_until_it_is_deleted() {
    let app = App::start().await;
    let newer = br#"{"title":{"en":"Shop"}}"#;
    store::write(&app.shards, vec![(KEY.to_owned(), Some(newer[..].into()))]).await.unwrap();

    let listed = app.get("/api/v1/dashboards").await.json();
    assert_eq!(listed.as_array().unwrap().len(), 1, "{listed}");
    assert_eq!([&listed[0]["name"], &listed[0]["title"]], ["shop", ""]);
    let read = app.get(PATH).await;
    assert_eq!(read.status, 500);
    assert!(read.text().contains("cannot decode the stored record dashboard/shop"), "{read:?}");
    let created =
        app.json("PUT", PATH, &[("if-match", "\"none\"")], &json!({"title": "New"})).await;
    assert_eq!(created.status, 412, "it must not be taken for absent");
    assert_eq!(app.shards.active_record(KEY).as_deref(), Some(&newer[..]));

    assert_eq!(app.call("DELETE", PATH).await.status, 204);
    assert_eq!(app.get(PATH).await.status, 404);
}

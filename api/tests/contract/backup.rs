//! Tests of the backup endpoint.

use model::hexadecimal;
use raft::{BackupSummary, GroupBackup};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::support::App;

#[tokio::test]
async fn each_shard_is_exported_with_a_matching_manifest() {
    let app = App::start().await;
    for id in ["a", "b", "c"] {
        app.declare(id, json!({})).await;
    }
    let (mut resources, mut events) = (0, 0);
    for place in ["?shard=0", "?shard=1", "?shard=2", "?shard=3&consistency=stale", ""] {
        let response = app.get(&format!("/api/v1/backup{place}")).await;
        assert_eq!(response.status, 200, "{}", response.text());
        let described: Value = serde_json::from_str(response.header("bellwether-backup")).unwrap();
        assert_eq!(described["sha256"], hexadecimal(&Sha256::digest(&response.body)));
        assert_eq!(described["size"], response.body.len());
        assert_eq!(
            (&described["cluster"]["name"], &described["shards"]),
            (&json!("home"), &json!(4))
        );
        let backup_summary: BackupSummary = serde_json::from_value(described).unwrap();
        (resources, events) =
            (resources + backup_summary.resources, events + backup_summary.events);
        GroupBackup { contents: backup_summary, bytes: response.body.into() }.verify().unwrap();
    }
    assert_eq!((resources, events), (3, 3));
    let detail = app.get("/api/v1/backup?shard=4").await.problem(404);
    assert!(detail.contains("no shard 4"), "{detail}");
    app.get("/api/v1/backup?shard=all").await.problem(400);
}

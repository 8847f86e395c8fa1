//! A node finishes the work that a killed release had queued: samples, a notification and log lines.

use std::fs;

use anyhow::{Result, bail};
use bellwether_tests::{Node, eventually, ports::free_port, receiver::Receiver};
use serde_json::json;
use series::Datum;
use wire::remote_write::{self, Version};

use super::{
    Fixture, MINUTE,
    stored::{TIMEOUT, same},
};

/// The value of `fixture_scraped` that waits in the journal for `history.remote_write`.
const IN_JOURNAL: Datum = Datum::Float(555.0);
/// Its later value, which waits in `history-queue/` for `history.external`.
const IN_QUEUE: Datum = Datum::Float(777.0);
/// The value of `{DIR}` when the fixture was made.
const RECORDED_DIR: &str = "/srv/bellwether";

#[tokio::test]
async fn the_queues_and_log_positions_of_0_4_0_are_resumed() -> Result<()> {
    let Some(mut fixture) = Fixture::prepare("0.4.0-queues", MINUTE)? else { return Ok(()) };
    let store = fixture.start_store()?;
    fixture.fill_in("{SYSLOG}", &format!("127.0.0.1:{}", free_port()?))?;
    relocate_positions(&fixture.node)?;
    fixture.node.launch().await?;

    received(&store, "/write/copy", &IN_JOURNAL).await?;
    received(&store, "/write/external", &IN_QUEUE).await?;
    fixture.notified("Undelivered", "firing").await?;
    // Each log has one line that the release had read, and one that it had not. The file has been rotated since.
    let both = json!({"metrics": {"extra": {"matches": 2.0, "lines_total": 2.0}}});
    for id in ["service:file", "service:syslog"] {
        eventually(&format!("{id} counts each line once"), TIMEOUT, || async {
            same(&both, &fixture.client.resource(id).await?, &[])
        })
        .await?;
    }
    Ok(())
}

/// A position names its log by the resolved path, which differs for each copy of the fixture.
fn relocate_positions(node: &Node) -> Result<()> {
    let dir = node.disk().display().to_string();
    for file in fs::read_dir(node.data_dir().join("logs/checks"))? {
        let path = file?.path();
        fs::write(&path, fs::read_to_string(&path)?.replace(RECORDED_DIR, &dir))?;
    }
    Ok(())
}

async fn received(store: &Receiver, path: &str, value: &Datum) -> Result<()> {
    eventually(&format!("{path} receives {value:?}"), TIMEOUT, || async {
        for call in store.calls(path) {
            for entry in remote_write::decode(Version::V1, &call.bytes)?.batch.entries() {
                if entry.labels.get("__name__") == "fixture_scraped" && entry.datum == *value {
                    return Ok(());
                }
            }
        }
        bail!("no request has that sample")
    })
    .await
}

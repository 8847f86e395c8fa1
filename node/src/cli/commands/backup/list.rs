//! `bellwether backup list`, and the summary of a backup.

use cli::{
    error::{CliError, Verdict},
    output::Output,
    quantity::size,
    rows::{format_scalar, items, text},
    table::TableView,
    text::{age_of, counted, grouped, now},
};
use serde_json::{Value, json};

use super::{
    manifest::Manifest,
    pick::{BackupEntry, State, all},
    store,
};

/// Formats a one-line summary of a backup.
pub(super) fn summary(manifest: &Manifest) -> String {
    let count = |count: u64, noun| counted(usize::try_from(count).unwrap_or(usize::MAX), noun);
    let (cluster, shards) = (&manifest.cluster.name, count(manifest.shards.into(), "shard"));
    let resources = count(manifest.resources(), "resource");
    let events = count(manifest.events(), "event");
    let bytes = size(manifest.size());
    let samples = manifest.samples.as_ref().map_or("without samples".to_owned(), |samples| {
        format!(
            "with {} of samples ({} new{})",
            size(manifest.sample_bytes()),
            size(samples.downloaded),
            if samples.complete { "" } else { "; some were missing on the node" }
        )
    });
    format!("cluster {cluster}, {shards}, {resources}, {events}, {bytes} {samples}")
}

/// Lists all backups in a location, oldest first.
pub(super) async fn run(location: &str, output: &Output) -> Result<Verdict, CliError> {
    let store = store::open(location)?;
    let found = all(store.as_ref()).await?;
    let described = |one: &BackupEntry| {
        let mut value = described(&one.state);
        value["backup"] = json!(store.display_path(&one.directory));
        value
    };
    let value: Value = found.iter().map(described).collect();
    let names = |all: &Value| items(all).iter().map(|one| format_scalar(&one["backup"])).collect();
    output.show(&value, names, |output| output.table(&table(&value)))?;
    Ok(Verdict::Good)
}

fn described(state: &State) -> Value {
    match state {
        State::Complete(manifest) => {
            let stale = if manifest.stale { ", from one node" } else { "" };
            let encrypted = if manifest.age_recipients.is_empty() { "" } else { ", encrypted" };
            let state = format!("complete{stale}{encrypted}");
            json!({
                "state": state, "cluster": manifest.cluster, "version": manifest.version,
                "made_at": manifest.made_at, "resources": manifest.resources(),
                "events": manifest.events(), "size": manifest.size(),
                "scheduled": manifest.scheduled, "age_recipients": manifest.age_recipients,
                "samples_size": manifest.samples.as_ref().map(|_| manifest.sample_bytes()),
            })
        }
        State::Unfinished => json!({"state": "unfinished"}),
        State::Unusable(reason) => json!({"state": reason}),
    }
}

fn table(backups: &Value) -> TableView {
    let now = now();
    let headings = ["BACKUP", "CLUSTER", "AGE", "RESOURCES", "EVENTS", "SAMPLES", "SIZE", "STATE"];
    let mut table = TableView::new(&headings);
    for backup in items(backups) {
        let number =
            |key: &str, show: fn(u64) -> String| backup[key].as_u64().map(show).unwrap_or_default();
        table.row([
            text(backup, "backup"),
            text(&backup["cluster"], "name"),
            &age_of(text(backup, "made_at"), now),
            &number("resources", grouped),
            &number("events", grouped),
            &number("samples_size", size),
            &number("size", size),
            text(backup, "state"),
        ]);
    }
    table
}

//! `bellwether config`, and helpers for other commands that need the node's configuration.

mod apply;
mod args;
mod diff;
mod drift;
mod init;
mod reload;

use std::path::{Path, PathBuf};

use api::{ConfigRefusal, ResourceIds, response::ConfigView};
use serde_json::Value;
use sink_file::RotatedFile;

use super::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::Output,
    rows::{dash, decode, items, or_dash},
    table::TableView,
    text::{age, grouped, now},
};
use crate::config::expand_home;

pub(super) use apply::{apply, history, roll_back};
pub(crate) use args::ConfigCommand;
pub(super) use drift::run as diff;
pub(super) use init::run as init;
pub(super) use reload::run as reload;

const PATH: [&str; 3] = ["api", "v1", "config"];

/// The maximum number of ids shown for each kind of change.
const MAX_SHOWN: usize = 20;

const NONE_STORED: &str =
    "no cluster configuration has been applied yet; apply one with `bellwether config apply FILE`";

/// Returns true if no configuration is stored yet, as in a new multi-node cluster.
fn has_no_stored_config(config: &ConfigView) -> bool {
    config.version == 0
}

/// Shows the active version, overall and per shard. Exits 1 if a shard lags or a newer file was rejected.
pub(super) async fn status(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let mut json = client.get(&PATH, &[], &Query::new()).await?.body;
    if let Value::Object(map) = &mut json {
        // The document is large and not part of the status; `config diff` compares it.
        map.remove("document");
    }
    let config: ConfigView = decode(&json)?;
    let lagging = config.shards.iter().filter(|shard| shard.version != config.version).count();
    output.show(
        &json,
        |_| vec![config.version.to_string()],
        |output| status_page(output, &config, lagging),
    )?;
    Ok(if lagging == 0 && config.last_refusal.is_none() { Verdict::Good } else { Verdict::Bad })
}

fn status_page(output: &Output, config: &ConfigView, lagging: usize) -> String {
    let rejection = config.last_refusal.as_ref().map(format_rejection).unwrap_or_default();
    if has_no_stored_config(config) {
        return format!("{NONE_STORED}\n{rejection}");
    }
    let by = match config.applied_by.as_deref() {
        Some("") => "to the whole cluster".to_owned(),
        Some(by) => format!("by {}", dash(by)),
        None => "from a node's configuration file".to_owned(),
    };
    let file = if config.file.is_empty() { "the embedded quick start" } else { &config.file };
    let loaded = config.loaded_at.map(|at| format!("{} ago, at {at}", age(at, now())));
    let shards = &config.shards;
    let lines = [
        ("Version", config.version.to_string()),
        ("Digest", dash(&config.digest)),
        ("File", dash(file)),
        ("Applied", by),
        ("Loaded", or_dash(loaded)),
        ("Shards", format!("{} of {} up to date", shards.len() - lagging, shards.len())),
    ];
    let mut page: String =
        lines.iter().map(|(name, value)| format!("{name:10}{value}\n")).collect();
    if let Some(last) = &config.last_change {
        page.push_str(&changes(&last.added, &last.changed, &last.removed));
    }
    page.push_str(&rejection);
    if lagging > 0 {
        let mut table = TableView::new(&["SHARD", "VERSION"]);
        for shard in shards.iter().filter(|shard| shard.version != config.version) {
            table.row([&shard.shard.to_string(), &shard.version.to_string()]);
        }
        page.push_str(&output.table(&table));
    }
    page
}

/// Formats the errors of the last rejected reload, one per line.
fn format_rejection(last: &ConfigRefusal) -> String {
    let age = age(last.at, now());
    let lines: String = last
        .problems
        .iter()
        .take(MAX_SHOWN)
        .map(|problem| format!("  {}\n", dash(problem)))
        .collect();
    format!("Rejected  a newer file, {age} ago; the configuration above remains active:\n{lines}")
}

/// Formats the added, changed and removed ids, one line for each non-empty group.
fn changes(added: &ResourceIds, changed: &ResourceIds, removed: &ResourceIds) -> String {
    let line = |(name, ids): (&str, &ResourceIds)| {
        let displayed = first_ids(ids);
        let more = ids.count().saturating_sub(displayed.len()) as u64;
        let more = if more > 0 { format!(" and {} more", grouped(more)) } else { String::new() };
        format!("{name:10}{}{more}\n", displayed.join(", "))
    };
    let kinds = [("Added", added), ("Changed", changed), ("Removed", removed)];
    kinds.into_iter().filter(|(_, ids)| ids.count() > 0).map(line).collect()
}

fn first_ids(ids: &ResourceIds) -> Vec<&str> {
    ids.first().iter().take(MAX_SHOWN).map(model::ResourceId::as_str).collect()
}

/// Returns the files of the node's file sink, including rotated ones.
pub(super) async fn event_files(client: &Client) -> Result<Vec<PathBuf>, CliError> {
    let config: ConfigView = decode(&client.get(&PATH, &[], &Query::new()).await?.body)?;
    if has_no_stored_config(&config) {
        return Err(CliError::Failed(
            "each node of a multi-node cluster writes its own file; specify the files: bellwether events verify \
             n1/events*.jsonl n2/events*.jsonl"
                .to_owned(),
        ));
    }
    let sinks = items(&config.document["sinks"]);
    let written = sinks.iter().find_map(|sink| sink["file"]["path"].as_str()).ok_or_else(|| {
        CliError::Failed("the node has no file sink; specify the files to verify".to_owned())
    })?;
    // Paths in a configuration file are relative to its directory.
    let base = Path::new(&config.file).parent();
    let path = base.unwrap_or(Path::new("")).join(expand_home(written));
    let files = with_rotated(&path);
    if files.is_empty() {
        let path = path.display();
        return Err(CliError::Failed(format!(
            "the node writes its events to {path}, which does not exist here; run this where the node was \
             started, or specify the files"
        )));
    }
    Ok(files)
}

/// Returns the rotated files, followed by the active file.
fn with_rotated(path: &Path) -> Vec<PathBuf> {
    let rotated_file = RotatedFile::list(path).unwrap_or_default();
    let own = path.exists().then(|| path.to_owned());
    rotated_file.iter().map(RotatedFile::path).chain(own).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_files_belong_to_their_sink() {
        let directory = tempfile::tempdir().unwrap();
        for name in
            ["e.jsonl", "e.000001.jsonl", "e.000002.jsonl", "e.3.jsonl", "e..jsonl", "f.jsonl"]
        {
            std::fs::write(directory.path().join(name), "").unwrap();
        }
        let found = with_rotated(&directory.path().join("e.jsonl"));
        let names: Vec<_> =
            found.iter().map(|path| path.file_name().unwrap().to_str().unwrap()).collect();
        assert_eq!(names, ["e.000001.jsonl", "e.000002.jsonl", "e.jsonl"]);
        assert!(with_rotated(&directory.path().join("none")).is_empty());
    }
}

//! `bellwether config status`, and the summary of a change.

use api_types::config::{ConfigRefusal, ConfigView, NodeState, ResourceIds};
use serde_json::Value;

use super::{PATH, has_no_stored_config};
use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::Output,
    rows::{dash, decode, or_dash},
    table::TableView,
    text::{age, grouped, now},
    time::local,
};

/// The maximum number of ids shown for each kind of change.
const MAX_SHOWN: usize = 20;
/// The maximum number of problems shown for each node.
const MAX_NODE_PROBLEMS: usize = 5;

const NONE_STORED: &str = "no cluster configuration has been applied yet; declare it in the files of all nodes, or apply one with `bellwether config apply FILE`";

/// Shows the active version, overall and per node. Exits 1 if a part of it does not run, or a newer file was rejected.
pub async fn status(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let mut json = client.get(&PATH, &[], &Query::new()).await?.body;
    if let Value::Object(map) = &mut json {
        // The document is large and not part of the status; `config diff` compares it.
        map.remove("document");
        map.get_mut("layers")
            .and_then(Value::as_object_mut)
            .map(|layers| layers.remove("files_document"));
    }
    let config: ConfigView = decode(&json)?;
    let lagging = config.shards.iter().filter(|shard| shard.version != config.version).count();
    output.show(
        &json,
        |_| vec![config.version.to_string()],
        |output| status_page(output, &config, lagging),
    )?;
    let is_running = config.conflicts.is_empty()
        && config.nodes.iter().all(|node| node.state != NodeState::Failed);
    Ok(if lagging == 0 && is_running && config.last_refusal.is_none() {
        Verdict::Good
    } else {
        Verdict::Bad
    })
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
    let loaded = config.loaded_at.map(|at| format!("{} ago, at {}", age(at, now()), local(at)));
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
    if let Some(last) = config.last_change.as_ref().filter(|last| last.version == config.version) {
        page.push_str(&changes(&last.added, &last.changed, &last.removed));
        page.push_str(&names_line("Objects", &last.objects));
    }
    page.push_str(&node_lines(config));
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

fn node_lines(config: &ConfigView) -> String {
    let mut lines = Vec::new();
    let is_running = |state| matches!(state, NodeState::Ok | NodeState::Stale);
    if config.nodes.len() > 1 {
        let running = config.nodes.iter().filter(|node| is_running(node.state)).count();
        lines.push(("Nodes", format!("{running} of {} run it", config.nodes.len())));
    }
    for node in &config.nodes {
        let name = &node.name;
        match node.state {
            NodeState::Unreachable => lines.push(("Node", format!("{name} is unreachable"))),
            // A single node's rejected file has lines of its own.
            NodeState::Stale if config.nodes.len() == 1 => {}
            _ => {
                let shown = node.problems.iter().take(MAX_NODE_PROBLEMS);
                lines.extend(shown.map(|problem| ("Node", format!("{name}: {problem}"))));
                if node.problems.len() > MAX_NODE_PROBLEMS {
                    lines.push(("Node", format!("{name} has more problems; `-o json` lists them")));
                }
            }
        }
    }
    lines.extend(config.encryption.iter().map(|encryption| match encryption.pending {
        0 => ("Encrypted", format!("everything, with the key {}", encryption.key_id)),
        pending => {
            ("Encrypted", format!("{pending} records still wait for the key {}", encryption.key_id))
        }
    }));
    lines.extend(
        config
            .conflicts
            .iter()
            .map(|conflict| ("Conflict", format!("the configuration {conflict}"))),
    );
    lines.extend(config.warnings.iter().map(|warning| ("Warning", warning.clone())));
    lines.iter().map(|(name, value)| format!("{name:10}{}\n", dash(value))).collect()
}

/// Formats a list of names in one line, or nothing if it is empty.
pub(super) fn names_line(title: &str, names: &[String]) -> String {
    let shown = dash(&names[..names.len().min(MAX_SHOWN)].join(", "));
    match names.len() {
        0 => String::new(),
        1..=MAX_SHOWN => format!("{title:10}{shown}\n"),
        count => format!("{title:10}{shown} and {} more\n", grouped((count - MAX_SHOWN) as u64)),
    }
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
pub(super) fn changes(added: &ResourceIds, changed: &ResourceIds, removed: &ResourceIds) -> String {
    let line = |(name, ids): (&str, &ResourceIds)| {
        let displayed = first_ids(ids);
        let more = ids.count().saturating_sub(displayed.len()) as u64;
        let more = if more > 0 { format!(" and {} more", grouped(more)) } else { String::new() };
        format!("{name:10}{}{more}\n", displayed.join(", "))
    };
    let kinds = [("Added", added), ("Changed", changed), ("Removed", removed)];
    kinds.into_iter().filter(|(_, ids)| ids.count() > 0).map(line).collect()
}

pub(super) fn first_ids(ids: &ResourceIds) -> Vec<&str> {
    ids.first().iter().take(MAX_SHOWN).map(model::ResourceId::as_str).collect()
}

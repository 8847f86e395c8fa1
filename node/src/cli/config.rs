//! `bellwether config`, and what other commands need of the node's configuration.

mod apply;
mod args;
mod diff;
mod init;

use std::path::{Path, PathBuf};

use model::hidden::{HIDDEN, hide_configuration};
use serde_json::{Value, json};
use sink_file::Rotated;

use super::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{items, shown, text},
    table::TableView,
    text::{age_of, grouped, now},
};
use crate::{
    config::{Config, Draft, Invalid, Origins, as_environment, expanded},
    kinds::KINDS,
};

pub(super) use apply::{apply, history, roll_back};
pub(crate) use args::ConfigCommand;
pub(super) use init::run as init;

const PATH: [&str; 3] = ["api", "v1", "config"];

/// So many ids of each kind of change are shown to people.
const SHOWN: usize = 20;

const NONE_STORED: &str =
    "nothing is configured for the whole cluster yet: `bellwether config apply FILE` does";

/// As in a cluster of several nodes.
fn is_stored_nowhere(config: &Value) -> bool {
    config["version"] == 0
}

/// Shows the version in force, over all and in every shard. Exits 1 where a shard lags, and where a newer file was
/// refused.
pub(super) async fn status(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let mut config = client.get(&PATH, &[], &Query::new()).await?.body;
    let shards = items(&config["shards"]);
    let lagging = shards.iter().filter(|shard| shard["version"] != config["version"]).count();
    if let Value::Object(map) = &mut config {
        // The document is long and not the status; `config diff` looks into it.
        map.remove("document");
    }
    let names = |config: &Value| vec![shown(&config["version"])];
    output.show(&config, names, |output| status_page(output, &config, lagging))?;
    let refused = !config["last_refusal"].is_null();
    Ok(if lagging == 0 && !refused { Verdict::Good } else { Verdict::Bad })
}

fn status_page(output: &Output, config: &Value, lagging: usize) -> String {
    if is_stored_nowhere(config) {
        return format!("{NONE_STORED}\n{}", refusal(&config["last_refusal"]));
    }
    let loaded = text(config, "loaded_at");
    let by = match config["applied_by"].as_str() {
        Some("") => ("Applied", "to the whole cluster".to_owned()),
        Some(_) => ("Applied", format!("by {}", shown(&config["applied_by"]))),
        None => ("Applied", "by nobody: it is a node's file".to_owned()),
    };
    let file = match text(config, "file") {
        "" => "the embedded quick start".to_owned(),
        _ => shown(&config["file"]),
    };
    let shards = items(&config["shards"]);
    let lines = [
        ("Version", shown(&config["version"])),
        ("Digest", shown(&config["digest"])),
        ("File", file),
        by,
        ("Loaded", format!("{} ago, at {}", age_of(loaded, now()), shown(&config["loaded_at"]))),
        ("Shards", format!("{} of {} have it", shards.len() - lagging, shards.len())),
    ];
    let mut page: String =
        lines.iter().map(|(name, value)| format!("{name:10}{value}\n")).collect();
    page.push_str(&changes(&config["last_change"]));
    page.push_str(&refusal(&config["last_refusal"]));
    if lagging > 0 {
        let mut table = TableView::new(&["SHARD", "VERSION"]);
        for shard in shards.iter().filter(|shard| shard["version"] != config["version"]) {
            table.row([&shown(&shard["shard"]), &shown(&shard["version"])]);
        }
        page.push_str(&output.table(&table));
    }
    page
}

/// Why the last load was refused, a line for each problem.
fn refusal(last: &Value) -> String {
    if last.is_null() {
        return String::new();
    }
    let age = age_of(text(last, "at"), now());
    let problems = items(&last["problems"]);
    let lines: String =
        problems.iter().take(SHOWN).map(|problem| format!("  {}\n", shown(problem))).collect();
    format!("Refused   a newer file, {age} ago; the configuration above stays in force:\n{lines}")
}

/// What the last load has changed, a line for each kind of change that there was.
fn changes(last: &Value) -> String {
    let line = |(name, key): (&str, &str)| {
        let count = last[key]["count"].as_u64().filter(|count| *count > 0)?;
        let ids = items(&last[key]["resource_ids"]);
        let shown: Vec<String> = ids.iter().take(SHOWN).map(shown).collect();
        let more = count.saturating_sub(shown.len() as u64);
        let more = if more > 0 { format!(" and {} more", grouped(more)) } else { String::new() };
        Some(format!("{name:10}{}{more}\n", shown.join(", ")))
    };
    [("Added", "added"), ("Changed", "changed"), ("Removed", "removed")]
        .into_iter()
        .filter_map(line)
        .collect()
}

/// Compares a file with what the node runs by. Exits 1 where they differ.
pub(super) async fn diff(
    file: Option<PathBuf>,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let config = client.get(&PATH, &[], &Query::new()).await?.body;
    let is_of_the_cluster = is_stored_nowhere(&config) || !config["applied_by"].is_null();
    let running = config["file"].as_str().filter(|file| !file.is_empty() && !is_of_the_cluster);
    let file = file.or_else(|| running.map(PathBuf::from)).ok_or_else(|| {
        CliError::Failed("name a file to compare with the configuration in force".into())
    })?;
    let local = if is_of_the_cluster { draft(&file)? } else { load(&file, &config)? };
    let (mut node, mut own) = (config["document"].clone(), local.document.clone());
    [&mut node, &mut own].into_iter().for_each(|document| hide_configuration(document, KINDS));
    let differences = diff::compare(&node, &own);
    // What is not shown cannot be compared; the digests are those of all there is.
    let may_differ =
        differences.is_empty() && own != local.document && config["digest"] != local.digest;
    let value = json!({"file": file.display().to_string(), "version": config["version"], "differences": differences});
    if may_differ {
        note(&format!(
            "{} may differ from the configuration in force in values that are not shown: `secrets`, and `{HIDDEN}`",
            file.display()
        ));
    } else if differences.is_empty() {
        note(&format!("{} is the configuration in force", file.display()));
    }
    let names = |_: &Value| differences.iter().map(|difference| difference.path.clone()).collect();
    output.show(&value, names, |output| {
        differences.iter().map(|difference| difference.line(output)).collect()
    })?;
    Ok(if differences.is_empty() && !may_differ { Verdict::Good } else { Verdict::Bad })
}

/// A file as it is compared.
struct Local {
    document: Value,
    digest: String,
}

/// What `config apply` would make of it.
fn draft(file: &Path) -> Result<Local, CliError> {
    let draft = Draft::read(&[file.to_owned()], apply::standard_input);
    let (document, digest) =
        draft.map_err(|invalid| unsound(file, &invalid))?.whole(crate::kinds::KINDS);
    Ok(Local { document, digest })
}

fn unsound(file: &Path, why: &Invalid) -> CliError {
    CliError::Failed(format!("{} is not valid:\n{why}", file.display()).trim_end().to_owned())
}

/// With what the node has from its environment and its command line, and without this shell's environment.
fn load(file: &Path, running: &Value) -> Result<Local, CliError> {
    let keys: Vec<String> = items(&running["overridden"]).iter().map(shown).collect();
    let environment = as_environment(&keys, &running["document"]);
    let origins = Origins { file: Some(file.to_owned()), environment, ..Origins::default() };
    let Config { document, digest, .. } =
        Config::load(&origins).map_err(|invalid| unsound(file, &invalid))?;
    Ok(Local { document, digest })
}

/// The files of the node's file sink, rotated ones included.
pub(super) async fn event_files(client: &Client) -> Result<Vec<PathBuf>, CliError> {
    let config = client.get(&PATH, &[], &Query::new()).await?.body;
    if is_stored_nowhere(&config) {
        return Err(CliError::Failed(
            "the node is one of several, each of which writes its own file; name the files: \
             bellwether events verify n1/events*.jsonl n2/events*.jsonl"
                .to_owned(),
        ));
    }
    let sinks = items(&config["document"]["sinks"]);
    let written = sinks.iter().find_map(|sink| sink["file"]["path"].as_str()).ok_or_else(|| {
        CliError::Failed("the node has no file sink; name the files to verify".to_owned())
    })?;
    // Paths in a configuration file start at its directory.
    let base = config["file"].as_str().map(Path::new).and_then(Path::parent);
    let path = base.unwrap_or(Path::new("")).join(expanded(written));
    let files = with_rotated(&path);
    if files.is_empty() {
        let path = path.display();
        return Err(CliError::Failed(format!(
            "the node writes its events to {path}, which does not exist here; run this where the node was started, or name the files"
        )));
    }
    Ok(files)
}

/// The files that were rotated away, and the one that is written to.
fn with_rotated(path: &Path) -> Vec<PathBuf> {
    let rotated = Rotated::beside(path).unwrap_or_default();
    let own = path.exists().then(|| path.to_owned());
    rotated.iter().map(Rotated::path).chain(own).collect()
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

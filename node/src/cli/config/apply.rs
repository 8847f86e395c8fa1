//! `bellwether config apply`, `history` and `rollback`: one configuration for the whole cluster.

use std::io::Read;

use reqwest::Method;
use serde_json::Value;

use super::{
    PATH, SHOWN,
    args::{ApplyArgs, HowToApply},
    changes,
};
use crate::{
    cli::{
        client::{Client, Query},
        error::{CliError, Verdict},
        output::{Output, note},
        rows::{items, shown, text},
        table::TableView,
        text::{age_of, grouped, now},
    },
    config::Draft,
};

/// The longest standard input, in bytes: the longest configuration.
const LONGEST: u64 = 64 << 20;

/// Applies files.
pub(crate) async fn apply(
    args: &ApplyArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let invalid =
        |why| CliError::Failed(format!("nothing was changed:\n{why}").trim_end().to_owned());
    let draft = Draft::read(&args.files, standard_input).map_err(invalid)?;
    let mut query = as_query(args.how);
    let names: Vec<String> = args.files.iter().map(|file| file.display().to_string()).collect();
    let names: String = names.join(", ").chars().take(100).collect();
    query.push(("file", names));
    let answer = client.apply(Method::PUT, (&PATH, &[]), &query, draft.document()).await.map_err(
        |error| match error {
            // The node has no lines.
            CliError::Refused(refusal)
                if refusal.faults.iter().any(|fault| !fault.pointer.starts_with('?')) =>
            {
                invalid(draft.locate(refusal.faults))
            }
            other => other,
        },
    )?;
    told(&answer.body, output)
}

pub(super) fn standard_input() -> std::io::Result<String> {
    let mut text = String::new();
    std::io::stdin().take(LONGEST).read_to_string(&mut text)?;
    Ok(text)
}

fn as_query(how: HowToApply) -> Query {
    let HowToApply { dry_run, allow_removals, replace_file, if_version } = how;
    let flags =
        [("dry_run", dry_run), ("allow_removals", allow_removals), ("replace_file", replace_file)];
    let flags =
        flags.into_iter().filter(|(_, set)| *set).map(|(name, _)| (name, "true".to_owned()));
    flags.chain(if_version.map(|version| ("if_version", version.to_string()))).collect()
}

/// What has changed, or would.
fn told(applied: &Value, output: &Output) -> Result<Verdict, CliError> {
    output.show(
        applied,
        |applied| vec![shown(&applied["version"])],
        |_| {
            let unchanged = applied["unchanged"].as_u64().unwrap_or_default();
            let mut page = changes(applied);
            if unchanged > 0 {
                page.push_str(&format!("{:10}{}\n", "Unchanged", grouped(unchanged)));
            }
            page
        },
    )?;
    let skipped = items(&applied["skipped"]["resource_ids"]);
    if !skipped.is_empty() {
        let ids: Vec<String> = skipped.iter().take(SHOWN).map(shown).collect();
        let count = &applied["skipped"]["count"];
        note(&format!(
            "{count} stay as they are, because somebody else has declared them: {}",
            ids.join(", ")
        ));
    }
    let version = &applied["version"];
    if applied["dry_run"] == true {
        note(&format!("nothing was changed; version {version} is in force"));
    } else {
        note(&format!("version {version} is in force in every shard"));
    }
    Ok(Verdict::Good)
}

/// Lists the versions that are kept.
pub(crate) async fn history(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let kept = client.get(&PATH, &["history"], &Query::new()).await?.body;
    let names = |kept: &Value| items(kept).iter().map(|one| shown(&one["version"])).collect();
    output.show(&kept, names, |output| {
        let mut table = TableView::new(&["VERSION", "AGE", "BY", "FROM"]);
        for one in items(&kept) {
            let by = match &one["applied_by"] {
                Value::Null => "a node's file".to_owned(),
                by if by == "" => "-".to_owned(),
                by => shown(by),
            };
            table.row([
                &shown(&one["version"]),
                &age_of(text(one, "loaded_at"), now()),
                &by,
                &shown(&one["file"]),
            ]);
        }
        output.table(&table)
    })?;
    if items(&kept).is_empty() {
        note("nothing was applied yet");
    }
    Ok(Verdict::Good)
}

/// Applies a former version again.
pub(crate) async fn roll_back(
    version: Option<u64>,
    how: HowToApply,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let mut query = as_query(how);
    query.extend(version.map(|version| ("version", version.to_string())));
    let path = (&PATH[..], &["rollback"][..]);
    told(&client.apply(Method::POST, path, &query, &Value::Null).await?.body, output)
}

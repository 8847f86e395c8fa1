//! `bellwether report causes`: recorded changes, likely causes and similar incidents.

use std::cmp::Reverse;

use api_types::causes::{CausesView, RecordedChangeView};
use clap::{ArgGroup, Args};
use model::{Millis, ResourceId, WallTime};
use serde_json::Value;

use crate::{
    client::{Client, Query, query_of},
    error::{CliError, Verdict},
    output::Output,
    rows::{decode, names, or_dash},
    short_names,
    short_names::display,
    table::TableView,
    text::{age, age_of, counted, now, printable},
    time,
    time::local,
};

const CAUSES: [&str; 4] = ["api", "v1", "analysis", "causes"];
/// Kinds of change that are left out of a long list, the last one first.
const FREQUENT_KINDS: [&str; 3] = ["restart", "health", "declaration"];

/// `bellwether report causes`.
#[derive(Debug, Args)]
#[command(
    group(ArgGroup::new("period").required(true)),
    after_help = "Examples:\n  bellwether report causes 12                          an incident, as listed by `bellwether incident list`\n  bellwether report causes --since 1h                  everything in the last hour\n  bellwether report causes --since 1h --resource shop  one resource and its dependencies\n  bellwether report causes --from \"2027-01-31 22:00\" --to \"2027-01-31 22:30\""
)]
pub struct CausesArgs {
    /// Incident number
    #[arg(group = "period", conflicts_with_all = ["to", "resource"], value_parser = clap::value_parser!(u64).range(1..))]
    incident: Option<u64>,
    /// Examine this duration up to now, at most 7d
    #[arg(long, group = "period", conflicts_with = "to", value_name = "SPAN")]
    since: Option<Millis>,
    /// Start of the time range, in local time or RFC 3339
    #[arg(long, group = "period", value_name = "TIME", value_parser = time::parse)]
    from: Option<WallTime>,
    /// End of the time range [default: now]
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    to: Option<WallTime>,
    /// The resource with the symptom
    #[arg(long, value_name = "ID")]
    resource: Option<ResourceId>,
    /// Maximum number of changes to list in each table
    #[arg(long, default_value_t = 8, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=50))]
    limit: u8,
}

/// Shows the changes before an incident or in a time range, and the likely causes.
pub async fn run(
    mut args: CausesArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    short_names::resolve(args.resource.as_mut_slice(), client).await?;
    let json = client.get(&CAUSES, &[], &query(&args, now())).await?.body;
    let causes: CausesView = decode(&json)?;
    let suspects = |_: &Value| names(&causes.suspects, |one| &one.resource_id);
    output.show(&json, suspects, |output| render(&causes, args.limit.into(), output))?;
    Ok(Verdict::Good)
}

fn query(args: &CausesArgs, now: WallTime) -> Query {
    // With both ends, a range of exactly seven days does not grow while the request is under way.
    let (from, to) =
        args.since.map_or((args.from, args.to), |span| (Some(now.minus(span)), Some(now)));
    query_of([
        ("incident", args.incident.map(|id| id.to_string())),
        ("from", from.map(|time| time.to_string())),
        ("to", to.map(|time| time.to_string())),
        ("resource_id", args.resource.as_ref().map(ToString::to_string)),
    ])
}

fn render(causes: &CausesView, limit: usize, output: &Output) -> String {
    let incident = causes.incident.map(|id| format!("Incident {id}"));
    let resources: Vec<&str> =
        causes.resources.iter().map(|id| display(&causes.names, id)).collect();
    let resources = Some(resources.join(", ")).filter(|ids| !ids.is_empty());
    let period = format!("{} to {}", local(&causes.from), local(&causes.to));
    let heading: Vec<String> = [incident, resources, Some(period)].into_iter().flatten().collect();
    let [related, others] = [true, false].map(|related| select(causes, related, limit));
    let parts = [
        printable(&heading.join(", ")) + "\n",
        changes("Related changes", &related, causes, output),
        changes(
            if causes.resources.is_empty() { "Changes" } else { "Other changes" },
            &others,
            causes,
            output,
        ),
        omitted(causes, related.len() + others.len()),
        suspects(causes),
        similar(causes, output),
        causes.notes.iter().map(|note| printable(note) + "\n").collect(),
    ];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}

/// Returns up to `limit` changes, newest first, so that the suspects stay on the screen. Rollouts and other deliberate
/// changes are preferred to the kinds that come in large numbers.
fn select(causes: &CausesView, related: bool, limit: usize) -> Vec<&RecordedChangeView> {
    let mut all: Vec<_> = causes.changes.iter().filter(|one| one.related == related).collect();
    all.sort_by_key(|one| {
        (!one.is_likely_cause, FREQUENT_KINDS.iter().position(|kind| *kind == one.kind))
    });
    all.truncate(limit);
    all.sort_by_key(|one| Reverse(WallTime::parse_rfc3339(&one.at)));
    all
}

fn changes(
    title: &str,
    changes: &[&RecordedChangeView],
    causes: &CausesView,
    output: &Output,
) -> String {
    let mut table = TableView::new(&["TIME", "AGE", "KIND", "RESOURCE", "CHANGE"]);
    for one in changes {
        let age = age_of(&one.at, now());
        let name = or_dash(one.resource_id.as_ref().map(|id| display(&causes.names, id)));
        // The mark comes first, because a narrow terminal cuts the end off.
        let mark = if one.is_likely_cause { "likely cause: " } else { "" };
        table.row([&local(&one.at), &age, &one.kind, &name, &format!("{mark}{}", one.summary)]);
    }
    if changes.is_empty() { String::new() } else { format!("{title}\n{}", output.table(&table)) }
}

fn omitted(causes: &CausesView, shown: usize) -> String {
    let advice =
        if shown < causes.changes.len() { "raise --limit" } else { "use a shorter time range" };
    match causes.total_changes.saturating_sub(shown) {
        0 => String::new(),
        count => format!("Not shown: {}; {advice}.\n", counted(count, "more change")),
    }
}

/// Lists the suspects as sentences, because a table would cut their evidence off.
fn suspects(causes: &CausesView) -> String {
    let lines = causes.suspects.iter().zip(1..).map(|(one, rank): (_, usize)| {
        let [id, since, summary] =
            [display(&causes.names, &one.resource_id), &local(&one.since), &one.summary]
                .map(printable);
        let ago = printable(&age_of(&one.since, now()));
        format!("{rank}. {id}, since {since} ({ago} ago)\n   {summary}\n")
    });
    if causes.suspects.is_empty() {
        String::new()
    } else {
        format!("Suspects\n{}", lines.collect::<String>())
    }
}

fn similar(causes: &CausesView, output: &Output) -> String {
    let mut table = TableView::new(&["INCIDENT", "STARTED", "LASTED", "SIMILARITY", "TITLE"]);
    for one in &causes.similar {
        let lasted = |seconds: u64| {
            age(WallTime(0), WallTime(0).plus(Millis(seconds.saturating_mul(1_000))))
        };
        let lasted = one.duration_seconds.map_or("still open".to_owned(), lasted);
        table.row([&one.id.to_string(), &local(&one.started_at), &lasted, &one.reason, &one.title]);
    }
    if causes.similar.is_empty() {
        String::new()
    } else {
        format!("Similar incidents\n{}", output.table(&table))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{args::Format, rows::fixture};

    #[test]
    fn the_likely_cause_is_marked_and_survives_the_limit() {
        let at = "2027-01-01T00:00:00Z";
        let change = |summary: &str, is_likely_cause: bool| {
            json!({"at": at, "kind": "rollout", "resource_id": null, "summary": summary, "related": true,
                "is_likely_cause": is_likely_cause})
        };
        let causes = json!({"incident": 1, "from": at, "to": at, "resources": [], "total_changes": 2,
            "changes": [change("v3", false), change("v2", true)], "suspects": [], "similar": [], "notes": []});
        let output = Output { format: Format::Table, colour: false, width: None };
        let page = render(&fixture(&causes), 1, &output);
        assert!(page.contains("likely cause: v2") && !page.contains("v3"), "{page}");
    }
}

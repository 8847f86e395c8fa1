//! `bellwether report recommend`: lists signs of coming failure, better requests and sizes, and waste.

use std::collections::{BTreeMap, BTreeSet};

use anstyle::{AnsiColor, Style};
use api_types::recommendations::{
    AppliedSavingView, RecommendationListView, RecommendationView, RequestChangeView,
};
use clap::Args;
use model::{ResourceId, cost::format_money};

use crate::{
    client::{Client, Query, RESOURCES, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    short_names,
    text::{counted, printable},
};

const PATH: [&str; 4] = ["api", "v1", "analysis", "recommendations"];
const MAX_LIMIT: u64 = 5_000;

/// `bellwether report recommend`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  bellwether report recommend\n  bellwether report recommend --kind failure\n  bellwether report recommend shop --patch              print the kubectl command for one workload\n  bellwether report recommend --namespace web --patch"
)]
pub struct RecommendArgs {
    /// Only this resource
    id: Option<ResourceId>,
    /// Only these kinds, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = ["failure", "requests", "size", "waste"])]
    kind: Vec<String>,
    /// Only this Kubernetes cluster
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// Only this namespace
    #[arg(short, long, value_name = "NAME")]
    namespace: Option<String>,
    /// Maximum number of recommendations [default: 100, or all with --patch]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=MAX_LIMIT))]
    limit: Option<u64>,
    /// Print only the kubectl commands that apply the recommended requests
    #[arg(long, conflicts_with = "kind")]
    patch: bool,
}

/// Lists the recommendations.
pub async fn run(
    mut args: RecommendArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    short_names::resolve(args.id.as_mut_slice(), client).await?;
    let json = client.get(&PATH, &[], &args.query()).await?.body;
    let list: RecommendationListView = decode(&json)?;
    let all = &list.recommendations;
    if let Some(id) = args.id.as_ref().filter(|_| all.is_empty()) {
        // Reports a misspelled id, which must not look like a resource without problems.
        client.get(&RESOURCES, &[id.as_str()], &Query::new()).await?;
    }
    let mut text = if args.patch { commands(all)? } else { render(all, args.id.is_some(), output) };
    if let Some(applied) = &list.applied {
        if !text.is_empty() {
            text.push('\n');
        }
        text.push_str(&render_applied(applied));
    }
    output.show(
        &json,
        |_| names(all, |one| one.resource_id.as_ref().unwrap_or(&one.subject)),
        |_| text,
    )?;
    remarks(&list, args.patch).iter().for_each(|line| note(&printable(line)));
    Ok(Verdict::Good)
}

impl RecommendArgs {
    fn query(&self) -> Query {
        let kinds = if self.patch { "requests".to_owned() } else { self.kind.join(",") };
        query_of([
            ("kind", Some(kinds).filter(|kinds| !kinds.is_empty())),
            ("cluster", self.cluster.clone()),
            ("namespace", self.namespace.clone()),
            ("resource_id", self.id.as_ref().map(ToString::to_string)),
            (
                "limit",
                self.limit.or(self.patch.then_some(MAX_LIMIT)).map(|limit| limit.to_string()),
            ),
        ])
    }
}

/// Rejects workloads of several clusters, because all commands would go to kubectl's current context.
fn commands(all: &[RecommendationView]) -> Result<String, CliError> {
    let patches = || all.iter().filter(|one| one.command.is_some());
    let clusters =
        BTreeSet::from_iter(patches().map(|one| one.cluster.as_deref().unwrap_or("unnamed")));
    if clusters.len() > 1 {
        let names = Vec::from_iter(clusters).join(", ");
        return Err(CliError::Failed(format!(
            "the workloads are in several clusters ({names}); choose one with --cluster"
        )));
    }
    Ok(patches().flat_map(|one| &one.command).map(|command| printable(command) + "\n").collect())
}

/// Counts the workloads without enough data in one line, unless `is_detailed`.
fn render(all: &[RecommendationView], is_detailed: bool, output: &Output) -> String {
    let (waiting, listed): (Vec<_>, Vec<_>) =
        all.iter().partition(|one| one.finding == "not_enough_data" && !is_detailed);
    let mut blocks: Vec<_> = listed.into_iter().map(|one| render_one(one, output)).collect();
    if let Some(first) = waiting.first() {
        let has_size = waiting.iter().any(|one| one.kind == "size");
        let count = counted(waiting.len(), if has_size { "resource" } else { "workload" });
        let example = printable(&first.subject);
        blocks.push(format!(
            "Not enough data for {count}, such as {example}: advice needs 24 hours of usage.\n"
        ));
    }
    blocks.join("\n")
}

fn render_one(one: &RecommendationView, output: &Output) -> String {
    let colour = (one.severity == "warning").then_some(AnsiColor::Yellow.into());
    let severity = format!("{:7}", printable(&one.severity.to_uppercase()));
    let severity = output.styled(&severity, Style::new().fg_color(colour).bold());
    let place: Vec<&str> = one.cluster.iter().chain(&one.namespace).map(String::as_str).collect();
    let place = if place.is_empty() { String::new() } else { format!(" in {}", place.join("/")) };
    let heading = printable(&format!("{}{place} - {}", one.subject, one.summary));
    let saving = savings(&one.saving_per_month);
    let lines = one.evidence.iter().cloned().chain(one.changes.iter().map(change)).chain(saving);
    let lines = lines.chain([format!("Action: {}", one.action)]);
    let lines: String = lines.map(|line| format!("         {}\n", printable(&line))).collect();
    format!("{severity}  {heading}\n{lines}")
}

fn savings(per_month: &BTreeMap<String, f64>) -> Vec<String> {
    let lines = per_month.iter().map(|(currency, amount)| {
        let label = if *amount < 0.0 { "Added cost" } else { "Saving" };
        format!("{label}: about {} {currency} per month", format_money(amount.abs()))
    });
    lines.collect()
}

fn render_applied(applied: &AppliedSavingView) -> String {
    let runs = counted(applied.runs, "run");
    let amounts = printable(&savings(&applied.saving_per_month).join(". "));
    format!("Applied by {runs}. {amounts}.\n")
}

fn change(change: &RequestChangeView) -> String {
    let RequestChangeView { container, field, current, recommended } = change;
    format!("  {container}  {field:15}  {} -> {recommended}", current.as_deref().unwrap_or("unset"))
}

fn remarks(list: &RecommendationListView, is_patch: bool) -> Vec<String> {
    let all = &list.recommendations;
    let has_patch = all.iter().any(|one| one.command.is_some());
    let remark = match (is_patch, has_patch) {
        _ if list.computed_at.is_none() => {
            Some("the first analysis of the history has not finished; retry in a few minutes")
        }
        (true, false) => Some("no workload has a patch"),
        (false, true) => Some("`bellwether report recommend --patch` prints the kubectl commands"),
        _ => all.is_empty().then_some("no recommendations"),
    };
    let rest = (list.total > all.len())
        .then(|| format!("showing {} of {}; use --limit or a filter", all.len(), list.total));
    list.warnings.iter().cloned().chain(rest).chain(remark.map(str::to_owned)).collect()
}

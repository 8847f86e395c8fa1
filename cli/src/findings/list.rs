//! `bellwether finding list`.
//!
//! Invariant: `--fail-on` succeeds only on current results.

use std::time::Duration;

use api_types::findings::{Counts, Finding, FindingList, MAX_PAGE_SIZE, Severity, State};
use clap::Args;
use model::ResourceId;
use serde_json::json;

use super::FINDINGS;
use crate::{
    args::selector,
    client::{Client, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    short_names,
    table::TableView,
    text::{age_of, now, printable},
};

const DISABLED: &str =
    "findings are disabled; set `findings: { enabled: true }` in the configuration";

/// `bellwether finding list`.
#[derive(Debug, Default, Args)]
pub struct ListArgs {
    /// Only resources with these labels
    #[arg(short = 'l', long, value_parser = selector)]
    pub(super) selector: Option<String>,
    /// Only this resource
    #[arg(long, value_name = "ID")]
    pub(super) resource: Option<ResourceId>,
    /// Only this rule
    #[arg(long)]
    pub(super) rule: Option<String>,
    /// Only these states: fail, not_assessed, excepted or pass [default: all but pass]
    #[arg(long, value_delimiter = ',')]
    pub(super) state: Vec<State>,
    /// Minimum severity: low, medium, high or critical
    #[arg(long, conflicts_with = "fail_on")]
    pub(super) severity: Option<Severity>,
    /// Exit with 1 if a rule of at least this severity fails or is not assessed
    #[arg(long, value_name = "SEVERITY")]
    pub(super) fail_on: Option<Severity>,
    /// With --fail-on, tolerate results that are not assessed, unless all are
    #[arg(long, requires = "fail_on")]
    pub(super) allow_not_assessed: bool,
}

pub(super) async fn run(
    mut args: ListArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    short_names::resolve(args.resource.as_mut_slice(), client).await?;
    let mut list = fetch(&args, client).await?;
    // Only once, because a busy cluster always has recent changes.
    if args.fail_on.is_some() && list.pending_seconds > 0 {
        note(&format!("waiting {} s until recent changes are assessed", list.pending_seconds));
        tokio::time::sleep(Duration::from_secs(list.pending_seconds)).await;
        list = fetch(&args, client).await?;
    }
    if !list.enabled {
        return Err(CliError::Failed(DISABLED.to_owned()));
    }
    show(&list, output)?;
    if let Some(severity) = args.fail_on {
        gate(&list, severity, args.allow_not_assessed).map_err(CliError::Failed)?;
    }
    Ok(Verdict::Good)
}

/// Reads all pages.
pub(super) async fn fetch(args: &ListArgs, client: &Client) -> Result<FindingList, CliError> {
    let states: Vec<_> = args.state.iter().map(|state| state.as_str()).collect();
    let mut all = FindingList::default();
    loop {
        let query = query_of([
            ("selector", args.selector.clone()),
            ("resource_id", args.resource.as_ref().map(ToString::to_string)),
            ("rule", args.rule.clone()),
            ("state", (!states.is_empty()).then(|| states.join(","))),
            ("severity", args.severity.map(|severity| severity.as_str().to_owned())),
            ("limit", Some(MAX_PAGE_SIZE.to_string())),
            ("continue", all.next.take()),
        ]);
        let mut page: FindingList = decode(&client.get(&FINDINGS, &[], &query).await?.body)?;
        let is_last = page.next.is_none() || page.items.is_empty();
        all.items.append(&mut page.items);
        all = FindingList { items: all.items, ..page };
        if is_last {
            return Ok(all);
        }
    }
}

fn show(list: &FindingList, output: &Output) -> Result<(), CliError> {
    let mut table = TableView::new(&["STATE", "SEVERITY", "RULE", "RESOURCE", "AGE", "EVIDENCE"]);
    for one in &list.items {
        let age = one.first_seen.as_ref().map_or("-".to_owned(), |since| age_of(since, now()));
        let severity = one.severity.as_str();
        table.row([
            one.state.as_str(),
            severity,
            &one.rule,
            &one.resource_id,
            &age,
            &evidence(one),
        ]);
    }
    let mut text = if list.items.is_empty() { String::new() } else { output.table(&table) + "\n" };
    for rule in list.rules.iter().filter(|rule| rule.counts.fail > 0) {
        text += &printable(&format!("To fix {}: {}", rule.id, rule.fix.trim()));
        text.push('\n');
    }
    let Counts { pass, fail, excepted, not_assessed } = list.counts;
    text += &format!(
        "{fail} failed, {not_assessed} not assessed, {excepted} excepted, {pass} passed\n"
    );
    if let Some(warning) = &list.warning {
        note(&printable(warning));
    }
    output.show(&json!(list), |_| names(&list.items, |one| &one.resource_id), |_| text.clone())
}

fn evidence(finding: &Finding) -> String {
    let mut text = finding.evidence.clone();
    if !finding.subject.is_empty() {
        text = format!("{}: {text}", finding.subject);
    }
    if let Some(reason) = &finding.stale {
        text = format!("(stale: {reason}) {text}");
    }
    if let Some(exception) = &finding.exception {
        text += &format!(" (excepted by {}: {})", exception.owner, exception.reason);
    }
    text
}

/// Returns the reason that a pipeline must stop, if there is one.
fn gate(list: &FindingList, severity: Severity, allow_not_assessed: bool) -> Result<(), String> {
    let mut counts = Counts::default();
    for rule in list.rules.iter().filter(|rule| rule.severity >= severity) {
        counts += rule.counts;
    }
    let level = format!("of severity {} or above", severity.as_str());
    let assessed = |counts: Counts| counts.pass + counts.fail + counts.excepted;
    if counts.fail > 0 {
        Err(format!("failed findings {level}: {}", counts.fail))
    } else if list.warning.is_some() {
        Err("the findings may be out of date; retry, or use another node".to_owned())
    } else if assessed(list.counts) == 0 || (assessed(counts) == 0 && counts.not_assessed > 0) {
        Err(format!("nothing {level} was assessed; check the filters and the sources"))
    } else if counts.not_assessed > 0 && !allow_not_assessed {
        Err(format!(
            "results {level} that are not assessed: {}; fix the cause, or pass --allow-not-assessed",
            counts.not_assessed
        ))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use api_types::findings::FindingRule;

    use super::*;

    fn list(results: &[(Severity, State)]) -> FindingList {
        let mut list = FindingList::default();
        for &(severity, state) in results {
            let mut counts = Counts::default();
            *counts.of(state) = 1;
            list.counts += counts;
            let text = String::new;
            list.rules.push(FindingRule {
                id: text(),
                title: text(),
                severity,
                fix: text(),
                counts,
            });
        }
        list
    }

    #[test]
    fn a_pipeline_passes_only_on_current_results_without_severe_failures() {
        use Severity::{Critical, High, Low};
        use State::{Excepted, Fail, NotAssessed, Pass};
        let passes =
            |list: FindingList| [false, true].map(|allow| gate(&list, High, allow).is_ok());
        assert_eq!(passes(list(&[(High, Excepted), (Low, Fail), (Low, NotAssessed)])), [true; 2]);
        assert_eq!(passes(list(&[(High, Pass), (High, NotAssessed)])), [false, true]);
        assert_eq!(passes(list(&[(High, Pass), (Critical, Fail)])), [false; 2]);
        assert_eq!(passes(list(&[(Low, Pass), (High, NotAssessed)])), [false; 2]);
        assert_eq!(passes(list(&[])), [false; 2]);
        let warning = Some("no quorum".to_owned());
        assert_eq!(passes(FindingList { warning, ..list(&[(High, Pass)]) }), [false; 2]);
    }
}

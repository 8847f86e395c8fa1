//! `bellwether status`: the dashboard's overview in a terminal.
//!
//! Invariant: stale or incomplete data is never reported as "no problems".

use std::collections::BTreeMap;

use alerts::human_duration;
use api_types::mute::MuteView;
use model::{Millis, WallTime};
use serde::Deserialize;

use crate::{
    alerting::{mute, notify::warn_if_no_one_is_notified},
    client::{Client, Query},
    error::{CliError, Verdict},
    output::Output,
    rows::{dash, decode, names, or_dash},
    short_names::display,
    table::TableView,
    text::{age_of, grouped, now, printable},
};

const PATH: [&str; 4] = ["api", "v1", "dashboard", "situation"];
const STALE_AFTER: Millis = Millis::from_secs(15);
/// Maximum number of incidents that a row names.
const MAX_INCIDENTS: usize = 3;

/// The displayed part of the API's `Situation`.
#[derive(Deserialize)]
struct Situation {
    at: String,
    age_ms: u64,
    cluster: String,
    counts: BTreeMap<String, u64>,
    problems: usize,
    unowned: usize,
    alerts_known: bool,
    #[serde(default)]
    history_problems: Vec<String>,
    causes: Vec<Cause>,
    coverage: Option<f64>,
    nodes: Vec<Node>,
    #[serde(default)]
    names: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Cause {
    health_status: String,
    subject: String,
    machine: Option<String>,
    resources: u64,
    followers: u64,
    reason: String,
    since: String,
    acknowledged_by: Option<String>,
    muted: Option<MuteView>,
    notified: Vec<String>,
    incidents: Vec<u64>,
    #[serde(skip)]
    not_notified: Option<String>,
}

#[derive(Deserialize)]
struct Node {
    name: String,
    answers: Option<bool>,
}

/// Prints the summary. Exits 1 if there is a problem, also with the monitor itself.
pub async fn run(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&PATH, &[], &Query::new()).await?.body;
    let mut situation: Situation = decode(&json)?;
    for cause in situation.causes.iter_mut().filter(|cause| cause.notified.is_empty()) {
        let Some(id) = cause.incidents.first().map(u64::to_string) else { continue };
        // The summary is still useful without the reasons.
        let Ok(incident) = client.get(&["api", "v1", "incidents"], &[&id], &Query::new()).await
        else {
            break;
        };
        cause.not_notified = incident.body["not_notified"].as_str().map(str::to_owned);
    }
    output.show(
        &json,
        |_| names(&situation.causes, |cause| &cause.subject),
        |output| situation.summary(output) + &situation.cause_table(output),
    )?;
    warn_if_no_one_is_notified(client).await;
    let is_good = situation.problems == 0 && situation.warnings().is_empty();
    Ok(if is_good { Verdict::Good } else { Verdict::Bad })
}

fn reachability(nodes: &[Node]) -> String {
    if nodes.iter().any(|node| node.answers.is_none()) {
        return format!("{}, but not all have responded yet", nodes.len());
    }
    let up = nodes.iter().filter(|node| node.answers == Some(true)).count();
    format!("{up} of {} reachable", nodes.len())
}

impl Situation {
    /// Returns the problems of the monitor itself.
    fn warnings(&self) -> Vec<String> {
        let down = self.nodes.iter().filter(|node| node.answers == Some(false));
        let mut all: Vec<_> = down
            .map(|node| {
                format!("node {} is unreachable; run `bellwether cluster status`", dash(&node.name))
            })
            .collect();
        if Millis(self.age_ms) > STALE_AFTER {
            all.push(format!("this data is {} old", human_duration(Millis(self.age_ms))));
        }
        if !self.alerts_known {
            all.push("alerts are unavailable, so problems may be missing".to_owned());
        }
        for problem in &self.history_problems {
            all.push(format!("external metric store: {}", printable(problem)));
        }
        all
    }

    fn summary(&self, output: &Output) -> String {
        let warnings = self.warnings();
        let problems = match self.problems {
            0 if warnings.is_empty() => "none".to_owned(),
            0 => "none known".to_owned(),
            count => format!("{count} ({} unacknowledged)", self.unowned),
        };
        let mut lines = vec![("Cluster", dash(&self.cluster))];
        if self.nodes.len() > 1 {
            lines.push(("Nodes", reachability(&self.nodes)));
        }
        lines.push(("Resources", self.resource_counts(output)));
        if let Some(coverage) = self.coverage {
            // Round down, so that only complete coverage is 100 %.
            let percent = (coverage * 1_000.0).floor() / 10.0;
            lines.push((
                "Coverage",
                format!("{percent} % of scheduled checks ran in the last 5 min"),
            ));
        }
        lines.push(("Problems", problems));
        lines.extend(warnings.into_iter().map(|warning| ("Warning", warning)));
        lines.iter().map(|(name, value)| format!("{name:11}{value}\n")).collect()
    }

    fn resource_counts(&self, output: &Output) -> String {
        let part = |status: &str| {
            let count = self.counts.get(status).filter(|count| **count > 0)?;
            Some(format!("{} {}", grouped(*count), output.status(status, 0)))
        };
        let statuses = ["CRITICAL", "WARNING", "UNKNOWN", "MAINTENANCE", "HEALTHY"];
        let parts: Vec<_> = statuses.into_iter().filter_map(part).collect();
        if parts.is_empty() {
            return "none; add one with `bellwether add URL`".to_owned();
        }
        parts.join(", ")
    }

    fn cause_table(&self, output: &Output) -> String {
        if self.causes.is_empty() {
            return String::new();
        }
        let at = WallTime::parse_rfc3339(&self.at).unwrap_or_else(now);
        let mut table =
            TableView::new(&["STATUS", "CAUSE", "AGE", "INCIDENT", "RESPONSE", "REASON"]);
        for cause in &self.causes {
            let name = cause.machine.as_deref();
            table.row([
                &cause.health_status,
                &cause.title(name.unwrap_or_else(|| display(&self.names, &cause.subject))),
                &age_of(&cause.since, at),
                &cause.incident_numbers(),
                &cause.response(),
                &cause.reason,
            ]);
        }
        let more = match self.problems.saturating_sub(self.causes.len()) {
            0 => String::new(),
            count => format!("and {count} more; run `bellwether incident list --open`\n"),
        };
        let reason = |cause: &Cause| {
            let (id, reason) = (cause.incidents.first()?, cause.not_notified.as_ref()?);
            Some(format!("No one was notified of incident {id}: {}\n", printable(reason)))
        };
        let reasons: String = self.causes.iter().filter_map(reason).collect();
        format!("\n{}{more}{reasons}", output.table(&table))
    }
}

impl Cause {
    fn title(&self, name: &str) -> String {
        match self.resources.saturating_sub(1).saturating_add(self.followers) {
            0 => name.to_owned(),
            others => format!("{name} (+{})", grouped(others)),
        }
    }

    /// Outages with the same reason share a row, and each may need an acknowledgement of its own.
    fn incident_numbers(&self) -> String {
        let shown: Vec<_> = self.incidents.iter().take(MAX_INCIDENTS).map(u64::to_string).collect();
        let more = if self.incidents.len() > MAX_INCIDENTS { ",…" } else { "" };
        or_dash((!shown.is_empty()).then(|| shown.join(",") + more))
    }

    fn response(&self) -> String {
        let sent = self.notification();
        match self.muted.as_ref().filter(|muted| muted.kind != "acknowledgement") {
            Some(muted) => format!("{sent}; {}", mute::brief(muted)),
            None => sent,
        }
    }

    fn notification(&self) -> String {
        match &self.acknowledged_by {
            Some(by) => format!("acknowledged by {by}"),
            None if !self.notified.is_empty() => format!("notified {}", self.notified.join(",")),
            // Callers with a selector cannot see incidents.
            None if self.incidents.is_empty() => "-".to_owned(),
            None => "not notified".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_names_the_first_few_of_its_incidents() {
        for (incidents, shown) in [(0, "-"), (1, "1"), (3, "1,2,3"), (4, "1,2,3,…")] {
            let cause = serde_json::json!({
                "health_status": "CRITICAL", "subject": "a", "resources": 4, "followers": 0, "reason": "",
                "since": "", "notified": [], "incidents": (1..=incidents).collect::<Vec<u64>>(),
            });
            assert_eq!(decode::<Cause>(&cause).unwrap().incident_numbers(), shown);
        }
    }

    #[test]
    fn nodes_are_neither_up_nor_down_until_the_survey_ends() {
        let node = |answers| Node { name: String::new(), answers };
        assert_eq!(reachability(&[None, None].map(node)), "2, but not all have responded yet");
        assert_eq!(reachability(&[Some(true), Some(false)].map(node)), "1 of 2 reachable");
    }
}

//! Formats actions and their runs.
//!
//! Invariant: text from a target is sanitised and indented, so that it cannot pass for the report of another run.

use api_types::actions::{ActionRunView, ActionStopView, ActionView};

use crate::{
    rows::or_dash,
    table::TableView,
    text::{age, ellipsize, now, printable, sanitize_output},
    time::local,
};

/// The maximum length of a result in a table. An error may contain a command's complete output.
const MAX_SUMMARY_CHARS: usize = 200;

pub(super) fn actions(all: &[ActionView]) -> TableView {
    let mut table = TableView::new(&[
        "NAME",
        "KIND",
        "MODE",
        "TRIGGER",
        "TARGETS",
        "COOLDOWN",
        "MAX/HOUR",
        "DESCRIPTION",
    ]);
    for action in all {
        table.row([
            &action.name,
            &action.kind,
            &action.mode,
            &action.trigger,
            &or_dash(action.needs_target.then_some(action.targets)),
            &action.cooldown,
            &action.max_per_hour.to_string(),
            &action.description,
        ]);
    }
    table
}

pub(super) fn stopped(ActionStopView { by, at, comment }: &ActionStopView) -> String {
    let reason = if comment.is_empty() { String::new() } else { format!(" ({comment})") };
    printable(&format!(
        "all actions were stopped by {by} at {}{reason}; see `bellwether action resume`",
        local(at)
    ))
}

pub(super) fn runs(all: &[ActionRunView]) -> TableView {
    let mut table =
        TableView::new(&["RUN", "ACTION", "RESOURCE", "STATE", "AGE", "BY", "PLAN OR RESULT"]);
    for run in all {
        let shows_plan =
            run.detail.is_empty() || matches!(&*run.state, "awaiting_approval" | "dry_run");
        let summary = run.plan.as_ref().filter(|_| shows_plan).unwrap_or(&run.detail);
        table.row([
            &run.id.to_string(),
            &run.action,
            &or_dash(run.resource.as_ref()),
            &run.state,
            &age(run.requested_at, now()),
            &run.requested_by,
            &ellipsize(summary, MAX_SUMMARY_CHARS),
        ]);
    }
    table
}

pub(super) fn ids<'a>(all: impl IntoIterator<Item = &'a ActionRunView>) -> Vec<String> {
    all.into_iter().map(|run| run.id.to_string()).collect()
}

pub(super) fn headline(run: &ActionRunView) -> String {
    let target = run.resource.as_ref().map(|id| format!(" on {id}")).unwrap_or_default();
    printable(&format!("Run {}, {}{target}: {}", run.id, run.action, run.state.replace('_', " ")))
}

/// Formats runs with their plans, results and complete output.
pub(super) fn details(all: &[ActionRunView]) -> String {
    all.iter().map(describe).collect::<Vec<_>>().join("\n")
}

fn describe(run: &ActionRunView) -> String {
    let requested = format!("{} by {}", local(run.requested_at), run.requested_by);
    let incident = run.incident.map(|number| number.to_string());
    let [expires, started, finished] =
        [run.expires_at, run.started_at, run.finished_at].map(|time| time.map(local));
    // The detail often repeats the plan or the output.
    let is_repeated = run.plan.as_ref() == Some(&run.detail)
        || model::outcome::sanitize(&run.output) == run.detail;
    let facts = [
        ("Requested:", Some(&requested)),
        ("Comment:", Some(&run.comment)),
        ("Incident:", incident.as_ref()),
        ("Plan:", run.plan.as_ref()),
        ("Expires:", expires.as_ref()),
        ("Approved by:", run.approved_by.as_ref()),
        ("Started:", started.as_ref()),
        ("Finished:", finished.as_ref()),
        ("Result:", (!is_repeated).then_some(&run.detail)),
        ("Output:", Some(&run.output)),
    ];
    let mut text = headline(run) + "\n";
    for (mut label, value) in facts {
        for line in value.into_iter().flat_map(|value| value.lines()) {
            text.push_str(&format!("  {label:13}{}\n", sanitize_output(line, false)));
            label = "";
        }
    }
    text
}

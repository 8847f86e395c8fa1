//! Formats the results of re-evaluating transitions.

use serde_json::Value;

use super::compare::Outcome;
use crate::{
    rows::{format_scalar, items, text},
    table::TableView,
    text::{counted, ellipsize, grouped, printable},
};

/// The maximum width of the original reason on a terminal.
const MAX_REASON_WIDTH: usize = 40;

/// The number of transitions by outcome.
#[derive(Debug, Default)]
pub(super) struct ReplaySummary {
    /// The number of resources examined.
    pub(super) resources: usize,
    transitions: u64,
    differ: u64,
    earlier: u64,
    unreadable: u64,
}

impl ReplaySummary {
    pub(super) fn count(&mut self, outcome: &Outcome) {
        self.transitions += 1;
        match outcome {
            Outcome::Same => {}
            Outcome::Differs(_) => self.differ += 1,
            Outcome::Earlier => self.earlier += 1,
            Outcome::Unreadable => self.unreadable += 1,
        }
    }

    /// Formats the summary as one line.
    pub(super) fn line(&self) -> String {
        let transitions = counted(usize::try_from(self.transitions).unwrap_or(0), "transition");
        let of = format!("of {transitions} of {}", counted(self.resources, "resource"));
        let (skipped, why) = (self.earlier + self.unreadable, self.skip_reasons());
        if skipped > 0 && skipped == self.transitions {
            return format!("none {of} can be re-evaluated: {why}");
        }
        let differ = if self.differ == 0 { "none".to_owned() } else { grouped(self.differ) };
        if skipped == 0 {
            return format!("{differ} {of} would differ");
        }
        let skipped = grouped(skipped);
        format!("{differ} {of} would differ; {skipped} cannot be re-evaluated: {why}")
    }

    /// Lists the reasons why transitions could not be re-evaluated.
    fn skip_reasons(&self) -> String {
        let reasons = [
            (self.earlier, "evaluated with an earlier declaration, whose policy is not stored"),
            (self.unreadable, "stored without inputs that this version can read"),
        ];
        let parts = reasons.into_iter().filter(|(count, _)| *count > 0);
        let parts = parts.map(|(count, why)| format!("{} {} {why}", grouped(count), were(count)));
        parts.collect::<Vec<_>>().join(", ")
    }
}

fn were(count: u64) -> &'static str {
    if count == 1 { "was" } else { "were" }
}

/// Formats the error for a transition that the current policy does not reproduce.
pub(super) fn mismatch_error(difference: &Value) -> String {
    let message = |key: &str| {
        let decision = &difference[key];
        format!(
            "{} ({})",
            format_scalar(&decision["health_status"]),
            format_scalar(&decision["reason"])
        )
    };
    format!(
        "error: event {} of {} at {} was evaluated as {}, and now as {}: the same inputs must give the same \
         result; please report this bug",
        format_scalar(&difference["sequence"]),
        printable(text(difference, "resource_id")),
        printable(text(difference, "time")),
        message("decided"),
        message("would_be")
    )
}

/// Builds a table with one row per transition. On a terminal, the first reason is truncated so that both fit.
pub(super) fn table(differing: &Value, is_terminal: bool) -> TableView {
    let headings = ["TIME", "RESOURCE", "BEFORE", "DECIDED", "WOULD BE", "REASON", "NEW REASON"];
    let mut table = TableView::new(&headings);
    let max_width = if is_terminal { MAX_REASON_WIDTH } else { usize::MAX };
    for one in items(differing) {
        let (decided, would_be) = (&one["decided"], &one["would_be"]);
        table.row([
            text(one, "time"),
            text(one, "resource_id"),
            &format_scalar(&one["previous_status"]),
            text(decided, "health_status"),
            text(would_be, "health_status"),
            &ellipsize(&format_scalar(&decided["reason"]), max_width),
            &format_scalar(&would_be["reason"]),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_summary_counts_everything_once() {
        let mut replay_summary = ReplaySummary { resources: 2, ..ReplaySummary::default() };
        assert_eq!(replay_summary.line(), "none of 0 transitions of 2 resources would differ");
        for outcome in [Outcome::Same, Outcome::Same, Outcome::Differs(Value::Null)] {
            replay_summary.count(&outcome);
        }
        assert_eq!(replay_summary.line(), "1 of 3 transitions of 2 resources would differ");
        for outcome in [Outcome::Earlier, Outcome::Earlier, Outcome::Unreadable] {
            replay_summary.count(&outcome);
        }
        assert_eq!(
            replay_summary.line(),
            "1 of 6 transitions of 2 resources would differ; 3 cannot be re-evaluated: 2 were evaluated with an \
             earlier declaration, whose policy is not stored, 1 was stored without inputs that this version can \
             read"
        );
    }

    #[test]
    fn skipped_transitions_are_not_reported_as_unchanged() {
        let mut replay_summary = ReplaySummary { resources: 1, ..ReplaySummary::default() };
        replay_summary.count(&Outcome::Earlier);
        assert_eq!(
            replay_summary.line(),
            "none of 1 transition of 1 resource can be re-evaluated: 1 was evaluated with an earlier \
             declaration, whose policy is not stored"
        );
    }

    #[test]
    fn a_difference_is_a_line_with_both_decisions() {
        let one = json!({"time": "2026-11-21T10:00:00.000Z", "resource_id": "host:a",
            "sequence": "2", "previous_status": "HEALTHY",
            "decided": {"health_status": "WARNING", "reason": "cpu 91.2 above 85"},
            "would_be": {"health_status": "HEALTHY", "reason": ""}});
        let text = table(&json!([one]), false).render(false, None);
        let line = text.lines().nth(1).unwrap();
        assert!(line.starts_with("2026-11-21T10:00:00.000Z  host:a    HEALTHY  WARNING"), "{text}");
        assert!(line.ends_with("HEALTHY   cpu 91.2 above 85  -"), "{text}");
        assert_eq!(
            mismatch_error(&one),
            "error: event 2 of host:a at 2026-11-21T10:00:00.000Z was evaluated as WARNING (cpu 91.2 above 85), \
             and now as HEALTHY (-): the same inputs must give the same result; please report this bug"
        );
    }
}

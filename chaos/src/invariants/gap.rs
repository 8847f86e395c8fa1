//! **G**: as measured at the target, two checks of a resource are at most its interval plus a bound apart. Resources
//! that the fault affects directly are exempt; the point is that the others are not. The allowed gap is extended by any
//! time in which the harness was not running (so no target could respond), and by the duration of any fault that has no
//! bound.

use crate::history::{History, Moment};

pub(super) fn violations(history: &History) -> Vec<String> {
    let mut problems = Vec::new();
    for target in history.targets.iter().filter(|target| !target.hit) {
        let Some(first) = target.probes.first() else {
            problems.push(format!("{} was never checked", target.id));
            continue;
        };
        let mut before = first.0;
        // The final inspection closes the last gap.
        for at in target.probes.iter().map(|(at, _)| *at).chain([history.state.settled]) {
            problems.extend(violation(history, &target.id, before, at));
            before = at;
        }
    }
    problems
}

fn violation(history: &History, id: &str, before: Moment, at: Moment) -> Option<String> {
    let (gap, max_gap) = (at.saturating_sub(before), history.bounds.interval + history.bounds.gap);
    if gap <= max_gap {
        return None;
    }
    let lags = history.lags.iter().map(|lag| (lag.from, lag.until));
    let lagged = overlap(lags, before, at);
    let unbounded = history.unbounded.iter().map(|span| (span.from, span.until));
    let exempt = overlap(unbounded, before, at);
    (gap > max_gap + lagged + exempt).then(|| {
        format!(
            "{id}: no check for {gap} ms starting at {before} ms; the harness lagged for {lagged} ms, and {exempt} \
             ms had no bound"
        )
    })
}

/// Returns the total overlap of `spans` with the range from `begin` to `end`.
fn overlap(spans: impl Iterator<Item = (Moment, Moment)>, begin: Moment, end: Moment) -> u64 {
    spans.map(|(from, until)| until.min(end).saturating_sub(from.max(begin))).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::{Lag, Unbounded},
        invariants::fixture::valid_history,
    };

    #[test]
    fn skipped_check_is_detected() {
        let mut history = valid_history();
        assert!(violations(&history).is_empty());
        history.targets[0].probes.remove(1);
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn gap_during_a_harness_stall_is_not_a_violation() {
        let mut history = valid_history();
        history.targets[0].probes.remove(1);
        for (from, until, count) in [(1_000, 1_400, 1), (1_500, 2_100, 0), (4_000, 9_000, 1)] {
            history.lags = vec![Lag { from, until }];
            assert_eq!(violations(&history).len(), count, "{from} {until}");
        }
    }

    #[test]
    fn unbounded_fault_extends_the_allowed_gap() {
        let mut history = valid_history();
        history.targets[0].probes.remove(1);
        for (from, until, count) in [(1_000, 1_400, 1), (1_500, 2_100, 0), (4_000, 9_000, 1)] {
            history.unbounded = vec![Unbounded { from, until }];
            assert_eq!(violations(&history).len(), count, "{from} {until}");
        }
    }

    #[test]
    fn target_that_is_no_longer_checked_is_detected() {
        let mut history = valid_history();
        history.targets[0].probes.truncate(1);
        history.targets[1].probes.clear();
        assert_eq!(violations(&history).len(), 2);
    }
}

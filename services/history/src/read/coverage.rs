//! Decides which store has which samples, and divides the steps of a query accordingly. It does no I/O.

use std::ops::Range;

use promql::{Read, Steps};
use series::{Matcher, NAME, Operator};

use super::{Times, hull};
use crate::is_local_metric;

/// The prefix of the metrics that only this cluster writes.
const OWN_PREFIX: &str = "bellwether_";
/// Nodes learn of a switch at different times, and scrapes are in flight. This is Prometheus's default scrape timeout.
const SWITCH_MARGIN: i64 = 10_000;

/// The samples that the local store has.
#[derive(Debug)]
pub(super) struct Coverage {
    /// Earlier samples may have been deleted.
    pub(super) retained_from: i64,
    /// The start of the local history. The external store may be older than this cluster.
    pub(super) recorded_from: i64,
    /// The periods in which only local metrics were stored locally, in order. The current one ends at `i64::MAX`.
    pub(super) periods: Vec<Range<i64>>,
}

/// The place of the samples that some steps read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Local,
    External,
    Both,
}

/// Consecutive steps of a query.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) steps: Steps,
    pub(super) place: Place,
}

impl Coverage {
    /// Returns the time from which the local store has every sample of a selector.
    pub(super) fn local_from(&self, matchers: &[Matcher]) -> i64 {
        if selects_only(matchers, |name| name.starts_with(OWN_PREFIX)) {
            return self.retained_from;
        }
        let from = self.retained_from.max(self.recorded_from);
        match self.periods.last().filter(|_| !selects_local_metrics(matchers)) {
            Some(period) => from.max(period.end.saturating_add(SWITCH_MARGIN)),
            None => from,
        }
    }

    /// True if all of these samples that this cluster has collected were written to the local store.
    pub(super) fn was_written_locally(&self, matchers: &[Matcher], range: &Times) -> bool {
        let overlaps =
            |period: &Range<i64>| period.start <= *range.end() && *range.start() < period.end;
        selects_local_metrics(matchers) || !self.periods.iter().any(overlaps)
    }

    /// Narrows a range to the times at which local samples may not have reached the external store.
    /// That includes a period that has ended, because its queue was then stored locally.
    pub(super) fn unsent(&self, range: &Times) -> Option<Times> {
        let current = self.periods.last().filter(|period| period.end == i64::MAX);
        let sent_from = current.map_or(i64::MAX, |period| period.start + SWITCH_MARGIN);
        (*range.start() <= sent_from).then(|| *range.start()..=sent_from.min(*range.end()))
    }

    /// Divides the steps. `only_local` returns the times at which a selector has samples that the external store lacks.
    pub(super) fn divide(
        &self,
        steps: Steps,
        reads: &[Read],
        only_local: impl Fn(&Read) -> Option<Times>,
    ) -> Vec<Part> {
        let time = |index: usize| steps.start + index as i64 * steps.step;
        let last = time(steps.count().saturating_sub(1));
        let reach = |read: &Read| steps.start - read.range.start();
        let offset = |read: &Read| last - read.range.end();
        let local_from =
            reads.iter().map(|read| self.local_from(&read.matchers).saturating_add(reach(read)));
        let local_from = local_from.max().unwrap_or(i64::MIN);
        let mixed = hull(reads.iter().filter_map(|read| {
            let times = only_local(read)?;
            Some(times.start() + offset(read)..=times.end() + reach(read))
        }));

        let mut parts: Vec<Part> = Vec::new();
        for time in (0..steps.count()).map(time) {
            let place = match &mixed {
                _ if time >= local_from => Place::Local,
                Some(mixed) if mixed.contains(&time) => Place::Both,
                _ => Place::External,
            };
            match parts.last_mut().filter(|part| part.place == place) {
                Some(part) => part.steps.end = time,
                None => {
                    parts.push(Part { steps: Steps { start: time, end: time, ..steps }, place });
                }
            }
        }
        parts
    }
}

/// True if a selector can match only [local metrics](is_local_metric).
pub(super) fn selects_local_metrics(matchers: &[Matcher]) -> bool {
    selects_only(matchers, is_local_metric)
}

/// True if `is_wanted` holds for every metric that a selector can match. It must hold for all of [`OWN_PREFIX`].
fn selects_only(matchers: &[Matcher], is_wanted: fn(&str) -> bool) -> bool {
    let is_wanted_pattern = |pattern: &str| match pattern.strip_prefix(OWN_PREFIX) {
        Some(rest) => !rest.starts_with(['?', '*', '{']),
        None => regex::escape(pattern) == pattern && is_wanted(pattern),
    };
    matchers.iter().filter(|matcher| matcher.name == NAME).any(|matcher| match matcher.operator {
        Operator::Equal => is_wanted(&matcher.value),
        Operator::Matches => matcher.value.split('|').all(is_wanted_pattern),
        Operator::NotEqual | Operator::MatchesNot => false,
    })
}

#[cfg(test)]
mod tests {
    use super::{
        Place::{Both, External, Local},
        *,
    };

    const HOUR: i64 = 3_600_000;

    /// Divides hourly steps from 0 to 100, with local samples from hour 20 on, and returns the start of each part.
    fn parts(selector: &str, offset: i64, period: Option<Range<i64>>) -> Vec<(i64, Place)> {
        let coverage = Coverage {
            retained_from: 10 * HOUR,
            recorded_from: 20 * HOUR,
            periods: Vec::from_iter(period),
        };
        let range = (-2 - offset) * HOUR + 1..=(100 - offset) * HOUR;
        let read = Read { matchers: promql::selector(selector).unwrap(), range };
        let steps = Steps { start: 0, end: 100 * HOUR, step: HOUR };
        let parts = coverage.divide(steps, &[read], |_| coverage.unsent(&(20 * HOUR..=100 * HOUR)));
        parts.iter().map(|part| (part.steps.start / HOUR, part.place)).collect()
    }

    #[test]
    fn only_steps_that_read_samples_from_before_the_switch_need_both_stores() {
        let switched = || Some(50 * HOUR..i64::MAX);
        assert_eq!(parts("m", 0, switched()), [(0, External), (20, Both), (53, External)]);
        assert_eq!(parts("m", 24, switched()), [(0, External), (44, Both), (77, External)]);
        assert_eq!(parts("up", 0, switched()), [(0, External), (20, Both), (22, Local)]);
        assert_eq!(
            parts("bellwether_resource_health", 0, switched()),
            [(0, External), (12, Local)]
        );
    }

    #[test]
    fn recent_steps_are_local_with_read_url_and_after_switching_back() {
        assert_eq!(parts("m", 0, None), [(0, External), (20, Both), (22, Local)]);
        assert_eq!(parts("m", 0, Some(0..60 * HOUR)), [(0, External), (20, Both), (63, Local)]);
    }

    #[test]
    fn a_selector_is_local_only_if_it_can_match_no_other_metric() {
        let is_local = |text| selects_local_metrics(&promql::selector(text).unwrap());
        assert!(is_local("{__name__=~'up|bellwether_resource_.+'}"));
        for text in [
            "{job='up'}",
            "{__name__=~'up.*'}",
            "{__name__=~'bellwether_a|m'}",
            "{__name__=~'bellwether_?x'}",
            "{a='b',__name__!='up'}",
        ] {
            assert!(!is_local(text), "{text}");
        }
    }
}

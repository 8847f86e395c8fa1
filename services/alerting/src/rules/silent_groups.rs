//! Counts zero lines for a group that has fallen silent while its alert for too few lines fires.
//!
//! Invariant: silence starts no alert, because hosts and pods are retired all the time.

use std::collections::{BTreeMap, BTreeSet};

use logquery::{Count, Shortage};
use model::{Millis, WallTime};
use series::Labels;

/// The time after which a silent group counts as retired.
const MAX_SILENCE: Millis = Millis::from_secs(86_400);

/// The start of each group's silence, for one rule.
#[derive(Default)]
pub(super) struct SilentGroups(BTreeMap<Labels, WallTime>);

impl SilentGroups {
    /// Returns the groups with too few lines, given all that have any, and the labels of the rule's firing alerts.
    pub(super) fn select<'a>(
        &mut self,
        shortage: &Shortage,
        mut counts: Vec<Count>,
        firing: impl Iterator<Item = &'a alerts::Labels>,
        now: WallTime,
    ) -> Vec<Count> {
        let group_of = |alert: &alerts::Labels| {
            let pairs = shortage.by.iter().filter_map(|name| alert.get_key_value(name));
            Labels::of(pairs.map(|(name, value)| (name.as_str(), value.as_str())))
        };
        let counted: BTreeSet<_> = counts.iter().map(|count| count.labels.clone()).collect();
        let silent = firing.map(group_of).filter(|group| !counted.contains(group));
        let previous = std::mem::take(&mut self.0);
        for group in silent {
            let since = previous.get(&group).copied().unwrap_or(now);
            self.0.insert(group, since);
        }
        let recent = self.0.iter().filter(|(_, since)| now.since(**since) < MAX_SILENCE);
        counts.retain(|count| count.value < shortage.enough);
        counts.extend(recent.map(|(group, _)| Count { labels: group.clone(), value: 0.0 }));
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(host: &str, value: f64) -> Count {
        Count { labels: Labels::of([("host", host)]), value }
    }

    #[test]
    fn a_firing_group_recovers_by_enough_lines_but_not_by_silence_within_a_day() {
        let shortage = Shortage { query: String::new(), by: vec!["host".to_owned()], enough: 10.0 };
        let firing = ["a", "b"].map(|host| alerts::labels([("host", host), ("severity", "page")]));
        let mut groups = SilentGroups::default();
        let mut select = |now| {
            groups.select(&shortage, vec![count("b", 10.0), count("c", 9.0)], firing.iter(), now)
        };
        assert_eq!(select(WallTime(0)), [count("c", 9.0), count("a", 0.0)]);
        assert_eq!(select(WallTime(0).plus(MAX_SILENCE)), [count("c", 9.0)]);
    }
}

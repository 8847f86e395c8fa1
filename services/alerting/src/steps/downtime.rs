//! The step that tells the dispatcher which alerts the pauses and maintenance windows cover.

use std::{cell::LazyCell, collections::BTreeMap, sync::Arc};

use alerts::{Dispatcher, Now, Windows};
use model::Millis;

use super::{Replica, machines_of};
use crate::Settings;

/// Time for the first check or scrape after a window.
const MIN_GRACE: Millis = Millis::from_secs(15);
/// The part of a rule's range that counts. A rule with a longer one may notify of the downtime itself.
const MAX_RANGE: Millis = Millis::from_secs(300);
/// The part of a group's interval that counts, and the grace of alerts that no rule raises: Prometheus's default
/// `evaluation_interval`.
const MAX_INTERVAL: Millis = Millis::from_secs(60);

/// Caches the index of the windows between passes.
#[derive(Default)]
pub(super) struct DowntimePass {
    /// See [`Replica::windows_version`].
    version: Option<u64>,
    windows: Windows,
}

impl DowntimePass {
    pub(super) fn has_outdated_windows(&self, replica: &dyn Replica) -> bool {
        self.version.is_none() || self.version != replica.windows_version()
    }

    pub(super) fn run(
        &mut self,
        dispatcher: &mut Dispatcher,
        replica: &dyn Replica,
        settings: &Settings,
        now: Now,
    ) {
        let machines = machines_of(replica);
        if self.has_outdated_windows(replica) || !Arc::ptr_eq(self.windows.machines(), &machines) {
            self.version = replica.windows_version();
            let mut windows = replica.windows();
            // This node's clock may be ahead, and the windows are read again only after a change.
            let reached = replica.confirmed_now().unwrap_or_default().min(now.wall);
            windows.retain(|one| one.maintenance.ends_at > reached || one.recurrence.is_some());
            self.windows = Windows::new(windows, machines, now.wall);
        }
        let graces = LazyCell::new(|| graces_of_rules(settings));
        let grace_of = |origin: &str| graces.get(origin).copied().unwrap_or(MAX_INTERVAL);
        dispatcher.follow_windows(&self.windows, &|id| replica.resource(id), &grace_of, now);
    }
}

/// Returns, by origin, the time after a downtime until a rule no longer sees it.
fn graces_of_rules(settings: &Settings) -> BTreeMap<&str, Millis> {
    let mut graces = BTreeMap::new();
    for group in &settings.rules {
        let interval = group.interval.unwrap_or(settings.evaluation_interval).min(MAX_INTERVAL);
        let offset = group.query_offset.unwrap_or_default();
        for rule in group.rules.iter().filter(|rule| rule.is_alert) {
            let range = rule.range().unwrap_or(MAX_RANGE).0.saturating_add(offset.0);
            let grace = Millis(range.min(MAX_RANGE.0) + interval.times(2).0);
            graces.insert(rule.origin.as_str(), grace.max(MIN_GRACE));
        }
    }
    graces
}

#[cfg(test)]
mod tests {
    use model::decode::{Fields, Problems};
    use serde_json::json;

    use super::*;

    #[test]
    fn the_grace_of_a_rule_follows_its_range_up_to_a_limit() {
        let rule = |name: &str, expr: &str| json!({"alert": name, "expr": expr});
        let file = json!({"groups": [{"name": "g", "interval": "5s", "rules": [
            rule("Instant", "up == 0"),
            rule("Minutes", "avg_over_time(up[2m]) < 1"),
            rule("Hours", "rate(errors[6h]) > 1"),
        ]}]});
        let problems = Problems::default();
        let root = Fields::new(&file, "", &problems).unwrap();
        let rules = root.decode_all(|root| alerts::rules::decode(root, "rules.yml"));
        let settings = Settings { rules, ..Settings::default() };
        let graces = graces_of_rules(&settings);
        let rules = settings.rules[0].rules.iter();
        let seconds: Vec<u64> = rules.map(|rule| graces[rule.origin.as_str()].0 / 1_000).collect();
        assert_eq!(seconds, [15, 130, 310]);
    }
}

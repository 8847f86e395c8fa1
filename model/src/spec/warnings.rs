//! Warnings about a declaration that is accepted nonetheless.
//!
//! A node never rejects what the first release accepted, because users would lose a check that they rely on.
//! `check config` rejects it, and the warnings are displayed with the resource.

use super::ResourceSpec;
use crate::{
    Kinds,
    decode::{Problem, child, nearest},
    kind::can_match,
};

impl ResourceSpec {
    /// Returns all warnings, with pointers relative to the declaration.
    #[must_use]
    pub fn warnings(&self, kinds: Kinds) -> Vec<Problem> {
        let mut found = kinds.warnings(&self.check);
        found.extend(self.unmatched_thresholds(kinds));
        found
    }

    /// Warns about thresholds on metrics that the check does not have, which never fire.
    fn unmatched_thresholds(&self, kinds: Kinds) -> impl Iterator<Item = Problem> {
        let known = kinds.metrics(&self.check);
        let never = move |limit: &&String| known.is_some_and(|known| !can_match(known, limit));
        let names: Vec<&str> = known.into_iter().flatten().map(|metric| metric.name).collect();
        self.policy.thresholds.keys().filter(never).map(move |limit| {
            Problem::new(
                child("/thresholds", limit),
                format!(
                    "never fires: a check of `{}` has no metric `{limit}`{}",
                    self.check.kind(),
                    metric_hint(kinds, self.check.kind(), limit, &names)
                ),
            )
        })
    }
}

/// Returns the hint for a threshold on `metric`, which checks of `kind` do not have. `names` are their metrics.
fn metric_hint(kinds: Kinds, kind: &str, metric: &str, names: &[&str]) -> String {
    // The short key `host:` selects `icmp`, which users mistake for the `host` kind.
    let subject = metric.split('_').next().unwrap_or_default();
    let host_metrics = kinds.iter().find(|kind| kind.name == "host").and_then(|kind| kind.metrics);
    let is_host_metric = subject.len() >= 3
        && host_metrics.into_iter().flatten().any(|known| known.name.starts_with(subject));
    if kind == "icmp" && is_host_metric {
        return "; `host:` only pings. To monitor CPU, memory and disks, run a node on that machine and use \
                `check: { host: { node: NAME } }`, or scrape node_exporter with `history.scrape_configs`"
            .to_owned();
    }
    // The exact name of another kind's metric is not a typo.
    if kinds.iter().filter_map(|kind| kind.metrics).any(|known| can_match(known, metric)) {
        return format!("; its metrics are {}", names.join(", "));
    }
    nearest(metric, names)
}

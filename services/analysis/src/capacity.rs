//! The series whose capacity is forecast without any configuration.

pub(crate) mod backfill;
mod exported;
pub(crate) mod origins;
pub(crate) mod sizes;

use std::{collections::BTreeSet, ops::RangeInclusive};

use analysis::{
    NotEnoughData,
    capacity::{Outlook, Tracker},
};
use series::{Labels, Matcher, NAME, Operator, Store};

pub(crate) use self::exported::{EXPORTED, Exported, REQUESTS};
use crate::models::metric_of;

/// Returns the kind of capacity that a resource's metric measures, if it is forecast by default.
pub(crate) fn kind_of_metric(labels: &Labels) -> Option<&'static str> {
    Some(match (metric_of(labels), labels.get("resource_type")) {
        ("disk_usage_percent", "STORAGE_VOLUME") => "volume",
        ("disk_usage_percent", _) => "disk",
        ("inodes_usage_percent", _) => "inodes",
        ("memory_usage_percent" | "maxmemory_percent", _) => "memory",
        ("connections_percent", _) => "connections",
        ("size_bytes", "DATABASE") => "size",
        ("ports_up", "NETWORK_DEVICE") => "ports",
        _ => return None,
    })
}

/// Returns the ids of the Redis servers that evict keys. Their memory is meant to be full.
pub(crate) fn caches(store: &Store, active: &RangeInclusive<i64>) -> BTreeSet<String> {
    let evicts = Matcher::new("maxmemory_policy", Operator::Matches, "(allkeys|volatile)-.*");
    let matchers = [Matcher::equal(NAME, "redis_instance_info")].into_iter().chain(evicts);
    store.label_values("resource_id", &[matchers.collect()], active)
}

/// The state of one capacity at the end of a run.
#[derive(Clone)]
pub(crate) struct Forecast {
    pub(crate) labels: Labels,
    /// `None` for a resource, and for a query whose owner is unknown.
    pub(crate) origin: Option<origins::Origin>,
    pub(crate) kind: &'static str,
    pub(crate) current: Option<f64>,
    pub(crate) limit: Option<f64>,
    pub(crate) outlook: Result<Outlook, NotEnoughData>,
}

impl Forecast {
    /// Returns the forecast for a load that is `factor` times as high.
    pub(crate) fn scaled(&self, factor: f64, now: i64) -> Self {
        let Some(used) = self.current else { return self.clone() };
        let outlook = self.outlook.map(|outlook| outlook.scaled(factor, used, self.limit));
        let outlook = outlook.or_else(|missing| {
            // A load that exceeds the limit at once needs no history.
            let mut tracker = Tracker::default();
            tracker.observe(now, used * factor);
            tracker.outlook(self.limit).map_err(|_| missing)
        });
        Self { current: Some(used * factor), outlook, ..self.clone() }
    }

    pub(crate) fn reaches_at(&self) -> Option<i64> {
        Some(self.outlook.as_ref().ok()?.exhaustion?.reaches_at)
    }

    /// Orders forecasts by the time of exhaustion, and then the fullest first.
    pub(crate) fn urgency(&self, other: &Self) -> std::cmp::Ordering {
        let time = |one: &Self| one.reaches_at().unwrap_or(i64::MAX);
        let share = |one: &Self| one.current.zip(one.limit).map_or(0.0, |(used, all)| used / all);
        let by_share = || share(other).total_cmp(&share(self));
        time(self)
            .cmp(&time(other))
            .then_with(by_share)
            .then_with(|| self.labels.cmp(&other.labels))
    }
}

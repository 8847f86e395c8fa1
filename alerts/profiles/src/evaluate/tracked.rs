//! The state of one resource between rounds.

use std::sync::Arc;

use model::{
    Health, HealthStatus, Metrics, ResourceSpec, WallTime,
    observation::{Fault, MAX_FAULTS, SourceObservation},
    selector::Selector,
};
use promql::Series;

use super::{
    Report,
    gaps::{self, Gap},
    targets::value,
};
use crate::rule::{Limits, Rule};

/// The result of one rule for one resource.
#[derive(Debug, Clone, Default)]
pub(super) enum Finding {
    #[default]
    Absent,
    /// The query has failed, or lacks series, for this reason.
    Failed(Arc<str>),
    Passed,
    Breached(Box<Breach>),
}

/// The series of a resource for which a condition holds.
#[derive(Debug, Clone)]
pub(super) struct Breach {
    pub(super) worst: Series,
    /// The index of its most severe condition.
    pub(super) condition: usize,
    excess: f64,
    pub(super) others: usize,
}

/// The effect of the overrides on the rules of one resource.
#[derive(Debug, Default)]
pub(super) struct Tuning {
    pub(super) limits: Limits,
    pub(super) disabled_rules: Vec<String>,
    pub(super) ignored_series: Vec<Selector>,
}

impl Tuning {
    fn ignores(&self, series: &Series) -> bool {
        self.ignored_series.iter().any(|selector| {
            selector.matches(
                &series
                    .labels
                    .iter()
                    .map(|(name, value)| (name, Box::<str>::from(value)))
                    .collect(),
            )
        })
    }
}

#[derive(Debug)]
pub(super) struct Tracked {
    pub(super) spec: Arc<ResourceSpec>,
    pub(super) tuning: Tuning,
    /// The result of `discover`.
    pub(super) presence: Finding,
    /// One for each rule.
    pub(super) findings: Vec<Finding>,
    pub(super) metrics: Metrics,
    /// The faults of the rules. While data is missing, they remain without an effect, so that `for` does not restart.
    pub(super) faults: Vec<Fault>,
    pub(super) gap: Option<Gap>,
    /// The start of the current gap.
    pub(super) gap_since: Option<WallTime>,
    /// True if it pages for its gap itself.
    pub(super) is_paging: bool,
    /// The last time at which its data was missing for a known reason.
    pub(super) interrupted_at: Option<WallTime>,
    /// The time since which it is due for removal.
    pub(super) absent_since: Option<WallTime>,
    /// The time of its discovery, until it is first reported.
    pub(super) unreported_since: Option<WallTime>,
    /// True if this round leaves the stored resource as it is.
    pub(super) is_undecided: bool,
}

impl Finding {
    /// Adds one series of the rule's result.
    pub(super) fn add(&mut self, series: &Series, rule: &Rule, tuning: &Tuning) {
        if rule.is_nan_missing && value(series).is_nan() {
            return;
        }
        let mut conditions = rule.conditions.iter().enumerate();
        let held = conditions
            .find_map(|(index, one)| Some((index, one.excess(value(series), &tuning.limits)?)));
        match (held.filter(|_| !tuning.ignores(series)), &mut *self) {
            (None, Self::Breached(_)) => {}
            (None, _) => *self = Self::Passed,
            (Some((condition, excess)), Self::Breached(known)) => {
                known.others += 1;
                if condition < known.condition
                    || condition == known.condition && excess > known.excess
                {
                    **known =
                        Breach { worst: series.clone(), condition, excess, others: known.others };
                }
            }
            (Some((condition, excess)), _) => {
                *self = Self::Breached(Box::new(Breach {
                    worst: series.clone(),
                    condition,
                    excess,
                    others: 0,
                }));
            }
        }
    }
}

impl Tracked {
    pub(super) fn new(spec: Arc<ResourceSpec>, unreported_since: Option<WallTime>) -> Self {
        Self {
            spec,
            tuning: Tuning::default(),
            presence: Finding::Absent,
            findings: Vec::new(),
            metrics: Metrics::default(),
            faults: Vec::new(),
            gap: None,
            gap_since: None,
            is_paging: false,
            interrupted_at: None,
            absent_since: None,
            unreported_since,
            is_undecided: false,
        }
    }

    pub(super) fn inherited(spec: &Arc<ResourceSpec>, health: &Health, since: WallTime) -> Self {
        let has_gap = health.fault_status(gaps::FAULT) == Some(HealthStatus::Unknown);
        Self {
            faults: health.fault_names().map(|name| Fault::new(name, "")).collect(),
            gap_since: has_gap.then_some(since),
            is_paging: has_gap && health.cause().is_none(),
            ..Self::new(Arc::clone(spec), None)
        }
    }

    pub(super) fn set_gap(&mut self, gap: Option<Gap>, now: WallTime) {
        self.gap_since = gap.as_ref().map(|_| self.gap_since.unwrap_or(now));
        self.is_paging &= gap.is_some();
        self.gap = gap;
    }

    /// Records one series of a metric. The largest value counts.
    pub(super) fn measure(&mut self, name: &str, value: f64) {
        let metrics = &mut self.metrics;
        if !value.is_finite() || metrics.get(name).is_some_and(|known| known >= value) {
            return;
        }
        match name {
            "cpu_usage_percent" => metrics.cpu_usage_percent = Some(value),
            "memory_usage_percent" => metrics.memory_usage_percent = Some(value),
            "disk_usage_percent" => metrics.disk_usage_percent = Some(value),
            "network_io_bytes_per_sec" => metrics.network_io_bytes_per_sec = Some(value),
            "pod_count" => metrics.pod_count = Some(value as u64),
            "ready_replicas" => metrics.ready_replicas = Some(value as u64),
            _ => metrics.set(name, value),
        }
    }

    pub(super) fn report(&mut self) -> Option<Report> {
        if self.is_undecided {
            return None;
        }
        self.unreported_since = None;
        let mut faults: Vec<_> =
            self.gap.iter().map(Gap::fault).chain(self.faults.clone()).collect();
        if faults.len() > MAX_FAULTS {
            // The shard retains the first ones.
            faults.sort_by_key(|fault| {
                fault.steps.iter().all(|step| step.status == HealthStatus::Warning)
            });
        }
        let observation =
            SourceObservation { note: String::new(), faults, metrics: self.metrics.clone() };
        let mut spec = Arc::clone(&self.spec);
        if let Some(Gap { check: Some(check), .. }) = &self.gap
            && !spec.depends_on.contains(check)
        {
            Arc::make_mut(&mut spec).depends_on.push(check.clone());
        }
        Some(Report { spec, observation })
    }
}

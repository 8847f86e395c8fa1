//! Tests of the health of a resource that has adjustments.

mod failures;
mod histories;
mod sources;
mod thresholds;

use std::sync::Arc;

use crate::{
    Health,
    HealthStatus::{Critical, Healthy, Warning},
    Metrics, Millis, Outcome, Resource, ResourceSpec, Severity, ShardTime, WallTime,
    adjustment::{
        Adjustment, Change, Limit, evaluate_now,
        tests::{CAPPED, DISK, NOTHING, OFF, adjustment, host, limits, resolved},
    },
    facts::{MAX_SUBJECTS, Subject},
    fault::{Ending, OpenFault},
    health::Input,
    metrics::item_name,
    observation::{Fault, SourceObservation},
    replay::Inputs,
};

const MINUTE: u64 = 60_000;

/// A resource that gets one result per minute. Each input is also stored and replayed.
struct Monitored {
    row: Resource,
    minute: u64,
}

impl Monitored {
    fn new(spec: ResourceSpec) -> Self {
        Self { row: Resource::detached(Arc::new(spec)), minute: 0 }
    }

    fn now(&self) -> ShardTime {
        ShardTime(self.minute * MINUTE)
    }

    fn result(&mut self, input: &Input) {
        self.minute += 1;
        if let Input::Observed(_, metrics) | Input::Seen(SourceObservation { metrics, .. }) = input
        {
            self.row.state.metrics = metrics.clone();
            self.row.state.heard = self.now();
        }
        self.apply(input);
    }

    fn results(&mut self, count: usize, input: &Input) {
        (0..count).for_each(|_| self.result(input));
    }

    fn adjust(&mut self, all: &[Adjustment]) {
        let input = self.row.readjustment(resolved(all), self.now());
        self.apply(&input);
    }

    fn apply(&mut self, input: &Input) {
        let now = self.now();
        let prior = self.row.state.health.clone();
        self.row.observe(now, WallTime(now.0.cast_signed()), input);
        let health = &self.row.state.health;
        let bytes = postcard::to_vec(health).unwrap();
        assert_eq!(postcard::from_bytes::<Health>(&bytes).unwrap(), *health);
        let generation = self.row.identity.generation;
        let inputs = Inputs { at: now, generation, config_version: 0, input: input.clone(), prior };
        let inputs: Inputs = serde_json::from_value(serde_json::json!(inputs)).unwrap();
        let decision = inputs.decide(&self.row.spec.policy);
        assert_eq!((decision.status, decision.reason), (health.status(), health.reason()));
    }

    fn reason(&self) -> String {
        self.row.state.health.reason()
    }

    fn open(&self) -> Vec<String> {
        names(&self.row.faults())
    }

    fn endings(&mut self) -> Vec<Ending> {
        self.row.take_unpublished_endings().into_iter().map(|ended| ended.how).collect()
    }
}

/// Returns the subject or else the code of each fault, with `!` if it is CRITICAL and `?` if it is not measured.
fn names(faults: &[OpenFault]) -> Vec<String> {
    let name = |fault: &OpenFault| {
        let severity = if fault.severity == Severity::Critical { "!" } else { "" };
        let note = if fault.is_measured { "" } else { "?" };
        format!("{}{severity}{note}", fault.subject.as_ref().unwrap_or(&fault.code))
    };
    let mut names: Vec<String> = faults.iter().map(name).collect();
    names.sort();
    names
}

fn held(minutes: u64) -> Change {
    Change { hold: Some(Millis(minutes * MINUTE)), ..NOTHING }
}

/// Returns the metrics of a host with these mounts, the fullest first, as a 0.4.0 agent sends them.
fn items(mounts: &[(&str, f64)]) -> Metrics {
    let fullest = Metrics { disk_usage_percent: Some(mounts[0].1), ..Metrics::default() };
    mounts.iter().fold(fullest, |all, (name, value)| all.with(&item_name(DISK, name), *value))
}

fn with_subjects(mounts: &[(&str, f64)]) -> Metrics {
    let subject = |&(name, value): &(&str, f64)| Subject {
        metric: DISK.to_owned(),
        name: name.to_owned(),
        value,
        ..Subject::default()
    };
    let mut metrics = items(mounts);
    metrics.facts_mut().subjects = mounts.iter().take(MAX_SUBJECTS).map(subject).collect();
    metrics
}

fn mounts(mounts: &[(&str, f64)]) -> Input {
    Input::Observed(Outcome::passed(), with_subjects(mounts))
}

/// Returns the result of a check that has these faults, each with its code as its reason.
fn failing(faults: &[(&str, Severity)]) -> Input {
    let mut metrics = Metrics::default();
    let fault = |&(code, severity): &(&str, Severity)| match severity {
        Severity::Warning => Fault::new(code, code).warning(Millis(0)),
        Severity::Critical => Fault::new(code, code).critical(Millis(0)),
    };
    metrics.facts_mut().faults = faults.iter().map(fault).collect();
    let reason = faults.iter().map(|(code, _)| *code).collect::<Vec<_>>().join("; ");
    let worst = faults.iter().map(|(_, severity)| *severity).max();
    Input::Observed(
        worst.map_or_else(Outcome::passed, |severity| Outcome::Failed { severity, reason }),
        metrics,
    )
}

fn refused() -> Input {
    Input::Observed(Outcome::critical("refused"), Metrics::default())
}

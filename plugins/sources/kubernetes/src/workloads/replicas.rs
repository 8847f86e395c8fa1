//! Health rules for ready and desired replicas.

use std::fmt;

use model::{Metrics, Millis, observation::Fault};

use crate::times::minutes;

/// Grace period for a workload without any replica.
pub(super) const OUTAGE_GRACE_PERIOD: Millis = minutes(2);

/// The replicas of a workload.
#[derive(Debug, Clone, Copy)]
pub(super) struct Replicas {
    pub(super) desired: i32,
    pub(super) ready: i32,
    /// Available replicas (ready for `minReadySeconds`), for kinds that are evaluated by them.
    pub(super) available: Option<i32>,
}

/// Returns true if a workload change affects other objects: only scaling to or from zero does. The workload itself
/// changes with each of its possibly many pods.
pub(super) fn affects_referrers<K>(
    previous: Option<&K>,
    now: Option<&K>,
    replicas: impl Fn(&K) -> Replicas,
) -> bool {
    let wants = |one: Option<&K>| one.is_some_and(|one| replicas(one).desired > 0);
    wants(previous) != wants(now)
}

impl Replicas {
    fn serving(self) -> i32 {
        self.available.unwrap_or(self.ready)
    }

    /// There are fewer replicas than desired; `reason` adds the reason, if known.
    pub(super) fn few(self, reason: Option<&str>) -> Option<Fault> {
        let fault = || self.fault("few", reason).warning(minutes(10));
        (self.serving() < self.desired).then(fault)
    }

    /// There are no replicas. This has its own timer: with the timer of `few`, a brief gap could count as an outage at
    /// once.
    pub(super) fn none(self, reason: Option<&str>, grace_period: Millis) -> Option<Fault> {
        let fault = || self.fault("none", reason).critical(grace_period);
        (self.serving() <= 0 && self.desired > 0).then(fault)
    }

    fn fault(self, name: &str, reason: Option<&str>) -> Fault {
        let text = reason.map_or(self.to_string(), |reason| format!("{self}: {reason}"));
        Fault::new(name, text)
            .with_code("replicas")
            .measuring(self.serving().into(), Some(self.desired.into()))
    }

    pub(super) fn metrics(self) -> Metrics {
        let ready_replicas = u64::try_from(self.ready).ok();
        let metrics = Metrics { ready_replicas, ..Metrics::default() };
        let metrics = metrics.with("desired_replicas", self.desired.into());
        match self.available {
            Some(available) => metrics.with("available_replicas", available.into()),
            None => metrics,
        }
    }
}

/// Surge replicas of a rollout are not shown.
impl fmt::Display for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.desired == 0 {
            return f.write_str("scaled to 0");
        }
        let are = if self.available.is_some() { "available" } else { "ready" };
        write!(f, "{} of {} {are}", self.serving().min(self.desired), self.desired)
    }
}

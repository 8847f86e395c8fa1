//! Health rules for ready and desired replicas.

use std::fmt;

use model::{Metrics, Millis, sighting::Fault};

use crate::times::minutes;

/// Grace period for a workload without any replica.
pub(super) const PATIENCE: Millis = minutes(2);

/// The replicas of a workload.
#[derive(Debug, Clone, Copy)]
pub(super) struct Replicas {
    pub(super) wanted: i32,
    pub(super) ready: i32,
    /// Available replicas (ready for `minReadySeconds`), for kinds that are evaluated by them.
    pub(super) available: Option<i32>,
}

/// Returns true if a workload change affects other objects: only scaling to or from zero does. The workload itself
/// changes with each of its possibly many pods.
pub(super) fn stirs<K>(
    former: Option<&K>,
    now: Option<&K>,
    replicas: impl Fn(&K) -> Replicas,
) -> bool {
    let wants = |one: Option<&K>| one.is_some_and(|one| replicas(one).wanted > 0);
    wants(former) != wants(now)
}

impl Replicas {
    fn there(self) -> i32 {
        self.available.unwrap_or(self.ready)
    }

    /// There are fewer replicas than desired; `why` adds the reason, if known.
    pub(super) fn few(self, why: Option<&str>) -> Option<Fault> {
        let fault = || Fault::new("few", self.because(why)).warning(minutes(10));
        (self.there() < self.wanted).then(fault)
    }

    /// There are no replicas. This has its own timer: with the timer of `few`, a brief gap could count as an outage at
    /// once.
    pub(super) fn none(self, why: Option<&str>, patience: Millis) -> Option<Fault> {
        let fault = || Fault::new("none", self.because(why)).critical(patience);
        (self.there() <= 0 && self.wanted > 0).then(fault)
    }

    fn because(self, why: Option<&str>) -> String {
        why.map_or(self.to_string(), |why| format!("{self}: {why}"))
    }

    pub(super) fn metrics(self) -> Metrics {
        let ready_replicas = u64::try_from(self.ready).ok();
        let metrics = Metrics { ready_replicas, ..Metrics::default() };
        let metrics = metrics.with("desired_replicas", self.wanted.into());
        match self.available {
            Some(available) => metrics.with("available_replicas", available.into()),
            None => metrics,
        }
    }
}

/// Surge replicas of a rollout are not shown.
impl fmt::Display for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.wanted == 0 {
            return f.write_str("scaled to 0");
        }
        let are = if self.available.is_some() { "available" } else { "ready" };
        write!(f, "{} of {} {are}", self.there().min(self.wanted), self.wanted)
    }
}

//! The health of a cloud resource, derived from the state that its provider reports.
//!
//! Invariant: conditions that can hold together have different codes. Those that replace each other, like the values of
//! one status field, share a code, because a change from one to another is no recovery.

use model::{
    HealthStatus, Millis,
    observation::{Fault, SourceObservation},
};

/// The code of the fault of a pool that serves no requests.
const POOL: &str = "pool";

/// Returns true if a health check looks like the `healthCheckNodePort` of a Kubernetes Service with
/// `externalTrafficPolicy: Local`: `/healthz` on a port in the default range for node ports.
#[must_use]
pub fn is_local_traffic_check(path: &str, port: u64) -> bool {
    path == "/healthz" && (30_000..=32_767).contains(&port)
}

/// Health status and reason of a resource. Providers apply their own hold times, so a fault takes effect immediately.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    note: String,
    faults: Vec<Problem>,
    /// The codes of the rules that have no result.
    unmeasured: Vec<&'static str>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Problem {
    code: &'static str,
    status: HealthStatus,
    reason: String,
    /// The part of the resource, such as a pool.
    subject: Option<String>,
}

impl State {
    /// HEALTHY.
    #[must_use]
    pub fn healthy(note: impl Into<String>) -> Self {
        Self { note: note.into(), ..Self::default() }
    }

    /// WARNING.
    #[must_use]
    pub fn warning(code: &'static str, reason: impl Into<String>) -> Self {
        Self::of(code, HealthStatus::Warning, reason.into())
    }

    /// CRITICAL.
    #[must_use]
    pub fn critical(code: &'static str, reason: impl Into<String>) -> Self {
        Self::of(code, HealthStatus::Critical, reason.into())
    }

    /// MAINTENANCE.
    #[must_use]
    pub fn maintenance(reason: impl Into<String>) -> Self {
        Self::of(HealthStatus::Maintenance.as_str(), HealthStatus::Maintenance, reason.into())
    }

    /// UNKNOWN.
    #[must_use]
    pub fn unknown(reason: impl Into<String>) -> Self {
        Self::of(HealthStatus::Unknown.as_str(), HealthStatus::Unknown, reason.into())
    }

    /// UNKNOWN, because the provider reported no value or one that this version does not recognise.
    #[must_use]
    pub fn unrecognized(what: &str, value: &str) -> Self {
        if value.is_empty() {
            return Self::unknown(format!("{what} is not reported"));
        }
        let value: String = value.chars().take(60).collect();
        Self::unknown(format!("unrecognised {what} {value:?}"))
    }

    /// A rule without a result. It has no status, but keeps the rule's fault from ending as recovered.
    #[must_use]
    pub fn unmeasured(code: &'static str) -> Self {
        Self { unmeasured: vec![code], ..Self::default() }
    }

    /// State of a load balancer given one target pool: CRITICAL if some targets fail and none is healthy.
    #[must_use]
    pub fn of_pool(name: &str, serving: usize, failing: usize) -> Self {
        if serving == 0 && failing > 0 {
            let reason = format!("no healthy targets in {name}; {failing} unhealthy");
            return Self::critical(POOL, reason).about(name);
        }
        Self::default()
    }

    /// State of a load balancer that routes to a pool without usable targets. Requests fail, but the pool may have been
    /// emptied on purpose. `name` is as in [`Self::of_pool`], and `title` names the pool in the reason.
    #[must_use]
    pub fn of_empty_pool(name: &str, title: &str) -> Self {
        Self::of_idle_pool(name, format!("{title} has no targets that can receive requests"))
    }

    /// Like [`Self::of_empty_pool`], with another reason.
    #[must_use]
    pub fn of_idle_pool(name: &str, reason: String) -> Self {
        Self::warning(POOL, reason).about(name)
    }

    /// State of a Kubernetes node that fails a Service's `healthCheckNodePort`, as nodes without its pods are meant to.
    /// It still counts as failing in [`Self::of_pool`].
    #[must_use]
    pub fn of_node_without_pods() -> Self {
        Self::healthy("the node has no ready pod of this Service (externalTrafficPolicy: Local)")
    }

    fn of(code: &'static str, status: HealthStatus, reason: String) -> Self {
        Self { faults: vec![Problem { code, status, reason, subject: None }], ..Self::default() }
    }

    /// Sets the part of the resource that the faults are about.
    #[must_use]
    pub fn about(mut self, subject: &str) -> Self {
        for problem in &mut self.faults {
            problem.subject = Some(subject.to_owned());
        }
        self
    }

    /// Combines two states: the worse status and the first note win.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        if self.note.is_empty() {
            self.note = other.note;
        }
        self.faults.extend(other.faults);
        self.unmeasured.extend(other.unmeasured);
        self
    }

    /// Returns the resulting health status, ranked as the shards rank it.
    #[must_use]
    pub fn status(&self) -> HealthStatus {
        self.worst().map_or(HealthStatus::Healthy, |worst| worst.status)
    }

    /// Returns the reason for that status.
    #[must_use]
    pub fn reason(&self) -> &str {
        self.worst().map_or(&self.note, |worst| &worst.reason)
    }

    fn worst(&self) -> Option<&Problem> {
        use HealthStatus::{Critical, Maintenance, Unknown, Warning};
        let first = |wanted| self.faults.iter().find(|problem| problem.status == wanted);
        [Critical, Warning, Unknown, Maintenance].into_iter().find_map(first)
    }

    pub(crate) fn to_observation(&self) -> SourceObservation {
        let error = |Problem { code, status, reason, subject }: &Problem| {
            let fault = Fault::new(code, reason).then(Millis(0), *status);
            match subject {
                Some(subject) => fault.about(subject),
                None => fault,
            }
        };
        let unmeasured = self.unmeasured.iter().map(|code| Fault::new(code, "").unmeasured());
        SourceObservation {
            faults: self.faults.iter().map(error).chain(unmeasured).collect(),
            ..SourceObservation::healthy(&self.note)
        }
    }
}

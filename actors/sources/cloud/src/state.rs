//! What a cloud's words for a resource mean.

use model::{
    HealthStatus, Millis,
    sighting::{Fault, Sighting},
};

/// How a resource is, and why. Clouds have hold times of their own, so a fault counts at once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    note: String,
    faults: Vec<(HealthStatus, String)>,
}

impl State {
    /// HEALTHY.
    #[must_use]
    pub fn well(note: impl Into<String>) -> Self {
        Self { note: note.into(), faults: Vec::new() }
    }

    /// WARNING.
    #[must_use]
    pub fn warning(reason: impl Into<String>) -> Self {
        Self::of(HealthStatus::Warning, reason.into())
    }

    /// CRITICAL.
    #[must_use]
    pub fn critical(reason: impl Into<String>) -> Self {
        Self::of(HealthStatus::Critical, reason.into())
    }

    /// MAINTENANCE.
    #[must_use]
    pub fn maintenance(reason: impl Into<String>) -> Self {
        Self::of(HealthStatus::Maintenance, reason.into())
    }

    /// UNKNOWN.
    #[must_use]
    pub fn unknown(reason: impl Into<String>) -> Self {
        Self::of(HealthStatus::Unknown, reason.into())
    }

    /// UNKNOWN, because the cloud has said something that this version does not know.
    #[must_use]
    pub fn strange(what: &str, value: &str) -> Self {
        if value.is_empty() {
            return Self::unknown(format!("its {what} is not reported"));
        }
        let value: String = value.chars().take(60).collect();
        Self::unknown(format!("its {what} is {value:?}, which this version does not know"))
    }

    /// What the targets of one pool make of their load balancer: it is down if some fail and none serves.
    #[must_use]
    pub fn of_pool(name: &str, serving: usize, failing: usize) -> Self {
        if serving == 0 && failing > 0 {
            return Self::critical(format!("no target of {name} is healthy; {failing} failing"));
        }
        Self::default()
    }

    fn of(status: HealthStatus, reason: String) -> Self {
        Self { note: String::new(), faults: vec![(status, reason)] }
    }

    /// Both hold: the worse counts, and the first note.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        if self.note.is_empty() {
            self.note = other.note;
        }
        self.faults.extend(other.faults);
        self
    }

    /// The health that follows, as the shards rank it.
    #[must_use]
    pub fn status(&self) -> HealthStatus {
        self.worst().map_or(HealthStatus::Healthy, |(status, _)| *status)
    }

    /// Why.
    #[must_use]
    pub fn reason(&self) -> &str {
        self.worst().map_or(&self.note, |(_, reason)| reason)
    }

    fn worst(&self) -> Option<&(HealthStatus, String)> {
        use HealthStatus::{Critical, Maintenance, Unknown, Warning};
        let first = |wanted| self.faults.iter().find(|(status, _)| *status == wanted);
        [Critical, Warning, Unknown, Maintenance].into_iter().find_map(first)
    }

    pub(crate) fn sighting(&self) -> Sighting {
        let fault = |(status, reason): &(HealthStatus, String)| {
            Fault::new(&status.to_string(), reason).then(Millis(0), *status)
        };
        Sighting { faults: self.faults.iter().map(fault).collect(), ..Sighting::well(&self.note) }
    }
}

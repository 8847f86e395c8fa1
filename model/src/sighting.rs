//! What a source sees of a resource: faults, each with what becomes of the resource while it lasts.
//!
//! Invariant: a source says since when a fault lasts, and the shard decides when it counts: its times survive whoever
//! watches.

use serde::{Deserialize, Serialize};

use crate::{HealthStatus, Metrics, Millis, ResourceId, Revision, outcome::clean};

/// The most faults of one resource, and the most steps of one fault.
pub const MAX_FAULTS: usize = 16;
const MAX_STEPS: usize = 4;
/// The longest name of a fault, in bytes.
const MAX_NAME: usize = 100;

/// How a resource looks to its source.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sighting {
    /// What there is to say of it while nothing is wrong, for people; may be empty.
    pub note: String,
    /// What is wrong.
    pub faults: Vec<Fault>,
    /// What was measured.
    pub metrics: Metrics,
}

/// One thing that is wrong with a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// What it is. A fault keeps its time for as long as its name is seen, whatever its reason says.
    pub name: Box<str>,
    /// What it looks like now, for people.
    pub reason: String,
    /// What the resource is once the fault has lasted so long, the earliest first.
    pub steps: Vec<Step>,
    /// For how long it had lasted when it was seen.
    pub lasted: Millis,
    /// What this follows from: nobody is paged for this one.
    pub because: Option<Cause>,
}

/// The resource from whose fault another one follows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cause {
    /// Which.
    pub resource: ResourceId,
    /// Its revision as it was known then; 0 if it was not.
    pub revision: Revision,
}

/// What a fault makes of a resource after a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// After so long.
    pub after: Millis,
    /// The health that it has from then on.
    pub status: HealthStatus,
}

impl Sighting {
    /// Nothing is wrong.
    #[must_use]
    pub fn well(note: impl Into<String>) -> Self {
        Self { note: note.into(), ..Self::default() }
    }

    /// The same with one more fault.
    #[must_use]
    pub fn with(mut self, fault: Fault) -> Self {
        self.faults.push(fault);
        self
    }

    /// The same within its limits, and free of what does not belong into a text.
    #[must_use]
    pub fn sanitized(mut self) -> Self {
        self.note = clean(&self.note);
        self.metrics = self.metrics.sanitized();
        self.faults.truncate(MAX_FAULTS);
        for fault in &mut self.faults {
            fault.reason = clean(&fault.reason);
            fault.steps.truncate(MAX_STEPS);
            fault.steps.sort_by_key(|step| step.after);
            if fault.name.len() > MAX_NAME {
                fault.name = fault.name.chars().take(MAX_NAME / 4).collect();
            }
        }
        self
    }
}

impl Fault {
    /// The name of the fault by which a source shows maintenance that a person has announced.
    pub const ANNOUNCED: &str = "maintenance";

    /// One that changes nothing yet; steps say what it does.
    #[must_use]
    pub fn new(name: &str, reason: impl Into<String>) -> Self {
        let (steps, lasted, because) = (Vec::new(), Millis(0), None);
        Self { name: name.into(), reason: reason.into(), steps, lasted, because }
    }

    /// The resource has this health once the fault has lasted so long.
    #[must_use]
    pub fn then(mut self, after: Millis, status: HealthStatus) -> Self {
        self.steps.push(Step { after, status });
        self
    }

    /// It is WARNING after so long.
    #[must_use]
    pub fn warning(self, after: Millis) -> Self {
        self.then(after, HealthStatus::Warning)
    }

    /// It is CRITICAL after so long.
    #[must_use]
    pub fn critical(self, after: Millis) -> Self {
        self.then(after, HealthStatus::Critical)
    }

    /// The fault had lasted so long when it was seen.
    #[must_use]
    pub fn lasting(self, lasted: Millis) -> Self {
        Self { lasted, ..self }
    }

    /// It follows from what is wrong with another resource.
    #[must_use]
    pub fn because(self, resource: ResourceId) -> Self {
        Self { because: Some(Cause { resource, revision: Revision(0) }), ..self }
    }

    /// Whether it says the same as another one, however long each has lasted.
    #[must_use]
    pub fn says_as(&self, other: &Self) -> bool {
        let cause = |fault: &Self| fault.because.as_ref().map(|cause| cause.resource.clone());
        (&self.name, &self.reason, &self.steps) == (&other.name, &other.reason, &other.steps)
            && cause(self) == cause(other)
    }
}

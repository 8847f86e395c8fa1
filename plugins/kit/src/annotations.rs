//! Overrides from `bellwether.dev/` annotations of Kubernetes objects, and from such labels of containers.
//!
//! Invariant: an invalid annotation affects only the health of its own object, whose reason names it.

pub mod check;

use std::time::Duration;

use model::{
    HealthStatus, Millis, Pairs, ResourceId, WallTime,
    observation::{Fault, SourceObservation},
    spec::MAX_PARENTS,
};

/// An observation, and the delay after which it may change through time alone.
pub type Evaluation = (SourceObservation, Option<Duration>);

const PREFIX: &str = "bellwether.dev/";
/// Maximum characters quoted from an invalid value.
const MAX_QUOTED_CHARS: usize = 60;

/// The overrides in an object's annotations.
#[derive(Debug, Default)]
pub struct Overrides {
    /// `ignore`: do not create a resource for the object.
    pub ignored: bool,
    /// `maintenance-until`: the end of a maintenance window.
    until: Option<WallTime>,
    /// `depends-on`: additional dependencies.
    parents: Vec<ResourceId>,
    /// Error messages for invalid annotations.
    pub errors: Vec<String>,
}

impl Overrides {
    /// Parses the annotations of the object whose resource id is `own`. Errors call each one a `noun`.
    #[must_use]
    pub fn read(noun: &str, annotations: &Pairs<Box<str>>, own: &ResourceId) -> Self {
        let mut overrides = Self::default();
        for (name, value) in annotations.iter() {
            let Some(name) = name.strip_prefix(PREFIX) else { continue };
            if let Err(reason) = overrides.read_one(noun, name, value.trim(), own) {
                overrides.errors.push(format!("{noun} {PREFIX}{name}: {reason}"));
            }
        }
        overrides
    }

    fn read_one(
        &mut self,
        noun: &str,
        name: &str,
        value: &str,
        own: &ResourceId,
    ) -> Result<(), String> {
        match name {
            "ignore" => {
                self.ignored = value
                    .parse()
                    .map_err(|_| format!("{} is neither true nor false", quote(value)))?;
            }
            "maintenance-until" => {
                let time = WallTime::parse_rfc3339(value);
                let no_time = || {
                    format!(
                        "{} is not a valid time; expected a value such as 2027-01-31T18:00:00Z",
                        quote(value)
                    )
                };
                self.until = Some(time.ok_or_else(no_time)?);
            }
            "depends-on" => self.parents = parents(value, own)?,
            // Parsed in `check`.
            "check" | "interval" => {}
            _ => {
                return Err(format!(
                    "unknown {noun}; supported are check, interval, ignore, maintenance-until and depends-on"
                ));
            }
        }
        Ok(())
    }

    /// Returns the resource's parents: those derived from its kind, then the annotated ones.
    pub fn parents(&self, known: impl Iterator<Item = ResourceId>) -> Vec<ResourceId> {
        let mut parents: Vec<ResourceId> = Vec::new();
        for parent in known.chain(self.parents.iter().cloned()) {
            if parents.len() < MAX_PARENTS && !parents.contains(&parent) {
                parents.push(parent);
            }
        }
        parents
    }

    /// Applies the overrides to an evaluation.
    #[must_use]
    pub fn apply(&self, judgement: Evaluation, now: WallTime) -> Evaluation {
        let (mut observation, mut recheck_after) = judgement;
        if !self.errors.is_empty() {
            // Inserted first, because the number of faults per resource is limited.
            let fault = Fault::new(Fault::ANNOTATIONS, self.errors.join("; ")).warning(Millis(0));
            observation.faults.insert(0, fault);
        }
        if let Some(until) = self.until.filter(|until| *until > now) {
            // The faults' timers keep running, so they take effect when maintenance ends.
            observation.faults.iter_mut().for_each(|fault| fault.steps.clear());
            let fault =
                Fault::new(Fault::ANNOUNCED, format!("maintenance until {}", format_time(until)));
            observation.faults.insert(0, fault.then(Millis(0), HealthStatus::Maintenance));
            let left = until.since(now).as_duration();
            recheck_after =
                Some(recheck_after.map_or(left, |recheck_after| recheck_after.min(left)));
        }
        (observation, recheck_after)
    }
}

/// Parses a comma-separated list of resource ids.
fn parents(value: &str, own: &ResourceId) -> Result<Vec<ResourceId>, String> {
    let ids = value.split(',').map(str::trim).filter(|id| !id.is_empty());
    let read = |id: &str| id.parse().map_err(|error| format!("{}: {error}", quote(id)));
    let parents: Vec<ResourceId> = ids.map(read).collect::<Result<_, _>>()?;
    if parents.len() > MAX_PARENTS {
        return Err(format!("a resource has at most {MAX_PARENTS} parents"));
    }
    if parents.contains(own) {
        return Err("a resource cannot depend on itself".to_owned());
    }
    Ok(parents)
}

/// Formats a time for messages, such as `2026-12-22 10:02 UTC`.
#[must_use]
pub fn format_time(time: WallTime) -> String {
    let written = time.to_string();
    format!("{} {} UTC", &written[..10], &written[11..16])
}

fn quote(value: &str) -> String {
    format!("{:?}", value.chars().take(MAX_QUOTED_CHARS).collect::<String>())
}

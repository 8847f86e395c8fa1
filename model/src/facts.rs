//! The typed facts of an observation that are not numbers.
//!
//! They are part of [`Metrics`], so they reach every place that a result does: peers, the agent's link, the log and
//! the row. To add one, append a field whose default means "not reported".

use serde::{Deserialize, Serialize};

use crate::{
    HealthStatus, Metrics, Outcome, Pairs, Resource, ResourceType,
    attempt::Attempt,
    fault::{FAULT_RULES, subject_name},
    legacy_text,
    machine::Identifiers,
    observation::{Fault, MAX_FAULTS},
    schema_evolution,
};

/// Maximum number of subjects of one metric.
pub const MAX_SUBJECTS: usize = 8;
/// Maximum number of subjects of all metrics.
const MAX_ALL_SUBJECTS: usize = 64;

/// The facts of one observation.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self", default)]
pub struct Facts {
    /// The separate faults behind a failed check. A failure without any has the one fault [`Fault::CHECK`].
    pub faults: Vec<Fault>,
    /// The parts behind the aggregate metrics that have a threshold, the worst of each metric first.
    pub subjects: Vec<Subject>,
    /// For a part that may be left unused, such as the port of a switch: false if it is.
    pub is_used: Option<bool>,
    /// The attempt that produced a check's result. It is not stored.
    pub attempt: Option<Attempt>,
    /// The names of the subjects that should have a value but have none, such as a mount that is missing or hangs. Any
    /// other subject that is no longer listed was removed.
    pub unmeasured: Vec<String>,
    /// The state of a pod or a container.
    pub run_state: Option<RunState>,
    /// True if a check that often lists the parts behind its failure cannot do so this time. Its one fault then stands
    /// for any of them.
    pub is_coarse: bool,
    /// The response times as they were measured, if a stall was then taken out of them. They are not stored.
    pub uncorrected: Pairs<f64>,
    /// The identifiers of the computer that a `host` check has measured. Apply moves them to the resource's state.
    pub identifiers: Option<Box<Identifiers>>,
}

schema_evolution::extensible!(Facts, "Facts");

/// The state of a pod or a container, which its health does not show: one that has completed is HEALTHY.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunState {
    /// It is meant to run, but is pending, restarting or paused, or none of its containers is ready.
    NotReady,
    /// It runs.
    Running,
    /// It has ended, is being deleted, or was never started.
    Stopped,
}

/// One part behind an aggregate metric, such as a mount behind `disk_usage_percent`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self", default)]
pub struct Subject {
    /// The metric.
    pub metric: String,
    /// The part's name.
    pub name: String,
    /// The part's own value.
    pub value: f64,
    /// Its relation to the metric.
    pub role: SubjectRole,
    /// True if it comes and goes by nature, like the mount of a container, and a metric of its own with it.
    pub is_transient: bool,
}

schema_evolution::extensible!(Subject, "Subject");

/// The relation of a [`Subject`] to its metric.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SubjectRole {
    /// The metric is the worst of its parts, so each part is compared with the limits.
    #[default]
    Measured,
    /// The metric counts or sums its parts, so each listed part is at fault while the metric is beyond a limit.
    Counted,
    /// A hint for the reader, such as the busiest process. It does not identify a fault.
    Hint,
}

impl Facts {
    /// Iterates over the subjects of a metric, worst first.
    pub fn subjects_of(&self, metric: &str) -> impl Iterator<Item = &Subject> {
        self.subjects.iter().filter(move |subject| subject.metric == metric)
    }

    /// Enforces the size limits and replaces control characters.
    pub(crate) fn sanitize(&mut self) {
        self.faults.truncate(MAX_FAULTS);
        self.faults.iter_mut().for_each(Fault::sanitize);
        self.subjects.retain(|subject| {
            subject.value.is_finite() && subject.metric.len() <= crate::metrics::MAX_NAME
        });
        self.subjects.truncate(MAX_ALL_SUBJECTS);
        for subject in &mut self.subjects {
            subject.name = subject_name(&subject.name);
        }
        let fits =
            |(name, time): &(&str, f64)| time.is_finite() && name.len() <= crate::metrics::MAX_NAME;
        let times = self.uncorrected.iter().map(|(name, time)| (name, *time));
        self.uncorrected = times.filter(fits).take(crate::metrics::MAX_EXTRA).collect();
        if let Some(identifiers) = &mut self.identifiers {
            **identifiers = identifiers.sanitized();
        }
        self.unmeasured.truncate(MAX_ALL_SUBJECTS);
        for name in &mut self.unmeasured {
            *name = subject_name(name);
        }
    }
}

impl Resource {
    /// Returns the state that a source has last reported for a pod or a container, if it is known.
    #[must_use]
    pub fn run_state(&self) -> Option<RunState> {
        let reason = || self.state.health.reason();
        self.state.metrics.facts().run_state.or_else(|| match self.spec.resource_type {
            ResourceType::KubernetesPod if self.status() == HealthStatus::Healthy => {
                Some(legacy_text::reasons::of_pod(&reason()))
            }
            ResourceType::Container => Some(legacy_text::reasons::of_container(&reason())),
            _ => None,
        })
    }
}

/// Converts a check's result for a reader that knows only this rules version.
pub fn for_rules(outcome: &mut Outcome, metrics: &mut Metrics, rules: u32) {
    let Some(facts) = metrics.facts.take_if(|_| rules < FAULT_RULES) else { return };
    let (Outcome::Passed { message: text } | Outcome::Failed { reason: text, .. }) = outcome;
    let mut named: Vec<&str> = Vec::new();
    for subject in &facts.subjects {
        if !named.contains(&subject.metric.as_str()) {
            named.push(&subject.metric);
            legacy_text::subjects::append(text, &subject.metric, &subject.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_mounts() -> Metrics {
        let mut metrics = Metrics { cpu_usage_percent: Some(3.0), ..Metrics::default() };
        let mount = |name: &str, value| Subject {
            metric: "used".into(),
            name: name.into(),
            value,
            ..Subject::default()
        };
        metrics.facts_mut().subjects = vec![mount("/srv", 97.0), mount("/", 12.0)];
        metrics.facts_mut().faults = vec![Fault::new("raid", "md0 is degraded").about("md0")];
        metrics
    }

    #[test]
    fn facts_survive_both_encodings_and_leave_what_follows_intact() {
        let sent = (with_mounts(), 7_u8);
        let bytes = postcard::to_vec(&sent).unwrap();
        assert_eq!(postcard::from_bytes::<(Metrics, u8)>(&bytes).unwrap(), sent);
        let json = serde_json::to_string(&sent).unwrap();
        assert_eq!(serde_json::from_str::<(Metrics, u8)>(&json).unwrap(), sent);
    }

    #[test]
    fn a_reported_run_state_takes_precedence_over_the_reason() {
        let id = crate::ResourceId::from_natural("container:local:web");
        let spec = crate::ResourceSpec::fed(id, ResourceType::Container, "web", "");
        let mut container = Resource::detached(spec.into());
        assert_eq!(container.run_state(), Some(RunState::Running));
        container.state.metrics.facts_mut().run_state = Some(RunState::Stopped);
        assert_eq!(container.run_state(), Some(RunState::Stopped));
    }

    #[test]
    fn an_older_reader_gets_the_bytes_and_the_text_of_its_version() {
        let mut outcome = Outcome::passed();
        let mut metrics = with_mounts();
        for_rules(&mut outcome, &mut metrics, FAULT_RULES);
        assert_eq!(metrics, with_mounts());

        for_rules(&mut outcome, &mut metrics, FAULT_RULES - 1);
        assert_eq!(outcome, Outcome::Passed { message: "used concerns /srv".to_owned() });
        let released = [&[1][..], &3.0_f64.to_le_bytes(), &[0; 6]].concat();
        assert_eq!(postcard::to_vec(&metrics).unwrap(), released);
        assert_eq!(postcard::from_bytes::<Metrics>(&released).unwrap(), metrics);
    }
}

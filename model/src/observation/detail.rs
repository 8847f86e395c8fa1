//! The subject, the value and the state of measurement of a fault, and their removal for older readers.

use serde::{Deserialize, Serialize};

use super::{Fault, LEGACY_MAX_FAULTS, SourceObservation};
use crate::{
    HealthStatus, Severity, WallTime,
    fault::{Ending, FAULT_RULES, OpenFault, subject_name},
    outcome::sanitize,
    schema_evolution,
    threshold::Direction,
};

/// The fields that a fault has gained with [`FAULT_RULES`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self", default)]
pub struct Detail {
    subject: Option<String>,
    value: Option<f64>,
    limit: Option<f64>,
    is_unmeasured: bool,
    ending: Option<Ending>,
    code: Option<String>,
    successor: Option<String>,
}

schema_evolution::extensible!(Detail, "Detail");

/// The numbers are finite.
impl Eq for Detail {}

impl Detail {
    pub(super) fn sanitize(&mut self) {
        self.subject = self.subject.as_deref().map(subject_name);
        self.code = self.code.as_deref().map(subject_name);
        self.successor = self.successor.as_deref().map(subject_name);
        self.value = self.value.filter(|value| value.is_finite());
        self.limit = self.limit.filter(|limit| limit.is_finite());
    }
}

impl Fault {
    /// Sets the affected part, such as a mount. Faults with the same name and different subjects are different faults.
    #[must_use]
    pub fn about(mut self, subject: impl AsRef<str>) -> Self {
        self.detail.get_or_insert_default().subject = Some(subject_name(subject.as_ref()));
        self
    }

    /// Sets a code other than the name, for a rule whose levels have released names. Those cannot change, because each
    /// holds a stored timer.
    #[must_use]
    pub fn with_code(mut self, code: &str) -> Self {
        self.detail.get_or_insert_default().code = Some(code.to_owned());
        self
    }

    /// Sets the measured value, and the limit that it violates.
    #[must_use]
    pub fn measuring(mut self, value: f64, limit: Option<f64>) -> Self {
        let detail = self.detail.get_or_insert_default();
        detail.value = Some(value).filter(|value| value.is_finite());
        detail.limit = limit.filter(|limit| limit.is_finite());
        self
    }

    /// Marks the subject as no longer measurable. As long as a source reports that, the fault stays as it was, until a
    /// person dismisses it or [`crate::fault::MAX_UNMEASURED`] has passed. Without steps it has no status meanwhile,
    /// but stays open and keeps its timer.
    #[must_use]
    pub fn unmeasured(mut self) -> Self {
        self.detail.get_or_insert_default().is_unmeasured = true;
        self
    }

    /// Turns the fault into the record of how it ended, which has no effect. A fault that is merely absent has
    /// recovered.
    #[must_use]
    pub fn ended(mut self, how: Ending) -> Self {
        let detail = self.detail.get_or_insert_default();
        detail.ending = Some(how);
        detail.is_unmeasured = false;
        self.steps.clear();
        self
    }

    /// Turns an open fault into the record that the threshold on `metric` continues it, at the level that ends its
    /// name. If the value is within that threshold, the fault has recovered.
    #[must_use]
    pub fn continued_as(mut self, metric: &str) -> Self {
        self.detail.get_or_insert_default().successor = Some(metric.to_owned());
        self.ended(Ending::Recovered)
    }

    /// Returns the metric whose threshold continues the fault, if this is the record of that.
    pub(crate) fn successor(&self) -> Option<&str> {
        self.detail.as_ref()?.successor.as_deref()
    }

    /// Returns the affected part.
    #[must_use]
    pub fn subject(&self) -> Option<&str> {
        self.detail.as_ref()?.subject.as_deref()
    }

    /// Returns the measured value.
    #[must_use]
    pub fn value(&self) -> Option<f64> {
        self.detail.as_ref()?.value
    }

    /// Returns the limit that the value violates.
    #[must_use]
    pub fn limit(&self) -> Option<f64> {
        self.detail.as_ref()?.limit
    }

    /// Returns the side of its limit on which the value is, if it has both.
    #[must_use]
    pub fn direction(&self) -> Option<Direction> {
        let is_below = self.value()? < self.limit()?;
        Some(if is_below { Direction::Below } else { Direction::Above })
    }

    /// Returns the identity: the code and the subject. By default, the code is the name without `:warning` or
    /// `:critical`, by which the two limits of one fault get a timer each.
    #[must_use]
    pub fn id(&self) -> (&str, Option<&str>) {
        let code = self.detail.as_ref().and_then(|detail| detail.code.as_deref());
        let stem = [":warning", ":critical"].iter().find_map(|level| self.name.strip_suffix(level));
        (code.or(stem).unwrap_or(&self.name), self.subject())
    }

    /// Returns true if it is unmeasured and has no status, because the resource as a whole cannot be measured.
    pub(crate) fn is_suspended(&self) -> bool {
        self.is_unmeasured() && self.steps.is_empty()
    }

    /// Returns true if the details are equal apart from the value, which changes too often to be stored each time.
    pub(super) fn has_details_of(&self, other: &Self) -> bool {
        let details = |it: &Self| (it.limit(), it.is_unmeasured(), it.ending());
        self.id() == other.id() && details(self) == details(other)
    }

    /// Returns true if the subject can no longer be measured.
    #[must_use]
    pub fn is_unmeasured(&self) -> bool {
        self.detail.as_ref().is_some_and(|detail| detail.is_unmeasured)
    }

    /// Returns the way in which the fault ended, if this is the record of that.
    #[must_use]
    pub fn ending(&self) -> Option<Ending> {
        self.detail.as_ref()?.ending
    }

    /// Returns the severity of the worst step.
    #[must_use]
    pub fn severity(&self) -> Option<Severity> {
        self.steps.iter().filter_map(|step| step.status.severity()).max()
    }

    pub(crate) fn opened(&self, severity: Severity, since: WallTime) -> OpenFault {
        OpenFault {
            subject: self.subject().map(str::to_owned),
            value: self.value(),
            limit: self.limit(),
            is_measured: !self.is_unmeasured(),
            is_news: self.because.is_none(),
            ..OpenFault::new(self.id().0, severity, self.reason.clone(), since)
        }
    }
}

impl HealthStatus {
    /// Returns the severity of WARNING and CRITICAL.
    #[must_use]
    pub fn severity(self) -> Option<Severity> {
        match self {
            Self::Warning => Some(Severity::Warning),
            Self::Critical => Some(Severity::Critical),
            Self::Healthy | Self::Unknown | Self::Maintenance => None,
        }
    }
}

impl SourceObservation {
    /// Converts the observation for a reader that knows only this rules version: the subjects of one name become one
    /// fault. Returns true if anything was left out.
    pub fn for_rules(&mut self, rules: u32) -> bool {
        let has_additions = self.metrics.facts.is_some()
            || self.faults.len() > LEGACY_MAX_FAULTS
            || self.faults.iter().any(|fault| fault.detail.is_some());
        if rules >= FAULT_RULES || !has_additions {
            return false;
        }
        self.metrics.facts = None;
        for mut fault in std::mem::take(&mut self.faults) {
            let detail = fault.detail.take().unwrap_or_default();
            if detail.ending.is_some() {
                continue;
            }
            let same = self.faults.iter_mut().find(|known| known.name == fault.name);
            match same.filter(|_| detail.subject.is_some()) {
                Some(known) => known.merge(fault),
                None => self.faults.push(fault),
            }
        }
        self.truncate(LEGACY_MAX_FAULTS);
        true
    }
}

impl Fault {
    fn merge(&mut self, mut other: Self) {
        if other.severity() > self.severity() {
            std::mem::swap(self, &mut other);
        }
        self.lasted = self.lasted.max(other.lasted);
        if self.reason != other.reason {
            self.reason = sanitize(&format!("{}; {}", self.reason, other.reason));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Millis;

    fn full(mount: &str) -> Fault {
        Fault::new("full", format!("{mount} is full")).about(mount).measuring(99.0, Some(95.0))
    }

    #[test]
    fn a_fault_has_the_released_encoding_until_it_has_a_detail() {
        let plain = Fault::new("a", "b");
        assert_eq!(postcard::to_vec(&plain).unwrap(), [1, b'a', 1, b'b', 0, 0, 0]);
        let both = vec![full("/srv").unmeasured(), plain];
        let bytes = postcard::to_vec(&both).unwrap();
        assert_eq!(postcard::from_bytes::<Vec<Fault>>(&bytes).unwrap(), both);
        let json = serde_json::to_string(&both).unwrap();
        assert_eq!(serde_json::from_str::<Vec<Fault>>(&json).unwrap(), both);
    }

    #[test]
    fn an_older_reader_gets_one_fault_per_name_with_the_worst_steps() {
        let mut observation = SourceObservation::default()
            .with(full("/a").warning(Millis(0)))
            .with(full("/gone").ended(Ending::Removed))
            .with(full("/b").critical(Millis(0)));
        assert!(!observation.for_rules(FAULT_RULES));
        assert!(observation.for_rules(FAULT_RULES - 1));
        let merged = Fault::new("full", "/b is full; /a is full").critical(Millis(0));
        assert_eq!(observation.faults, [merged]);
    }

    #[test]
    fn long_subjects_that_differ_at_the_end_stay_different() {
        let long = |end: &str| full(&format!("{}{end}", "/é".repeat(200)));
        assert_ne!(long("1").id(), long("2").id());
        let mut again = long("1");
        again.sanitize();
        assert_eq!(again.id(), long("1").id());
    }
}

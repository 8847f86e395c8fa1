//! The faults of a resource: what is wrong with it now, and how the latest faults ended.
//!
//! A fault's identity is its code and subject. Checks and sources report [`crate::observation::Fault`]s, thresholds
//! raise their own, and `health/open_faults.rs` tracks all of them.
//!
//! Invariant: only a measurement ends a fault as [`Ending::Recovered`].

use serde::{Deserialize, Serialize};

use crate::{
    HealthStatus, Millis, Resource, ResourceType, Severity, WallTime, legacy_text,
    observation::Fault, outcome::sanitize, pause::is_pause, schema_evolution,
};

/// First rules version whose nodes track faults, and can read [`crate::facts::Facts`] and the subject of a fault.
pub const FAULT_RULES: u32 = 9;
/// A fault whose subject has not been measured for this long ends as [`Ending::NoData`].
pub const MAX_UNMEASURED: Millis = Millis::from_secs(86_400);
/// Maximum length of a subject, in characters.
const MAX_SUBJECT_CHARS: usize = 120;

/// One thing that is wrong with a resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct OpenFault {
    /// The check, the metric of a threshold, or a rule.
    pub code: String,
    /// The affected part, such as a mount, a port or a sender.
    pub subject: Option<String>,
    /// The current severity.
    pub severity: Severity,
    /// The time at which it began to affect the health.
    pub since: WallTime,
    /// The last measured value.
    pub value: Option<f64>,
    /// The limit that the value violates.
    pub limit: Option<f64>,
    /// The description, for users.
    pub text: String,
    /// False while its subject cannot be measured.
    pub is_measured: bool,
    /// False if it calls for no notification of its own: another resource causes it, or it only describes more exactly
    /// a fault that was already open.
    pub is_news: bool,
}

schema_evolution::extensible!(OpenFault, "OpenFault");

/// The way in which a fault ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// A measurement showed that it is over.
    Recovered,
    /// Its subject, its threshold or its resource was removed.
    Removed,
    /// Its subject now belongs to another resource.
    Moved,
    /// Its subject could not be measured for [`MAX_UNMEASURED`].
    NoData,
    /// A person dismissed it while its subject could not be measured.
    Dismissed,
}

/// A fault that has ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct EndedFault {
    /// Its last state.
    pub fault: OpenFault,
    /// The way in which it ended.
    pub how: Ending,
    /// The time at which it ended.
    pub at: WallTime,
}

/// The kind of explanation in a resource's reason, for programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReasonCode {
    /// There has been no result yet.
    NotChecked,
    /// A job's report is late.
    Overdue,
    /// The monitor cannot check or observe the resource.
    Stale,
    /// The check is paused.
    Paused,
    /// The resource is in maintenance.
    Maintenance,
    /// The status changes too often, so the worst one is held.
    Flapping,
    /// The resource has faults.
    Faults,
    /// Nothing is wrong.
    Ok,
    /// Nothing is wrong, and the resource is not in use, like a port without a link.
    Unused,
}

impl OpenFault {
    /// The code of the fault of a job whose report is late.
    pub const OVERDUE: &str = "overdue";

    /// Creates a measured fault without a subject, value or limit.
    #[must_use]
    pub fn new(code: &str, severity: Severity, text: impl Into<String>, since: WallTime) -> Self {
        Self {
            code: code.to_owned(),
            subject: None,
            severity,
            since,
            value: None,
            limit: None,
            text: text.into(),
            is_measured: true,
            is_news: true,
        }
    }

    /// Returns the code and the subject.
    #[must_use]
    pub fn id(&self) -> (&str, Option<&str>) {
        (&self.code, self.subject.as_deref())
    }

    /// Returns the form that events carry.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        serde_json::json!({
            "code": self.code,
            "subject": self.subject,
            "severity": self.severity,
            "since": self.since,
            "value": self.value,
            "limit": self.limit,
            "text": self.text,
            "measured": self.is_measured,
        })
    }
}

impl EndedFault {
    /// Returns the form that events carry.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        let mut json = self.fault.to_json();
        json["ending"] = self.how.as_str().into();
        json["ended_at"] = serde_json::json!(self.at);
        json
    }
}

impl Ending {
    /// All endings.
    pub const ALL: [Self; 5] =
        [Self::Recovered, Self::Removed, Self::Moved, Self::NoData, Self::Dismissed];

    /// Returns the name used in documents.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Recovered => "recovered",
            Self::Removed => "removed",
            Self::Moved => "moved",
            Self::NoData => "no_data",
            Self::Dismissed => "dismissed",
        }
    }
}

impl ReasonCode {
    /// All codes.
    pub const ALL: [Self; 9] = [
        Self::NotChecked,
        Self::Overdue,
        Self::Stale,
        Self::Paused,
        Self::Maintenance,
        Self::Flapping,
        Self::Faults,
        Self::Ok,
        Self::Unused,
    ];

    /// Returns the name used in documents.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NotChecked => "not_checked",
            Self::Overdue => "overdue",
            Self::Stale => "stale",
            Self::Paused => "paused",
            Self::Maintenance => "maintenance",
            Self::Flapping => "flapping",
            Self::Faults => "faults",
            Self::Ok => "ok",
            Self::Unused => "unused",
        }
    }
}

impl Resource {
    /// Returns the open faults, worst first. A WARNING or CRITICAL resource has at least one.
    #[must_use]
    pub fn faults(&self) -> Vec<OpenFault> {
        let tracked = self.state.faults.iter().flat_map(|faults| faults.open());
        let mut faults: Vec<OpenFault> = tracked.cloned().collect();
        faults.sort_by_key(|fault| (std::cmp::Reverse(fault.severity), fault.since));
        if faults.is_empty() {
            faults.extend(self.untracked_fault());
        }
        faults
    }

    /// Describes a status that no tracked fault explains, as while some nodes run version 0.4.0.
    fn untracked_fault(&self) -> Option<OpenFault> {
        let health = &self.state.health;
        let (code, severity) = match health.status() {
            HealthStatus::Warning => (Fault::CHECK, Severity::Warning),
            HealthStatus::Critical => (Fault::CHECK, Severity::Critical),
            HealthStatus::Unknown if self.is_overdue() => (OpenFault::OVERDUE, Severity::Critical),
            HealthStatus::Unknown | HealthStatus::Healthy | HealthStatus::Maintenance => {
                return None;
            }
        };
        let fault = OpenFault::new(code, severity, health.reason(), self.state.health_since);
        Some(OpenFault { is_news: false, ..fault })
    }

    /// Returns the latest faults that have ended, oldest first.
    #[must_use]
    pub fn ended_faults(&self) -> &[EndedFault] {
        self.state.faults.as_ref().map_or(&[], |faults| faults.ended())
    }

    /// Returns true if a job's report is late, also during a maintenance window.
    #[must_use]
    pub fn is_overdue(&self) -> bool {
        let health = &self.state.health;
        if !health.tracks_faults() {
            return health.is_overdue_by_reason();
        }
        health.beneath() == HealthStatus::Unknown
            && self.state.faults.as_ref().is_some_and(|faults| faults.is_overdue())
    }

    /// Returns the kind of explanation in the reason.
    #[must_use]
    pub fn reason_code(&self) -> ReasonCode {
        let health = &self.state.health;
        match health.status() {
            HealthStatus::Maintenance if health.maintenance().is_some_and(is_pause) => {
                ReasonCode::Paused
            }
            HealthStatus::Maintenance => ReasonCode::Maintenance,
            HealthStatus::Unknown if self.is_overdue() => ReasonCode::Overdue,
            HealthStatus::Unknown if health.is_unchecked() => ReasonCode::NotChecked,
            HealthStatus::Unknown => ReasonCode::Stale,
            _ if health.is_flapping() => ReasonCode::Flapping,
            HealthStatus::Warning | HealthStatus::Critical => ReasonCode::Faults,
            HealthStatus::Healthy if self.is_unused() => ReasonCode::Unused,
            HealthStatus::Healthy => ReasonCode::Ok,
        }
    }

    fn is_unused(&self) -> bool {
        match self.state.metrics.facts().is_used {
            Some(is_used) => !is_used,
            None => {
                self.spec.resource_type == ResourceType::NetworkInterface
                    && legacy_text::reasons::is_unused_port(&self.state.health.reason())
            }
        }
    }

    /// Returns true while the first result or report is outstanding. `last_updated` is then the time of the declaration.
    #[must_use]
    pub fn is_never_observed(&self) -> bool {
        match self.spec.check.ttl() {
            Some(_) => self.state.pushed_at.is_none(),
            None => self.state.health.is_unchecked(),
        }
    }

    /// Edits the reasons, and the texts and subjects of the faults, in a copy for display.
    pub fn edit_texts(&mut self, edit: impl Fn(&mut String)) {
        self.state.health.edit_reasons(&edit);
        self.state.metrics.facts = None;
        for fault in self.state.faults.iter_mut().flat_map(|faults| faults.all_mut()) {
            edit(&mut fault.text);
            fault.subject.iter_mut().for_each(&edit);
        }
    }
}

/// Shortens a subject and replaces its control characters, because it comes from the target.
#[must_use]
pub fn subject_name(subject: &str) -> String {
    let Some((end, _)) = subject.char_indices().nth(MAX_SUBJECT_CHARS) else {
        return sanitize(subject);
    };
    // Long paths and names tend to differ at their ends, and the subject is an identity.
    let kept = subject[..end].chars().count() / 2;
    let start: String = subject.chars().take(kept - 1).collect();
    let tail: String = subject.chars().skip(subject.chars().count() - kept).collect();
    sanitize(&format!("{start}…{tail}"))
}

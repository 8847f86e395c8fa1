//! One alert, from the first sign to its end.

use std::borrow::Cow;

use model::{Millis, ShardTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::{Fingerprint, Labels, NAME, Now, labels, labels::value};

/// The name of the alerts that the health of resources raises.
pub const HEALTH: &str = "BellwetherHealth";

/// Evaluations are meant for multiples of their interval, and the two clocks do not tick together.
const JITTER: Millis = Millis(50);

/// Urgency of an alert. A rise is notified, a fall is not.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Level(u8);

impl Level {
    /// A severity whose rank is not known, such as `P3`.
    pub const UNRANKED: Self = Self(0);
    /// The level of `severity="warning"`.
    pub const WARNING: Self = Self(3);
    /// The level of `severity="critical"`.
    pub const CRITICAL: Self = Self(5);

    /// The level of a `severity` label.
    #[must_use]
    pub fn of(severity: &str) -> Self {
        match severity {
            "info" | "none" => Self(1),
            "unknown" => Self(2),
            "warning" => Self::WARNING,
            "error" => Self(4),
            "critical" => Self::CRITICAL,
            _ => Self::UNRANKED,
        }
    }
}

/// Marks an alert as the outage of a resource, which is notified and escalated apart from earlier outages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outage {
    /// Follows the resource's health even if its owner has fixed the `severity` label.
    pub level: Level,
    /// Start of the outage, which precedes firing by the hold time.
    pub since: WallTime,
}

/// The [`Wanted::subject`] of a resource's outage, or of the alert that it cannot be checked.
#[must_use]
pub fn resource_subject(resource: &str, is_outage: bool) -> Fingerprint {
    Fingerprint::of(&labels([(if is_outage { "outage" } else { "unchecked" }, resource)]))
}

/// What is wrong now, by a rule or by the health of a resource.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Wanted {
    /// What tells it from others.
    pub labels: Labels,
    /// What describes it.
    pub annotations: Labels,
    /// The value of its rule's query.
    pub value: String,
    /// Where to look.
    pub link: String,
    /// How long it must last to fire.
    pub hold: Millis,
    /// Why nobody is to be told: it follows from something else, or is in maintenance.
    pub excuse: Option<String>,
    /// For so long after an excuse it may still go away.
    pub grace: Millis,
    /// Identifies the alert across changes of its labels. Without it, other labels make another alert.
    pub subject: Option<Fingerprint>,
    /// Set for the outage of a resource.
    pub outage: Option<Outage>,
    /// How many resources follow from it, and the first of them.
    pub impact: (usize, Vec<String>),
}

/// An alert that a client has sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posted {
    /// What tells it from others.
    pub labels: Labels,
    /// What describes it.
    pub annotations: Labels,
    /// Where to look.
    pub link: String,
    /// Since when it fires.
    pub starts_at: WallTime,
    /// For how long it was to go on when it was sent; zero if it has ended.
    pub lasts: Millis,
}

/// An alert. After its end it stays until all have been told.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Alert {
    /// What tells it from others.
    pub labels: Labels,
    /// What describes it.
    pub annotations: Labels,
    /// The value of its rule's query.
    pub value: String,
    /// Where to look.
    pub link: String,
    /// Who raises it.
    pub origin: String,
    /// Since when it is wanted; absent if it is not.
    pub active: Option<Now>,
    /// How long it must be wanted to fire.
    pub hold: Millis,
    /// When it last began to fire.
    pub fired: Option<Now>,
    /// When that ended.
    pub ended: Option<Now>,
    /// When it ends unless it is wanted again.
    pub expires: Option<Now>,
    /// See [`Wanted::excuse`].
    pub excuse: Option<String>,
    /// Who has acknowledged it.
    pub taken_by: Option<String>,
    /// The incident that it belongs to; 0 until it fires.
    pub incident: u64,
    pub(crate) excused_until: Option<ShardTime>,
    pub(crate) taken_until: Option<ShardTime>,
    /// What muted it when the incident was last told of that.
    pub(crate) hushed: Option<String>,
    /// It ended because its resource or rule was removed, not because anything recovered.
    #[serde(skip_serializing_if = "is_default")]
    pub is_removed: bool,
    /// Start of the outage; set only for the outage of a resource.
    #[serde(skip_serializing_if = "is_default")]
    pub outage_since: Option<WallTime>,
    /// Highest level, until an improvement has lasted.
    pub level: Level,
    /// See [`Wanted::subject`].
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) subject: Option<Fingerprint>,
    /// Set while an outage is better than its `level`.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) improved: Option<Improvement>,
    /// Value of the desk's sequence when it last got worse or was unmuted. Channels notified before that are
    /// notified again.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) sequence: u64,
    /// See [`crate::Desk::withhold_ends`].
    #[serde(skip)]
    pub(crate) is_end_withheld: bool,
    /// Validity that its client last gave a posted alert.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) lifetime: Option<Millis>,
}

/// An outage that has improved stays on its routes for a while, so that one that wavers does not page again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Improvement {
    pub(crate) since: ShardTime,
    /// The current level.
    pub(crate) level: Level,
    /// `severity` and `health_status` before the improvement.
    pub(crate) peak_labels: Labels,
    /// A message has shown the lower level, so a relapse must be notified.
    pub(crate) was_sent: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Alert {
    /// Whether it fires.
    #[must_use]
    pub fn is_firing(&self) -> bool {
        self.fired.is_some() && self.ended.is_none()
    }

    /// True while receivers must not be sent "resolved": it fires, or its resource is unhealthy again.
    pub(crate) fn is_unresolved(&self) -> bool {
        self.is_firing() || self.is_end_withheld
    }

    /// True for the outage of a resource.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        self.outage_since.is_some()
    }

    /// True if wanting it again unchanged would do nothing, because no hold or grace time is running.
    #[must_use]
    pub fn is_steady(&self) -> bool {
        self.excused_until.is_none() && (self.is_firing() || self.excuse.is_some())
    }

    /// The labels that select its routes.
    #[must_use]
    pub fn routing_labels(&self) -> Cow<'_, Labels> {
        match &self.improved {
            Some(improved) => Cow::Owned(
                self.labels.clone().into_iter().chain(improved.peak_labels.clone()).collect(),
            ),
            None => Cow::Borrowed(&self.labels),
        }
    }

    /// Completes a stored record, which may be of version 0.2.0.
    pub(crate) fn restore(&mut self) {
        let is_of_resource = self.origin.starts_with("health/");
        // Until the leader has seen how the resource is.
        self.is_end_withheld = is_of_resource && self.ended.is_some();
        if self.level == Level::UNRANKED {
            self.level = Level::of(self.label("severity"));
        }
        if self.subject.is_none() && is_of_resource {
            let is_outage = self.label("health_status") != "UNKNOWN";
            self.subject = Some(resource_subject(self.label("resource_id"), is_outage));
            let since = self.active.or(self.fired).unwrap_or_default().wall;
            self.outage_since = is_outage.then_some(since);
        }
    }

    /// `firing`, `pending` or `resolved`.
    #[must_use]
    pub fn state(&self) -> &'static str {
        match self.active {
            _ if self.is_firing() => "firing",
            Some(_) => "pending",
            None => "resolved",
        }
    }

    /// The value of a label; empty if there is none.
    #[must_use]
    pub fn label(&self, name: &str) -> &str {
        value(&self.labels, name)
    }

    /// What is wrong, in a line.
    #[must_use]
    pub fn summary(&self) -> &str {
        let told = ["summary", "description", "message"]
            .into_iter()
            .find_map(|name| self.annotations.get(name));
        told.and_then(|text| text.lines().next()).unwrap_or_else(|| self.label(NAME))
    }

    /// Start and end: of the outage, or else of firing.
    #[must_use]
    pub fn times(&self) -> (WallTime, Option<WallTime>) {
        let began = self.outage_since.unwrap_or(self.fired.unwrap_or_default().wall);
        (began, self.ended.map(|ended| ended.wall))
    }

    /// Takes in that it is wanted. Says whether a successor must know at once.
    pub(crate) fn want(&mut self, wanted: Wanted, now: Now) -> bool {
        let before = (self.active, self.expires, self.excuse.clone(), self.excused_until);
        if self.active.is_none() {
            (self.active, self.is_removed) = (Some(now), false);
            self.outage_since = wanted.outage.map(|outage| outage.since.min(now.wall));
        }
        (self.annotations, self.value, self.link) = (wanted.annotations, wanted.value, wanted.link);
        (self.hold, self.expires) = (wanted.hold, None);
        if wanted.excuse.is_some() {
            (self.excuse, self.excused_until) = (wanted.excuse, None);
        } else if self.excuse.is_some()
            && *self.excused_until.get_or_insert(now.time.plus(wanted.grace)) <= now.time
        {
            (self.excuse, self.excused_until) = (None, None);
        }
        before != (self.active, self.expires, self.excuse.clone(), self.excused_until)
    }

    /// Whether it has waited long enough to fire.
    pub(crate) fn is_due(&self, now: Now) -> bool {
        let has_lasted =
            self.active.is_some_and(|since| since.time.plus(self.hold) <= now.time.plus(JITTER));
        has_lasted && !self.is_firing() && self.excuse.is_none()
    }

    pub(crate) fn has_expired(&self, now: Now) -> bool {
        self.expires.is_some_and(|at| at.time <= now.time.plus(JITTER))
    }
}

//! One alert, from the first sign to its end.

use model::{Millis, ShardTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::{Fingerprint, Labels, NAME, Now, labels::value};

/// Evaluations are meant for multiples of their interval, and the two clocks do not tick together.
const JITTER: Millis = Millis(50);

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
    /// The alert that it goes on from, such as a warning that has become critical: it need not wait again.
    pub follows: Option<Fingerprint>,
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
}

impl Alert {
    /// Whether it fires.
    #[must_use]
    pub fn is_firing(&self) -> bool {
        self.fired.is_some() && self.ended.is_none()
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

    /// When it began to fire, and when that ended.
    #[must_use]
    pub fn times(&self) -> (WallTime, Option<WallTime>) {
        (self.fired.unwrap_or_default().wall, self.ended.map(|ended| ended.wall))
    }

    /// Takes in that it is wanted. Says whether a successor must know at once.
    pub(crate) fn want(&mut self, wanted: Wanted, now: Now) -> bool {
        let before = (self.active, self.expires, self.excuse.clone(), self.excused_until);
        self.active.get_or_insert(now);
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

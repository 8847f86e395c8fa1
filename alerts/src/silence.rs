//! Silences, in the form of Alertmanager's API.

use model::WallTime;
use serde::{Deserialize, Serialize};
use series::{Matcher, Operator};

use crate::{Labels, Matchers};

/// Mutes the alerts that match, for a time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Silence {
    /// A UUID; empty in a request for a new one.
    pub id: String,
    /// All must hold.
    pub matchers: Vec<Condition>,
    /// From when.
    pub starts_at: WallTime,
    /// Until when.
    pub ends_at: WallTime,
    /// When it was last written.
    pub updated_at: WallTime,
    /// By whom.
    pub created_by: String,
    /// Why.
    pub comment: String,
}

/// A matcher of a silence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    /// The label.
    pub name: String,
    /// A value or a pattern.
    pub value: String,
    /// Whether it is a pattern.
    pub is_regex: bool,
    /// False turns it round.
    #[serde(default = "yes")]
    pub is_equal: bool,
}

fn yes() -> bool {
    true
}

impl Condition {
    /// How it compares.
    #[must_use]
    pub fn operator(&self) -> Operator {
        match (self.is_regex, self.is_equal) {
            (false, true) => Operator::Is,
            (false, false) => Operator::IsNot,
            (true, true) => Operator::Matches,
            (true, false) => Operator::MatchesNot,
        }
    }
}

impl Silence {
    /// `pending`, `active` or `expired`.
    #[must_use]
    pub fn state(&self, now: WallTime) -> &'static str {
        match now {
            _ if now >= self.ends_at => "expired",
            _ if now < self.starts_at => "pending",
            _ => "active",
        }
    }

    /// Its matchers.
    ///
    /// # Errors
    /// One is wrong, or together they would silence every alert.
    pub fn compile(&self) -> Result<Matchers, String> {
        if self.matchers.iter().any(|one| one.name.is_empty()) {
            return Err("a matcher has no name".to_owned());
        }
        let all =
            self.matchers.iter().map(|one| Matcher::new(&one.name, one.operator(), &one.value));
        let all = Matchers(all.collect::<Result<_, _>>()?);
        // As in Alertmanager, `a!="b"` alone is allowed.
        let narrows = !all.admit(&Labels::new()) || self.matchers.iter().any(|one| !one.is_equal);
        if narrows {
            Ok(all)
        } else {
            Err("at least one matcher must not match the empty string".to_owned())
        }
    }

    /// The same, ended now.
    #[must_use]
    pub fn expired(&self, now: WallTime) -> Self {
        Self {
            starts_at: self.starts_at.min(now),
            ends_at: self.ends_at.min(now),
            updated_at: now,
            ..self.clone()
        }
    }

    /// Whether `next` may keep its id: what it has muted so far stays true.
    #[must_use]
    pub fn may_become(&self, next: &Self, now: WallTime) -> bool {
        self.matchers == next.matchers
            && match self.state(now) {
                "active" => self.starts_at.0 / 1_000 == next.starts_at.0 / 1_000,
                state => state == "pending",
            }
    }
}

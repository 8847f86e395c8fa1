//! Silences, in the format of Alertmanager's API.

use model::WallTime;
use serde::{Deserialize, Serialize};
use series::{Matcher, Operator};

use crate::{Labels, Matchers, Scope};

/// Mutes matching alerts for a period.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Silence {
    /// A UUID; empty in a request to create a silence.
    pub id: String,
    /// Matchers that must all match.
    pub matchers: Vec<SilenceMatcher>,
    /// Start time.
    pub starts_at: WallTime,
    /// End time.
    pub ends_at: WallTime,
    /// Time of the last update.
    pub updated_at: WallTime,
    /// Author.
    pub created_by: String,
    /// Reason for the silence.
    pub comment: String,
}

/// A matcher of a silence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SilenceMatcher {
    /// Label name.
    pub name: String,
    /// Value or regular expression.
    pub value: String,
    /// True if `value` is a regular expression.
    pub is_regex: bool,
    /// False negates the matcher.
    #[serde(default = "default_true")]
    pub is_equal: bool,
}

fn default_true() -> bool {
    true
}

impl SilenceMatcher {
    /// Returns the comparison operator.
    #[must_use]
    pub fn operator(&self) -> Operator {
        match (self.is_regex, self.is_equal) {
            (false, true) => Operator::Equal,
            (false, false) => Operator::NotEqual,
            (true, true) => Operator::Matches,
            (true, false) => Operator::MatchesNot,
        }
    }
}

impl Silence {
    /// Returns `pending`, `active` or `expired`.
    #[must_use]
    pub fn state(&self, now: WallTime) -> &'static str {
        match now {
            _ if now >= self.ends_at => "expired",
            _ if now < self.starts_at => "pending",
            _ => "active",
        }
    }

    /// Compiles the matchers.
    ///
    /// # Errors
    ///
    /// Fails if a matcher is invalid, or if together they would silence every alert.
    pub fn compile(&self) -> Result<Matchers, String> {
        if self.matchers.iter().any(|one| one.name.is_empty()) {
            return Err("a matcher has no name".to_owned());
        }
        let all =
            self.matchers.iter().map(|one| Matcher::new(&one.name, one.operator(), &one.value));
        let all = Matchers(all.collect::<Result<_, _>>()?);
        // As in Alertmanager, `a!="b"` alone is allowed.
        let narrows = !all.matches(&Labels::new()) || self.matchers.iter().any(|one| !one.is_equal);
        if narrows {
            Ok(all)
        } else {
            Err("at least one matcher must not match the empty string".to_owned())
        }
    }

    /// True if it can mute only alerts in the scope.
    #[must_use]
    pub fn is_within(&self, scope: &Scope) -> bool {
        // Other matchers cannot matter, and regular expressions are expensive to compile.
        let is_relevant =
            |one: &&SilenceMatcher| scope.matchers().iter().any(|own| own.name == one.name);
        let relevant = self.matchers.iter().filter(is_relevant);
        let compiled =
            relevant.filter_map(|one| Matcher::new(&one.name, one.operator(), &one.value).ok());
        scope.covers(&compiled.collect::<Vec<_>>())
    }

    /// Appends the scope's matchers, unless its own already keep it within the scope.
    pub fn confine(&mut self, scope: &Scope) {
        if self.is_within(scope) {
            return;
        }
        for matcher in scope.matchers() {
            let added = SilenceMatcher {
                name: matcher.name.clone(),
                value: matcher.value.clone(),
                is_regex: matches!(matcher.operator, Operator::Matches | Operator::MatchesNot),
                is_equal: matches!(matcher.operator, Operator::Equal | Operator::Matches),
            };
            if !self.matchers.contains(&added) {
                self.matchers.push(added);
            }
        }
    }

    /// Returns a copy that expires at `now`.
    #[must_use]
    pub fn expired(&self, now: WallTime) -> Self {
        Self {
            starts_at: self.starts_at.min(now),
            ends_at: self.ends_at.min(now),
            updated_at: now,
            ..self.clone()
        }
    }

    /// True if `next` may keep this silence's id, because it does not change what was muted in the past.
    #[must_use]
    pub fn can_update_to(&self, next: &Self, now: WallTime) -> bool {
        self.matchers == next.matchers
            && match self.state(now) {
                "active" => self.starts_at.0 / 1_000 == next.starts_at.0 / 1_000,
                state => state == "pending",
            }
    }
}

//! The users that schedules and escalations name as `user:NAME`.

use series::Scope;

/// The limit on the names of users.
const MAX_NAME_BYTES: usize = 100;

/// A user who is paged for the alerts of one scope.
///
/// Each scope gets a receiver of its own for the user. Someone who is in two teams then has the scope of either team,
/// like any other receiver of it, and leaving one team ends only its pages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    /// Name of the user.
    pub user: String,
    /// The scope of the schedule or escalation that names the user.
    pub scope: Scope,
    /// Name of the receiver that has the user's contact methods.
    pub receiver: String,
}

impl Person {
    /// Start of a name that stands for a user, unless a receiver or schedule has it.
    pub const PREFIX: &str = "user:";

    /// Returns the person for a name such as `user:ann`. The user need not exist: users are no part of the configuration.
    #[must_use]
    pub fn named(name: &str, scope: &Scope) -> Option<Self> {
        let user = name.strip_prefix(Self::PREFIX)?;
        let is_allowed =
            |one: char| one.is_ascii_lowercase() || one.is_ascii_digit() || "._@+-".contains(one);
        if user.is_empty() || user.len() > MAX_NAME_BYTES || !user.chars().all(is_allowed) {
            return None;
        }
        let receiver = if scope.is_all() { name.to_owned() } else { format!("{name} ({scope})") };
        Some(Self { user: user.to_owned(), scope: scope.clone(), receiver })
    }

    /// Returns the user whose [`Self::receiver`] has this name.
    #[must_use]
    pub fn user_of(receiver: &str) -> Option<&str> {
        receiver.strip_prefix(Self::PREFIX)?.split(' ').next().filter(|user| !user.is_empty())
    }

    /// Returns `user:NAME`.
    #[must_use]
    pub fn written(&self) -> String {
        format!("{}{}", Self::PREFIX, self.user)
    }
}

/// The first condition for being paged that a user fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnmetCondition {
    /// The user exists.
    Exists,
    /// The user is enabled.
    IsEnabled,
    /// The user may read the alerts.
    MayRead,
    /// The user has a contact method that works.
    HasContact,
}

/// The reason why a user cannot be paged.
#[derive(Debug, Clone)]
pub struct Unreachable {
    /// The condition that fails.
    pub condition: UnmetCondition,
    /// The scopes of the user's teams.
    pub teams: Vec<Scope>,
}

impl Unreachable {
    /// Describes it. A team learns only about its own members, so all other names look alike to it.
    #[must_use]
    pub fn describe(&self, person: &Person, reader: &Scope) -> String {
        let is_visible = reader.is_all() || self.teams.iter().any(|team| reader.contains(team));
        let reason = match self.condition {
            _ if !is_visible => "the team has no such member",
            UnmetCondition::Exists => "there is no such user",
            UnmetCondition::IsEnabled => "the user is disabled",
            UnmetCondition::MayRead if self.teams.contains(&person.scope) => {
                "the user's role in the team may not read alerts"
            }
            UnmetCondition::MayRead if person.scope.is_all() => "the user may not read all alerts",
            UnmetCondition::MayRead => "the user is not a member of the team",
            UnmetCondition::HasContact => "the user has no working contact method",
        };
        format!("{} cannot be paged: {reason}", person.written())
    }
}

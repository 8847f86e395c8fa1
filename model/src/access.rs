//! Authorization: four roles, each of which may be scoped to a subset of the resources.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// The role of a caller. Stored by variant index, so the order must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// Reads resources and their health.
    Viewer,
    /// Pushes results for push checks, and cannot read anything.
    Reporter,
    /// Reads, pushes results, declares resources and schedules maintenance.
    Operator,
    /// Has every right, including nodes, sinks, the configuration, tokens and the audit log.
    Admin,
}

/// The right that an API call requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessRight {
    /// Read resources.
    Read,
    /// Push results.
    Report,
    /// Declare resources and schedule maintenance.
    Write,
    /// Administer the cluster and its access control.
    Manage,
}

impl Role {
    /// All roles.
    pub const ALL: [Self; 4] = [Self::Viewer, Self::Reporter, Self::Operator, Self::Admin];

    /// Returns true if the role has the right.
    #[must_use]
    pub const fn has(self, access_right: AccessRight) -> bool {
        match (self, access_right) {
            (Self::Admin, _)
            | (Self::Viewer, AccessRight::Read)
            | (Self::Reporter, AccessRight::Report)
            | (Self::Operator, AccessRight::Read | AccessRight::Report | AccessRight::Write) => {
                true
            }
            (Self::Viewer | Self::Reporter | Self::Operator, _) => false,
        }
    }

    /// Returns the role's name.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Reporter => "reporter",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let known = Self::ALL.into_iter().find(|role| role.as_str().eq_ignore_ascii_case(text));
        known.ok_or_else(|| "expected `viewer`, `reporter`, `operator` or `admin`".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_role_has_its_rights_and_no_more() {
        let rights = |role: Role| {
            [AccessRight::Read, AccessRight::Report, AccessRight::Write, AccessRight::Manage]
                .map(|access_right| role.has(access_right))
        };
        assert_eq!(rights(Role::Viewer), [true, false, false, false]);
        assert_eq!(rights(Role::Reporter), [false, true, false, false]);
        assert_eq!(rights(Role::Operator), [true, true, true, false]);
        assert_eq!(rights(Role::Admin), [true; 4]);
    }

    #[test]
    fn role_names_round_trip() {
        for role in Role::ALL {
            assert_eq!(role.to_string().parse(), Ok(role));
        }
        assert_eq!("Admin".parse(), Ok(Role::Admin));
        assert!("root".parse::<Role>().unwrap_err().contains("`operator`"));
    }
}

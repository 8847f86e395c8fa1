//! Users authenticated by OpenID Connect, and the mapping from their groups to roles.

use model::{WallTime, access::Role, selector::Selector};
use oidc::{AuthError, OidcUser, Provider};
use url::Url;

use super::{AccessScope, Principal, authorize::unauthenticated};
use crate::error::{ApiError, Kind};

/// OpenID Connect authentication and role mapping.
#[derive(Debug, Clone)]
pub struct OidcAuth {
    /// The identity provider.
    pub provider: Provider,
    /// Role mappings. The first one that matches one of the user's groups applies.
    pub groups: Vec<Group>,
    /// Redirect URI for sign-ins. Defaults to `/auth/callback` on the requested host.
    pub redirect_url: Option<Url>,
}

/// The permissions of a group's members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// Group name at the provider.
    pub name: String,
    /// Role of the members.
    pub role: Role,
    /// The resources that the members can access.
    pub within: Selector,
}

impl OidcAuth {
    /// Authenticates a token issued by the provider.
    ///
    /// # Errors
    ///
    /// Fails if the token is invalid or the user has no role.
    pub(super) async fn authenticate(
        &self,
        token: &str,
    ) -> Result<(Principal, Role, AccessScope), ApiError> {
        let user = self.provider.authenticate(token).await.map_err(to_api_error)?;
        let group = self.group(&user)?;
        let until = user.expires_at.duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        let until = WallTime(i64::try_from(until.as_millis()).unwrap_or(i64::MAX));
        let principal = Principal::OidcUser { id: id(&user), name: name(&user), until };
        Ok((principal, group.role, AccessScope::new(group.within.clone())))
    }

    /// Returns the role mapping that applies to a user.
    ///
    /// # Errors
    ///
    /// Fails if none of the user's groups has a role.
    pub(super) fn group(&self, user: &OidcUser) -> Result<&Group, ApiError> {
        find_group(&self.groups, &user.groups, "auth.oidc.roles")
    }
}

/// Returns the first of `groups` that is among a user's memberships. `key` names them in the configuration.
pub(super) fn find_group<'a>(
    groups: &'a [Group],
    memberships: &[String],
    key: &str,
) -> Result<&'a Group, ApiError> {
    groups.iter().find(|group| memberships.contains(&group.name)).ok_or_else(|| {
        let detail = match memberships.len() {
            0 => "the provider lists no groups for you".to_owned(),
            1 => "your group has no role here".to_owned(),
            count => format!("none of your {count} groups has a role here"),
        };
        let detail = format!("{detail}; an administrator can assign a role in `{key}`");
        ApiError::new(Kind::Forbidden, detail)
    })
}

/// Returns a stable, unique id for a user. Names and email addresses can be reassigned.
pub(super) fn id(user: &OidcUser) -> String {
    format!("{} at {}", user.subject, user.issuer)
}

pub(super) fn name(user: &OidcUser) -> String {
    user.name.clone().unwrap_or_else(|| user.subject.clone())
}

/// Converts an OpenID Connect failure to the error that the client receives.
pub(super) fn to_api_error(why: AuthError) -> ApiError {
    match why {
        AuthError::Invalid(reason) => unauthenticated(reason.to_string()),
        AuthError::GroupOverage => ApiError::new(Kind::Forbidden, why.to_string()),
        AuthError::Unavailable(_) | AuthError::Misconfigured(_) => {
            tracing::error!("{why}");
            let detail = "OpenID Connect authentication is unavailable (see the node's log); cluster tokens still work";
            ApiError::new(Kind::Unavailable, detail)
        }
    }
}

//! Chooses the team as which a request acts.
//!
//! Invariant: the choice is among the caller's own rights, so a wrong one can only deny.

use std::iter;

use axum::http::HeaderMap;
use model::{ResourceId, team::Teams};
use percent_encoding::percent_decode_str;
use series::Scope;

use super::{
    Call, Requirement,
    authorize::cookie,
    grants::{Grants, Rights},
};
use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Names the team in a request, and in the response the team as which it has acted.
pub(super) const TEAM_HEADER: &str = "bellwether-team";
/// A browser's choice. Unlike a header, it also reaches event streams and downloads.
const TEAM_COOKIE: &str = "bellwether-team";

/// The thing that a path names. A notification links to it, whichever team the reader has last chosen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Subject {
    Team(String),
    Incident(u64),
    Resource(ResourceId),
    /// The group of an acknowledgement link.
    Group(String),
}

impl Subject {
    pub(super) fn of_path(path: &str) -> Option<Self> {
        if let Some(id) = path.strip_prefix("/acknowledge/") {
            return Some(Self::Group(id.to_owned()));
        }
        let segments: Vec<&str> = path.strip_prefix("/api/v1/")?.splitn(4, '/').collect();
        let decoded = |text: &str| Some(percent_decode_str(text).decode_utf8().ok()?.into_owned());
        match segments[..] {
            ["teams", name, ..] => decoded(name).map(Self::Team),
            ["incidents", number, ..] => number.parse().ok().map(Self::Incident),
            ["infrastructure", "resources", id, ..]
            | ["dashboard", "metrics", id]
            | ["uptime", id, "timeline"]
            | ["why-not", id] => decoded(id)?.parse().ok().map(Self::Resource),
            _ => None,
        }
    }

    /// Retains the rights whose scope has the subject.
    async fn retain_owners(&self, api: &ApiState, candidates: &mut Vec<Rights>) {
        match self {
            Self::Team(name) => {
                let scope = api.shards().teams().named(name).map(|team| Scope::new(&team.scope));
                candidates.retain(|rights| match &rights.team {
                    Some(team) => team == name,
                    None => scope.as_ref().is_some_and(|scope| rights.scope.team().contains(scope)),
                });
            }
            Self::Resource(id) => {
                candidates.retain(|rights| rights.scope.contains_id(api.shards(), id));
            }
            Self::Incident(number) => {
                let Some(pager) = &api.hooks().pager else { return };
                // The handler reads it again, and reports a failure.
                let everything = Scope::ALL;
                let found = pager.incident(&everything, *number).await.ok().flatten();
                candidates.retain(|rights| {
                    found.as_ref().is_some_and(|(it, _)| it.is_within(&rights.scope.team()))
                });
            }
            Self::Group(id) => {
                let Some(pager) = &api.hooks().pager else { return };
                let Ok((dispatcher, _)) = pager.local_state().await else { return };
                let groups = dispatcher.groups().filter(|group| group.id == *id);
                let members = groups.flat_map(|group| &group.members);
                let alerts: Vec<_> = members.filter_map(|id| dispatcher.alert(*id)).collect();
                candidates.retain(|rights| {
                    let scope = rights.scope.team();
                    alerts.iter().any(|alert| alert.is_within(&scope))
                });
            }
        }
    }
}

/// Returns the rights for a request.
///
/// # Errors
///
/// The header names a team for which the caller has no rights.
pub(super) async fn choose(
    api: &ApiState,
    grants: &Grants,
    call: Call,
    (headers, subject): (&HeaderMap, Option<&Subject>),
) -> Result<Rights, ApiError> {
    let teams = api.shards().teams();
    let all = grants.all(&teams);
    let requested = requested(grants, &teams, headers)?;
    let is_default = requested.is_none();
    let chosen = requested.or_else(|| all.first().cloned()).unwrap_or_else(Rights::none);
    // A change that the default team does not allow must not silently go to another team.
    let may_fall_back =
        is_default && (chosen.team.is_none() || call.needs() == Requirement::Manager);
    if grants.teams.is_empty() || subject.is_none() && !may_fall_back {
        return Ok(chosen);
    }
    let others = all.into_iter().filter(|rights| *rights != chosen);
    let mut candidates: Vec<Rights> = iter::once(chosen.clone()).chain(others).collect();
    if let Some(subject) = subject.filter(|_| candidates.len() > 1) {
        Box::pin(subject.retain_owners(api, &mut candidates)).await;
    }
    let allowed = candidates.iter().find(|rights| rights.check(call).is_ok());
    Ok(allowed.or(candidates.first()).cloned().unwrap_or(chosen))
}

fn requested(
    grants: &Grants,
    teams: &Teams,
    headers: &HeaderMap,
) -> Result<Option<Rights>, ApiError> {
    let Some(name) = headers.get(TEAM_HEADER).filter(|name| !name.is_empty()) else {
        // A cookie outlasts a membership, and may be that of the browser's previous user.
        let is_member = |name: &&str| grants.teams.iter().any(|member| member.team == *name);
        let team =
            cookie(headers, TEAM_COOKIE).filter(is_member).and_then(|name| teams.named(name));
        return Ok(team.and_then(|team| grants.in_team(team)));
    };
    let name = String::from_utf8_lossy(name.as_bytes());
    let rights = teams.named(&name).and_then(|team| grants.in_team(team));
    rights.map(Some).ok_or_else(|| {
        let detail = format!("you are in no team {name:.100}; `bellwether whoami` lists yours");
        ApiError::new(Kind::Forbidden, detail)
    })
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderName, HeaderValue};
    use model::{access::Role, team::Team};
    use store::members::TeamRole;

    use super::*;

    #[test]
    fn a_path_names_its_subject() {
        let resource = Some(Subject::Resource("host:a".parse().unwrap()));
        for (path, expected) in [
            ("/api/v1/teams/shop/members/ann", Some(Subject::Team("shop".to_owned()))),
            ("/api/v1/incidents/7/acknowledgement", Some(Subject::Incident(7))),
            ("/api/v1/infrastructure/resources/host%3Aa/events", resource),
            ("/acknowledge/1f", Some(Subject::Group("1f".to_owned()))),
            ("/api/v1/incidents/statistics", None),
            ("/api/v1/teams", None),
        ] {
            assert_eq!(Subject::of_path(path), expected, "{path}");
        }
    }

    #[test]
    fn another_teams_name_fails_in_the_header_and_is_ignored_in_the_cookie() {
        let member = TeamRole { team: "shop".to_owned(), role: Role::Viewer, is_manager: false };
        let grants = Grants { teams: vec![member], ..Grants::default() };
        let teams = Teams::new(vec![Team::named("shop"), Team::named("bank")]);
        let team = |name: &'static str, value: &'static str| {
            let header = (HeaderName::from_static(name), HeaderValue::from_static(value));
            let rights = requested(&grants, &teams, &HeaderMap::from_iter([header]));
            rights.map(|rights| rights.and_then(|rights| rights.team)).map_err(|error| error.kind())
        };
        assert_eq!(team(TEAM_HEADER, "shop"), Ok(Some("shop".to_owned())));
        assert_eq!(team(TEAM_HEADER, "bank"), Err(Kind::Forbidden));
        assert_eq!(team("cookie", "bellwether-team=shop"), Ok(Some("shop".to_owned())));
        assert_eq!(team("cookie", "bellwether-team=bank"), Ok(None));
    }
}

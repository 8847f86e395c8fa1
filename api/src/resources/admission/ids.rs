//! Ids that a caller may not take. The owner of an id can suppress the alerts of its dependents, and a source never
//! replaces a resource of another owner.
//!
//! Invariant: a stored resource keeps its id.

use config::reserved;
use model::{Owner, ResourceId, ResourceSpec, agent::agent_id};

use super::is_source;
use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

pub(super) fn check(api: &ApiState, spec: &ResourceSpec) -> Result<(), ApiError> {
    let stored = api.shards().local_resource(&spec.id);
    let conflict = |spec: &ResourceSpec| reserved::id_conflict(spec, api.kinds());
    let had_conflict = stored.as_ref().is_some_and(|stored| conflict(&stored.spec).is_some());
    if let Some(detail) = conflict(spec).filter(|_| !had_conflict) {
        return Err(ApiError::invalid_at("/id", detail));
    }
    if stored.is_some() || api.caller().scope().is_all() {
        return Ok(());
    }
    // A source named `prod:web` or `prod web` would declare ids that belong to `prod` or `prod-web`.
    if is_source(api, spec) && (spec.name.contains(':') || ResourceId::new(&spec.name).is_err()) {
        return Err(ApiError::invalid_at(
            "/name",
            "a source's name may contain only A-Z a-z 0-9 . _ @ -",
        ));
    }
    if belongs_to_others(api, &spec.id) {
        let detail =
            format!("the id {} is reserved outside your scope; choose another id", spec.id);
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    Ok(())
}

/// Returns true for an id that an agent or source outside the caller's scope may declare.
fn belongs_to_others(api: &ApiState, id: &ResourceId) -> bool {
    let is_hidden = |id: ResourceId| api.caller().scope().hides(api.shards(), &id);
    let parts: Vec<&str> = id.as_str().splitn(3, ':').collect();
    match parts[..] {
        ["host", agent] => is_hidden(agent_id(agent)),
        // No source uses this prefix, and the ids of users often name an environment after it.
        ["endpoint", ..] => false,
        [prefix, account, name] if is_cloud_id(prefix, name) && is_monitored(api, account) => true,
        ["cluster", source] | [_, source, _] => is_hidden(ResourceId::of_source(source)),
        _ => false,
    }
}

/// Returns true if a cloud source may declare `PREFIX:ACCOUNT:NAME`. The source's `kinds` do not matter, because a team
/// would keep an id that it took before the kind was enabled.
fn is_cloud_id(prefix: &str, name: &str) -> bool {
    match prefix {
        "instance" | "volume" | "balancer" | "target" | "group" => true,
        "subnet" | "nat" | "vpn" => {
            let is_aws_id = name.split_once('-').is_some_and(|(kind, _)| kind == prefix);
            // Google's names start with a region, and Azure's with a resource group.
            is_aws_id || name.contains(':')
        }
        _ => false,
    }
}

/// Returns true if a source has discovered anything in a cloud account.
fn is_monitored(api: &ApiState, account: &str) -> bool {
    let rows = api.shards().local_with_label("account", account);
    rows.iter().any(|row| matches!(row.identity.owner, Owner::Source(_)))
}

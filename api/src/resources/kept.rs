//! Preserves secrets and out-of-scope dependencies when a client writes back a resource in which they were redacted.

use model::ResourceSpec;
use raft::{Consistency, Precondition};

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Restores redacted secrets from the current resource. Unless the write has a stricter precondition, it becomes
/// conditional on that resource's generation, so that the shard detects a concurrent change.
pub(super) async fn keep_hidden(
    api: &ApiState,
    spec: &mut ResourceSpec,
    expected: Precondition,
) -> Result<Precondition, ApiError> {
    if !api.kinds().has_hidden(&spec.check) {
        return Ok(expected);
    }
    let present = api.shards().get(&spec.id, Consistency::Linearizable).await?.value;
    let present = present.map(|row| row.resource);
    let former = present.as_ref().map(|resource| &resource.spec.check);
    api.kinds().keep_hidden(&mut spec.check, former).map_err(ApiError::invalid)?;
    Ok(match (expected, present) {
        (Precondition::None | Precondition::Exists, Some(present)) => {
            Precondition::Generation(present.identity.generation.0)
        }
        _ => expected,
    })
}

/// Restores dependencies outside the caller's scope: the caller could not see them, so cannot intend to remove them.
///
/// # Errors
///
/// Fails if the id belongs to a resource outside the caller's scope.
pub(super) fn keep_parents(api: &ApiState, spec: &mut ResourceSpec) -> Result<(), ApiError> {
    let reach = api.caller().reach();
    let Some(present) = api.shards().here(&spec.id).filter(|_| !reach.is_all()) else {
        return Ok(());
    };
    if !reach.includes(&present.spec.labels) {
        let detail = format!("the resource {} is outside your scope; choose another id", spec.id);
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    let parents = present.spec.depends_on.iter();
    let hidden: Vec<_> = parents
        .filter(|id| !reach.is_there(api.shards(), id) && !spec.depends_on.contains(id))
        .cloned()
        .collect();
    spec.depends_on.extend(hidden);
    Ok(())
}

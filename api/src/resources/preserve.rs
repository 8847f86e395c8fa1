//! Preserves secrets and out-of-scope dependencies when a client writes back a resource in which they were redacted.

use std::sync::Arc;

use model::{CheckSpec, Resource, ResourceId, ResourceSpec, redact::Hiding};
use raft::{Consistency, Precondition, Row};

use super::{PUT_RESOURCE, find, write::OWNER};
use crate::{
    access::HIDDEN_PARENTS,
    error::{ApiError, Kind},
    state::ApiState,
};

impl ApiState {
    /// Returns a row that shows the free text of its check if the caller may change resources.
    pub(crate) fn for_caller(&self, row: Row) -> Row {
        let check = &row.resource.spec.check;
        let has_text = || {
            check.sealed().is_some() || self.kinds().shown(check, Hiding::Text) != check.to_json()
        };
        let may_edit = || self.caller().may_call_on(PUT_RESOURCE, &row.resource.owner_labels());
        if !check.is_probed() || !may_edit() || !has_text() {
            return row;
        }
        let mut spec = self.shards().unsealed_if_possible(&row.resource.spec);
        let check = spec.check.for_editor();
        Arc::make_mut(&mut spec).check = check;
        with_spec(row, spec)
    }
}

fn with_spec(mut row: Row, spec: Arc<ResourceSpec>) -> Row {
    Arc::make_mut(&mut row.resource).spec = spec;
    row
}

/// Returns a row with the keys of its check, as far as this node has them.
pub(super) async fn with_keys(api: &ApiState, row: Option<Row>) -> Result<Option<Row>, ApiError> {
    let Some(row) = row else { return Ok(None) };
    if row.resource.spec.check.sealed().is_none() {
        return Ok(Some(row));
    }
    if api.shards().unsealed(&row.resource.spec).is_err() {
        api.shards().meta_barrier().await?;
    }
    let spec = api.shards().unsealed_if_possible(&row.resource.spec);
    Ok(Some(with_spec(row, spec)))
}

/// Moves the keys of checks to the secret store.
pub(super) async fn seal(api: &ApiState, specs: Vec<&mut ResourceSpec>) -> Result<(), ApiError> {
    if let Some(configuration) = &api.hooks().configuration {
        Box::pin(configuration.seal(specs)).await?;
    }
    Ok(())
}

/// Restores redacted secrets from the current resource. Unless the write has a stricter precondition, it becomes
/// conditional on that resource's generation, so that the shard detects a concurrent change.
pub(super) async fn restore_secrets(
    api: &ApiState,
    spec: &mut ResourceSpec,
    expected: Precondition,
) -> Result<Precondition, ApiError> {
    if !api.kinds().has_redacted(&spec.check) {
        return Ok(expected);
    }
    let current = api.shards().get(&spec.id, Consistency::Linearizable).await?.value;
    let current = with_keys(api, current).await?.map(|row| row.resource);
    let previous = current.as_ref().and_then(|resource| previous_check(resource, spec));
    configuration::restore_check(api.kinds(), &mut spec.check, previous)
        .map_err(ApiError::invalid)?;
    Ok(match (expected, current) {
        (Precondition::None | Precondition::Exists, Some(current)) => {
            Precondition::Generation(current.identity.generation.0)
        }
        _ => expected,
    })
}

/// Gives a clone the secrets of its original. Only a caller who could change the original in the same way gets them.
pub(super) async fn copy_secrets(
    api: &ApiState,
    spec: &mut ResourceSpec,
    original: &ResourceId,
) -> Result<(), ApiError> {
    if !api.kinds().has_redacted(&spec.check) {
        return Ok(());
    }
    let (_, row) = find(api, original, Consistency::Linearizable).await?;
    let may_edit = row.resource.identity.owner == OWNER
        && api.caller().may_call_on(PUT_RESOURCE, &row.resource.owner_labels());
    if !may_edit {
        let detail = format!(
            "the keys of {original} are not copied, because you cannot edit it through the API; write each value in \
             place of its `***`"
        );
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    let row = with_keys(api, Some(row)).await?;
    let previous = row.as_ref().and_then(|row| previous_check(&row.resource, spec));
    configuration::restore_check(api.kinds(), &mut spec.check, previous).map_err(ApiError::invalid)
}

/// Returns the check from which secrets may be restored. An agent receives them, so it counts as a destination.
pub(super) fn previous_check<'a>(
    current: &'a Resource,
    new: &ResourceSpec,
) -> Option<&'a CheckSpec> {
    (current.spec.probe_agent == new.probe_agent).then_some(&current.spec.check)
}

/// Replaces [`HIDDEN_PARENTS`] with the dependencies that it stands for.
///
/// # Errors
///
/// Fails if the id belongs to a resource outside the caller's scope, or if there are no such dependencies.
pub(super) fn restore_hidden_dependencies(
    api: &ApiState,
    spec: &mut ResourceSpec,
) -> Result<(), ApiError> {
    let scope = api.caller().scope();
    let current = api.shards().local_resource(&spec.id);
    if current.as_ref().is_some_and(|current| !scope.contains(&current.spec)) {
        let detail = format!("the resource {} is outside your scope; choose another id", spec.id);
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    let saved = current.as_ref().map(|current| &current.spec);
    for (key, old, new) in [
        ("depends_on", saved.map(|one| &one.depends_on), &mut spec.depends_on),
        ("depends_on_any", saved.map(|one| &one.depends_on_any), &mut spec.depends_on_any),
    ] {
        let Some(at) = new.iter().position(|id| id.as_str() == HIDDEN_PARENTS) else { continue };
        let all = old.into_iter().flatten();
        let mut hidden: Vec<_> = all.filter(|id| scope.hides(api.shards(), id)).cloned().collect();
        if hidden.is_empty() {
            let detail = format!(
                "`{HIDDEN_PARENTS}` in `{key}` stands for no dependency of {}; remove it, or replace it with an id",
                spec.id
            );
            return Err(ApiError::invalid_at(&format!("/{key}"), detail));
        }
        hidden.retain(|id| !new.contains(id));
        new.splice(at..=at, hidden);
    }
    Ok(())
}

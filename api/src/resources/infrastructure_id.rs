//! Resolves the `infrastructure_id` of Kafka messages and Elasticsearch documents to its resources.

use std::sync::Arc;

use model::{Resource, ResourceId, WallTime, infrastructure, inheritance::ResourceLabels};
use tokio::task::spawn_blocking;
use uuid::Uuid;

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// The meaning of an id in a path.
pub(crate) struct Resolved {
    /// The resource that a response describes.
    pub(crate) id: ResourceId,
    /// For an `infrastructure_id`, its existing resources in the caller's scope, by id.
    pub(crate) members: Vec<Arc<Resource>>,
}

impl Resolved {
    fn single(id: ResourceId) -> Self {
        Self { id, members: Vec::new() }
    }
}

/// Returns the resource in the caller's scope that has this UUID, or else `given`. If several share it, such as a check
/// and its container, `is_preferred` chooses, and then the infrastructure's own resource or the lowest id.
pub(crate) async fn resolve(
    api: &ApiState,
    given: ResourceId,
    is_preferred: fn(&Resource) -> bool,
) -> Result<Resolved, ApiError> {
    let Ok(uuid) = given.as_str().parse::<Uuid>() else { return Ok(Resolved::single(given)) };
    let exact = api.shards().local_resource(&given);
    if exact.is_some_and(|row| api.caller().scope().contains(&row.spec)) {
        return Ok(Resolved::single(given));
    }
    let api = api.clone();
    match spawn_blocking(move || search(&api, uuid, is_preferred)).await {
        Ok(Ok(found)) => Ok(found.unwrap_or_else(|| Resolved::single(given))),
        _ => Err(ApiError::new(
            Kind::Internal,
            format!("cannot look up {given}; use the resource id"),
        )),
    }
}

fn search(
    api: &ApiState,
    uuid: Uuid,
    is_preferred: fn(&Resource) -> bool,
) -> std::io::Result<Option<Resolved>> {
    let shards = api.shards();
    let matches = |id: &ResourceId, labels: ResourceLabels<'_>| {
        labels.is_within(api.caller().scope().selector())
            && infrastructure::id_of(id, Some(labels.own())) == uuid
    };
    let mut rows = shards.local_with_label(infrastructure::ID_LABEL, &uuid.to_string());
    rows.retain(|row| matches(row.id(), row.spec.all_labels()));
    if rows.is_empty() {
        // A derived UUID has no index.
        let all = shards.shard_ids().flat_map(|shard| shards.resources(shard));
        rows.extend(all.filter(|row| matches(row.id(), row.spec.all_labels())));
    }
    rows.sort_by(|a, b| a.id().cmp(b.id()));
    let rank = |row: &&Arc<Resource>| (!is_preferred(row), !infrastructure::is_root(row.id()));
    if let Some(row) = rows.iter().min_by_key(rank) {
        let id = row.id().clone();
        return Ok(Some(Resolved { id, members: rows }));
    }
    // Deleted infrastructure still has a timeline. Its containers may have been removed after its root.
    let mut removed = Vec::new();
    for shard in shards.shard_ids() {
        shards.removed_resources(shard, WallTime(0), &mut |one| {
            if matches(&one.id, one.all_labels()) {
                removed.push((infrastructure::is_root(&one.id), one.removed_at, one.id));
            }
        })?;
    }
    Ok(removed.into_iter().max().map(|(.., id)| Resolved::single(id)))
}

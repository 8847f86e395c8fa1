//! Limits the number of resources that a caller with a selector can declare.

use model::ResourceSpec;

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Fails if these declarations add resources beyond a quota. A team that is over its quota can still edit what it has.
pub(super) fn check(
    api: &ApiState,
    specs: &[&ResourceSpec],
    removed: usize,
) -> Result<(), ApiError> {
    let Some(configuration) = &api.hooks().configuration else { return Ok(()) };
    let (shards, active) = (api.shards(), configuration.latest());
    for (scope, max) in active.settings.history.quotas.resources(&api.caller().scope().team()) {
        let is_counted = |spec: &ResourceSpec| scope.selector().matches(&spec.labels);
        let is_new = |spec: &&&ResourceSpec| {
            !shards.local_resource(&spec.id).is_some_and(|stored| is_counted(&stored.spec))
        };
        let added = specs.iter().filter(is_new).count().saturating_sub(removed);
        if added == 0 {
            continue;
        }
        let all = shards.shard_ids().flat_map(|shard| shards.resources(shard));
        let present = all.filter(|row| is_counted(&row.spec)).count();
        if present + added > max {
            let detail = format!(
                "{scope} has {present} resources, so {added} more would exceed its quota of {max}; delete some, or ask \
                 an admin to raise `quotas`"
            );
            return Err(ApiError::new(Kind::Forbidden, detail));
        }
    }
    Ok(())
}

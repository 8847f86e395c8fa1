//! Keeps a team to its own pushed groups, and to its share of all groups.

use std::sync::Arc;

use series::{Labels, Scope};
use wire::DecodeError;

use super::group::{GROUPS, Group, LIMITS};
use crate::{Shared, Unavailable, WriteError, leader::unreadable};

/// Adds the fixed labels of a scope to a grouping key. Fails unless the group is entirely within the scope.
pub(super) async fn own_key(
    shared: &Arc<Shared>,
    scope: &Scope,
    key: &Labels,
) -> Result<Labels, WriteError> {
    let key = scope.confine(key).map_err(invalid)?;
    // Every series of a group has the labels of its key. Only a scope such as `team!=bank` can leave others open.
    if scope.matchers().iter().all(|matcher| !key.get(&matcher.name).is_empty()) {
        return Ok(key);
    }
    let barrier = shared.shards.meta_barrier().await;
    barrier.map_err(|_| Unavailable("the cluster has no leader; try again".to_owned()))?;
    let scope = scope.clone();
    let check = move |shared: &Shared| -> Result<Labels, WriteError> {
        let name = Group::empty(key.clone()).record_name();
        let stored = GROUPS.try_get(&shared.shards, &name).map_err(unreadable)?;
        let Some(stored) = stored else { return Ok(key) };
        let group = stored.group()?;
        let is_own = group.series().all(|series| scope.includes(|name| series.get(name)));
        if is_own {
            return Ok(key);
        }
        Err(invalid(format!(
            "the grouping key does not decide the scope {scope}: add its labels to the path"
        )))
    };
    shared.blocking(check).await?
}

/// Fails if a scope's other groups already use a quarter of the number or size of all groups.
pub(super) fn check_share(shared: &Shared, scope: &Scope, key: &Labels) -> Result<(), WriteError> {
    if scope.is_all() {
        return Ok(());
    }
    let (mut count, mut bytes) = (0, 0);
    for record in GROUPS.records(&shared.shards, "") {
        // The key comes first in a record.
        let Ok((other, _)) = postcard::take_from_bytes::<Vec<(&str, &str)>>(record.bytes()) else {
            continue;
        };
        let other = Labels::of(other);
        if other != *key && scope.includes(|name| other.get(name)) {
            count += 1;
            bytes += record.bytes().len();
        }
    }
    if count < LIMITS.records / 4 && bytes < LIMITS.total_bytes / 4 {
        return Ok(());
    }
    Err(invalid(format!(
        "the scope {scope} has 2,500 pushed groups, or 8 MiB of them: delete some"
    )))
}

fn invalid(reason: String) -> WriteError {
    DecodeError::Malformed(reason).into()
}

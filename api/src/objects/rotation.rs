//! Warns if a receiver that leaves a rotation gets a default route, and thus more alerts instead of none.

use std::collections::BTreeSet;

use configuration::kind::{self, Kind};

use crate::{alerting::pager, error::ApiError, state::ApiState};

/// Returns the receivers of a schedule that have no route of their own. Other kinds of object have none.
pub(super) async fn members(
    api: &ApiState,
    kind: &'static Kind,
    name: &str,
) -> Result<BTreeSet<String>, ApiError> {
    if kind != kind::SCHEDULES {
        return Ok(BTreeSet::new());
    }
    let settings = pager(api)?.latest_settings().await?;
    let Ok(schedule) = settings.schedule(&api.caller().scope().team(), name) else {
        return Ok(BTreeSet::new());
    };
    let routed = settings.dispatch.directly_routed();
    Ok(schedule
        .rotation()
        .iter()
        .filter(|member| !routed.contains(member.as_str()))
        .cloned()
        .collect())
}

/// Returns a warning for each of the previous [`members`] that now has a route.
pub(super) async fn warnings(
    api: &ApiState,
    members: BTreeSet<String>,
) -> Result<Vec<String>, ApiError> {
    if members.is_empty() {
        return Ok(Vec::new());
    }
    let settings = pager(api)?.latest_settings().await?;
    let routed = settings.dispatch.directly_routed();
    let warning = |name: String| {
        format!(
            "the receiver {name} is no longer in a rotation, so it now gets alerts at all times; delete it, or limit it with `matchers`"
        )
    };
    Ok(members.into_iter().filter(|name| routed.contains(name.as_str())).map(warning).collect())
}

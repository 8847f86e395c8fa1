//! Managed instance groups.

use cloud::{
    CallError, Caller, Kind, Listing, State,
    json::{text, time},
};
use model::{Millis, WallTime};
use serde_json::Value;

use crate::{
    compute::{self, COMPUTE},
    provider::Google,
    session::take_array,
};

/// Errors older than this are ignored. They are listed for a week, and a group that is still failing adds one every few
/// minutes.
const RECENT_ERROR_WINDOW: Millis = Millis::from_secs(1_800);

pub(crate) async fn list(google: &Google, caller: &Caller) -> Result<Listing, CallError> {
    let (mut listing, now) = (Listing::default(), google.session.http.clock.now());
    let groups =
        compute::aggregated(google, caller, &mut listing, ("instanceGroupManagers", "")).await?;
    listing.mark_resources_listed();
    for group in groups {
        let errors = if is_stable(&group) {
            Ok(Vec::new())
        } else {
            listing.record(errors(google, caller, &group).await)
        };
        let mut resource = compute::to_resource(
            Kind::Group,
            &caller.account,
            &group,
            errors.map(|errors| group_health(&group, &errors, now)),
        )?;
        resource.metrics.ready_replicas = group["currentActions"]["none"].as_u64();
        listing.resources.push(resource);
    }
    Ok(listing)
}

fn is_stable(group: &Value) -> bool {
    group["status"]["isStable"] == true
}

async fn errors(google: &Google, caller: &Caller, group: &Value) -> Result<Vec<Value>, CallError> {
    let url = COMPUTE
        .url(&compute::method(&caller.account, group, "instanceGroupManagers", "listErrors"), &[]);
    google.session.list(caller, COMPUTE, (&url, ""), |page| take_array(page, "items")).await
}

/// Health of a group. It is unstable whenever it scales, so only errors indicate a problem.
fn group_health(group: &Value, errors: &[Value], now: WallTime) -> State {
    let newest = errors
        .iter()
        .filter_map(|error| Some((time(&error["timestamp"])?, error)))
        .max_by_key(|(at, _)| *at);
    if let Some((_, error)) = newest.filter(|(at, _)| now.since(*at) < RECENT_ERROR_WINDOW) {
        return State::warning(
            "scaling",
            format!("instance group cannot scale: {}", text(&error["error"]["message"])),
        );
    }
    let count = |value: &Value| value.as_u64().unwrap_or_default();
    State::healthy(format!(
        "{} of {} in service",
        count(&group["currentActions"]["none"]),
        count(&group["targetSize"])
    ))
}

#[cfg(test)]
mod tests {
    use cloud::testing::{assert_states, http};
    use model::HealthStatus::{Healthy, Warning};
    use serde_json::json;

    use super::*;
    use crate::testing::{ZONE, aggregated, listed};

    #[tokio::test]
    async fn instance_group_states_map_to_health() {
        let now = http().clock.now();
        for (stable, at, status, reason) in [
            (true, now, Healthy, "2 of 3"),
            (false, now.minus(RECENT_ERROR_WINDOW), Healthy, "2 of 3"),
            (false, now, Warning, "cannot scale: quota"),
        ] {
            let group = json!({"name": "web", "zone": ZONE, "targetSize": 3, "currentActions": {"none": 2}, "status": {"isStable": stable}});
            let errors = json!({"items": [{"timestamp": at, "error": {"code": "QUOTA_EXCEEDED", "message": "quota"}}]});
            let path = "/shop/zones/europe-west1-b/instanceGroupManagers/web/listErrors".to_owned();
            assert_states(
                &listed("groups", &[aggregated("instanceGroupManagers", &[group]), (path, errors)])
                    .await
                    .resources,
                [(status, reason)],
            );
        }
    }
}

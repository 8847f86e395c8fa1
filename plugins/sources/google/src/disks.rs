//! Persistent disks.

use cloud::{
    CallError, Caller, Kind, Listing, State, Usage,
    findings::{ENCRYPTION, Verdict},
    json::{items, tags, text},
};

use crate::{compute, provider::Google};

pub(crate) async fn list(google: &Google, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    for disk in compute::zonal(google, caller, &mut listing, ("disks", "")).await? {
        let (status, is_attached) = (text(&disk["status"]), !items(&disk["users"]).is_empty());
        let mut resource = compute::to_resource(
            Kind::Volume,
            &caller.account,
            &disk,
            Ok(disk_health(status, is_attached)),
        )?;
        resource.usage =
            if status == "READY" && !is_attached { Usage::Unattached } else { Usage::Used };
        resource.tags = Some(tags(&disk["labels"]));
        // Encryption at rest cannot be disabled.
        resource.posture.verdicts.push((ENCRYPTION, Verdict::Pass));
        listing.resources.push(resource);
    }
    Ok(listing)
}

fn disk_health(status: &str, is_attached: bool) -> State {
    match status {
        "READY" => State::healthy(if is_attached { "in use" } else { "not attached" }),
        "CREATING" | "RESTORING" | "DELETING" => State::healthy(status.to_lowercase()),
        "FAILED" => State::critical("state", "disk creation failed"),
        "UNAVAILABLE" => State::critical("state", "disk is unavailable"),
        other => State::unrecognized("status", other),
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Unknown};
    use serde_json::json;

    use super::*;
    use crate::testing::{ZONE, aggregated, listed};

    #[tokio::test]
    async fn disk_statuses_map_to_health() {
        let rows = [
            ("READY", Healthy),
            ("FAILED", Critical),
            ("UNAVAILABLE", Critical),
            ("SPINNING", Unknown),
        ];
        let disks = rows.map(|(status, _)| json!({"kind": "compute#disk", "name": status, "zone": ZONE, "status": status}));
        let listing = listed("volumes", &[aggregated("disks", &disks)]).await;
        assert_states(&listing.resources, rows.map(|(_, status)| (status, "")));
        assert_eq!(listing.resources[0].usage, Usage::Unattached);
    }
}

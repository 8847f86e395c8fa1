//! Managed disks. Azure reports no health for them; a VM whose disk fails becomes unavailable.

use cloud::{
    CallError, CloudResource, Kind, State, Usage,
    findings::{ENCRYPTION, Verdict},
    json::text,
};
use serde_json::Value;

use crate::graph;

pub(crate) const DISK: &str = "microsoft.compute/disks";

pub(crate) fn to_resource(disk: &Value) -> Result<CloudResource, CallError> {
    let state = text(&disk["properties"]["diskState"]);
    let mut resource = graph::to_resource(Kind::Volume, None, disk, Ok(state_health(state)))?;
    resource.usage = if state == "Unattached" { Usage::Unattached } else { Usage::Used };
    // Server-side encryption of managed disks cannot be disabled.
    resource.posture.verdicts.push((ENCRYPTION, Verdict::Pass));
    Ok(resource)
}

fn state_health(state: &str) -> State {
    match state {
        "Unattached" => State::healthy("not attached"),
        "Attached" => State::healthy("in use"),
        // Older responses omit the state, which does not affect health.
        "" => State::default(),
        "Reserved" | "Frozen" | "ActiveSAS" | "ActiveSASFrozen" | "ReadyToUpload"
        | "ActiveUpload" => State::healthy(state.to_lowercase()),
        other => State::unrecognized("state", other),
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Healthy, Unknown};
    use serde_json::json;

    use super::*;
    use crate::testing::{listed, row};

    #[tokio::test]
    async fn unattached_disk_is_waste_but_healthy() {
        let disks = ["Unattached", "Attached", "Thawed"]
            .map(|state| row(DISK, state, json!({"diskState": state})));
        let resources = listed("resources", &disks, &[]).await.resources;
        assert_states(
            &resources,
            [(Healthy, "not attached"), (Healthy, "in use"), (Unknown, "\"Thawed\"")],
        );
        assert_eq!(resources[0].usage, Usage::Unattached);
    }
}

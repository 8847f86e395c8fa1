//! Managed disks. Azure reports no health for them; a VM whose disk fails becomes unavailable.

use cloud::{Kind, State, Thing, Trouble, Usage, json::text};
use serde_json::Value;

use crate::graph;

pub(crate) const DISK: &str = "microsoft.compute/disks";

pub(crate) fn thing(disk: &Value) -> Result<Thing, Trouble> {
    let state = text(&disk["properties"]["diskState"]);
    let mut thing = graph::thing(Kind::Volume, None, disk, Ok(row(state)))?;
    thing.usage = if state == "Unattached" { Usage::Unattached } else { Usage::Used };
    Ok(thing)
}

fn row(state: &str) -> State {
    match state {
        "Unattached" => State::well("not attached"),
        "Attached" => State::well("in use"),
        // Older responses omit the state, which does not affect health.
        "" => State::default(),
        "Reserved" | "Frozen" | "ActiveSAS" | "ActiveSASFrozen" | "ReadyToUpload"
        | "ActiveUpload" => State::well(state.to_lowercase()),
        other => State::strange("state", other),
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_rows;
    use model::HealthStatus::{Healthy, Unknown};
    use serde_json::json;

    use super::*;
    use crate::testing::{listed, row};

    #[tokio::test]
    async fn a_disk_that_is_not_attached_is_a_cost_and_no_fault() {
        let disks = ["Unattached", "Attached", "Thawed"]
            .map(|state| row(DISK, state, json!({"diskState": state})));
        let things = listed("resources", &disks, &[]).await.things;
        assert_rows(
            &things,
            [(Healthy, "not attached"), (Healthy, "in use"), (Unknown, "\"Thawed\"")],
        );
        assert_eq!(things[0].usage, Usage::Unattached);
    }
}

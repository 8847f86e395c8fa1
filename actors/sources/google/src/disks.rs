//! Persistent disks.

use cloud::{
    Caller, Kind, Listing, State, Trouble, Usage,
    json::{items, tags, text},
};

use crate::{compute, provider::Google};

pub(crate) async fn list(google: &Google, caller: &Caller) -> Result<Listing, Trouble> {
    let mut listing = Listing::default();
    for disk in compute::zonal(google, caller, &mut listing, ("disks", "")).await? {
        let (status, is_attached) = (text(&disk["status"]), !items(&disk["users"]).is_empty());
        let mut thing =
            compute::thing(Kind::Volume, &caller.account, &disk, Ok(row(status, is_attached)))?;
        thing.usage =
            if status == "READY" && !is_attached { Usage::Unattached } else { Usage::Used };
        thing.tags = Some(tags(&disk["labels"]));
        listing.things.push(thing);
    }
    Ok(listing)
}

fn row(status: &str, is_attached: bool) -> State {
    match status {
        "READY" => State::well(if is_attached { "in use" } else { "not attached" }),
        "CREATING" | "RESTORING" | "DELETING" => State::well(status.to_lowercase()),
        "FAILED" => State::critical("disk creation failed"),
        "UNAVAILABLE" => State::critical("disk is unavailable"),
        other => State::strange("status", other),
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_rows;
    use model::HealthStatus::{Critical, Healthy, Unknown};
    use serde_json::json;

    use super::*;
    use crate::testing::{ZONE, aggregated, listed};

    #[tokio::test]
    async fn each_row_of_a_disk_has_its_health() {
        let rows = [
            ("READY", Healthy),
            ("FAILED", Critical),
            ("UNAVAILABLE", Critical),
            ("SPINNING", Unknown),
        ];
        let disks = rows.map(|(status, _)| json!({"kind": "compute#disk", "name": status, "zone": ZONE, "status": status}));
        let listing = listed("volumes", &[aggregated("disks", &disks)]).await;
        assert_rows(&listing.things, rows.map(|(_, status)| (status, "")));
        assert_eq!(listing.things[0].usage, Usage::Unattached);
    }
}

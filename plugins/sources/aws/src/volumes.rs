//! EBS volumes.

use std::collections::HashMap;

use aws_sdk_ec2::{
    Client,
    types::{Volume, VolumeStatusItem},
};
use cloud::{
    CallError, Caller, CloudResource, ErrorClass, Kind, Listing, MetricTarget, State, Usage,
    findings::ENCRYPTION,
};

use crate::{
    session::Session,
    zones::{self, EC2, Page, display_name, pairs, required},
};

pub(crate) async fn list(session: &Session, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    let volumes =
        zones::list(session, caller, &mut listing, |page| volumes(session, caller, page)).await?;
    if volumes.is_empty() {
        return Ok(listing);
    }
    listing.mark_resources_listed();
    let statuses =
        zones::list(session, caller, &mut listing, |page| statuses(session, caller, page)).await;
    let statuses = listing.record(statuses).unwrap_or_default();
    let statuses: HashMap<_, _> =
        statuses.iter().filter_map(|one| Some((one.volume_id()?, one))).collect();
    for volume in volumes.iter().filter(|volume| phase(volume) != "deleted") {
        let id = required(volume.volume_id())?;
        let unchecked = || {
            listing.partial_error.clone().unwrap_or_else(|| {
                CallError::new(ErrorClass::Transient, "volume status is not reported")
            })
        };
        let state = volume_health(volume, statuses.get(id).copied()).ok_or_else(unchecked);
        listing.resources.push(to_resource(&caller.account, id, volume, state));
    }
    Ok(listing)
}

fn phase(volume: &Volume) -> &str {
    volume.state().map_or("", |state| state.as_str())
}

/// Health of a volume; `None` if it depends on the status check, which is missing. The status check does not cover the
/// `error` state.
fn volume_health(volume: &Volume, status: Option<&VolumeStatusItem>) -> Option<State> {
    Some(match phase(volume) {
        "error" => State::critical(
            "state",
            "the volume's underlying hardware has failed; restore it from a snapshot",
        ),
        "in-use" => State::healthy("in use").and(check(status?)),
        "available" => State::healthy("not attached").and(check(status?)),
        phase @ ("creating" | "deleting") => State::healthy(phase),
        other => State::unrecognized("state", other),
    })
}

fn check(status: &VolumeStatusItem) -> State {
    let info = status.volume_status();
    let details = info.map_or(&[][..], |info| info.details()).iter();
    let details: Vec<_> =
        details.filter_map(|one| Some((one.name()?.as_str(), one.status()?))).collect();
    let odd = details.iter().filter(|(_, status)| {
        !["passed", "normal", "not-applicable", "completed"].contains(status)
    });
    let odd = odd.map(|(name, status)| format!(": {name} is {status}")).next().unwrap_or_default();
    match info.and_then(|info| info.status()).map_or("", |status| status.as_str()) {
        "ok" => State::default(),
        "impaired" => State::critical("state", format!("volume is impaired{odd}")),
        // Reduced performance is expected while a volume is initialized from a snapshot.
        "warning" if details.contains(&("initialization-state", "initializing")) => {
            State::default()
        }
        "warning" => {
            State::warning("state", format!("volume performance is below expectations{odd}"))
        }
        "insufficient-data" => State::unknown("insufficient data for the volume status check"),
        other => State::unrecognized("status", other),
    }
}

fn to_resource(
    account: &str,
    id: &str,
    volume: &Volume,
    state: Result<State, CallError>,
) -> CloudResource {
    let tags = pairs(volume.tags().iter().map(|tag| (tag.key(), tag.value())));
    let name = display_name(&tags, id);
    let mut resource = CloudResource::new(Kind::Volume, Kind::Volume.id(account, id), name, state);
    resource.add_attribute("zone", volume.availability_zone().unwrap_or_default());
    resource.metric_target = (phase(volume) == "in-use").then(|| MetricTarget {
        class: "volume",
        handle: id.to_owned(),
        ..MetricTarget::default()
    });
    resource.posture.require(ENCRYPTION, volume.encrypted(), "the EBS volume is not encrypted");
    resource.usage = if phase(volume) == "available" { Usage::Unattached } else { Usage::Used };
    (resource.tags, resource.billed_as) = (Some(tags), Some(id.to_owned()));
    resource
}

async fn volumes(
    session: &Session,
    caller: &Caller,
    (token, zone): Page,
) -> Result<(Vec<Volume>, Option<String>), CallError> {
    let request = |config: &_| {
        Client::new(config)
            .describe_volumes()
            .include_managed_resources(true)
            .max_results(1_000)
            .set_next_token(token.clone())
            .set_filters(zone.clone())
            .send()
    };
    let page = session.call(caller, (EC2, "DescribeVolumes"), request).await?;
    Ok((page.volumes.unwrap_or_default(), page.next_token))
}

async fn statuses(
    session: &Session,
    caller: &Caller,
    (token, zone): Page,
) -> Result<(Vec<VolumeStatusItem>, Option<String>), CallError> {
    let request = |config: &_| {
        Client::new(config)
            .describe_volume_status()
            .include_managed_resources(true)
            .max_results(1_000)
            .set_next_token(token.clone())
            .set_filters(zone.clone())
            .send()
    };
    let page = session.call(caller, (EC2, "DescribeVolumeStatus"), request).await?;
    Ok((page.volume_statuses.unwrap_or_default(), page.next_token))
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Unknown, Warning};

    use super::*;
    use crate::testing::{ec2, listed};

    #[tokio::test]
    async fn volume_states_map_to_health() {
        let detail = |name: &str, status: &str| {
            format!("<item><name>{name}</name><status>{status}</status></item>")
        };
        let rows = [
            ("in-use", Some(("ok", detail("io-enabled", "passed"))), Healthy, "in use"),
            ("available", Some(("ok", String::new())), Healthy, "not attached"),
            ("error", Some(("ok", String::new())), Critical, "hardware has failed"),
            (
                "in-use",
                Some(("impaired", detail("io-enabled", "failed"))),
                Critical,
                "io-enabled is failed",
            ),
            (
                "in-use",
                Some(("warning", detail("io-performance", "degraded"))),
                Warning,
                "degraded",
            ),
            (
                "in-use",
                Some(("warning", detail("initialization-state", "initializing"))),
                Healthy,
                "in use",
            ),
            ("in-use", Some(("insufficient-data", String::new())), Unknown, "insufficient data"),
            ("in-use", Some(("molten", String::new())), Unknown, "\"molten\""),
            ("in-use", None, Unknown, "not reported"),
            ("hibernating", None, Unknown, "\"hibernating\""),
        ];
        let (mut volumes, mut statuses) = (String::new(), String::new());
        for (n, (state, status, ..)) in rows.iter().enumerate() {
            volumes += &format!(
                "<item><volumeId>vol-{n}</volumeId><size>80</size><availabilityZone>eu-west-1a</availabilityZone><status>{state}</status></item>"
            );
            if let Some((status, details)) = status {
                statuses += &format!(
                    "<item><volumeId>vol-{n}</volumeId><volumeStatus><status>{status}</status><details>{details}</details></volumeStatus></item>"
                );
            }
        }
        let responses = [
            ec2("DescribeVolumes", "volumeSet", &volumes),
            ec2("DescribeVolumeStatus", "volumeStatusSet", &statuses),
        ];
        let listing = listed("volumes", &responses).await.unwrap();
        assert_states(&listing.resources, rows.map(|(.., status, reason)| (status, reason)));
        assert_eq!(
            (listing.resources[0].usage, listing.resources[1].usage),
            (Usage::Used, Usage::Unattached)
        );
    }
}

//! EC2 instances.

mod rows;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use aws_sdk_ec2::{
    Client,
    types::{Instance, InstanceStatus, SpotInstanceRequest},
};
use cloud::{Caller, Cause, Kind, Listing, Meter, State, Thing, Trouble, Usage};
use model::{HealthStatus, WallTime};

use crate::{
    session::Session,
    wire::time,
    zones::{self, EC2, Page, named, required},
};

pub(crate) async fn list(session: &Session, caller: &Caller) -> Result<Listing, Trouble> {
    let mut listing = Listing::default();
    let instances =
        zones::list(session, caller, &mut listing, |page| instances(session, caller, page)).await?;
    if instances.is_empty() {
        return Ok(listing);
    }
    listing.now_for_health();
    let statuses =
        zones::list(session, caller, &mut listing, |page| statuses(session, caller, page)).await;
    let statuses = listing.part(statuses).unwrap_or_default();
    let statuses: HashMap<_, _> =
        statuses.iter().filter_map(|one| Some((one.instance_id()?, one))).collect();
    let has_spot = instances.iter().any(|instance| instance.spot_instance_request_id().is_some());
    let spot = if has_spot {
        listing.part(zones::all(&|page| spot(session, caller, page), None).await)
    } else {
        Ok(Vec::new())
    };
    let spot = spot.as_ref().map(|all| {
        all.iter()
            .filter_map(|one| Some((one.spot_instance_request_id()?, one)))
            .collect::<HashMap<_, _>>()
    });
    let now = session.wire.http.clock.now();
    for instance in &instances {
        let id = required(instance.instance_id())?;
        let request = instance
            .spot_instance_request_id()
            .map(|id| spot.as_ref().map(|all| all.get(id).copied()));
        let status = statuses.get(id).copied().ok_or_else(|| listing.gap.clone());
        let state =
            state(instance, status, request.unwrap_or(Ok(None)).map_err(|why| (*why).clone()), now);
        // EC2 lists terminated instances for another hour.
        let is_over = matches!(rows::phase(instance), "terminated")
            && state.as_ref().is_ok_and(|state| state.status() == HealthStatus::Healthy);
        listing.things.extend((!is_over).then(|| thing(&caller.account, id, instance, state)));
    }
    let times = statuses
        .values()
        .flat_map(|status| status.events())
        .flat_map(|event| [event.not_before(), event.not_after()]);
    listing.due = times.flatten().map(time).filter(|at| *at > now).min();
    Ok(listing)
}

/// Combines state, status checks, scheduled events and Spot status. If `status` is missing, it holds the error, if
/// known.
fn state(
    instance: &Instance,
    status: Result<&InstanceStatus, Option<Trouble>>,
    spot: Result<Option<&SpotInstanceRequest>, Trouble>,
    now: WallTime,
) -> Result<State, Trouble> {
    let life = rows::life(instance);
    let events = status
        .as_ref()
        .map_or(&[][..], |status| status.events())
        .iter()
        .map(|event| rows::event(event, now));
    let events = events.fold(State::default(), State::and);
    if rows::phase(instance) != "running" {
        return Ok(life.and(events));
    }
    let status = status.map_err(|why| {
        why.unwrap_or_else(|| Trouble::new(Cause::Passing, "status checks are not reported"))
    })?;
    let mut under_way = status.events().iter().map(|event| rows::event(event, now));
    // Status checks are expected to fail during a scheduled reboot.
    if let Some(maintenance) = under_way.find(|state| state.status() == HealthStatus::Maintenance) {
        return Ok(maintenance);
    }
    let state = life.and(rows::checks(status)).and(events);
    match spot {
        Err(why) if state.status() == HealthStatus::Healthy => Err(why),
        spot => Ok(state.and(spot.ok().flatten().map(rows::spot).unwrap_or_default())),
    }
}

fn thing(account: &str, id: &str, instance: &Instance, state: Result<State, Trouble>) -> Thing {
    let (tags, name) = named(instance.tags(), id);
    let mut thing = Thing::new(Kind::Instance, Kind::Instance.id(account, id), &name, state);
    let zone = instance.placement().and_then(|place| place.availability_zone()).unwrap_or_default();
    thing.fact("zone", zone);
    thing.fact("size", instance.instance_type().map_or("", |size| size.as_str()));
    thing.known_to_kubernetes_as(&format!("aws:///{zone}/{id}"));
    let volumes =
        instance.block_device_mappings().iter().filter_map(|device| device.ebs()?.volume_id());
    thing.depends_on = volumes.map(|volume| Kind::Volume.id(account, volume)).collect();
    thing.depends_on.sort();
    let runs = rows::phase(instance) == "running";
    thing.meter = runs.then(|| Meter {
        class: "instance",
        handle: id.to_owned(),
        has_peak: true,
        ..Meter::default()
    });
    thing.usage = if runs { Usage::Used } else { Usage::Stopped };
    (thing.tags, thing.billed_as) = (Some(tags), Some(id.to_owned()));
    thing
}

async fn instances(
    session: &Session,
    caller: &Caller,
    (token, zone): Page,
) -> Result<(Vec<Instance>, Option<String>), Trouble> {
    let ask = |config: &_| {
        Client::new(config)
            .describe_instances()
            .max_results(1_000)
            .set_next_token(token.clone())
            .set_filters(zone.clone())
            .send()
    };
    let page = session.call(caller, (EC2, "DescribeInstances"), ask).await?;
    let found =
        page.reservations.into_iter().flatten().filter_map(|reservation| reservation.instances);
    Ok((found.flatten().collect(), page.next_token))
}

async fn statuses(
    session: &Session,
    caller: &Caller,
    (token, zone): Page,
) -> Result<(Vec<InstanceStatus>, Option<String>), Trouble> {
    let ask = |config: &_| {
        let ask = Client::new(config).describe_instance_status().include_all_instances(true);
        ask.max_results(1_000).set_next_token(token.clone()).set_filters(zone.clone()).send()
    };
    let page = session.call(caller, (EC2, "DescribeInstanceStatus"), ask).await?;
    Ok((page.instance_statuses.unwrap_or_default(), page.next_token))
}

async fn spot(
    session: &Session,
    caller: &Caller,
    (token, _): Page,
) -> Result<(Vec<SpotInstanceRequest>, Option<String>), Trouble> {
    let ask = |config: &_| {
        Client::new(config)
            .describe_spot_instance_requests()
            .max_results(1_000)
            .set_next_token(token.clone())
            .send()
    };
    let page = session.call(caller, (EC2, "DescribeSpotInstanceRequests"), ask).await?;
    Ok((page.spot_instance_requests.unwrap_or_default(), page.next_token))
}

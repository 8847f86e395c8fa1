//! Load balancers, application gateways and their backends.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use cloud::{
    Caller, Kind, Listing, State, Thing, Trouble, Usage,
    json::{items, last, number, text},
};
use futures_util::{FutureExt, StreamExt, stream};
use model::{HealthStatus, Millis, ResourceId};
use serde_json::{Value, json};

use crate::{
    graph::{self, type_of},
    metrics::{PRICE, refused},
    provider::Azure,
    session::{MANAGER, Session, managed},
};

const BALANCER: &str = "microsoft.network/loadbalancers";
const GATEWAY: &str = "microsoft.network/applicationgateways";
/// Maximum concurrent calls; each load balancer or gateway needs its own.
const AT_ONCE: usize = 8;
/// Query window. The metric has one data point per minute and arrives late.
const LATELY: Millis = Millis::from_secs(600);

/// A backend of a load balancer or gateway.
struct Target {
    pool: String,
    address: String,
    state: State,
}

pub(crate) async fn list(azure: &Azure, caller: &Caller) -> Result<Listing, Trouble> {
    let (session, mut listing) = (&azure.session, Listing::default());
    let mut rows =
        graph::rows(session, caller, &mut listing, "resources", &[BALANCER, GATEWAY]).await?;
    // Health queries are billed, so skip load balancers that are not monitored.
    rows.retain(|row| {
        thing(row, Ok(State::default()))
            .map_or(true, |thing| azure.settings.watches(&thing, &caller.account))
    });
    let asked: Vec<_> = rows.iter().map(|row| targets(session, caller, row).boxed()).collect();
    let answers: Vec<_> = stream::iter(asked).buffered(AT_ONCE).collect().await;
    for (row, targets) in rows.iter().zip(answers) {
        listing.dollars +=
            if type_of(row) == BALANCER && unchecked(row).is_none() { PRICE } else { 0.0 };
        let targets = listing.part(targets);
        let balancer = thing(
            row,
            targets
                .as_ref()
                .map(|targets| {
                    if is_spared(caller, row) {
                        State::well("backend health is not queried in a dry run")
                    } else {
                        state(row, targets)
                    }
                })
                .map_err(Trouble::clone),
        )?;
        let targets: Vec<_> =
            targets.into_iter().flatten().map(|found| target(&balancer, found)).collect();
        listing.things.extend(std::iter::once(balancer).chain(targets));
    }
    Ok(listing)
}

/// Returns the reason if there is no backend health to query.
fn unchecked(row: &Value) -> Option<&'static str> {
    match type_of(row).as_str() {
        GATEWAY => (row["properties"]["operationalState"] == "Stopped").then_some("stopped"),
        _ if items(&row["properties"]["probes"]).is_empty() => Some("no health probes are configured"),
        _ => (row["sku"]["name"] == "Basic").then_some("the Basic SKU does not report backend health"),
    }
}

/// Returns true if the query is skipped in a dry run, because it is billed.
fn is_spared(caller: &Caller, row: &Value) -> bool {
    caller.is_rehearsal() && type_of(row) == BALANCER
}

async fn targets(session: &Session, caller: &Caller, row: &Value) -> Result<Vec<Target>, Trouble> {
    let id = text(&row["id"]);
    if unchecked(row).is_some() || is_spared(caller, row) {
        return Ok(Vec::new());
    }
    if type_of(row) == GATEWAY {
        let url = managed(&format!("{id}/backendhealth"), &[("api-version", "2025-07-01")]);
        return behind_gateway(&session.call(caller, MANAGER, &url, Some(&json!({}))).await?);
    }
    let now = session.wire.http.clock.now();
    let span = format!("{}/{now}", now.minus(LATELY));
    let query = [
        ("api-version", "2024-02-01"),
        ("metricnames", "DipAvailability"),
        ("aggregation", "average"),
        ("interval", "PT1M"),
        ("timespan", &span),
        ("$filter", "BackendIPAddress eq '*' and BackendPort eq '*'"),
        ("top", "1000"),
    ];
    let url = managed(&format!("{id}/providers/Microsoft.Insights/metrics"), &query);
    behind_balancer(&session.call(caller, MANAGER, &url, None).await?["value"][0])
}

fn behind_balancer(metric: &Value) -> Result<Vec<Target>, Trouble> {
    if let Some(trouble) =
        refused(metric).or_else(|| metric.is_null().then(|| Trouble::garbled("the metric is missing")))
    {
        return Err(trouble.at("DipAvailability"));
    }
    let target = |series: &Value| {
        let newest =
            items(&series["data"]).iter().rev().find_map(|point| number(&point["average"]))?;
        let state = if newest > 0.0 {
            State::well(format!("{newest:.0} % of health probes succeed"))
        } else {
            State::critical("backend fails the load balancer's health probes")
        };
        let dimension = |name: &str| {
            let found = items(&series["metadatavalues"])
                .iter()
                .find(|one| text(&one["name"]["value"]).eq_ignore_ascii_case(name));
            found.map_or("", |one| text(&one["value"]))
        };
        Some(Target {
            pool: format!("port-{}", dimension("BackendPort")),
            address: dimension("BackendIPAddress").to_owned(),
            state,
        })
    };
    Ok(items(&metric["timeseries"]).iter().filter_map(target).collect())
}

fn behind_gateway(health: &Value) -> Result<Vec<Target>, Trouble> {
    let mut targets = Vec::new();
    for pool in health["backendAddressPools"]
        .as_array()
        .ok_or_else(|| Trouble::garbled("no backend address pools"))?
    {
        for settings in items(&pool["backendHttpSettingsCollection"]) {
            let name = format!(
                "{}:{}",
                last(text(&pool["backendAddressPool"]["id"])),
                last(text(&settings["backendHttpSettings"]["id"]))
            );
            targets.extend(items(&settings["servers"]).iter().map(|server| Target {
                pool: name.to_lowercase(),
                address: text(&server["address"]).to_owned(),
                state: server_row(server),
            }));
        }
    }
    Ok(targets)
}

fn server_row(server: &Value) -> State {
    match text(&server["health"]) {
        health @ ("Up" | "Healthy" | "Draining") => State::well(health.to_lowercase()),
        "Down" | "Unhealthy" => State::critical(format!(
            "backend fails the application gateway's health probes: {}",
            text(&server["healthProbeLog"])
        )),
        "Partial" => State::warning("backend fails some of the application gateway's health probes"),
        "Unknown" => State::unknown("the application gateway reports the backend health as Unknown"),
        other => State::strange("health", other),
    }
}

fn state(row: &Value, targets: &[Target]) -> State {
    if let Some(why) = unchecked(row) {
        return State::well(why);
    }
    if targets.is_empty() {
        return State::unknown("Azure reports no health for any backend");
    }
    let count = |pool: Option<&str>, wanted: &[HealthStatus]| {
        targets
            .iter()
            .filter(|one| {
                pool.is_none_or(|pool| one.pool == pool) && wanted.contains(&one.state.status())
            })
            .count()
    };
    let serving = |pool| count(pool, &[HealthStatus::Healthy, HealthStatus::Warning]);
    let pools = targets.iter().map(|one| one.pool.as_str()).collect::<BTreeSet<_>>().into_iter();
    let of_pool = |pool| {
        State::of_pool(pool, serving(Some(pool)), count(Some(pool), &[HealthStatus::Critical]))
    };
    pools.map(of_pool).fold(
        State::well(format!("{} of {} targets are healthy", serving(None), targets.len())),
        State::and,
    )
}

fn thing(row: &Value, state: Result<State, Trouble>) -> Result<Thing, Trouble> {
    let mut thing =
        graph::thing(Kind::Balancer, (type_of(row) == GATEWAY).then_some("gateway"), row, state)?;
    thing.usage = if items(&row["properties"]["backendAddressPools"]).is_empty() {
        Usage::Empty
    } else {
        Usage::Used
    };
    Ok(thing)
}

fn target(balancer: &Thing, Target { pool, address, state }: Target) -> Thing {
    let names = ["target", balancer.id.as_str().trim_start_matches("balancer:"), &pool, &address];
    let id = ResourceId::from_natural(&names.join(":"));
    let mut thing =
        Thing::new(Kind::Target, id, &format!("{address} in {}", balancer.name), Ok(state));
    (thing.region, thing.tags, thing.depends_on) =
        (balancer.region.clone(), balancer.tags.clone(), vec![balancer.id.clone()]);
    thing
}

//! Load balancers, application gateways and their backends.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use cloud::{
    CallError, Caller, CloudResource, Kind, Listing, State, Usage,
    json::{items, last_segment, number, text},
};
use futures_util::{FutureExt, StreamExt, stream};
use model::{HealthStatus, Millis, ResourceId};
use serde_json::{Value, json};

use crate::{
    graph::{self, type_of},
    metrics::{PRICE, metric_error},
    provider::Azure,
    session::{RESOURCE_MANAGER, Session, management_url},
};

const BALANCER: &str = "microsoft.network/loadbalancers";
const GATEWAY: &str = "microsoft.network/applicationgateways";
/// Maximum concurrent calls; each load balancer or gateway needs its own.
pub(crate) const MAX_CONCURRENT_CALLS: usize = 8;
/// Query window. The metric has one data point per minute and arrives late.
const METRIC_WINDOW: Millis = Millis::from_secs(600);

/// A backend of a load balancer or gateway.
struct Target {
    pool: String,
    address: String,
    state: State,
}

/// The backends of a load balancer or gateway.
#[derive(Default)]
struct Backends {
    targets: Vec<Target>,
    /// Pools that get requests but have no backend.
    empty_pools: Vec<String>,
}

pub(crate) async fn list(azure: &Azure, caller: &Caller) -> Result<Listing, CallError> {
    let (session, mut listing) = (&azure.session, Listing::default());
    let mut rows =
        graph::rows(session, caller, &mut listing, "resources", &[BALANCER, GATEWAY]).await?;
    // Health queries are billed, so skip load balancers that are not monitored.
    rows.retain(|row| {
        to_resource(row, Ok(State::default()))
            .map_or(true, |resource| azure.settings.watches(&resource, &caller.account))
    });
    let calls: Vec<_> = rows.iter().map(|row| targets(session, caller, row).boxed()).collect();
    let responses: Vec<_> = stream::iter(calls).buffered(MAX_CONCURRENT_CALLS).collect().await;
    for (row, targets) in rows.iter().zip(responses) {
        listing.dollars +=
            if type_of(row) == BALANCER && unchecked(row).is_none() { PRICE } else { 0.0 };
        let targets = listing.record(targets);
        let balancer = to_resource(
            row,
            targets
                .as_ref()
                .map(|backends| {
                    if is_skipped_in_dry_run(caller, row) {
                        State::healthy("backend health is not queried in a dry run")
                    } else {
                        state(row, backends)
                    }
                })
                .map_err(CallError::clone),
        )?;
        let targets: Vec<_> = targets
            .unwrap_or_default()
            .targets
            .into_iter()
            .map(|found| target(row, &balancer, found))
            .collect();
        listing.resources.extend(std::iter::once(balancer).chain(targets));
    }
    Ok(listing)
}

/// Returns the reason if there is no backend health to query.
fn unchecked(row: &Value) -> Option<&'static str> {
    match type_of(row).as_str() {
        GATEWAY => (row["properties"]["operationalState"] == "Stopped").then_some("stopped"),
        _ if items(&row["properties"]["probes"]).is_empty() => {
            Some("no health probes are configured")
        }
        _ => (row["sku"]["name"] == "Basic")
            .then_some("the Basic SKU does not report backend health"),
    }
}

/// Returns true if the query is skipped in a dry run, because it is billed.
fn is_skipped_in_dry_run(caller: &Caller, row: &Value) -> bool {
    caller.is_dry_run() && type_of(row) == BALANCER
}

async fn targets(session: &Session, caller: &Caller, row: &Value) -> Result<Backends, CallError> {
    let id = text(&row["id"]);
    if unchecked(row).is_some() || is_skipped_in_dry_run(caller, row) {
        return Ok(Backends::default());
    }
    if type_of(row) == GATEWAY {
        let url = management_url(&format!("{id}/backendhealth"), &[("api-version", "2025-07-01")]);
        return gateway_backends(
            &session.call(caller, RESOURCE_MANAGER, &url, Some(&json!({}))).await?,
        );
    }
    let now = session.transport.http.clock.now();
    let span = format!("{}/{now}", now.minus(METRIC_WINDOW));
    let query = [
        ("api-version", "2024-02-01"),
        ("metricnames", "DipAvailability"),
        ("aggregation", "average"),
        ("interval", "PT1M"),
        ("timespan", &span),
        ("$filter", "BackendIPAddress eq '*' and BackendPort eq '*'"),
        ("top", "1000"),
    ];
    let url = management_url(&format!("{id}/providers/Microsoft.Insights/metrics"), &query);
    let targets =
        balancer_backends(&session.call(caller, RESOURCE_MANAGER, &url, None).await?["value"][0])?;
    Ok(Backends { targets, empty_pools: empty_pools(&row["properties"]) })
}

/// Returns the names of a load balancer's pools that a rule refers to and that have no members.
fn empty_pools(balancer: &Value) -> Vec<String> {
    let is_empty = |pool: &&Value| {
        let has = |key: &str| !items(&pool["properties"][key]).is_empty();
        has("loadBalancingRules")
            && !has("backendIPConfigurations")
            && !has("loadBalancerBackendAddresses")
    };
    let empty = items(&balancer["backendAddressPools"]).iter().filter(is_empty);
    empty.map(|pool| text(&pool["name"]).to_owned()).collect()
}

/// Returns true if a pool belongs to a Kubernetes Service with `externalTrafficPolicy: Local`.
fn is_local_service(balancer: &Value, pool: &str) -> bool {
    let is_pool = |port: &Value| pool.strip_prefix("port-") == Some(&port.to_string());
    items(&balancer["probes"]).iter().any(|probe| {
        let (id, probe) = (text(&probe["id"]), &probe["properties"]);
        let rules = items(&balancer["loadBalancingRules"]).iter().map(|rule| &rule["properties"]);
        let mut own = rules.filter(|rule| text(&rule["probe"]["id"]).eq_ignore_ascii_case(id));
        cloud::is_local_traffic_check(
            text(&probe["requestPath"]),
            probe["port"].as_u64().unwrap_or_default(),
        ) && (is_pool(&probe["port"]) || own.any(|rule| is_pool(&rule["backendPort"])))
    })
}

fn balancer_backends(metric: &Value) -> Result<Vec<Target>, CallError> {
    if let Some(error) = metric_error(metric)
        .or_else(|| metric.is_null().then(|| CallError::invalid_response("the metric is missing")))
    {
        return Err(error.context("DipAvailability"));
    }
    let target = |series: &Value| {
        let newest =
            items(&series["data"]).iter().rev().find_map(|point| number(&point["average"]))?;
        let state = if newest > 0.0 {
            State::healthy(format!("{newest:.0} % of health probes succeed"))
        } else {
            State::critical("health_check", "backend fails the load balancer's health probes")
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

fn gateway_backends(health: &Value) -> Result<Backends, CallError> {
    let (mut targets, mut empty_pools) = (Vec::new(), Vec::new());
    for pool in health["backendAddressPools"]
        .as_array()
        .ok_or_else(|| CallError::invalid_response("no backend address pools"))?
    {
        for settings in items(&pool["backendHttpSettingsCollection"]) {
            let name = format!(
                "{}:{}",
                last_segment(text(&pool["backendAddressPool"]["id"])),
                last_segment(text(&settings["backendHttpSettings"]["id"]))
            );
            // The gateway's ingress controller for Kubernetes always creates this empty pool.
            if items(&settings["servers"]).is_empty() && !name.starts_with("defaultaddresspool:") {
                empty_pools.push(name.clone());
            }
            targets.extend(items(&settings["servers"]).iter().map(|server| Target {
                pool: name.to_lowercase(),
                address: text(&server["address"]).to_owned(),
                state: server_health(server),
            }));
        }
    }
    Ok(Backends { targets, empty_pools })
}

fn server_health(server: &Value) -> State {
    match text(&server["health"]) {
        health @ ("Up" | "Healthy" | "Draining") => State::healthy(health.to_lowercase()),
        "Down" | "Unhealthy" => State::critical(
            "health_check",
            format!(
                "backend fails the application gateway's health probes: {}",
                text(&server["healthProbeLog"])
            ),
        ),
        "Partial" => State::warning(
            "health_check",
            "backend fails some of the application gateway's health probes",
        ),
        "Unknown" => {
            State::unknown("the application gateway reports the backend health as Unknown")
        }
        other => State::unrecognized("health", other),
    }
}

fn state(row: &Value, Backends { targets, empty_pools }: &Backends) -> State {
    if let Some(reason) = unchecked(row) {
        return State::healthy(reason);
    }
    let of_empty =
        |pool: &String| State::of_empty_pool(&pool.to_lowercase(), &format!("backend pool {pool}"));
    let empty = empty_pools.iter().map(of_empty).reduce(State::and);
    if targets.is_empty() {
        return empty.unwrap_or_else(|| State::unknown("Azure reports no health for any backend"));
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
    pools.map(of_pool).chain(empty).fold(
        State::healthy(format!("{} of {} targets are healthy", serving(None), targets.len())),
        State::and,
    )
}

fn to_resource(row: &Value, state: Result<State, CallError>) -> Result<CloudResource, CallError> {
    let mut resource = graph::to_resource(
        Kind::Balancer,
        (type_of(row) == GATEWAY).then_some("gateway"),
        row,
        state,
    )?;
    resource.usage = if items(&row["properties"]["backendAddressPools"]).is_empty() {
        Usage::Empty
    } else {
        Usage::Used
    };
    Ok(resource)
}

fn target(
    row: &Value,
    balancer: &CloudResource,
    Target { pool, address, state }: Target,
) -> CloudResource {
    let is_expected =
        state.status() == HealthStatus::Critical && is_local_service(&row["properties"], &pool);
    let state = if is_expected { State::of_node_without_pods() } else { state };
    let names = ["target", balancer.id.as_str().trim_start_matches("balancer:"), &pool, &address];
    let id = ResourceId::from_natural(&names.join(":"));
    let mut resource =
        CloudResource::new(Kind::Target, id, &format!("{address} in {}", balancer.name), Ok(state));
    (resource.region, resource.tags, resource.depends_on) =
        (balancer.region.clone(), balancer.tags.clone(), vec![balancer.id.clone()]);
    resource
}

//! Subnets, Cloud NAT gateways and Cloud VPN tunnels.

use std::collections::{BTreeMap, btree_map::Entry};

use cloud::{
    CallError, Caller, CloudResource, Kind, Listing, State,
    json::{items, last_segment, number, required, tags, text},
};
use serde_json::Value;

use crate::{
    compute::{self, COMPUTE, KIND},
    provider::Google,
};

/// Each secondary range, such as that of GKE's pods, fills up separately, so it is a resource of its own.
pub(crate) async fn subnets(google: &Google, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    for subnet in compute::aggregated(google, caller, &mut listing, ("subnetworks", "")).await? {
        // Google itself allocates the addresses of other subnets, such as those for proxies.
        let is_regular = ["", "PRIVATE", "PRIVATE_RFC_1918"].contains(&text(&subnet["purpose"]));
        if !is_regular || subnet["stackType"] == "IPV6_ONLY" {
            continue;
        }
        let usages = items(&subnet["utilizationDetails"]["ipv4Utilizations"]);
        for range in std::iter::once(&subnet).chain(items(&subnet["secondaryIpRanges"])) {
            let name = text(&range["rangeName"]);
            let usage = usages.iter().find(|usage| text(&usage["rangeName"]) == name);
            let free = usage.and_then(|usage| number(&usage["totalFreeIp"]));
            let used = usage.and_then(|usage| number(&usage["totalAllocatedIp"]));
            let mut resource =
                part(Kind::Subnet, caller, &subnet, name, Ok(State::healthy("available")))?;
            resource.add_attribute("cidr", text(&range["ipCidrRange"]));
            resource.set_addresses(free, free.zip(used).map(|(free, used)| free + used));
            listing.resources.push(resource);
        }
    }
    Ok(listing)
}

pub(crate) async fn nats(google: &Google, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    let routers = compute::aggregated(google, caller, &mut listing, ("routers", "")).await?;
    listing.mark_resources_listed();
    for router in &routers {
        let gateways = items(&router["nats"]);
        if gateways.is_empty() || !google.settings.has_region(compute::location(router).1) {
            continue;
        }
        let region = compute::location(router).1;
        let status =
            listing.record(router_status(google, caller, region, text(&router["name"])).await);
        for gateway in gateways {
            let name = required(gateway, "name")?;
            let state =
                status.as_ref().map(|status| nat_health(status, name)).map_err(CallError::clone);
            listing.resources.push(part(Kind::Nat, caller, router, name, state)?);
        }
    }
    Ok(listing)
}

async fn router_status(
    google: &Google,
    caller: &Caller,
    region: &str,
    name: &str,
) -> Result<Value, CallError> {
    let url = COMPUTE.url(
        &[caller.account.as_str(), "regions", region, "routers", name, "getRouterStatus"],
        &[],
    );
    google.session.call(caller, COMPUTE, (&url, KIND), None).await
}

fn nat_health(router_status: &Value, name: &str) -> State {
    let mut statuses = items(&router_status["result"]["natStatus"]).iter();
    let Some(status) = statuses.find(|status| status["name"] == name) else {
        return State::unrecognized("the gateway's status", "");
    };
    match number(&status["minExtraNatIpsNeeded"]).filter(|needed| *needed > 0.0) {
        Some(needed) => State::critical(
            "addresses",
            format!("some instances have no NAT ports; further addresses needed: {needed}"),
        ),
        None => State::healthy("available"),
    }
}

pub(crate) async fn vpns(google: &Google, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    let tunnels = compute::aggregated(google, caller, &mut listing, ("vpnTunnels", "")).await?;
    listing.mark_resources_listed();
    let mut routers: BTreeMap<&str, Result<Value, CallError>> = BTreeMap::new();
    for tunnel in &tunnels {
        let region = compute::location(tunnel).1;
        // A tunnel without a router has static routes.
        let router = text(&tunnel["router"]);
        let state = if tunnel["status"] == "ESTABLISHED"
            && !router.is_empty()
            && google.settings.has_region(region)
        {
            let status = match routers.entry(router) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => {
                    let response =
                        router_status(google, caller, region, last_segment(router)).await;
                    new.insert(listing.record(response))
                }
            };
            status
                .as_ref()
                .map(|status| bgp_health(status, text(&tunnel["name"])))
                .map_err(CallError::clone)
        } else {
            Ok(tunnel_health(tunnel))
        };
        let mut resource = compute::to_resource(Kind::Vpn, &caller.account, tunnel, state)?;
        resource.tags = Some(tags(&tunnel["labels"]));
        listing.resources.push(resource);
    }
    Ok(listing)
}

fn tunnel_health(tunnel: &Value) -> State {
    let status = text(&tunnel["status"]);
    let problem = format!("tunnel status is {status}: {}", text(&tunnel["detailedStatus"]));
    match status {
        "ESTABLISHED" | "PROVISIONING" | "ALLOCATING_RESOURCES" | "DEPROVISIONING" => {
            State::healthy(status.to_lowercase())
        }
        "WAITING_FOR_FULL_CONFIG" | "STOPPED" => State::warning("connection", problem),
        // A tunnel that is down returns to the first handshake with each retry.
        "FIRST_HANDSHAKE"
        | "NO_INCOMING_PACKETS"
        | "NETWORK_ERROR"
        | "AUTHORIZATION_ERROR"
        | "NEGOTIATION_FAILURE"
        | "PEER_IDENTITY_MISMATCH"
        | "TS_NARROWING_NOT_ALLOWED"
        | "REJECTED"
        | "FAILED" => State::critical("connection", problem),
        other => State::unrecognized("status", other),
    }
}

/// Health of an established tunnel that gets its routes by BGP. It can have a session for each IP version.
fn bgp_health(router_status: &Value, tunnel: &str) -> State {
    let peers = items(&router_status["result"]["bgpPeerStatus"]).iter();
    let sessions: Vec<&str> = peers
        .filter(|peer| last_segment(text(&peer["linkedVpnTunnel"])) == tunnel)
        .map(|peer| text(&peer["status"]))
        .collect();
    if let Some(other) = sessions.iter().find(|status| !matches!(**status, "UP" | "DOWN")) {
        return State::unrecognized("BGP status", other);
    }
    match (sessions.contains(&"UP"), sessions.contains(&"DOWN")) {
        (true, false) => State::healthy("established"),
        (true, true) => State::warning("connection", "one of the tunnel's BGP sessions is down"),
        (false, true) => {
            State::critical("connection", "the tunnel is established, but BGP is down")
        }
        (false, false) => State::warning("connection", "the tunnel has no BGP session"),
    }
}

/// Builds the resource for a named part of an object, or for the object itself if the name is empty.
fn part(
    kind: Kind,
    caller: &Caller,
    object: &Value,
    name: &str,
    state: Result<State, CallError>,
) -> Result<CloudResource, CallError> {
    let mut resource = compute::to_resource(kind, &caller.account, object, state)?;
    resource.add_attribute("network", last_segment(text(&object["network"])));
    if !name.is_empty() {
        let region = compute::location(object).1;
        resource.id = kind.id(&caller.account, &format!("{region}:{}:{name}", resource.name));
        resource.name = format!("{}/{name}", resource.name);
        resource.billed_as = None;
    }
    Ok(resource)
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Unknown, Warning};
    use serde_json::json;

    use crate::testing::{aggregated, listed};

    #[tokio::test]
    async fn each_range_of_a_subnet_has_its_own_usage() {
        let subnet = json!({"name": "gke", "region": "regions/us-east1",
            "secondaryIpRanges": [{"rangeName": "pods"}, {"rangeName": "new"}],
            "utilizationDetails": {"ipv4Utilizations": [
                {"rangeName": "pods", "totalAllocatedIp": "768", "totalFreeIp": "256"},
                {"totalAllocatedIp": "6", "totalFreeIp": "250"}]}});
        let resources = listed("subnets", &[aggregated("subnetworks", &[subnet])]).await.resources;
        assert_states(&resources, [(Healthy, ""), (Healthy, ""), (Unknown, "not reported")]);
        assert_eq!(resources[0].metrics.get("addresses_free"), Some(250.0));
        assert_eq!(resources[1].metrics.get("addresses_used_percent"), Some(75.0));
        assert_eq!(resources[1].id.as_str(), "subnet:shop:us-east1:gke:pods");
    }

    #[tokio::test]
    async fn an_established_tunnel_with_a_router_needs_its_bgp_session() {
        let tunnels = [("up", "r"), ("down", "r"), ("half", "r"), ("new", "r"), ("up", "hidden")]
            .map(|(name, router)| {
                json!({"name": name, "region": "regions/us-east1", "status": "ESTABLISHED",
                "router": format!("regions/us-east1/routers/{router}")})
            });
        let peers = [("up", "UP"), ("down", "DOWN"), ("half", "UP"), ("half", "DOWN")].map(|(name, status)| {
            json!({"linkedVpnTunnel": format!("regions/us-east1/vpnTunnels/{name}"), "status": status})
        });
        let status =
            json!({"kind": "compute#routerStatusResponse", "result": {"bgpPeerStatus": peers}});
        let responses = [
            aggregated("vpnTunnels", &tunnels),
            ("/us-east1/routers/r/getRouterStatus".to_owned(), status),
        ];
        assert_states(
            &listed("vpns", &responses).await.resources,
            [
                (Healthy, ""),
                (Critical, "BGP is down"),
                (Warning, "one of"),
                (Warning, "no BGP"),
                (Unknown, ""),
            ],
        );
    }

    #[tokio::test]
    async fn gateway_and_tunnel_statuses_map_to_health() {
        let router = json!({"name": "r", "region": "regions/us-east1", "nats": [{"name": "a"}, {"name": "b"}, {"name": "c"}]});
        let status = json!({"kind": "compute#routerStatusResponse", "result": {"natStatus": [
            {"name": "a", "minExtraNatIpsNeeded": 0}, {"name": "b", "minExtraNatIpsNeeded": 2}]}});
        let tunnels = ["ESTABLISHED", "NO_INCOMING_PACKETS", "NEW"]
            .map(|status| json!({"name": "t", "status": status}));
        let responses = [
            aggregated("routers", &[router]),
            ("/us-east1/routers/r/getRouterStatus".to_owned(), status),
            aggregated("vpnTunnels", &tunnels),
        ];
        for part in ["nats", "vpns"] {
            let resources = listed(part, &responses).await.resources;
            assert_states(&resources, [(Healthy, ""), (Critical, ""), (Unknown, "")]);
        }
    }
}

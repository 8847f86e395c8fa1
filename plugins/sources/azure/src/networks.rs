//! Subnets, NAT gateways and the connections of VPN gateways. Resource Graph has neither the usage of a subnet nor the
//! current status of a connection, so each needs a call.

use cloud::{
    CallError, Caller, CloudResource, ErrorClass, Kind, Listing, State,
    json::{items, number, text},
};
use futures_util::{FutureExt, StreamExt, stream};
use glob::Pattern;
use serde_json::Value;

use crate::{
    balancers::MAX_CONCURRENT_CALLS,
    graph::{self, type_of},
    metrics::metric_target,
    provider::Azure,
    session::{RESOURCE_MANAGER, management_url},
};

pub(crate) const NETWORK: &str = "microsoft.network/virtualnetworks";
pub(crate) const NAT: &str = "microsoft.network/natgateways";
const CONNECTION: &str = "microsoft.network/connections";
const API_VERSION: [(&str, &str); 1] = [("api-version", "2025-05-01")];

/// Returns the resource types that the source monitors.
pub(crate) fn types(azure: &Azure) -> Vec<&'static str> {
    let all = [(Kind::Subnet, NETWORK), (Kind::Nat, NAT), (Kind::Vpn, CONNECTION)].into_iter();
    all.filter(|(kind, _)| azure.settings.has_kind(*kind)).map(|(_, name)| name).collect()
}

pub(crate) async fn list(azure: &Azure, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    let rows =
        graph::rows(&azure.session, caller, &mut listing, "resources", &types(azure)).await?;
    if let Err(error) = check_permissions(azure, caller, &rows).await {
        listing.partial_error.get_or_insert(error);
    }
    listing.mark_resources_listed();
    let calls: Vec<_> = rows.iter().map(|row| resources(azure, caller, row).boxed()).collect();
    let responses: Vec<_> = stream::iter(calls).buffered(MAX_CONCURRENT_CALLS).collect().await;
    for resources in responses {
        for mut resource in resources? {
            resource.state = listing.record(resource.state);
            listing.resources.push(resource);
        }
    }
    Ok(listing)
}

/// Fails if a type has no rows because the identity may not read it, which Resource Graph does not report.
async fn check_permissions(
    azure: &Azure,
    caller: &Caller,
    rows: &[Value],
) -> Result<(), CallError> {
    let mut empty = types(azure);
    empty.retain(|name| rows.iter().all(|row| type_of(row) != *name));
    if empty.is_empty() {
        return Ok(());
    }
    let path =
        format!("/subscriptions/{}/providers/Microsoft.Authorization/permissions", caller.account);
    let url = management_url(&path, &[("api-version", "2022-04-01")]);
    let roles = azure.session.list(caller, url).await?;
    for name in empty {
        let action = format!("{name}/read");
        let matches = |pattern: &Value| {
            Pattern::new(&text(pattern).to_lowercase())
                .is_ok_and(|pattern| pattern.matches(&action))
        };
        let has = |patterns: &Value| items(patterns).iter().any(matches);
        if !roles.iter().any(|role| has(&role["actions"]) && !has(&role["notActions"])) {
            let reason = format!(
                "permission denied: grant {action} on the subscription, or remove its kind from `kinds`"
            );
            return Err(CallError::new(ErrorClass::Denied, reason));
        }
    }
    Ok(())
}

async fn resources(
    azure: &Azure,
    caller: &Caller,
    row: &Value,
) -> Result<Vec<CloudResource>, CallError> {
    let id = text(&row["id"]);
    let resource_type = type_of(row);
    if resource_type == NAT {
        let mut gateway =
            graph::to_resource(Kind::Nat, None, row, Ok(nat_health(&row["properties"])))?;
        gateway.metric_target = Some(metric_target(NAT, row, &gateway));
        return Ok(vec![gateway]);
    }
    if resource_type == NETWORK {
        let mut subnets = subnets(row)?;
        subnets.retain(|subnet| azure.settings.watches(subnet, &caller.account));
        if !subnets.is_empty() {
            let url = management_url(&format!("{id}/usages"), &API_VERSION);
            let usages = azure.session.list(caller, url).await;
            subnets.retain_mut(|subnet| set_usage(subnet, usages.as_deref()));
        }
        return Ok(subnets);
    }
    let mut vpn = graph::to_resource(Kind::Vpn, None, row, Ok(State::default()))?;
    if row["properties"]["connectionType"] == "ExpressRoute"
        || !azure.settings.watches(&vpn, &caller.account)
    {
        return Ok(Vec::new());
    }
    let url = management_url(id, &API_VERSION);
    match azure.session.call(caller, RESOURCE_MANAGER, &url, None).await {
        Ok(connection) => set_status(&mut vpn, &connection["properties"]),
        Err(error) => vpn.state = Err(error),
    }
    Ok(vec![vpn])
}

fn nat_health(gateway: &Value) -> State {
    let has = |key: &str| !items(&gateway[key]).is_empty();
    let address_keys =
        ["publicIpAddresses", "publicIpPrefixes", "publicIpAddressesV6", "publicIpPrefixesV6"];
    match text(&gateway["provisioningState"]) {
        "Succeeded" if has("subnets") && !address_keys.into_iter().any(has) => {
            State::critical("state", "NAT gateway has no public address")
        }
        "Succeeded" => State::healthy("available"),
        phase @ ("Creating" | "Updating" | "Deleting") => State::healthy(phase.to_lowercase()),
        "Failed" => State::warning("state", "the last change of the NAT gateway failed"),
        other => State::unrecognized("state", other),
    }
}

/// Returns the subnets of a network, with its location and tags.
fn subnets(network: &Value) -> Result<Vec<CloudResource>, CallError> {
    let mut all = Vec::new();
    for subnet in items(&network["properties"]["subnets"]) {
        let name = format!("{}/{}", text(&network["name"]), text(&subnet["name"]));
        let row = serde_json::json!({"id": subnet["id"], "name": name, "location": network["location"], "tags": network["tags"]});
        let mut resource =
            graph::to_resource(Kind::Subnet, None, &row, Ok(State::healthy("available")))?;
        resource.add_attribute("network", text(&network["name"]));
        let properties = &subnet["properties"];
        let cidr = properties["addressPrefix"].as_str();
        resource.add_attribute("cidr", cidr.unwrap_or(text(&properties["addressPrefixes"][0])));
        all.push(resource);
    }
    Ok(all)
}

/// Returns false for a subnet whose usage Azure never reports, such as that of a gateway.
fn set_usage(subnet: &mut CloudResource, usages: Result<&[Value], &CallError>) -> bool {
    let usages = match usages {
        Ok(usages) => usages,
        Err(error) => {
            subnet.state = Err(error.clone());
            return !subnet.name.ends_with("/GatewaySubnet");
        }
    };
    let is_own = |usage: &&Value| {
        graph::id(Kind::Subnet, None, text(&usage["id"])).is_some_and(|id| id == subnet.id)
    };
    let usage = usages.iter().find(is_own);
    let total = usage.and_then(|usage| number(&usage["limit"]));
    let used = usage.and_then(|usage| number(&usage["currentValue"]));
    subnet.set_addresses(total.zip(used).map(|(total, used)| total - used), total);
    used != Some(-1.0)
}

fn set_status(vpn: &mut CloudResource, connection: &Value) {
    vpn.state = Ok(match text(&connection["connectionStatus"]) {
        "Connected" => State::healthy("connected"),
        // A connection that is down alternates between these two.
        "NotConnected" | "Connecting" => State::critical("connection", "VPN is not connected"),
        "Unknown" => State::unknown("Azure does not know the status of the connection"),
        other => State::unrecognized("status", other),
    });
    let tunnels = items(&connection["tunnelConnectionStatus"]);
    if !tunnels.is_empty() && connection["connectionStatus"] != "Unknown" {
        let up = tunnels.iter().filter(|tunnel| tunnel["connectionStatus"] == "Connected");
        vpn.set_tunnels(up.count(), tunnels.len());
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::{MockResponse, assert_states, settings};
    use model::HealthStatus::{Critical, Healthy, Unknown};
    use serde_json::json;

    use super::*;
    use crate::testing::{MockAzure, error, row};

    #[tokio::test]
    async fn an_empty_list_is_complete_only_with_the_permission_to_read_it() {
        for (role, is_complete) in [
            (json!({"actions": ["*/read"]}), true),
            (json!({"actions": ["Microsoft.Network/natGateways/read"]}), true),
            (json!({"actions": ["Microsoft.Network/loadBalancers/read"]}), false),
            (json!({"actions": ["*"], "notActions": ["Microsoft.Network/*"]}), false),
        ] {
            let response = MockResponse::new(200, json!({"value": [role]}));
            let mut mock = MockAzure::with(&[], &[("/permissions", response)]).await;
            mock.azure.settings = settings(&json!({"kinds": ["nats"]}));
            assert_eq!(mock.list("networks").await.unwrap().has_all, is_complete, "{role}");
        }
    }

    #[tokio::test]
    async fn usage_and_connection_status_come_from_the_resource_itself() {
        let id =
            |name: &str| row(NETWORK, &format!("main/subnets/{name}"), json!({}))["id"].clone();
        let rows = [
            row(
                NETWORK,
                "main",
                json!({"subnets": [{"id": id("web")}, {"id": id("GatewaySubnet")}]}),
            ),
            row(NAT, "out", json!({"provisioningState": "Succeeded", "subnets": [{}]})),
            row(CONNECTION, "office", json!({"connectionStatus": "Connected"})),
            row(CONNECTION, "denied", json!({})),
            row(CONNECTION, "circuit", json!({"connectionType": "ExpressRoute"})),
        ];
        let usages = json!({"value": [{"id": id("GatewaySubnet"), "currentValue": -1, "limit": -1},
            {"id": id("WEB"), "currentValue": 8, "limit": 11}]});
        let status = json!({"properties": {"connectionStatus": "NotConnected"}});
        let responses = [
            ("/main/usages", MockResponse::new(200, usages)),
            ("/office", MockResponse::new(200, status)),
            ("/denied", error(403, "AuthorizationFailed")),
        ];
        let mut mock = MockAzure::with(&rows, &responses).await;
        mock.azure.settings = settings(&json!({"kinds": ["subnets", "nats", "vpns"]}));
        let resources = mock.list("networks").await.unwrap().resources;
        assert_states(
            &resources,
            [
                (Healthy, ""),
                (Critical, "no public address"),
                (Critical, "not connected"),
                (Unknown, "denied"),
            ],
        );
        assert_eq!(resources[0].id.as_str(), "subnet:sub:shop:main:web");
        assert_eq!(resources[0].metrics.get("addresses_free"), Some(3.0));
    }
}

//! Subnets, NAT gateways and Site-to-Site VPN connections.

use aws_sdk_ec2::{
    Client,
    types::{NatGateway, Subnet, Tag, TelemetryStatus},
};
use cloud::{
    CallError, Caller, CloudResource, Kind, Listing, MetricTarget, State, firewall::Ipv4Net,
};

use crate::{
    session::Session,
    zones::{self, EC2, Page, display_name, pairs, required},
};

/// AWS reserves the first four addresses of a subnet, and the last.
const RESERVED_ADDRESSES: f64 = 5.0;

pub(crate) async fn subnets(session: &Session, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    for subnet in zones::all(&|page| subnet_page(session, caller, page), None).await? {
        let cidr = subnet.cidr_block().unwrap_or_default();
        let range = cidr.parse::<Ipv4Net>().ok();
        let total =
            range.map(|range| f64::from(range.hostmask().to_bits()) + 1.0 - RESERVED_ADDRESSES);
        let free = subnet.available_ip_address_count().map(f64::from);
        // Every region has default subnets, which would make all regions count as populated.
        let is_unused_default = subnet.default_for_az() == Some(true) && free == total;
        if is_unused_default || subnet.ipv6_native() == Some(true) {
            continue;
        }
        let state = match subnet.state().map_or("", |state| state.as_str()) {
            phase @ ("available" | "pending") => State::healthy(phase),
            phase @ ("unavailable" | "failed" | "failed-insufficient-capacity") => {
                State::critical("state", format!("subnet state is {phase}"))
            }
            other => State::unrecognized("state", other),
        };
        let id = required(subnet.subnet_id())?;
        let mut resource = to_resource(Kind::Subnet, caller, id, subnet.tags(), state);
        resource.add_attribute("zone", subnet.availability_zone().unwrap_or_default());
        resource.add_attribute("network", subnet.vpc_id().unwrap_or_default());
        resource.add_attribute("cidr", cidr);
        resource.set_addresses(free, total);
        listing.resources.push(resource);
    }
    Ok(listing)
}

pub(crate) async fn nats(session: &Session, caller: &Caller) -> Result<Listing, CallError> {
    let mut listing = Listing::default();
    for gateway in zones::all(&|page| nat_page(session, caller, page), None).await? {
        let phase = gateway.state().map_or("", |state| state.as_str());
        let state = match phase {
            "deleted" => continue,
            "available" | "pending" | "deleting" => State::healthy(phase),
            "failed" => State::critical(
                "state",
                format!(
                    "NAT gateway has failed: {}",
                    gateway.failure_message().unwrap_or("no reason given")
                ),
            ),
            other => State::unrecognized("state", other),
        };
        let id = required(gateway.nat_gateway_id())?;
        let mut resource = to_resource(Kind::Nat, caller, id, gateway.tags(), state);
        resource.add_attribute("network", gateway.vpc_id().unwrap_or_default());
        resource.metric_target = (phase == "available").then(|| MetricTarget {
            class: "nat",
            handle: id.to_owned(),
            ..MetricTarget::default()
        });
        listing.resources.push(resource);
    }
    Ok(listing)
}

/// The response contains pre-shared keys, which are neither stored nor logged.
pub(crate) async fn vpns(session: &Session, caller: &Caller) -> Result<Listing, CallError> {
    let request = |config: &_| Client::new(config).describe_vpn_connections().send();
    let response = session.call(caller, (EC2, "DescribeVpnConnections"), request).await?;
    let mut listing = Listing::default();
    for connection in response.vpn_connections() {
        let phase = connection.state().map_or("", |state| state.as_str());
        let state = match phase {
            "deleted" => continue,
            "available" | "pending" | "deleting" => State::healthy(phase),
            "modifying" => State::maintenance("VPN connection is being modified"),
            other => State::unrecognized("state", other),
        };
        let id = required(connection.vpn_connection_id())?;
        let mut resource = to_resource(Kind::Vpn, caller, id, connection.tags(), state);
        if phase == "available" {
            let tunnels = connection.vgw_telemetry();
            let up = tunnels.iter().filter(|tunnel| tunnel.status() == Some(&TelemetryStatus::Up));
            resource.set_tunnels(up.count(), tunnels.len());
        }
        listing.resources.push(resource);
    }
    Ok(listing)
}

fn to_resource(kind: Kind, caller: &Caller, id: &str, tags: &[Tag], state: State) -> CloudResource {
    let tags = pairs(tags.iter().map(|tag| (tag.key(), tag.value())));
    let name = display_name(&tags, id);
    let mut resource = CloudResource::new(kind, kind.id(&caller.account, id), name, Ok(state));
    resource.tags = Some(tags);
    resource.billed_as = Some(id.to_owned());
    resource
}

async fn subnet_page(
    session: &Session,
    caller: &Caller,
    (token, _): Page,
) -> Result<(Vec<Subnet>, Option<String>), CallError> {
    let request = |config: &_| {
        Client::new(config)
            .describe_subnets()
            .max_results(1_000)
            .set_next_token(token.clone())
            .send()
    };
    let page = session.call(caller, (EC2, "DescribeSubnets"), request).await?;
    Ok((page.subnets.unwrap_or_default(), page.next_token))
}

async fn nat_page(
    session: &Session,
    caller: &Caller,
    (token, _): Page,
) -> Result<(Vec<NatGateway>, Option<String>), CallError> {
    let request = |config: &_| {
        let request = Client::new(config).describe_nat_gateways();
        request.max_results(1_000).set_next_token(token.clone()).send()
    };
    let page = session.call(caller, (EC2, "DescribeNatGateways"), request).await?;
    Ok((page.nat_gateways.unwrap_or_default(), page.next_token))
}

#[cfg(test)]
mod tests {
    use cloud::testing::assert_states;
    use model::HealthStatus::{Critical, Healthy, Unknown};

    use crate::testing::{ec2, listed};

    #[tokio::test]
    async fn reserved_addresses_and_unused_default_subnets_do_not_count() {
        let subnets = [(false, 11), (true, 11), (true, 0)].map(|(is_default, free)| {
            format!(
                "<item><subnetId>s</subnetId><cidrBlock>10.0.0.0/28</cidrBlock><defaultForAz>{is_default}\
                 </defaultForAz><availableIpAddressCount>{free}</availableIpAddressCount></item>"
            )
        });
        let response = ec2("DescribeSubnets", "subnetSet", &subnets.concat());
        let resources = listed("subnets", &[response]).await.unwrap().resources;
        let used = resources.iter().map(|subnet| subnet.metrics.get("addresses_used_percent"));
        assert_eq!(used.collect::<Vec<_>>(), [Some(0.0), Some(100.0)]);
    }

    #[tokio::test]
    async fn nat_gateway_states_map_to_health() {
        let gateways = ["available", "deleted", "failed"].map(|state| {
            format!("<item><natGatewayId>n</natGatewayId><state>{state}</state></item>")
        });
        let response = ec2("DescribeNatGateways", "natGatewaySet", &gateways.concat());
        let resources = listed("nats", &[response]).await.unwrap().resources;
        assert_states(&resources, [(Healthy, "available"), (Critical, "has failed")]);
    }

    #[tokio::test]
    async fn a_vpn_is_critical_only_if_all_tunnels_are_down() {
        let down = "<item><status>DOWN</status></item>";
        let tunnels =
            [format!("<item><status>UP</status></item>{down}"), down.repeat(2), String::new()];
        let connections = tunnels.map(|tunnels| {
            format!(
                "<item><vpnConnectionId>v</vpnConnectionId><state>available</state>\
                 <vgwTelemetry>{tunnels}</vgwTelemetry></item>"
            )
        });
        let response = ec2("DescribeVpnConnections", "vpnConnectionSet", &connections.concat());
        let resources = listed("vpns", &[response]).await.unwrap().resources;
        assert_states(&resources, [(Healthy, ""), (Critical, "down"), (Unknown, "not reported")]);
        assert_eq!(resources[0].metrics.get("tunnels_down"), Some(1.0));
    }
}

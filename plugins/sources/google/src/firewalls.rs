//! VPC firewall rules and firewall policies, for findings. They are read from the network's own project, which is the
//! host project of a Shared VPC.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use cloud::{
    CallError, Caller,
    firewall::{
        ALL_PORTS, Action, Exposure, Family, Interface, IpNet, Rule, address_range, port_range,
    },
    json::{items, last_segment, text},
};
use serde_json::Value;

use crate::{
    compute::{COMPUTE, KIND},
    session::Session,
};

/// The priority of a VPC firewall rule that sets none.
const DEFAULT_PRIORITY: u64 = 1_000;
/// The sources of a policy rule whose addresses are not in the response. A domain name has too few to matter.
const UNKNOWN_SOURCES: [&str; 3] = ["srcRegionCodes", "srcAddressGroups", "srcThreatIntelligences"];

/// The firewalls of a network in one region.
struct Firewalls {
    /// The response of `getEffectiveFirewalls`.
    effective: Value,
    /// True if network firewall policies precede VPC firewall rules.
    has_policies_first: bool,
}

/// Returns the interfaces of an instance that have an external address, once per IP version.
pub(crate) fn interfaces(instance: &Value, region: &str) -> Vec<Interface> {
    let accounts = items(&instance["serviceAccounts"]).iter().map(|account| &account["email"]);
    let groups = items(&instance["tags"]["items"]).iter().chain(accounts);
    let mut found = Vec::new();
    for interface in items(&instance["networkInterfaces"]) {
        let external = [
            (Family::V4, &interface["accessConfigs"][0]["natIP"]),
            (Family::V6, &interface["ipv6AccessConfigs"][0]["externalIpv6"]),
        ];
        for (family, address) in external.into_iter().filter(|(_, address)| address.is_string()) {
            let addresses = [address, &interface["networkIP"]].into_iter();
            found.push(Interface {
                handle: text(&interface["network"]).to_owned(),
                region: region.to_owned(),
                family,
                groups: groups.clone().map(|group| text(group).to_owned()).collect(),
                addresses: addresses.filter_map(|address| text(address).parse().ok()).collect(),
                port: None,
            });
        }
    }
    found
}

pub(crate) async fn exposures(
    session: &Session,
    caller: &Caller,
    interfaces: &[Interface],
) -> Vec<Exposure> {
    let places: BTreeSet<_> = interfaces.iter().map(|one| (&one.handle, &one.region)).collect();
    let mut firewalls = BTreeMap::new();
    for (network, region) in places {
        firewalls.insert((network, region), read(session, caller, network, region).await);
    }
    let mut exposures = Vec::new();
    for interface in interfaces {
        let found = firewalls[&(&interface.handle, &interface.region)].as_ref();
        exposures.push(found.map_err(CallError::clone).and_then(|found| found.exposure(interface)));
    }
    exposures
}

/// `network` is a link that ends in `projects/PROJECT/global/networks/NAME`.
async fn read(
    session: &Session,
    caller: &Caller,
    network: &str,
    region: &str,
) -> Result<Firewalls, CallError> {
    let project = network.rsplit('/').nth(3).unwrap_or(&caller.account);
    let url = COMPUTE.url(&[project, "global", "networks", last_segment(network)], &[]);
    let settings = session.call(caller, COMPUTE, (&url, KIND), None).await?;
    let has_policies_first =
        settings["networkFirewallPolicyEnforcementOrder"] == "BEFORE_CLASSIC_FIREWALL";
    let path = [project, "regions", region, "firewallPolicies", "getEffectiveFirewalls"];
    let url = COMPUTE.url(&path, &[("network", network)]);
    let effective = session.call(caller, COMPUTE, (&url, ""), None).await?;
    Ok(Firewalls { effective, has_policies_first })
}

impl Firewalls {
    fn exposure(&self, interface: &Interface) -> Exposure {
        interface.open_ports_with_unknown_sources(|unknown| self.policies(interface, unknown))
    }

    fn policies(
        &self,
        interface: &Interface,
        unknown: &[IpNet],
    ) -> Result<Vec<Vec<Rule>>, CallError> {
        // The numbers are the order of evaluation. Hierarchical policies stay in the order of the response.
        let vpc_rank = if self.has_policies_first { 5 } else { 2 };
        let mut ranked = vec![(vpc_rank, vpc_rules(&self.effective["firewalls"], interface)?)];
        for policy in items(&self.effective["firewallPolicys"]) {
            let rank = match text(&policy["type"]) {
                "HIERARCHY" => 0,
                "NETWORK" => 3,
                "NETWORK_REGIONAL" => 4,
                // The system policies of Google's services.
                _ => 1,
            };
            ranked.push((rank, policy_rules(policy, interface, unknown)?));
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        Ok(ranked.into_iter().map(|(_, rules)| rules).collect())
    }
}

fn vpc_rules(firewalls: &Value, interface: &Interface) -> Result<Vec<Rule>, CallError> {
    let mut rules = Vec::new();
    for rule in applicable(firewalls, interface) {
        if !has_destination(&rule["destinationRanges"], interface)? {
            continue;
        }
        let denies = !items(&rule["denied"]).is_empty();
        rules.push(Rule {
            name: format!("firewall rule {}", text(&rule["name"])),
            action: if denies { Action::Deny } else { Action::Allow },
            sources: ranges(&rule["sourceRanges"])?,
            ports: tcp_ports(&rule[if denies { "denied" } else { "allowed" }], "IPProtocol")?,
        });
    }
    Ok(rules)
}

fn policy_rules(
    policy: &Value,
    interface: &Interface,
    unknown: &[IpNet],
) -> Result<Vec<Rule>, CallError> {
    let mut rules = Vec::new();
    for rule in applicable(&policy["rules"], interface) {
        let matcher = &rule["match"];
        let mut contexts =
            ["srcNetworkContext", "srcNetworkType"].into_iter().map(|key| text(&matcher[key]));
        let is_internal =
            contexts.any(|context| !["", "UNSPECIFIED", "INTERNET"].contains(&context));
        if is_internal || !has_destination(&matcher["destIpRanges"], interface)? {
            continue;
        }
        let action = match text(&rule["action"]) {
            // The secure tags of an instance are in another API.
            _ if !items(&rule["targetSecureTags"]).is_empty() => Action::Unknown,
            "allow" | "apply_security_profile_group" => Action::Allow,
            "deny" => Action::Deny,
            "goto_next" => Action::Next,
            _ => Action::Unknown,
        };
        let mut sources = ranges(&matcher["srcIpRanges"])?;
        if rule["action"] != "deny"
            && UNKNOWN_SOURCES.iter().any(|key| !items(&matcher[*key]).is_empty())
        {
            sources.extend_from_slice(unknown);
        }
        rules.push(Rule {
            name: format!("rule {} of firewall policy {}", rule["priority"], text(&policy["name"])),
            action,
            sources,
            ports: tcp_ports(&matcher["layer4Configs"], "ipProtocol")?,
        });
    }
    Ok(rules)
}

/// Returns the enabled ingress rules that target an interface, by priority. A deny rule wins a tie.
fn applicable<'a>(rules: &'a Value, interface: &Interface) -> Vec<&'a Value> {
    let is_own = |target: &Value| match text(target).split_once("projects/") {
        // Links to the same network can differ in their host and API version.
        Some((_, network)) => interface.handle.ends_with(&format!("projects/{network}")),
        None => interface.groups.iter().any(|group| group == text(target)),
    };
    let mut rules: Vec<&Value> = items(rules).iter().collect();
    rules.retain(|rule| {
        let targets =
            ["targetTags", "targetServiceAccounts", "targetResources"].map(|key| items(&rule[key]));
        rule["direction"] != "EGRESS"
            && rule["disabled"] != true
            && targets.iter().all(|targets| targets.is_empty() || targets.iter().any(is_own))
    });
    rules.sort_by_key(|rule| {
        (rule["priority"].as_u64().unwrap_or(DEFAULT_PRIORITY), items(&rule["denied"]).is_empty())
    });
    rules
}

fn has_destination(destinations: &Value, interface: &Interface) -> Result<bool, CallError> {
    let destinations = ranges(destinations)?;
    let contains =
        |range: &IpNet| interface.addresses.iter().any(|address| range.contains(address));
    Ok(destinations.is_empty() || destinations.iter().any(contains))
}

fn ranges(list: &Value) -> Result<Vec<IpNet>, CallError> {
    items(list).iter().map(text).map(address_range).collect()
}

fn tcp_ports(entries: &Value, protocol_key: &str) -> Result<Vec<RangeInclusive<u16>>, CallError> {
    let mut ports = Vec::new();
    for entry in items(entries) {
        if !["tcp", "6", "all"].contains(&text(&entry[protocol_key]).to_lowercase().as_str()) {
            continue;
        }
        match items(&entry["ports"]) {
            [] => ports.push(Ok(ALL_PORTS)),
            listed => ports.extend(listed.iter().map(text).map(port_range)),
        }
    }
    ports.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use cloud::{Scope, findings::ADMIN_PORT, testing::assert_verdicts};
    use serde_json::json;

    use super::*;
    use crate::testing::{MockGoogle, ZONE, aggregated};

    fn ssh_rule(effect: &str, priority: u32, tags: &[&str]) -> Value {
        json!({"name": "ssh", "priority": priority, "sourceRanges": ["0.0.0.0/0"], "targetTags": tags,
            effect: [{"IPProtocol": "tcp", "ports": ["22"]}, {"IPProtocol": "udp"}]})
    }

    #[tokio::test]
    async fn rules_of_the_host_project_apply_by_tag_and_priority() {
        let public = Some("203.0.113.1");
        let rows = [
            ("host", public, "web", "firewall rule ssh allows 0.0.0.0/0 on TCP 22"),
            ("host", None, "web", "pass"),
            ("host", public, "other", "pass"),
            ("host", public, "tie", "pass"),
            ("hidden", public, "web", "unknown: notFound"),
        ];
        let instances = rows.map(|(project, address, tag, _)| {
            json!({"name": "a", "zone": ZONE, "tags": {"items": [tag]}, "networkInterfaces": [
                {"network": format!("projects/{project}/global/networks/main"), "accessConfigs": [{"natIP": address}]}]})
        });
        let mut disabled = ssh_rule("allowed", 1, &[]);
        disabled["disabled"] = json!(true);
        let rules = [
            ssh_rule("denied", 9, &["web"]),
            ssh_rule("allowed", 5, &["web", "tie"]),
            ssh_rule("denied", 5, &["tie"]),
            disabled,
        ];
        let path = "/host/regions/europe-west1/firewallPolicies/getEffectiveFirewalls";
        let mock = MockGoogle::with(&[
            aggregated("instances", &instances),
            ("/host/global/networks/main".to_owned(), json!({"kind": "compute#network"})),
            (path.to_owned(), json!({"firewalls": rules})),
        ])
        .await;
        let scope = Scope::new("shop", "all", "instances");
        assert_verdicts(&mock.google, &scope, ADMIN_PORT, &rows.map(|(.., verdict)| verdict)).await;
    }

    #[test]
    fn a_port_that_is_open_only_to_a_country_or_an_address_group_is_unknown() {
        for (action, port, open_ports) in [
            ("allow", "3389", None),
            ("allow", "22", Some(1)),
            ("allow", "443", Some(1)),
            ("deny", "22", Some(1)),
        ] {
            for key in UNKNOWN_SOURCES {
                let rule = json!({"action": action,
                    "match": {key: ["US"], "layer4Configs": [{"ipProtocol": "tcp", "ports": [port]}]}});
                let effective = json!({"firewalls": [ssh_rule("allowed", 5, &[])],
                    "firewallPolicys": [{"type": "HIERARCHY", "rules": [rule]}]});
                let open = Firewalls { effective, has_policies_first: false }
                    .exposure(&Interface::default());
                assert_eq!(open.ok().map(|open| open.len()), open_ports, "{action} {key} {port}");
            }
        }
    }

    #[test]
    fn policies_follow_the_enforcement_order_and_secure_tags_are_unknown() {
        for (kind, action, tags, has_policies_first, open_ports) in [
            ("HIERARCHY", "deny", json!([]), false, Some(0)),
            ("HIERARCHY", "goto_next", json!([]), false, Some(1)),
            ("HIERARCHY", "deny", json!([{"name": "tagValues/1"}]), false, None),
            ("NETWORK", "deny", json!([]), false, Some(1)),
            ("NETWORK", "deny", json!([]), true, Some(0)),
            ("NETWORK", "allow", json!([]), false, Some(2)),
        ] {
            let rule = json!({"action": action, "targetSecureTags": tags, "match": {"srcIpRanges": ["0.0.0.0/0"],
                "layer4Configs": [{"ipProtocol": "tcp", "ports": ["22-23"]}]}});
            let effective = json!({"firewalls": [ssh_rule("allowed", 5, &[])],
                "firewallPolicys": [{"type": kind, "rules": [rule]}]});
            let open = Firewalls { effective, has_policies_first }.exposure(&Interface::default());
            assert_eq!(open.ok().map(|open| open.len()), open_ports, "{kind} {action}");
        }
    }
}

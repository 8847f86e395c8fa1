//! Network security groups and the firewalls of database servers, for findings.
//!
//! Invariant: Resource Graph silently omits what the identity may not read, so a reference without a row is an error.

use std::{
    collections::{BTreeSet, HashMap},
    net::{IpAddr, Ipv4Addr},
};

use cloud::{
    CallError, Caller, ErrorClass, Listing,
    firewall::{
        ALL_PORTS, Action, Exposure, Family, Interface, IpNet, Ipv4Subnets, Rule, address_range,
        everyone, port_range,
    },
    json::{items, last_segment, text},
};
use serde_json::Value;

use crate::{
    databases::{MYSQL, POSTGRES},
    graph::{self, type_of},
    machines::SET,
    networks::NETWORK,
    session::{Session, management_url},
};

const INTERFACE: &str = "microsoft.network/networkinterfaces";
const SECURITY_GROUP: &str = "microsoft.network/networksecuritygroups";
const PUBLIC_ADDRESS: &str = "microsoft.network/publicipaddresses";
const SQL_SERVER: &str = "microsoft.sql/servers";
const TYPES: [&str; 8] =
    [INTERFACE, SECURITY_GROUP, PUBLIC_ADDRESS, NETWORK, SET, SQL_SERVER, POSTGRES, MYSQL];

/// Rows and subnets by their id in lower case.
struct Rows<'a>(HashMap<String, &'a Value>);

/// The handle of an interface is the id of a network interface, a uniform scale set or a database server.
pub(crate) async fn exposures(
    session: &Session,
    caller: &Caller,
    interfaces: &[Interface],
) -> Result<Vec<Exposure>, CallError> {
    let rows = graph::rows(session, caller, &mut Listing::default(), "resources", &TYPES).await?;
    let rows = Rows::new(&rows);
    let servers: BTreeSet<&String> =
        interfaces.iter().filter(|one| one.port.is_some()).map(|one| &one.handle).collect();
    let mut by_server = HashMap::new();
    for id in servers {
        by_server.insert(id.clone(), server_rules(session, caller, &rows, id).await);
    }
    let exposure = |interface: &Interface| match by_server.get(&interface.handle) {
        Some(rules) => interface.open_ports(&[rules.clone()?]),
        None => rows.machine_exposure(&interface.handle),
    };
    Ok(interfaces.iter().map(exposure).collect())
}

async fn server_rules(
    session: &Session,
    caller: &Caller,
    rows: &Rows<'_>,
    id: &str,
) -> Result<Vec<Rule>, CallError> {
    let server = rows.get(id)?;
    let properties = &server["properties"];
    if [properties, &properties["network"]]
        .iter()
        .any(|one| one["publicNetworkAccess"] == "Disabled")
    {
        return Ok(Vec::new());
    }
    let version = match type_of(server).as_str() {
        POSTGRES => "2024-08-01",
        MYSQL => "2023-12-30",
        _ => "2021-11-01",
    };
    let url = management_url(&format!("{id}/firewallRules"), &[("api-version", version)]);
    let mut rules = Vec::new();
    for rule in session.list(caller, url).await? {
        let address = |key: &str| {
            text(&rule["properties"][key]).parse::<Ipv4Addr>().map_err(CallError::invalid_response)
        };
        let sources = Ipv4Subnets::new(address("startIpAddress")?, address("endIpAddress")?, 0);
        let name = format!("firewall rule {}", text(&rule["name"]));
        rules.push(Rule::allow(name, sources.map(IpNet::V4).collect()));
    }
    Ok(rules)
}

impl<'a> Rows<'a> {
    fn new(rows: &'a [Value]) -> Self {
        let networks = rows.iter().filter(|row| type_of(row) == NETWORK);
        let subnets = networks.flat_map(|network| items(&network["properties"]["subnets"]));
        Self(rows.iter().chain(subnets).map(|row| (text(&row["id"]).to_lowercase(), row)).collect())
    }

    fn get(&self, id: &str) -> Result<&'a Value, CallError> {
        self.0.get(&id.to_lowercase()).copied().ok_or_else(|| {
            let name = last_segment(id);
            let text = format!(
                "Resource Graph does not list {name:?}; assign the role in azure-findings.json"
            );
            CallError::new(ErrorClass::Transient, text)
        })
    }

    fn machine_exposure(&self, id: &str) -> Exposure {
        let row = self.get(id)?;
        // A scale set has templates with the same fields as a network interface.
        let profile = &row["properties"]["virtualMachineProfile"]["networkProfile"];
        let cards = match items(&profile["networkInterfaceConfigurations"]) {
            [] => std::slice::from_ref(row),
            templates => templates,
        };
        let mut open = Vec::new();
        for card in cards {
            let configurations = card["properties"]["ipConfigurations"].as_array();
            let missing = || CallError::invalid_response("`ipConfigurations` is missing");
            for configuration in configurations.ok_or_else(missing)? {
                open.extend(
                    self.address_exposure(&card["properties"], &configuration["properties"])?,
                );
            }
        }
        Ok(open)
    }

    /// A port is open if the security groups of both the subnet and the network interface allow it.
    fn address_exposure(&self, card: &Value, configuration: &Value) -> Exposure {
        let public = match configuration["publicIPAddress"]["id"].as_str() {
            Some(id) => self.get(id)?,
            None => &configuration["publicIPAddressConfiguration"],
        };
        if public.is_null() {
            return Ok(Vec::new());
        }
        let is_ipv6 = configuration["privateIPAddressVersion"] == "IPv6";
        let interface = Interface {
            family: if is_ipv6 { Family::V6 } else { Family::V4 },
            groups: ids(&configuration["applicationSecurityGroups"]),
            addresses: text(&configuration["privateIPAddress"])
                .parse::<IpAddr>()
                .into_iter()
                .collect(),
            ..Interface::default()
        };
        let subnet = &self.get(text(&configuration["subnet"]["id"]))?["properties"];
        let mut layers = Vec::new();
        for id in
            [subnet, card].iter().filter_map(|owner| owner["networkSecurityGroup"]["id"].as_str())
        {
            let group = self.get(id)?;
            layers.push(interface.open_ports_with_unknown_sources(|unknown| {
                Ok(vec![group_rules(group, &interface, unknown)?])
            })?);
        }
        match layers.pop() {
            Some(mut open) => {
                open.retain(|own| {
                    layers.iter().all(|layer| layer.iter().any(|other| other.port == own.port))
                });
                Ok(open)
            }
            // Without a security group, only a Basic address accepts connections.
            None if public["sku"]["name"] == "Basic" => {
                let name = "the Basic SKU without a security group".to_owned();
                interface.open_ports(&[vec![Rule::allow(name, everyone())]])
            }
            None => Ok(Vec::new()),
        }
    }
}

/// Returns the inbound TCP rules that apply to an interface, by priority. The default rules deny the internet.
fn group_rules(
    group: &Value,
    interface: &Interface,
    unknown: &[IpNet],
) -> Result<Vec<Rule>, CallError> {
    let mut listed: Vec<&Value> = items(&group["properties"]["securityRules"]).iter().collect();
    listed.sort_by_key(|rule| rule["properties"]["priority"].as_u64());
    let mut rules = Vec::new();
    for rule in listed {
        let properties = &rule["properties"];
        let is = |key: &str, value: &str| text(&properties[key]).eq_ignore_ascii_case(value);
        if is("direction", "Outbound") || !(is("protocol", "Tcp") || is("protocol", "*")) {
            continue;
        }
        // A client chooses its source port, so denying some of them closes nothing.
        let has_all_source_ports =
            port_range(text(&properties["sourcePortRange"])) == Ok(ALL_PORTS);
        let action = match has_destination(properties, interface) {
            None => Action::Unknown,
            Some(true) if is("access", "Allow") => Action::Allow,
            Some(true) if has_all_source_ports => Action::Deny,
            Some(_) => continue,
        };
        let sources =
            values(&properties["sourceAddressPrefix"], &properties["sourceAddressPrefixes"]);
        let sources = sources.flat_map(|source| match source.to_lowercase().as_str() {
            "*" | "any" | "internet" => everyone(),
            // It has the public addresses of all of Azure's customers, or of those in one region.
            tag if tag.starts_with("azurecloud") && is("access", "Allow") => unknown.to_vec(),
            // Other service tags stand for Azure's own networks.
            other => address_range(other).into_iter().collect(),
        });
        let ports =
            values(&properties["destinationPortRange"], &properties["destinationPortRanges"]);
        rules.push(Rule {
            name: format!(
                "rule {} of security group {}",
                text(&rule["name"]),
                text(&group["name"])
            ),
            action,
            sources: sources.collect(),
            ports: ports.map(port_range).collect::<Result<_, _>>()?,
        });
    }
    Ok(rules)
}

/// Returns `None` if the result depends on the private address, which a scale set's template does not have.
fn has_destination(rule: &Value, interface: &Interface) -> Option<bool> {
    for prefix in values(&rule["destinationAddressPrefix"], &rule["destinationAddressPrefixes"]) {
        let matches = match address_range(prefix) {
            Ok(range) => range.prefix_len() == 0 || range.contains(interface.addresses.first()?),
            Err(_) => ["*", "any", "virtualnetwork"].contains(&prefix.to_lowercase().as_str()),
        };
        if matches {
            return Some(true);
        }
    }
    Some(
        ids(&rule["destinationApplicationSecurityGroups"])
            .iter()
            .any(|id| interface.groups.contains(id)),
    )
}

/// Iterates over a field that has a singular and a plural form.
fn values<'a>(one: &'a Value, many: &'a Value) -> impl Iterator<Item = &'a str> {
    std::iter::once(one).chain(items(many)).map(text).filter(|value| !value.is_empty())
}

fn ids(references: &Value) -> Vec<String> {
    items(references).iter().map(|reference| text(&reference["id"]).to_lowercase()).collect()
}

#[cfg(test)]
mod tests {
    use cloud::{
        Scope,
        findings::{ADMIN_PORT, DATABASE_PORT},
        testing::{MockResponse, assert_verdicts},
    };
    use serde_json::json;

    use super::*;
    use crate::{
        databases::SQL,
        machines::{MACHINE, MEMBER},
        testing::{MockAzure, error, row},
    };

    /// Returns a reference in another case than the row's id, or null for an empty name.
    fn reference(resource_type: &str, name: &str) -> Value {
        let id = text(&row(resource_type, name, json!({}))["id"]).to_uppercase();
        if name.is_empty() { Value::Null } else { json!({"id": id}) }
    }

    fn network() -> Vec<Value> {
        let rule = |access: &str, priority: u32, destination: &str| {
            json!({"name": "rdp", "properties": {"access": access, "priority": priority, "direction": "Inbound",
                "protocol": "TCP", "sourceAddressPrefix": "Internet", "sourcePortRange": "*",
                "destinationAddressPrefix": destination, "destinationPortRanges": ["443", "3380-3390"]}})
        };
        let group = |name: &str, rules: &[Value]| {
            row(SECURITY_GROUP, name, json!({"securityRules": rules}))
        };
        let subnets = ["", "open", "closed"].map(|group| {
            json!({"id": format!("/subnet-{group}"), "properties": {"networkSecurityGroup": reference(SECURITY_GROUP, group)}})
        });
        let mut basic = row(PUBLIC_ADDRESS, "basic", json!({}));
        basic["sku"] = json!({"name": "Basic"});
        vec![
            group("open", &[rule("Deny", 200, "*"), rule("Allow", 100, "VirtualNetwork")]),
            group("closed", &[rule("Allow", 200, "*"), rule("Deny", 100, "10.0.0.0/24")]),
            group("elsewhere", &[rule("Allow", 100, "10.0.0.5")]),
            row(NETWORK, "main", json!({"subnets": subnets})),
            row(PUBLIC_ADDRESS, "standard", json!({})),
            basic,
        ]
    }

    #[tokio::test]
    async fn a_machine_is_exposed_if_the_groups_of_its_subnet_and_interface_agree() {
        let cases = [
            (
                "standard",
                "",
                "open",
                "rule rdp of security group open allows 0.0.0.0/0 on TCP 3389",
            ),
            ("standard", "open", "", "on TCP 3389"),
            ("standard", "closed", "open", "pass"),
            ("standard", "open", "elsewhere", "pass"),
            ("standard", "", "", "pass"),
            ("basic", "", "", "5986, 10250"),
            ("", "open", "open", "pass"),
            ("standard", "", "hidden", "unknown: does not list"),
        ];
        let mut rows = network();
        for (index, (address, subnet, group, _)) in cases.into_iter().enumerate() {
            let name = format!("vm{index}");
            let configuration = json!({"privateIPAddress": "10.0.0.4", "subnet": {"id": format!("/subnet-{subnet}")},
                "publicIPAddress": reference(PUBLIC_ADDRESS, address)});
            let card = json!({"networkSecurityGroup": reference(SECURITY_GROUP, group),
                "ipConfigurations": [{"properties": configuration}]});
            let machine =
                json!({"networkProfile": {"networkInterfaces": [reference(INTERFACE, &name)]}});
            rows.extend([row(INTERFACE, &name, card), row(MACHINE, &name, machine)]);
        }
        let mock = MockAzure::with(&rows, &[]).await;
        let scope = Scope::new("sub", "all", "resources");
        assert_verdicts(&mock.azure, &scope, ADMIN_PORT, &cases.map(|(.., verdict)| verdict)).await;
    }

    #[test]
    fn a_port_that_is_open_to_all_customers_of_azure_is_unknown() {
        for (tag, is_known) in [("AzureCloud.westeurope", false), ("AzureLoadBalancer", true)] {
            let rule = json!({"properties": {"access": "Allow", "protocol": "*", "sourceAddressPrefix": tag,
                "destinationAddressPrefix": "*", "destinationPortRange": "22"}});
            let group = json!({"properties": {"securityRules": [rule]}});
            let interface = Interface::default();
            let open = interface.open_ports_with_unknown_sources(|unknown| {
                Ok(vec![group_rules(&group, &interface, unknown)?])
            });
            assert_eq!(open.is_ok(), is_known, "{tag}");
        }
    }

    #[tokio::test]
    async fn a_member_of_a_uniform_scale_set_is_assessed_by_its_template() {
        let configuration =
            json!({"subnet": {"id": "/subnet-open"}, "publicIPAddressConfiguration": {}});
        let profile = json!({"networkInterfaceConfigurations": [{"properties": {"ipConfigurations": [{"properties": configuration}]}}]});
        let set = row(SET, "pool", json!({"virtualMachineProfile": {"networkProfile": profile}}));
        let member = json!({"id": format!("{}/virtualMachines/0", text(&set["id"])), "name": "0", "type": MEMBER});
        let mock = MockAzure::with(&[network(), vec![set, member]].concat(), &[]).await;
        let scope = Scope::new("sub", "all", "resources");
        assert_verdicts(&mock.azure, &scope, ADMIN_PORT, &["on TCP 3389", "none"]).await;
    }

    #[tokio::test]
    async fn a_database_is_exposed_by_the_firewall_of_its_server() {
        let server = row(SQL_SERVER, "open", json!({}));
        let rows = [
            json!({"id": format!("{}/databases/db", text(&server["id"])), "name": "db", "type": SQL}),
            row(POSTGRES, "narrow", json!({})),
            row(MYSQL, "denied", json!({})),
            row(POSTGRES, "open", json!({"network": {"publicNetworkAccess": "Disabled"}})),
            server,
        ];
        let up_to = |last: &str| {
            let rule = json!({"name": "r", "properties": {"startIpAddress": "0.0.0.0", "endIpAddress": last}});
            MockResponse::new(200, json!({"value": [rule]}))
        };
        let responses = [
            ("/open/firewallRules", up_to("255.255.255.255")),
            ("/narrow/firewallRules", up_to("0.0.0.0")),
            ("/denied/firewallRules", error(403, "AuthorizationFailed")),
        ];
        let mock = MockAzure::with(&rows, &responses).await;
        let expected = ["0.0.0.0/0 on TCP 1433", "pass", "unknown: permission denied", "pass"];
        assert_verdicts(
            &mock.azure,
            &Scope::new("sub", "all", "resources"),
            DATABASE_PORT,
            &expected,
        )
        .await;
    }
}

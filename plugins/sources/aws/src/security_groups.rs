//! Security groups, for findings. They only allow, so the order of their rules does not matter.

use std::collections::{BTreeMap, BTreeSet};

use aws_sdk_ec2::{
    Client,
    types::{IpPermission, PrefixListEntry, SecurityGroup},
};
use cloud::{
    CallError, Caller, ErrorClass,
    firewall::{ALL_PORTS, Exposure, Interface, Rule, address_range},
};

use crate::{
    session::Session,
    zones::{self, EC2, Page, required},
};

/// The entries of managed prefix lists, by id.
type PrefixLists = BTreeMap<String, Result<Vec<PrefixListEntry>, CallError>>;

pub(crate) async fn exposures(
    session: &Session,
    caller: &Caller,
    interfaces: &[Interface],
) -> Result<Vec<Exposure>, CallError> {
    let used: BTreeSet<&str> =
        interfaces.iter().flat_map(|interface| &interface.groups).map(String::as_str).collect();
    let mut groups = zones::all(&|page| groups(session, caller, page), None).await?;
    groups.retain(|group| group.group_id().is_some_and(|id| used.contains(id)));
    let list_ids: BTreeSet<String> = groups
        .iter()
        .flat_map(SecurityGroup::ip_permissions)
        .flat_map(IpPermission::prefix_list_ids)
        .filter_map(|list| list.prefix_list_id.clone())
        .collect();
    let mut lists = PrefixLists::new();
    for id in list_ids {
        let found = zones::all(&|page| entries(session, caller, &id, page), None).await;
        lists.insert(id, found);
    }
    let by_group: BTreeMap<_, _> =
        groups.iter().filter_map(|group| Some((group.group_id()?, rules(group, &lists)))).collect();
    let exposure = |interface: &Interface| {
        if interface.groups.is_empty() {
            return Err(CallError::new(
                ErrorClass::Permanent,
                "its security groups are not reported",
            ));
        }
        let mut all = Vec::new();
        // Sorted, so that the evidence does not change with the order of a response.
        for id in interface.groups.iter().collect::<BTreeSet<_>>() {
            let missing = || {
                CallError::new(ErrorClass::Transient, format!("security group {id} is not listed"))
            };
            all.extend(by_group.get(id.as_str()).ok_or_else(missing)?.clone()?);
        }
        interface.open_ports(&[all])
    };
    Ok(interfaces.iter().map(exposure).collect())
}

fn rules(group: &SecurityGroup, lists: &PrefixLists) -> Result<Vec<Rule>, CallError> {
    let id = required(group.group_id())?;
    let name = format!("security group {id} ({})", group.group_name().unwrap_or_default());
    let port = |number: Option<i32>| u16::try_from(number?).ok();
    let mut rules = Vec::new();
    for permission in group.ip_permissions() {
        let ports = match permission.ip_protocol() {
            Some("-1") => ALL_PORTS,
            Some("tcp" | "6") => {
                port(permission.from_port()).unwrap_or(0)
                    ..=port(permission.to_port()).unwrap_or(u16::MAX)
            }
            _ => continue,
        };
        let mut ranges: Vec<&str> =
            permission.ip_ranges().iter().filter_map(|range| range.cidr_ip()).collect();
        ranges.extend(permission.ipv6_ranges().iter().filter_map(|range| range.cidr_ipv6()));
        for list in permission.prefix_list_ids() {
            let entries =
                lists[required(list.prefix_list_id())?].as_ref().map_err(CallError::clone)?;
            ranges.extend(entries.iter().filter_map(PrefixListEntry::cidr));
        }
        let sources = ranges.into_iter().map(address_range).collect::<Result<_, _>>()?;
        rules.push(Rule { ports: vec![ports], ..Rule::allow(name.clone(), sources) });
    }
    Ok(rules)
}

async fn groups(
    session: &Session,
    caller: &Caller,
    (token, _): Page,
) -> Result<(Vec<SecurityGroup>, Option<String>), CallError> {
    let request = |config: &_| {
        let request = Client::new(config).describe_security_groups();
        request.max_results(1_000).set_next_token(token.clone()).send()
    };
    let page = session.call(caller, (EC2, "DescribeSecurityGroups"), request).await?;
    Ok((page.security_groups.unwrap_or_default(), page.next_token))
}

async fn entries(
    session: &Session,
    caller: &Caller,
    id: &str,
    (token, _): Page,
) -> Result<(Vec<PrefixListEntry>, Option<String>), CallError> {
    let request = |config: &_| {
        let request = Client::new(config).get_managed_prefix_list_entries();
        request.prefix_list_id(id).set_next_token(token.clone()).send()
    };
    let page = session.call(caller, (EC2, "GetManagedPrefixListEntries"), request).await?;
    Ok((page.entries.unwrap_or_default(), page.next_token))
}

#[cfg(test)]
mod tests {
    use cloud::{
        Scope,
        findings::{ADMIN_PORT, BACKUPS, DATABASE_PORT, ENCRYPTION, IMDS},
        testing::{Server, assert_verdicts},
    };

    use crate::testing::{ACCOUNT, aws, ec2, query, respond};

    async fn server(listing: (String, String)) -> Server {
        let everyone = "<ipRanges><item><cidrIp>0.0.0.0/0</cidrIp></item></ipRanges>";
        let groups = [
            ("ssh", "tcp", everyone),
            ("udp", "udp", everyone),
            ("all", "-1", everyone),
            ("six", "6", "<ipv6Ranges><item><cidrIpv6>::/0</cidrIpv6></item></ipv6Ranges>"),
            (
                "list",
                "tcp",
                "<prefixListIds><item><prefixListId>pl-1</prefixListId></item></prefixListIds>",
            ),
        ];
        let groups = groups.map(|(id, protocol, sources)| {
            format!(
                "<item><groupId>{id}</groupId><groupName>web</groupName><ipPermissions><item>{sources}\
                 <ipProtocol>{protocol}</ipProtocol><fromPort>20</fromPort><toPort>22</toPort></item></ipPermissions></item>"
            )
        });
        let responses = [
            listing,
            ec2("DescribeSecurityGroups", "securityGroupInfo", &groups.concat()),
            ec2("GetManagedPrefixListEntries", "entrySet", "<item><cidr>0.0.0.0/1</cidr></item>"),
        ];
        Server::start(move |request| respond(&responses, request)).await
    }

    #[tokio::test]
    async fn an_instance_is_exposed_by_the_groups_of_its_public_interface() {
        let ipv4 = "<association><publicIp>203.0.113.1</publicIp></association>";
        let ipv6 = "<ipv6AddressesSet><item><ipv6Address>2001:db8::1</ipv6Address></item></ipv6AddressesSet>";
        let rows = [
            (ipv4, "ssh", "security group ssh (web) allows 0.0.0.0/0 on TCP 22"),
            ("", "ssh", "pass"),
            (ipv4, "udp", "pass"),
            (ipv4, "all", "5986, 10250"),
            (ipv4, "six", "pass"),
            (ipv6, "six", "::/0 on TCP 22"),
            (ipv4, "list", "0.0.0.0/1 on TCP 22"),
            (ipv4, "new", "unknown: new is not listed"),
        ];
        let instances = rows.map(|(address, group, _)| {
            format!(
                "<item><instancesSet><item><instanceId>i-1</instanceId><networkInterfaceSet>\
                 <item><groupSet><item><groupId>all</groupId></item></groupSet></item>\
                 <item>{address}<groupSet><item><groupId>{group}</groupId></item></groupSet></item>\
                 </networkInterfaceSet></item></instancesSet></item>"
            )
        });
        let server = server(ec2("DescribeInstances", "reservationSet", &instances.concat())).await;
        let scope = Scope::new(ACCOUNT, "eu-west-1", "instances");
        let expected = rows.map(|(.., verdict)| verdict);
        assert_verdicts(&aws(&server, Vec::new()), &scope, ADMIN_PORT, &expected).await;
    }

    #[tokio::test]
    async fn optional_tokens_fail_unless_the_metadata_service_is_disabled() {
        let rows = [
            ("optional", "enabled", "HttpTokens is optional"),
            ("optional", "disabled", "pass"),
            ("required", "enabled", "pass"),
            ("", "", "unknown: does not report"),
        ];
        let instances = rows.map(|(tokens, endpoint, _)| {
            format!(
                "<item><instancesSet><item><instanceId>i-1</instanceId><metadataOptions><httpTokens>{tokens}\
                 </httpTokens><httpEndpoint>{endpoint}</httpEndpoint></metadataOptions></item></instancesSet></item>"
            )
        });
        let server = server(ec2("DescribeInstances", "reservationSet", &instances.concat())).await;
        let scope = Scope::new(ACCOUNT, "eu-west-1", "instances");
        assert_verdicts(
            &aws(&server, Vec::new()),
            &scope,
            IMDS,
            &rows.map(|(.., verdict)| verdict),
        )
        .await;
    }

    #[tokio::test]
    async fn a_database_is_assessed_on_its_own_port_and_a_replica_needs_no_backups() {
        let replica =
            "<ReadReplicaSourceDBInstanceIdentifier>a</ReadReplicaSourceDBInstanceIdentifier>";
        let rows = [
            (true, "all", 0, "<StorageEncrypted>false</StorageEncrypted>"),
            (true, "ssh", 7, "<StorageEncrypted>true</StorageEncrypted>"),
            (false, "all", 0, replica),
        ];
        let databases = rows.map(|(is_public, group, days, more)| {
            format!(
                "<DBInstance><DBInstanceIdentifier>db</DBInstanceIdentifier><Endpoint><Port>6543</Port></Endpoint>\
                 <PubliclyAccessible>{is_public}</PubliclyAccessible><VpcSecurityGroups><VpcSecurityGroupMembership>\
                 <VpcSecurityGroupId>{group}</VpcSecurityGroupId></VpcSecurityGroupMembership></VpcSecurityGroups>\
                 <BackupRetentionPeriod>{days}</BackupRetentionPeriod>{more}</DBInstance>"
            )
        });
        let server = server(query("DescribeDBInstances", "DBInstances", &databases.concat())).await;
        let aws = aws(&server, Vec::new());
        let scope = Scope::new(ACCOUNT, "eu-west-1", "databases");
        assert_verdicts(&aws, &scope, DATABASE_PORT, &["on TCP 6543", "pass", "pass"]).await;
        assert_verdicts(&aws, &scope, BACKUPS, &["is 0 days", "pass", "none"]).await;
        assert_verdicts(&aws, &scope, ENCRYPTION, &["not encrypted", "pass", "unknown: report"])
            .await;
    }
}

//! EC2 instances as scrape targets, with the `__meta_ec2_…` labels of Prometheus.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use aws_config::{BehaviorVersion, ConfigLoader};
use aws_credential_types::Credentials;
use aws_sdk_ec2::{
    Client,
    types::{Filter, Instance},
};
use cloud::{CallError, Caller, Http};
use futures_util::{FutureExt, future::BoxFuture};
use serde::Deserialize;
use serde_json::Value;

use crate::{
    declared::{Role, account_of},
    session::Session,
    transport::SdkTransport,
    zones::{self, EC2, Page},
};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The labels of a scrape target.
pub type Target = Vec<(String, String)>;

/// Lists the current targets.
pub type ListTargets =
    Arc<dyn Fn() -> BoxFuture<'static, Result<Vec<Target>, String>> + Send + Sync>;

/// An instance and the account that owns it.
type Owned = (Option<String>, Instance);

/// An entry of `ec2_sd_configs`.
#[derive(Clone, Deserialize)]
struct Settings {
    region: Option<String>,
    port: u16,
    filters: Vec<(String, Vec<String>)>,
    profile: Option<String>,
    role_arn: Option<String>,
    external_id: Option<String>,
    access_key: Option<String>,
    secret_key: Option<String>,
    endpoint: Option<String>,
}

struct Discovery {
    settings: Settings,
    /// Created by the first refresh, because finding the region may take a request.
    connection: OnceLock<(Session, Caller)>,
}

/// Prepares the discovery for an entry of `ec2_sd_configs`, without any I/O.
///
/// # Errors
///
/// Fails if the settings contradict each other.
pub fn ec2_targets(settings: &Value) -> Result<ListTargets, String> {
    let settings = Settings::deserialize(settings).map_err(|error| error.to_string())?;
    if settings.role_arn.as_deref().is_some_and(|arn| account_of(arn).is_none()) {
        return Err("`role_arn` must look like arn:aws:iam::123456789012:role/NAME".to_owned());
    }
    if settings.access_key.is_some() != settings.secret_key.is_some() {
        return Err("`access_key` and `secret_key` must be set together".to_owned());
    }
    let discovery = Arc::new(Discovery { settings, connection: OnceLock::new() });
    Ok(Arc::new(move || Arc::clone(&discovery).list().boxed()))
}

impl Settings {
    fn loader(&self) -> ConfigLoader {
        let mut loader = aws_config::defaults(BehaviorVersion::latest());
        if let Some(profile) = &self.profile {
            loader = loader.profile_name(profile);
        }
        if let (Some(id), Some(secret)) = (&self.access_key, &self.secret_key) {
            loader = loader.credentials_provider(Credentials::new(id, secret, None, None, "file"));
        }
        if let Some(endpoint) = &self.endpoint {
            let scheme = if endpoint.contains("://") { "" } else { "https://" };
            loader = loader.endpoint_url(format!("{scheme}{endpoint}"));
        }
        loader
    }

    async fn connect(&self) -> Result<(Session, Caller), String> {
        let http = Http::new(REQUEST_TIMEOUT)?;
        let region = match &self.region {
            Some(region) => region.clone(),
            None => {
                let transport = SdkTransport::new(http.clone());
                let config = Box::pin(self.loader().http_client(transport).load()).await;
                config.region().ok_or("the node has no AWS region; set `region`")?.to_string()
            }
        };
        let account = self.role_arn.as_deref().and_then(account_of).unwrap_or_default();
        let caller = Caller::new(account, &region, EC2.per_second);
        let external_id = self.external_id.clone();
        let role = self.role_arn.clone().map(|role_arn| Role { role_arn, external_id });
        let mut session = Session::new(http, None, Vec::from_iter(role), &[region]);
        let settings = self.clone();
        session.loader = Box::new(move || settings.loader());
        Ok((session, caller))
    }
}

impl Discovery {
    async fn list(self: Arc<Self>) -> Result<Vec<Target>, String> {
        let (session, caller) = match self.connection.get() {
            Some(connection) => connection,
            None => {
                let connection = self.settings.connect().await?;
                self.connection.get_or_init(|| connection)
            }
        };
        let instances = zones::all(&|page| self.page(session, caller, page), None).await;
        let instances = instances.map_err(|error| error.to_string())?;
        // Zone ids need a permission that is optional.
        let request = |config: &_| Client::new(config).describe_availability_zones().send();
        let zone_ids: BTreeMap<_, _> =
            match session.call(caller, (EC2, "DescribeAvailabilityZones"), request).await {
                Ok(found) => (found.availability_zones.into_iter().flatten())
                    .filter_map(|zone| zone.zone_name.zip(zone.zone_id))
                    .collect(),
                Err(error) if error.cause == cloud::ErrorClass::Denied => BTreeMap::new(),
                Err(error) => return Err(error.to_string()),
            };
        let mut all = Vec::new();
        for (owner, instance) in &instances {
            let zone = instance.placement().and_then(|place| place.availability_zone());
            let around = [
                ("owner_id", owner.as_deref()),
                ("region", Some(&*caller.region)),
                ("availability_zone", zone),
                (
                    "availability_zone_id",
                    zone.and_then(|zone| zone_ids.get(zone)).map(String::as_str),
                ),
            ];
            all.extend(target(instance, self.settings.port, &around));
        }
        Ok(all)
    }

    /// Returns a page of instances, and the token of the next.
    async fn page(
        &self,
        session: &Session,
        caller: &Caller,
        (token, _): Page,
    ) -> Result<(Vec<Owned>, Option<String>), CallError> {
        let mut filters = Vec::new();
        for (name, values) in &self.settings.filters {
            filters.push(Filter::builder().name(name).set_values(Some(values.clone())).build());
        }
        let filters = Some(filters).filter(|filters| !filters.is_empty());
        let request = |config: &_| {
            let request = Client::new(config).describe_instances().max_results(1_000);
            request.set_next_token(token.clone()).set_filters(filters.clone()).send()
        };
        let page = session.call(caller, (EC2, "DescribeInstances"), request).await?;
        let mut found = Vec::new();
        for reservation in page.reservations.into_iter().flatten() {
            for instance in reservation.instances.into_iter().flatten() {
                found.push((reservation.owner_id.clone(), instance));
            }
        }
        Ok((found, page.next_token))
    }
}

/// Returns `None` for an instance without an address.
fn target(instance: &Instance, port: u16, around: &[(&str, Option<&str>)]) -> Option<Target> {
    let [mut subnets, mut ipv6, mut primary_ipv6] = <[Vec<&str>; 3]>::default();
    for interface in instance.network_interfaces() {
        let subnet = interface.subnet_id().filter(|subnet| !subnets.contains(subnet));
        subnets.extend(subnet);
        let device = interface.attachment().and_then(|attachment| attachment.device_index());
        let device = usize::from(u8::try_from(device.unwrap_or(0)).unwrap_or(0));
        for address in interface.ipv6_addresses() {
            ipv6.extend(address.ipv6_address());
            if address.is_primary_ipv6() == Some(true) {
                primary_ipv6.resize(primary_ipv6.len().max(device + 1), "");
                primary_ipv6[device] = address.ipv6_address().unwrap_or_default();
            }
        }
    }
    let default_ipv6 = primary_ipv6.iter().chain(&ipv6).copied().find(|one| !one.is_empty());
    let address = match instance.private_ip_address() {
        Some(ip) => format!("{ip}:{port}"),
        None => format!("[{}]:{port}", default_ipv6?),
    };
    // The outer commas let a pattern match an item in any position.
    let [subnets, ipv6, primary_ipv6] = [subnets, ipv6, primary_ipv6]
        .map(|list| (!list.is_empty()).then(|| format!(",{},", list.join(","))));
    let own = [
        ("ami", instance.image_id()),
        ("architecture", instance.architecture().map(|one| one.as_str())),
        ("default_ipv6_address", default_ipv6),
        ("instance_id", instance.instance_id()),
        ("instance_lifecycle", instance.instance_lifecycle().map(|one| one.as_str())),
        ("instance_state", instance.state().and_then(|one| one.name()).map(|one| one.as_str())),
        ("instance_type", instance.instance_type().map(|one| one.as_str())),
        ("ipv6_addresses", ipv6.as_deref()),
        ("platform", instance.platform().map(|_| "windows")),
        ("primary_ipv6_addresses", primary_ipv6.as_deref()),
        ("primary_subnet_id", instance.subnet_id()),
        ("private_dns_name", instance.private_dns_name()),
        ("private_ip", instance.private_ip_address()),
        ("public_dns_name", instance.public_dns_name()),
        ("public_ip", instance.public_ip_address()),
        ("subnet_id", subnets.as_deref()),
        ("vpc_id", instance.vpc_id()),
    ];
    let mut labels = vec![("__address__".to_owned(), address)];
    for (name, value) in own.iter().chain(around) {
        labels.extend(value.map(|value| (format!("__meta_ec2_{name}"), value.to_owned())));
    }
    for (key, value) in zones::pairs(instance.tags().iter().map(|tag| (tag.key(), tag.value()))) {
        let key = key.replace(|found: char| !found.is_ascii_alphanumeric(), "_");
        labels.push((format!("__meta_ec2_tag_{key}"), value));
    }
    Some(labels)
}

#[cfg(test)]
mod tests {
    use cloud::testing::{MockResponse, Server};
    use serde_json::json;

    use super::*;
    use crate::testing::{ec2, error};

    const INSTANCES: &str = "<item><ownerId>42</ownerId><instancesSet>\
        <item><instanceId>i-1</instanceId><privateIpAddress>192.0.2.5</privateIpAddress>\
        <instanceState><name>running</name></instanceState>\
        <networkInterfaceSet><item><subnetId>s-1</subnetId></item><item><subnetId>s-1</subnetId></item></networkInterfaceSet>\
        <tagSet><item><key>app:name</key><value>shop</value></item></tagSet></item>\
        <item><instanceId>i-terminated</instanceId></item></instancesSet></item>";

    #[tokio::test]
    async fn filtered_instances_are_targets_even_if_zones_may_not_be_listed() {
        let server = Server::start(|request| {
            let is_signed = request.header("authorization").contains("AKIDFILE");
            if is_signed && request.body.contains("Filter.1.Name=tag%3Ateam&Filter.1.Value.1=web") {
                MockResponse::new(200, ec2("DescribeInstances", "reservationSet", INSTANCES).1)
            } else {
                error(403, "UnauthorizedOperation")
            }
        })
        .await;
        let settings = json!({"region": "eu-west-1", "port": 9_100, "filters": [["tag:team", ["web"]]],
            "access_key": "AKIDFILE", "secret_key": "s", "endpoint": server.url.as_str()});
        let found = ec2_targets(&settings).unwrap()().await.unwrap();
        let found: Vec<_> =
            found.concat().iter().map(|(name, value)| format!("{name}={value}")).collect();
        let expected = "__address__=192.0.2.5:9100 instance_id=i-1 instance_state=running private_ip=192.0.2.5 \
            subnet_id=,s-1, owner_id=42 region=eu-west-1 tag_app_name=shop";
        assert_eq!(found.join(" ").replace("__meta_ec2_", ""), expected);
    }
}

//! Configuration of an `snmp` source.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use client::{
    dial::{Address, Endpoint, Host},
    secrets::SecretRef,
};
use ipnet::Ipv4Net;
use kit::host_names;
use model::{
    Millis,
    decode::text,
    kind::{Absent, Check, CustomType, FileContent, Key, KeyProblems, Metric, ValueType},
    origins::SecretDestination,
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::{
    credentials::{self, AUTH_PROTOCOLS, Credentials, PRIVACY_PROTOCOLS},
    ports::{PATTERNS, Selection},
    profile::{self, Profiles},
    sweep,
};

/// Maximum number of devices of a source.
pub(crate) const MAX_DEVICES: usize = 5_000;
const DEFAULT_PORT: u16 = 161;
const DEFAULT_DISCOVER_INTERVAL: Millis = Millis::from_secs(3_600);

const FILE: ValueType = ValueType::File(FileContent::Anything);
const TARGET: ValueType = ValueType::Custom(&CustomType {
    read: |value| text(150)(value).and_then(|text| endpoint(&text, 1).map(|_| text.into())),
    schema: || json!({"title": "host or host:port", "type": "string"}),
});
const RANGE: ValueType = ValueType::Custom(&CustomType {
    read: |value| Ok(sweep::parse_range(&text(100)(value)?)?.to_string().into()),
    schema: || json!({"title": "IPv4 range", "type": "string"}),
});
const LISTENER: ValueType = ValueType::Custom(&CustomType {
    read: |value| {
        let address = value.as_str().and_then(|text| text.parse::<SocketAddr>().ok());
        let expected = "expected an IP address and a port, such as 0.0.0.0:162";
        address.filter(|address| address.port() > 0).ok_or(expected)?;
        Ok(value.clone())
    },
    schema: || json!({"title": "address:port", "type": "string"}),
});

/// See [`Check::ABOUT`].
#[derive(Deserialize, Default)]
#[serde(default)]
pub(crate) struct Declaration {
    pub(crate) targets: Vec<String>,
    discover: Vec<String>,
    exclude: Vec<String>,
    discover_interval: Option<Millis>,
    port: Option<u16>,
    version: Option<String>,
    community_file: Option<String>,
    community_secret: Option<String>,
    user: Option<String>,
    auth_password_file: Option<String>,
    auth_password_secret: Option<String>,
    auth_protocol: Option<String>,
    privacy_password_file: Option<String>,
    privacy_password_secret: Option<String>,
    privacy_protocol: Option<String>,
    context: String,
    pub(crate) traps: Option<SocketAddr>,
    pub(crate) roots: Vec<String>,
    pub(crate) ports: Selection,
    pub(crate) profiles: Profiles,
    pub(crate) ignore_faults: Vec<String>,
}

impl Check for Declaration {
    const NAME: &'static str = "snmp";
    const ABOUT: &'static str = "Polls switches, routers, servers, storage, UPSes and printers, and reports them and their ports.";
    const EXAMPLE: &'static str = "\
sources:
  - snmp: { name: office, targets: [192.0.2.1, \"192.0.2.2:1161\"], community_file: community.txt }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "targets",
            ValueType::List(MAX_DEVICES, &TARGET),
            "Devices, as host or host:port.",
        ),
        Key::new(
            "discover",
            ValueType::List(256, &RANGE),
            "IPv4 ranges to search for devices. Every address in them receives the community.",
        ),
        Key::new(
            "exclude",
            ValueType::List(1_000, &RANGE),
            "Addresses and ranges that `discover` skips. Devices found there earlier are removed.",
        ),
        kit::source::MAX_RESOURCES,
        Key::new(
            "discover_interval",
            ValueType::Duration(Millis::from_secs(1), Millis::from_secs(7 * 86_400)),
            "The pause between two searches of `discover`.",
        )
        .or(Absent::Implied("1h")),
        Key::new(
            "port",
            ValueType::Integer(1, 65_535),
            "The UDP port for `discover`, and for targets without one.",
        )
        .or(Absent::Implied("161")),
        Key::new(
            "version",
            ValueType::OneOf("version", &["v1", "v2c", "v3"]),
            "The version of SNMP; v3 if there is a `user`, otherwise v2c.",
        ),
        Key::new("community_file", FILE, "File with the community of v1 and v2c."),
        Key::new("community_secret", ValueType::Secret, "The community, from `secrets:`."),
        Key::new("user", ValueType::Text(32), "The user of v3."),
        Key::new("auth_password_file", FILE, "File with the authentication password of v3."),
        Key::new(
            "auth_password_secret",
            ValueType::Secret,
            "The authentication password, from `secrets:`.",
        ),
        Key::new(
            "auth_protocol",
            ValueType::OneOf("authentication protocol", AUTH_PROTOCOLS),
            "The authentication protocol; detected if absent.",
        ),
        Key::new("privacy_password_file", FILE, "File with the privacy password of v3."),
        Key::new(
            "privacy_password_secret",
            ValueType::Secret,
            "The privacy password, from `secrets:`.",
        ),
        Key::new(
            "privacy_protocol",
            ValueType::OneOf("privacy protocol", PRIVACY_PROTOCOLS),
            "The privacy protocol; detected if absent.",
        ),
        Key::new("context", ValueType::Text(32), "The context name of v3."),
        Key::new(
            "traps",
            LISTENER,
            "Local address that receives traps and informs, such as 0.0.0.0:162. Each triggers a poll.",
        ),
        Key::new(
            "roots",
            ValueType::List(100, &ValueType::Text(255)),
            "The targets or names of the devices nearest to the monitor, for derived dependencies.",
        ),
        Selection::KEY,
        profile::KEY,
        Key::new(
            "ignore_faults",
            PATTERNS,
            "Patterns for the reasons of devices' health faults to ignore. `*` matches any text, and `REASON@DEVICE` only on that device.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("devices", "", "Configured and discovered devices."),
        Metric::new("devices_responding", "", "Devices that responded to their last poll."),
        Metric::new(
            kit::source::REACHED_ELSEWHERE,
            "",
            "Devices that respond only to other nodes.",
        ),
        Metric::new("ports", "", "Ports that are resources."),
    ]);
    const IS_SOURCE: bool = true;
    const INHERITS_ON_AGENTS: bool = true;
    const RUNS_IN_REGIONS: bool = true;
    const INTERVAL: Option<Millis> = Some(Millis::from_secs(60));

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        validate_devices(document, found);
        validate_credentials(document, found);
        profile::validate(document, found);
    }

    fn warnings(&self, found: &mut KeyProblems) {
        for endpoint in self.targets.iter().filter_map(|target| self.endpoint(target).ok()) {
            host_names::host("targets", &endpoint.host.to_string(), found);
        }
    }

    /// A range is represented by its first address. Each other address is authorized before it is contacted.
    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        let firsts = self.discover().into_iter().filter_map(|range| range.hosts().next());
        let targets = self.targets.iter().cloned().chain(firsts.map(|first| first.to_string()));
        let endpoints = targets.filter_map(|target| self.endpoint(&target).ok());
        let names =
            [&self.community_secret, &self.auth_password_secret, &self.privacy_password_secret];
        let uses = |to: SecretDestination| {
            names.into_iter().flatten().map(move |name| (name.clone(), to.clone()))
        };
        endpoints.flat_map(|endpoint| endpoint.destinations()).flat_map(uses).collect()
    }
}

impl Declaration {
    pub(crate) fn port(&self) -> u16 {
        self.port.unwrap_or(DEFAULT_PORT)
    }

    pub(crate) fn endpoint(&self, target: &str) -> Result<Endpoint, String> {
        endpoint(target, self.port())
    }

    pub(crate) fn discover(&self) -> Vec<Ipv4Net> {
        ranges(self.discover.iter().map(String::as_str))
    }

    pub(crate) fn exclude(&self) -> Vec<Ipv4Net> {
        ranges(self.exclude.iter().map(String::as_str))
    }

    pub(crate) fn discover_interval(&self) -> Millis {
        self.discover_interval.unwrap_or(DEFAULT_DISCOVER_INTERVAL)
    }

    pub(crate) fn credentials(&self) -> Result<Credentials, String> {
        let secret = |file: &Option<String>, name: &Option<String>| {
            SecretRef::of(file.clone(), name.clone())
        };
        let Some(name) = self.user.clone() else {
            let community = secret(&self.community_file, &self.community_secret);
            let community = community.ok_or("the source has neither a community nor a user")?;
            let is_v1 = self.version.as_deref() == Some("v1");
            return Ok(Credentials::Community { is_v1, community });
        };
        Ok(Credentials::User {
            name,
            auth_password: secret(&self.auth_password_file, &self.auth_password_secret),
            privacy_password: secret(&self.privacy_password_file, &self.privacy_password_secret),
            auth_protocol: self.auth_protocol.as_deref().and_then(credentials::auth_protocol),
            privacy_protocol: self
                .privacy_protocol
                .as_deref()
                .and_then(credentials::privacy_protocol),
            context: self.context.clone(),
        })
    }
}

fn ranges<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<Ipv4Net> {
    texts.filter_map(|text| sweep::parse_range(text).ok()).collect()
}

/// Parses a host with an optional port. An IPv6 address needs brackets only before a port.
fn endpoint(target: &str, default_port: u16) -> Result<Endpoint, String> {
    if target.contains('/') && !target.contains("://") {
        return Err("expected one device; list a range under `discover`".to_owned());
    }
    let is_plain = |host: &str| {
        Address::parse(host).is_some() || !host.contains([':', '/', ' ', '@', '[', ']', ','])
    };
    let found = match target.rsplit_once(':') {
        _ if is_plain(target) => Some(Endpoint { host: Host::parse(target), port: default_port }),
        Some((host, _)) if is_plain(host) => Endpoint::parse(target),
        _ => None,
    };
    let is_numeric = |name: &str| name.chars().all(|c| c.is_ascii_digit() || ".-*".contains(c));
    match found {
        Some(Endpoint { host: Host::Name(name), .. }) if is_numeric(&name) => {
            Err("is not an IP address; for a range, use `discover: [192.0.2.0/24]`".to_owned())
        }
        Some(endpoint) => Ok(endpoint),
        None => Err("expected a host or host:port, such as 192.0.2.1:161".to_owned()),
    }
}

/// Returns the IPv4 address of an endpoint, unless it has to be resolved.
pub(crate) fn ipv4(endpoint: &Endpoint) -> Option<Ipv4Addr> {
    if let Host::Address(IpAddr::V4(address)) = endpoint.host { Some(address) } else { None }
}

fn validate_devices(document: &Map<String, Value>, found: &mut KeyProblems) {
    let list = |key| {
        let items = document.get(key).and_then(Value::as_array);
        items.into_iter().flatten().filter_map(Value::as_str)
    };
    if !document.contains_key("discover") {
        if !document.contains_key("targets") {
            found.add("targets", "is missing; list the devices, or their ranges under `discover`");
        }
        if document.contains_key("exclude") {
            found.add("exclude", "applies only to `discover`; for ports, use `ports.exclude`");
        }
    }
    if let Err(detail) = sweep::check_size(&ranges(list("discover"))) {
        found.add("discover", detail);
    }
    let port = document.get("port").and_then(Value::as_u64).and_then(|port| port.try_into().ok());
    let endpoints = list("targets").flat_map(|one| endpoint(one, port.unwrap_or(DEFAULT_PORT)));
    let mut seen = BTreeSet::new();
    let mut hosts = endpoints.map(|one| (one.host.to_string().to_lowercase(), one.port));
    if let Some((host, _)) = hosts.find(|host| !seen.insert(host.clone())) {
        found.add("targets", format!("lists {host} twice"));
    }
}

fn validate_credentials(document: &Map<String, Value>, found: &mut KeyProblems) {
    let [community, auth, privacy] =
        ["community", "auth_password", "privacy_password"].map(|name| {
            let keys = [format!("{name}_file"), format!("{name}_secret")];
            if keys.iter().all(|key| document.contains_key(key)) {
                found.add(&keys[1], format!("conflicts with {name}_file; remove one of them"));
            }
            keys.into_iter().find(|key| document.contains_key(key))
        });
    let key = |name: &'static str| document.contains_key(name).then_some(name);
    let user = key("user");
    match (&community, user) {
        (Some(key), Some(_)) => found.add(key, "conflicts with `user`; remove one of them"),
        (None, None) => found.add(
            "community_file",
            "is missing; set it for v2c, or `user` and `auth_password_file` for v3",
        ),
        _ => {}
    }
    let version = document.get("version").and_then(Value::as_str);
    if version.is_some_and(|version| (version == "v3") != user.is_some()) {
        found.add("version", "v3 needs a `user`, and v1 and v2c need a community");
    }
    let (auth, privacy) = (auth.as_deref(), privacy.as_deref());
    for (key, needed, name) in [
        (auth, user, "user"),
        (key("context"), user, "user"),
        (privacy, auth, "auth_password_file"),
        (key("auth_protocol"), auth, "auth_password_file"),
        (key("privacy_protocol"), privacy, "privacy_password_file"),
    ] {
        if let (Some(key), None) = (key, needed) {
            found.add(key, format!("needs `{name}`"));
        }
    }
}

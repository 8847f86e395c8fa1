//! Decodes the service discovery keys of a scrape job or an Alertmanager.

mod consul;
mod kubernetes;

use std::time::Duration;

use model::{
    Millis, ResourceType,
    decode::word,
    kind::{Key, SCALAR, SCALARS, Table, ValueType},
    selector::MAX_SELECTOR,
};
use serde_json::{Value, json};
use series::Scope;

use super::{DAY, LABELS, MAX_ENTRIES, SettingsContext, access, labels};
use crate::scrape::discovery::{Cloud, Discovery, MAX_PAUSE, resources::Resources};

/// Declares a section that has targets. The keys that [`discoveries`] reads take the place of the semicolon, and the
/// HTTP keys come last.
macro_rules! with_target_keys {
    ($($before:expr),*; $($after:expr),* $(,)?) => {
        $crate::settings::access::with_http_keys![
            $($before,)*
            $crate::settings::discovery::STATIC_CONFIGS,
            $crate::settings::discovery::FILE_SD_CONFIGS,
            $crate::settings::discovery::DNS_SD_CONFIGS,
            $crate::settings::discovery::HTTP_SD_CONFIGS,
            $crate::settings::discovery::KUBERNETES_SD_CONFIGS,
            $crate::settings::discovery::CONSUL_SD_CONFIGS,
            $crate::settings::discovery::EC2_SD_CONFIGS,
            $($after,)*
        ]
    };
}
pub(super) use with_target_keys;

pub(super) const STATIC_CONFIGS: Key = Key::new(
    "static_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(STATIC)),
    "Targets with fixed addresses.",
);
pub(super) const FILE_SD_CONFIGS: Key = Key::new(
    "file_sd_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(FILES)),
    "Targets discovered from files.",
);
pub(super) const DNS_SD_CONFIGS: Key = Key::new(
    "dns_sd_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(DNS)),
    "Targets discovered from DNS.",
);
pub(super) const HTTP_SD_CONFIGS: Key = Key::new(
    "http_sd_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(HTTP)),
    "Targets that an HTTP server lists, in the format of `file_sd_configs`.",
);
pub(super) const KUBERNETES_SD_CONFIGS: Key = Key::new(
    "kubernetes_sd_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(kubernetes::KEYS)),
    "Targets discovered from Kubernetes.",
);
pub(super) const CONSUL_SD_CONFIGS: Key = Key::new(
    "consul_sd_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(consul::KEYS)),
    "Targets discovered from the services in Consul.",
);
pub(super) const EC2_SD_CONFIGS: Key = Key::new(
    "ec2_sd_configs",
    ValueType::List(MAX_ENTRIES, &ValueType::Object(EC2)),
    "Targets discovered from EC2 instances. Needs a build with the feature `aws`.",
);
pub(super) const RESOURCE_SD_CONFIGS: Key = Key::new(
    "resource_sd_configs",
    ValueType::List(MAX_SELECTORS, &ValueType::Object(RESOURCES)),
    "Targets from the monitored hosts, containers, pods and cloud instances.",
);

/// Each one may read all resources at every refresh.
const MAX_SELECTORS: usize = 10;
const RESOURCES: &[Key] = &[
    Key::new(
        "selector",
        ValueType::Text(MAX_SELECTOR),
        "Label selector. Defaults to all resources.",
    ),
    Key::new("type", ValueType::Text(100), "Type of the resources, such as HOST. Defaults to any."),
    Key::new("port", ValueType::Integer(1, 65_535), "Port of the exporters.").required(),
];

const INTERVAL: ValueType = ValueType::Duration(Millis(1), DAY.times(366));
const REFRESH_INTERVAL: Key =
    Key::new("refresh_interval", INTERVAL, "Time between requests.").defaults_to("1m");
const MAX_REFRESH_INTERVAL: Key = Key::new(
    "refresh_interval",
    INTERVAL,
    "Time between refreshes, of which at most 30s are used. Defaults to the scrape interval.",
);

const STATIC: &[Key] = &[
    Key::new("targets", SCALARS, "Addresses as host:port.").holding(model::redact::Secrecy::Urls),
    Key::new("labels", LABELS, "Labels added to these targets.")
        .holding(model::redact::Secrecy::Urls),
];

const FILES: &[Key] = &[
    Key::new("files", SCALARS, "Paths of JSON or YAML files. Wildcards are allowed.").required(),
    MAX_REFRESH_INTERVAL,
];

const DNS: &[Key] = &[
    Key::new("names", SCALARS, "Fully qualified domain names to query.").required(),
    Key::new("type", ValueType::OneOf("record type", &["SRV", "A", "AAAA"]), "DNS record type.")
        .defaults_to("SRV"),
    Key::new(
        "port",
        ValueType::Integer(1, 65_535),
        "Port of the targets. Required for A and AAAA records.",
    ),
    MAX_REFRESH_INTERVAL,
];

const HTTP: &[Key] = access::with_http_keys![access::URL, REFRESH_INTERVAL];

const FILTER: &[Key] = &[
    Key::new("name", ValueType::Text(1_024), "Name of the filter, such as tag:team.").required(),
    Key::new("values", SCALARS, "Values of which one must match.").required(),
];

const EC2: &[Key] = &[
    Key::new("region", ValueType::Text(100), "AWS region. Defaults to that of the node."),
    Key::new("port", ValueType::Integer(1, 65_535), "Port of the targets.").defaults_to("80"),
    Key::new(
        "filters",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(FILTER)),
        "Filters of the DescribeInstances call.",
    ),
    Key::new("profile", ValueType::Text(200), "Profile in the AWS configuration files."),
    Key::new("role_arn", ValueType::Text(2_048), "IAM role to assume."),
    Key::new("external_id", ValueType::Text(1_224), "External id that the role requires."),
    Key::new("access_key", SCALAR, "Access key id. Only in `prometheus_config_file`.").secret(),
    Key::new("secret_key", SCALAR, "Secret access key. Only in `prometheus_config_file`.").secret(),
    Key::new("endpoint", ValueType::Text(2_048), "Address of the API, instead of the region's."),
    REFRESH_INTERVAL,
];

pub(super) fn discoveries(table: &Table<'_>, context: &SettingsContext<'_>) -> Vec<Discovery> {
    let listed = table.each("static_configs", |one| {
        let labels = labels(&one.value("labels")).ok()?;
        Some(Discovery::Static(Discovery::labeled(&one.value::<Vec<String>>("targets"), &labels)))
    });
    let files = table.each("file_sd_configs", |one| {
        let discovery = |written: &String| {
            let pattern = (context.resolve_path)(&one.at("files"), written);
            let pattern = pattern.to_string_lossy().into_owned();
            every(one, MAX_PAUSE, Discovery::Files(pattern, context.parse_yaml))
        };
        Some(one.get::<Vec<String>>("files")?.iter().map(discovery).collect())
    });
    let names = table.each("dns_sd_configs", dns);
    let servers = table.each("http_sd_configs", |one| {
        Some(every(one, Duration::MAX, Discovery::Http(Box::new(access::endpoint(one, context)?))))
    });
    let clusters = table.each("kubernetes_sd_configs", |one| kubernetes::decode(one, context));
    let instances = table.each("ec2_sd_configs", |one| ec2(one, context));
    let catalogs = table.each("consul_sd_configs", |one| {
        Some(every(one, Duration::MAX, consul::decode(one, context)?))
    });
    let single = [listed, clusters, servers, instances, catalogs];
    single.into_iter().chain(files).chain(names).flatten().collect()
}

pub(super) fn resources(table: &Table<'_>, scope: &Scope) -> Option<Discovery> {
    let resource_type =
        |value: &Value| word(value)?.parse::<ResourceType>().map_err(|error| error.to_string());
    Some(Discovery::Resources(Resources {
        selector: table.parse("selector", Scope::of_value).unwrap_or_default().selector().clone(),
        resource_type: table.parse("type", resource_type),
        port: table.get("port")?,
        scope: scope.clone(),
    }))
}

/// Applies `refresh_interval`, up to `max`.
fn every(table: &Table<'_>, max: Duration, discovery: Discovery) -> Discovery {
    match table.get::<Millis>("refresh_interval") {
        Some(interval) => Discovery::Every(interval.as_duration().min(max), Box::new(discovery)),
        None => discovery,
    }
}

fn dns(table: &Table<'_>) -> Option<Vec<Discovery>> {
    let (record, port): (String, Option<u16>) = (table.value("type"), table.get("port"));
    let is_v6 = (record != "SRV").then_some(record == "AAAA");
    if is_v6.is_some() && port.is_none() {
        table.problem("port", "addresses need a `port`");
    }
    let discovery = |name| match port.zip(is_v6) {
        Some((port, is_v6)) => Discovery::Addresses(name, port, is_v6),
        None => Discovery::Services(name),
    };
    let names = table.get::<Vec<String>>("names")?.into_iter();
    Some(names.map(|name| every(table, MAX_PAUSE, discovery(name))).collect())
}

fn ec2(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Discovery> {
    if table.raw("secret_key").is_some() && !context.is_prometheus_file {
        let detail = "the configuration must not contain a secret; use `profile` or an IAM role";
        table.problem("secret_key", detail);
    }
    let mut settings: Value =
        EC2.iter().map(|key| (key.name, table.value::<Value>(key.name))).collect();
    let filter =
        |one: &Table<'_>| Some(json!([one.get::<Value>("name")?, one.get::<Value>("values")?]));
    settings["filters"] = table.each("filters", filter).into();
    let list = (context.ec2)(&settings).map_err(|reason| table.reject(reason)).ok()?;
    Some(every(table, Duration::MAX, Discovery::Cloud(Cloud(list))))
}

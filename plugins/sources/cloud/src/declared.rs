//! Configuration keys common to all cloud sources.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use model::{
    Millis,
    decode::{Problems, text},
    kind::{Absent, CustomType, FileContent, Key, KeyProblems, ValueType},
    selector::{MAX_SELECTOR, Selector},
    spec::candidate_thresholds,
    threshold::Threshold,
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::{
    CloudResource, Kind, Scope, names, networks,
    services::{self, ManagedService},
};

/// Maximum number of accounts, projects or subscriptions per source.
pub const MAX_ACCOUNTS: usize = 500;
const MAX_REGIONS: usize = 100;
const SECOND: Millis = Millis::from_secs(1);
const DAY: Millis = Millis::from_secs(86_400);
const KINDS: [&str; 9] = [
    "instances",
    "volumes",
    "balancers",
    "databases",
    "groups",
    "subnets",
    "nats",
    "vpns",
    "services",
];

/// `regions`.
pub const REGIONS: Key =
    Key::new("regions", ValueType::Custom(&REGION_LIST), "Regions to monitor: `all` or a list.")
        .or(Absent::Implied("\"all\""));
/// `kinds`.
pub const RESOURCE_KINDS: Key = Key::new(
    "kinds",
    ValueType::List(KINDS.len(), &ValueType::OneOf("kind", &KINDS)),
    "Resource kinds to monitor. Default: instances, volumes, balancers, databases and groups. Subnets, nats and vpns \
     need further permissions. Declared services are always monitored.",
);
/// `targets`.
pub const TARGETS: Key = Key::new(
    "targets",
    ValueType::Bool,
    "Monitor each load balancer target as a resource. Load balancers are evaluated either way.",
)
.or(Absent::Implied("true"));
/// `tags`.
pub const TAGS: Key = Key::new(
    "tags",
    ValueType::Custom(&SELECTOR),
    "Monitor only resources with these tags, such as \"env=prod\".",
);
/// `refresh`.
pub const REFRESH: Key = Key::new(
    "refresh",
    ValueType::Duration(SECOND, DAY),
    "How often resources and their states are listed.",
)
.or(Absent::Implied("\"30s\""));
/// `ttl`.
pub const TTL: Key = Key::new(
    "ttl",
    ValueType::Duration(SECOND, DAY),
    "How long states stay valid without a response. Default: four times `refresh`.",
);
/// `calls_per_second`.
pub const CALLS_PER_SECOND: Key = Key::new(
    "calls_per_second",
    ValueType::Integer(1, 10_000),
    "Rate limit for all API calls of the source.",
)
.or(Absent::Implied("100"));
/// `limits`.
pub const LIMITS: Key = Key::new(
    "limits",
    ValueType::Custom(&THRESHOLDS),
    "Metric thresholds for discovered resources, in the format of `thresholds`.",
);
/// `metrics`.
pub const METRICS: Key = Key::new(
    "metrics",
    ValueType::Object(&[
        Key::new("usd_per_day", ValueType::Number(0.0, 1e6), "Daily budget for metric queries at list prices; metrics are read less often to stay within it. 0 \
         disables them.").or(Absent::Implied("1.0")),
        Key::new("every", ValueType::Duration(SECOND, DAY), "How often metrics are read if the budget allows.").or(Absent::Implied("\"5m\"")),
        Key::new("only", ValueType::List(names::ALL.len(), &ValueType::OneOf("metric", &names::ALL)), "Metrics to read. Default: all."),
    ]),
    "Metric collection, which providers charge for.",
);
/// `cost.folder`.
pub const FOLDER: Key = Key::new(
    "folder",
    ValueType::File(FileContent::Directory),
    "Directory on the node with FOCUS files, instead of `export`.",
);
/// `cost.owner_tag`.
pub const OWNER_TAG: Key =
    Key::new("owner_tag", ValueType::Text(128), "Cost allocation tag that names the owner.")
        .or(Absent::Implied("\"owner\""));
/// `cost.reread`.
pub const REREAD: Key = Key::new(
    "reread",
    ValueType::Duration(SECOND, DAY),
    "How often the export is checked for changes.",
)
.or(Absent::Implied("\"4h\""));
/// `cost.budgets`.
pub const BUDGETS: Key = Key::new(
    "budgets",
    ValueType::List(
        200,
        &ValueType::Object(&[
            Key::new(
                "name",
                ValueType::Text(63),
                "Name of the budget; its resource id is `budget:SOURCE:NAME`.",
            )
            .required(),
            Key::new("amount", ValueType::Number(0.01, 1e15), "Spending limit per calendar month.")
                .required(),
            Key::new(
                "currency",
                ValueType::Custom(&CURRENCY),
                "Currency of the amount; charges in other currencies are ignored.",
            )
            .or(Absent::Implied("\"USD\"")),
            Key::new("owner", ValueType::Text(256), "Count only this owner's charges."),
            Key::new("account", ValueType::Text(256), "Count only this account's charges."),
            Key::new("service", ValueType::Text(256), "Count only this service's charges."),
        ]),
    ),
    "Monthly budgets, each with `name`, `amount` and `currency` (USD), and optionally `owner`, `account` or \
     `service`.",
);

/// The stored form of the common keys.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Common {
    regions: Vec<String>,
    kinds: Vec<String>,
    targets: Option<bool>,
    tags: Option<String>,
    refresh: Option<Millis>,
    ttl: Option<Millis>,
    calls_per_second: Option<u32>,
    limits: Option<Value>,
    metrics: MetricSettings,
    services: Vec<ManagedService>,
    cost: Option<Cost>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(default)]
pub(crate) struct MetricSettings {
    pub(crate) usd_per_day: f64,
    pub(crate) every: Millis,
    pub(crate) only: Vec<String>,
}

/// `cost`.
#[derive(Debug, Clone, Deserialize)]
#[serde(default)]
pub struct Cost {
    /// Location of the billing export, in the provider's notation.
    pub export: String,
    /// Region of the export's bucket, if the provider needs it.
    pub region: Option<String>,
    /// The cost allocation tag that names the owner.
    pub owner_tag: String,
    pub(crate) folder: Option<PathBuf>,
    pub(crate) reread: Millis,
    pub(crate) budgets: Vec<Budget>,
}

#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Budget {
    pub(crate) name: String,
    pub(crate) amount: f64,
    #[serde(default = "dollars")]
    pub(crate) currency: String,
    pub(crate) owner: Option<String>,
    pub(crate) account: Option<String>,
    pub(crate) service: Option<String>,
}

fn dollars() -> String {
    "USD".to_owned()
}

impl Default for MetricSettings {
    fn default() -> Self {
        Self { usd_per_day: 1.0, every: Millis::from_secs(300), only: Vec::new() }
    }
}

impl MetricSettings {
    pub(crate) fn wants(&self, metric: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|name| name == metric)
    }
}

impl Default for Cost {
    fn default() -> Self {
        let (owner_tag, reread) = ("owner".to_owned(), Millis::from_secs(4 * 3_600));
        Self {
            export: String::new(),
            region: None,
            owner_tag,
            folder: None,
            reread,
            budgets: Vec::new(),
        }
    }
}

/// The common keys with defaults applied.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Regions to monitor; empty means all.
    pub regions: Vec<String>,
    /// The billing export, if configured.
    pub cost: Option<Cost>,
    pub(crate) cloud: &'static str,
    pub(crate) source: String,
    kinds: Vec<String>,
    has_targets: bool,
    pub(crate) tags: Selector,
    pub(crate) refresh: Duration,
    pub(crate) ttl: Duration,
    pub(crate) calls_per_second: f64,
    thresholds: BTreeMap<String, Threshold>,
    /// The thresholds of single services, by name.
    service_thresholds: BTreeMap<String, BTreeMap<String, Threshold>>,
    pub(crate) services: BTreeMap<Scope, Arc<ManagedService>>,
    pub(crate) metrics: MetricSettings,
}

impl Common {
    /// Builds the settings for the named source of a cloud.
    ///
    /// # Errors
    ///
    /// Fails if a newer version stored a value that this version cannot parse.
    pub fn settings(self, cloud: &'static str, source: &str) -> Result<Settings, String> {
        let tags = self.tags.as_deref().map_or(Ok(Selector::ALL), str::parse);
        let refresh = self.refresh.unwrap_or(Millis::from_secs(30));
        let mut service_thresholds = BTreeMap::new();
        for service in &self.services {
            if let Some(written) = &service.thresholds {
                service_thresholds.insert(service.name.clone(), thresholds(written)?);
            }
        }
        Ok(Settings {
            cloud,
            source: source.to_owned(),
            regions: self.regions,
            kinds: self.kinds,
            has_targets: self.targets.unwrap_or(true),
            tags: tags.map_err(|error| format!("`tags`: {error}"))?,
            refresh: refresh.as_duration(),
            ttl: self.ttl.unwrap_or(refresh.times(4)).as_duration(),
            calls_per_second: self.calls_per_second.unwrap_or(100).into(),
            thresholds: self.limits.as_ref().map(thresholds).transpose()?.unwrap_or_default(),
            service_thresholds,
            services: self.services.into_iter().map(|one| (one.scope(), Arc::new(one))).collect(),
            metrics: self.metrics,
            cost: self.cost,
        })
    }
}

impl Settings {
    /// Returns true if resources of this kind are monitored.
    #[must_use]
    pub fn has_kind(&self, kind: Kind) -> bool {
        if kind == Kind::Target && !self.has_targets {
            return false;
        }
        let is_listed = self.kinds.iter().any(|word| word == kind.config_name());
        match kind {
            Kind::Budget | Kind::Service => true,
            // The basic role does not allow listing these.
            Kind::Subnet | Kind::Nat | Kind::Vpn => is_listed,
            _ => is_listed || self.kinds.is_empty(),
        }
    }

    /// Returns the thresholds of a resource: a service's own override `limits`, which override the defaults.
    pub(crate) fn thresholds_of(&self, resource: &CloudResource) -> BTreeMap<String, Threshold> {
        let mut all = self.thresholds.clone();
        if let Some((metric, threshold)) = networks::default_threshold(resource.kind) {
            all.entry(metric.to_owned()).or_insert(threshold);
        }
        if resource.kind == Kind::Service {
            all.extend(self.service_thresholds.get(&resource.name).cloned().unwrap_or_default());
        }
        all
    }

    /// Returns true if the region is monitored.
    #[must_use]
    pub fn has_region(&self, region: &str) -> bool {
        self.regions.is_empty() || self.regions.iter().any(|known| known == region)
    }

    /// Returns true if this resource of the account is monitored.
    #[must_use]
    pub fn watches(&self, resource: &CloudResource, account: &str) -> bool {
        resource.spec(self, account, "").is_some()
    }

    /// Timeout for one request.
    #[must_use]
    pub fn request_timeout(&self) -> Duration {
        (self.ttl / 4).clamp(Duration::from_secs(5), Duration::from_secs(300))
    }

    /// Returns true if the configuration refers to this tag.
    pub(crate) fn uses_tag(&self, key: &str) -> bool {
        self.tags.equalities().any(|(named, _)| named == key)
            || self.cost.as_ref().is_some_and(|cost| cost.owner_tag == key)
    }
}

/// Validates combinations of the common keys.
pub fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
    let span = |key: &str| serde_json::from_value::<Millis>(document.get(key)?.clone()).ok();
    if span("ttl")
        .is_some_and(|ttl| ttl < span("refresh").unwrap_or(Millis::from_secs(30)).times(2))
    {
        found.add(
            "ttl",
            "must be at least twice `refresh`, or all resources become UNKNOWN between two listings",
        );
    }
    services::declared::validate(document, found);
    let Some(cost) = document.get("cost").and_then(Value::as_object) else { return };
    if cost.contains_key("export") == cost.contains_key("folder") {
        found.add("cost", "set either `export` or `folder`");
    }
    let names: Vec<&Value> =
        crate::json::items(&document["cost"]["budgets"]).iter().map(|one| &one["name"]).collect();
    if let Some((_, name)) = names.iter().enumerate().find(|(n, name)| names[..*n].contains(name)) {
        found.add("cost/budgets", format!("two budgets are named {name}"));
    }
}

/// Parses a name that is used in URLs: letters, digits and the characters in `others`.
///
/// # Errors
///
/// Returns a message that states what was expected.
pub fn url_safe_name(value: &Value, others: &str, expected: &str) -> Result<Value, String> {
    let name = text(200)(value).map_err(|_| format!("expected {expected}"))?;
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c));
    let begins_well = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    (is_plain && begins_well).then(|| name.into()).ok_or_else(|| format!("expected {expected}"))
}

/// JSON schema of a non-empty string.
#[must_use]
pub fn string_schema() -> Value {
    json!({"type": "string", "minLength": 1, "maxLength": 2_000})
}

/// A region name.
pub const REGION: CustomType = CustomType {
    read: |value| {
        let name = url_safe_name(
            value,
            "-",
            "a region name as used in the API, such as eu-west-1, europe-west1 or westeurope",
        )?;
        Ok(crate::json::text(&name).to_lowercase().into())
    },
    schema: string_schema,
};

const REGION_LIST: CustomType = CustomType {
    read: |value| {
        let listed = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let mut regions = listed.iter().map(REGION.read).collect::<Result<Vec<_>, _>>()?;
        regions.sort_by_key(Value::to_string);
        regions.dedup();
        match &regions[..] {
            [one] if one == "all" => Ok("all".into()),
            some if some.contains(&"all".into()) => {
                Err("use either `all` or a list of regions".to_owned())
            }
            some if some.is_empty() || some.len() > MAX_REGIONS => {
                Err(format!("expected `all`, or 1 to {MAX_REGIONS} regions"))
            }
            _ => Ok(regions.into()),
        }
    },
    schema: || json!({"anyOf": [string_schema(), {"type": "array", "items": string_schema(), "minItems": 1, "maxItems": MAX_REGIONS}]}),
};

const SELECTOR: CustomType = CustomType {
    read: |value| {
        let written = text(MAX_SELECTOR)(value)
            .map_err(|why| format!("{why}; write tags like \"env=prod,team=shop\""))?;
        let selector: Selector = written.parse().map_err(|error| format!("{error}"))?;
        Ok(selector.to_string().into())
    },
    schema: || json!({"type": "string", "minLength": 1, "maxLength": MAX_SELECTOR, "examples": ["env=prod"]}),
};

const CURRENCY: CustomType = CustomType {
    read: |value| {
        let code = value
            .as_str()
            .filter(|code| code.len() == 3 && code.bytes().all(|c| c.is_ascii_alphabetic()));
        code.map(|code| code.to_uppercase().into())
            .ok_or_else(|| "expected three letters, such as USD or EUR".to_owned())
    },
    schema: || json!({"type": "string", "pattern": "^[A-Za-z]{3}$"}),
};

pub(crate) const THRESHOLDS: CustomType = CustomType {
    read: |value| thresholds(value).map(|_| value.clone()),
    schema: || json!({"type": "object", "additionalProperties": {"type": "object"}}),
};

fn thresholds(value: &Value) -> Result<BTreeMap<String, Threshold>, String> {
    let problems = Problems::default();
    let read = candidate_thresholds(&json!({"thresholds": value}), &problems);
    match problems.into_vec().into_iter().next() {
        Some(problem) => Err(format!(
            "{}: {}",
            problem.pointer.trim_start_matches("/thresholds/"),
            problem.detail
        )),
        None => Ok(read),
    }
}

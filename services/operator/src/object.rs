//! The kinds of custom resource, and their records in `meta`.

use std::collections::BTreeMap;

use model::{Labels, ResourceId, WallTime, decode::Problem};
use raft::Shards;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use store::{Collection, Limits, Prefix};

/// The pager reads the records of rules.
pub(crate) static OBJECTS: Collection<Object> = Collection::json(Prefix::CustomResource, LIMITS);
/// These apply to each kind of each source.
const LIMITS: Limits = Limits { records: 5_000, record_bytes: 512 << 10, total_bytes: 16 << 20 };
pub(crate) const GROUP: &str = "bellwether.dev";
pub(crate) const VERSION: &str = "v1alpha1";
const MAX_QUOTED_PROBLEMS: usize = 3;

/// The names of the variants are those of the Kubernetes API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Kind {
    MaintenanceWindow,
    Check,
    PrometheusRule,
    ServiceMonitor,
    PodMonitor,
    Probe,
    ScrapeConfig,
    AlertmanagerConfig,
    Alertmanager,
    Prometheus,
    PrometheusAgent,
    ThanosRuler,
}

impl Kind {
    pub(crate) const OWN: [Self; 2] = [Self::MaintenanceWindow, Self::Check];
    pub(crate) const MONITORS: [Self; 4] =
        [Self::ServiceMonitor, Self::PodMonitor, Self::Probe, Self::ScrapeConfig];
    /// These are listed only to report that they have no effect, and are never stored.
    const UNAPPLIED: [Self; 5] = [
        Self::AlertmanagerConfig,
        Self::Alertmanager,
        Self::Prometheus,
        Self::PrometheusAgent,
        Self::ThanosRuler,
    ];

    pub(crate) fn all() -> impl Iterator<Item = Self> {
        Self::OWN
            .into_iter()
            .chain([Self::PrometheusRule])
            .chain(Self::MONITORS)
            .chain(Self::UNAPPLIED)
    }

    /// True for the kinds that version 0.4.0 does not read.
    pub(crate) fn is_addition(self) -> bool {
        self == Self::ScrapeConfig || Self::UNAPPLIED.contains(&self)
    }

    pub(crate) fn is_own(self) -> bool {
        Self::OWN.contains(&self)
    }

    pub(crate) fn group(self) -> &'static str {
        if self.is_own() { GROUP } else { "monitoring.coreos.com" }
    }

    pub(crate) fn plural(self) -> String {
        let suffix = if self == Self::Prometheus { "es" } else { "s" };
        format!("{self:?}{suffix}").to_lowercase()
    }

    /// Returns the URL path of its API group and version.
    pub(crate) fn api_path(self) -> String {
        let version = match self {
            Self::MaintenanceWindow | Self::Check => VERSION,
            Self::ScrapeConfig | Self::AlertmanagerConfig | Self::PrometheusAgent => "v1alpha1",
            _ => "v1",
        };
        format!("/apis/{}/{version}", self.group())
    }

    /// Returns the URL path of the collection, in one namespace or in all.
    pub(crate) fn path(self, namespace: Option<&str>) -> String {
        let scope = namespace.map(|name| format!("namespaces/{name}/")).unwrap_or_default();
        format!("{}/{scope}{}", self.api_path(), self.plural())
    }

    pub(crate) fn prefix(self, source: &ResourceId) -> String {
        format!("{self:?}/{source}/")
    }

    /// Returns the objects in force, from the local replica.
    pub(crate) fn stored(self, shards: &Shards, source: &ResourceId) -> Vec<Object> {
        OBJECTS.values(shards, &self.prefix(source))
    }
}

/// The stored part of an object. It refers to Secrets only by name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Object {
    pub(crate) kind: Kind,
    pub(crate) source: ResourceId,
    /// The name of the source.
    pub(crate) cluster: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) created: WallTime,
    pub(crate) spec: Value,
}

impl Object {
    pub(crate) fn new(
        kind: Kind,
        (source, cluster): (&ResourceId, &str),
        manifest: &Value,
    ) -> Self {
        let metadata = &manifest["metadata"];
        Self {
            kind,
            source: source.clone(),
            cluster: cluster.to_owned(),
            namespace: text(&metadata["namespace"]).to_owned(),
            name: text(&metadata["name"]).to_owned(),
            labels: BTreeMap::deserialize(&metadata["labels"]).unwrap_or_default(),
            created: WallTime::parse_rfc3339(text(&metadata["creationTimestamp"]))
                .unwrap_or_default(),
            spec: manifest["spec"].clone(),
        }
    }

    pub(crate) fn record_name(&self) -> String {
        format!("{}{}/{}", self.kind.prefix(&self.source), self.namespace, self.name)
    }

    pub(crate) fn labels(&self) -> Labels {
        self.labels.iter().map(|(key, value)| (key.as_str(), value.as_str().into())).collect()
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// True for a name that is safe in the path of a request.
pub(crate) fn is_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-.".contains(c);
    name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.len() <= 253
        && name.chars().all(is_allowed)
}

/// Formats the first problems of the value at `root`.
pub(crate) fn describe(root: &str, problems: &[Problem]) -> String {
    let one = |problem: &Problem| {
        format!("{root}{:.200}: {:.300}", problem.pointer.replace('/', "."), problem.detail)
    };
    problems.iter().take(MAX_QUOTED_PROBLEMS).map(one).collect::<Vec<_>>().join("; ")
}

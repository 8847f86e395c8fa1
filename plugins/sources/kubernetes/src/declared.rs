//! Configuration of a `kubernetes` source.

use std::path::PathBuf;

use kit::{CheckContext, Shared};
use model::{
    Millis,
    decode::text,
    kind::{Absent, Check, CustomType, FileContent, Key, KeyProblems, Metric, ValueType},
    origins::{RequestRouting, SecretDestination},
    selector::{MAX_SELECTOR, Selector},
    spec::Origin,
};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use url::Url;

use crate::{
    access::Access,
    limits::{self, LIMIT, Limits},
    metrics::Exporter,
    source::Settings,
};

/// Maximum number of namespaces that are watched individually.
const MAX_NAMESPACES: usize = 100;
/// Maximum size of `certificate_authority` in bytes.
const MAX_PEM_BYTES: usize = 64 * 1024;

/// See [`Check::ABOUT`].
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Declaration {
    kubeconfig_file: Option<PathBuf>,
    kubeconfig_secret: Option<String>,
    context: Option<String>,
    #[serde(default)]
    namespaces: Vec<String>,
    exclude: Option<String>,
    #[serde(default)]
    limits: Limits,
    #[serde(default)]
    metrics: bool,
    metrics_interval: Option<Millis>,
    server: Option<String>,
    token_secret: Option<String>,
    certificate_authority: Option<String>,
}

impl Declaration {
    /// Returns the settings that select what is watched.
    pub(crate) fn settings(&self, check_context: CheckContext<'_>) -> Result<Settings, String> {
        let exclude = self.exclude.as_deref().map(str::parse::<Selector>).transpose();
        let exclude = exclude.map_err(|error| format!("`exclude`: {error}"))?;
        let interval = check_context.spec.interval.as_duration();
        let (namespaces, limits) = (self.namespaces.clone(), self.limits.clone());
        Ok(Settings { namespaces, exclude, interval, limits })
    }

    /// Returns the exporter of Prometheus metrics, if they are enabled and can be stored.
    pub(crate) fn exporter(&self, shared: &Shared) -> Option<Exporter> {
        let interval = self.metrics_interval.unwrap_or(Millis::from_secs(30)).as_duration();
        let store = shared.series.clone().filter(|_| self.metrics)?;
        Some(Exporter::new(store, interval))
    }

    /// Returns how to access the cluster.
    pub(crate) fn access(
        &self,
        shared: &Shared,
        check_context: CheckContext<'_>,
    ) -> Result<Access, String> {
        if let Some(url) = self.server.clone() {
            let bind = |name: &str| {
                shared.client.secrets.bind(name, check_context.origin, self.secret_destinations())
            };
            if let Some(secret) = self.kubeconfig_secret.as_deref().map(bind) {
                return Ok(Access::Secret { url, secret, context: self.context.clone() });
            }
            let token = self.token_secret.as_deref().map(bind);
            return Ok(Access::Server {
                url,
                token,
                authority: self.certificate_authority.clone(),
            });
        }
        let in_pod = Access::is_in_pod();
        match (&self.kubeconfig_file, &self.context) {
            (None, None) if in_pod || check_context.origin == Origin::Config => {
                Ok(Access::Inferred)
            }
            _ if check_context.origin == Origin::Config => Ok(Access::File {
                path: self.kubeconfig_file.clone(),
                context: self.context.clone(),
            }),
            _ => Err("a cluster that is configured through the API requires `server`".to_owned()),
        }
    }

    /// The destinations that the secret is sent to.
    fn secret_destinations(&self) -> Vec<SecretDestination> {
        let url = self.server.as_deref().and_then(|url| Url::parse(url).ok());
        url.map(|url| RequestRouting::new(Vec::new(), None, true).destinations(&url))
            .unwrap_or_default()
    }
}

impl Check for Declaration {
    const NAME: &'static str = "kubernetes";
    const ABOUT: &'static str =
        "Discovers the objects of a Kubernetes cluster and reports their health.";
    const EXAMPLE: &'static str = "\
sources:
  - kubernetes: { name: prod, namespaces: [web, db] }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "kubeconfig_file",
            ValueType::File(FileContent::Anything),
            "Path of a kubeconfig. Default: the service account inside a pod, otherwise the kubeconfig that \
             kubectl uses.",
        ),
        Key::new(
            "kubeconfig_secret",
            ValueType::Secret,
            "The secret with a kubeconfig for `server`. A stored one cannot run programs or name files.",
        ),
        Key::new(
            "context",
            ValueType::Text(253),
            "Context in the kubeconfig. Default: its current context.",
        ),
        Key::new(
            "namespaces",
            ValueType::List(MAX_NAMESPACES, &ValueType::Text(63)),
            "Namespaces to watch. Default: all.",
        ),
        Key::new(
            "exclude",
            ValueType::Custom(&SELECTOR),
            "Label selector for objects to ignore, such as \"app=ci\".",
        ),
        Key::new(
            "limits",
            ValueType::List(limits::MAX_LIMITS, &LIMIT),
            "Overrides for the durations and thresholds of health rules. If several set the same value, the \
             first wins.",
        ),
        Key::new(
            "metrics",
            ValueType::Bool,
            "Store the `kube_*` series of kube-state-metrics, and scrape kubelets and cAdvisor.",
        )
        .or(Absent::Implied("false")),
        Key::new(
            "metrics_interval",
            ValueType::Duration(Millis::from_secs(1), Millis::from_secs(120)),
            "Time between the samples of `metrics`.",
        )
        .or(Absent::Implied("\"30s\"")),
        Key::new("custom_resources", ValueType::Bool, "Read Check and MaintenanceWindow objects.")
            .or(Absent::Implied("false")),
        Key::new("write_status", ValueType::Bool, "Write the status of `custom_resources`.")
            .or(Absent::Implied("false")),
        Key::new(
            "prometheus_operator",
            ValueType::Bool,
            "Read ServiceMonitor, PodMonitor, Probe, ScrapeConfig and PrometheusRule objects.",
        )
        .or(Absent::Implied("false")),
        Key::new("server", ValueType::Url, "URL of the API server, instead of `kubeconfig_file`."),
        Key::new(
            "token_secret",
            ValueType::Secret,
            "Entry in `secrets:` with the bearer token for `server`.",
        ),
        Key::new(
            "certificate_authority",
            ValueType::Body(MAX_PEM_BYTES),
            "CA certificates (PEM) used to verify `server`, instead of the system's.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("objects", "", "Cached objects."),
        Metric::new("kinds_watched", "", "Object kinds that are being watched."),
        Metric::new("api_reachable", "", "1 if the API server responds, otherwise 0."),
        Metric::new("api_latency_ms", "ms", "Response time of the API server."),
    ]);
    const HAS_DETAILS: bool = true;
    const IS_SOURCE: bool = true;
    const RUNS_ON_AGENTS: bool = false;

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        document.get("limits").into_iter().for_each(|limits| limits::validate(limits, found));
        let has = |key: &str| document.contains_key(key);
        if has("kubeconfig_secret") {
            for key in ["kubeconfig_file", "token_secret", "certificate_authority"] {
                if has(key) {
                    found.add(key, "set this or `kubeconfig_secret`, not both");
                }
            }
        } else {
            for key in ["kubeconfig_file", "context"] {
                if has("server") && has(key) {
                    found.add(key, "set this or `server`, not both");
                }
            }
        }
        if has("metrics_interval") && document.get("metrics") != Some(&Value::Bool(true)) {
            found.add("metrics_interval", "requires `metrics: true`");
        }
        let is_on = |key: &str| document.get(key) == Some(&Value::Bool(true));
        if is_on("write_status") && !is_on("custom_resources") {
            found.add("write_status", "requires `custom_resources: true`");
        }
        for key in ["kubeconfig_secret", "token_secret", "certificate_authority"] {
            if !has("server") && has(key) {
                found.add(key, "requires `server`");
            }
        }
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        let places = self.secret_destinations().into_iter();
        let secret = self.token_secret.as_ref().or(self.kubeconfig_secret.as_ref());
        places.filter_map(|place| Some((secret?.clone(), place))).collect()
    }

    fn has_same_destinations(&self, previous: &Self) -> bool {
        self.secret_destinations() == previous.secret_destinations()
    }
}

/// A label selector.
pub(crate) const SELECTOR: CustomType = CustomType {
    read: |value| {
        let written = text(MAX_SELECTOR)(value)?;
        let selector: Selector = written.parse().map_err(|error| format!("{error}"))?;
        Ok(selector.to_string().into())
    },
    schema: || json!({"type": "string", "minLength": 1, "maxLength": MAX_SELECTOR, "examples": ["app=ci"]}),
};

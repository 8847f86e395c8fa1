//! Translates a `ServiceMonitor`, `PodMonitor`, `Probe` or `ScrapeConfig` to Prometheus's `scrape_configs`.
//!
//! Invariant: only listed fields are copied, so an author cannot set a file, a proxy or a cloud's discovery.

pub(crate) mod credentials;
pub(crate) mod discoveries;
mod relabel;
#[cfg(test)]
mod tests;

use history::NoTargets;
use serde_json::{Value, json};

use crate::object::{Kind, Object, is_name, items, text};

const MAX_ENDPOINTS: usize = 50;
const MAX_NAMESPACES: usize = 100;

/// The fields of a spec or an endpoint whose key in Prometheus is the same in snake case.
const FIELDS: &[&str] = &[
    "/scrapeTimeout",
    "/honorLabels",
    "/honorTimestamps",
    "/trackTimestampsStaleness",
    "/followRedirects",
    "/enableHttp2",
    "/enableCompression",
    "/scrapeProtocols",
    "/fallbackScrapeProtocol",
    "/scrapeNativeHistograms",
    "/nativeHistogramBucketLimit",
    "/sampleLimit",
    "/targetLimit",
    "/labelLimit",
    "/labelNameLengthLimit",
    "/labelValueLengthLimit",
    "/bodySizeLimit",
    "/authorization/type",
    "/oauth2/tokenUrl",
    "/oauth2/scopes",
    "/oauth2/endpointParams",
    "/tlsConfig/serverName",
    "/tlsConfig/insecureSkipVerify",
    "/tlsConfig/minVersion",
    "/tlsConfig/maxVersion",
];
const RENAMED: [(&str, &str); 11] = [
    ("/scrapeInterval", "/scrape_interval"),
    ("/metricsPath", "/metrics_path"),
    ("/enableHTTP2", "/enable_http2"),
    ("/nameValidationScheme", "/metric_name_validation_scheme"),
    ("/nameEscapingScheme", "/metric_name_escaping_scheme"),
    ("/interval", "/scrape_interval"),
    ("/path", "/metrics_path"),
    ("/scheme", "/scheme"),
    ("/prober/path", "/metrics_path"),
    ("/prober/scheme", "/scheme"),
    ("/scrapeClassicHistograms", "/always_scrape_classic_histograms"),
];
const PROXIES: [&str; 3] = ["/proxyUrl", "/prober/proxyUrl", "/oauth2/proxyUrl"];
/// The keys whose values the Operator writes in another case.
const CHOICES: [&str; 3] =
    ["scheme", "metric_name_validation_scheme", "metric_name_escaping_scheme"];
/// The fields that select targets or become relabeling steps.
const STRUCTURE: &[&str] = &[
    "/endpoints",
    "/podMetricsEndpoints",
    "/selector",
    "/selectors",
    "/namespaceSelector",
    "/namespaces",
    "/role",
    "/jobLabel",
    "/jobName",
    "/targetLabels",
    "/podTargetLabels",
    "/portNumber",
    "/targetPort",
    "/filterRunning",
    "/params",
    "/module",
    "/prober/url",
    "/relabelings",
    "/metricRelabelings",
];
/// The fields that only tune how Prometheus finds the same targets.
const TUNING: &[&str] = &["/keepDroppedTargets", "/selectorMechanism", "/serviceDiscoveryRole"];

/// Returns the pointers of the fields that a job accounts for, within any of [`parts`].
pub(crate) fn known_fields() -> Vec<String> {
    let plain = [FIELDS, STRUCTURE, TUNING, discoveries::FIELDS].concat().into_iter();
    let named = plain.chain(RENAMED.map(|(from, _)| from)).chain(credentials::fields());
    let lists = discoveries::LISTS.map(|(name, _)| format!("/{name}"));
    named.map(str::to_owned).chain(lists).collect()
}

/// Returns the spec and each of its endpoints and discoveries, with their locations.
pub(crate) fn parts(object: &Object) -> Vec<(String, &Value)> {
    let mut all = vec![("spec".to_owned(), &object.spec)];
    if matches!(object.kind, Kind::ServiceMonitor | Kind::PodMonitor) {
        all.extend(endpoints(object).unwrap_or_default());
    }
    all.extend(discoveries::entries(&object.spec).into_iter().map(|entry| (entry.at, entry.value)));
    all
}

/// Returns the endpoints with their locations. The spec of a `Probe` or `ScrapeConfig` is its only endpoint.
pub(crate) fn endpoints(object: &Object) -> Result<Vec<(String, &Value)>, String> {
    let key = match object.kind {
        Kind::ServiceMonitor => "endpoints",
        Kind::PodMonitor => "podMetricsEndpoints",
        _ => return Ok(vec![("spec".to_owned(), &object.spec)]),
    };
    let all = items(&object.spec[key]);
    if !(1..=MAX_ENDPOINTS).contains(&all.len()) {
        return Err(format!("spec.{key}: expected 1 to {MAX_ENDPOINTS} endpoints"));
    }
    Ok(all.iter().enumerate().map(|(index, one)| (format!("spec.{key}.{index}"), one)).collect())
}

/// Returns the job of an endpoint, without credentials. `watched` are the source's namespaces.
pub(crate) fn scrape_config(
    object: &Object,
    (index, endpoint): (usize, &Value),
    watched: &[String],
) -> Result<Value, String> {
    let Object { namespace, name, spec, .. } = object;
    reject_proxies(endpoint)?;
    let monitor = |prefix: &str, role: &str| {
        Ok::<_, String>(json!({
            "job_name": format!("{prefix}/{namespace}/{name}/{index}"),
            "kubernetes_sd_configs": [discovery(role, (namespace, spec), watched)?],
            "relabel_configs": relabel::of_monitor(object, endpoint)?,
            "params": endpoint["params"],
        }))
    };
    let mut config = match object.kind {
        Kind::ServiceMonitor => monitor("serviceMonitor", "endpointslice")?,
        Kind::PodMonitor => monitor("podMonitor", "pod")?,
        Kind::ScrapeConfig => {
            let mut config = json!({
                "job_name": format!("scrapeConfig/{namespace}/{name}"),
                "relabel_configs": relabel::of_scrape_config(object),
                "params": spec["params"],
            });
            discoveries::add(&mut config, object, watched)?;
            config
        }
        _ => probe(object, watched)?,
    };
    (config["scrape_interval"], config["scheme"]) = (json!("30s"), json!("http"));
    copy_fields(&mut config, endpoint, spec);
    config["metric_relabel_configs"] = relabel::of_samples(endpoint);
    Ok(config)
}

fn reject_proxies(endpoint: &Value) -> Result<(), String> {
    if PROXIES.iter().any(|pointer| field(endpoint, pointer).is_some()) {
        return Err("`proxyUrl` would bypass the address policy; remove it".to_owned());
    }
    Ok(())
}

/// Copies [`FIELDS`] and [`RENAMED`] from an endpoint, or else from its spec.
fn copy_fields(config: &mut Value, endpoint: &Value, spec: &Value) {
    let renamed = RENAMED.map(|(from, to)| (from, to.to_owned()));
    for (from, to) in FIELDS.iter().map(|from| (*from, snake_case(from))).chain(renamed) {
        if let Some(value) = field(endpoint, from).or_else(|| field(spec, from)) {
            set(config, &to, value.clone());
        }
    }
    for key in CHOICES {
        if let Some(Value::String(choice)) = config.get_mut(key) {
            *choice = choice.to_lowercase().replace("allowutf8", "allow-utf-8");
        }
    }
}

fn probe(
    object @ Object { namespace, name, spec, .. }: &Object,
    watched: &[String],
) -> Result<Value, String> {
    let params =
        items(&spec["params"]).iter().map(|one| (text(&one["name"]), one["values"].clone()));
    let module = field(spec, "/module").map(|module| ("module", json!([module])));
    let mut config = json!({
        "job_name": format!("probe/{namespace}/{name}"),
        "metrics_path": "/probe",
        "params": params.chain(module).collect::<Value>(),
        "relabel_configs": relabel::of_probe(object)?,
    });
    if let Some(listed) = field(spec, "/targets/staticConfig") {
        let mut labels = listed["labels"].as_object().cloned().unwrap_or_default();
        labels.entry("namespace").or_insert_with(|| json!(namespace));
        config["static_configs"] = json!([{"targets": listed["static"], "labels": labels}]);
    } else {
        let ingress = &spec["targets"]["ingress"];
        config["kubernetes_sd_configs"] =
            json!([discovery("ingress", (namespace, ingress), watched)?]);
    }
    Ok(config)
}

/// Has no label selector, so that all monitors of a namespace share their list requests.
fn discovery(role: &str, (own, spec): (&str, &Value), watched: &[String]) -> Result<Value, String> {
    let selector = &spec["namespaceSelector"];
    let mut names: Vec<&str> = items(&selector["matchNames"]).iter().map(text).collect();
    if selector["any"] == true {
        names.clear();
    } else if names.is_empty() {
        names.push(own);
    }
    let names = namespaces("namespaceSelector", names, watched)?;
    let node = spec["attachMetadata"]["node"] == true;
    Ok(json!({"role": role, "namespaces": {"names": names}, "attach_metadata": {"node": node}}))
}

/// Restricts the namespaces that `key` names to the watched ones. An empty list means all.
fn namespaces(key: &str, mut names: Vec<&str>, watched: &[String]) -> Result<Vec<String>, String> {
    if names.is_empty() {
        return Ok(watched.to_vec());
    }
    names.retain(|name| {
        is_name(name) && (watched.is_empty() || watched.iter().any(|one| one == name))
    });
    if !(1..=MAX_NAMESPACES).contains(&names.len()) {
        return Err(format!(
            "{key}: expected 1 to {MAX_NAMESPACES} namespaces that the source watches"
        ));
    }
    Ok(names.into_iter().map(str::to_owned).collect())
}

/// Words the reason in the terms of a monitor. Only ports are quoted, because annotations may be confidential.
pub(crate) fn explain(kind: Kind, reason: NoTargets) -> String {
    let candidate = match kind {
        Kind::ServiceMonitor => "Service with endpoints",
        Kind::PodMonitor => "pod with an address",
        _ => "Ingress or static target",
    };
    let (label, values) = match reason {
        NoTargets::Failed(error) => return error,
        NoTargets::NotFound if kind == Kind::ScrapeConfig => return "found no target".to_owned(),
        NoTargets::Dropped { label, .. } if kind == Kind::ScrapeConfig => {
            return format!("relabeling on `{label}` drops all targets");
        }
        NoTargets::NotFound => return format!("found no {candidate}; check `namespaceSelector`"),
        NoTargets::Dropped { label, values } => (label, Vec::from_iter(values).join(", ")),
    };
    if let Some((_, name)) = label.split_once("_label_") {
        format!(
            "no {candidate} matches on the label `{name}`; check `selector` and `namespaceSelector`"
        )
    } else if let Some((_, part @ ("name" | "number"))) = label.rsplit_once("_port_") {
        format!("no port {part} matches; the selected objects have [{values}]")
    } else {
        format!("relabeling on `{label}` drops all targets")
    }
}

/// Charts often write an empty text for a field that is not set.
fn field<'a>(value: &'a Value, pointer: &str) -> Option<&'a Value> {
    value.pointer(pointer).filter(|found| !found.is_null() && *found != "")
}

fn set(config: &mut Value, pointer: &str, value: Value) {
    *pointer.split('/').skip(1).fold(config, |parent, key| &mut parent[key]) = value;
}

fn snake_case(name: &str) -> String {
    let letters =
        |c: char| c.is_ascii_uppercase().then_some('_').into_iter().chain([c.to_ascii_lowercase()]);
    name.chars().flat_map(letters).collect()
}

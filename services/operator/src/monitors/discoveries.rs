//! Translates the targets and service discoveries of a `ScrapeConfig`.
//!
//! Invariant: Kubernetes discovery uses the source's connection, and only the namespaces that the source watches.

use serde_json::{Value, json};

use super::{copy_fields, field, namespaces, reject_proxies, snake_case};
use crate::object::{Object, items, text};

/// The supported lists, with their keys in Prometheus.
pub(super) const LISTS: [(&str, &str); 5] = [
    ("staticConfigs", "static_configs"),
    ("dnsSDConfigs", "dns_sd_configs"),
    ("httpSDConfigs", "http_sd_configs"),
    ("consulSDConfigs", "consul_sd_configs"),
    ("kubernetesSDConfigs", "kubernetes_sd_configs"),
];

/// The fields of an entry whose key in Prometheus is the same in snake case.
pub(super) const FIELDS: &[&str] = &[
    "/targets",
    "/labels",
    "/names",
    "/type",
    "/port",
    "/url",
    "/refreshInterval",
    "/server",
    "/pathPrefix",
    "/datacenter",
    "/namespace",
    "/partition",
    "/services",
    "/tags",
    "/tagSeparator",
    "/nodeMeta",
    "/filter",
    "/healthFilter",
    "/allowStale",
    "/attachMetadata",
];

/// Each entry may read Secrets and send requests of its own.
const MAX_DISCOVERIES: usize = 50;

/// An entry of one of [`LISTS`].
pub(crate) struct Entry<'a> {
    /// Its location in the object.
    pub(crate) at: String,
    /// The key of its list in the job.
    pub(crate) key: &'static str,
    pub(crate) index: usize,
    pub(crate) value: &'a Value,
}

pub(crate) fn entries(spec: &Value) -> Vec<Entry<'_>> {
    let mut all = Vec::new();
    for (list, key) in LISTS {
        for (index, value) in items(&spec[list]).iter().enumerate() {
            all.push(Entry { at: format!("spec.{list}.{index}"), key, index, value });
        }
    }
    all
}

/// Adds the entries to a job, without their credentials. `watched` are the source's namespaces.
pub(super) fn add(config: &mut Value, object: &Object, watched: &[String]) -> Result<(), String> {
    reject_unsupported(&object.spec)?;
    let all = entries(&object.spec);
    if all.iter().filter(|entry| entry.key != "static_configs").count() > MAX_DISCOVERIES {
        return Err(format!("spec: expected at most {MAX_DISCOVERIES} service discoveries"));
    }
    for (_, key) in LISTS {
        let of_list = all.iter().filter(|entry| entry.key == key).map(|entry| {
            translate(entry, &object.namespace, watched)
                .map_err(|reason| format!("{}: {reason}", entry.at))
        });
        config[key] = of_list.collect::<Result<Value, String>>()?;
    }
    Ok(())
}

fn reject_unsupported(spec: &Value) -> Result<(), String> {
    for (name, list) in spec.as_object().into_iter().flatten() {
        let is_supported = LISTS.iter().any(|(supported, _)| supported == name);
        if name.ends_with("SDConfigs") && !is_supported && !items(list).is_empty() {
            return Err(format!(
                "spec.{name:.60} is not supported; use `httpSDConfigs`, or a job in \
                 `history.scrape_configs`, such as one with `resource_sd_configs`"
            ));
        }
    }
    Ok(())
}

fn translate(entry: &Entry<'_>, own: &str, watched: &[String]) -> Result<Value, String> {
    reject_proxies(entry.value)?;
    let mut config = json!({});
    copy_fields(&mut config, entry.value, &Value::Null);
    for pointer in FIELDS {
        if let Some(value) = field(entry.value, pointer) {
            config[snake_case(pointer.trim_start_matches('/'))] = value.clone();
        }
    }
    if entry.key == "kubernetes_sd_configs" {
        add_kubernetes(&mut config, entry.value, own, watched)?;
    }
    Ok(config)
}

fn add_kubernetes(
    config: &mut Value,
    entry: &Value,
    own: &str,
    watched: &[String],
) -> Result<(), String> {
    if field(entry, "/apiServer").is_some() {
        return Err("`apiServer` is not supported; add a source for that cluster".to_owned());
    }
    let mut names: Vec<&str> = items(&entry["namespaces"]["names"]).iter().map(text).collect();
    if entry["namespaces"]["ownNamespace"] == true {
        names.push(own);
    }
    let role = |value: &Value| text(&value["role"]).to_lowercase();
    let selectors = items(&entry["selectors"])
        .iter()
        .map(|one| json!({"role": role(one), "label": one["label"], "field": one["field"]}));
    config["role"] = role(entry).into();
    config["selectors"] = selectors.collect();
    config["namespaces"] = json!({"names": namespaces("namespaces", names, watched)?});
    Ok(())
}

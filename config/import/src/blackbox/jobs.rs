//! Finds the targets of blackbox exporter in scrape jobs, `Probe` objects and the values of its Helm chart.

use std::collections::BTreeMap;

use regex::Regex;
use serde_json::{Value, json};

use super::Target;
use crate::{
    draft::{display_target, merge, quoted},
    input::{Settings, duration, find, items, text},
};

/// Returns the parsed files that match an entry of `file_sd_configs`.
pub type ReadTargets<'a> = &'a dyn Fn(&str) -> Result<Vec<Value>, String>;

type Labels = BTreeMap<String, String>;

/// Each relabeling rule can multiply the length of a label.
const MAX_LABEL_BYTES: usize = 8_192;
/// The keys of a job that are converted, apart from those that list its targets.
const JOB_KEYS: [&str; 6] =
    ["job_name", "metrics_path", "params", "relabel_configs", "scrape_interval", "scrape_timeout"];
/// The keys in the `spec` of a `Probe` that are converted. `prober` names the exporter, which the node replaces.
const PROBE_KEYS: [&str; 5] = ["interval", "module", "prober", "scrapeTimeout", "targets"];

pub(super) fn targets(
    file: &Value,
    read: ReadTargets<'_>,
    lost: &mut Vec<String>,
) -> Result<Vec<Target>, String> {
    let is_root = |value: &Value| {
        ["scrape_configs", "scrape_config_files", "job_name"]
            .iter()
            .any(|key| value.get(key).is_some())
            || value["kind"] == "Probe"
    };
    let mut all = Vec::new();
    for root in find(file, is_root)? {
        let unread = ["rule_files", "scrape_config_files"]
            .into_iter()
            .filter(|key| !items(&root[key]).is_empty());
        lost.extend(unread.map(|key| format!("`{key}` of Prometheus")));
        let jobs = match root.get("scrape_configs") {
            Some(jobs) => items(jobs).to_vec(),
            None if root["kind"] == "Probe" => vec![probe(&root, lost)],
            None => vec![root.clone()],
        };
        for job in jobs.iter().filter(|job| is_probing(job)) {
            let (name, mut problems) = (text(&job["job_name"]).unwrap_or_default(), Vec::new());
            all.extend(job_targets(job, &root["global"], read, &mut problems));
            lost.extend(problems.iter().map(|problem| format!("job {name}: {problem}")));
        }
    }
    for chart in find(file, |value| value["serviceMonitor"]["targets"].is_array())? {
        let monitor = &chart["serviceMonitor"];
        all.extend(
            items(&monitor["targets"])
                .iter()
                .map(|own| chart_target(own, &monitor["defaults"], lost)),
        );
    }
    Ok(all)
}

fn is_probing(job: &Value) -> bool {
    match job["metrics_path"].as_str() {
        Some(path) => path.trim_end_matches('/').ends_with("probe"),
        None => job.to_string().contains("/probe\""),
    }
}

fn chart_target(own: &Value, defaults: &Value, lost: &mut Vec<String>) -> Target {
    let mut all = json!({"module": "http_2xx", "interval": "30s", "scrapeTimeout": "30s"});
    merge(&mut all, defaults);
    merge(&mut all, own);
    let mut all = Settings(all);
    let target =
        Target::new(&all.text("module").unwrap_or_default(), &all.text("url").unwrap_or_default());
    let target = Target {
        hostname: all.text("hostname"),
        interval: all.duration("interval").unwrap_or(target.interval),
        timeout: all.duration("scrapeTimeout").unwrap_or(target.timeout),
        ..target
    };
    let rest = all.rest(1);
    if !rest.is_empty() {
        lost.push(format!("{} of the target {}", quoted(&rest), display_target(&target.address)));
    }
    target
}

/// Rewrites a `Probe` of the Prometheus operator as a scrape job.
fn probe(object: &Value, lost: &mut Vec<String>) -> Value {
    let (spec, group) = (&object["spec"], &object["spec"]["targets"]["staticConfig"]);
    let name = text(&object["metadata"]["name"]).unwrap_or_default();
    let mut unused = Settings(spec.clone()).rest(1);
    unused.retain(|key| !PROBE_KEYS.contains(&key.as_str()));
    lost.extend(unused.iter().map(|key| format!("job {name}: `{key}`")));
    let mut rules =
        vec![json!({"source_labels": ["__address__"], "target_label": "__param_target"})];
    rules.extend_from_slice(items(&group["relabelingConfigs"]));
    json!({
        "job_name": object["metadata"]["name"],
        "metrics_path": "/probe",
        "params": {"module": spec["module"]},
        "scrape_interval": spec["interval"].as_str().unwrap_or("30s"),
        "scrape_timeout": spec["scrapeTimeout"],
        "static_configs": {"targets": group["static"], "labels": group["labels"]},
        "kubernetes_sd_configs": spec["targets"].get("ingress").map(|_| "ingress"),
        "relabel_configs": rules,
    })
}

fn job_targets(
    job: &Value,
    global: &Value,
    read: ReadTargets<'_>,
    lost: &mut Vec<String>,
) -> Vec<Target> {
    let mut shared = Labels::from_iter(text(&job["job_name"]).map(|name| ("job".to_owned(), name)));
    for key in ["scrape_interval", "scrape_timeout"] {
        shared.extend(
            text(&job[key])
                .or_else(|| text(&global[key]))
                .map(|value| (format!("__{key}__"), value)),
        );
    }
    for (name, values) in job["params"].as_object().into_iter().flatten() {
        shared.extend(
            items(values).first().and_then(text).map(|value| (format!("__param_{name}"), value)),
        );
    }
    let mut all = Vec::new();
    for mut group in groups(job, read, lost) {
        let labels = group.pairs("labels");
        for address in group.texts("targets") {
            let own = labels.iter().cloned().chain([("__address__".to_owned(), address)]);
            all.push(shared.clone().into_iter().chain(own).collect());
        }
        lost.extend(group.rest(1).iter().map(|key| format!("`{key}` of a group of targets")));
    }
    for (index, rule) in items(&job["relabel_configs"]).iter().enumerate() {
        if !all.is_empty() && relabel(&mut all, Settings(rule.clone())).is_none() {
            lost.push(format!("rule {} of `relabel_configs`", index + 1));
        }
    }
    all.into_iter().filter_map(|labels| target(labels, lost)).collect()
}

fn groups(job: &Value, read: ReadTargets<'_>, lost: &mut Vec<String>) -> Vec<Settings> {
    let mut job = Settings(job.clone());
    let mut groups = job.list("static_configs");
    for pattern in job.list("file_sd_configs").iter_mut().flat_map(|one| one.texts("files")) {
        match read(&pattern) {
            Ok(files) => groups.extend(files.iter().flat_map(items).cloned().map(Settings)),
            Err(reason) => lost.push(format!("the targets in {pattern}: {reason}")),
        }
    }
    for key in job.rest(1) {
        if key.ends_with("_sd_configs") {
            lost.push(format!("the targets from `{key}`"));
        } else if !JOB_KEYS.contains(&key.as_str()) {
            lost.push(format!("`{key}`"));
        }
    }
    groups
}

/// Applies the actions that select or build targets. Returns `None` for any other rule.
fn relabel(all: &mut Vec<Labels>, mut rule: Settings) -> Option<()> {
    let sources = [rule.texts("source_labels"), rule.texts("sourceLabels")].concat();
    let get = |key: &str, default: &str| text(&rule.0[key]).unwrap_or_else(|| default.to_owned());
    let pattern = Regex::new(&format!("^(?s:{})$", get("regex", "(.*)"))).ok()?;
    let joined = |labels: &Labels| {
        let values: Vec<&str> =
            sources.iter().map(|name| labels.get(name).map_or("", String::as_str)).collect();
        values.join(&get("separator", ";"))
    };
    match get("action", "replace").to_ascii_lowercase().as_str() {
        "keep" => all.retain(|labels| pattern.is_match(&joined(labels))),
        "drop" => all.retain(|labels| !pattern.is_match(&joined(labels))),
        "labeldrop" => {
            all.iter_mut().for_each(|labels| labels.retain(|name, _| !pattern.is_match(name)));
        }
        "replace" => {
            for labels in all {
                let (source, mut value) = (joined(labels), String::new());
                if source.len() > MAX_LABEL_BYTES {
                    return None;
                }
                if let Some(found) = pattern.captures(&source) {
                    found.expand(&get("replacement", "$1"), &mut value);
                    labels.insert(get("target_label", &get("targetLabel", "")), value);
                }
            }
        }
        _ => return None,
    }
    Some(())
}

fn target(mut labels: Labels, lost: &mut Vec<String>) -> Option<Target> {
    labels.retain(|name, value| !name.is_empty() && !value.is_empty());
    let Some(address) = labels.get("__param_target").cloned() else {
        let address = labels.get("__address__").map_or("", |address| display_target(address));
        lost.push(format!("{address}, because nothing sets the parameter `target`"));
        return None;
    };
    let mut target =
        Target::new(labels.get("__param_module").map_or("http_2xx", String::as_str), &address);
    for (key, field) in
        [("scrape_interval", &mut target.interval), ("scrape_timeout", &mut target.timeout)]
    {
        match labels.get(&format!("__{key}__")).map(|text| duration(text)) {
            Some(Some(value)) => *field = value,
            Some(None) => lost.push(format!("`{key}` of {}", display_target(&address))),
            None => {}
        }
    }
    target.hostname = labels.remove("__param_hostname");
    let parameters = labels.keys().filter_map(|name| name.strip_prefix("__param_"));
    for name in parameters.filter(|name| !matches!(*name, "target" | "module")) {
        lost.push(format!("the parameter `{name}` of {}", display_target(&address)));
    }
    // Copies of the target are redundant, and may contain a password.
    labels.retain(|name, value| !name.starts_with("__") && name != "instance" && *value != address);
    Some(Target { labels, ..target })
}

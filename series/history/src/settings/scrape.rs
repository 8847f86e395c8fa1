//! Decodes `scrape_configs` and relabeling steps.

use std::{collections::BTreeMap, path::Path};

use model::{
    Millis,
    decode::word,
    kind::{CustomType, Key, SCALAR, SCALARS, Table, ValueType},
};
use serde_json::{Value, json};
use series::Labels;

use super::{DAY, LABELS, MAX_COUNT, MAX_ENTRIES, SettingsContext, access, labels};
use crate::{
    Endpoint,
    scrape::{
        Discovery, Job,
        relabel::{Action, Relabel, Step},
    },
};

/// Directory of a pod's service account credentials.
const SERVICE_ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

pub(super) const JOB: &[Key] = &[
    Key::new(
        "job_name",
        ValueType::Text(200),
        "Name of the job, and the value of the `job` label.",
    )
    .required(),
    Key::new("scrape_interval", ValueType::Duration(Millis(100), DAY), "Time between scrapes.")
        .defaults_to("1m"),
    Key::new(
        "scrape_timeout",
        ValueType::Duration(Millis(1), DAY),
        "Timeout of one scrape, at most `scrape_interval`.",
    )
    .defaults_to("10s"),
    Key::new(
        "scheme",
        ValueType::OneOf("scheme", &["http", "https"]),
        "URL scheme of the targets.",
    )
    .defaults_to("http"),
    Key::new("metrics_path", ValueType::Text(2_048), "URL path of the metrics.")
        .defaults_to("/metrics"),
    Key::new(
        "params",
        ValueType::Map(usize::MAX, &SCALARS),
        "URL query parameters, each with a list of values.",
    ),
    Key::new(
        "honor_labels",
        ValueType::Bool,
        "Prefer scraped labels to the target's labels if they conflict.",
    )
    .defaults_to("false"),
    Key::new("honor_timestamps", ValueType::Bool, "Use the timestamps that the target exposes.")
        .defaults_to("true"),
    Key::new(
        "sample_limit",
        ValueType::Integer(0, MAX_COUNT),
        "A scrape with more samples fails. 0 means no limit.",
    )
    .defaults_to("0"),
    access::BASIC_AUTH,
    access::AUTHORIZATION,
    access::BEARER_TOKEN_FILE,
    access::TLS_CONFIG,
    access::HEADERS,
    Key::new(
        "static_configs",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(STATIC)),
        "Targets with fixed addresses.",
    ),
    Key::new(
        "file_sd_configs",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(FILES)),
        "Targets discovered from files.",
    ),
    Key::new(
        "dns_sd_configs",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(DNS)),
        "Targets discovered from DNS.",
    ),
    Key::new(
        "kubernetes_sd_configs",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(KUBERNETES)),
        "Targets discovered from Kubernetes.",
    ),
    Key::new("relabel_configs", RELABEL, "Relabeling steps that change or drop targets."),
    Key::new(
        "metric_relabel_configs",
        RELABEL,
        "Relabeling steps that change or drop scraped samples.",
    ),
];

const STATIC: &[Key] = &[
    Key::new("targets", SCALARS, "Addresses as host:port."),
    Key::new("labels", LABELS, "Labels added to these targets."),
];

const FILES: &[Key] =
    &[Key::new("files", SCALARS, "Paths of JSON or YAML files. Wildcards are allowed.").required()];

const DNS: &[Key] = &[
    Key::new("names", SCALARS, "Fully qualified domain names to query.").required(),
    Key::new("type", ValueType::OneOf("record type", &["SRV", "A", "AAAA"]), "DNS record type.")
        .defaults_to("SRV"),
    Key::new(
        "port",
        ValueType::Integer(1, 65_535),
        "Port of the targets. Required for A and AAAA records.",
    ),
];

const KUBERNETES: &[Key] = &[
    Key::new("role", ValueType::OneOf("role", &["pod"]), "Kind of object to discover.").required(),
    Key::new(
        "api_server",
        access::HTTP_URL,
        "URL of the API server. Defaults to the cluster that the node runs in.",
    ),
    Key::new(
        "namespaces",
        ValueType::Object(&[Key::new("names", SCALARS, "Namespace names.")]),
        "Namespaces to search. Defaults to all.",
    ),
    Key::new(
        "annotated",
        ValueType::Bool,
        "Select targets by the annotations prometheus.io/scrape, port, path and scheme.",
    )
    .defaults_to("false"),
    access::BASIC_AUTH,
    access::AUTHORIZATION,
    access::BEARER_TOKEN_FILE,
    access::TLS_CONFIG,
    access::HEADERS,
];

pub(super) const RELABEL: ValueType = ValueType::List(MAX_ENTRIES, &ValueType::Object(STEP));
const STEP: &[Key] = &[
    Key::new("action", ValueType::Custom(&ACTION), "Relabeling action.").defaults_to("replace"),
    Key::new(
        "source_labels",
        SCALARS,
        "Labels whose values are joined and matched against `regex`.",
    ),
    Key::new("separator", SCALAR, "Separator between the joined values.").defaults_to(";"),
    Key::new("regex", SCALAR, "Regular expression that must match the whole value.")
        .defaults_to("(.*)"),
    Key::new("target_label", ValueType::Text(1_024), "Label that the action sets or compares."),
    Key::new("replacement", SCALAR, "New value, which may refer to capture groups.")
        .defaults_to("$1"),
    Key::new("modulus", ValueType::Integer(1, MAX_COUNT), "Modulus for the action `hashmod`."),
];

const ACTION: CustomType = CustomType {
    read: |value| action(value).map(|_| value.clone()),
    schema: || json!({"enum": Action::ALL.map(|(name, _)| name)}),
};

fn action(value: &Value) -> Result<Action, String> {
    let written = value.as_str().unwrap_or_default();
    let found = Action::ALL.into_iter().find(|(name, _)| written.eq_ignore_ascii_case(name));
    let names = || Action::ALL.map(|(name, _)| name).join(", ");
    found.map(|(_, action)| action).ok_or_else(|| format!("expected one of {}", names()))
}

pub(super) fn job(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Job> {
    let name: Option<String> = table.get("job_name");
    let interval: Millis = table.value("scrape_interval");
    if let Some(timeout) =
        table.written::<Millis>("scrape_timeout").filter(|timeout| *timeout > interval)
    {
        table.problem("scrape_timeout", format!("{timeout} is outside 1ms to {interval}"));
    }
    let (scheme, path): (String, String) = (table.value("scheme"), table.value("metrics_path"));
    let params: BTreeMap<String, Vec<String>> = table.value("params");
    let firsts: Vec<_> = params
        .iter()
        .filter_map(|(name, values)| Some((format!("__param_{name}"), values.first()?)))
        .collect();
    let own = [
        ("job", name.as_deref().unwrap_or_default()),
        ("__scheme__", &scheme),
        ("__metrics_path__", &path),
    ];
    let job = Job {
        defaults: Labels::of(firsts.iter().map(|(name, value)| (&**name, &***value)).chain(own)),
        name: name.clone().unwrap_or_default(),
        interval,
        timeout: interval.min(table.value("scrape_timeout")),
        params,
        honor_labels: table.value("honor_labels"),
        honor_timestamps: table.value("honor_timestamps"),
        sample_limit: table.get("sample_limit").filter(|limit| *limit > 0).unwrap_or(usize::MAX),
        access: access::access(table, context),
        discoveries: discoveries(table, context),
        relabel: relabel(table, "relabel_configs"),
        metric_relabel: relabel(table, "metric_relabel_configs"),
    };
    name.map(|_| job)
}

fn discoveries(table: &Table<'_>, context: &SettingsContext<'_>) -> Vec<Discovery> {
    let listed = table.each("static_configs", |one| {
        let labels = labels(&one.value("labels")).ok()?;
        Some(Discovery::Static(Discovery::labeled(&one.value::<Vec<String>>("targets"), &labels)))
    });
    let files = table.each("file_sd_configs", |one| {
        let pattern = |written: &String| {
            Discovery::Files(
                (context.resolve_path)(&one.at("files"), written).to_string_lossy().into_owned(),
            )
        };
        Some(one.get::<Vec<String>>("files")?.iter().map(pattern).collect())
    });
    let names = table.each("dns_sd_configs", dns);
    let pods = table.each("kubernetes_sd_configs", |one| pods(one, context));
    [listed, pods].into_iter().chain(files).chain(names).flatten().collect()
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
    Some(table.get::<Vec<String>>("names")?.into_iter().map(discovery).collect())
}

fn pods(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Discovery> {
    let (url, mut access) =
        (table.parse("api_server", access::url), access::access(table, context));
    if url.is_none() {
        access
            .bearer_token_file
            .get_or_insert_with(|| Path::new(SERVICE_ACCOUNT_DIR).join("token"));
        access.ca_file.get_or_insert_with(|| Path::new(SERVICE_ACCOUNT_DIR).join("ca.crt"));
    }
    let url = url.or_else(|| "https://kubernetes.default.svc".parse().ok())?;
    Some(Discovery::Pods {
        server: Box::new(Endpoint { url, access }),
        namespaces: table.section("namespaces").value("names"),
        annotated: table.value("annotated"),
    })
}

pub(super) fn relabel(table: &Table<'_>, key: &str) -> Relabel {
    Relabel(table.each(key, step))
}

fn step(table: &Table<'_>) -> Option<Step> {
    let action = table.parse("action", action)?;
    let pattern = table.parse("regex", |pattern| series::pattern(&word(pattern)?));
    let (target, modulus): (Option<String>, Option<u64>) =
        (table.get("target_label"), table.get("modulus"));
    if target.is_none()
        && !matches!(
            action,
            Action::Keep | Action::Drop | Action::LabelMap | Action::LabelDrop | Action::LabelKeep
        )
    {
        table.problem("target_label", "this action needs a `target_label`");
    }
    if modulus.is_none() && action == Action::HashMod {
        table.problem("modulus", "this action needs a `modulus`");
    }
    Some(Step {
        action,
        sources: table.value("source_labels"),
        separator: table.value("separator"),
        replacement: table.value("replacement"),
        pattern: pattern?,
        target: target.unwrap_or_default(),
        modulus: modulus.unwrap_or(1),
    })
}

//! Converts the endpoints, external endpoints and suites of Gatus.

mod conditions;
mod request;
mod suite;
mod variables;

use model::Millis;
use serde_json::{Value, json};

use crate::{
    draft::{Conversion, Draft},
    input::{Settings, find, items, text},
};
pub use variables::Environment;

/// The default of `client.timeout`.
const TIMEOUT: Millis = Millis::from_secs(10);

type Convert = fn(&mut Draft, &mut Settings);

/// The lists of checks. Early versions of Gatus call endpoints services.
const SECTIONS: [(&str, Convert); 4] = [
    ("endpoints", endpoint),
    ("services", endpoint),
    ("external-endpoints", external_endpoint),
    ("suites", suite::convert),
];

/// Converts the parsed files of one Gatus installation.
///
/// # Errors
/// The files contain no checks, or an embedded file is not YAML.
pub fn convert(files: &[Value], environment: Environment<'_>) -> Result<Conversion, String> {
    let mut roots = Vec::new();
    for file in files {
        let found = find(file, is_root)?;
        roots.extend(if found.is_empty() { vec![file.clone()] } else { found });
    }
    let providers = roots.iter().filter_map(|root| root["alerting"].as_object().cloned()).flatten();
    let (providers, mut conversion) = (providers.collect::<Value>(), Conversion::default());
    for root in roots {
        let (has_checks, mut root) = (is_root(&root), Settings(root));
        for (section, convert) in SECTIONS.into_iter().filter(|_| has_checks) {
            let all = root.list(section).into_iter();
            conversion.drafts.extend(all.map(|one| check(one, convert, &providers, environment)));
        }
        // Other top-level keys with conditions only hold YAML anchors, which are already expanded.
        let rest = root.rest(1).into_iter().filter(|key| root.0[key]["conditions"].is_null());
        conversion.lost.extend(rest.map(|key| match key.as_str() {
            "alerting" => "`alerting` and the `alerts` of endpoints; no one is notified until you add a receiver".to_owned(),
            _ => format!("`{key}`"),
        }));
    }
    if conversion.drafts.is_empty() {
        return Err("expected a Gatus configuration with a list of `endpoints`".to_owned());
    }
    Ok(conversion)
}

/// Other Kubernetes objects have `endpoints` and `services`, too, but without these keys.
fn is_root(value: &Value) -> bool {
    let is_check = |item: &Value| {
        ["url", "conditions", "token", "endpoints"].iter().any(|key| item.get(key).is_some())
    };
    SECTIONS.iter().any(|(section, _)| items(&value[section]).iter().any(is_check))
}

fn check(
    mut settings: Settings,
    convert: Convert,
    providers: &Value,
    environment: Environment<'_>,
) -> Draft {
    let alerts = settings.list("alerts");
    let mut draft = Draft::new(String::new());
    // Display options, and the token of an external endpoint, which a ping URL replaces.
    draft.ignore(&mut settings, &["ui", "token"]);
    let unset = variables::expand(&mut settings.0, environment);
    draft.name = settings.text("name").unwrap_or_else(|| "unnamed".to_owned());
    if settings.flag("enabled") == Some(false) {
        draft.blockers.push("it is disabled in Gatus".to_owned());
    }
    draft.blockers.extend(
        unset
            .iter()
            .map(|name| format!("it uses the variable {name}; set it, and add --expand-env")),
    );
    let group = settings.text("group").map(|group| ("group".to_owned(), group));
    for (key, value) in settings.pairs("extra-labels").into_iter().chain(group) {
        draft.resource["labels"][key] = value.into();
    }
    alert_thresholds(&mut draft, alerts, providers);
    convert(&mut draft, &mut settings);
    if !draft.kind.is_empty() {
        draft.report_rest(&settings);
    }
    draft
}

/// Changes the health when the first of the endpoint's alerts would fire, and when the last would resolve.
fn alert_thresholds(draft: &mut Draft, mut alerts: Vec<Settings>, providers: &Value) {
    alerts.retain_mut(|alert| alert.flag("enabled") != Some(false));
    let unused = alerts.iter().flat_map(|alert| alert.rest(1));
    let unused = unused.filter(|key| key != "failure-threshold" && key != "success-threshold");
    draft.unused.extend(unused.map(|key| format!("alerts.{key}")));
    let counts = |key: &'static str, default: u64| {
        alerts.iter().map(move |Settings(alert)| {
            let shared = &providers[alert["type"].as_str().unwrap_or_default()]["default-alert"];
            let written = text(&alert[key]).or_else(|| text(&shared[key]));
            written.map_or(default, |count| count.parse().unwrap_or(1)).clamp(1, 1_000)
        })
    };
    if let Some(failures) = counts("failure-threshold", 3).min() {
        draft.resource["failures"] = failures.into();
        draft.resource["successes"] = counts("success-threshold", 2).max().into();
    }
}

fn endpoint(draft: &mut Draft, settings: &mut Settings) {
    let interval = settings.duration("interval").unwrap_or(Millis::from_secs(60));
    draft.timing(interval, settings.duration("client.timeout").unwrap_or(TIMEOUT));
    request::convert(draft, settings);
    if !draft.kind.is_empty() {
        conditions::convert(draft, &settings.texts("conditions"), interval);
    }
}

fn external_endpoint(draft: &mut Draft, settings: &mut Settings) {
    draft.kind = "push";
    draft.check = match settings.duration("heartbeat.interval") {
        Some(interval) => json!({"ttl": interval.to_string(), "on_missed": "critical"}),
        // Gatus waits for ever; this is the longest `ttl`.
        None => json!({"ttl": "366d"}),
    };
    draft
        .notes
        .push("change the sender to use this resource's ping URL instead of the token".to_owned());
}

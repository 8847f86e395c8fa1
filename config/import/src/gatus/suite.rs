//! Converts a suite of HTTP endpoints to an `http_steps` check.

use std::{collections::BTreeMap, sync::LazyLock};

use model::Millis;
use regex::{Captures, Regex};
use serde_json::{Value, json};

use super::{conditions, request, variables::each_text};
use crate::{
    draft::{Draft, Role},
    input::Settings,
};

static CONTEXT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\[CONTEXT\]\.([A-Za-z0-9_-]+)").expect("the pattern is valid"));

pub(super) fn convert(suite: &mut Draft, settings: &mut Settings) {
    let interval = settings.duration("interval").unwrap_or(Millis::from_secs(600));
    suite.kind = "http_steps";
    let mut constants = BTreeMap::from_iter(settings.pairs("context"));
    let (mut steps, mut total) = (Vec::new(), 0_u64);
    for (index, mut settings) in settings.list("endpoints").into_iter().enumerate() {
        total =
            total.saturating_add(settings.duration("client.timeout").unwrap_or(super::TIMEOUT).0);
        let step = step(&mut settings, &mut constants, interval);
        let numbered = |text: &String| format!("step {}: {text}", index + 1);
        suite.blockers.extend(step.blockers.iter().map(numbered));
        suite.lost.extend(step.lost.iter().map(numbered));
        suite.notes.extend(step.notes.iter().map(numbered));
        suite.unused.extend(step.unused.iter().map(|key| format!("endpoints.{key}")));
        suite.secrets.extend(
            step.secrets
                .into_iter()
                .map(|(pointer, value)| (format!("/steps/{index}{pointer}"), value)),
        );
        if let Some(limit) = step.resource["thresholds"].get("duration_ms") {
            suite.resource["thresholds"][format!("step_duration_ms:{}", index + 1)] = limit.clone();
        }
        steps.push(step.check);
    }
    suite.timing(
        interval,
        settings.duration("timeout").unwrap_or(Millis::from_secs(300)).min(Millis(total)),
    );
    suite.notes.push("the steps share cookies and one timeout".to_owned());
    suite.check["steps"] = steps.into();
}

fn step(
    settings: &mut Settings,
    constants: &mut BTreeMap<String, String>,
    interval: Millis,
) -> Draft {
    let mut step =
        Draft { role: Role::Step, ..Draft::new(settings.text("name").unwrap_or_default()) };
    substitute(&mut settings.0, |name| constants.get(name).cloned());
    // Assertions cannot use captured values, so such conditions keep their placeholder and are reported.
    let written = settings.texts("conditions");
    substitute(&mut settings.0, |name| Some(format!("{{{{{}}}}}", name.replace('-', "_"))));
    request::convert(&mut step, settings);
    if step.kind != "http" {
        step.blockers.push("only HTTP requests can be steps".to_owned());
    }
    conditions::convert(&mut step, &written, interval);
    step.set(
        "name",
        Some(step.name.chars().take(40).collect::<String>()).filter(|name| !name.is_empty()),
    );
    for (name, source) in settings.pairs("store") {
        constants.remove(&name);
        match conditions::json_path(&source) {
            Some(path) => {
                step.check["capture"][name.replace('-', "_")] = json!({"json_path": path});
            }
            None => step.lost.push(format!("`store.{name}`")),
        }
    }
    step.ignore(settings, &["alerts", "ui", "group", "interval"]);
    settings.remove_if("always-run", "false");
    if settings.flag("enabled") == Some(false) {
        step.blockers.push("it is disabled in Gatus".to_owned());
    }
    step.report_rest(settings);
    step
}

fn substitute(value: &mut Value, lookup: impl Fn(&str) -> Option<String>) {
    each_text(value, &mut |text| {
        let replace =
            |found: &Captures<'_>| lookup(&found[1]).unwrap_or_else(|| found[0].to_owned());
        *text = CONTEXT.replace_all(text, replace).into_owned();
    });
}

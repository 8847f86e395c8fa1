//! Converts notifications to receivers. Each one selects its monitors by a label, such as `notify_ops`.

use std::collections::{HashMap, HashSet};

use serde_json::{Value, json};

use super::{
    credentials::redacted,
    providers::{Field, PROVIDERS, Provider},
    row::Row,
    tables::Installation,
};
use crate::{
    draft::{Conversion, Draft},
    output::slug,
};

pub(super) const LABEL_PREFIX: &str = "notify_";
/// Keys of `config` that belong to the notification's row or form, and not to its provider.
const ROW_COPIES: [&str; 4] = ["name", "active", "isDefault", "applyExisting"];

/// The label of each notification, by its id.
pub(super) type RoutingLabels = HashMap<u64, String>;

pub(super) fn convert(kuma: &Installation, conversion: &mut Conversion) -> RoutingLabels {
    let mut labels = RoutingLabels::new();
    let mut names = HashSet::new();
    // The column `active` is not read, because Uptime Kuma notifies regardless of it.
    for row in kuma.rows("notification") {
        let id = row.id().expect("loading rejects a notification without an id");
        let config = row.json("config").as_ref().and_then(Row::new).unwrap_or_default();
        let mut name = name(row, &config);
        while !names.insert(name.clone()) {
            name = format!("{name}-{id}");
        }
        let label = format!("{LABEL_PREFIX}{}", name.replace('-', "_"));
        let mut draft = Draft::new(name);
        draft.resource = json!({"matchers": [format!("{label}=true")]});
        match PROVIDERS.iter().find(|provider| config.is("type", provider.name)) {
            Some(provider) => integration(&mut draft, provider, &config),
            None if config.has("type") => draft.blockers.push(format!(
                "there is no integration for `{}`; add another receiver that matches {label}=true",
                config.trimmed("type")
            )),
            None => {
                draft.blockers.push("its `config` is not a JSON object with a `type`".to_owned());
            }
        }
        if row.is_on("is_default") {
            draft
                .notes
                .push(format!("it is no longer a default; give new checks the label {label}=true"));
        }
        conversion.receivers.push(draft);
        labels.insert(id, label);
    }
    conversion.lost.push(if labels.is_empty() {
        "notifications, of which the file has none; no one is notified until you add a receiver".to_owned()
    } else {
        "the texts and timing of notifications, which now repeat every 4h until they are acknowledged; \
         alerts about Bellwether itself need a receiver that matches team=monitoring".to_owned()
    });
    labels
}

/// A name in another script is replaced by the provider's.
fn name(row: &Row, config: &Row) -> String {
    let own = redacted(&row.trimmed("name"));
    let name = if own.contains(|c: char| c.is_ascii_alphanumeric()) {
        own
    } else {
        config.trimmed("type")
    };
    slug(&name.replace(['.', '_'], "-"))
}

fn integration(draft: &mut Draft, provider: &Provider, config: &Row) {
    draft.kind = provider.integration;
    draft.check["send_resolved"] = true.into();
    let mut converted = HashSet::new();
    for field in provider.fields {
        converted.extend(apply(draft, field, config).split(' '));
    }
    for setting in config.unread_columns() {
        if converted.contains(setting.as_str()) || ROW_COPIES.contains(&setting.as_str()) {
            continue;
        }
        if provider.prefixes.split(' ').any(|prefix| setting.starts_with(prefix)) {
            draft.lost.push(format!("`{setting}`"));
        } else {
            draft.unused.push(setting);
        }
    }
}

/// Converts a field, and returns the names of its settings.
fn apply(draft: &mut Draft, field: &Field, config: &Row) -> &'static str {
    match *field {
        Field::Text(setting, key) => {
            text(draft, key, &config.trimmed(setting));
            setting
        }
        Field::Integer(setting, key) => {
            let number = config.trimmed(setting).parse::<i64>().ok();
            if number.is_none() && config.has(setting) {
                draft.blockers.push(format!("`{setting}` is not a number"));
            }
            draft.set(key, number);
            setting
        }
        Field::Flag(setting, key) => {
            draft.set(key, config.is_on(setting).then_some(true));
            setting
        }
        Field::Secret(setting, key) => {
            if let Some(value) = config.text(setting) {
                draft.secret(key, value.into_owned());
            }
            setting
        }
        Field::Custom(settings, convert) => {
            convert(draft, config);
            settings
        }
    }
}

fn text(draft: &mut Draft, key: &str, value: &str) {
    let shown = redacted(value);
    if shown != value {
        draft.blockers.push(format!("`{key}` has a credential; move it to `http_config`"));
    }
    if !shown.is_empty() {
        // Most keys are templates, in which this text must stay literal.
        draft.check[key] = Value::from(shown.replace("{{", r#"{{"{{"}}"#));
    }
}

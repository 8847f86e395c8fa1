//! Converts a dashboard of Grafana to the body of `PUT /api/v1/dashboards/NAME`.
//!
//! Invariant: the result is valid, and every setting is converted, listed as cosmetic, or reported in `notes`.
//!
//! Schema v2 (`v2`) and the panels from before Grafana 8 (`legacy`) are first rewritten as the classic model. Each
//! step then removes the settings that it understands, and `settings` reports the rest.

mod color;
mod field;
mod inputs;
mod layout;
mod legacy;
mod mappings;
mod overrides;
mod panel;
mod queries;
mod settings;
mod single_value;
mod sources;
mod table;
#[cfg(test)]
mod tests;
mod v2;
mod variables;

use serde_json::{Value, json};

use panel::Shared;
use settings::{Notes, Settings, remove_nulls, shorten};
use sources::Sources;

/// A dashboard can have 500 panels, of which the notes on the whole dashboard take one.
const MAX_PANELS: usize = 499;

/// Grafana's bookkeeping, and the choices that each viewer makes here, such as the time range.
const COSMETIC: &[&str] = &[
    "__requires",
    "description",
    "editable",
    "fiscalYearStartMonth",
    "gnetId",
    "graphTooltip",
    "hideControls",
    "id",
    "iteration",
    "liveNow",
    "originalTitle",
    "preload",
    "refresh",
    "revision",
    "schemaVersion",
    "sharedCrosshair",
    "style",
    "tags",
    "time",
    "timepicker",
    "timezone",
    "uid",
    "version",
    "weekStart",
];

/// Returns true if a document is in one of Grafana's formats.
#[must_use]
pub fn is_export(document: &Value) -> bool {
    let model = wrapper(document).map_or(document, |key| &document[key]);
    let has_type = |panel: &Value| panel.get("type").is_some() && panel.get("kind").is_none();
    let own_keys = ["schemaVersion", "templating", "rows", "elements", "__inputs"];
    own_keys.iter().any(|key| model.get(*key).is_some())
        || model["panels"].as_array().is_some_and(|panels| panels.iter().any(has_type))
}

/// Converts the classic model or schema v2, each with or without the wrapper of Grafana's APIs.
///
/// # Errors
///
/// The document has no panels, or its `__inputs` are too large.
pub fn convert(mut document: Value) -> Result<Value, String> {
    if let Some(key) = wrapper(&document) {
        document = document[key].take();
    }
    let inputs = inputs::substitute(&mut document)?;
    let mut dashboard = Settings::new(document);
    if dashboard.peek("elements").is_object() {
        v2::upgrade(&mut dashboard);
    }
    if !dashboard.peek("panels").is_array() && !dashboard.peek("rows").is_array() {
        let detail =
            "expected a Grafana dashboard with `panels`, `rows` or `elements`; export it as JSON";
        return Err(detail.to_owned());
    }

    let mut notes = Notes::default();
    let declared = dashboard.list("templating.list");
    let sources = Sources::new(&inputs, &declared);
    let variables = variables::convert(declared, &sources, &mut notes);
    let library = inputs::library(dashboard.take("__elements"));
    let schema_version = dashboard.peek("schemaVersion").as_u64().unwrap_or(0);
    let shared =
        Shared { sources: &sources, variables: &variables, library: &library, schema_version };

    let listed = layout::flatten(&mut dashboard);
    if listed.len() > MAX_PANELS {
        notes.add(format!("Only the first {MAX_PANELS} of {} panels were imported.", listed.len()));
    }
    let mut panels = Vec::new();
    for one in listed.into_iter().take(MAX_PANELS) {
        let converted = if one["type"] == "row" {
            layout::row(one, &variables)
        } else {
            panel::convert(one, &shared)
        };
        panels.push(converted);
    }

    let title = dashboard.text("title", usize::MAX).filter(|title| !title.is_empty());
    let title = shorten(title.as_deref().unwrap_or("Imported"), 200);
    note_annotations(&mut dashboard, &mut notes);
    dashboard.ignore(COSMETIC);
    dashboard.ignore(&["templating.enable"]);
    dashboard.finish(&mut notes);
    // The notes that concern no single panel get an empty row, so that they are stored with the dashboard.
    if let Some(notes) = notes.finish() {
        panels.push(json!({"title": "Import notes", "kind": "row", "width": 12, "notes": notes}));
    }

    let mut converted = json!({"title": title, "panels": panels, "variables": variables.converted});
    remove_nulls(&mut converted);
    Ok(converted)
}

/// The HTTP API puts the model under `dashboard`, and a Kubernetes-style resource under `spec`.
fn wrapper(document: &Value) -> Option<&'static str> {
    ["dashboard", "spec"].into_iter().find(|key| document[*key].is_object())
}

fn note_annotations(dashboard: &mut Settings, notes: &mut Notes) {
    for annotation in dashboard.list("annotations.list") {
        // Every dashboard has the built-in one, for the comments that are stored in Grafana.
        let is_built_in = annotation["builtIn"] == 1 || annotation["builtIn"] == true;
        if !is_built_in {
            let name = annotation["name"].as_str().unwrap_or_default();
            notes.add(format!("The annotations “{name}” are not shown."));
        }
    }
    dashboard.ignore(&["annotations.enable"]);
}

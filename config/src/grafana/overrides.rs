//! Field overrides, and the patterns that select series and columns.

use serde_json::{Value, json};

use super::{
    field::{Field, Kind},
    settings::{Notes, Settings, shorten, text},
};

const MAX_NAME: usize = 200;
const MAX_REGEX: usize = 1_000;
/// The deepest property is `custom.stacking.mode`. A limit bounds the nesting that an id can create.
const MAX_PROPERTY_ID: usize = 60;
/// The properties that change what a value means.
const MEANINGFUL: [&str; 6] = ["min", "max", "unit", "displayName", "mappings", "custom.transform"];

/// Converts the overrides of a panel.
pub(super) fn convert(
    written: Vec<Value>,
    defaults: &Field,
    kind: Kind,
    notes: &mut Notes,
) -> Vec<Value> {
    let mut converted = Vec::new();
    let mut has_unused_thresholds = false;
    let mut inherits_thresholds = false;
    for one in written {
        let mut one = Settings::at("overrides", one);
        let mut matcher = one.section("matcher");
        // A table has no column for the time.
        if kind == Kind::Table && selects_time(&matcher) {
            continue;
        }
        let id = matcher.take("id");
        let Some(mut selection) = select(&id, &matcher.take("options"), kind) else {
            notes.add(format!("An override with the matcher {id} was not converted."));
            continue;
        };
        let field = Field::read(properties(one.list("properties"), notes), kind, notes);
        let is_colored = field.is_colored.or(defaults.is_colored) == Some(true);
        has_unused_thresholds |= field.thresholds.is_some() && !is_colored;
        inherits_thresholds |= field.thresholds.is_none() && field.is_colored == Some(true);
        let style = field.style(defaults, kind, notes);
        if style["hidden"] == true && one.take("__systemRef") == "hideSeriesFrom" {
            notes.add("Series that were switched off in Grafana's legend are omitted.");
        }
        if style != json!({}) {
            selection["style"] = style;
            converted.push(selection);
        }
        one.ignore(&["__systemRef"]);
        matcher.ignore_if("scope", "series");
        matcher.finish(notes);
        one.finish(notes);
    }
    if has_unused_thresholds && inherits_thresholds {
        notes.add(
            "Thresholds from one override are not used for the colours that another switches on.",
        );
    }
    converted
}

fn selects_time(matcher: &Settings) -> bool {
    let options = matcher.peek("options");
    *options == "Time" || (*matcher.peek("id") == "byType" && *options == "time")
}

/// Gives the properties of an override the shape of a field's defaults.
fn properties(list: Vec<Value>, notes: &mut Notes) -> Settings {
    let mut field = Settings::at("overrides", json!({}));
    for property in list {
        let mut property = Settings::at("overrides.properties", property);
        let Some(id) = property.text("id", MAX_PROPERTY_ID) else {
            property.finish(notes);
            continue;
        };
        let value = property.take("value");
        // An empty property restores Grafana's default, but a style cannot remove a key.
        let is_empty = value.is_null() || value == json!([]);
        if is_empty && MEANINGFUL.contains(&id.as_str()) {
            notes.add(format!("An override that clears {id} was not converted."));
        }
        field.set(&id, value);
    }
    field
}

fn select(id: &Value, options: &Value, kind: Kind) -> Option<Value> {
    Some(match id.as_str()? {
        "byName" => json!({"name": text(options, MAX_NAME)?}),
        "byFrameRefID" => json!({"query": text(options, 40)?}),
        "byRegexp" => json!({"regex": limited(regex(options.as_str()?)?)?}),
        "byNames" => {
            let listed = any_of(options["names"].as_array()?.iter().filter_map(Value::as_str));
            let pattern = if options["mode"] == "exclude" { all_but(&listed) } else { listed };
            json!({"regex": limited(pattern)?})
        }
        "byType" if *options == "number" && kind != Kind::Table => json!({}),
        _ => return None,
    })
}

/// Converts a pattern of Grafana. One without slashes must match the whole name.
pub(super) fn regex(written: &str) -> Option<String> {
    let Some(rest) = written.strip_prefix('/') else { return Some(format!("^{written}$")) };
    let (source, flags) = rest.rsplit_once('/')?;
    Some(if flags.contains('i') { format!("(?i){source}") } else { source.to_owned() })
}

/// Returns a pattern that matches exactly these names.
pub(super) fn any_of<'a>(names: impl Iterator<Item = &'a str>) -> String {
    format!("^(?:{})$", names.map(escape).collect::<Vec<_>>().join("|"))
}

fn escape(name: &str) -> String {
    let mut escaped = String::new();
    for c in name.chars() {
        if r"\^$.*+?()[]{}|".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

/// Returns a pattern for the names in which `pattern` is not found.
pub(super) fn all_but(pattern: &str) -> String {
    match pattern.strip_prefix("(?i)") {
        Some(source) => format!("(?i)^(?!.*(?:{source}))"),
        None => format!("^(?!.*(?:{pattern}))"),
    }
}

pub(super) fn limited(pattern: String) -> Option<String> {
    (pattern.chars().count() <= MAX_REGEX).then_some(pattern)
}

pub(super) fn by_name(name: &str, style: &Value) -> Value {
    json!({"name": shorten(name, MAX_NAME), "style": style})
}

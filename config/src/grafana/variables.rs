//! Template variables, and the references to those that could not be converted.

use std::collections::BTreeSet;

use model::Millis;
use serde_json::{Value, json};

use super::{
    settings::{Notes, Settings, shorten, text},
    sources::Sources,
};

const MAX_VARIABLES: usize = 50;
const MAX_SELECTED: usize = 100;
const MAX_QUERY: usize = 8_000;

const KINDS: [(&str, &str); 6] = [
    ("query", "query"),
    ("custom", "custom"),
    ("switch", "custom"),
    ("interval", "interval"),
    ("constant", "constant"),
    ("textbox", "textbox"),
];

/// The global variables that the browser substitutes.
const BUILT_IN: [&str; 9] = [
    "__from",
    "__to",
    "__interval",
    "__interval_ms",
    "__range",
    "__range_ms",
    "__range_s",
    "__rate_interval",
    "__rate_interval_ms",
];

/// Cached results, the state of the editor, and the times at which Grafana loads the options.
const COSMETIC: &[&str] = &[
    "allFormat",
    "allowCustomValue",
    "auto_count",
    "auto_min",
    "current",
    "definition",
    "description",
    "error",
    "id",
    "index",
    "multiFormat",
    "options",
    "placeholder",
    "query.label",
    "query.labelFilters",
    "query.metric",
    "query.qryType",
    "query.refId",
    "query.seriesQuery",
    "query.varQueryResult",
    "queryValue",
    "refresh",
    "skipUrlSync",
    "state",
    "tagValuesQuery",
    "tags",
    "tagsQuery",
];

/// The variables of a dashboard.
#[derive(Default)]
pub(super) struct Variables {
    pub(super) converted: Vec<Value>,
    /// The names of those that are missing, or that may have other values than in Grafana.
    incomplete: BTreeSet<String>,
    /// True if Grafana adds ad hoc filters or groupings to every query.
    pub(super) has_filters: bool,
}

impl Variables {
    /// Reports each variable in a text that may not get the value that it has in Grafana.
    pub(super) fn check(&self, text: &str, notes: &mut Notes) {
        for name in references(text).filter(|name| !name.is_empty()) {
            let is_unknown = name.starts_with("__") && !BUILT_IN.contains(&name);
            if is_unknown || self.incomplete.contains(name) {
                notes.add(format!("The variable {name} is used, but was not fully converted."));
            }
        }
    }
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Finds the names in `$name`, `${name}` and `[[name]]`.
fn references(text: &str) -> impl Iterator<Item = &str> {
    let starts = text.split('$').skip(1).chain(text.split("[[").skip(1));
    starts.filter_map(|rest| rest.trim_start_matches('{').split(|c: char| !is_in_name(c)).next())
}

pub(super) fn convert(declared: Vec<Value>, sources: &Sources, notes: &mut Notes) -> Variables {
    let mut all = Variables::default();
    for variable in declared {
        let name = variable["name"].as_str().unwrap_or_default().to_owned();
        // The node is the only data source.
        if variable["type"] == "datasource" {
            all.incomplete.insert(name);
            continue;
        }
        all.has_filters |= changes_queries(&variable);
        let mut own = Notes::default();
        let shown = shorten(&name, 100);
        let settings = Settings::at(&format!("variables[{shown}]"), variable);
        match convert_one(settings, &all, sources, &mut own) {
            Ok(converted) => all.converted.push(converted),
            Err(reason) => own.add(format!("The variable {shown} was not imported: {reason}.")),
        }
        if let Some(lines) = own.finish() {
            lines.iter().for_each(|line| notes.add(line));
            all.incomplete.insert(name);
        }
    }
    all
}

fn changes_queries(variable: &Value) -> bool {
    let has_items = |list: &Value| list.as_array().is_some_and(|items| !items.is_empty());
    has_items(&variable["filters"])
        || has_items(&variable["baseFilters"])
        || (variable["type"] == "groupby" && has_items(&variable["current"]["value"]))
}

fn convert_one(
    mut variable: Settings,
    earlier: &Variables,
    sources: &Sources,
    notes: &mut Notes,
) -> Result<Value, String> {
    let kind = match variable.choice("type", &KINDS) {
        Some(kind) => kind,
        None if variable.peek("type").is_null() => "query",
        None => return Err(format!("the type {} is not supported", variable.peek("type"))),
    };
    let is_free = |name: &String| earlier.converted.iter().all(|other| other["name"] != *name);
    let name =
        variable.text("name", 100).filter(|name| name.chars().all(is_in_name) && is_free(name));
    let name = name.ok_or("its name is invalid or taken")?;
    if earlier.converted.len() == MAX_VARIABLES {
        return Err(format!("a dashboard can have {MAX_VARIABLES}"));
    }
    let source = variable.take("datasource");
    if let Some(plugin) = sources.foreign(&source).filter(|_| kind == "query") {
        return Err(format!("it queries {plugin}, not Prometheus"));
    }

    let query = query(&mut variable, kind);
    if query.chars().count() > MAX_QUERY {
        return Err(format!("it is longer than {MAX_QUERY} characters"));
    }
    earlier.check(&query, notes);
    let is_list = kind == "query" || kind == "custom";
    let is_hidden = variable.take("hide") == 2 || kind == "constant";
    let converted = json!({
        "name": name,
        "kind": kind,
        "query": query,
        "label": variable.text("label", 200),
        "regex": variable.text("regex", 1_000),
        "sort": variable.integer("sort", 8),
        "multi": variable.is_on("multi") && is_list,
        "include_all": variable.is_on("includeAll") && is_list,
        "all_value": variable.text("allValue", 1_000),
        "hidden": is_hidden,
        "selected": selected(&mut variable, notes),
    });
    variable.ignore(COSMETIC);
    variable.ignore_if("regexApplyTo", "value");
    variable.ignore_if("valuesFormat", "csv");
    variable.finish(notes);
    Ok(converted)
}

fn query(variable: &mut Settings, kind: &str) -> String {
    let paths = ["query", "query.query", "query.__legacyStringValue", "definition"];
    let written = paths.into_iter().find_map(|path| variable.text(path, usize::MAX));
    // Some files have only the options, or only the current value.
    let query = written.unwrap_or_else(|| match kind {
        "constant" => text(variable.peek("current.value"), usize::MAX).unwrap_or_default(),
        "custom" | "interval" => saved_options(variable),
        _ => String::new(),
    });
    let has_auto = variable.is_on("auto") && kind == "interval";
    if has_auto { format!("{},{query}", auto_option(variable)) } else { query }
}

fn saved_options(variable: &Settings) -> String {
    let has_all = *variable.peek("includeAll") == true;
    let mut options = Vec::new();
    for option in variable.peek("options").as_array().into_iter().flatten() {
        let Some(value) = text(&option["value"], usize::MAX) else { continue };
        let label = text(&option["text"], usize::MAX).unwrap_or_else(|| value.clone());
        if value.starts_with("$__") || (has_all && label == "All") {
            continue;
        }
        let written = if label == value { value } else { format!("{label} : {value}") };
        options.push(written.replace(',', "\\,"));
    }
    options.join(",")
}

/// Writes the option `auto`, with its number of steps and its minimum unless those are the defaults.
fn auto_option(variable: &mut Settings) -> String {
    let minimum = variable.read("auto_min", |value| value.as_str()?.parse::<Millis>().ok());
    let seconds = minimum.map_or(0, |minimum| minimum.0 / 1_000).max(60);
    let steps = variable.integer("auto_count", 10_000).filter(|steps| *steps > 0).unwrap_or(30);
    if steps == 30 && seconds == 60 {
        "auto".to_owned()
    } else {
        format!("auto/{steps}/{seconds}s")
    }
}

fn selected(variable: &mut Settings, notes: &mut Notes) -> Vec<String> {
    let values = match variable.take("current.value") {
        Value::Array(values) => values,
        value => vec![value],
    };
    if values.len() > MAX_SELECTED {
        notes.add(format!(
            "Only the first {MAX_SELECTED} selected values of a variable were imported."
        ));
    }
    let texts = values.iter().take(MAX_SELECTED).filter_map(|value| text(value, MAX_QUERY));
    texts
        .map(|value| if value.starts_with("$__auto") { "auto".to_owned() } else { value })
        .collect()
}

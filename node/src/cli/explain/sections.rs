//! The keys of the configuration file and of the Alertmanager file, as rows for `explain` and the reference page.

use std::sync::LazyLock;

use model::kind::{
    Key, ValueType,
    schema::{DURATION, of_key, of_value},
};
use serde_json::Value;

use super::{REQUIRED, default_text, markdown::cell, plain, topics};
use crate::config;

/// The topic for the whole Alertmanager file.
pub(super) const ALERTMANAGER: &str = "alertmanager";
/// The path of a receiver in that file.
const RECEIVER: &str = "receivers[].";

const HEAD: &str = "# Configuration reference

`bellwether explain SECTION[.KEY]` prints any part of this page, such as `history`, `node.memory_limit` or `slack`.
`bellwether config validate --schema` prints the JSON Schema. In a key's path, `[]` stands for each item of a list and `*`
for each name in a map. A required key is required only if its parent is present. A relative file path starts at the
directory of the main configuration file. The keys of checks, sources and sinks are in [checks.md](checks.md).
`make fix` generates this page.
";

const ALERTMANAGER_HEAD: &str = "
## Alertmanager file

Write these keys under `alerts`, or in the file that `alerts.alertmanager_config_file` names. Relative paths start at the
directory of their file. Templates use Go's syntax.
";

/// The head of a Markdown table of keys.
pub(super) const TABLE_HEAD: &str = "| key | type | default | description |\n|---|---|---|---|\n";

/// Cached, because the search for an unknown name selects from these rows once per topic.
pub(super) static CONFIGURATION_ROWS: LazyLock<Vec<Row>> = LazyLock::new(configuration);
static ALERTMANAGER_ROWS: LazyLock<Vec<Row>> = LazyLock::new(alertmanager);

/// One key.
#[derive(Clone)]
pub(super) struct Row {
    /// Such as `history.scrape_configs[].job_name`.
    pub(super) path: String,
    pub(super) value_type: String,
    pub(super) default: String,
    pub(super) help: String,
    pub(super) schema: Value,
}

impl Row {
    /// True for the keys below `parent`, at any depth.
    fn is_below(&self, parent: &Self) -> bool {
        self.path.strip_prefix(&parent.path).is_some_and(|rest| rest.starts_with(['.', '[']))
    }

    /// `slack` for the list `slack_configs` of a receiver.
    pub(super) fn integration(&self) -> Option<&str> {
        let name = self.path.strip_prefix(RECEIVER)?.strip_suffix("_configs")?;
        self.schema.get("items").map(|_| name)
    }

    pub(super) fn is_section(&self) -> bool {
        !self.path.contains('.')
    }
}

/// The rows of the configuration file, each parent before its children.
pub(super) fn configuration() -> Vec<Row> {
    let mut rows = from_keys(&config::KEYS, "");
    // Alertmanager's keys are listed once, under its file.
    for key in pager::ALERTMANAGER_KEYS.iter().filter(|key| !key.value_type.keys().is_empty()) {
        let path = format!("alerts.{}", key.name);
        rows.retain(|row| {
            !row.path.strip_prefix(&path).is_some_and(|rest| rest.starts_with(['.', '[']))
        });
        for row in rows.iter_mut().filter(|row| row.path == path) {
            row.help += &format!(" See `bellwether explain {ALERTMANAGER}.{}`.", key.name);
        }
    }
    rows.extend(from_keys(&[::config::secrets::KEY], ""));
    let mut schema = config::schema::schema();
    if let Some(sections) = schema["properties"].as_object_mut() {
        sections.retain(|name, _| rows.iter().all(|row| row.path != *name));
    }
    rows.extend(from_schema(&schema, ""));
    rows
}

/// The rows of the Alertmanager file.
pub(super) fn alertmanager() -> Vec<Row> {
    from_keys(&pager::ALERTMANAGER_KEYS, "")
}

pub(super) fn from_keys(keys: &[Key], prefix: &str) -> Vec<Row> {
    let mut rows = Vec::new();
    for key in keys {
        let path = format!("{prefix}{}", key.name);
        let step = match key.value_type {
            ValueType::List(..) => "[].",
            ValueType::Map(..) => ".*.",
            _ => ".",
        };
        let children = from_keys(key.value_type.keys(), &format!("{path}{step}"));
        let global = key.global.map(|name| format!(" If absent, `global.{name}` applies."));
        let help = format!("{}{}", key.about, global.unwrap_or_default());
        rows.push(Row {
            path,
            value_type: type_name(&key.value_type),
            default: default_text(key),
            help,
            schema: of_key(key),
        });
        rows.extend(children);
    }
    rows
}

/// For the sections that have a schema but no table of keys: those of resources, and the lists of sources and sinks.
fn from_schema(object: &Value, prefix: &str) -> Vec<Row> {
    let mut rows = Vec::new();
    for (name, schema) in object["properties"].as_object().into_iter().flatten() {
        let path = format!("{prefix}{name}");
        let is_required =
            object["required"].as_array().is_some_and(|all| all.iter().any(|one| one == name));
        let default = if is_required { REQUIRED.to_owned() } else { plain(&schema["default"]) };
        let mut help = plain(&schema["description"]);
        let is_kind =
            topics().any(|topic| topic.name == name && prefix == format!("{}s[].", topic.sort));
        let mut children = Vec::new();
        if is_kind {
            help += &format!(" See `bellwether explain {name}`.");
        } else if name != "check" && name != "templates" {
            for (step, inner) in
                [(".", schema), ("[].", &schema["items"]), (".*.", &schema["additionalProperties"])]
            {
                let forms = inner["anyOf"].as_array().into_iter().flatten().chain([inner]);
                children.extend(forms.flat_map(|form| from_schema(form, &format!("{path}{step}"))));
            }
        }
        rows.push(Row {
            path,
            value_type: schema_type(schema),
            default,
            help,
            schema: schema.clone(),
        });
        rows.extend(children);
    }
    rows
}

fn type_name(value_type: &ValueType) -> String {
    match value_type {
        ValueType::Size(min, max) => {
            format!("size, {} to {}", model::size::format(*min), model::size::format(*max))
        }
        ValueType::Duration(min, max) => format!("duration, {min} to {max}"),
        ValueType::File(_) => "path".to_owned(),
        ValueType::Template(_) => "template".to_owned(),
        ValueType::Shorthand(keys) => format!("{} or object", type_name(&keys[0].value_type)),
        ValueType::List(_, item) => format!("list of {}", type_name(item)),
        ValueType::Map(_, item) => format!("map of {}", type_name(item)),
        _ => schema_type(&of_value(value_type)),
    }
}

fn schema_type(schema: &Value) -> String {
    if let Some(values) = schema["enum"].as_array() {
        let displayed =
            values.iter().map(|value| if value == "" { "''".to_owned() } else { plain(value) });
        return format!("one of {}", displayed.collect::<Vec<_>>().join(", "));
    }
    // Of several JSON types, the first is the usual one.
    let json_type = schema["type"].as_str().or(schema["type"][0].as_str());
    match (
        schema["title"].as_str().or(json_type),
        schema["minimum"].as_f64().zip(schema["maximum"].as_f64()),
    ) {
        _ if schema["pattern"] == DURATION => "duration".to_owned(),
        (Some("array"), _) => format!("list of {}", schema_type(&schema["items"])),
        (Some(name), Some((min, max))) => format!("{name}, {min} to {max}"),
        (Some(name), None) => name.to_owned(),
        (None, _) => schema["anyOf"]
            .as_array()
            .and_then(|all| all.last())
            .map_or("any".to_owned(), schema_type),
    }
}

/// The row at `path` and those below it. `[]` and `.*` may be left out.
pub(super) fn select(rows: impl AsRef<[Row]>, path: &str) -> Vec<Row> {
    let bare =
        |path: &str| format!("{}.", path.replace("[]", "").replace(".*", "").to_ascii_lowercase());
    let wanted = bare(path);
    rows.as_ref().iter().filter(|row| bare(&row.path).starts_with(&wanted)).cloned().collect()
}

/// Selects in the Alertmanager file, where `slack.title` is short for `receivers.slack_configs.title`.
pub(super) fn select_alertmanager(path: &str) -> Vec<Row> {
    let (first, rest) = path.split_at(path.find('.').unwrap_or(path.len()));
    if first == ALERTMANAGER || first == "alerts" && rest.matches('.').count() > 1 {
        return rest.strip_prefix('.').map_or_else(alertmanager, select_alertmanager);
    }
    let mut rows = select(&*ALERTMANAGER_ROWS, path);
    let integration = format!("{RECEIVER}{}_configs{rest}", first.trim_end_matches("_configs"));
    rows.extend(select(&*ALERTMANAGER_ROWS, &integration));
    rows
}

/// Replaces the children of an object by a reference if an earlier object has the same ones, such as `http_config`.
pub(super) fn deduplicate(rows: Vec<Row>) -> Vec<Row> {
    let children = |row: &Row| {
        let inner = row.schema.get("items").unwrap_or(&row.schema);
        inner
            .get("properties")
            .filter(|keys| keys.as_object().is_some_and(|keys| keys.len() > 1))
            .cloned()
    };
    let (mut unique, mut collapsed): (Vec<Row>, Option<usize>) = (Vec::new(), None);
    for mut row in rows {
        if collapsed.is_some_and(|parent| row.is_below(&unique[parent])) {
            continue;
        }
        let own = children(&row);
        if let Some(first) =
            own.and_then(|own| unique.iter().find(|other| children(other).as_ref() == Some(&own)))
        {
            row.help += &format!(" Same keys as `{}`.", first.path);
            collapsed = Some(unique.len());
        }
        unique.push(row);
    }
    unique
}

/// Renders a key as a row below [`TABLE_HEAD`].
pub(super) fn markdown_row(row: &Row) -> String {
    let default = match row.default.as_str() {
        "" | REQUIRED => row.default.clone(),
        value => format!("`{value}`"),
    };
    format!("| `{}` | {} | {} | {} |\n", row.path, row.value_type, cell(&default), cell(&row.help))
}

/// docs/reference/configuration.md.
pub(super) fn page() -> String {
    let markdown = |rows: Vec<Row>, level: &str| {
        let mut text = String::new();
        for row in deduplicate(rows) {
            if let Some(name) = row.integration().or(row.is_section().then_some(&row.path)) {
                text += &format!("\n{level} {name}\n\n{TABLE_HEAD}");
            }
            text += &markdown_row(&row);
        }
        text
    };
    [HEAD, &markdown(configuration(), "##"), ALERTMANAGER_HEAD, &markdown(alertmanager(), "###")]
        .concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(rows: &[Row]) -> Vec<&str> {
        rows.iter().map(|row| row.path.as_str()).collect()
    }

    #[cfg(all(feature = "core", feature = "aws", feature = "google", feature = "azure"))]
    #[test]
    #[ignore = "needs a build with every feature; run `make test-integration AREA=full`"]
    fn integration_full_the_reference_page_is_up_to_date() {
        let written = include_str!("../../../../docs/reference/configuration.md");
        assert_eq!(page(), written, "`make fix` regenerates docs/reference/configuration.md");
    }

    #[test]
    fn every_section_is_explained_and_every_key_has_a_help_text() {
        for name in config::schema::schema()["properties"].as_object().unwrap().keys() {
            assert_eq!(select(configuration(), name)[0].path, *name);
        }
        for row in configuration().iter().chain(&alertmanager()) {
            assert!(row.help.ends_with('.'), "{}: {:?}", row.path, row.help);
        }
    }

    #[test]
    fn a_path_selects_whole_names_and_may_omit_list_markers() {
        let rows = select(configuration(), "history.rollups");
        assert_eq!(
            paths(&rows),
            ["history.rollups", "history.rollups[].after", "history.rollups[].every"]
        );
        assert_eq!(paths(&select(configuration(), "secrets.file")), ["secrets.*.file"]);
        assert!(select(configuration(), "node.memory").is_empty());
        assert_eq!(
            select(configuration(), "node.memory_limit")[0].value_type,
            "size, 64MiB to 1024TiB"
        );
        for path in
            ["slack.title", "slack_configs.title", "alertmanager.receivers.slack_configs.title"]
        {
            assert_eq!(paths(&select_alertmanager(path)), ["receivers[].slack_configs[].title"]);
        }
    }

    #[test]
    fn a_repeated_object_refers_to_its_first_occurrence() {
        const PAIR: ValueType = ValueType::Object(&[
            Key::new("x", ValueType::Bool, "X."),
            Key::new("y", ValueType::Bool, "Y."),
        ]);
        let keys = [
            Key::new("a", PAIR, "A."),
            Key::new("b", PAIR, "B."),
            Key::new("bb", ValueType::Bool, "C."),
        ];
        let rows = deduplicate(from_keys(&keys, ""));
        assert_eq!(paths(&rows), ["a", "a.x", "a.y", "b", "bb"]);
        assert_eq!(rows[3].help, "B. Same keys as `a`.");
    }
}

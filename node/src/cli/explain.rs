//! `bellwether explain`: the keys of a resource and of each section of the configuration, and the keys, metrics and
//! example of each kind of check, source and sink. It also generates the manual's reference pages.

mod aliases;
mod commands;
pub(crate) mod markdown;
mod own_alerts;
mod resource;
mod sections;

use cli::{
    error::{CliError, Verdict},
    output::{Output, note},
    table::TableView,
};
use model::{
    decode::nearest,
    kind::{Absent, Key, Kind, Metric, Section, ValueType, schema::of_keys},
};
use serde_json::{Value, json};

use self::{
    resource::{PARTS, Part},
    sections::{ALERTMANAGER, Row},
};
use crate::kinds::{KINDS, SINKS};

/// The text in the default column for a required key.
const REQUIRED: &str = "required";

/// The documentation of a kind.
struct Topic {
    /// `check`, `source` or `sink`.
    sort: &'static str,
    name: &'static str,
    about: &'static str,
    /// A complete configuration file.
    example: &'static str,
    /// A shell command that goes with the example, or empty.
    example_command: &'static str,
    keys: &'static [Key],
    section: Option<Section>,
    metrics: TopicMetrics,
}

enum TopicMetrics {
    Nothing,
    /// The metrics depend on each result.
    Dynamic,
    Declared(&'static [Metric]),
}

/// The note on where to declare a source, and on the keys that its table omits.
const DECLARED: &str = "Declare it under `sources:`. It also takes a `name`; resource keys such as `labels` and `interval` go next to \
 its kind.";

/// Returns all topics, checks first.
fn topics() -> impl Iterator<Item = Topic> {
    let checks = KINDS.iter().filter(|kind| !kind.is_source).chain(KINDS.sources()).map(topic);
    let sinks = SINKS.iter().map(|kind| Topic {
        sort: "sink",
        name: kind.name,
        about: kind.about,
        example: kind.example,
        example_command: "",
        keys: kind.keys,
        section: None,
        metrics: TopicMetrics::Nothing,
    });
    checks.chain(sinks)
}

fn topic(kind: &Kind) -> Topic {
    Topic {
        sort: if kind.is_source { "source" } else { "check" },
        name: kind.name,
        about: kind.about,
        example: kind.example,
        example_command: kind.example_command,
        keys: kind.keys,
        section: kind.section,
        metrics: kind.metrics.map_or(TopicMetrics::Dynamic, TopicMetrics::Declared),
    }
}

impl Topic {
    /// Returns the description, with the declaration note for a source.
    fn about(&self) -> String {
        let more = if self.sort == "source" { format!(" {DECLARED}") } else { String::new() };
        format!("{}{more}", self.about)
    }
}

/// Shows one topic or key, or lists all topics.
pub(super) fn run(name: Option<&str>, as_page: bool, output: &Output) -> Result<Verdict, CliError> {
    match name {
        _ if as_page => output.print(&page(name.unwrap_or("checks"))?)?,
        None => {
            let all: Vec<Value> =
                topics().map(|topic| value(&topic)).chain(section_topics()).collect();
            let names = |_: &Value| all.iter().map(|topic| plain(&topic["name"])).collect();
            output.show(&json!(all), names, |output| overview(&all, output))?;
        }
        Some(name) => {
            let mut name = name.to_ascii_lowercase();
            if let Some((topic, remark)) = aliases::resolve(&name) {
                note(&remark);
                name = topic;
            }
            explain(&name, output)?;
        }
    }
    Ok(Verdict::Good)
}

/// Renders a generated page of docs/reference/.
fn page(name: &str) -> Result<String, CliError> {
    match name {
        "checks" => Ok(markdown::page()),
        "cli" => Ok(commands::page()),
        "configuration" => Ok(sections::page()),
        "own-alerts" => Ok(own_alerts::page()),
        "resource-reference" => Ok(resource::page()),
        _ => {
            let pages = ["checks", "cli", "configuration", "own-alerts", "resource-reference"];
            let hint = nearest(name, &pages);
            Err(CliError::Failed(format!("there is no page `{name}`{hint}")))
        }
    }
}

/// A name can have several meanings: `tls` is a check and a section. Tables show all of them, other formats the first.
fn explain(name: &str, output: &Output) -> Result<(), CliError> {
    if let Some(part) = Part::named(name) {
        let names = |_: &Value| part.rows().into_iter().map(|row| row.path).collect();
        return output.show(&part.value(), names, |output| part.details(output));
    }
    if let Some(topic) = topics().find(|topic| topic.name == name) {
        let rows = section_rows(name);
        let names = |_: &Value| keys(topic.keys).into_iter().map(|(name, _)| name).collect();
        let section = |output: &Output| match rows.is_empty() {
            true => String::new(),
            false => format!(
                "\nThe configuration also has a section `{name}`:\n\n{}",
                key_table(&rows, output)
            ),
        };
        let all = |output: &Output| {
            let named = topics().filter(|topic| topic.name == name);
            named.map(|topic| details(&topic, output)).collect::<Vec<_>>().join("\n")
        };
        return output.show(&value(&topic), names, |output| all(output) + &section(output));
    }
    let rows = sections::deduplicate(rows_named(name));
    let Some(first) = rows.first() else { return Err(unknown(name)) };
    let value = match name {
        ALERTMANAGER => alertmanager_topic(),
        _ => key_topic(if first.is_section() { "section" } else { "key" }, &first.path, first),
    };
    let names = |_: &Value| rows.iter().map(|row| row.path.clone()).collect();
    output.show(&value, names, |output| key_table(&rows, output))
}

/// The keys at and below `name` in the configuration and in the Alertmanager file.
fn section_rows(name: &str) -> Vec<Row> {
    let mut rows = sections::select(&*sections::CONFIGURATION_ROWS, name);
    rows.extend(sections::select_alertmanager(name));
    rows
}

/// The keys at and below `name` in all topics, including those such as `http.url` and `resource.interval`.
fn rows_named(name: &str) -> Vec<Row> {
    static OTHERS: std::sync::LazyLock<Vec<Row>> = std::sync::LazyLock::new(|| {
        let kinds =
            topics().flat_map(|topic| sections::from_keys(topic.keys, &format!("{}.", topic.name)));
        let parts = PARTS.into_iter().flat_map(|part| part.qualified_rows());
        kinds.chain(parts).collect()
    });
    let mut rows = section_rows(name);
    rows.extend(sections::select(&*OTHERS, name));
    rows
}

/// Suggests a sibling if the parent of a key exists, and a topic otherwise.
fn unknown(name: &str) -> CliError {
    if let Some((_, error)) = crate::kinds::omitted().into_iter().find(|(kind, _)| *kind == name) {
        return CliError::Failed(error);
    }
    if let Some((parent, key)) = name.rsplit_once('.') {
        let rows = rows_named(parent);
        let known: Vec<&str> =
            rows.iter().filter_map(|row| Some(row.path.rsplit_once('.')?.1)).collect();
        if known.is_empty() {
            return unknown(parent);
        }
        return CliError::Failed(format!("`{parent}` has no key `{key}`{}", nearest(key, &known)));
    }
    let sections = section_topics();
    let mut known: Vec<&str> = topics()
        .map(|topic| topic.name)
        .chain(sections.iter().filter_map(|topic| topic["name"].as_str()))
        .collect();
    known.sort_unstable();
    known.dedup();
    let paths: Vec<String> = known
        .iter()
        .map(|topic| format!("{topic}.{name}"))
        .filter(|path| !rows_named(path).is_empty())
        .collect();
    if !paths.is_empty() {
        return CliError::Failed(format!("`{name}` is a key; name it as {}", paths.join(" or ")));
    }
    CliError::Failed(format!(
        "there is no check, source, sink, section or receiver `{name}`{}",
        nearest(name, &known)
    ))
}

/// The parts of a resource, the sections of the configuration, the Alertmanager file and the kinds of receiver.
fn section_topics() -> Vec<Value> {
    let (own, file) = (sections::configuration(), sections::alertmanager());
    let own =
        own.iter().filter(|row| row.is_section()).map(|row| key_topic("section", &row.path, row));
    let receivers =
        file.iter().filter_map(|row| Some(key_topic("receiver", row.integration()?, row)));
    let parts = PARTS.map(|part| part.value());
    parts.into_iter().chain(own).chain([alertmanager_topic()]).chain(receivers).collect()
}

fn key_topic(sort: &str, name: &str, row: &Row) -> Value {
    json!({"sort": sort, "name": name, "about": row.help, "schema": row.schema, "metrics": []})
}

fn alertmanager_topic() -> Value {
    let about = "Routes, receivers and inhibition rules: under `alerts`, or in the file `alerts.alertmanager_config_file`.";
    let schema = of_keys(about, &pager::ALERTMANAGER_KEYS);
    json!({"sort": "file", "name": ALERTMANAGER, "about": about, "schema": schema, "metrics": []})
}

fn key_table(rows: &[Row], output: &Output) -> String {
    let mut table = TableView::new(&["KEY", "TYPE", "DEFAULT", "MEANING"]);
    for row in rows {
        // A long list of choices would widen the column for every row.
        if row.value_type.len() > 40 && row.value_type.starts_with("one of") {
            let help = format!("{} It is {}.", row.help, row.value_type);
            table.row([row.path.as_str(), "string", &row.default, &help]);
        } else {
            table.row([&row.path, &row.value_type, &row.default, &row.help]);
        }
    }
    render_untruncated(&table, output)
}

fn value(topic: &Topic) -> Value {
    let metrics = match topic.metrics {
        TopicMetrics::Declared(metrics) => metrics,
        TopicMetrics::Nothing | TopicMetrics::Dynamic => &[],
    };
    let metrics = metrics
        .iter()
        .map(|metric| json!({"name": metric.name, "unit": metric.unit, "about": metric.about}));
    json!({
        "sort": topic.sort,
        "name": topic.name,
        "about": topic.about,
        "schema": of_keys(topic.about, topic.keys),
        "metrics": metrics.collect::<Vec<_>>(),
        "example": topic.example,
    })
}

fn overview(all: &[Value], output: &Output) -> String {
    let mut table = TableView::new(&["KIND", "NAME", "WHAT IT IS"]);
    all.iter().for_each(|topic| {
        table.row(["sort", "name", "about"].map(|key| topic[key].as_str().unwrap_or_default()));
    });
    format!(
        "{}\n`bellwether explain NAME[.KEY]` shows the keys of one topic or a single key.\n",
        render_untruncated(&table, output)
    )
}

fn details(topic: &Topic, output: &Output) -> String {
    let table = |all: &'static [Key]| {
        let mut table = TableView::new(&["KEY", "DEFAULT", "MEANING"]);
        keys(all)
            .iter()
            .for_each(|(name, key)| table.row([name, &default_text(key), &key_description(key)]));
        render_untruncated(&table, output)
    };
    let mut page =
        format!("{} {}: {}\n\n{}", topic.sort, topic.name, topic.about(), table(topic.keys));
    if let Some(section) = &topic.section {
        page +=
            &format!("\n`{}:` in the node's configuration: {}\n\n", section.name, section.about);
        page += &table(section.keys);
    }
    match topic.metrics {
        TopicMetrics::Nothing => {}
        TopicMetrics::Dynamic => page += "\nIts metrics depend on each result.\n",
        TopicMetrics::Declared(metrics) => {
            let mut table = TableView::new(&["METRIC", "UNIT", "MEANING"]);
            metrics.iter().for_each(|metric| table.row([metric.name, metric.unit, metric.about]));
            page += &format!("\n{}", render_untruncated(&table, output));
        }
    }
    page + &example_text(topic.example, topic.example_command)
}

/// Formats an example without indentation, so that it can be pasted.
fn example_text(yaml: &str, command: &str) -> String {
    let separator = if command.is_empty() { "" } else { "\n" };
    format!("\nExample:\n\n{yaml}{separator}{command}")
}

/// Renders a table without truncating descriptions; the terminal wraps long lines.
fn render_untruncated(table: &TableView, output: &Output) -> String {
    table.render(output.colour, None)
}

/// Returns all keys, including nested ones such as `basic_auth.username`.
fn keys(keys: &'static [Key]) -> Vec<(String, &'static Key)> {
    let all = keys.iter().flat_map(|key| {
        let within = self::keys(key.value_type.keys());
        let within =
            within.into_iter().map(|(name, inner)| (format!("{}.{name}", key.name), inner));
        std::iter::once((key.name.to_owned(), key)).chain(within)
    });
    all.collect()
}

/// Returns the description of a key, with its allowed values.
fn key_description(key: &Key) -> String {
    match key.value_type {
        ValueType::OneOf(_, words) => format!("{} One of {}.", key.about, words.join(", ")),
        _ => key.about.to_owned(),
    }
}

/// Formats the default of a key.
fn default_text(key: &Key) -> String {
    match key.absent {
        Absent::Required => REQUIRED.to_owned(),
        Absent::ThisNode => "this node".to_owned(),
        _ => plain(&key.default().unwrap_or_default()),
    }
}

/// Formats a value without JSON quotes and brackets.
fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(plain).collect::<Vec<_>>().join(", "),
        value => value.to_string(),
    }
}

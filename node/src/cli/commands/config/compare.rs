//! Compares two configuration documents, key by key and resource by resource.

use std::collections::{BTreeMap, BTreeSet};

use anstyle::{AnsiColor, Style};
use cli::{output::Output, text::printable};
use config::canonical::is_unset;
use serde::Serialize;
use serde_json::Value;

use crate::config::{declared_id, declared_source_id};

/// One key or resource that differs.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Difference {
    /// A key such as `listen.http`, a resource id, or `ID: key` for a key within a resource.
    pub(super) path: String,
    /// The node's value; `None` if the file adds the key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) node: Option<Value>,
    /// The file's value; `None` if the file removes the key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) file: Option<Value>,
}

/// Returns the changes that the file would make on the node.
pub(super) fn compare(node: &Value, file: &Value) -> Vec<Difference> {
    let mut found = Vec::new();
    let (ours, theirs) = (without_resources(file), without_resources(node));
    values("", Some(&theirs), Some(&ours), ".", &mut found);
    let (ours, theirs) = (by_id(file), by_id(node));
    let ids: BTreeSet<&String> = ours.keys().chain(theirs.keys()).collect();
    for id in ids {
        match (theirs.get(id), ours.get(id)) {
            (Some(node), Some(file)) => values(id, Some(node), Some(file), ": ", &mut found),
            (node, file) => found.push(Difference {
                path: id.clone(),
                node: node.map(|value| (*value).clone()),
                file: file.map(|value| (*value).clone()),
            }),
        }
    }
    found
}

impl Difference {
    /// Formats the difference with `+` for an addition, `-` for a removal or `~` for a change.
    pub(super) fn line(&self, output: &Output) -> String {
        let path = printable(&self.path);
        let (text, colour) = match (&self.node, &self.file) {
            (None, Some(file)) => (format!("+ {path}{}", short(file)), AnsiColor::Green),
            (Some(_), None) => (format!("- {path}"), AnsiColor::Red),
            (Some(node), Some(file)) => {
                (format!("~ {path}: {} → {}", one_line(node), one_line(file)), AnsiColor::Yellow)
            }
            (None, None) => (format!("  {path}"), AnsiColor::White),
        };
        output.styled(&text, Style::new().fg_color(Some(colour.into()))) + "\n"
    }
}

fn short(value: &Value) -> String {
    if value.is_object() { String::new() } else { format!(": {}", one_line(value)) }
}

fn one_line(value: &Value) -> String {
    printable(&value.to_string())
}

fn values(
    path: &str,
    node: Option<&Value>,
    file: Option<&Value>,
    separator: &str,
    found: &mut Vec<Difference>,
) {
    if node == file {
        return;
    }
    if let (Some(Value::Object(before)), Some(Value::Object(after))) = (node, file) {
        let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        for key in keys {
            let inner =
                if path.is_empty() { key.clone() } else { format!("{path}{separator}{key}") };
            let [node, file] =
                [before, after].map(|map| map.get(key).filter(|value| !is_unset(key, value)));
            values(&inner, node, file, ".", found);
        }
        return;
    }
    if let Some((before, after)) = node.and_then(by_name).zip(file.and_then(by_name)) {
        let count = found.len();
        for name in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
            let [node, file] = [&before, &after].map(|items| items.get(name).copied());
            values(&format!("{path}[{name}]"), node, file, ".", found);
        }
        // Otherwise only their order differs.
        if found.len() > count {
            return;
        }
    }
    found.push(Difference { path: path.to_owned(), node: node.cloned(), file: file.cloned() });
}

/// Returns the items of a list by their names, if each has its own.
fn by_name(list: &Value) -> Option<BTreeMap<&str, &Value>> {
    let items = list.as_array()?;
    let named = items.iter().filter_map(|item| {
        let name =
            ["name", "job_name", "alert", "record"].iter().find_map(|key| item[key].as_str())?;
        Some((name, item))
    });
    Some(named.collect::<BTreeMap<_, _>>()).filter(|named| named.len() == items.len())
}

fn without_resources(document: &Value) -> Value {
    let mut sections = document.as_object().cloned().unwrap_or_default();
    sections.remove("resources");
    sections.remove("sources");
    sections.into()
}

fn by_id(document: &Value) -> BTreeMap<String, &Value> {
    let list = |name: &str| document[name].as_array().into_iter().flatten();
    let resources = list("resources").map(|resource| (declared_id(resource), resource));
    let sources = list("sources").map(|source| (declared_source_id(source), source));
    resources.chain(sources).filter_map(|(id, value)| Some((id?.to_string(), value))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use cli::args::Format;

    #[test]
    fn differences_are_listed_key_by_key() {
        let node = json!({"node": {"name": "n1", "zone": "a"}, "resources": [
            {"type": "HOST", "name": "n1", "check": {"host": {}}},
            {"type": "ENDPOINT", "name": "shop", "interval": "5s", "check": {"http": {"url": "x"}}}]});
        let file = json!({"node": {"name": "n1"}, "secrets": null, "resources": [
            {"type": "endpoint", "name": "shop", "interval": "9s", "check": {"http": {"url": "y"}}},
            {"id": "new", "type": "HOST", "name": "n2"}]});
        let output = Output { format: Format::Table, colour: false, width: None };
        let lines: Vec<_> = compare(&node, &file).iter().map(|d| d.line(&output)).collect();
        assert_eq!(
            lines,
            [
                "- node.zone\n",
                "~ endpoint:shop: check.http.url: \"x\" → \"y\"\n",
                "~ endpoint:shop: interval: \"5s\" → \"9s\"\n",
                "~ endpoint:shop: type: \"ENDPOINT\" → \"endpoint\"\n",
                "- host:n1\n",
                "+ new\n",
            ]
        );
        assert_eq!(compare(&node, &node), []);
    }
}

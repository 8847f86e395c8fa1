//! Value mappings, in the form of Grafana 8 and in the flat form before it.

use serde_json::{Value, json};

use super::{
    color::{Usage, color},
    settings::{Notes, Settings, shorten},
};

const MAX_MAPPINGS: usize = 100;

#[derive(Default)]
pub(super) struct Mappings {
    pub(super) converted: Vec<Value>,
    /// The text that replaces a missing value.
    pub(super) no_value: Option<String>,
}

impl Mappings {
    pub(super) fn read(field: &mut Settings, notes: &mut Notes) -> Self {
        let mut all = Self::default();
        for mapping in field.list("mappings") {
            all.add(Settings::at("mappings", mapping), notes);
        }
        if all.converted.len() > MAX_MAPPINGS {
            notes.add(format!("Only the first {MAX_MAPPINGS} value mappings were imported."));
            all.converted.truncate(MAX_MAPPINGS);
        }
        all
    }

    fn add(&mut self, mut mapping: Settings, notes: &mut Notes) {
        let kind = mapping.take("type");
        match (kind.as_str(), kind.as_u64()) {
            (Some("value"), _) => {
                for (value, result) in mapping.entries("options") {
                    self.add_value(&value, Settings::at("mappings", result), notes);
                }
            }
            (Some("range"), _) => {
                let range = json!({"from": mapping.number("options.from"), "to": mapping.number("options.to")});
                self.add_result(range, mapping.section("options.result"), notes);
            }
            (Some("special"), _) if is_missing(mapping.peek("options.match")) => {
                mapping.take("options.match");
                self.add_value("null", mapping.section("options.result"), notes);
            }
            (_, Some(1)) => {
                let value = mapping.text("value", 200).unwrap_or_default();
                mapping.ignore(&["from", "to"]);
                return self.add_value(&value, mapping, notes);
            }
            (_, Some(2)) => {
                let range = json!({"from": mapping.number("from"), "to": mapping.number("to")});
                mapping.ignore_if("from", "null");
                mapping.ignore_if("to", "null");
                mapping.ignore(&["value"]);
                return self.add_result(range, mapping, notes);
            }
            _ => {
                return notes.add(format!("A value mapping of the type {kind} was not converted."));
            }
        }
        mapping.finish(notes);
    }

    fn add_value(&mut self, value: &str, mut result: Settings, notes: &mut Notes) {
        if value != "null" {
            return self.add_result(json!({"value": shorten(value, 200)}), result, notes);
        }
        let text = result.text("text", 200);
        self.no_value = self.no_value.take().or(text);
        finish(result, notes);
    }

    fn add_result(&mut self, mut mapping: Value, mut result: Settings, notes: &mut Notes) {
        // Grafana ignores a range without limits, which here would match every number.
        let can_match = ["value", "from", "to"].iter().any(|key| !mapping[*key].is_null());
        mapping["text"] = result.text("text", 200).into();
        mapping["color"] = result.read("color", |value| color(value, Usage::Text)).into();
        if can_match {
            self.converted.push(mapping);
        }
        finish(result, notes);
    }
}

fn is_missing(special: &Value) -> bool {
    *special == "null" || *special == "null+nan"
}

fn finish(mut result: Settings, notes: &mut Notes) {
    result.ignore(&["index", "id", "op", "operator"]);
    result.finish(notes);
}

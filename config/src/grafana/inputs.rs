//! The parts that Grafana adds to a dashboard that is exported for another instance: `__inputs` and `__elements`.

use std::collections::BTreeMap;

use serde_json::Value;

/// Each of these limits how much a small file can make the converter copy.
const MAX_INPUTS: usize = 100;
const MAX_SUBSTITUTED_BYTES: usize = 1 << 20;
const MAX_LIBRARY_PANEL_BYTES: usize = 64 << 10;

/// Library panels by their `uid`.
pub(super) type Library = BTreeMap<String, Value>;

/// Removes and returns `__inputs`, and replaces each `${NAME}` of a constant with its value.
pub(super) fn substitute(dashboard: &mut Value) -> Result<Vec<Value>, String> {
    let Some(Value::Array(inputs)) = dashboard.get_mut("__inputs").map(Value::take) else {
        return Ok(Vec::new());
    };
    let too_large =
        || "`__inputs` is too large; export the dashboard for the same instance".to_owned();
    if inputs.len() > MAX_INPUTS {
        return Err(too_large());
    }
    let mut budget = MAX_SUBSTITUTED_BYTES;
    for input in inputs.iter().filter(|input| input["type"] != "datasource") {
        if let (Some(name), Some(value)) = (input["name"].as_str(), input["value"].as_str()) {
            replace(dashboard, &format!("${{{name}}}"), value, &mut budget)
                .ok_or_else(too_large)?;
        }
    }
    Ok(inputs)
}

/// Returns `None` if the budget is used up.
fn replace(value: &mut Value, from: &str, to: &str, budget: &mut usize) -> Option<()> {
    match value {
        Value::String(text) if text.contains(from) => {
            *budget = budget.checked_sub(text.matches(from).count().saturating_mul(to.len()))?;
            *text = text.replace(from, to);
            Some(())
        }
        Value::Array(items) => {
            items.iter_mut().try_for_each(|item| replace(item, from, to, budget))
        }
        Value::Object(keys) => {
            keys.values_mut().try_for_each(|item| replace(item, from, to, budget))
        }
        _ => Some(()),
    }
}

/// Reads `__elements`, which is a list until Grafana 9.0, and a mapping since.
pub(super) fn library(elements: Value) -> Library {
    let elements: Vec<Value> = match elements {
        Value::Array(items) => items,
        Value::Object(keys) => keys.into_iter().map(|(_, element)| element).collect(),
        _ => Vec::new(),
    };
    let mut library = Library::new();
    for element in &elements {
        let model = &element["model"];
        if let Some(uid) = element["uid"].as_str()
            && model.is_object()
            && model.to_string().len() <= MAX_LIBRARY_PANEL_BYTES
        {
            library.insert(uid.to_owned(), model.clone());
        }
    }
    library
}

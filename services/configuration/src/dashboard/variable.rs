//! The schema of a dashboard's variables. The browser evaluates them.

use std::collections::BTreeSet;

use api_types::dashboards::variable::{KINDS, Variable};
use model::decode::{Fields, boolean, integer};
use serde_json::Value;

use super::{one_of, text};

const MAX_VARIABLES: usize = 50;
const MAX_SELECTED: usize = 100;

fn name(value: &Value) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let valid =
        text(100)(value).ok().filter(|name| !name.is_empty() && name.bytes().all(is_allowed));
    valid.ok_or_else(|| "expected 1 to 100 letters, digits or underscores".to_owned())
}

fn selected(value: &Value) -> Result<Vec<String>, String> {
    let values = value.as_array().filter(|values| values.len() <= MAX_SELECTED);
    let values =
        values.ok_or_else(|| format!("expected a list of at most {MAX_SELECTED} values"))?;
    values.iter().map(text(8_000)).collect()
}

pub(super) fn read_variables(dashboard: &mut Fields<'_>) -> Vec<Variable> {
    let mut names = BTreeSet::new();
    dashboard.each("variables", MAX_VARIABLES, |fields| {
        let variable = read_variable(fields);
        if !variable.name.is_empty() && !names.insert(variable.name.clone()) {
            fields.problem("name", "another variable has this name");
        }
        Some(variable)
    })
}

fn read_variable(fields: &mut Fields<'_>) -> Variable {
    Variable {
        name: fields.required("name", name).unwrap_or_default(),
        kind: fields.required("kind", one_of(&KINDS)).unwrap_or_default(),
        label: fields.optional("label", text(200)).unwrap_or_default(),
        query: fields.optional("query", text(8_000)).unwrap_or_default(),
        regex: fields.optional("regex", text(1_000)).unwrap_or_default(),
        sort: fields.optional("sort", integer(0, 8)).unwrap_or_default(),
        multi: fields.optional("multi", boolean).unwrap_or_default(),
        include_all: fields.optional("include_all", boolean).unwrap_or_default(),
        all_value: fields.optional("all_value", text(1_000)).unwrap_or_default(),
        hidden: fields.optional("hidden", boolean).unwrap_or_default(),
        selected: fields.optional("selected", selected).unwrap_or_default(),
    }
}

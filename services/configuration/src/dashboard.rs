//! The schema of a dashboard.

#[doc(hidden)]
pub mod fuzzing;
mod panel;
mod record;
mod style;
mod variable;

use std::collections::BTreeSet;

use api_types::dashboards::Dashboard;
use model::{
    ResourceId,
    decode::{Fields, word},
    kind::{Key, ValueType},
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use series::Scope;

pub(crate) use panel::first_addition;
use panel::read_panel;
pub use record::normalize;
pub(crate) use record::{decode, encode};
use variable::read_variables;

pub(crate) const KEY: Key = Key::new(
    "dashboards",
    ValueType::Any,
    "A list of dashboards, each with a `name` and the keys of `PUT /api/v1/dashboards/NAME`, or a `file`, which can be an export from Grafana.",
);

/// Returns a decoder for any string with a length limit in characters.
pub fn text(max: usize) -> impl Fn(&Value) -> Result<String, String> {
    move |value| {
        let found = value.as_str().filter(|found| found.chars().count() <= max);
        found.map(str::to_owned).ok_or_else(|| format!("expected at most {max} characters"))
    }
}

/// Returns a decoder for one of these words.
pub fn one_of(words: &'static [&'static str]) -> impl Fn(&Value) -> Result<String, String> {
    move |value| {
        let known = value.as_str().filter(|word| words.contains(word));
        known.map(str::to_owned).ok_or_else(|| format!("expected one of {}", words.join(", ")))
    }
}

/// Decodes a variant of an enum from its name.
fn variant<T: DeserializeOwned>(value: &Value) -> Result<T, String> {
    let name = Value::String(text(40)(value)?);
    serde_json::from_value(name).map_err(|error| error.to_string().replace("variant", "value"))
}

/// Decodes a dashboard, without its name.
fn read(fields: &mut Fields<'_>) -> Dashboard {
    Dashboard {
        title: fields.required("title", text(200)).unwrap_or_default(),
        panels: fields.each("panels", 500, |fields| Some(read_panel(fields))),
        variables: read_variables(fields),
        scope: fields.optional(Scope::KEY.name, Scope::of_value).map(|scope| scope.to_string()),
        ..Dashboard::default()
    }
}

/// Reports the problems of the dashboard of a profile.
pub fn validate(fields: &mut Fields<'_>) {
    read(fields);
}

/// Validates the section `dashboards`.
pub(crate) fn validate_all(root: &mut Fields<'_>) {
    // The name is part of the dashboard's URL, like the id of a resource.
    let name = |value: &Value| {
        let name = word(value)?;
        ResourceId::new(&name)
            .map(|_| name)
            .map_err(|_| "expected 1 to 200 of A-Z a-z 0-9 . _ : @ -".to_owned())
    };
    let mut names = BTreeSet::new();
    root.each(KEY.name, 1_000, |fields| {
        if fields.required("name", name).is_some_and(|name| !names.insert(name)) {
            fields.problem("name", "another dashboard has this name");
        }
        Some(read(fields))
    });
}

//! The stored form of a dashboard.

use api_types::dashboards::Dashboard;
use model::decode::{Fields, Problem, Problems};
use serde::{Deserialize, Serialize};
use serde_json::{
    Value,
    value::{RawValue, to_raw_value},
};
use series::Scope;

/// Only the browser interprets panels and variables. They stay as they were saved, by an older or a newer version.
#[derive(Serialize, Deserialize)]
struct StoredDashboard {
    title: String,
    panels: Box<RawValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    variables: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Scope::is_all")]
    scope: Scope,
}

impl From<Dashboard> for StoredDashboard {
    fn from(dashboard: Dashboard) -> Self {
        let has_variables = !dashboard.variables.is_empty();
        Self {
            title: dashboard.title,
            panels: raw(&dashboard.panels),
            variables: has_variables.then(|| raw(&dashboard.variables)),
            scope: dashboard.scope.and_then(|text| text.parse().ok()).unwrap_or_default(),
        }
    }
}

/// Returns a dashboard as it would be stored: with its defaults, and without its name.
///
/// # Errors
/// Every problem, each with its pointer.
pub fn normalize(document: &Value) -> Result<Value, Vec<Problem>> {
    Ok(decode(&encode(document)?).unwrap_or_default())
}

/// Validates a dashboard, and returns the bytes of its record.
pub(crate) fn encode(document: &Value) -> Result<Vec<u8>, Vec<Problem>> {
    let problems = Problems::default();
    let read = |fields: &mut Fields<'_>| {
        fields.raw("name");
        StoredDashboard::from(super::read(fields))
    };
    let stored = Fields::new(document, "", &problems).map(|fields| fields.decode_all(read));
    let stored = stored.filter(|_| problems.is_empty()).ok_or_else(|| problems.into_vec())?;
    Ok(serde_json::to_vec(&stored).expect("a dashboard is plain data"))
}

pub(crate) fn decode(bytes: &[u8]) -> Option<Value> {
    let stored: StoredDashboard = serde_json::from_slice(bytes).ok()?;
    serde_json::to_value(stored).ok()
}

fn raw(value: &impl Serialize) -> Box<RawValue> {
    to_raw_value(value).expect("a dashboard is plain data")
}

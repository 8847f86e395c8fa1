//! The stored form of a dashboard. The history service also reads its queries, to keep them in the cache.

use api_types::dashboards::Dashboard;
use serde::{Deserialize, Serialize};
use serde_json::{
    json,
    value::{RawValue, to_raw_value},
};
use series::Scope;
use store::{Collection, Limits, Prefix};

use crate::stored::StoredObjects;

const LIMITS: Limits = Limits { records: 200, record_bytes: 256 * 1024, ..Limits::NONE };

pub(super) static DASHBOARDS: StoredObjects<StoredDashboard> = StoredObjects {
    collection: Collection::json(Prefix::Dashboard, LIMITS),
    noun: "dashboard",
    audited: |dashboard| json!(dashboard),
};

/// Only the browser interprets panels and variables. They stay as they were saved, by an older or a newer version.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredDashboard {
    pub(super) title: String,
    panels: Box<RawValue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    variables: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Scope::is_all")]
    pub(super) scope: Scope,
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

fn raw(value: &impl Serialize) -> Box<RawValue> {
    to_raw_value(value).expect("a dashboard is plain data")
}

//! Dashboard variables.

use serde::Serialize;
use utoipa::ToSchema;

use crate::schema::one_of;

/// The kinds of variable.
pub const KINDS: [&str; 5] = ["query", "custom", "interval", "constant", "textbox"];

/// A value that the viewer selects, written as `$name` in queries, titles and texts.
#[derive(Serialize, ToSchema)]
#[schema(as = DashboardVariable)]
pub struct Variable {
    /// Name of letters, digits and underscores.
    #[schema(pattern = "^[A-Za-z0-9_]{1,100}$")]
    pub name: String,
    /// `query`, `custom`, `interval`, `constant` or `textbox`.
    #[schema(schema_with = kinds)]
    pub kind: String,
    /// Label of the drop-down. Default: the name.
    #[schema(max_length = 200, required = false, nullable)]
    pub label: String,
    /// A query such as `label_values(up, job)`, comma-separated options, or the value of a `constant` or `textbox`.
    #[schema(max_length = 8_000, required = false, nullable)]
    pub query: String,
    /// Regular expression that filters the results of a query. Its first group is the value.
    #[schema(max_length = 1_000, required = false, nullable)]
    pub regex: String,
    /// Order of the results, numbered as in Grafana: 0 keeps it, odd is ascending and even is descending.
    #[schema(maximum = 8, required = false, nullable)]
    pub sort: u64,
    /// Allows several values.
    #[schema(required = false, nullable)]
    pub multi: bool,
    /// Offers the option All.
    #[schema(required = false, nullable)]
    pub include_all: bool,
    /// Text to substitute for All, such as `.*`. Default: all options.
    #[schema(max_length = 1_000, required = false, nullable)]
    pub all_value: String,
    /// Hides the drop-down.
    #[schema(required = false, nullable)]
    pub hidden: bool,
    /// Values that are selected at first; `$__all` selects All.
    #[schema(max_items = 100, required = false, nullable)]
    pub selected: Vec<String>,
}

fn kinds() -> utoipa::openapi::Object {
    one_of("Variable kind", KINDS.into_iter())
}

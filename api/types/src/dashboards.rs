//! Dashboards and their panels.

pub mod options;
pub mod style;
pub mod variable;

use serde::Serialize;

use utoipa::ToSchema;

use crate::{
    dashboards::{
        options::{Legend, Link, Position, Reducer, Stat, Table},
        style::{Override, Style},
        variable::Variable,
    },
    schema::one_of,
};

/// A dashboard in a list.
#[derive(Serialize, ToSchema)]
#[schema(as = ListedDashboard)]
pub struct Listed {
    /// Name used in the dashboard's URL.
    pub name: String,
    /// Display title.
    pub title: String,
    /// The selector of the team that it belongs to.
    pub scope: Option<String>,
    /// `api` or `config`.
    pub managed_by: String,
    /// A file, or `config apply`; null for `api`.
    pub declared_in: Option<String>,
    /// Changes with each save; null unless the API owns the dashboard.
    pub version: Option<String>,
}

/// The kinds of panel.
pub const KINDS: [&str; 8] =
    ["line", "stat", "table", "text", "row", "heatmap", "gauge", "bargauge"];

/// Panels on a grid.
#[derive(Default, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Dashboard {
    /// Display title.
    #[schema(max_length = 200)]
    pub title: String,
    /// The panels, from left to right, then top to bottom.
    #[schema(max_items = 500, required = false, nullable)]
    pub panels: Vec<Panel>,
    /// Variables for queries, titles and texts.
    #[schema(max_items = 50, required = false, nullable)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub variables: Vec<Variable>,
    /// The selector of the team that it belongs to.
    pub scope: Option<String>,

    /// Name used in the dashboard's URL.
    #[schema(required = false, read_only)]
    pub name: String,
    /// `api` or `config`.
    #[schema(required = false, read_only)]
    pub managed_by: String,
    /// A file, or `config apply`; null for `api`.
    #[schema(read_only)]
    pub declared_in: Option<String>,
    /// Changes with each save; null unless the API owns the dashboard.
    pub version: Option<String>,
}

/// A chart, a number, a table, a text, or a row that groups the panels up to the next row.
#[derive(Default, Serialize, ToSchema)]
#[schema(as = DashboardPanel)]
#[serde(deny_unknown_fields)]
pub struct Panel {
    /// Panel title.
    #[schema(max_length = 200)]
    pub title: String,
    /// `line`, `stat`, `table`, `text`, `row`, `heatmap`, `gauge` or `bargauge`.
    #[schema(schema_with = kinds)]
    pub kind: String,
    /// Width in twelfths, for a panel without a `position`. Default: 6.
    #[schema(minimum = 1, maximum = 12, required = false, nullable)]
    pub width: u64,
    /// Unit of the values, by its Grafana name: `percent`, `bytes`, `ms` and others.
    #[schema(max_length = 40, required = false, nullable)]
    pub unit: String,
    /// Content of a `text` panel.
    #[schema(max_length = 8_000, required = false, nullable)]
    pub text: String,
    /// Queries of the other panel kinds.
    #[schema(max_items = 20, required = false, nullable)]
    pub queries: Vec<PanelQuery>,
    /// Hides the panels of a `row` until it is opened.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub collapsed: Option<bool>,
    /// Name of a variable. The panel or row is shown once for each selected value.
    #[schema(max_length = 100)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeat: Option<String>,
    /// Plain text that explains the panel.
    #[schema(max_length = 2_000, required = false, nullable)]
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Exact place and size. Panels without it follow those of their `row` that have it. A `row` ignores it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<Position>,
    /// What an import could not convert, in sentences of at most 500 characters. The panel shows a mark that lists them.
    #[schema(max_items = 20, required = false, nullable)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Appearance of all series.
    #[schema(value_type = Option<Style>)]
    #[serde(skip_serializing_if = "Style::is_empty")]
    pub style: Style,
    /// Appearance of some series. They apply after `style`, in order.
    #[schema(max_items = 100, required = false, nullable)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<Override>,
    /// Legend of a `line` panel. Default: the names, below the chart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub legend: Option<Legend>,
    /// Reduces each series of a `stat`, `gauge`, `bargauge` or `table` over the time range. Default: its value at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reduce: Option<Reducer>,
    /// Options of a `stat` panel.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stat: Option<Stat>,
    /// Columns of a `table` panel. Default: one row for each series, with its name and value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub table: Option<Table>,
    /// Pages that the exemplars of a `line` panel open.
    #[schema(max_items = 5, required = false, nullable)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
}

/// A query of a panel.
#[derive(Default, Serialize, ToSchema)]
#[schema(as = DashboardQuery)]
#[serde(deny_unknown_fields)]
pub struct PanelQuery {
    /// PromQL expression. Variables, `$__range`, `$__interval` and `$__rate_interval` are substituted.
    #[schema(max_length = 8_000)]
    pub expr: String,
    /// Legend template for the series, such as `{{name}}`.
    #[schema(max_length = 200, required = false, nullable)]
    pub legend: String,
    /// Name by which overrides and table columns refer to the query. Default: `A` for the first, `B` for the second.
    #[schema(max_length = 40)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Evaluates the query only at the end of the time range.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instant: Option<bool>,
    /// Lower limit of the step and of `$__interval`: a duration such as `1m`, or a variable such as `$step`.
    #[schema(max_length = 100)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_step: Option<String>,
    /// Marks the query's exemplars in a `line` panel.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exemplars: Option<bool>,
}

fn kinds() -> utoipa::openapi::Object {
    one_of("Panel kind", KINDS.into_iter())
}

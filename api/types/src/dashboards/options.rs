//! The options of a panel that do not depend on the series.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The number of columns of the grid on which a [`Position`] lies.
pub const GRID_COLUMNS: u64 = 24;

/// Place on a grid of 24 columns, whose rows are 30 pixels high and 8 apart. A phone shows one column, by `y` and `x`.
///
/// Within its `row`, a panel moves up until it touches another, so `y` only orders the panels. Copies of a repeated panel
/// have its size: they continue to its right, then below it, and push later panels down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = DashboardPosition)]
#[serde(deny_unknown_fields)]
pub struct Position {
    /// First column, from 0.
    #[schema(maximum = 23)]
    pub x: u64,
    /// First row, from 0.
    #[schema(maximum = 100_000)]
    pub y: u64,
    /// Width in columns; `x + w` is at most 24.
    #[schema(minimum = 1, maximum = 24)]
    pub w: u64,
    /// Height in rows.
    #[schema(minimum = 1, maximum = 100)]
    pub h: u64,
}

/// Reduces a series to one number, ignoring gaps. `range` is `max` minus `min`, and `diff` is `last` minus `first`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = DashboardReducer)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "a doc comment would be published in the API schemas")]
pub enum Reducer {
    Last,
    First,
    Min,
    Max,
    Mean,
    Sum,
    Count,
    Range,
    Diff,
}

/// The legend of a `line` panel.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = DashboardLegend)]
#[serde(deny_unknown_fields)]
pub struct Legend {
    /// Default: `bottom`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// Columns of values beside each name.
    #[schema(max_items = 9, required = false, nullable)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Reducer>,
}

/// Place of a legend.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = DashboardPlacement)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "a doc comment would be published in the API schemas")]
pub enum Placement {
    Bottom,
    Right,
    Hidden,
}

/// The options of a `stat` panel.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = DashboardStat)]
#[serde(deny_unknown_fields)]
pub struct Stat {
    /// Default: the value, with the name if there are several series.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub show: Option<Show>,
    /// Colours the background instead of the text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub background: Option<bool>,
    /// Draws the series behind the value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sparkline: Option<bool>,
}

/// The text of a stat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = DashboardShow)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "a doc comment would be published in the API schemas")]
pub enum Show {
    Value,
    Name,
    ValueAndName,
    None,
}

/// Gives a `table` panel one column for each label except `__name__`, in alphabetical order, then one for each query.
///
/// A query's column is named by its `legend` if that has no `{{label}}`; otherwise it is `Value`, or `Value #ID` if there
/// are several queries. Overrides hide, rename and format columns. The panel's unit and style apply to queries' columns only.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = DashboardTable)]
#[serde(deny_unknown_fields)]
pub struct Table {
    /// Series of different queries share a row if these labels are equal. A series without a partner has its own row.
    /// Default: the labels that all queries with data return.
    #[schema(max_items = 100, required = false, nullable)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub join: Vec<String>,
    /// The columns that come first, by their original or new names.
    #[schema(max_items = 100, required = false, nullable)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub order: Vec<String>,
    /// The column to sort by at first, by its original or new name.
    #[schema(max_length = 200)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sort: Option<String>,
    /// Sorts from the highest value to the lowest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub descending: Option<bool>,
}

/// A page that an exemplar opens, such as its trace.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = DashboardLink)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// Text of the link.
    #[schema(max_length = 200)]
    pub name: String,
    /// HTTP(S) URL. `${NAME}` is a label of the exemplar or its series, such as `${trace_id}`. An exemplar without that
    /// label does not get the link.
    #[schema(max_length = 2_000, pattern = "^https?://")]
    pub url: String,
}

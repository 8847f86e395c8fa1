//! The appearance of a panel's series. One type holds the panel's defaults and each of its overrides.

use serde::{Deserialize, Serialize};
use utoipa::{
    ToSchema,
    openapi::schema::{Object, ObjectBuilder, SchemaType, Type},
};

/// The colours that have a name. Each has a shade for the light theme and one for the dark theme.
pub const COLORS: [&str; 8] =
    ["green", "yellow", "orange", "red", "blue", "purple", "gray", "text"];

/// Appearance of a series or a table column. A key that is absent keeps its earlier value.
///
/// A colour is `#rgb`, `#rrggbb`, `#rrggbbaa`, or one of `green`, `yellow`, `orange`, `red`, `blue`, `purple`, `gray`
/// and `text`.
#[derive(Debug, Default, Clone, PartialEq, Serialize, ToSchema)]
#[schema(as = DashboardStyle)]
#[serde(deny_unknown_fields)]
pub struct Style {
    /// Replaces the name of the series or column. `{{label}}` and variables are substituted.
    #[schema(max_length = 200)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Omits the series or column. It is not stacked either.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hidden: Option<bool>,
    /// Draws the series, but omits it from the legend.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hide_in_legend: Option<bool>,
    /// Replaces the panel's `unit`.
    #[schema(max_length = 40)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unit: Option<String>,
    /// Digits after the decimal point. Default: three significant digits.
    #[schema(maximum = 10)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decimals: Option<u64>,
    /// Lower end of the axis or gauge. Default: 0, or the lowest value if that is negative.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min: Option<f64>,
    /// Upper end of the axis or gauge. Default: 100 % in a gauge of percentages, otherwise the highest value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max: Option<f64>,
    /// Fixed colour. It takes precedence over `thresholds`. Default in a chart: the next colour of the palette.
    #[schema(
        pattern = "^(#([0-9A-Fa-f]{3}|[0-9A-Fa-f]{6}|[0-9A-Fa-f]{8})|green|yellow|orange|red|blue|purple|gray|text)$"
    )]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub color: Option<String>,
    /// Colours by value, for stats, gauges and table cells. A `line` panel draws each as a horizontal line.
    #[schema(max_items = 20)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub thresholds: Option<Vec<Threshold>>,
    /// Texts and colours that replace values. The first match applies; its colour takes precedence over all others.
    #[schema(max_items = 100)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mappings: Option<Vec<Mapping>>,
    /// Text for a missing value, and for a panel without data.
    #[schema(max_length = 200)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub no_value: Option<String>,
    /// Shape of the series in a `line` panel. Default: `line`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draw: Option<Draw>,
    /// Opacity of the area under a line, or of a bar, in percent. Default: 0 for lines, 80 for bars.
    #[schema(maximum = 100)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fill: Option<u64>,
    /// Width of the line in pixels; 0 draws none.
    #[schema(maximum = 10)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line_width: Option<u64>,
    /// Draws a dashed line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dashed: Option<bool>,
    /// Draws the line across missing samples. Default: the line has a gap there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connect_gaps: Option<bool>,
    /// Stacks the series on the earlier ones with the same `stack`, `stack_group`, axis and sign. Default: `none`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stack: Option<Stack>,
    /// Name of the stack. Default: the empty name.
    #[schema(max_length = 40)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stack_group: Option<String>,
    /// Mirrors the series below the axis. The legend and the tooltip show its real values.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub negative: Option<bool>,
    /// Side of the axis. Series share an axis if their side and unit are equal; the first of them sets its `min`,
    /// `max`, `log` and `axis_label`. Default: `left`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub axis: Option<Axis>,
    /// Caption of the axis.
    #[schema(max_length = 200)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub axis_label: Option<String>,
    /// Makes the axis logarithmic. Values of 0 or less are not drawn.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<bool>,
}

impl Style {
    /// Returns true if no key is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A style for the series or columns that match all of `name`, `regex` and `query`. Without these, all match.
#[derive(Debug, Default, Clone, PartialEq, Serialize, ToSchema)]
#[schema(as = DashboardOverride)]
#[serde(deny_unknown_fields)]
pub struct Override {
    /// The exact name: either the original one, or the one that earlier styles have set.
    #[schema(max_length = 200)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// JavaScript regular expression, without slashes, to find anywhere in the name that earlier styles have set.
    /// A leading `(?i)` ignores case.
    #[schema(max_length = 1_000)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub regex: Option<String>,
    /// The `id` of a query.
    #[schema(max_length = 40)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    /// The keys to replace.
    pub style: Style,
}

/// The colour of values from `value` up to the next threshold.
#[derive(Debug, Default, Clone, PartialEq, Serialize, ToSchema)]
#[schema(as = DashboardThreshold)]
#[serde(deny_unknown_fields)]
pub struct Threshold {
    /// Lowest value with this colour, in the unit of the query. Default: no lower limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<f64>,
    /// The colour.
    #[schema(
        pattern = "^(#([0-9A-Fa-f]{3}|[0-9A-Fa-f]{6}|[0-9A-Fa-f]{8})|green|yellow|orange|red|blue|purple|gray|text)$"
    )]
    pub color: String,
}

/// A text or colour for the numbers from `from` to `to`, inclusive, or for one `value`.
#[derive(Debug, Default, Clone, PartialEq, Serialize, ToSchema)]
#[schema(as = DashboardMapping)]
#[serde(deny_unknown_fields)]
pub struct Mapping {
    /// One number, such as `1`, or the text of a label in a table. It excludes `from` and `to`.
    #[schema(schema_with = mapping_value)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Lowest number. Default: no lower limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<f64>,
    /// Highest number. Default: no upper limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<f64>,
    /// Text to show. Default: the formatted value.
    #[schema(max_length = 200)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Colour to show it in.
    #[schema(
        pattern = "^(#([0-9A-Fa-f]{3}|[0-9A-Fa-f]{6}|[0-9A-Fa-f]{8})|green|yellow|orange|red|blue|purple|gray|text)$"
    )]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub color: Option<String>,
}

/// Shape of a series. `steps` holds each value until the next one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = DashboardDraw)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "a doc comment would be published in the API schemas")]
pub enum Draw {
    Line,
    Steps,
    Bars,
    Points,
}

/// Stacking. `percent` draws each series as its share of the stack, on an axis from 0 to 100 %.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = DashboardStack)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "a doc comment would be published in the API schemas")]
pub enum Stack {
    None,
    Normal,
    Percent,
}

/// Side of an axis.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = DashboardAxis)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "a doc comment would be published in the API schemas")]
pub enum Axis {
    Left,
    Right,
}

/// The decoder accepts any scalar, because YAML reads an unquoted `1` or `true` as a number or boolean.
fn mapping_value() -> Object {
    let scalars: SchemaType =
        [Type::String, Type::Number, Type::Boolean, Type::Null].into_iter().collect();
    let meaning = "One number, such as `1`, or the text of a label in a table. It excludes `from` and `to`. \
                   A number or boolean is stored and returned as a string.";
    ObjectBuilder::new()
        .schema_type(scalars)
        .max_length(Some(200))
        .description(Some(meaning))
        .build()
}

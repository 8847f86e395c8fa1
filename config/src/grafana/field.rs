//! Converts Grafana's field configuration to a `style`. The panel's defaults and its overrides have the same keys.

use serde_json::{Value, json};

use super::{
    color::{Thresholds, Usage, color},
    mappings::Mappings,
    settings::{Notes, Settings, remove_nulls, text},
};

/// Decoration of a chart. Soft limits only add empty space.
const COSMETIC_IN_CHARTS: &[&str] = &[
    "axisBorderShow",
    "axisCenteredZero",
    "axisColorMode",
    "axisGridShow",
    "axisSoftMax",
    "axisSoftMin",
    "axisWidth",
    "barAlignment",
    "barMaxWidth",
    "barWidthFactor",
    "gradientMode",
    "hideFrom.tooltip",
    "lineStyle.dash",
    "pointSize",
    "scaleDistribution.log",
    "showValues",
];

const COSMETIC_IN_TABLES: &[&str] = &[
    "align",
    "cellOptions.applyToRow",
    "cellOptions.mode",
    "cellOptions.valueDisplayMode",
    "cellOptions.wrapText",
    "filterable",
    "inspect",
    "minWidth",
    "width",
    "wrapHeaderText",
    "wrapText",
];

/// The types of table cell, and whether each shows the colour of its value.
const CELLS: [(&str, bool); 9] = [
    ("auto", false),
    ("color-text", true),
    ("color-background", true),
    ("color-background-solid", true),
    ("gauge", true),
    ("basic", true),
    ("gradient-gauge", true),
    ("lcd-gauge", true),
    ("json-view", false),
];

const THRESHOLD_STYLES: [(&str, bool); 6] = [
    ("off", false),
    ("line", true),
    ("dashed", true),
    ("area", true),
    ("line+area", true),
    ("dashed+area", true),
];

/// The kinds of panel that run queries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Line,
    Heatmap,
    Stat,
    Gauge,
    BarGauge,
    Table,
}

/// The source of a field's colour.
enum Coloring {
    Fixed(String),
    Thresholds,
    Palette,
}

/// The settings of a field. Those on colours depend on the panel's defaults, so [`Self::style`] resolves them.
#[derive(Default)]
pub(super) struct Field {
    /// The keys of the style that need no further context.
    plain: Value,
    min: Option<f64>,
    max: Option<f64>,
    coloring: Option<Coloring>,
    pub(super) thresholds: Option<Thresholds>,
    /// Grafana saves thresholds with every panel, but a chart or a table shows them only on request.
    pub(super) is_colored: Option<bool>,
}

impl Field {
    pub(super) fn read(mut field: Settings, kind: Kind, notes: &mut Notes) -> Self {
        let usage = if kind == Kind::Line { Usage::Series } else { Usage::Text };
        let mut custom = field.section("custom");
        let (mut plain, is_colored) = match kind {
            Kind::Line => {
                (line_style(&mut custom), custom.choice("thresholdsStyle.mode", &THRESHOLD_STYLES))
            }
            Kind::Table => table_style(&mut custom),
            _ => (json!({}), None),
        };
        // The other kinds have no such settings, but retain those of the panel's earlier type.
        if matches!(kind, Kind::Line | Kind::Table) {
            custom.finish(notes);
        }

        let mappings = Mappings::read(&mut field, notes);
        plain["no_value"] = mappings.no_value.or(field.text("noValue", 200)).into();
        plain["mappings"] = Some(mappings.converted).filter(|all| !all.is_empty()).into();
        plain["name"] = field.read("displayName", display_name).into();
        plain["unit"] = field.read("unit", unit).into();
        plain["decimals"] = field.integer("decimals", 10).into();
        let mut min = field.number("min");
        let mut max = field.number("max");
        if min.zip(max).is_some_and(|(min, max)| min >= max) {
            notes.add(
                "The limits min and max were not converted, because max is not the greater one.",
            );
            min = None;
            max = None;
        }
        let coloring = coloring(&mut field, kind, usage);
        let thresholds = Thresholds::read(&mut field, usage, notes);
        field.ignore(&["description", "filterable", "color.seriesBy"]);
        field.ignore_if("unitScale", true);
        field.finish(notes);
        Self { plain, min, max, coloring, thresholds, is_colored }
    }

    /// Returns the style of an override, or with an empty `defaults` that of the panel.
    pub(super) fn style(&self, defaults: &Self, kind: Kind, notes: &mut Notes) -> Value {
        let mut style = self.plain.clone();
        style["min"] = self.min.into();
        style["max"] = self.max.into();

        let is_chart = kind == Kind::Line;
        let is_colored = self.is_colored.or(defaults.is_colored) == Some(true);
        let changes_colors = self.is_colored.is_some() || (self.coloring.is_some() && !is_chart);
        let coloring =
            self.coloring.as_ref().or(defaults.coloring.as_ref().filter(|_| changes_colors));
        if is_chart || is_colored {
            match (coloring, &defaults.coloring) {
                (Some(Coloring::Fixed(fixed)), _) => style["color"] = fixed.as_str().into(),
                (Some(_), Some(Coloring::Fixed(_))) => {
                    notes.add("An override cannot remove the panel's fixed colour.");
                }
                _ => {}
            }
        }

        let thresholds = self.thresholds.as_ref().or(defaults.thresholds.as_ref());
        let moves_limits =
            self.min.or(self.max).is_some() && thresholds.is_some_and(|all| all.is_relative);
        if changes_colors || moves_limits || self.thresholds.is_some() {
            let is_by_value = is_chart || !matches!(coloring, Some(Coloring::Palette));
            let range = self.min.or(defaults.min).zip(self.max.or(defaults.max));
            match thresholds.filter(|_| is_colored && is_by_value) {
                Some(shown) => style["thresholds"] = shown.resolve(range, notes).into(),
                None if defaults.is_colored == Some(true) => style["thresholds"] = json!([]),
                None => {}
            }
        }
        remove_nulls(&mut style);
        style
    }
}

/// Colour schemes, and series that change their colour by value, remain for a note.
fn coloring(field: &mut Settings, kind: Kind, usage: Usage) -> Option<Coloring> {
    let fixed = color(field.peek("color.fixedColor"), usage);
    let coloring = field.read("color.mode", |mode| match mode.as_str()? {
        "fixed" | "shades" => fixed.map(Coloring::Fixed),
        "thresholds" if kind != Kind::Line => Some(Coloring::Thresholds),
        other => other.starts_with("palette-").then_some(Coloring::Palette),
    });
    field.ignore(&["color.fixedColor"]);
    // Without this, thresholds that a scheme has replaced would colour the values.
    coloring.or_else(|| field.peek("color.mode").is_string().then_some(Coloring::Palette))
}

fn line_style(custom: &mut Settings) -> Value {
    let shape =
        custom.choice("drawStyle", &[("line", "line"), ("bars", "bars"), ("points", "points")]);
    let curves = [("linear", false), ("smooth", false), ("stepAfter", true)];
    let has_steps = custom.choice("lineInterpolation", &curves) == Some(true);
    let line_width = custom.integer("lineWidth", 10);
    let fill = custom.integer("fillOpacity", 100);
    let has_only_points =
        custom.take("showPoints") == "always" && line_width == Some(0) && fill.unwrap_or(0) == 0;
    let draw = match shape {
        None | Some("line") if has_only_points => Some("points"),
        None | Some("line") if has_steps => Some("steps"),
        other => other,
    };

    let stacks = [("none", "none"), ("normal", "normal"), ("percent", "percent")];
    let stack = custom.choice("stacking.mode", &stacks);
    // Migrated dashboards have the group `false`, which is a stack of its own.
    let group = match custom.take("stacking.group") {
        Value::Bool(name) => name.to_string(),
        name => text(&name, 40).unwrap_or_else(|| "A".to_owned()),
    };
    let sides =
        [("auto", None), ("hidden", None), ("left", Some("left")), ("right", Some("right"))];
    custom.ignore(COSMETIC_IN_CHARTS);
    json!({
        "draw": draw,
        "fill": fill,
        "line_width": line_width,
        "dashed": custom.choice("lineStyle.fill", &[("solid", false), ("dash", true), ("dot", true)]),
        "connect_gaps": custom.flag("spanNulls"),
        "stack": stack,
        "stack_group": stack.filter(|stack| *stack != "none").map(|_| group),
        "negative": custom.choice("transform", &[("negative-Y", true)]),
        "axis": custom.choice("axisPlacement", &sides).flatten(),
        "axis_label": custom.text("axisLabel", 200),
        "log": custom.choice("scaleDistribution.type", &[("linear", false), ("log", true)]),
        "hidden": custom.flag("hideFrom.viz"),
        "hide_in_legend": custom.flag("hideFrom.legend"),
    })
}

/// Returns the style, and whether the cells are coloured.
fn table_style(custom: &mut Settings) -> (Value, Option<bool>) {
    let is_colored =
        custom.choice("cellOptions.type", &CELLS).or(custom.choice("displayMode", &CELLS));
    let is_hidden = custom.flag("hidden").or(custom.flag("hideFrom.viz"));
    custom.ignore(COSMETIC_IN_TABLES);
    (json!({"hidden": is_hidden}), is_colored)
}

/// Units have the same names here, and an unknown one is written after the number. Dates have only one format.
fn unit(value: &Value) -> Option<String> {
    let name = text(value, 40)?;
    Some(if name.starts_with("time:") { "dateTimeAsIso".to_owned() } else { name })
}

/// Rewrites `${__field.labels.NAME}` as `{{NAME}}`. Grafana's other macros have no equivalent.
fn display_name(value: &Value) -> Option<String> {
    let written = text(value, 200)?;
    let mut parts = written.split("${__field.labels.");
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let (label, rest) = part.split_once('}')?;
        name += &format!("{{{{{label}}}}}{rest}");
    }
    (!name.contains("${__") && !name.contains("$__")).then_some(name)
}

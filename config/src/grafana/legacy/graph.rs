//! Rewrites a `graph` as a time series.

use serde_json::{Value, json};

use super::{
    singlestat::calculation,
    styles::{field_override, prepend_overrides},
};
use crate::grafana::settings::{Notes, Settings};

/// Decoration that the panel and each of its series can have.
const COSMETIC_IN_SERIES: &[&str] =
    &["dashLength", "fillGradient", "hideTooltip", "pointradius", "spaceLength", "zindex"];

const COSMETIC: &[&str] = &[
    "grid.threshold1Color",
    "grid.threshold2Color",
    "legend.alignAsTable",
    "legend.hideEmpty",
    "legend.hideZero",
    "legend.sideWidth",
    "legend.sort",
    "legend.sortDesc",
    "options.alertThreshold",
    "paceLength",
    "renderer",
    "tooltip",
    "x-axis",
    "xaxis.show",
    "y-axis",
    "yaxis",
];

/// Properties of a field, by their id.
type Properties = Vec<(&'static str, Value)>;

pub(super) fn upgrade(panel: &mut Settings, notes: &mut Notes) {
    panel.set("type", "timeseries");
    // The old panel ignores these defaults.
    for key in ["color", "custom", "thresholds"] {
        panel.take(&format!("fieldConfig.defaults.{key}"));
    }
    let mut axes = panel.list("yaxes").into_iter();
    let left = axis(axes.next().unwrap_or_default(), notes);
    let right = axis(axes.next().unwrap_or_default(), notes);
    let is_percentage = panel.is_on("percentage");
    let mut defaults: Properties = vec![("custom.fillOpacity", 10.into())];
    defaults.extend(left.iter().cloned());
    defaults.extend(series(panel, is_percentage));
    for (id, value) in defaults {
        panel.set(&format!("fieldConfig.defaults.{id}"), value);
    }
    panel.rename("decimals", "fieldConfig.defaults.decimals");

    let mut overrides = Vec::new();
    for (name, color) in panel.entries("aliasColors") {
        overrides.push(field_override(&name, vec![("color", fixed(&color))]));
    }
    for one in panel.list("seriesOverrides") {
        let mut one = Settings::at("seriesOverrides", one);
        let Some(alias) = one.text("alias", usize::MAX) else { continue };
        let mut properties = series(&mut one, is_percentage);
        if one.take("yaxis") == 2 {
            properties.push(("custom.axisPlacement", "right".into()));
            properties.extend(right.iter().cloned());
            let has = |axis: &Properties, id: &str| {
                axis.iter().any(|(key, value)| *key == id && !value.is_null())
            };
            if has(&left, "max") && !has(&right, "max") {
                notes.add("The right axis has the maximum of the left one.");
            }
        }
        properties.push(("color", fixed(&one.take("color"))));
        properties.push(("custom.transform", one.take("transform")));
        properties
            .push(("custom.hideFrom.legend", one.flag("legend").map(|is_shown| !is_shown).into()));
        one.finish(notes);
        overrides.push(field_override(&alias, properties));
    }
    prepend_overrides(panel, overrides);
    legend(panel);
    thresholds(panel, notes);
    panel.ignore_if("xaxis.mode", "time");
    panel.ignore(COSMETIC);
}

fn fixed(color: &Value) -> Value {
    if color.is_null() { Value::Null } else { json!({"mode": "fixed", "fixedColor": color}) }
}

fn axis(axis: Value, notes: &mut Notes) -> Properties {
    let mut axis = Settings::at("yaxes", axis);
    let scale = axis.number("logBase").map(|base| if base > 1.0 { "log" } else { "linear" });
    let properties = vec![
        ("unit", axis.text("format", 40).into()),
        ("min", axis.number("min").into()),
        ("max", axis.number("max").into()),
        ("custom.axisLabel", axis.text("label", 200).into()),
        ("custom.scaleDistribution.type", scale.into()),
    ];
    axis.ignore(&["show", "decimals"]);
    axis.finish(notes);
    properties
}

/// Reads the settings that the panel and each of its series can have.
fn series(series: &mut Settings, is_percentage: bool) -> Properties {
    let has_bars = series.is_on("bars");
    let has_points = series.is_on("points");
    let draw = match series.flag("lines") {
        _ if has_bars => Some("bars"),
        Some(false) if has_points => Some("points"),
        Some(true) => Some("line"),
        _ => None,
    };
    let fill = series.integer("fill", 10).map(|tenths| tenths * 10);
    let mode = if is_percentage { "percent" } else { "normal" };
    let stacking = match series.take("stack") {
        Value::Bool(false) => json!({"mode": "none"}),
        Value::Bool(true) => json!({"mode": mode, "group": "default"}),
        Value::String(group) => json!({"mode": mode, "group": group}),
        _ => Value::Null,
    };
    let line = series.flag("dashes").map(|is_dashed| if is_dashed { "dash" } else { "solid" });
    let connects_gaps = series.choice("nullPointMode", &[("null", false), ("connected", true)]);
    series.ignore(COSMETIC_IN_SERIES);
    vec![
        ("custom.drawStyle", draw.into()),
        ("custom.fillOpacity", if has_bars { 100.into() } else { fill.into() }),
        ("custom.lineWidth", series.take("linewidth")),
        ("custom.lineStyle.fill", line.into()),
        ("custom.lineInterpolation", series.is_on("steppedLine").then_some("stepAfter").into()),
        ("custom.spanNulls", connects_gaps.into()),
        ("custom.stacking", stacking),
    ]
}

fn legend(panel: &mut Settings) {
    let has_values = panel.is_on("legend.values");
    let mut calculations = Vec::new();
    for name in ["min", "max", "avg", "current", "total"] {
        if panel.is_on(&format!("legend.{name}")) && has_values {
            calculations.push(calculation(name));
        }
    }
    panel.set("options.legend.calcs", calculations);
    panel.rename("legend.show", "options.legend.showLegend");
    let side = panel.is_on("legend.rightSide").then_some("right");
    panel.set("options.legend.placement", side);
}

fn thresholds(panel: &mut Settings, notes: &mut Notes) {
    let mut limits = Vec::new();
    for threshold in panel.list("thresholds") {
        let mut threshold = Settings::at("thresholds", threshold);
        let Some(value) = threshold.number("value") else { continue };
        let named = threshold
            .choice("colorMode", &[("critical", "red"), ("warning", "orange"), ("ok", "green")]);
        let custom = threshold.text("lineColor", 40).unwrap_or_else(|| "gray".to_owned());
        limits.push((value, named.map_or(custom, str::to_owned)));
        threshold.ignore_if("colorMode", "custom");
        threshold.ignore_if("yaxis", "left");
        threshold.ignore(&["fill", "fillColor", "line", "op", "visible"]);
        threshold.finish(notes);
    }
    if limits.is_empty() {
        return;
    }
    limits.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut steps = vec![json!({"color": "transparent"})];
    steps.extend(limits.into_iter().map(|(value, color)| json!({"value": value, "color": color})));
    panel.set("fieldConfig.defaults.thresholds.steps", steps);
    panel.set("fieldConfig.defaults.custom.thresholdsStyle.mode", "line");
}

//! Rewrites a table with column `styles`.

use serde_json::{Value, json};

use super::{
    singlestat::calculation,
    styles::{field_override, mappings, prepend_overrides, thresholds},
};
use crate::grafana::settings::{Notes, Settings};

/// Generators build a table from a graph, and leave these settings in it. They have no effect there.
const OF_GRAPHS: &[&str] = &[
    "dashLength",
    "fill",
    "legend",
    "lines",
    "linewidth",
    "nullPointMode",
    "pointradius",
    "renderer",
    "spaceLength",
    "tooltip",
    "xaxis",
    "yaxes",
];

pub(super) fn upgrade(panel: &mut Settings, has_minimum: bool, notes: &mut Notes) {
    panel.set("type", "table");
    let columns = panel.list("columns");
    let mut transformations = panel.list("transformations");
    let transform = panel.take("transform");
    if transform == "timeseries_aggregations" {
        let names = columns.iter().filter_map(|column| column["value"].as_str());
        let reducers: Vec<&str> = names.map(calculation).collect();
        transformations.push(json!({"id": "reduce", "options": {"reducers": reducers}}));
    } else if transform == "table" {
        transformations.push(json!({"id": "merge"}));
    }
    panel.set("transformations", transformations);

    // Only the first style that matches applies to a column, whereas the last override wins.
    let styles = panel.list("styles").into_iter().rev();
    let overrides =
        styles.filter_map(|style| column_style(Settings::at("styles", style), has_minimum, notes));
    prepend_overrides(panel, overrides.collect());
    // The first column is the time.
    panel.ignore_if("sort.col", 0);
    panel.ignore(&["sort.desc", "fontSize", "pageSize", "scroll", "showHeader"]);
    panel.ignore(OF_GRAPHS);
}

fn column_style(mut style: Settings, has_minimum: bool, notes: &mut Notes) -> Option<Value> {
    let pattern = style.text("pattern", usize::MAX).filter(|pattern| pattern != "Time")?;
    let kind =
        style.choice("type", &[("number", "number"), ("string", "string"), ("hidden", "hidden")]);
    let mut properties = vec![("custom.hidden", Value::from(kind == Some("hidden")))];
    if kind == Some("hidden") {
        return Some(field_override(&pattern, properties));
    }
    let texts = mappings(&mut style);
    let unit = style.take("unit");
    let decimals = style.take("decimals");
    if kind == Some("number") {
        properties.extend([("unit", unit), ("decimals", decimals)]);
    } else {
        properties.push(("mappings", texts));
    }
    let steps = thresholds(&mut style, has_minimum);
    if style.text("colorMode", 40).is_some() && !steps.is_null() {
        properties
            .extend([("thresholds", steps), ("custom.cellOptions.type", "color-text".into())]);
    }
    // An alias can refer to the groups of the pattern.
    let alias = style.read("alias", |alias| {
        Some(alias.as_str().filter(|alias| !alias.contains('$'))?.to_owned())
    });
    properties.push(("displayName", alias.into()));
    style.ignore(&["align", "dateFormat", "linkTargetBlank", "linkTooltip", "linkUrl"]);
    style.finish(notes);
    Some(field_override(&pattern, properties))
}

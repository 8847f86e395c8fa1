//! Rewrites a `singlestat` as a stat or a gauge.

use serde_json::json;

use super::styles::{mappings, thresholds};
use crate::grafana::settings::Settings;

const COSMETIC: &[&str] = &[
    "colorPostfix",
    "colorPrefix",
    "gauge",
    "postfixFontSize",
    "prefixFontSize",
    "sparkline",
    "valueFontSize",
];

pub(super) fn upgrade(panel: &mut Settings, has_minimum: bool) {
    // The old panel ignores a field configuration.
    panel.ignore(&["fieldConfig"]);
    panel.rename("format", "fieldConfig.defaults.unit");
    panel.rename("decimals", "fieldConfig.defaults.decimals");
    panel.rename("nullText", "fieldConfig.defaults.noValue");
    panel.rename("tableColumn", "options.reduceOptions.fields");
    let steps = thresholds(panel, has_minimum);
    panel.set("fieldConfig.defaults.thresholds", steps);
    let texts = mappings(panel);
    panel.set("fieldConfig.defaults.mappings", texts);

    let has_background = panel.is_on("colorBackground");
    let has_colored_text = panel.is_on("colorValue");
    let shows_name = *panel.peek("valueName") == "name";
    if shows_name {
        panel.set("valueName", "current");
        panel.set("options.textMode", "name");
    }
    upgrade_calculation(panel, "avg");
    if panel.is_on("gauge.show") {
        panel.set("type", "gauge");
        panel.rename("gauge.minValue", "fieldConfig.defaults.min");
        panel.rename("gauge.maxValue", "fieldConfig.defaults.max");
    } else {
        panel.set("type", "stat");
        let mode = match (has_background, has_colored_text) {
            (true, _) => "background",
            (false, true) => "value",
            (false, false) => "none",
        };
        panel.set("options.colorMode", mode);
        let graph = if panel.is_on("sparkline.show") { "area" } else { "none" };
        panel.set("options.graphMode", graph);
    }
    panel.ignore(COSMETIC);
    panel.ignore_if("nullPointMode", "connected");
    panel.ignore_if("nullPointMode", "null");
}

/// Rewrites `valueName`.
pub(super) fn upgrade_calculation(panel: &mut Settings, default: &str) {
    let name = panel.text("valueName", 40).unwrap_or_else(|| default.to_owned());
    panel.set("options.reduceOptions.calcs", json!([calculation(&name)]));
}

/// Returns today's name of a calculation.
pub(super) fn calculation(name: &str) -> &str {
    match name {
        "avg" => "mean",
        "current" => "last",
        "total" => "sum",
        other => other,
    }
}

//! Rewrites the panels from before Grafana 8 as their successors. A setting without one stays in place, for a note.

mod graph;
mod singlestat;
mod styles;
mod table;

use super::settings::{Notes, Settings};

/// The colours and sizes of an old heatmap's cells, and the settings for calculating buckets.
const COSMETIC_IN_HEATMAPS: &[&str] = &[
    "cards",
    "color",
    "heatmap",
    "hideZeroBuckets",
    "highlightCards",
    "legend",
    "tooltip",
    "tooltipDecimals",
    "xAxis",
    "xBucketNumber",
    "xBucketSize",
    "yAxis.decimals",
    "yAxis.logBase",
    "yAxis.show",
    "yAxis.splitFactor",
    "yBucketBound",
    "yBucketNumber",
    "yBucketSize",
];

/// Before these schema versions, a list of three thresholds starts with a minimum, which is no limit.
const SINGLESTAT_WITHOUT_MINIMUM: u64 = 9;
const TABLE_WITHOUT_MINIMUM: u64 = 10;

pub(super) fn upgrade(panel: &mut Settings, schema_version: u64, notes: &mut Notes) {
    let type_name = panel.peek("type").as_str().unwrap_or_default().to_owned();
    match type_name.as_str() {
        "graph" => graph::upgrade(panel, notes),
        "singlestat" | "grafana-singlestat-panel" => {
            singlestat::upgrade(panel, schema_version < SINGLESTAT_WITHOUT_MINIMUM);
        }
        "table" | "table-old" if panel.peek("styles").is_array() => {
            table::upgrade(panel, schema_version < TABLE_WITHOUT_MINIMUM, notes);
        }
        "heatmap" => upgrade_heatmap(panel),
        "grafana-piechart-panel" => {
            panel.rename("format", "fieldConfig.defaults.unit");
            singlestat::upgrade_calculation(panel, "current");
        }
        _ => {}
    }
}

/// A migrated heatmap has both forms, of which the newer one counts.
fn upgrade_heatmap(panel: &mut Settings) {
    let calculates = panel.take("dataFormat") == "timeseries";
    if panel.peek("options.yAxis").is_object() {
        panel.ignore(&["yAxis", "reverseYBuckets"]);
    } else {
        panel.rename("yAxis.format", "options.yAxis.unit");
        panel.set("options.calculate", calculates.then_some(true));
    }
    panel.ignore(COSMETIC_IN_HEATMAPS);
}

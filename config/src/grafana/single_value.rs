//! The options of stats, gauges and bar gauges, which reduce each series to one value.

use serde_json::{Value, json};

use super::{
    queries::{Format, Query},
    settings::{Notes, Settings, translate},
};

/// Grafana's calculations. Prometheus returns no nulls, so `last` and `lastNotNull` are the same.
pub(super) const REDUCERS: [(&str, &str); 11] = [
    ("lastNotNull", "last"),
    ("last", "last"),
    ("firstNotNull", "first"),
    ("first", "first"),
    ("min", "min"),
    ("max", "max"),
    ("mean", "mean"),
    ("sum", "sum"),
    ("count", "count"),
    ("range", "range"),
    ("diff", "diff"),
];

/// Sizes, shapes and alignment.
const COSMETIC: &[&str] = &[
    "barShape",
    "barWidthFactor",
    "displayMode",
    "effects",
    "endpointMarker",
    "justifyMode",
    "legend",
    "maxVizHeight",
    "minVizHeight",
    "minVizWidth",
    "namePlacement",
    "orientation",
    "percentChangeColorMode",
    "segmentCount",
    "segmentSpacing",
    "shape",
    "showThresholdLabels",
    "showThresholdMarkers",
    "showUnfilled",
    "sizing",
    "sparkline",
    "text",
    "valueMode",
    "wideLayout",
];

const TEXTS: [(&str, Option<&str>); 5] = [
    ("auto", None),
    ("value", Some("value")),
    ("name", Some("name")),
    ("value_and_name", Some("value_and_name")),
    ("none", Some("none")),
];

/// Returns the panel's `reduce`.
pub(super) fn reducer(
    options: &mut Settings,
    queries: &[Query],
    notes: &mut Notes,
) -> Option<&'static str> {
    options.ignore(COSMETIC);
    options.ignore_if("textMode", "auto");
    for value_column in ["Value", "/^Value$/"] {
        options.ignore_if("reduceOptions.fields", value_column);
    }
    let are_instant = queries.iter().all(|query| query.is_instant);
    if options.is_on("reduceOptions.values") {
        if !are_instant {
            notes.add("Grafana shows every sample, but here each series has one value.");
        }
        options.ignore(&["reduceOptions.calcs"]);
        return None;
    }
    options.ignore(&["reduceOptions.limit"]);

    let calculation = options.list("reduceOptions.calcs").into_iter().next();
    let calculation = calculation.unwrap_or_else(|| "last".into());
    let Some(reducer) = translate(&calculation, &REDUCERS) else {
        notes.add(format!(
            "The calculation {calculation} is not supported, so the last value is shown."
        ));
        return None;
    };
    if reducer != "last" && queries.iter().any(|query| query.format == Format::Table) {
        notes.add(format!(
            "Grafana calculates {calculation} over all series, but here each has its own value."
        ));
    }
    (reducer != "last" || !are_instant).then_some(reducer)
}

/// Returns the panel's `stat`. `has_label_columns` is true if Grafana has a field for each label.
pub(super) fn stat(
    options: &mut Settings,
    queries: &mut [Query],
    has_label_columns: bool,
) -> Value {
    let mut show = options.choice("textMode", &TEXTS).flatten();
    if has_label_columns && let Some(label) = options.read("reduceOptions.fields", selected_label) {
        for query in queries.iter_mut() {
            query.legend = Some(format!("{{{{{label}}}}}"));
        }
        show = Some("name");
    }
    let backgrounds =
        [("none", false), ("value", false), ("background", true), ("background_solid", true)];
    let graphs = [("none", false), ("area", true), ("line", true)];
    let has_history = queries.iter().any(|query| !query.is_instant);
    json!({
        "show": show,
        "background": options.choice("colorMode", &backgrounds),
        "sparkline": options.choice("graphMode", &graphs).unwrap_or(true) && has_history,
    })
}

/// Reads `version` or `/^version$/`, with which a stat shows the text of a label.
fn selected_label(fields: &Value) -> Option<String> {
    let written = fields.as_str()?;
    let name =
        written.strip_prefix("/^").and_then(|rest| rest.strip_suffix("$/")).unwrap_or(written);
    let is_label = (1..=100).contains(&name.len())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    (is_label && name != "Value" && name != "Time").then(|| name.to_owned())
}

//! The queries of a panel.

use model::Millis;
use serde_json::{Value, json};

use super::{
    settings::{Notes, Settings, text},
    sources::Sources,
    variables::Variables,
};

const MAX_QUERIES: usize = 20;
const MAX_EXPR: usize = 8_000;

/// The state of the query editor, and hints on the resolution, which follows the width of the panel anyway.
const COSMETIC: &[&str] = &[
    "calculatedInterval",
    "datasourceErrors",
    "disableTextWrap",
    "editorMode",
    "errors",
    "fullMetaSearch",
    "includeNullMetadata",
    "intervalFactor",
    "key",
    "metric",
    "prometheusLink",
    "queryType",
    "step",
    "useBackend",
];

/// The shape in which Grafana passes a result to the panel.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Series,
    Table,
    Heatmap,
}

const FORMATS: [(&str, Format); 3] =
    [("time_series", Format::Series), ("table", Format::Table), ("heatmap", Format::Heatmap)];

/// A PromQL query that the panel shows.
pub(super) struct Query {
    expr: String,
    id: Option<String>,
    min_step: Option<String>,
    has_exemplars: bool,
    pub(super) legend: Option<String>,
    pub(super) is_instant: bool,
    pub(super) format: Format,
}

impl Query {
    /// Returns true if the query's window is its step, so that the sum of its samples does not depend on the step.
    pub(super) fn follows_step(&self) -> bool {
        self.expr.contains("__interval")
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "expr": self.expr,
            "legend": self.legend,
            "id": self.id,
            "instant": self.is_instant.then_some(true),
            "min_step": self.min_step,
            "exemplars": self.has_exemplars.then_some(true),
        })
    }
}

/// Reads the visible queries, and reports those that are not PromQL.
pub(super) fn read(
    panel: &mut Settings,
    sources: &Sources,
    variables: &Variables,
    notes: &mut Notes,
) -> Vec<Query> {
    let panel_source = panel.take("datasource");
    let panel_step = panel.read("interval", min_step).flatten();
    let mut targets = panel.list("targets");
    targets.retain(|target| target["hide"] != true);
    if targets.len() > MAX_QUERIES {
        notes.add(format!("Only the first {MAX_QUERIES} queries were imported."));
        targets.truncate(MAX_QUERIES);
    }
    let is_mixed = panel_source == "-- Mixed --" || panel_source["uid"] == "-- Mixed --";
    if is_mixed && targets.iter().any(|target| target["datasource"] != targets[0]["datasource"]) {
        notes.add(
            "The queries have different data sources in Grafana, but here they all read the same.",
        );
    }

    let mut queries = Vec::new();
    for target in targets {
        let id = text(&target["refId"], 40);
        let name = id.as_deref().map_or_else(|| "A query".to_owned(), |id| format!("Query {id}"));
        let plugin = sources.foreign(&target["datasource"]).or(sources.foreign(&panel_source));
        if let Some(plugin) = plugin {
            notes.add(format!("{name} was not imported: it is for {plugin}, not for Prometheus."));
            continue;
        }
        let mut target = Settings::at("targets", target);
        let Some(expr) = target.text("expr", MAX_EXPR) else {
            if *target.peek("expr") != "" {
                notes.add(format!(
                    "{name} was not imported: expected PromQL of at most {MAX_EXPR} characters."
                ));
            }
            continue;
        };
        let has_range = target.is_on("range");
        let query = Query {
            expr,
            id,
            min_step: target.read("interval", min_step).flatten().or_else(|| panel_step.clone()),
            has_exemplars: target.is_on("exemplar"),
            legend: target.text("legendFormat", 200).filter(|legend| legend != "__auto"),
            is_instant: target.is_on("instant") && !has_range,
            format: target.choice("format", &FORMATS).unwrap_or(Format::Series),
        };
        variables.check(&query.expr, notes);
        query.legend.iter().chain(&query.min_step).for_each(|text| variables.check(text, notes));
        target.ignore(&["refId", "datasource"]);
        target.ignore(COSMETIC);
        target.finish(notes);
        queries.push(query);
    }
    if variables.has_filters && !queries.is_empty() {
        notes.add("The dashboard's ad hoc filters and groupings are not applied to the queries.");
    }
    queries
}

/// Returns `Some(None)` for a limit that has no effect.
fn min_step(value: &Value) -> Option<Option<String>> {
    // Old dashboards write `>1m`.
    let step = text(value, 100)?.trim_start_matches('>').trim().to_owned();
    let name = step.trim_matches(['$', '{', '}']);
    if name == "__interval" {
        return Some(None);
    }
    let is_variable = step.starts_with('$') && !name.starts_with("__");
    (is_variable || step.parse::<Millis>().is_ok()).then_some(Some(step))
}

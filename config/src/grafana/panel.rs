//! Converts one panel of the classic model. One that cannot be shown keeps its place, as a text.

use serde_json::{Value, json};

use super::{
    field::{Field, Kind},
    inputs::Library,
    layout, legacy, overrides,
    queries::{self, Format, Query},
    settings::{Notes, Settings, shorten, translate},
    single_value::{self, REDUCERS},
    sources::Sources,
    table::{Table, note_transformation},
    variables::Variables,
};

const MAX_TEXT: usize = 8_000;
const MAX_OVERRIDES: usize = 100;
/// With fewer points than this, the steps of a panel are part of its meaning, as in one bar for each day.
const FINE_RESOLUTION: u64 = 100;

/// Lists are absent, because they read the same as plain text.
const INLINE_MARKUP: [&str; 9] = ["</", "/>", "<img", "<br", "&nbsp;", "](", "**", "~~", "`"];

const KINDS: [(&str, Kind); 6] = [
    ("timeseries", Kind::Line),
    ("heatmap", Kind::Heatmap),
    ("stat", Kind::Stat),
    ("gauge", Kind::Gauge),
    ("bargauge", Kind::BarGauge),
    ("table", Kind::Table),
];

/// The types of panel whose data another kind can show.
const SUBSTITUTES: [(&str, Kind); 6] = [
    ("piechart", Kind::BarGauge),
    ("grafana-piechart-panel", Kind::BarGauge),
    ("barchart", Kind::BarGauge),
    ("state-timeline", Kind::Line),
    ("status-history", Kind::Line),
    ("histogram", Kind::Line),
];

const COSMETIC: &[&str] = &[
    "cacheTimeout",
    "editable",
    "error",
    "hideTimeOverride",
    "id",
    "isNew",
    "pluginVersion",
    "queryCachingTTL",
    "transparent",
];

/// The colours and sizes of a heatmap's cells, and the format of its counts.
const COSMETIC_IN_HEATMAPS: &[&str] = &[
    "calculation",
    "cellGap",
    "cellRadius",
    "cellValues",
    "color",
    "exemplars",
    "legend",
    "rowsFrame",
    "selectionMode",
    "showValue",
    "tooltip",
    "yAxis.axisLabel",
    "yAxis.axisPlacement",
    "yAxis.axisWidth",
    "yAxis.decimals",
];

/// The parts of the dashboard that panels refer to.
pub(super) struct Shared<'a> {
    pub(super) sources: &'a Sources,
    pub(super) variables: &'a Variables,
    pub(super) library: &'a Library,
    /// As in Grafana, a dashboard without one has the version 0.
    pub(super) schema_version: u64,
}

pub(super) fn convert(panel: Value, shared: &Shared<'_>) -> Value {
    let mut panel = with_library_model(Settings::new(panel), shared.library);
    let mut notes = Notes::default();
    let mut converted = layout::place(&mut panel, shared.variables, &mut notes);
    converted["title"] = shorten(&panel.text("title", usize::MAX).unwrap_or_default(), 200).into();
    converted["description"] =
        panel.text("description", usize::MAX).map(|text| shorten(&text, 2_000)).into();
    panel.ignore(COSMETIC);
    add_default_thresholds(&mut panel);
    legacy::upgrade(&mut panel, shared.schema_version, &mut notes);

    let type_name = panel.take("type");
    let content = if type_name == "text" {
        Some(text(panel, &mut notes))
    } else {
        chart(panel, &type_name, shared, &mut notes)
    };
    let content = content
        .unwrap_or_else(|| json!({"kind": "text", "text": "This panel could not be imported."}));
    if let Value::Object(keys) = content {
        for (key, value) in keys {
            converted[key] = value;
        }
    }
    converted["notes"] = notes.finish().into();
    converted
}

fn with_library_model(mut reference: Settings, library: &Library) -> Settings {
    let uid = reference.peek("libraryPanel.uid").as_str();
    let Some(model) = uid.and_then(|uid| library.get(uid)) else { return reference };
    let mut panel = Settings::new(model.clone());
    panel.ignore(&["libraryPanel"]);
    panel.set("gridPos", reference.take("gridPos"));
    panel
}

/// Generated dashboards often omit the thresholds, which Grafana then fills in. The old types of panel have no default.
fn add_default_thresholds(panel: &mut Settings) {
    let path = "fieldConfig.defaults.thresholds";
    let is_current = translate(panel.peek("type"), &KINDS).is_some();
    let has_older_form = panel.peek("options.fieldOptions").is_object();
    if is_current && !has_older_form && panel.peek(path).is_null() {
        panel.set(path, json!({"steps": [{"color": "green"}, {"value": 80, "color": "red"}]}));
    }
}

fn has_markup(content: &str) -> bool {
    let starts_block = |line: &str| line.trim_start().starts_with(['#', '|', '>']);
    INLINE_MARKUP.iter().any(|markup| content.contains(*markup))
        || content.lines().any(starts_block)
}

fn text(mut panel: Settings, notes: &mut Notes) -> Value {
    let old = panel.text("content", usize::MAX);
    let content = panel.text("options.content", usize::MAX).or(old).unwrap_or_default();
    if content.chars().count() > MAX_TEXT {
        notes.add(format!("The text was cut off at {MAX_TEXT} characters."));
    }
    if has_markup(&content) {
        notes.add("HTML and Markdown are shown as plain text.");
    }
    panel.ignore(&["mode", "style", "options.mode", "options.code"]);
    // A text shows no data, although the editor often saves a query.
    panel.ignore(&["datasource", "targets", "fieldConfig"]);
    panel.finish(notes);
    json!({"kind": "text", "text": shorten(&content, MAX_TEXT)})
}

/// Returns `None`, with a note, if there is nothing to show.
fn chart(
    mut panel: Settings,
    type_name: &Value,
    shared: &Shared<'_>,
    notes: &mut Notes,
) -> Option<Value> {
    let kind = kind_of(&mut panel, type_name, notes)?;
    let mut queries = queries::read(&mut panel, shared.sources, shared.variables, notes);
    if queries.is_empty() {
        notes.add("The panel has no PromQL query.");
        return None;
    }
    let mut options = panel.section("options");
    let mut transformations = panel.list("transformations");
    transformations.retain(|one| one["disabled"] != true);
    let is_colored = kind != Kind::Stat || *options.peek("colorMode") != "none";

    let mut converted = json!({"kind": name_of(kind)});
    let mut table = Table::default();
    match kind {
        Kind::Line => converted["legend"] = legend(&mut options, &queries, notes),
        Kind::Heatmap => heatmap(&mut options, &mut panel, &queries, notes),
        Kind::Stat | Kind::Gauge | Kind::BarGauge => {
            if kind == Kind::Stat {
                converted["stat"] = stat(&mut options, &mut transformations, &mut queries);
            }
            converted["reduce"] = single_value::reducer(&mut options, &queries, notes).into();
        }
        Kind::Table => {
            table = Table::read(
                &mut options,
                std::mem::take(&mut transformations),
                &mut queries,
                notes,
            );
            converted["table"] = table.to_json();
            converted["reduce"] = table.reducer.into();
        }
    }
    for transformation in &transformations {
        note_transformation(transformation["id"].as_str().unwrap_or_default(), notes);
    }

    let mut defaults = Field::read(panel.section("fieldConfig.defaults"), kind, notes);
    if matches!(kind, Kind::Stat | Kind::Gauge | Kind::BarGauge) {
        defaults.is_colored = Some(is_colored);
    }
    let own = overrides::convert(panel.list("fieldConfig.overrides"), &defaults, kind, notes);
    let mut style = defaults.style(&Field::default(), kind, notes);
    if let Some(keys) = style.as_object_mut() {
        // Only an override has anything to switch off.
        keys.retain(|_, value| *value != false);
    }
    if converted["table"].is_null() {
        check_names(&own, kind, &queries, notes);
    }
    if converted["stat"]["show"] == "name" && style.get("mappings").is_some() {
        notes.add("Value mappings are not applied to names and labels.");
    }
    converted["overrides"] = all_overrides(&style, &table, own, kind, notes).into();
    converted["unit"] = style["unit"].take();
    converted["style"] = style;
    converted["queries"] = queries.iter().map(Query::to_json).collect();

    check_resolution(&mut panel, &converted, &queries, notes);
    options.finish(notes);
    panel.finish(notes);
    Some(converted)
}

fn kind_of(panel: &mut Settings, type_name: &Value, notes: &mut Notes) -> Option<Kind> {
    if let Some(name) = panel.peek("libraryPanel.name").as_str().filter(|_| type_name.is_null()) {
        notes.add(format!(
            "The library panel “{name}” is not in the file. Unlink it in Grafana, and export again."
        ));
        return None;
    }
    panel.ignore(&["libraryPanel"]);
    if *type_name == "heatmap" && panel.is_on("options.calculate") {
        notes.add("The values are shown as lines, because a heatmap needs a histogram.");
        panel.ignore(&["options", "fieldConfig"]);
        return Some(Kind::Line);
    }
    if let Some(kind) = translate(type_name, &KINDS) {
        return Some(kind);
    }
    let Some(kind) = translate(type_name, &SUBSTITUTES) else {
        notes.add(format!("The panel type {type_name} is not supported."));
        return None;
    };
    let shown = if kind == Kind::Line { "a time series" } else { "a bar gauge" };
    notes.add(format!("The panel type {type_name} is shown as {shown}, without its own options."));
    let calculation = panel.take("options.reduceOptions");
    panel.ignore(&["options", "fieldConfig.defaults.custom"]);
    panel.set("options.reduceOptions", calculation);
    Some(kind)
}

fn name_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Line => "line",
        Kind::Heatmap => "heatmap",
        Kind::Stat => "stat",
        Kind::Gauge => "gauge",
        Kind::BarGauge => "bargauge",
        Kind::Table => "table",
    }
}

fn legend(options: &mut Settings, queries: &[Query], notes: &mut Notes) -> Value {
    if queries.iter().any(|query| query.format != Format::Series) {
        notes.add("A query has the format table or heatmap, but is drawn as plain series.");
    }
    let mut values: Vec<&str> = Vec::new();
    for calculation in options.list("legend.calcs") {
        match translate(&calculation, &REDUCERS) {
            Some(reducer) if values.contains(&reducer) => {}
            Some(reducer) => values.push(reducer),
            None => notes.add(format!("The legend does not show the calculation {calculation}.")),
        }
    }
    let side = options.choice("legend.placement", &[("bottom", "bottom"), ("right", "right")]);
    let has_hidden_mode = options.take("legend.displayMode") == "hidden";
    let is_hidden = options.flag("legend.showLegend") == Some(false) || has_hidden_mode;
    options.ignore(&[
        "tooltip",
        "tooltipOptions",
        "legend.width",
        "legend.sortBy",
        "legend.sortDesc",
    ]);
    options.ignore(&["legend.asTable", "legend.isVisible"]);
    let placement = if is_hidden { Some("hidden") } else { side };
    json!({"placement": placement, "values": values})
}

/// The unit of a heatmap is that of its buckets. Grafana's field configuration describes the counts.
fn heatmap(options: &mut Settings, panel: &mut Settings, queries: &[Query], notes: &mut Notes) {
    if queries.iter().any(|query| query.format != Format::Heatmap) {
        notes.add(
            "The query does not have the format heatmap, but its series are read as a histogram.",
        );
    }
    panel.ignore(&["fieldConfig.defaults"]);
    panel.set("fieldConfig.defaults.unit", options.take("yAxis.unit"));
    options.ignore(COSMETIC_IN_HEATMAPS);
    // By default, Grafana hides the empty cells in this way.
    options.ignore_if("filterValues.le", 1e-9);
}

fn stat(options: &mut Settings, transformations: &mut Vec<Value>, queries: &mut [Query]) -> Value {
    let spreads_labels = |one: &Value| {
        one["id"] == "labelsToFields"
            && one["options"]["valueLabel"].is_null()
            && one["options"]["mode"] != "rows"
    };
    let has_label_columns = transformations.iter().any(spreads_labels)
        || queries.iter().all(|query| query.format == Format::Table);
    transformations.retain(|one| !spreads_labels(one));
    single_value::stat(options, queries, has_label_columns)
}

/// Reports the values that depend on the number of steps, which is not the same as in Grafana.
fn check_resolution(panel: &mut Settings, converted: &Value, queries: &[Query], notes: &mut Notes) {
    let in_legend = converted["legend"]["values"].as_array().map(Vec::as_slice).unwrap_or_default();
    let uses = |reducer: &str| {
        converted["reduce"] == reducer || in_legend.iter().any(|one| *one == reducer)
    };
    let has_steps = queries.iter().any(|query| !query.is_instant);
    let has_fixed_windows = queries.iter().any(|query| !query.is_instant && !query.follows_step());
    if (uses("count") && has_steps) || (uses("sum") && has_fixed_windows) {
        notes.add(
            "A sum or count of samples depends on the resolution, so it can differ from Grafana's.",
        );
    }
    panel.read("maxDataPoints", |points| {
        points.as_u64().filter(|points| *points >= FINE_RESOLUTION)
    });
}

/// Reports overrides by name where our names are not those of Grafana.
fn check_names(overrides: &[Value], kind: Kind, queries: &[Query], notes: &mut Notes) {
    let uses = |key: &str| overrides.iter().any(|one| one.get(key).is_some());
    let has_other_names =
        kind == Kind::Table || queries.iter().any(|query| query.format == Format::Table);
    let has_default_names = queries.iter().any(|query| query.legend.is_none());
    if (uses("name") && (has_other_names || has_default_names))
        || (uses("regex") && has_other_names)
    {
        notes.add(
            "Overrides by name may not apply, because Grafana names these series differently.",
        );
    }
}

fn all_overrides(
    style: &Value,
    table: &Table,
    own: Vec<Value>,
    kind: Kind,
    notes: &mut Notes,
) -> Vec<Value> {
    let mut all = Vec::new();
    if kind == Kind::Table {
        // Grafana applies these defaults to the columns of labels too, which our `style` does not reach.
        for key in ["mappings", "hidden"] {
            if let Some(value) = style.get(key) {
                all.push(json!({"style": {key: value}}));
            }
        }
        if style.get("name").is_some() && !table.overrides.is_empty() {
            notes.add("The display name of all columns may replace the names that transformations refer to.");
        }
    }
    all.extend(table.overrides.iter().cloned());
    for mut one in own {
        if let Some(column) = one["name"].as_str().map(|name| table.column(name).to_owned()) {
            // Hiding a copy of a label must not hide the only column.
            if one["name"] != column && one["style"]["hidden"] == true {
                continue;
            }
            one["name"] = column.into();
        }
        all.push(one);
    }
    if all.len() > MAX_OVERRIDES {
        notes.add(format!(
            "Only the first {MAX_OVERRIDES} overrides and column settings were imported."
        ));
        all.truncate(MAX_OVERRIDES);
    }
    all
}

//! Rows, and the order and positions of panels.

use serde_json::{Value, json};

use super::{
    settings::{Notes, Settings, number, shorten},
    variables::Variables,
};

/// Grafana's grid, which is also ours. A row of it is 30 pixels high, with a gap of 8.
pub(super) const COLUMNS: u64 = 24;
const ROW_PIXELS: f64 = 38.0;
pub(super) const MAX_Y: u64 = 100_000;
pub(super) const MAX_HEIGHT: u64 = 100;
const DEFAULT_HEIGHT: u64 = 7;

/// Lists the rows and panels in reading order, without the copies that Grafana has saved of repeated ones.
pub(super) fn flatten(dashboard: &mut Settings) -> Vec<Value> {
    let mut all = Vec::new();
    let mut is_in_copy = false;
    for mut panel in in_order(dashboard.list("panels")) {
        let is_row = panel["type"] == "row";
        if is_row {
            is_in_copy = is_copy(&panel);
        }
        if is_in_copy || is_copy(&panel) {
            continue;
        }
        // Only a collapsed row contains its panels.
        let inner = panel.get_mut("panels").filter(|_| is_row).map(Value::take);
        all.push(panel);
        if let Some(Value::Array(inner)) = inner {
            all.extend(in_order(inner).into_iter().filter(|panel| !is_copy(panel)));
        }
    }
    append_old_rows(dashboard.list("rows"), &mut all);
    all
}

fn in_order(mut panels: Vec<Value>) -> Vec<Value> {
    panels.retain(Value::is_object);
    panels.sort_by_key(|panel| ["y", "x"].map(|axis| panel["gridPos"][axis].as_u64().unwrap_or(0)));
    panels
}

fn is_copy(panel: &Value) -> bool {
    !panel["repeatPanelId"].is_null() || !panel["repeatRowId"].is_null()
}

/// Before Grafana 5, panels filled their row from left to right, with a `span` of up to 12.
fn append_old_rows(mut rows: Vec<Value>, all: &mut Vec<Value>) {
    rows.retain(|row| row.is_object() && !is_copy(row));
    let has_heading = |row: &Value| {
        row["showTitle"] == true || row["collapse"] == true || row["repeat"].is_string()
    };
    let has_headings = rows.iter().any(has_heading);
    let mut y = 0;
    for row in rows {
        let mut row = Settings::new(row);
        let panels = row.list("panels");
        let row_height = height(&row.take("height")).unwrap_or(DEFAULT_HEIGHT);
        if has_headings {
            row.set("type", "row");
            row.rename("collapse", "collapsed");
            all.push(row.into_rest());
        }
        let mut x = 0;
        for panel in panels.into_iter().filter(|panel| panel.is_object() && !is_copy(panel)) {
            let mut panel = Settings::new(panel);
            let span = panel.number("span").unwrap_or(4.0);
            let w = ((span * 2.0) as u64).clamp(1, COLUMNS);
            let h = height(&panel.take("height")).unwrap_or(row_height);
            if x + w > COLUMNS {
                x = 0;
                y += row_height;
            }
            panel.set("gridPos", json!({"x": x, "y": y, "w": w, "h": h}));
            all.push(panel.into_rest());
            x += w;
        }
        y += row_height;
    }
}

/// Converts a height such as `250` or `"250px"` to rows of the grid.
pub(super) fn height(pixels: &Value) -> Option<u64> {
    let pixels = match pixels.as_str() {
        Some(text) => number(&Value::from(text.trim_end_matches("px")))?,
        None => number(pixels)?,
    };
    Some(((pixels / ROW_PIXELS).ceil() as u64).clamp(3, MAX_HEIGHT))
}

/// Returns the keys of a panel that say where it is, and how often it is shown.
pub(super) fn place(panel: &mut Settings, variables: &Variables, notes: &mut Notes) -> Value {
    let repeat = repeat(panel, variables, notes);
    let x = panel.integer("gridPos.x", COLUMNS - 1);
    let y = panel.integer("gridPos.y", MAX_Y);
    let h = panel.integer("gridPos.h", MAX_HEIGHT).unwrap_or(DEFAULT_HEIGHT).max(1);
    let span = panel.integer("span", COLUMNS / 2).map(|span| span * 2);
    let mut w = panel.integer("gridPos.w", COLUMNS).or(span).unwrap_or(COLUMNS / 2).max(1);
    let per_line = panel.integer("maxPerRow", COLUMNS).unwrap_or(1).max(1);
    let is_vertical = panel.take("repeatDirection") == "v";
    if repeat.is_some() && !is_vertical {
        w = w.min(COLUMNS / per_line);
    }
    let position = x.zip(y).map(|(x, y)| json!({"x": x.min(COLUMNS - w), "y": y, "w": w, "h": h}));
    panel.ignore(&["gridPos.static", "height", "minSpan", "repeatIteration", "scopedVars"]);
    json!({"width": w.div_ceil(2), "position": position, "repeat": repeat})
}

fn repeat(panel: &mut Settings, variables: &Variables, notes: &mut Notes) -> Option<String> {
    let name = panel.text("repeat", 100)?;
    variables.check(&format!("${name}"), notes);
    Some(name)
}

pub(super) fn row(row: Value, variables: &Variables) -> Value {
    let mut notes = Notes::default();
    let title = shorten(row["title"].as_str().unwrap_or_default(), 200);
    let mut row = Settings::new(row);
    let is_collapsed = row.is_on("collapsed");
    let repeat = repeat(&mut row, variables, &mut notes);
    // A row runs no query, although the editor often saves one.
    row.ignore(&["title", "type", "id", "gridPos", "datasource", "targets", "fieldConfig"]);
    row.ignore(&["collapse", "editable", "height", "showTitle", "span", "titleSize"]);
    row.ignore(&["repeatIteration", "repeatDirection", "scopedVars", "pluginVersion"]);
    row.finish(&mut notes);
    json!({
        "title": title,
        "kind": "row",
        "width": 12,
        "collapsed": is_collapsed,
        "repeat": repeat,
        "notes": notes.finish(),
    })
}

//! The schema of a dashboard's panels. The browser draws them.

use api_types::dashboards::{
    KINDS, Panel, PanelQuery,
    options::{GRID_COLUMNS, Legend, Link, Position, Stat, Table},
};
use model::decode::{Fields, boolean, integer};
use serde_json::Value;

use super::{
    one_of,
    style::{read_overrides, read_style},
    text, variant,
};

/// The keys and kinds of panels, and the keys of queries, that version 0.4.0 does not accept.
const ADDED_KEYS: [&str; 10] = [
    "description",
    "position",
    "notes",
    "style",
    "overrides",
    "legend",
    "reduce",
    "stat",
    "table",
    "links",
];
const ADDED_KINDS: [&str; 2] = ["gauge", "bargauge"];
const ADDED_QUERY_KEYS: [&str; 4] = ["id", "instant", "min_step", "exemplars"];

pub(super) fn read_panel(fields: &mut Fields<'_>) -> Panel {
    Panel {
        title: fields.required("title", text(200)).unwrap_or_default(),
        kind: fields.required("kind", one_of(&KINDS)).unwrap_or_default(),
        width: fields.optional("width", integer(1, 12)).unwrap_or(6),
        unit: fields.optional("unit", text(40)).unwrap_or_default(),
        text: fields.optional("text", text(8_000)).unwrap_or_default(),
        queries: fields.each("queries", 20, read_query),
        collapsed: fields.optional("collapsed", boolean),
        repeat: fields.optional("repeat", text(100)),
        description: fields.optional("description", text(2_000)).unwrap_or_default(),
        position: fields.within("position", read_position).flatten(),
        notes: fields.optional("notes", list(20, text(500))).unwrap_or_default(),
        style: fields.within("style", read_style).unwrap_or_default(),
        overrides: read_overrides(fields),
        legend: fields.within("legend", |fields| Legend {
            placement: fields.optional("placement", variant),
            values: fields.optional("values", list(9, variant)).unwrap_or_default(),
        }),
        reduce: fields.optional("reduce", variant),
        stat: fields.within("stat", |fields| Stat {
            show: fields.optional("show", variant),
            background: fields.optional("background", boolean),
            sparkline: fields.optional("sparkline", boolean),
        }),
        table: fields.within("table", |fields| Table {
            join: fields.optional("join", list(100, text(200))).unwrap_or_default(),
            order: fields.optional("order", list(100, text(200))).unwrap_or_default(),
            sort: fields.optional("sort", text(200)),
            descending: fields.optional("descending", boolean),
        }),
        links: fields.each("links", 5, |fields| {
            let name = fields.required("name", text(200));
            let url = fields.required("url", web_url);
            Some(Link { name: name?, url: url? })
        }),
    }
}

/// Returns the first key or kind of panel in a dashboard that version 0.4.0 does not accept.
pub(crate) fn first_addition(dashboard: &Value) -> Option<&'static str> {
    dashboard["panels"].as_array()?.iter().find_map(|panel| {
        let queries = panel["queries"].as_array().map(Vec::as_slice).unwrap_or_default();
        let in_queries = |key: &&str| queries.iter().any(|query| query.get(*key).is_some());
        let kind = ADDED_KINDS.into_iter().find(|kind| panel["kind"] == *kind);
        kind.or_else(|| ADDED_KEYS.into_iter().find(|key| panel.get(*key).is_some()))
            .or_else(|| ADDED_QUERY_KEYS.into_iter().find(in_queries))
    })
}

fn read_query(fields: &mut Fields<'_>) -> Option<PanelQuery> {
    Some(PanelQuery {
        legend: fields.optional("legend", text(200)).unwrap_or_default(),
        id: fields.optional("id", text(40)),
        instant: fields.optional("instant", boolean),
        min_step: fields.optional("min_step", step),
        exemplars: fields.optional("exemplars", boolean),
        // Last, so that the other keys are known even if this one is missing.
        expr: fields.required("expr", text(8_000))?,
    })
}

fn read_position(fields: &mut Fields<'_>) -> Option<Position> {
    let x = fields.required("x", integer(0, GRID_COLUMNS - 1));
    let y = fields.required("y", integer(0, 100_000));
    let w = fields.required("w", integer(1, GRID_COLUMNS - x.unwrap_or(0)));
    let h = fields.required("h", integer(1, 100));
    Some(Position { x: x?, y: y?, w: w?, h: h? })
}

fn list<T>(
    max: usize,
    item: impl Fn(&Value) -> Result<T, String>,
) -> impl Fn(&Value) -> Result<Vec<T>, String> {
    move |value| {
        let items = value.as_array().filter(|items| items.len() <= max);
        let items = items.ok_or_else(|| format!("expected a list of at most {max} values"))?;
        items.iter().map(&item).collect()
    }
}

fn step(value: &Value) -> Result<String, String> {
    let is_valid = |step: &String| step.starts_with('$') || step.parse::<model::Millis>().is_ok();
    let valid = text(100)(value).ok().filter(is_valid);
    valid.ok_or_else(|| "expected a duration such as 1m, or a variable such as $step".to_owned())
}

fn web_url(value: &Value) -> Result<String, String> {
    let url = text(2_000)(value)?;
    if url.starts_with("https://") || url.starts_with("http://") {
        Ok(url)
    } else {
        Err("expected a URL that starts with https:// or http://".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::dashboard::normalize;

    fn dashboard_with(mut panel: Value) -> Value {
        panel["title"] = "CPU".into();
        if panel["kind"].is_null() {
            panel["kind"] = "line".into();
        }
        json!({"title": "Hosts", "panels": [panel]})
    }

    #[test]
    fn a_released_panel_is_stored_without_additions() {
        let written =
            dashboard_with(json!({"queries": [{"expr": "up"}], "style": {}, "notes": []}));
        assert_eq!(first_addition(&normalize(&written).unwrap()), None);
    }

    #[test]
    fn every_addition_is_stored_and_detected() {
        let query = |key: &str, value: Value| json!([{"expr": "up", "legend": "", key: value}]);
        for (key, value, addition) in [
            ("kind", json!("gauge"), "gauge"),
            ("description", json!("Busy time"), "description"),
            ("position", json!({"x": 12, "y": 3, "w": 12, "h": 8}), "position"),
            ("notes", json!(["A transformation is missing."]), "notes"),
            ("style", json!({"stack": "percent", "thresholds": [{"color": "#0f0"}]}), "style"),
            ("overrides", json!([{"regex": "out", "style": {"mappings": []}}]), "overrides"),
            ("legend", json!({"placement": "right", "values": ["mean"]}), "legend"),
            ("reduce", json!("max"), "reduce"),
            ("stat", json!({"show": "value_and_name"}), "stat"),
            ("table", json!({}), "table"),
            ("links", json!([{"name": "Trace", "url": "https://t.example/${id}"}]), "links"),
            ("queries", query("id", json!("A")), "id"),
            ("queries", query("instant", json!(true)), "instant"),
            ("queries", query("min_step", json!("1m")), "min_step"),
            ("queries", query("exemplars", json!(true)), "exemplars"),
        ] {
            let stored = normalize(&dashboard_with(json!({key: value}))).unwrap();
            assert_eq!(stored["panels"][0][key], value);
            assert_eq!(first_addition(&stored), Some(addition));
        }
    }

    #[test]
    fn an_invalid_option_is_reported_at_its_key() {
        for (panel, pointer) in [
            (json!({"position": {"x": 20, "y": 0, "w": 5, "h": 1}}), "/position/w"),
            (json!({"style": {"color": "url(x)"}}), "/style/color"),
            (json!({"style": {"stack": "yes"}}), "/style/stack"),
            (json!({"style": {"min": 1, "max": 1}}), "/style/max"),
            (json!({"style": {"mappings": [{"value": 1, "to": 2}]}}), "/style/mappings/0/value"),
            (json!({"overrides": [{"name": "idle"}]}), "/overrides/0"),
            (json!({"links": [{"name": "a", "url": "ftp://t.example"}]}), "/links/0/url"),
            (json!({"queries": [{"expr": "up", "min_step": "soon"}]}), "/queries/0/min_step"),
        ] {
            let problems = normalize(&dashboard_with(panel)).unwrap_err();
            let pointers: Vec<_> = problems.iter().map(|one| one.pointer.as_str()).collect();
            assert_eq!(pointers, [format!("/panels/0{pointer}")]);
        }
    }
}

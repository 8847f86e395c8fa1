//! The examples are also the corpus of the fuzz target `grafana`, which checks that their results are valid.

use serde_json::{Value, json};

use super::{convert, is_export};

const CLASSIC: &str = include_str!("../../../tests/fuzz/corpus/grafana/classic");
const TABLES: &str = include_str!("../../../tests/fuzz/corpus/grafana/tables");
const LEGACY: &str = include_str!("../../../tests/fuzz/corpus/grafana/legacy");
const V2: &str = include_str!("../../../tests/fuzz/corpus/grafana/v2");

fn example(text: &str) -> Value {
    let document = serde_json::from_str(text).unwrap();
    assert!(is_export(&document));
    convert(document).unwrap()
}

/// Converts a panel, which gets a query unless it has its own.
fn one_panel(mut panel: Value) -> Value {
    if panel["targets"].is_null() {
        panel["targets"] = json!([{"expr": "up"}]);
    }
    convert(json!({"panels": [panel]})).unwrap()["panels"][0].take()
}

/// Returns one key of each item in a list.
fn each(list: &Value, key: &str) -> Value {
    list.as_array().unwrap().iter().map(|item| item[key].clone()).collect()
}

#[test]
fn panels_are_in_reading_order_without_the_copies_of_repeated_ones() {
    let panels = &example(CLASSIC)["panels"];
    assert_eq!(
        each(panels, "title"),
        json!(["Traffic", "Details", "Busy", "Logs", "Import notes"])
    );
    assert_eq!(panels[0]["position"], json!({"x": 8, "y": 0, "w": 16, "h": 9}));
    assert_eq!(panels[1]["collapsed"], true);
    assert_eq!(panels[2]["repeat"], "disk");
}

#[test]
fn time_series_retains_its_stacking_and_overrides_but_not_its_unused_thresholds() {
    let chart = &example(CLASSIC)["panels"][0];
    assert_eq!(chart["unit"], "Bps");
    assert_eq!(chart["style"], json!({"fill": 40, "stack": "normal", "stack_group": "A"}));
    let mirrored = json!({"regex": "(?i)out", "style": {"negative": true, "color": "#c4162a"}});
    assert_eq!(chart["overrides"], json!([mirrored]));
    assert_eq!(chart["legend"], json!({"placement": "right", "values": ["mean", "last"]}));
    let expr = "rate(bytes{job=\"$job\"}[$__rate_interval])";
    assert_eq!(chart["queries"], json!([{"id": "A", "expr": expr, "min_step": "$step"}]));
    assert_eq!(chart["notes"], Value::Null);
}

#[test]
fn gauge_has_its_calculation_mappings_and_absolute_thresholds() {
    let gauge = &example(CLASSIC)["panels"][2];
    assert_eq!(gauge["reduce"], "mean");
    let style = &gauge["style"];
    assert_eq!(style["thresholds"], json!([{"color": "#32ac2d"}, {"value": 1.5, "color": "red"}]));
    assert_eq!(style["mappings"], json!([{"value": "0", "text": "Idle"}]));
    assert_eq!(style["no_value"], "N/A");
    assert_eq!(gauge["notes"], Value::Null);
}

#[test]
fn panel_of_another_data_source_becomes_a_placeholder() {
    let logs = &example(CLASSIC)["panels"][3];
    assert_eq!(logs["kind"], "text");
    assert_eq!(logs["position"]["x"], 12);
    assert_eq!(logs["notes"][0], "Query A was not imported: it is for loki, not for Prometheus.");
}

#[test]
fn variables_are_converted_and_the_others_are_reported_in_a_last_row() {
    let dashboard = example(CLASSIC);
    let variables = &dashboard["variables"];
    assert_eq!(each(variables, "name"), json!(["job", "host", "disk", "step"]));
    assert_eq!(
        each(variables, "query"),
        json!(["node", "label_values(host)", "sda,sdb", "auto,1m"])
    );
    assert_eq!(each(variables, "selected"), json!([[], [], ["sda", "sdb"], ["auto"]]));
    assert_eq!(variables[1]["all_value"], ".+");
    let notes = [
        "The variable filters was not imported: the type \"adhoc\" is not supported.",
        "The setting links was not converted.",
    ];
    assert_eq!(dashboard["panels"][4]["notes"], json!(notes));
}

#[test]
fn settings_of_auto_and_variables_with_only_saved_values_are_converted() {
    let options =
        json!([{"text": "All", "value": "*"}, {"text": "Both", "value": "a,b"}, {"value": 5}]);
    let list = json!([
        {"name": "a", "type": "interval", "query": "1h", "auto": true, "auto_count": 12, "auto_min": "2h"},
        {"name": "b", "type": "custom", "includeAll": true, "options": options},
        {"name": "c", "type": "interval", "auto": true, "options": [{"value": "$__auto_interval"}, {"value": "2m"}]},
        {"name": "d", "type": "constant", "current": {"value": "eu"}},
    ]);
    let dashboard = convert(json!({"panels": [], "templating": {"list": list}})).unwrap();
    let queries = json!(["auto/12/7200s,1h", "Both : a\\,b,5", "auto,2m", "eu"]);
    assert_eq!(each(&dashboard["variables"], "query"), queries);
}

#[test]
fn panel_is_marked_if_a_missing_variable_affects_its_queries() {
    let list = json!([
        {"name": "app", "type": "query", "datasource": {"type": "loki"}, "query": "label_values(app)"},
        {"name": "pod", "type": "query", "query": "label_values(up{app=\"$app\"}, pod)"},
        {"name": "filters", "type": "adhoc", "filters": [{"key": "site", "value": "east"}]},
    ]);
    let panel = json!({"type": "stat", "targets": [{"expr": "up{pod=\"${pod}\"}"}]});
    let dashboard = convert(json!({"panels": [panel], "templating": {"list": list}})).unwrap();
    let notes = dashboard["panels"][0]["notes"].to_string();
    assert!(notes.contains("variable pod") && notes.contains("ad hoc filters"), "{notes}");
}

#[test]
fn stat_shows_a_name_or_a_label_instead_of_its_value() {
    let named = one_panel(json!({"type": "stat", "options": {"textMode": "name"}}));
    assert_eq!(named["stat"]["show"], "name");
    let label = one_panel(json!({
        "type": "stat",
        "options": {"reduceOptions": {"fields": "/^pod_ip$/"}},
        "targets": [{"expr": "kube_pod_info", "format": "table", "instant": true}],
    }));
    assert_eq!(label["stat"]["show"], "name");
    assert_eq!(label["queries"][0]["legend"], "{{pod_ip}}");
    assert_eq!(label["notes"], Value::Null);
}

#[test]
fn every_setting_that_is_not_understood_is_reported() {
    let custom = |custom: Value| json!({"defaults": {"custom": custom}});
    let by_value = json!({"overrides": [{"matcher": {"id": "byValue"}}]});
    for (kind, key, value, reported) in [
        ("timeseries", "timeShift", json!("1d"), "timeShift (1d)"),
        ("timeseries", "options", json!({"invented": {"later": 3}}), "options.invented.later (3)"),
        (
            "timeseries",
            "fieldConfig",
            custom(json!({"transform": "constant"})),
            "transform (constant)",
        ),
        ("timeseries", "fieldConfig", custom(json!({"spanNulls": 60_000})), "spanNulls (60000)"),
        ("timeseries", "fieldConfig", custom(json!({"insertNulls": 500})), "insertNulls (500)"),
        ("text", "content", json!("Intro\n## Disks"), "Markdown"),
        ("text", "content", json!("A **full** disk"), "Markdown"),
        ("timeseries", "fieldConfig", by_value, "byValue"),
        ("timeseries", "targets", json!([{"expr": "up", "offset": "1h"}]), "targets.offset"),
        ("timeseries", "targets", json!([{"expr": "up{a=\"${__user.login}\"}"}]), "__user"),
        ("timeseries", "transformations", json!([{"id": "calculateField"}]), "calculateField"),
        ("stat", "options", json!({"reduceOptions": {"calcs": ["p95"]}}), "p95"),
        ("stat", "options", json!({"reduceOptions": {"calcs": ["sum"]}}), "resolution"),
        ("stat", "options", json!({"reduceOptions": {"fields": "/.*/"}}), "reduceOptions.fields"),
        ("stat", "maxDataPoints", json!(1), "maxDataPoints"),
        ("table", "targets", json!([{"expr": "up", "format": "table"}]), "every sample"),
        ("graph", "nullPointMode", json!("null as zero"), "null as zero"),
        ("graph", "xaxis", json!({"mode": "series"}), "xaxis.mode"),
        ("singlestat", "postfix", json!("ms"), "postfix"),
        ("piechart", "title", json!("Shares"), "bar gauge"),
        ("geomap", "title", json!("Map"), "geomap"),
    ] {
        let notes = one_panel(json!({"type": kind, key: value}))["notes"].to_string();
        assert!(notes.contains(reported), "{reported}: {notes}");
    }
}

#[test]
fn transformations_join_hide_order_and_rename_the_columns_of_a_table() {
    let panels = &example(TABLES)["panels"];
    let order = ["container", "Value #B", "node"];
    let table =
        json!({"join": ["container"], "order": order, "sort": "Memory", "descending": true});
    assert_eq!(panels[0]["table"], table);
    let thresholds = json!([{"color": "green"}, {"value": 80.0, "color": "red"}]);
    let overrides = json!([
        {"name": "job", "style": {"hidden": true}},
        {"name": "Value #B", "style": {"name": "Memory"}},
        {"name": "node", "style": {"name": "Node"}},
        {"name": "Memory", "style": {"unit": "bytes", "thresholds": thresholds}},
    ]);
    assert_eq!(panels[0]["overrides"], overrides);
    assert_eq!(panels[0]["style"], json!({}));
    assert_eq!(each(&panels[0]["queries"], "legend"), json!([null, null]));
    assert_eq!(panels[1]["overrides"][0]["regex"], r"^(?!.*(?:^(?:instance|a\.b)$))");
    assert_eq!(each(panels, "notes"), json!([null, null]));
}

#[test]
fn heatmap_has_the_unit_of_its_buckets_and_one_of_plain_values_becomes_lines() {
    let heatmap = |mut panel: Value| {
        panel["type"] = "heatmap".into();
        panel["targets"] = json!([{"expr": "latency_bucket", "format": "heatmap"}]);
        one_panel(panel)
    };
    let counts = json!({"defaults": {"unit": "ops"}});
    let new = heatmap(
        json!({"options": {"calculate": false, "yAxis": {"unit": "s"}}, "fieldConfig": counts}),
    );
    let old = heatmap(json!({"dataFormat": "tsbuckets", "yAxis": {"format": "bytes"}}));
    let plain = heatmap(json!({"options": {"calculate": true}}));
    let all = json!([new, old, plain]);
    assert_eq!(each(&all, "kind"), json!(["heatmap", "heatmap", "line"]));
    assert_eq!(each(&all, "unit"), json!(["s", "bytes", null]));
    assert!(all[0]["notes"].is_null() && all[1]["notes"].is_null() && all[2]["notes"].is_array());
}

#[test]
fn old_rows_and_panels_are_upgraded() {
    let panels = &example(LEGACY)["panels"];
    assert_eq!(each(panels, "kind"), json!(["row", "line", "stat", "table"]));
    assert_eq!(each(panels, "notes"), json!([null, null, null, null]));
    assert_eq!(panels[0]["collapsed"], true);
    assert_eq!(panels[2]["position"], json!({"x": 16, "y": 0, "w": 8, "h": 7}));
    assert_eq!(panels[3]["position"], json!({"x": 0, "y": 7, "w": 24, "h": 7}));

    let graph = &panels[1];
    assert_eq!(graph["style"]["stack"], "percent");
    assert_eq!(graph["style"]["thresholds"][1], json!({"value": 90.0, "color": "red"}));
    assert_eq!(graph["legend"]["values"], json!(["mean"]));
    let right = json!({"axis": "right", "unit": "short", "stack": "none"});
    assert_eq!(graph["overrides"][1], json!({"regex": "load", "style": right}));

    // A singlestat shows the average unless it says otherwise.
    assert_eq!(panels[2]["reduce"], "mean");
    assert_eq!(each(&panels[2]["style"]["thresholds"], "value"), json!([null, 70.0, 90.0]));
    let size = json!({"hidden": false, "name": "Size", "unit": "bytes"});
    assert_eq!(each(&panels[3]["overrides"], "style"), json!([{"hidden": true}, size]));
}

#[test]
fn lines_are_connected_across_gaps_on_request() {
    let spans = json!({"defaults": {"custom": {"spanNulls": true}}});
    let new = one_panel(json!({"type": "timeseries", "fieldConfig": spans}));
    assert_eq!(new["style"], json!({"connect_gaps": true}));
    let except = json!([{"alias": "errors", "nullPointMode": "null"}]);
    let old = one_panel(
        json!({"type": "graph", "nullPointMode": "connected", "seriesOverrides": except}),
    );
    assert_eq!(old["style"]["connect_gaps"], true);
    assert_eq!(old["overrides"][0]["style"], json!({"connect_gaps": false}));
}

#[test]
fn only_current_panels_have_default_thresholds() {
    let default = json!([{"color": "green"}, {"value": 80.0, "color": "red"}]);
    for kind in ["stat", "gauge", "bargauge"] {
        assert_eq!(one_panel(json!({"type": kind}))["style"]["thresholds"], default, "{kind}");
    }
    for kind in ["timeseries", "table", "singlestat"] {
        let panel = one_panel(json!({"type": kind}));
        assert_eq!(panel["style"]["thresholds"], Value::Null, "{kind}");
    }
}

#[test]
fn first_of_three_thresholds_is_a_minimum_in_the_oldest_schemas() {
    let colors = json!(["green", "orange", "red"]);
    let targets = json!([{"expr": "up"}]);
    let column = json!({"pattern": "Value", "colorMode": "cell", "thresholds": [1, 20, 30], "colors": colors});
    let panels = json!([
        {"type": "singlestat", "colorValue": true, "thresholds": "1,20,30", "colors": colors, "targets": targets},
        {"type": "table", "styles": [column], "targets": targets},
    ]);
    let first_limits = |version: u64| {
        let dashboard = convert(json!({"schemaVersion": version, "panels": panels})).unwrap();
        let converted = &dashboard["panels"];
        let styles = [&converted[0]["style"], &converted[1]["overrides"][0]["style"]];
        Value::from(styles.map(|style| style["thresholds"][1]["value"].clone()).to_vec())
    };
    assert_eq!(first_limits(8), json!([20.0, 20.0]));
    assert_eq!(first_limits(9), json!([1.0, 20.0]));
    assert_eq!(first_limits(10), json!([1.0, 1.0]));
}

#[test]
fn tabs_and_grids_of_schema_v2_become_rows_and_positions() {
    let dashboard = example(V2);
    let panels = &dashboard["panels"];
    assert_eq!(each(panels, "title"), json!(["Now", "Orders", "Past / Pods", "Yesterday"]));
    assert_eq!(each(panels, "kind"), json!(["row", "line", "row", "stat"]));
    assert_eq!(panels[1]["position"], json!({"x": 4, "y": 1, "w": 20, "h": 8}));
    assert_eq!(panels[1]["queries"], json!([{"id": "A", "expr": "orders", "min_step": "1m"}]));
    assert_eq!(panels[2]["collapsed"], true);
    assert_eq!(panels[3]["position"], json!({"x": 0, "y": 10, "w": 6, "h": 5}));
    assert_eq!(panels[3]["repeat"], "pod");
    let shifted = ["The setting timeShift (1d) was not converted."];
    assert_eq!(each(panels, "notes"), json!([null, null, null, shifted]));
    assert_eq!(each(&dashboard["variables"], "query"), json!(["label_values(pod)", "1,0"]));
    assert_eq!(dashboard["variables"][0]["sort"], 2);
}

#[test]
fn library_panel_needs_its_model_in_the_file() {
    let reference = |uid: &str| json!({"libraryPanel": {"uid": uid, "name": "Shared"}});
    let elements =
        json!({"a": {"uid": "a", "model": {"type": "stat", "targets": [{"expr": "up"}]}}});
    let file = json!({"__elements": elements, "panels": [reference("a"), reference("b")]});
    let panels = &convert(file).unwrap()["panels"];
    assert_eq!(each(panels, "kind"), json!(["stat", "text"]));
    assert!(panels[1]["notes"].to_string().contains("“Shared” is not in the file"));
}

#[test]
fn other_documents_are_not_converted() {
    let own = json!({"title": "Shop", "panels": [{"title": "A", "kind": "row"}]});
    for other in [json!(null), json!([]), own] {
        assert!(!is_export(&other), "{other}");
    }
    assert!(convert(json!({"schemaVersion": 41})).unwrap_err().contains("`panels`"));
}

use serde_json::json;

use super::*;

#[test]
fn names_get_their_unit_and_their_kind_once() {
    for (name, unit, kind, expected) in [
        ("http.server.duration", "ms", "histogram", "http_server_duration_milliseconds"),
        ("io.total.bytes", "By", "counter", "io_bytes_total"),
        ("cpu.utilization", "1", "gauge", "cpu_utilization_ratio"),
        ("2xx", "{request}/s", "gauge", "_2xx_per_second"),
    ] {
        assert_eq!(names::metric(name, unit, kind), expected);
    }
}

#[test]
fn a_request_in_json_becomes_the_series_that_prometheus_would_make() {
    let text = |key: &str, value: &str| json!({"key": key, "value": {"stringValue": value}});
    let at = "5000000";
    let body = json!({"resourceMetrics": [{
        "resource": {"attributes": [text("service.name", "cart"), text("service.namespace", "shop"), text("host.name", "h1")]},
        "scopeMetrics": [{"metrics": [
            {"name": "orders", "sum": {"aggregationTemporality": 2, "isMonotonic": true, "dataPoints": [
                {"timeUnixNano": at, "asInt": "7", "attributes": [text("a.b", "1"), text("a_b", "2")]}]}},
            {"name": "lost", "sum": {"aggregationTemporality": 1, "dataPoints": [{"timeUnixNano": at, "asDouble": 1.0}]}},
            {"name": "took", "unit": "s", "histogram": {"aggregationTemporality": 2, "dataPoints": [
                {"timeUnixNano": at, "count": "3", "sum": 2.5, "explicitBounds": [0.5], "bucketCounts": ["1", "2"]}]}},
        ]}],
    }]});
    let decoded = translate(&parse(body.to_string().as_bytes(), true).unwrap()).unwrap();
    let floats = decoded.batch.entries().filter_map(|entry| match entry.datum {
        Datum::Float(value) => Some(format!("{} {value} {}", entry.labels, entry.time)),
        _ => None,
    });
    assert_eq!(
        floats.collect::<Vec<_>>(),
        [
            r#"orders_total{a_b="1;2", job="shop/cart"} 7 5"#,
            r#"took_seconds_count{job="shop/cart"} 3 5"#,
            r#"took_seconds_sum{job="shop/cart"} 2.5 5"#,
            r#"took_seconds_bucket{job="shop/cart", le="0.5"} 1 5"#,
            r#"took_seconds_bucket{job="shop/cart", le="+Inf"} 3 5"#,
            r#"target_info{host_name="h1", job="shop/cart"} 1 5"#,
        ]
    );
    assert!(decoded.admission.rejection_message().unwrap().contains("delta temporality"));
}

//! Cloud Monitoring metrics.

use std::collections::HashMap;

use cloud::{
    CallError, Caller, CostEstimate, ErrorClass, MetricMapping, MetricQuery, PartialPoints, Points,
    Series, Service,
    json::{items, number, text},
    names,
    services::{ServiceSeries, Statistic},
};
use serde_json::Value;

use crate::session::{Api, Session, take_array};

const MONITORING: Api = Api {
    service: Service { name: "monitoring", per_second: 10.0, is_shared: false },
    base: "https://monitoring.googleapis.com/v3/projects",
};
/// US dollars per returned series.
const PRICE: f64 = 0.5 / 1_000_000.0;
const INSTANCE: &[&str] = &["instance"];
const DATABASES: &[&str] = &["database", "postgres"];
const MEMORY: &str = "agent.googleapis.com/memory/percent_used";
const PERCENT: fn(f64, Option<f64>) -> Option<f64> = |share, _| Some(share * 100.0);

pub(crate) const METRIC_MAPPINGS: &[MetricMapping] = &[
    MetricMapping::new(
        INSTANCE,
        names::CPU,
        &[Series::mean("compute.googleapis.com/instance/cpu/utilization")],
    )
    .converted(PERCENT),
    MetricMapping::new(INSTANCE, names::MEMORY, &[Series::mean(MEMORY)]),
    MetricMapping::new(
        INSTANCE,
        names::NETWORK,
        &[
            Series::sum("compute.googleapis.com/instance/network/received_bytes_count"),
            Series::sum("compute.googleapis.com/instance/network/sent_bytes_count"),
        ],
    ),
    MetricMapping::new(
        INSTANCE,
        names::DISK_IO,
        &[
            Series::sum("compute.googleapis.com/instance/disk/read_bytes_count"),
            Series::sum("compute.googleapis.com/instance/disk/write_bytes_count"),
        ],
    ),
    MetricMapping::new(
        DATABASES,
        names::CPU,
        &[Series::mean("cloudsql.googleapis.com/database/cpu/utilization")],
    )
    .converted(PERCENT),
    MetricMapping::new(
        DATABASES,
        names::DISK,
        &[Series::mean("cloudsql.googleapis.com/database/disk/utilization")],
    )
    .converted(PERCENT),
    MetricMapping::new(
        &["database"],
        names::CONNECTIONS,
        &[Series::mean("cloudsql.googleapis.com/database/network/connections")],
    ),
    MetricMapping::new(
        &["postgres"],
        names::CONNECTIONS,
        &[Series::mean("cloudsql.googleapis.com/database/postgresql/num_backends")],
    ),
    MetricMapping::new(
        DATABASES,
        names::LAG,
        &[Series::mean("cloudsql.googleapis.com/database/replication/replica_lag")],
    ),
];

/// Google also returns, and bills, the series of resources that are not monitored.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn estimate_cost(batch: &MetricQuery) -> CostEstimate {
    let series = batch.series.len() as f64;
    CostEstimate {
        calls: series,
        dollars: series * (batch.meters.len() + batch.unwatched) as f64 * PRICE,
    }
}

pub(crate) async fn measure(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
) -> Result<PartialPoints, CallError> {
    if let Some(series) = &batch.custom {
        return measure_service(session, caller, batch, series).await;
    }
    let indexes: HashMap<&str, usize> = batch
        .meters
        .iter()
        .enumerate()
        .map(|(place, meter)| (meter.handle.as_str(), place))
        .collect();
    let label = if batch.meters.iter().any(|meter| meter.class == "instance") {
        "instance_id"
    } else {
        "database_id"
    };
    let (mut points, mut error) = (Points::new(), None);
    for (place, series) in batch.series.iter().enumerate() {
        let listed =
            match list_time_series(session, caller, batch, *series, label, &mut error).await {
                // A metric that the project does not have must not cost it the others.
                Err(reason) if reason.cause == ErrorClass::Permanent => {
                    error = error.or(Some(reason));
                    continue;
                }
                listed => listed?,
            };
        for found in listed {
            let Some(meter) = indexes.get(text(&found["resource"]["labels"][label])) else {
                continue;
            };
            points.entry((*meter, place)).or_default().extend(values(&found));
        }
    }
    Ok((points, error))
}

/// Reads a metric of a managed service. All matching time series are reduced to one, which bounds the cost.
async fn measure_service(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
    series: &ServiceSeries,
) -> Result<PartialPoints, CallError> {
    // Strings in a filter are quoted as in JSON.
    let metric_type = Value::from(format!("{}/{}", series.service.namespace, series.metric.name));
    let mut filter = format!("metric.type = {metric_type}");
    for (name, value) in &series.service.dimensions {
        filter += &format!(" AND {name} = {}", Value::from(value.as_str()));
    }
    let (aligner, reducer) = match series.metric.statistic {
        Statistic::Average => ("ALIGN_MEAN", "REDUCE_MEAN"),
        Statistic::Minimum => ("ALIGN_MIN", "REDUCE_MIN"),
        Statistic::Maximum => ("ALIGN_MAX", "REDUCE_MAX"),
        Statistic::Rate => ("ALIGN_DELTA", "REDUCE_SUM"),
        Statistic::P50 => ("ALIGN_DELTA", "REDUCE_PERCENTILE_50"),
        Statistic::P95 => ("ALIGN_DELTA", "REDUCE_PERCENTILE_95"),
        Statistic::P99 => ("ALIGN_DELTA", "REDUCE_PERCENTILE_99"),
    };
    let query = [
        ("filter", filter.as_str()),
        ("aggregation.perSeriesAligner", aligner),
        ("aggregation.crossSeriesReducer", reducer),
    ];
    let mut error = None;
    let listed = list_window(session, caller, batch, &query, &mut error).await?;
    let points: Vec<f64> = listed.iter().flat_map(values).collect();
    if points.is_empty() && listed.iter().any(|found| !items(&found["points"]).is_empty()) {
        let text = format!("{metric_type} is not a number; use a percentile as its `statistic`");
        return Err(CallError::new(ErrorClass::Permanent, text));
    }
    Ok((Points::from([((0, 0), points)]), error))
}

fn values(time_series: &Value) -> impl Iterator<Item = f64> {
    let values = items(&time_series["points"]).iter().map(|point| &point["value"]);
    values
        .filter_map(|value| number(&value["doubleValue"]).or_else(|| number(&value["int64Value"])))
}

/// Returns one series per resource, summed over its disks, interfaces or databases.
async fn list_time_series(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
    series: Series,
    label: &str,
    partial_error: &mut Option<CallError>,
) -> Result<Vec<Value>, CallError> {
    let used = if series.name == MEMORY { " AND metric.labels.state = \"used\"" } else { "" };
    let query: [(&str, &str); 4] = [
        ("filter", &format!("metric.type = \"{}\"{used}", series.name)),
        ("aggregation.perSeriesAligner", if series.is_sum { "ALIGN_DELTA" } else { "ALIGN_MEAN" }),
        ("aggregation.crossSeriesReducer", "REDUCE_SUM"),
        ("aggregation.groupByFields", &format!("resource.labels.{label}")),
    ];
    list_window(session, caller, batch, &query, partial_error).await
}

/// Runs a query for the window of a batch.
async fn list_window(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
    query: &[(&str, &str)],
    partial_error: &mut Option<CallError>,
) -> Result<Vec<Value>, CallError> {
    let window: [(&str, &str); 3] = [
        ("interval.startTime", &batch.from.to_string()),
        ("interval.endTime", &batch.to.to_string()),
        ("aggregation.alignmentPeriod", &format!("{}s", batch.step.0 / 1_000)),
    ];
    let url = MONITORING.url(&[&caller.account, "timeSeries"], &[query, &window[..]].concat());
    let take = |page: &mut Value| {
        *partial_error = partial_error.take().or_else(|| missing_data(page));
        take_array(page, "timeSeries")
    };
    session.list(caller, MONITORING, (&url, ""), take).await
}

/// Returns the error of a successful response that is incomplete.
fn missing_data(page: &Value) -> Option<CallError> {
    let (code, message) = match (items(&page["executionErrors"]), items(&page["unreachable"])) {
        ([error, ..], _) => ("incomplete", text(&error["message"])),
        ([], [region, ..]) => ("unreachable", text(region)),
        ([], []) => return None,
    };
    Some(CallError::from_api(ErrorClass::Transient, code, message).context(MONITORING.service.name))
}

#[cfg(test)]
mod tests {
    use cloud::testing::{MockResponse, caller, metric_query, service_query};
    use serde_json::json;

    use super::*;
    use crate::testing::MockGoogle;

    #[tokio::test]
    async fn a_service_is_selected_by_its_quoted_dimensions() {
        let mock = MockGoogle::start(|request| {
            let expected = r#"metric.type = "a.com/b/c" AND resource.labels.id = "x\"y"&"#;
            assert!(request.query.contains(expected) && request.query.contains("REDUCE_MAX"));
            MockResponse::new(
                200,
                json!({"timeSeries": [{"points": [{"value": {"int64Value": "7"}}]}]}),
            )
        })
        .await;
        let batch = service_query(
            json!({"namespace": "a.com", "dimensions": {"resource.labels.id": "x\"y"},
            "metrics": {"m": {"name": "b/c", "statistic": "maximum"}}}),
        );
        let read = measure(&mock.google.session, &caller("shop", "all"), &batch).await;
        assert_eq!(read, Ok((Points::from([((0, 0), vec![7.0])]), None)));
    }

    #[tokio::test]
    async fn points_are_assigned_to_their_instance() {
        let mock_google = MockGoogle::start(|request| {
            let value = if request.query.contains("ALIGN_DELTA") {
                json!({"int64Value": "600"})
            } else {
                json!({"doubleValue": 0.25})
            };
            let series = |id| json!({"resource": {"type": "gce_instance", "labels": {"instance_id": id}}, "points": [{"value": value}]});
            MockResponse::new(200, json!({"timeSeries": [series("22"), series("not watched")]}))
        });
        let batch = metric_query(
            "instance",
            &["11", "22"],
            &[METRIC_MAPPINGS[0].series[0], METRIC_MAPPINGS[2].series[0]],
        );
        let (points, error) =
            measure(&mock_google.await.google.session, &caller("shop", "all"), &batch)
                .await
                .unwrap();
        assert_eq!(points, Points::from([((1, 0), vec![0.25]), ((1, 1), vec![600.0])]));
        assert_eq!(error, None);
    }

    #[tokio::test]
    async fn incomplete_response_keeps_its_points_and_reports_the_cause() {
        for (key, value, expected) in [
            (
                "executionErrors",
                json!([{"code": 4, "message": "deadline"}]),
                "incomplete: deadline",
            ),
            ("unreachable", json!(["us-east1"]), "unreachable: us-east1"),
        ] {
            let series = json!({"resource": {"labels": {"instance_id": "11"}}, "points": [{"value": {"doubleValue": 0.5}}]});
            let page = json!({"timeSeries": [series], key: value});
            let mock_google = MockGoogle::start(move |_| MockResponse::new(200, &page)).await;
            let batch = metric_query("instance", &["11"], METRIC_MAPPINGS[0].series);
            let (points, error) =
                measure(&mock_google.google.session, &caller("shop", "all"), &batch).await.unwrap();
            assert_eq!(points.len(), 1);
            assert!(error.unwrap().to_string().contains(expected));
        }
    }

    #[tokio::test]
    async fn rejected_metric_is_reported_and_the_others_are_read() {
        let series = json!({"resource": {"labels": {"instance_id": "11"}}, "points": [{"value": {"doubleValue": 0.5}}]});
        let mock_google = MockGoogle::start(move |request| match request.query.contains(MEMORY) {
            true => crate::testing::error(404, "notFound"),
            false => MockResponse::new(200, json!({"timeSeries": [series]})),
        })
        .await;
        let batch = metric_query(
            "instance",
            &["11"],
            &[Series::mean(MEMORY), METRIC_MAPPINGS[0].series[0]],
        );
        let (points, error) =
            measure(&mock_google.google.session, &caller("shop", "all"), &batch).await.unwrap();
        assert_eq!(points, Points::from([((0, 1), vec![0.5])]));
        assert!(error.unwrap().to_string().contains("notFound"));
    }
}

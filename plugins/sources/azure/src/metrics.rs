//! Azure Monitor metrics.

use cloud::{
    CallError, Caller, CloudResource, CostEstimate, ErrorClass, MetricMapping, MetricQuery,
    MetricTarget, PartialPoints, Points, Series, Service,
    json::{items, number, text},
    names,
    services::{ServiceSeries, Statistic},
};
use reqwest::Url;
use serde_json::{Value, json};

use crate::{
    databases::{MYSQL, POSTGRES, SQL, SQL_WITHOUT_STORAGE},
    machines::{MACHINE, MEMBER},
    networks::NAT,
    session::{RESOURCE_MANAGER, Session, management_url},
};

const MONITOR: Service = Service { name: "monitor", per_second: 5.0, is_shared: false };
/// Maximum resources per call; all must have the same type, region and subscription.
pub(crate) const MAX_RESOURCES: usize = 50;
/// US dollars per call. It is not documented whether a batch counts as one call, so each resource is counted.
pub(crate) const PRICE: f64 = 0.01 / 1_000.0;
pub(crate) const NO_PERCENTILES: &str = "Azure Monitor has no percentiles; use `maximum`";
const MACHINES: &[&str] = &[MACHINE, MEMBER];

pub(crate) const METRIC_MAPPINGS: &[MetricMapping] = &[
    MetricMapping::new(MACHINES, names::CPU, &[Series::mean("Percentage CPU")]),
    MetricMapping::new(MACHINES, names::MEMORY, &[Series::mean("Available Memory Percentage")])
        .converted(|free, _| Some(100.0 - free)),
    MetricMapping::new(
        MACHINES,
        names::NETWORK,
        &[Series::sum("Network In Total"), Series::sum("Network Out Total")],
    ),
    MetricMapping::new(
        MACHINES,
        names::DISK_IO,
        &[Series::sum("Disk Read Bytes"), Series::sum("Disk Write Bytes")],
    ),
    MetricMapping::new(
        &[SQL, SQL_WITHOUT_STORAGE, POSTGRES, MYSQL],
        names::CPU,
        &[Series::mean("cpu_percent")],
    ),
    MetricMapping::new(&[SQL, POSTGRES, MYSQL], names::DISK, &[Series::mean("storage_percent")]),
    MetricMapping::new(
        &[POSTGRES, MYSQL],
        names::CONNECTIONS,
        &[Series::mean("active_connections")],
    ),
    MetricMapping::new(
        &[POSTGRES],
        names::LAG,
        &[Series::mean("physical_replication_delay_in_seconds")],
    ),
    MetricMapping::new(&[MYSQL], names::LAG, &[Series::mean("replication_lag")]),
    MetricMapping::new(&[NAT], names::NETWORK, &[Series::sum("ByteCount")]),
    MetricMapping::new(&[NAT], names::DROPS, &[Series::sum("PacketDropCount")]),
];

/// Builds the metric target of a row. Its class, up to any `#`, is the resource type and metric namespace.
pub(crate) fn metric_target(
    class: &'static str,
    row: &Value,
    resource: &CloudResource,
) -> MetricTarget {
    MetricTarget {
        class,
        handle: text(&row["id"]).to_owned(),
        group: resource.region.clone().unwrap_or_default(),
        ..MetricTarget::default()
    }
}

#[expect(clippy::cast_precision_loss, reason = "a batch has at most 50")]
pub(crate) fn estimate_cost(batch: &MetricQuery) -> CostEstimate {
    CostEstimate { calls: 1.0, dollars: batch.meters.len() as f64 * PRICE }
}

pub(crate) async fn measure(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
) -> Result<PartialPoints, CallError> {
    if let Some(series) = &batch.custom {
        return measure_service(session, caller, batch, series).await;
    }
    let Some(first) = batch.meters.first() else { return Ok(PartialPoints::default()) };
    let ids: Vec<&str> =
        batch.meters.iter().map(|metric_target| metric_target.handle.as_str()).collect();
    let (caller, body) = (caller.in_region(&first.group), json!({"resourceids": ids}));
    let (mut points, mut error, mut wanted) = (Points::new(), None, batch.clone());
    let response = loop {
        let url = url(&caller, first, &wanted)?;
        let reason = match session.call(&caller, MONITOR, &url, Some(&body)).await {
            Ok(response) => break response,
            Err(reason) => reason,
        };
        // One metric that a resource does not have fails the whole query.
        match unknown_metric(&reason, &wanted.series).filter(|_| wanted.series.len() > 1) {
            Some(index) => wanted.series.remove(index),
            None => return Err(reason),
        };
        error = Some(reason);
    };
    for resource in response["values"]
        .as_array()
        .ok_or_else(|| CallError::invalid_response("`values` is missing"))?
    {
        let metric_target =
            ids.iter().position(|id| id.eq_ignore_ascii_case(text(&resource["resourceid"])));
        for metric in items(&resource["value"]) {
            let series = batch.series.iter().position(|series| {
                series.name.eq_ignore_ascii_case(text(&metric["name"]["value"]))
            });
            match (metric_error(metric), metric_target.zip(series)) {
                (Some(reason), _) => error = Some(reason.context(MONITOR.name)),
                (None, Some(index)) => {
                    let key = if batch.series[index.1].is_sum { "total" } else { "average" };
                    points.insert(
                        index,
                        items(&metric["timeseries"][0]["data"])
                            .iter()
                            .filter_map(|point| number(&point[key]))
                            .collect(),
                    );
                }
                (None, None) => {}
            }
        }
    }
    Ok((points, error))
}

/// Reads a metric of a managed service. Unlike the batch API, Resource Manager needs no region.
async fn measure_service(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
    series: &ServiceSeries,
) -> Result<PartialPoints, CallError> {
    let aggregation = match series.metric.statistic {
        Statistic::Average => "average",
        Statistic::Minimum => "minimum",
        Statistic::Maximum => "maximum",
        Statistic::Rate => "total",
        Statistic::P50 | Statistic::P95 | Statistic::P99 => {
            return Err(CallError::new(ErrorClass::Permanent, NO_PERCENTILES));
        }
    };
    let service = &series.service;
    let conditions: Vec<String> = service
        .dimensions
        .iter()
        .map(|(name, value)| format!("{name} eq '{}'", value.replace('\'', "''")))
        .collect();
    let filter = conditions.join(" and ");
    let span = format!("{}/{}", batch.from, batch.to);
    let mut query = vec![
        ("api-version", "2024-02-01"),
        ("timespan", span.as_str()),
        ("interval", interval(batch)),
        ("metricnamespace", service.namespace.as_str()),
        ("metricnames", series.metric.name.as_str()),
        ("aggregation", aggregation),
        ("$filter", filter.as_str()),
    ];
    query.retain(|(_, value)| !value.is_empty());
    let url = management_url(
        &format!("{}/providers/Microsoft.Insights/metrics", service.resource),
        &query,
    );
    let response = session.call(caller, RESOURCE_MANAGER, &url, None).await?;
    let metric = items(&response["value"])
        .first()
        .ok_or_else(|| CallError::invalid_response("`value` is missing"))?;
    let data = items(&metric["timeseries"]).iter().flat_map(|series| items(&series["data"]));
    let points = data.filter_map(|point| number(&point[aggregation])).collect();
    Ok((Points::from([((0, 0), points)]), metric_error(metric)))
}

fn interval(batch: &MetricQuery) -> &'static str {
    if batch.step.0 < 3_600_000 { "PT5M" } else { "PT1H" }
}

/// Finds the series that an error names as unknown. The message may be truncated within the name.
fn unknown_metric(error: &CallError, series: &[Series]) -> Option<usize> {
    let text = error.to_string();
    let (_, rest) = text.split_once("find metric configuration")?.1.split_once("metric: ")?;
    let name = rest.split([',', ')']).next().filter(|name| !name.is_empty())?;
    series.iter().position(|series| series.name.starts_with(name))
}

/// Returns the error of one metric in an otherwise successful response.
pub(crate) fn metric_error(metric: &Value) -> Option<CallError> {
    let code = metric["errorCode"].as_str().filter(|code| *code != "Success")?;
    let is_temporary =
        ["Throttl", "Internal", "Timeout", "Unavailable"].iter().any(|word| code.contains(word));
    let class = if is_temporary { ErrorClass::Transient } else { ErrorClass::Permanent };
    Some(CallError::from_api(class, code, text(&metric["errorMessage"])))
}

fn url(
    caller: &Caller,
    metric_target: &MetricTarget,
    batch: &MetricQuery,
) -> Result<Url, CallError> {
    // The region becomes part of the host name that receives the token.
    let region = Some(&metric_target.group)
        .filter(|region| !region.is_empty() && region.bytes().all(|c| c.is_ascii_alphanumeric()));
    let base = format!(
        "https://{}.metrics.monitor.azure.com/subscriptions/{}/metrics:getBatch",
        region.ok_or_else(|| CallError::invalid_response("a resource has no region"))?,
        caller.account
    );
    let names: Vec<&str> = batch.series.iter().map(|series| series.name).collect();
    let query: [(&str, &str); 7] = [
        ("api-version", "2024-02-01"),
        ("starttime", &batch.from.to_string()),
        ("endtime", &batch.to.to_string()),
        ("interval", interval(batch)),
        ("metricnamespace", metric_target.class.split('#').next().unwrap_or_default()),
        ("metricnames", &names.join(",")),
        ("aggregation", "average,total"),
    ];
    Url::parse_with_params(&base, query).map_err(CallError::invalid_response)
}

#[cfg(test)]
mod tests {
    use cloud::testing::{MockResponse, caller, metric_query, service_query};

    use super::*;
    use crate::testing::MockAzure;

    #[tokio::test]
    async fn a_service_is_selected_by_its_quoted_dimensions() {
        let mock = MockAzure::start(|request| {
            assert_eq!(request.path, "/bus/providers/Microsoft.Insights/metrics");
            assert!(
                request
                    .query
                    .ends_with("PT5M&metricnames=In&aggregation=total&$filter=Entity eq 'a''b'&")
            );
            MockResponse::new(
                200,
                json!({"value": [{"timeseries": [{"data": [{"total": 7}, {}]}]}]}),
            )
        })
        .await;
        let batch = service_query(json!({"resource": "/bus", "dimensions": {"Entity": "a'b"},
            "metrics": {"m": {"name": "In", "statistic": "rate"}}}));
        let read = measure(&mock.azure.session, &caller("sub", "all"), &batch).await;
        assert_eq!(read, Ok((Points::from([((0, 0), vec![7.0])]), None)));
    }

    #[tokio::test]
    async fn failed_metric_in_a_successful_response_is_reported() {
        let metric = |name: &str, code: &str| json!({"name": {"value": name}, "errorCode": code, "timeseries": [{"data": [{"average": 7.5, "total": 300}, {"timeStamp": "without a value"}]}]});
        let values = json!([{"resourceid": "/B", "value": [metric("Percentage CPU", "Success"), metric("Network In Total", "Success")]},
            {"resourceid": "/a", "value": [metric("Percentage CPU", "Throttled")]}]);
        let mock_azure =
            MockAzure::start(move |_| MockResponse::new(200, json!({"values": values}))).await;
        let batch = metric_query(
            MACHINE,
            &["/a", "/b"],
            &[METRIC_MAPPINGS[0].series[0], METRIC_MAPPINGS[2].series[0]],
        );
        let (points, error) =
            measure(&mock_azure.azure.session, &caller("sub", "all"), &batch).await.unwrap();
        assert_eq!(points, Points::from([((1, 0), vec![7.5]), ((1, 1), vec![300.0])]));
        assert!(
            error.is_some_and(|error| error.cause == ErrorClass::Transient
                && error.to_string().contains("Throttled"))
        );
    }

    #[test]
    fn hyperscale_databases_are_not_queried_for_storage() {
        for (tier, expected) in [("GeneralPurpose", 2), ("Hyperscale", 1), ("DataWarehouse", 1)] {
            let mut row = crate::testing::row(SQL, "db", json!({"status": "Online"}));
            row["sku"] = json!({"tier": tier});
            let target =
                crate::databases::to_resource(&row).unwrap().unwrap().metric_target.unwrap();
            let mappings = METRIC_MAPPINGS.iter().filter(|one| one.classes.contains(&target.class));
            assert_eq!(mappings.count(), expected, "{tier}");
            let url = url(&caller("sub", "all"), &target, &metric_query(SQL, &[], &[])).unwrap();
            assert!(url.query_pairs().any(|(key, value)| key == "metricnamespace" && value == SQL));
        }
    }

    #[tokio::test]
    async fn unknown_metric_is_reported_and_the_others_are_read() {
        let mock_azure = MockAzure::start(|request| {
            if request.query.contains("storage_percent") {
                let message = "Failed to find metric configuration for provider: Microsoft.Sql, resource Type: \
                    servers/databases, metric: storage_percent, Valid metrics: cpu_percent";
                return MockResponse::new(400, json!({"code": "BadRequest", "message": message}));
            }
            let cpu = json!({"name": {"value": "cpu_percent"}, "timeseries": [{"data": [{"average": 4}]}]});
            MockResponse::new(200, json!({"values": [{"resourceid": "/a", "value": [cpu]}]}))
        })
        .await;
        let batch =
            metric_query(SQL, &["/a"], &["storage_percent", "cpu_percent"].map(Series::mean));
        let (points, error) =
            measure(&mock_azure.azure.session, &caller("sub", "all"), &batch).await.unwrap();
        assert_eq!(points, Points::from([((0, 1), vec![4.0])]));
        assert!(error.unwrap().to_string().contains("storage_percent"));
    }
}

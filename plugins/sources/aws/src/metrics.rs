//! CloudWatch metrics.

use aws_sdk_cloudwatch::{
    Client,
    types::{
        Dimension, Metric, MetricDataQuery, MetricDataResult, MetricStat,
        builders::MetricStatBuilder,
    },
};
use aws_smithy_types::DateTime;
use cloud::{
    CallError, Caller, CostEstimate, ErrorClass, MetricMapping, MetricQuery, MetricTarget,
    PartialPoints, Points, Series, Service, names,
    services::{ServiceSeries, Statistic},
};

use crate::{
    session::Session,
    zones::{self, Page},
};

const CLOUDWATCH: Service = Service { name: "cloudwatch", per_second: 10.0, is_shared: false };
/// Maximum number of queries in one `GetMetricData` call.
pub(crate) const MAX_QUERIES: usize = 500;
/// US dollars per requested series, whether it exists or not.
const PRICE: f64 = 0.01 / 1_000.0;
const DATABASES: &[&str] = &["database", "replica", "aurora"];

pub(crate) const METRIC_MAPPINGS: &[MetricMapping] = &[
    MetricMapping::new(
        &["instance", "windows", "database", "replica", "aurora"],
        names::CPU,
        &[Series::mean("CPUUtilization")],
    ),
    MetricMapping::new(&["instance"], names::MEMORY, &[Series::mean("CWAgent/mem_used_percent")]),
    MetricMapping::new(
        &["windows"],
        names::MEMORY,
        &[Series::mean("CWAgent/Memory % Committed Bytes In Use")],
    ),
    MetricMapping::new(
        &["instance", "windows"],
        names::NETWORK,
        &[Series::sum("NetworkIn"), Series::sum("NetworkOut")],
    ),
    MetricMapping::new(
        &["volume"],
        names::DISK_IO,
        &[Series::sum("VolumeReadBytes"), Series::sum("VolumeWriteBytes")],
    ),
    MetricMapping::new(&["database", "replica"], names::DISK, &[Series::mean("FreeStorageSpace")])
        .converted(|free, all| Some((100.0 - free * 100.0 / all?).max(0.0))),
    MetricMapping::new(DATABASES, names::CONNECTIONS, &[Series::mean("DatabaseConnections")]),
    // The lag is -1 while replication is not active.
    MetricMapping::new(&["replica"], names::LAG, &[Series::mean("ReplicaLag")])
        .converted(|lag, _| (lag >= 0.0).then_some(lag)),
    // In milliseconds. The writer of a cluster has no data points.
    MetricMapping::new(&["aurora"], names::LAG, &[Series::mean("AuroraReplicaLag")])
        .converted(|lag, _| (lag >= 0.0).then_some(lag / 1_000.0)),
    MetricMapping::new(
        &["nat"],
        names::NETWORK,
        &[Series::sum("BytesInFromSource"), Series::sum("BytesInFromDestination")],
    ),
    MetricMapping::new(&["nat"], names::DROPS, &[Series::sum("PacketsDropCount")]),
    MetricMapping::new(&["nat"], names::PORT_ERRORS, &[Series::sum("ErrorPortAllocation")]),
];

#[expect(clippy::cast_precision_loss, reason = "a batch has at most 500")]
pub(crate) fn estimate_cost(batch: &MetricQuery) -> CostEstimate {
    CostEstimate { calls: 1.0, dollars: (batch.meters.len() * batch.series.len()) as f64 * PRICE }
}

pub(crate) async fn measure(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
) -> Result<PartialPoints, CallError> {
    let results = zones::all(&|page| results(session, caller, batch, page), None).await?;
    fn failure(result: &MetricDataResult) -> Option<&str> {
        result
            .status_code()
            .map(|code| code.as_str())
            .filter(|code| !["Complete", "PartialData"].contains(code))
    }
    let error = results.iter().find_map(failure).map(|code| {
        let class =
            if code == "InternalError" { ErrorClass::Transient } else { ErrorClass::Permanent };
        CallError::from_api(class, code, "").context("cloudwatch: GetMetricData")
    });
    let mut points = Points::new();
    for result in results.iter().filter(|result| failure(result).is_none()) {
        let index = result.id().and_then(|id| id.strip_prefix('m')?.split_once('_'));
        let index = index.and_then(|(metric_target, series)| {
            metric_target.parse().ok().zip(series.parse().ok())
        });
        points
            .entry(index.ok_or_else(|| {
                CallError::invalid_response("it contains a series that was not requested")
            })?)
            .or_default()
            .extend(result.values());
    }
    Ok((points, error))
}

async fn results(
    session: &Session,
    caller: &Caller,
    batch: &MetricQuery,
    (token, _): Page,
) -> Result<(Vec<MetricDataResult>, Option<String>), CallError> {
    let request = |config: &_| {
        let each = batch.meters.iter().enumerate().flat_map(|(m, metric_target)| {
            batch.series.iter().enumerate().map(move |(s, series)| {
                data_query(format!("m{m}_{s}"), metric_target, *series, batch)
            })
        });
        let request =
            Client::new(config).get_metric_data().set_metric_data_queries(Some(each.collect()));
        request
            .start_time(DateTime::from_millis(batch.from.0))
            .end_time(DateTime::from_millis(batch.to.0))
            .set_next_token(token.clone())
            .send()
    };
    let page = session.call(caller, (CLOUDWATCH, "GetMetricData"), request).await?;
    Ok((page.metric_data_results.unwrap_or_default(), page.next_token))
}

fn data_query(
    id: String,
    metric_target: &MetricTarget,
    series: Series,
    batch: &MetricQuery,
) -> MetricDataQuery {
    let stat =
        batch.custom.as_ref().map_or_else(|| resource_stat(metric_target, series), service_stat);
    let period = i32::try_from(batch.step.0 / 1_000).unwrap_or(i32::MAX);
    MetricDataQuery::builder().id(id).metric_stat(stat.period(period).build()).build()
}

fn resource_stat(metric_target: &MetricTarget, series: Series) -> MetricStatBuilder {
    let (namespace, dimension) = match metric_target.class {
        "instance" | "windows" => ("AWS/EC2", "InstanceId"),
        "volume" => ("AWS/EBS", "VolumeId"),
        "nat" => ("AWS/NATGateway", "NatGatewayId"),
        _ => ("AWS/RDS", "DBInstanceIdentifier"),
    };
    let (namespace, name) = series.name.split_once('/').unwrap_or((namespace, series.name));
    let dimension = Dimension::builder().name(dimension).value(&metric_target.handle).build();
    let metric =
        Metric::builder().namespace(namespace).metric_name(name).dimensions(dimension).build();
    MetricStat::builder().metric(metric).stat(if series.is_sum { "Sum" } else { "Average" })
}

fn service_stat(series: &ServiceSeries) -> MetricStatBuilder {
    let mut metric =
        Metric::builder().namespace(&series.service.namespace).metric_name(&series.metric.name);
    for (name, value) in &series.service.dimensions {
        metric = metric.dimensions(Dimension::builder().name(name).value(value).build());
    }
    MetricStat::builder().metric(metric.build()).stat(match series.metric.statistic {
        Statistic::Average => "Average",
        Statistic::Minimum => "Minimum",
        Statistic::Maximum => "Maximum",
        Statistic::Rate => "Sum",
        Statistic::P50 => "p50",
        Statistic::P95 => "p95",
        Statistic::P99 => "p99",
    })
}

#[cfg(test)]
mod tests {
    use cloud::testing::{MockResponse, Server, caller, metric_query};

    use super::*;
    use crate::{
        declared::Role,
        testing::{ACCOUNT, aws, error},
    };

    #[tokio::test]
    async fn a_role_that_cannot_be_assumed_leaves_the_read_free_to_be_retried() {
        let failures = [(500, "InternalFailure"), (400, "Throttling"), (403, "AccessDenied")];
        let tried = failures.map(async |(status, code)| {
            let server = Server::start(move |_| error(status, code)).await;
            let role = Role {
                role_arn: format!("arn:aws:iam::{ACCOUNT}:role/monitor"),
                external_id: None,
            };
            let (aws, query) = (
                aws(&server, vec![role]),
                metric_query("instance", &["i-1"], METRIC_MAPPINGS[0].series),
            );
            let failure =
                measure(&aws.session, &caller(ACCOUNT, "eu-west-1"), &query).await.unwrap_err();
            assert_eq!(failure.cause, ErrorClass::NoCredentials, "{failure}");
        });
        futures_util::future::join_all(tried).await;
    }

    #[tokio::test]
    async fn an_error_in_cbor_keeps_its_code_and_message() {
        let body = b"\xa2\x66__type\x6cAccessDenied\x67message\x68not here";
        let response = MockResponse::binary(400, body).with("smithy-protocol", "rpc-v2-cbor");
        let server = Server::start(move |_| response.clone()).await;
        let aws = aws(&server, Vec::new());
        let query = metric_query("instance", &["i-1"], METRIC_MAPPINGS[0].series);
        let failure =
            measure(&aws.session, &caller(ACCOUNT, "eu-west-1"), &query).await.unwrap_err();
        assert_eq!(failure.cause, ErrorClass::Denied, "{failure}");
        assert!(failure.to_string().contains("AccessDenied: not here"), "{failure}");
    }

    #[test]
    fn replica_lag_is_in_seconds_for_every_engine() {
        for (class, reported) in [("replica", 1.5), ("aurora", 1_500.0)] {
            let lag = METRIC_MAPPINGS
                .iter()
                .find(|one| one.metric == names::LAG && one.classes.contains(&class));
            assert_eq!((lag.unwrap().value)(reported, None), Some(1.5));
        }
    }
}

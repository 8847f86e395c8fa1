//! CloudWatch metrics.

use aws_sdk_cloudwatch::{
    Client,
    types::{Dimension, Metric, MetricDataQuery, MetricDataResult, MetricStat},
};
use aws_smithy_types::DateTime;
use cloud::{Asked, Caller, Cause, Gauge, Meter, Points, Quote, Series, Service, Trouble, names};

use crate::{
    session::Session,
    zones::{self, Page},
};

const CLOUDWATCH: Service = Service { name: "cloudwatch", per_second: 10.0, is_shared: false };
/// Maximum number of queries in one `GetMetricData` call.
pub(crate) const MOST_QUERIES: usize = 500;
/// US dollars per requested series, whether it exists or not.
const PRICE: f64 = 0.01 / 1_000.0;
const DATABASES: &[&str] = &["database", "replica", "aurora"];

pub(crate) const GAUGES: &[Gauge] = &[
    Gauge::new(
        &["instance", "database", "replica", "aurora"],
        names::CPU,
        &[Series::mean("CPUUtilization")],
    ),
    Gauge::new(&["instance"], names::MEMORY, &[Series::mean("CWAgent/mem_used_percent")]),
    Gauge::new(
        &["instance"],
        names::NETWORK,
        &[Series::sum("NetworkIn"), Series::sum("NetworkOut")],
    ),
    Gauge::new(
        &["volume"],
        names::DISK_IO,
        &[Series::sum("VolumeReadBytes"), Series::sum("VolumeWriteBytes")],
    ),
    Gauge::new(&["database", "replica"], names::DISK, &[Series::mean("FreeStorageSpace")])
        .by(|free, all| Some((100.0 - free * 100.0 / all?).max(0.0))),
    Gauge::new(DATABASES, names::CONNECTIONS, &[Series::mean("DatabaseConnections")]),
    // The lag is -1 while replication is not active.
    Gauge::new(&["replica"], names::LAG, &[Series::mean("ReplicaLag")])
        .by(|lag, _| (lag >= 0.0).then_some(lag)),
];

#[expect(clippy::cast_precision_loss, reason = "a batch has at most 500")]
pub(crate) fn quote(asked: &Asked) -> Quote {
    Quote { calls: 1.0, dollars: (asked.meters.len() * asked.series.len()) as f64 * PRICE }
}

pub(crate) async fn measure(
    session: &Session,
    caller: &Caller,
    asked: &Asked,
) -> Result<Points, Trouble> {
    let results = zones::all(&|page| results(session, caller, asked, page), None).await?;
    fn failure(result: &MetricDataResult) -> Option<&str> {
        result
            .status_code()
            .map(|code| code.as_str())
            .filter(|code| !["Complete", "PartialData"].contains(code))
    }
    if let Some(code) = results
        .first()
        .and_then(failure)
        .filter(|_| results.iter().all(|result| failure(result).is_some()))
    {
        return Err(Trouble::said(Cause::Refused, code, "").at("cloudwatch: GetMetricData"));
    }
    let mut points = Points::new();
    for result in results.iter().filter(|result| failure(result).is_none()) {
        let place = result.id().and_then(|id| id.strip_prefix('m')?.split_once('_'));
        let place = place.and_then(|(meter, series)| meter.parse().ok().zip(series.parse().ok()));
        points
            .entry(place.ok_or_else(|| Trouble::garbled("it contains a series that was not requested"))?)
            .or_default()
            .extend(result.values());
    }
    Ok(points)
}

async fn results(
    session: &Session,
    caller: &Caller,
    asked: &Asked,
    (token, _): Page,
) -> Result<(Vec<MetricDataResult>, Option<String>), Trouble> {
    let ask = |config: &_| {
        let each = asked.meters.iter().enumerate().flat_map(|(m, meter)| {
            asked
                .series
                .iter()
                .enumerate()
                .map(move |(s, series)| query(format!("m{m}_{s}"), meter, *series, asked))
        });
        let ask =
            Client::new(config).get_metric_data().set_metric_data_queries(Some(each.collect()));
        ask.start_time(DateTime::from_millis(asked.from.0))
            .end_time(DateTime::from_millis(asked.to.0))
            .set_next_token(token.clone())
            .send()
    };
    let page = session.call(caller, (CLOUDWATCH, "GetMetricData"), ask).await?;
    Ok((page.metric_data_results.unwrap_or_default(), page.next_token))
}

fn query(id: String, meter: &Meter, series: Series, asked: &Asked) -> MetricDataQuery {
    let (namespace, dimension) = match meter.class {
        "instance" => ("AWS/EC2", "InstanceId"),
        "volume" => ("AWS/EBS", "VolumeId"),
        _ => ("AWS/RDS", "DBInstanceIdentifier"),
    };
    let (namespace, name) = series.name.split_once('/').unwrap_or((namespace, series.name));
    let dimension = Dimension::builder().name(dimension).value(&meter.handle).build();
    let metric =
        Metric::builder().namespace(namespace).metric_name(name).dimensions(dimension).build();
    let period = i32::try_from(asked.step.0 / 1_000).unwrap_or(i32::MAX);
    let stat = MetricStat::builder()
        .metric(metric)
        .period(period)
        .stat(if series.is_sum { "Sum" } else { "Average" })
        .build();
    MetricDataQuery::builder().id(id).metric_stat(stat).build()
}

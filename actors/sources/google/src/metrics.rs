//! Cloud Monitoring metrics.

use std::collections::HashMap;

use cloud::{
    Asked, Caller, Gauge, Points, Quote, Series, Service, Trouble,
    json::{items, number, text},
    names,
};
use serde_json::Value;

use crate::session::{Api, Session, taken};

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

pub(crate) const GAUGES: &[Gauge] = &[
    Gauge::new(
        INSTANCE,
        names::CPU,
        &[Series::mean("compute.googleapis.com/instance/cpu/utilization")],
    )
    .by(PERCENT),
    Gauge::new(INSTANCE, names::MEMORY, &[Series::mean(MEMORY)]),
    Gauge::new(
        INSTANCE,
        names::NETWORK,
        &[
            Series::sum("compute.googleapis.com/instance/network/received_bytes_count"),
            Series::sum("compute.googleapis.com/instance/network/sent_bytes_count"),
        ],
    ),
    Gauge::new(
        INSTANCE,
        names::DISK_IO,
        &[
            Series::sum("compute.googleapis.com/instance/disk/read_bytes_count"),
            Series::sum("compute.googleapis.com/instance/disk/write_bytes_count"),
        ],
    ),
    Gauge::new(
        DATABASES,
        names::CPU,
        &[Series::mean("cloudsql.googleapis.com/database/cpu/utilization")],
    )
    .by(PERCENT),
    Gauge::new(
        DATABASES,
        names::DISK,
        &[Series::mean("cloudsql.googleapis.com/database/disk/utilization")],
    )
    .by(PERCENT),
    Gauge::new(
        &["database"],
        names::CONNECTIONS,
        &[Series::mean("cloudsql.googleapis.com/database/network/connections")],
    ),
    Gauge::new(
        &["postgres"],
        names::CONNECTIONS,
        &[Series::mean("cloudsql.googleapis.com/database/postgresql/num_backends")],
    ),
    Gauge::new(
        DATABASES,
        names::LAG,
        &[Series::mean("cloudsql.googleapis.com/database/replication/replica_lag")],
    ),
];

/// Google also returns, and bills, the series of resources that are not monitored.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub(crate) fn quote(asked: &Asked) -> Quote {
    let series = asked.series.len() as f64;
    Quote { calls: series, dollars: series * (asked.meters.len() + asked.unwatched) as f64 * PRICE }
}

pub(crate) async fn measure(
    session: &Session,
    caller: &Caller,
    asked: &Asked,
) -> Result<Points, Trouble> {
    let places: HashMap<&str, usize> = asked
        .meters
        .iter()
        .enumerate()
        .map(|(place, meter)| (meter.handle.as_str(), place))
        .collect();
    let label = if asked.meters.iter().any(|meter| meter.class == "instance") {
        "instance_id"
    } else {
        "database_id"
    };
    let mut points = Points::new();
    for (place, series) in asked.series.iter().enumerate() {
        for found in answered(session, caller, asked, *series, label).await? {
            let Some(meter) = places.get(text(&found["resource"]["labels"][label])) else {
                continue;
            };
            let value = |point: &Value| {
                number(&point["value"]["doubleValue"])
                    .or_else(|| number(&point["value"]["int64Value"]))
            };
            points
                .entry((*meter, place))
                .or_default()
                .extend(items(&found["points"]).iter().filter_map(value));
        }
    }
    Ok(points)
}

/// Returns one series per resource, summed over its disks, interfaces or databases.
async fn answered(
    session: &Session,
    caller: &Caller,
    asked: &Asked,
    series: Series,
    label: &str,
) -> Result<Vec<Value>, Trouble> {
    let used = if series.name == MEMORY { " AND metric.labels.state = \"used\"" } else { "" };
    let query: [(&str, &str); 7] = [
        ("filter", &format!("metric.type = \"{}\"{used}", series.name)),
        ("interval.startTime", &asked.from.to_string()),
        ("interval.endTime", &asked.to.to_string()),
        ("aggregation.alignmentPeriod", &format!("{}s", asked.step.0 / 1_000)),
        ("aggregation.perSeriesAligner", if series.is_sum { "ALIGN_DELTA" } else { "ALIGN_MEAN" }),
        ("aggregation.crossSeriesReducer", "REDUCE_SUM"),
        ("aggregation.groupByFields", &format!("resource.labels.{label}")),
    ];
    let url = MONITORING.url(&[&caller.account, "timeSeries"], &query);
    session.list(caller, MONITORING, (&url, ""), |page| taken(page, "timeSeries")).await
}

#[cfg(test)]
mod tests {
    use cloud::testing::{Answer, asked, caller};
    use serde_json::json;

    use super::*;
    use crate::testing::Fake;

    #[tokio::test]
    async fn points_go_to_the_instance_that_they_are_of() {
        let fake = Fake::start(|request| {
            let value = if request.query.contains("ALIGN_DELTA") {
                json!({"int64Value": "600"})
            } else {
                json!({"doubleValue": 0.25})
            };
            let series = |id| json!({"resource": {"type": "gce_instance", "labels": {"instance_id": id}}, "points": [{"value": value}]});
            Answer::new(200, json!({"timeSeries": [series("22"), series("not watched")]}))
        });
        let asked = asked("instance", &["11", "22"], &[GAUGES[0].series[0], GAUGES[2].series[0]]);
        let points =
            measure(&fake.await.google.session, &caller("shop", "all"), &asked).await.unwrap();
        assert_eq!(points, Points::from([((1, 0), vec![0.25]), ((1, 1), vec![600.0])]));
    }
}

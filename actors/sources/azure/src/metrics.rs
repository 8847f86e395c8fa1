//! Azure Monitor metrics.

use cloud::{
    Asked, Caller, Cause, Gauge, Meter, Points, Quote, Series, Service, Thing, Trouble,
    json::{items, number, text},
    names,
};
use reqwest::Url;
use serde_json::{Value, json};

use crate::{
    databases::{MYSQL, POSTGRES, SQL, TYPES},
    machines::{MACHINE, MEMBER},
    session::Session,
};

const MONITOR: Service = Service { name: "monitor", per_second: 5.0, is_shared: false };
/// Maximum resources per call; all must have the same type, region and subscription.
pub(crate) const MOST_RESOURCES: usize = 50;
/// US dollars per call. It is not documented whether a batch counts as one call, so each resource is counted.
pub(crate) const PRICE: f64 = 0.01 / 1_000.0;
const MACHINES: &[&str] = &[MACHINE, MEMBER];

pub(crate) const GAUGES: &[Gauge] = &[
    Gauge::new(MACHINES, names::CPU, &[Series::mean("Percentage CPU")]),
    Gauge::new(MACHINES, names::MEMORY, &[Series::mean("Available Memory Percentage")])
        .by(|free, _| Some(100.0 - free)),
    Gauge::new(
        MACHINES,
        names::NETWORK,
        &[Series::sum("Network In Total"), Series::sum("Network Out Total")],
    ),
    Gauge::new(
        MACHINES,
        names::DISK_IO,
        &[Series::sum("Disk Read Bytes"), Series::sum("Disk Write Bytes")],
    ),
    Gauge::new(&TYPES, names::CPU, &[Series::mean("cpu_percent")]),
    Gauge::new(&[SQL, POSTGRES, MYSQL], names::DISK, &[Series::mean("storage_percent")]),
    Gauge::new(&[POSTGRES, MYSQL], names::CONNECTIONS, &[Series::mean("active_connections")]),
    Gauge::new(&[POSTGRES], names::LAG, &[Series::mean("physical_replication_delay_in_seconds")]),
    Gauge::new(&[MYSQL], names::LAG, &[Series::mean("replication_lag")]),
];

/// Builds the metric target of a row. Its class is the resource type, which is also the metric namespace.
pub(crate) fn meter(class: &'static str, row: &Value, thing: &Thing) -> Meter {
    Meter {
        class,
        handle: text(&row["id"]).to_owned(),
        group: thing.region.clone().unwrap_or_default(),
        ..Meter::default()
    }
}

#[expect(clippy::cast_precision_loss, reason = "a batch has at most 50")]
pub(crate) fn quote(asked: &Asked) -> Quote {
    Quote { calls: 1.0, dollars: asked.meters.len() as f64 * PRICE }
}

pub(crate) async fn measure(
    session: &Session,
    caller: &Caller,
    asked: &Asked,
) -> Result<Points, Trouble> {
    let Some(first) = asked.meters.first() else { return Ok(Points::new()) };
    let ids: Vec<&str> = asked.meters.iter().map(|meter| meter.handle.as_str()).collect();
    let answer = session
        .call(
            &caller.within(&first.group),
            MONITOR,
            &url(caller, first, asked)?,
            Some(&json!({"resourceids": ids})),
        )
        .await?;
    let (mut points, mut trouble) = (Points::new(), None);
    for resource in
        answer["values"].as_array().ok_or_else(|| Trouble::garbled("`values` is missing"))?
    {
        let meter =
            ids.iter().position(|id| id.eq_ignore_ascii_case(text(&resource["resourceid"])));
        for metric in items(&resource["value"]) {
            let series = asked.series.iter().position(|series| {
                series.name.eq_ignore_ascii_case(text(&metric["name"]["value"]))
            });
            match (refused(metric), meter.zip(series)) {
                (Some(why), _) => trouble = Some(why),
                (None, Some(place)) => {
                    let key = if asked.series[place.1].is_sum { "total" } else { "average" };
                    points.insert(
                        place,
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
    trouble
        .filter(|_| points.is_empty())
        .map_or(Ok(points), |trouble| Err(trouble.at(MONITOR.name)))
}

/// Returns the error of one metric in an otherwise successful response.
pub(crate) fn refused(metric: &Value) -> Option<Trouble> {
    let code = metric["errorCode"].as_str().filter(|code| *code != "Success")?;
    Some(Trouble::said(Cause::Refused, code, text(&metric["errorMessage"])))
}

fn url(caller: &Caller, meter: &Meter, asked: &Asked) -> Result<Url, Trouble> {
    // The region becomes part of the host name that receives the token.
    let region = Some(&meter.group)
        .filter(|region| !region.is_empty() && region.bytes().all(|c| c.is_ascii_alphanumeric()));
    let base = format!(
        "https://{}.metrics.monitor.azure.com/subscriptions/{}/metrics:getBatch",
        region.ok_or_else(|| Trouble::garbled("a resource has no region"))?,
        caller.account
    );
    let names: Vec<&str> = asked.series.iter().map(|series| series.name).collect();
    let query: [(&str, &str); 7] = [
        ("api-version", "2024-02-01"),
        ("starttime", &asked.from.to_string()),
        ("endtime", &asked.to.to_string()),
        ("interval", if asked.step.0 < 3_600_000 { "PT5M" } else { "PT1H" }),
        ("metricnamespace", meter.class),
        ("metricnames", &names.join(",")),
        ("aggregation", "average,total"),
    ];
    Url::parse_with_params(&base, query).map_err(Trouble::garbled)
}

#[cfg(test)]
mod tests {
    use cloud::testing::{Answer, asked, caller};

    use super::*;
    use crate::testing::Fake;

    #[tokio::test]
    async fn a_metric_that_fails_inside_a_success_is_absent_and_the_others_are_read() {
        let metric = |name: &str, code: &str| json!({"name": {"value": name}, "errorCode": code, "timeseries": [{"data": [{"average": 7.5, "total": 300}, {"timeStamp": "without a value"}]}]});
        let values = json!([{"resourceid": "/B", "value": [metric("Percentage CPU", "Success"), metric("Network In Total", "Success")]},
            {"resourceid": "/a", "value": [metric("Percentage CPU", "Throttled")]}]);
        let fake = Fake::start(move |_| Answer::new(200, json!({"values": values}))).await;
        let asked = asked(MACHINE, &["/a", "/b"], &[GAUGES[0].series[0], GAUGES[2].series[0]]);
        let points = measure(&fake.azure.session, &caller("sub", "all"), &asked).await.unwrap();
        assert_eq!(points, Points::from([((1, 0), vec![7.5]), ((1, 1), vec![300.0])]));
    }
}

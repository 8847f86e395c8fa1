//! Status endpoints: build info, scrape targets and TSDB statistics.

use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use history::Asking;
use model::WallTime;
use promql::{Answer, Query, Steps};
use serde_json::{Value, json};
use series::NAME;

use super::{Failure, Params, here, history, json};
use crate::access::Asked;

/// The Prometheus version whose query language and API are implemented. Grafana uses it to choose its calls.
const LIKE: &str = "3.14.0";
/// Without `start`, only series with a sample within this many milliseconds are counted.
const ACTIVE: i64 = 3_600_000;

pub(super) fn success(data: &Value) -> Response {
    Json(json!({"status": "success", "data": data})).into_response()
}

pub(super) fn moment(at: Option<i64>) -> String {
    at.map_or_else(|| "0001-01-01T00:00:00Z".to_owned(), |at| WallTime(at).to_string())
}

pub(super) async fn build() -> Response {
    success(
        &json!({"application": "Bellwether", "version": LIKE, "revision": env!("CARGO_PKG_VERSION"),
        "branch": "", "buildUser": "", "buildDate": "", "goVersion": ""}),
    )
}

/// Lists scrape targets. Health comes from the `up` series, which also covers targets that other nodes scrape.
pub(super) async fn targets(Asked(api): Asked, params: Params) -> Result<Response, Failure> {
    let targets = history(&api)?.targets();
    here(&api, params, move |params, asking, _| {
        let found = promql::evaluate(asking.store, &Query::parse("up")?, Steps::at(params.now), &asking.bounds)?;
        let ups = if let Answer::Vector(all) = found.answer { all } else { Vec::new() };
        let ups: std::collections::HashMap<_, _> = ups.into_iter().map(|up| (up.labels.with(NAME, ""), up.samples.values == [1.0])).collect();
        let shown = targets.iter().map(|target| {
            let up = ups.get(&target.labels).map_or("unknown", |is_up| if *is_up { "up" } else { "down" });
            json!({"scrapePool": target.job, "scrapeUrl": target.url, "labels": json::labels(&target.labels), "health": up,
                "lastError": target.error.as_deref().unwrap_or(""), "lastScrape": moment(target.at), "lastScrapeDuration": target.seconds})
        });
        Ok(json!({"activeTargets": shown.collect::<Value>(), "droppedTargets": []}).to_string())
    }).await
}

pub(super) async fn store(Asked(api): Asked, params: Params) -> Result<Response, Failure> {
    here(&api, params, |params, Asking { store, .. }, _| {
        let range = params.time("start")?.unwrap_or(params.now - ACTIVE)..=*params.range()?.end();
        let (top, usage) = (store.top(&params.selectors()?, &range, params.limit()?.unwrap_or(10).min(10_000)), store.usage());
        let named = |all: &[(String, u64)]| all.iter().map(|(name, value)| json!({"name": name, "value": value})).collect::<Value>();
        Ok(json!({
            "headStats": {"numSeries": top.series, "minTime": range.start(), "maxTime": params.now},
            "seriesCountByMetricName": named(&top.metrics),
            "seriesCountByJob": named(&top.jobs),
            "labelValueCountByLabelName": named(&top.labels),
            "memoryInBytesByLabelName": named(&top.bytes),
            "seriesCountByLabelValuePair": named(&top.pairs),
            "storage": {"series": usage.series, "samples": usage.samples, "parts": usage.parts, "diskBytes": usage.disk_bytes,
                "memoryBytes": usage.series_bytes + usage.head_bytes, "minTime": usage.oldest},
        }).to_string())
    }).await
}

pub(super) async fn compact(Asked(api): Asked) -> Result<StatusCode, Failure> {
    history(&api)?.compact().await?;
    Ok(StatusCode::NO_CONTENT)
}

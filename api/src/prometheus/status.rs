//! Status endpoints: build info, scrape targets and TSDB statistics.

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use history::TargetState;
use model::WallTime;
use promql::{Query, QueryValue, Steps};
use serde_json::{Value, json};
use series::{NAME, Scope};

use super::{Params, PrometheusError, history, json, run_query};
use crate::access::RequestContext;

/// The Prometheus version whose query language and API are implemented. Grafana uses it to choose its calls.
const PROMETHEUS_VERSION: &str = "3.14.0";
/// Without `start`, only series with a sample within this many milliseconds are counted.
const ACTIVE_WINDOW_MS: i64 = 3_600_000;

pub(super) fn success(data: &Value) -> Response {
    Json(json!({"status": "success", "data": data})).into_response()
}

pub(super) fn format_time(at: Option<i64>) -> String {
    at.map_or_else(|| "0001-01-01T00:00:00Z".to_owned(), |at| WallTime(at).to_string())
}

pub(super) async fn build() -> Response {
    success(
        &json!({"application": "Bellwether", "version": PROMETHEUS_VERSION, "revision": env!("CARGO_PKG_VERSION"),
        "branch": "", "buildUser": "", "buildDate": "", "goVersion": ""}),
    )
}

/// Returns true if the target's job or its labels are within the scope.
pub(super) fn is_visible(target: &TargetState, scope: &Scope) -> bool {
    scope.contains(&target.scope) || scope.includes(|name| target.labels.get(name))
}

/// Lists scrape targets. Health comes from the `up` series, which also covers targets that other nodes scrape.
pub(super) async fn targets(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    let targets = history(&api)?.targets_of_cluster().await;
    run_query(&api, params, move |params, context, _| {
        let found = promql::evaluate(context.store, &Query::parse("up")?, Steps::at(params.now), &context.bounds)?;
        let ups = if let QueryValue::Vector(all) = found.value { all } else { Vec::new() };
        let ups: std::collections::HashMap<_, _> = ups.into_iter().map(|up| (up.labels.with(NAME, ""), up.samples.values == [1.0])).collect();
        let own = targets.iter().filter(|target| is_visible(target, &context.bounds.scope));
        let displayed = own.map(|target| {
            let up = ups.get(&target.labels).filter(|_| !target.is_unmonitored).map_or("unknown", |is_up| if *is_up { "up" } else { "down" });
            json!({"scrapePool": target.job, "scrapeUrl": target.url, "labels": json::labels(&target.labels), "health": up,
                "lastError": target.error.as_deref().unwrap_or(""), "lastScrape": format_time(target.at), "lastScrapeDuration": target.seconds,
                "scrapeInterval": target.interval.to_string(), "scrapeTimeout": target.timeout.to_string()})
        });
        Ok(json!({"activeTargets": displayed.collect::<Value>(), "droppedTargets": []}).to_string())
    }).await
}

pub(super) async fn store(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    run_query(&api, params, |params, context, _| {
        let store = context.store;
        let range = params.time("start")?.unwrap_or(params.now - ACTIVE_WINDOW_MS)..=*params.range()?.end();
        let (top, usage) = (context.cardinality(&params.selectors(context)?, &range, params.limit()?.unwrap_or(10).min(10_000))?, store.usage());
        let named = |all: &[(String, u64)]| all.iter().map(|(name, value)| json!({"name": name, "value": value})).collect::<Value>();
        // These totals include the series of all teams.
        let storage = context.bounds.scope.is_all().then(|| json!({"series": usage.series, "samples": usage.samples, "parts": usage.blocks,
            "diskBytes": usage.disk_bytes, "memoryBytes": usage.series_bytes + usage.head_bytes, "minTime": usage.oldest}));
        Ok(json!({
            "headStats": {"numSeries": top.series, "minTime": range.start(), "maxTime": params.now},
            "seriesCountByMetricName": named(&top.metrics),
            "seriesCountByJob": named(&top.jobs),
            "labelValueCountByLabelName": named(&top.labels),
            "memoryInBytesByLabelName": named(&top.bytes),
            "seriesCountByLabelValuePair": named(&top.pairs),
            "storage": storage,
        }).to_string())
    }).await
}

//! Prometheus's routes about its own setup. Clients such as Kiali read the scrape interval and the retention there.
//!
//! Invariant: responses are built from selected values, never from a configuration file, so they contain no secret.

use std::{collections::BTreeMap, time::Duration};

use axum::response::Response;
use model::Millis;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    PrometheusError, history,
    status::{is_visible, success},
};
use crate::{access::RequestContext, alerting::pager, state::ApiState};

/// Prometheus's default for the scrape and evaluation intervals.
const DEFAULT_INTERVAL: Millis = Millis::from_secs(60);
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the external labels that apply to the caller's series.
pub(super) fn external_labels(api: &ApiState) -> alerts::Labels {
    let mut labels = alerts::Labels::new();
    if let Some(service) = &api.hooks().pager {
        pager::add_external_labels(&mut labels, &service.settings(), &api.caller().scope().team());
    }
    labels
}

/// Returns a `prometheus.yml` with the intervals, the external labels, and the jobs of the caller's targets.
pub(super) async fn config(
    RequestContext(api): RequestContext,
) -> Result<Response, PrometheusError> {
    let scope = api.caller().scope().team();
    let mut jobs = BTreeMap::new();
    for target in history(&api)?.targets() {
        if is_visible(&target, &scope) {
            jobs.insert(target.job, (target.interval, target.timeout));
        }
    }
    // There is no global interval. Clients derive their rate windows from it, so it is the median of the jobs.
    let mut intervals: Vec<Millis> = jobs.values().map(|(interval, _)| *interval).collect();
    intervals.sort_unstable();
    let scrape_interval = intervals.get(intervals.len() / 2).copied().unwrap_or(DEFAULT_INTERVAL);
    let evaluation_interval =
        pager(&api).map_or(DEFAULT_INTERVAL, |service| service.settings().evaluation_interval);
    // JSON is valid YAML, which takes care of quoting.
    let mut lines = vec![
        "global:".to_owned(),
        format!("  scrape_interval: {scrape_interval}"),
        format!("  evaluation_interval: {evaluation_interval}"),
        format!("  external_labels: {}", json!(external_labels(&api))),
        "scrape_configs:".to_owned(),
    ];
    for (name, (interval, scrape_timeout)) in jobs {
        lines.push(format!("- job_name: {}", json!(name)));
        lines.push(format!("  scrape_interval: {interval}"));
        lines.push(format!("  scrape_timeout: {scrape_timeout}"));
    }
    let yaml = lines.join("\n") + "\n";
    Ok(success(&json!({"yaml": yaml})))
}

/// Returns the flags that have a counterpart here.
pub(super) async fn flags(
    RequestContext(api): RequestContext,
) -> Result<Response, PrometheusError> {
    let retention = history(&api)?.settings().retention;
    Ok(success(&json!({
        "storage.tsdb.retention.time": retention.to_string(),
        "web.enable-otlp-receiver": "true",
        "web.enable-remote-write-receiver": "true",
    })))
}

pub(super) async fn runtime(
    RequestContext(api): RequestContext,
) -> Result<Response, PrometheusError> {
    let retention = history(&api)?.settings().retention;
    Ok(success(&json!({
        "startTime": pager(&api)?.started(),
        "serverTime": api.shards().now(),
        "storageRetention": retention.to_string(),
    })))
}

/// Lists the Alertmanagers to which alerts are forwarded. They belong to no team.
pub(super) async fn alertmanagers(
    RequestContext(api): RequestContext,
) -> Result<Response, PrometheusError> {
    let mut urls = Vec::new();
    if api.caller().scope().is_all() {
        let settings = pager(&api)?.settings();
        let discovery = timeout(DISCOVERY_TIMEOUT, Box::pin(settings.alertmanager_urls()));
        urls = discovery.await.map_err(|_| {
            PrometheusError::unavailable("the discovery of Alertmanagers timed out".to_owned())
        })?;
    }
    let active: Value = urls.iter().map(|url| json!({"url": url})).collect();
    Ok(success(&json!({"activeAlertmanagers": active, "droppedAlertmanagers": []})))
}

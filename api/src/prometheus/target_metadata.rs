//! The metadata of each scrape target's metrics. The history stores it per metric, so it is joined with the names of
//! the target's current series.

use std::collections::BTreeSet;

use axum::response::Response;
use history::QueryContext;
use serde_json::{Value, json};
use series::{Labels, Matcher, NAME};

use super::{Params, PrometheusError, history, json, run_query, status::is_visible};
use crate::access::RequestContext;

/// Approximate memory needed per entry in a response.
const ENTRY_BYTES: usize = 2_048;
/// The suffixes that the series of a metric family can have (OpenMetrics 1.0, "Suffixes").
const SUFFIXES: [&str; 6] = ["", "_total", "_count", "_sum", "_bucket", "_info"];

pub(super) async fn list(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    let targets = history(&api)?.targets();
    run_query(&api, params, move |params, context, _| {
        let matchers = params.text("match_target").map(promql::selector).transpose();
        let matchers = matchers
            .map_err(|reason| PrometheusError::parameter("match_target", reason))?
            .unwrap_or_default();
        let wanted = targets
            .iter()
            .filter(|target| is_visible(target, &context.bounds.scope))
            .map(|target| &target.labels)
            .filter(|labels| matchers.iter().all(|one| one.matches(labels.get(&one.name))));
        Ok(Value::Array(entries(wanted, params, context)?).to_string())
    })
    .await
}

fn entries<'a>(
    targets: impl Iterator<Item = &'a Labels>,
    params: &Params,
    context: &QueryContext<'_>,
) -> Result<Vec<Value>, PrometheusError> {
    let mut metadata = context.metadata()?;
    if let Some(metric) = params.text("metric") {
        metadata.retain(|name, _| name == metric);
    }
    // A negative limit means no limit.
    let limit = params.limit().ok().flatten().unwrap_or(usize::MAX);
    let max = context.bounds.bytes / ENTRY_BYTES;
    let mut all = Vec::new();
    for target in targets {
        let names = metric_names(target, params.now, context)?;
        let families: BTreeSet<&str> = names
            .iter()
            .flat_map(|name| SUFFIXES.map(|suffix| name.strip_suffix(suffix)))
            .flatten()
            .collect();
        for (name, about) in families.into_iter().filter_map(|name| metadata.get_key_value(name)) {
            if all.len() == limit {
                return Ok(all);
            }
            if all.len() == max {
                return Err(PrometheusError::execution(format!(
                    "there are more than {max} entries: set match_target, metric or limit"
                )));
            }
            let mut entry = json!(about);
            entry["target"] = json::labels(target);
            entry["metric"] = json!(name);
            all.push(entry);
        }
    }
    Ok(all)
}

fn metric_names(
    target: &Labels,
    now: i64,
    context: &QueryContext<'_>,
) -> Result<BTreeSet<String>, PrometheusError> {
    let matchers = ["job", "instance"].map(|name| Matcher::equal(name, target.get(name)));
    let selector = context.bounds.scope.restrict(Vec::from(matchers));
    Ok(context.label_values(NAME, &[selector], &(now - context.bounds.lookback..=now))?)
}

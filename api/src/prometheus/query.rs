//! Queries, exemplars and federation.

use std::collections::BTreeMap;

use axum::{
    http::{
        HeaderMap,
        header::{CACHE_CONTROL, CONTENT_TYPE},
    },
    response::{IntoResponse, Response},
};
use history::{QueryContext, RangeQuery};
use promql::{Query, QueryValue, Steps};
use serde_json::{Value, json};
use series::{Labels, is_stale};

use super::{
    Params, PrometheusError, history, json, query_as_caller, run_query, server::external_labels,
};
use crate::{access::RequestContext, state::ApiState};

const MAX_STEPS: i64 = 11_000;
const CACHE_STATUS: &str = "x-bellwether-cache";

fn parsed(params: &Params) -> Result<Query, PrometheusError> {
    Ok(Query::parse(params.text("query").unwrap_or_default())?)
}

fn evaluate(
    params: &Params,
    context: &QueryContext<'_>,
    annotations: &mut json::Annotations,
    steps: Steps,
) -> Result<String, PrometheusError> {
    let limit = params.limit()?;
    let mut outcome = context.query(params.text("query").unwrap_or_default(), steps)?;
    annotations.warnings.append(&mut outcome.warnings);
    annotations.infos = outcome.infos;
    if let QueryValue::Vector(all) | QueryValue::Matrix(all) = &mut outcome.value {
        annotations.limit(all, limit);
    }
    Ok(json::result(&outcome.value, steps.start))
}

pub(super) async fn instant(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    run_query(&api, params, |params, context, annotations| {
        evaluate(
            params,
            context,
            annotations,
            Steps::at(params.time("time")?.unwrap_or(params.now)),
        )
    })
    .await
}

pub(super) async fn range(
    RequestContext(api): RequestContext,
    headers: HeaderMap,
    params: Params,
) -> Result<Response, PrometheusError> {
    if !bypasses_cache(&headers, &params)
        && let Some(response) = cached_range(&api, &params).await?
    {
        return Ok(response);
    }
    let response = run_query(&api, params, |params, context, annotations| {
        evaluate(params, context, annotations, steps(params)?)
    });
    Ok(([(CACHE_STATUS, "bypass")], response.await?).into_response())
}

/// Accepts the parameter of VictoriaMetrics, and the header of Mimir.
fn bypasses_cache(headers: &HeaderMap, params: &Params) -> bool {
    let values = headers.get_all(CACHE_CONTROL).iter().filter_map(|value| value.to_str().ok());
    params.text("nocache").is_some_and(|value| !matches!(value, "0" | "false"))
        || values
            .flat_map(|value| value.split(','))
            .any(|one| one.trim().eq_ignore_ascii_case("no-store"))
}

async fn cached_range(
    api: &ApiState,
    params: &Params,
) -> Result<Option<Response>, PrometheusError> {
    let _memory_guard = crate::layer::reserve_memory(api, 0)?;
    let scope = api.caller().scope().team();
    let request = RangeQuery {
        scope: &scope,
        timeout: params.timeout()?,
        steps: steps(params)?,
        lookback: params.lookback()?,
        limit: params.limit()?.unwrap_or(usize::MAX),
        query: params.text("query").unwrap_or_default(),
        render: |all| json::list(all, true),
    };
    Ok(history(api)?.cached_query::<PrometheusError>(request).await?.map(|found| {
        let mut annotations = json::Annotations { warnings: found.warnings, infos: found.infos };
        annotations.warnings.extend(found.is_truncated.then(|| json::TRUNCATED.to_owned()));
        let body = json::shared_success(found.data, &annotations);
        ([(CACHE_STATUS, found.status)], body).into_response()
    }))
}

fn steps(params: &Params) -> Result<Steps, PrometheusError> {
    let given = |name, value: Option<i64>| {
        value.ok_or_else(|| PrometheusError::parameter(name, "it is required"))
    };
    let (start, end) = (given("start", params.time("start")?)?, given("end", params.time("end")?)?);
    match given("step", params.span("step")?)? {
        _ if end < start => {
            Err(PrometheusError::parameter("end", "end timestamp must not be before start time"))
        }
        ..=0 => Err(PrometheusError::parameter("step", "it must be at least one millisecond")),
        step if (end - start) / step > MAX_STEPS => Err(PrometheusError::bad(
            "exceeded maximum resolution of 11,000 points per timeseries: choose a wider step",
        )),
        step => Ok(Steps { start, end, step }),
    }
}

pub(super) async fn exemplars(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    run_query(&api, params, |params, context, _| {
        let selectors = parsed(params)?.selectors().into_iter();
        let selectors: Vec<_> = selectors.map(|one| context.bounds.scope.restrict(one)).collect();
        let found = context.exemplars(&selectors, &params.range()?)?;
        let displayed = found.into_iter().map(|(series, all)| {
            let all = all.into_iter().map(|(time, one)| {
                json!({"labels": json::labels(&one.labels), "value": promql::format_value(one.value), "timestamp": time as f64 / 1_000.0})
            });
            json!({"seriesLabels": json::labels(&series), "exemplars": all.collect::<Value>()})
        });
        Ok(displayed.collect::<Value>().to_string())
    }).await
}

/// Validates a query, and returns it in the layout in which it was written.
pub(super) async fn format(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    // The parser needs the large stack of a query thread.
    run_query(&api, params, |params, _, _| {
        let query = parsed(params)?;
        Ok(Value::from(query.text().trim()).to_string())
    })
    .await
}

/// Returns the latest float sample of each matching series, for another server to scrape. A series gets the external
/// labels that it does not have.
pub(super) async fn federate(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    let external = external_labels(&api);
    let page = query_as_caller(&api, history::QUERY_TIMEOUT, move |context| {
        let mut page = String::new();
        for ((name, mut labels), (time, value)) in newest(&params, &context)? {
            for (label, text) in &external {
                if labels.get(label).is_empty() {
                    labels = labels.with(label, text);
                }
            }
            let family = format!("# TYPE {name} untyped\n");
            let is_plain =
                name.chars().all(|found| found.is_ascii_alphanumeric() || "_:".contains(found));
            if is_plain
                && page.lines().next_back().and_then(|last| last.split('{').next()) != Some(&name)
            {
                page.push_str(&family);
            }
            wire::exposition::write(&mut page, &labels, &promql::format_value(value), time);
        }
        Ok::<_, PrometheusError>(page)
    });
    Ok(([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], page.await??).into_response())
}

type Newest = BTreeMap<(String, Labels), (i64, f64)>;

fn newest(params: &Params, context: &QueryContext<'_>) -> Result<Newest, PrometheusError> {
    let (mut found, max) = (Newest::new(), context.bounds.bytes / 8);
    if params.matches()?.is_empty() {
        return Ok(found);
    }
    for matchers in params.selectors(context)? {
        let range = params.now - context.bounds.lookback + 1..=params.now;
        context.select(&matchers, range, |labels, samples| {
            let last = samples.floats().next_back().filter(|(_, value)| !is_stale(*value));
            found.extend(last.map(|sample| ((labels.name().to_owned(), labels.clone()), sample)));
            if found.len() > max / 64 { Err(promql::Error::TooLarge) } else { Ok(()) }
        })?;
    }
    Ok(found)
}

//! Queries, exemplars and federation.

use std::collections::BTreeMap;

use axum::{
    http::header::CONTENT_TYPE,
    response::{IntoResponse, Response},
};
use history::Asking;
use promql::{Answer, Query, Steps};
use serde_json::{Value, json};
use series::{Labels, is_stale};

use super::{Failure, Params, answer, history, json};
use crate::access::Asked;

const MOST_STEPS: i64 = 11_000;

fn parsed(params: &Params) -> Result<Query, Failure> {
    Ok(Query::parse(params.text("query").unwrap_or_default())?)
}

fn evaluate(
    params: &Params,
    asking: &Asking<'_>,
    notes: &mut json::Notes,
    steps: Steps,
) -> Result<String, Failure> {
    let lookback = params
        .span("lookback_delta")?
        .filter(|lookback| *lookback > 0)
        .unwrap_or(asking.bounds.lookback);
    let (bounds, limit) = (promql::Bounds { lookback, ..asking.bounds.clone() }, params.limit()?);
    let mut outcome = promql::evaluate(asking.store, &parsed(params)?, steps, &bounds)?;
    notes.warnings.append(&mut outcome.warnings);
    notes.infos = outcome.infos;
    if let Answer::Vector(all) | Answer::Matrix(all) = &mut outcome.answer {
        notes.limit(all, limit);
    }
    Ok(json::result(&outcome.answer, steps.start))
}

pub(super) async fn instant(Asked(api): Asked, params: Params) -> Result<Response, Failure> {
    answer(&api, params, |params, asking, notes| {
        evaluate(params, asking, notes, Steps::at(params.time("time")?.unwrap_or(params.now)))
    })
    .await
}

pub(super) async fn range(Asked(api): Asked, params: Params) -> Result<Response, Failure> {
    answer(&api, params, |params, asking, notes| evaluate(params, asking, notes, steps(params)?))
        .await
}

fn steps(params: &Params) -> Result<Steps, Failure> {
    let given =
        |name, value: Option<i64>| value.ok_or_else(|| Failure::parameter(name, "it is required"));
    let (start, end) = (given("start", params.time("start")?)?, given("end", params.time("end")?)?);
    match given("step", params.span("step")?)? {
        _ if end < start => {
            Err(Failure::parameter("end", "end timestamp must not be before start time"))
        }
        ..=0 => Err(Failure::parameter("step", "it must be at least one millisecond")),
        step if (end - start) / step > MOST_STEPS => Err(Failure::bad(
            "exceeded maximum resolution of 11,000 points per timeseries: choose a wider step",
        )),
        step => Ok(Steps { start, end, step }),
    }
}

pub(super) async fn exemplars(Asked(api): Asked, params: Params) -> Result<Response, Failure> {
    answer(&api, params, |params, asking, _| {
        let found = asking.store.exemplars(&parsed(params)?.selectors(), &params.range()?);
        let shown = found.into_iter().map(|(series, all)| {
            let all = all.into_iter().map(|(time, one)| {
                json!({"labels": json::labels(&one.labels), "value": promql::text(one.value), "timestamp": time as f64 / 1_000.0})
            });
            json!({"seriesLabels": json::labels(&series), "exemplars": all.collect::<Value>()})
        });
        Ok(shown.collect::<Value>().to_string())
    }).await
}

/// Returns the latest float sample of each matching series, for another server to scrape.
pub(super) async fn federate(Asked(api): Asked, params: Params) -> Result<Response, Failure> {
    let page = history(&api)?.ask(history::QUERY_TIME, move |asking| {
        let mut page = String::new();
        for ((name, labels), (time, value)) in newest(&params, &asking)? {
            let family = format!("# TYPE {name} untyped\n");
            let is_plain =
                name.chars().all(|found| found.is_ascii_alphanumeric() || "_:".contains(found));
            if is_plain
                && page.lines().next_back().and_then(|last| last.split('{').next()) != Some(&name)
            {
                page.push_str(&family);
            }
            wire::exposition::write(&mut page, &labels, &promql::text(value), time);
        }
        Ok::<_, Failure>(page)
    });
    Ok(([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], page.await??).into_response())
}

type Newest = BTreeMap<(String, Labels), (i64, f64)>;

fn newest(params: &Params, asking: &Asking<'_>) -> Result<Newest, Failure> {
    let (mut found, most) = (Newest::new(), asking.bounds.bytes / 8);
    for matchers in params.selectors()? {
        let range = params.now - asking.bounds.lookback + 1..=params.now;
        let selection = asking.store.select(&matchers, range, most).map_err(promql::Error::from)?;
        selection.read(most / 16, |labels, samples| {
            let last = samples.floats().next_back().filter(|(_, value)| !is_stale(*value));
            found.extend(last.map(|sample| ((labels.name().to_owned(), labels.clone()), sample)));
            if found.len() > most / 64 { Err(promql::Error::TooLarge) } else { Ok(()) }
        })?;
    }
    Ok(found)
}

//! Metadata endpoints: series, label names, label values and metric metadata.

use std::collections::BTreeSet;

use axum::{extract::Path, response::Response};
use history::QueryContext;
use serde_json::{Map, Value, json};

use super::{Params, PrometheusError, json, run_query};
use crate::access::RequestContext;

/// Approximate memory needed per series in a response.
const SERIES_BYTES: usize = 512;

fn listed(
    all: BTreeSet<String>,
    params: &Params,
    annotations: &mut json::Annotations,
) -> Result<String, PrometheusError> {
    let mut all = Vec::from_iter(all);
    annotations.limit(&mut all, params.limit()?);
    Ok(json!(all).to_string())
}

pub(super) async fn names(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    run_query(&api, params, |params, context, annotations| {
        listed(
            context.label_names(&params.selectors(context)?, &params.range()?)?,
            params,
            annotations,
        )
    })
    .await
}

pub(super) async fn values(
    RequestContext(api): RequestContext,
    Path(name): Path<String>,
    params: Params,
) -> Result<Response, PrometheusError> {
    let name = unescaped(&name).unwrap_or(name);
    run_query(&api, params, move |params, context, annotations| {
        listed(
            context.label_values(&name, &params.selectors(context)?, &params.range()?)?,
            params,
            annotations,
        )
    })
    .await
}

/// Unescapes a name such as `U__http_2e_method` to `http.method`. Returns `None` if it is not escaped.
fn unescaped(name: &str) -> Option<String> {
    let (mut rest, mut plain) = (name.strip_prefix("U__")?, String::new());
    while let Some((before, after)) = rest.split_once('_') {
        let code;
        (code, rest) = after.split_once('_')?;
        plain.push_str(before);
        plain.push(if code.is_empty() {
            '_'
        } else {
            char::from_u32(u32::from_str_radix(code, 16).ok()?)?
        });
    }
    Some(plain + rest)
}

pub(super) async fn series(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    run_query(&api, params, |params, context, annotations| {
        let (selectors, max) = (params.selectors(context)?, context.bounds.bytes / SERIES_BYTES);
        if params.matches()?.is_empty() {
            return Err(PrometheusError::bad("no match[] parameter provided"));
        }
        let limit = params.limit()?.filter(|limit| *limit <= max);
        let mut found = context.series(&selectors, &params.range()?, limit.unwrap_or(max) + 1)?;
        annotations.limit(&mut found, limit);
        if found.len() > max {
            return Err(PrometheusError::execution(format!(
                "the selectors match more than {max} series: narrow them, or set a limit"
            )));
        }
        Ok(format!(
            "[{}]",
            found
                .iter()
                .map(|labels| json::labels(labels).to_string())
                .collect::<Vec<_>>()
                .join(",")
        ))
    })
    .await
}

pub(super) async fn metadata(
    RequestContext(api): RequestContext,
    params: Params,
) -> Result<Response, PrometheusError> {
    run_query(&api, params, |params, context, _| described(params, context)).await
}

fn described(params: &Params, context: &QueryContext<'_>) -> Result<String, PrometheusError> {
    let all = context.metadata()?.into_iter();
    let wanted = all.filter(|(name, _)| params.text("metric").is_none_or(|metric| metric == name));
    // A negative limit means no limit.
    let displayed = wanted
        .take(params.limit().ok().flatten().unwrap_or(usize::MAX))
        .map(|(name, about)| (name, json!([about])));
    Ok(Value::Object(displayed.collect::<Map<_, _>>()).to_string())
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_escaped_name_is_read() {
        let read = ["U__http_2e_status__code", "job", "U__a_zz_"].map(super::unescaped);
        assert_eq!(read, [Some("http.status_code".to_owned()), None, None]);
    }
}

//! Forwards a query to `history.read_url`.
//!
//! Invariant: a team's request is built again from known parameters, each with the scope in every selector.

use axum::{body::Body, http::header::CONTENT_TYPE, response::Response};
use history::Endpoint;
use series::Scope;
use url::form_urlencoded::Serializer;

use super::{Params, PrometheusError, failure::keep_body, history, query_as_caller};
use crate::state::ApiState;

/// The parameters that select no series. A store's own, such as `extra_filters[]`, might.
const HARMLESS: [&str; 7] = ["time", "start", "end", "step", "timeout", "limit", "lookback_delta"];
const ALL_SERIES: &str = r#"{__name__!=""}"#;

pub(super) async fn forward(
    api: &ApiState,
    store: &Endpoint,
    params: Params,
) -> Result<Response, PrometheusError> {
    let (path, may_post) = (params.path.clone(), params.may_post());
    let form = if api.caller().scope().team().is_all() {
        params.form()
    } else {
        // The parser needs the large stack of a history thread.
        let timeout = params.timeout()?;
        query_as_caller(api, timeout, move |context| restricted(&params, &context.bounds.scope))
            .await??
    };
    let response = history(api)?.read_remote(store, &path, form, may_post).await;
    let response = response
        .map_err(|reason| PrometheusError::unavailable(format!("history.read_url: {reason}")))?;
    Ok(keep_body((
        response.status(),
        [(CONTENT_TYPE, "application/json")],
        Body::from_stream(response.bytes_stream()),
    )))
}

/// Returns the form that reads only within the scope.
fn restricted(params: &Params, scope: &Scope) -> Result<String, PrometheusError> {
    let mut form = Serializer::new(String::new());
    match Vec::from_iter(params.path.trim_start_matches("/api/v1/").split('/'))[..] {
        ["query" | "query_range" | "query_exemplars"] => {
            let query = params.text("query").unwrap_or_default();
            form.append_pair("query", &promql::restrict(query, scope)?);
        }
        ["series"] if params.matches()?.is_empty() => {
            return Err(PrometheusError::bad("no match[] parameter provided"));
        }
        // Such a name could lead to another path of the store.
        ["label", name, "values"] if name.contains(['%', '\\']) || name.starts_with('.') => {
            return Err(PrometheusError::bad("write this label name with U__ escapes"));
        }
        ["series" | "labels"] | ["label", _, "values"] => {
            let mut matches = params.matches()?;
            if matches.is_empty() {
                matches.push(ALL_SERIES);
            }
            for text in matches {
                let selector = promql::selector(text).and_then(|_| promql::restrict(text, scope));
                let selector =
                    selector.map_err(|reason| PrometheusError::parameter("match[]", reason))?;
                form.append_pair("match[]", &selector);
            }
        }
        _ => return Err(PrometheusError::bad("remote storage cannot limit this to your selector")),
    }
    form.extend_pairs(HARMLESS.into_iter().filter_map(|name| Some((name, params.text(name)?))));
    Ok(form.finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_restricted_selectors_and_known_parameters_are_forwarded() {
        let forwarded = |path: &str, form: &str| {
            let params = Params::new(&format!("/api/v1/{path}"), 0, [form.as_bytes(), b"query=b"]);
            let form = restricted(&params, &"team=x".parse().unwrap()).ok()?;
            let pairs = url::form_urlencoded::parse(form.as_bytes());
            Some(Vec::from_iter(pairs.map(|(name, value)| format!("{name}={value}"))).join(" "))
        };
        let query = forwarded("query", "query=a&query=c&time=1&extra_filters[]=d");
        assert_eq!(query.unwrap(), r#"query=a{team=~"x"} time=1"#);
        let values = forwarded("label/job/values", "");
        assert_eq!(values.unwrap(), r#"match[]={team=~"x",__name__!=""}"#);
        for (path, form) in [("series", "match[]=1"), ("metadata", ""), ("label/../values", "")] {
            assert_eq!(forwarded(path, form), None, "{path}");
        }
    }
}

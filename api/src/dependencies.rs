//! `GET /api/v1/dependencies`: the dependencies between services, discovered from the hosts' TCP connections.

use api_types::dependencies::DependenciesView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use history::QueryContext;
use model::access::AccessRight::Read;
use topology::dependencies::Request;
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    error::{ApiError, Kind},
    headers::Stamp,
    prometheus::history,
    query::{Query, number},
    routes::{Class::LargeRead, Routes},
};

const LIST_DEPENDENCIES: Call = Call::scoped("ListDependencies", Read);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, LIST_DEPENDENCIES, routes!(list_dependencies));
}

const DEFAULT_MINUTES: u64 = 15;
const MAX_MINUTES: u64 = 1_440;
const DEFAULT_LINKS: u64 = 1_000;
const MAX_LINKS: u64 = 5_000;

/// Lists the connections between services that `host` checks and profiles have seen, and suggests values for `depends_on`.
#[utoipa::path(
    get, path = "/api/v1/dependencies", tag = "resources", operation_id = "listDependencies",
    params(
        ("resource" = Option<String>, Query, description = "Only connections from or to this resource or host", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("minutes" = Option<u64>, Query, description = "Include connections that were seen within this many minutes. Default: 15", minimum = 1, maximum = 1_440),
        ("limit" = Option<u64>, Query, description = "Maximum number of dependencies. Default: 1000", minimum = 1, maximum = 5_000),
    ),
    responses((status = 200, description = "The discovered dependencies", body = DependenciesView))
)]
pub(crate) async fn list_dependencies(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let mut request = Request {
        resource: query.take("resource", str::parse),
        minutes: query.take("minutes", number(1, MAX_MINUTES)).unwrap_or(DEFAULT_MINUTES),
        limit: query.take("limit", number(1, MAX_LINKS)).unwrap_or(DEFAULT_LINKS) as usize,
        calls: Vec::new(),
    };
    query.finish()?;
    let stamp = Stamp::replicated(api.local_revision(), api.shards());
    let state = api.clone();
    let run = move |context: QueryContext<'_>| {
        let declarations = (state.hooks().declarations)();
        let context = context.for_display();
        let mut is_complete = true;
        for plan in crate::service_profiles::catalog(&state).plans().values() {
            match plan.calls(&context, &context.bounds, state.shards().now()) {
                Ok(calls) => request.calls.extend(calls),
                Err(_) => is_complete = false,
            }
        }
        let view = request.run(
            state.shards(),
            &declarations.node,
            state.caller().scope().selector(),
            context,
        );
        view.map(|mut view| {
            view.warnings.extend(
                (!is_complete).then(|| "the `calls` of a profile cannot be read".to_owned()),
            );
            view
        })
    };
    let view = history(&api)?.query(api.limits().write_timeout(), run).await?;
    Ok((stamp, Json(view.map_err(|error| query_error(&error))?)).into_response())
}

fn query_error(error: &promql::Error) -> ApiError {
    if let promql::Error::Unavailable(reason) = error {
        return ApiError::new(Kind::Unavailable, format!("cannot read the connections: {reason}"));
    }
    let is_timeout = *error == promql::Error::Timeout;
    let kind = if is_timeout { Kind::Unavailable } else { Kind::Unprocessable };
    ApiError::new(kind, format!("cannot read the connections; lower `minutes`: {error}"))
}

//! `GET /api/v1/dependencies`: the dependencies between services, discovered from the hosts' TCP connections.
//!
//! Invariant: discovery only reads. A suggestion has no effect until it is added to a resource's `depends_on`.

mod cycles;
mod links;
pub(crate) mod listeners;
mod network;
mod processes;
mod services;
#[cfg(test)]
mod tests;
mod view;

use api_types::dependencies::DependenciesView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use history::QueryContext;
use model::ResourceId;
use promql::{QueryValue, Series, Steps};

use self::{
    links::Link,
    network::{ADDRESSES, CONNECTIONS, CONTAINER_ADDRESSES, LISTENERS, Machine, PUBLISHED_PORTS},
    processes::CONTAINER_IDS,
};
use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::Stamp,
    prometheus::history,
    query::{Query, number},
    state::ApiState,
};
use view::dependency_view;

const SERIES: [&str; 6] =
    [ADDRESSES, LISTENERS, CONNECTIONS, CONTAINER_IDS, CONTAINER_ADDRESSES, PUBLISHED_PORTS];
const DEFAULT_MINUTES: u64 = 15;
const MAX_MINUTES: u64 = 1_440;
const DEFAULT_LINKS: u64 = 1_000;
const MAX_LINKS: u64 = 5_000;

/// Lists the connections between services that `host` checks have seen, and suggests values for `depends_on`.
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
    let request = Request {
        resource: query.take("resource", str::parse),
        minutes: query.take("minutes", number(1, MAX_MINUTES)).unwrap_or(DEFAULT_MINUTES),
        limit: query.take("limit", number(1, MAX_LINKS)).unwrap_or(DEFAULT_LINKS) as usize,
    };
    query.finish()?;
    let (stamp, state) = (Stamp::replicated(api.local_revision(), api.shards()), api.clone());
    let run = move |context: QueryContext<'_>| request.run(&state, context);
    let view = history(&api)?.query(api.limits().write_timeout(), run).await??;
    Ok((stamp, Json(view)).into_response())
}

struct Request {
    resource: Option<ResourceId>,
    minutes: u64,
    limit: usize,
}

impl Request {
    /// Discovers across all scopes and filters afterwards, because a hidden host can make an address ambiguous.
    fn run(&self, api: &ApiState, context: QueryContext<'_>) -> Result<DependenciesView, ApiError> {
        let (shards, scope) = (api.shards(), api.caller().scope());
        let selector = format!(r#"{{__name__=~"{}"}}"#, SERIES.join("|"));
        let read = |query: &str| Self::read_series(&context, query, shards.now().0);
        let series = read(&format!("last_over_time({selector}[{}m])", self.minutes))?;
        let current = read(&selector)?.into_iter().map(|one| one.labels).collect();
        let resources = shards.shard_ids().flat_map(|shard| shards.resources(shard));
        let resources: Vec<_> = resources.collect();
        let specs: Vec<_> = resources.iter().map(|resource| &*resource.spec).collect();
        let declarations = (api.hooks().declarations)();
        let only_node = (shards.nodes().len() <= 1).then(|| Machine::Node(&declarations.node));
        let mut links = links::discover(&series, &current, &specs, only_node);
        links.retain_mut(|link| link.restrict(|spec| scope.includes(&spec.labels)));
        links.retain(|link| self.resource.as_ref().is_none_or(|id| link.involves(id)));
        let owner = |id: &ResourceId| Some(shards.local_resource(id)?.identity.owner.to_string());
        let view = |link: &Link<'_>| dependency_view(link, owner);
        let dependencies = links.iter().take(self.limit).map(view).collect();
        Ok(DependenciesView { dependencies, total: links.len() as u64, warnings: context.warnings })
    }

    fn read_series(
        context: &QueryContext<'_>,
        query: &str,
        now: i64,
    ) -> Result<Vec<Series>, ApiError> {
        let result = promql::Query::parse(query)
            .and_then(|query| {
                promql::evaluate(context.store, &query, Steps::at(now), &context.bounds)
            })
            .map_err(|error| {
                let is_timeout = error == promql::Error::Timeout;
                let kind = if is_timeout { Kind::Unavailable } else { Kind::Unprocessable };
                ApiError::new(
                    kind,
                    format!("cannot read the connections; lower `minutes`: {error}"),
                )
            })?;
        Ok(if let QueryValue::Vector(all) = result.value { all } else { Vec::new() })
    }
}

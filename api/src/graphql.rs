//! `/graphql`: queries by POST, and subscriptions over a WebSocket. `api/schema.graphql` is the schema.
//!
//! Invariant: each field is resolved by the same code, with the same permissions, as its REST endpoint.

mod bounds;
mod introspection;
mod query;
mod resource;
mod socket;
mod subscription;

use std::sync::LazyLock;

use async_graphql::{Context, EmptyMutation, ErrorExtensions, Request};
use axum::{
    Json,
    routing::{MethodRouter, get, post},
};

use crate::{
    access::{Asked, Call},
    body::JsonBody,
    error::ApiError,
    layer::{AT_ONCE, spared},
    query::NoQuery,
    state::ApiState,
};

type Schema = async_graphql::Schema<query::Query, EmptyMutation, subscription::Subscription>;

static SCHEMA: LazyLock<Schema> = LazyLock::new(|| {
    Schema::build(query::Query, EmptyMutation, subscription::Subscription)
        .limit_depth(bounds::DEPTH)
        .limit_complexity(bounds::COST)
        .finish()
});

/// Returns the routes, each with its call.
pub(crate) fn routes() -> Vec<(Call, &'static str, MethodRouter<ApiState>)> {
    vec![
        (Call::AskGraphql, "/graphql", post(ask)),
        (Call::OpenGraphql, "/graphql", get(socket::open)),
    ]
}

async fn ask(
    Asked(api): Asked,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Json<async_graphql::Response>, ApiError> {
    let expected = "expected an object with `query`, and optionally `variables` and `operationName`";
    let request = Some(body).filter(|body| body["query"].is_string());
    let request = request.and_then(|body| serde_json::from_value::<Request>(body).ok());
    let mut request = request.ok_or_else(|| ApiError::invalid_at("", expected))?;
    let _under_way = spared(&api, AT_ONCE)?;
    Ok(Json(match bounds::check(&mut request) {
        Ok(_) => SCHEMA.execute(request.data(api.clone())).await,
        Err(refused) => async_graphql::Response::from_errors(vec![refused]),
    }))
}

/// Returns the caller's API state if the caller may make `call`.
fn asked<'a>(context: &Context<'a>, call: Call) -> async_graphql::Result<&'a ApiState> {
    let api = context.data::<ApiState>()?;
    api.caller().may(call)?;
    Ok(api)
}

impl From<ApiError> for async_graphql::Error {
    /// Adds the same `type` and `status` that the error has in the REST API.
    fn from(error: ApiError) -> Self {
        let faults = error
            .errors()
            .iter()
            .map(|fault| format!("{}: {}", fault.pointer.trim_start_matches('?'), fault.detail));
        let faults = Some(faults.collect::<Vec<_>>().join("; ")).filter(|all| !all.is_empty());
        Self::new(faults.unwrap_or_else(|| error.detail().to_owned())).extend_with(|_, more| {
            more.set("type", error.kind().uri());
            more.set("status", error.status().as_u16());
        })
    }
}

//! `/graphql`: queries by POST, and subscriptions over a WebSocket. `api/schema.graphql` is the schema.
//!
//! Invariant: a field is answered by the code that answers REST, for the same callers.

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

/// Each route, with the call that it is.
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
    let expected = "expected one object with `query`, and maybe `variables` and `operationName`";
    let request = Some(body).filter(|body| body["query"].is_string());
    let request = request.and_then(|body| serde_json::from_value::<Request>(body).ok());
    let mut request = request.ok_or_else(|| ApiError::invalid_at("", expected))?;
    let _under_way = spared(&api, AT_ONCE)?;
    Ok(Json(match bounds::check(&mut request) {
        Ok(_) => SCHEMA.execute(request.data(api.clone())).await,
        Err(refused) => async_graphql::Response::from_errors(vec![refused]),
    }))
}

/// What a field asks, in its caller's name, if they may make that call.
fn asked<'a>(context: &Context<'a>, call: Call) -> async_graphql::Result<&'a ApiState> {
    let api = context.data::<ApiState>()?;
    api.caller().may(call)?;
    Ok(api)
}

impl From<ApiError> for async_graphql::Error {
    /// It has the `type` and the `status` that the same problem has over REST.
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

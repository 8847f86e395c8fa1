//! API usage by caller and route.

use serde::Serialize;
use utoipa::ToSchema;

/// API calls in the last hour. A node counts only since it started.
#[derive(Serialize, ToSchema)]
#[schema(as = ApiUsage)]
pub struct UsageView {
    /// The rows with the most calls, in descending order.
    pub items: Vec<UsageRowView>,
    /// Number of rows before `limit` is applied.
    pub total_items: usize,
    /// Names of the nodes that did not respond. Their calls are not included.
    pub missing_nodes: Vec<String>,
}

/// The calls of one caller, of one route, or of one caller to one route.
#[derive(Serialize, ToSchema)]
#[schema(as = ApiUsageRow)]
pub struct UsageRowView {
    /// `token`, `user`, `local`, `anonymous`, or `other` for callers beyond a node's 2,000 rows. Null with `by=route`.
    #[schema(required)]
    pub caller_kind: Option<String>,
    /// Name of the token or user; empty if there is none. Null with `by=route`.
    #[schema(required)]
    pub caller: Option<String>,
    /// An HTTP method and path template, `gRPC` and a method, or `WebSocket /graphql`. Null with `by=caller`.
    #[schema(required)]
    pub route: Option<String>,
    /// Number of calls.
    pub calls: u64,
    /// Number of calls with an HTTP status of 400 or above, a gRPC error or a GraphQL error.
    pub errors: u64,
    /// Mean latency. Null if all calls were gRPC streams or GraphQL subscriptions.
    #[schema(required)]
    pub mean_seconds: Option<f64>,
    /// Highest latency.
    #[schema(required)]
    pub max_seconds: Option<f64>,
}

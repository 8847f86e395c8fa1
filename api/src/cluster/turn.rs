//! `…/cluster/nodes/{node}/turn`: which node may be away for a restart.

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::NodeId;
use raft::Turns;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::members::{answered, find};
use crate::{
    access::{Asked, Object},
    error::{ApiError, refusal},
    headers::Stamp,
    path::NamePath,
    query::NoQuery,
    state::ApiState,
};

/// Whether a node may be stopped.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Turn)]
pub struct TurnView {
    /// It may, now.
    pub may_go: bool,
    /// Why, or what it waits for.
    pub reason: String,
}

/// Who may be away, and who waits for that.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterTurns)]
pub struct TurnsView {
    /// The node that has the turn; null if none has.
    #[schema(required, value_type = Option<u64>)]
    pub node_id: Option<NodeId>,
    /// Since when; null if none has.
    #[schema(required, format = DateTime)]
    pub since: Option<String>,
    /// The nodes that wait, the first one first.
    #[schema(value_type = Vec<u64>)]
    pub waiting: Vec<NodeId>,
}

impl From<Turns> for TurnsView {
    fn from(turns: Turns) -> Self {
        Self {
            node_id: turns.held.map(|turn| turn.run.node),
            since: turns.held.map(|turn| turn.at.to_string()),
            waiting: turns.waiting.iter().map(|turn| turn.run.node).collect(),
        }
    }
}

/// Asks whether a node may be stopped for a restart. One at a time may, while all others are up, ready and level. Ask
/// again each second while `may_go` is false: that keeps its place in the queue.
#[utoipa::path(
    post, path = "/api/v1/cluster/nodes/{node}/turn", tag = "cluster", operation_id = "takeTurn",
    params(("node" = String, Path, description = "Its id or name", max_length = 63,
        pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$")),
    responses(
        (status = 200, description = "Whether it may", body = TurnView),
        (status = 404, description = "There is no such node",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn take_turn(
    Asked(state): Asked,
    NamePath(node): NamePath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let view = take(&state, &node).await?;
    Ok((Stamp::own(state.own_revision()), Json(view)).into_response())
}

/// Ends the turn of a node that is not stopped after all. It ends by itself once the node is back and level, or has not
/// stopped within 2 minutes.
#[utoipa::path(
    delete, path = "/api/v1/cluster/nodes/{node}/turn", tag = "cluster", operation_id = "endTurn",
    params(("node" = String, Path, description = "Its id or name", max_length = 63,
        pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$")),
    responses(
        (status = 204, description = "It has no turn, and waits for none"),
        (status = 404, description = "There is no such node",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn end_turn(
    Asked(state): Asked,
    NamePath(node): NamePath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    answered(&state, end(&state, &node).await?)
}

/// Asks whether a node may be stopped.
pub(crate) async fn take(api: &ApiState, node: &str) -> Result<TurnView, ApiError> {
    let (id, record) = find(api, node)?;
    let deed = api.deed(Object { name: &record.facts.name, ..Object::default() });
    let answer = api.shards().by(deed).ask_for_turn(id).await?;
    let answer = answer.map_err(|why| refusal(&why, &id))?;
    Ok(TurnView { may_go: answer.may_go, reason: answer.reason })
}

/// Ends the turn of a node, or its waiting.
pub(crate) async fn end(api: &ApiState, node: &str) -> Result<(), ApiError> {
    let (id, record) = find(api, node)?;
    let deed = api.deed(Object { name: &record.facts.name, ..Object::default() });
    let ended = api.shards().by(deed).end_turn(id).await?;
    ended.map_err(|why| refusal(&why, &id))
}

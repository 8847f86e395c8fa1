//! `/api/v1/cluster/voters`: the number of voters per shard.

use api_types::{
    cluster::{VotersRequest, VotersView},
    problem::ProblemView,
};
use axum::Json;
use raft::{NodeStanding, Shards};
use serde_json::json;
use store::voters::{self, VOTER_RULES};

use crate::{
    access::{Object, RequestContext},
    body::{JsonBody, decode_object},
    error::{ApiError, Kind},
    query::NoQuery,
};

/// Returns the number of voters that each shard should have.
#[utoipa::path(
    get, path = "/api/v1/cluster/voters", tag = "cluster", operation_id = "getVoters",
    responses((status = 200, description = "The number of voters", body = VotersView))
)]
pub(crate) async fn get_voters(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Json<VotersView>, ApiError> {
    api.shards().meta_barrier().await?;
    Ok(Json(view(api.shards(), voters::get(api.shards()))))
}

/// Sets the number of voters that each shard should have.
#[utoipa::path(
    put, path = "/api/v1/cluster/voters", tag = "cluster", operation_id = "setVoters",
    request_body = VotersRequest,
    responses(
        (status = 200, description = "The number is stored; `GET /api/v1/cluster` shows the progress", body = VotersView),
        (status = 409, description = "A node runs version 0.4.0 or older",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn set_voters(
    RequestContext(api): RequestContext,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Json<VotersView>, ApiError> {
    let wanted = decode_object(&body, |fields, _| fields.required("voters", voters::parse))?;
    let wanted = wanted.expect("a missing or invalid key was reported");
    let shards = api.shards();
    shards.meta_barrier().await?;
    if shards.rules_version() < VOTER_RULES && !shards.peers().is_empty() {
        let detail = "the number of voters needs this version on every node, because version 0.4.0 would go back \
                      to 3; finish the upgrade first";
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    let before = json!(voters::get(shards));
    api.write_audit_record(Object { name: "voters", before, after: json!(wanted) }).await?;
    voters::set(shards, wanted).await?;
    Ok(Json(view(shards, wanted)))
}

fn view(shards: &Shards, voters: usize) -> VotersView {
    VotersView { voters, warning: too_few_nodes(shards, voters) }
}

/// Explains why the shards cannot have the chosen number of voters. A small cluster with the default is no mistake.
pub(super) fn too_few_nodes(shards: &Shards, wanted: usize) -> Option<String> {
    let nodes = shards.nodes();
    let active = nodes.iter().filter(|(_, node)| node.standing == NodeStanding::Active).count();
    (wanted > voters::DEFAULT && active < wanted).then(|| {
        format!(
            "Shards get {wanted} voters once {wanted} nodes are active; the cluster has {active}."
        )
    })
}

//! `GET /api/v1/cost` and `…/cost/waste`: each source that knows of money is asked, wherever it runs.
//!
//! Invariant: a sum that lacks a source is refused, unless the client allows it; then the answer names the source.

pub(crate) mod view;

use std::sync::Arc;

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use futures_util::{FutureExt, StreamExt, future::BoxFuture, stream};
use model::{
    ResourceId,
    cost::{Answer, By, DAYS, Day, MAX_ROWS, Question, Spent},
};
use raft::Consistency;

use self::view::{CostView, WasteListView};
use crate::{
    access::Asked,
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, number},
    sources,
    state::ApiState,
};

/// Asks a source about money. The error says why it has not answered.
pub type CostHook =
    Arc<dyn Fn(ResourceId, Question) -> BoxFuture<'static, Result<Answer, String>> + Send + Sync>;

const USUAL_ROWS: usize = 100;
/// Sources that are asked at once.
const AT_ONCE: usize = 16;

/// What was spent, from the billing exports. Currencies are never added.
#[utoipa::path(
    get, path = "/api/v1/cost", tag = "resources", operation_id = "getCost",
    params(
        ("by" = Option<String>, Query, description = "What each row is about; `owner` if absent", pattern = "^(owner|resource|day|service|account)$"),
        ("from" = Option<String>, Query, description = "The first day, at most 93 days ago; the first of the month of `to` if absent", format = Date),
        ("to" = Option<String>, Query, description = "The last day; today if absent", format = Date),
        ("owner" = Option<String>, Query, description = "Only what this owner has spent; if it is empty, what has no owner", max_length = 256),
        ("resource" = Option<String>, Query, description = "Only what this resource has cost: its id here, or in the export", min_length = 1, max_length = 256),
        ("limit" = Option<u64>, Query, description = "The most rows; 100 if absent", minimum = 1, maximum = 5_000),
        ("partial" = Option<String>, Query, description = "`allow`: answer with the sources that do", pattern = "^allow$"),
    ),
    responses(
        (status = 200, description = "What was spent", body = CostView),
        (status = 422, description = "The days are in the wrong order, or no longer kept", body = crate::error::ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_cost(Asked(api): Asked, mut query: Query) -> Result<Response, ApiError> {
    let today = Day::of(api.shards().now());
    let (by, to) = (
        query.take("by", str::parse).unwrap_or(By::Owner),
        query.take("to", str::parse::<Day>).unwrap_or(today),
    );
    let from = query.take("from", str::parse).unwrap_or_else(|| to.first_of_month());
    let owner =
        query.take("owner", |owner| if owner.is_empty() { Ok(String::new()) } else { name(owner) });
    let asked = Spent { by, from, to, owner, resource: query.take("resource", name) };
    let (limit, partial) = rest(query)?;
    let earliest = today.plus(-DAYS);
    if from > to || from < earliest {
        let detail = format!(
            "`from` is {from}; it must be no later than `to`, {to}, and no earlier than {earliest}"
        );
        return Err(ApiError::new(Kind::Unprocessable, detail));
    }
    let (stamp, answers) = ask(&api, &Question::Spent(asked.clone()), partial).await?;
    Ok((stamp, Json(CostView::of(&asked, today, answers, limit))).into_response())
}

/// Lists resources that cost money and do little for it, the most expensive first.
#[utoipa::path(
    get, path = "/api/v1/cost/waste", tag = "resources", operation_id = "listWaste",
    params(
        ("limit" = Option<u64>, Query, description = "The most resources; 100 if absent", minimum = 1, maximum = 5_000),
        ("partial" = Option<String>, Query, description = "`allow`: answer with the sources that do", pattern = "^allow$"),
    ),
    responses((status = 200, description = "Idle, unattached and oversized resources", body = WasteListView))
)]
pub(crate) async fn list_waste(Asked(api): Asked, query: Query) -> Result<Response, ApiError> {
    let (limit, partial) = rest(query)?;
    let (stamp, answers) = ask(&api, &Question::Waste, partial).await?;
    Ok((stamp, Json(WasteListView::of(answers, limit))).into_response())
}

/// The name of an owner or a resource.
fn name(text: &str) -> Result<String, &'static str> {
    let fits = (1..=256).contains(&text.chars().count());
    fits.then(|| text.to_owned()).ok_or("expected 1 to 256 characters")
}

/// `limit` and `partial`.
fn rest(mut query: Query) -> Result<(usize, bool), ApiError> {
    let limit = query
        .take("limit", number(1, MAX_ROWS as u64))
        .and_then(|limit| usize::try_from(limit).ok());
    let partial = query.partial();
    query.finish().map(|()| (limit.unwrap_or(USUAL_ROWS), partial))
}

/// What each source says, by its name.
async fn ask(
    api: &ApiState,
    question: &Question,
    partial: bool,
) -> Result<(Stamp, Vec<(String, Result<Answer, String>)>), ApiError> {
    let (stamp, rows) = sources::declared(api, Consistency::Linearizable, partial).await?;
    let specs = rows.iter().map(|row| &row.resource.spec);
    let knowing =
        specs.filter(|spec| api.kinds().of(&spec.check).is_some_and(|kind| kind.knows_cost));
    let given = |answer: Answer| {
        if answer.is_missing { Err(answer.trouble.unwrap_or_default()) } else { Ok(answer) }
    };
    let one = |(id, name): (ResourceId, String)| {
        (api.hooks().cost)(id, question.clone()).map(move |answer| (name, answer.and_then(given)))
    };
    let asked: Vec<_> = knowing.map(|spec| one((spec.id.clone(), spec.name.clone()))).collect();
    let answers: Vec<_> = stream::iter(asked).buffered(AT_ONCE).collect().await;
    match answers.iter().find_map(|(name, answer)| Some((name, answer.as_ref().err()?))) {
        Some((name, why)) if !partial => Err(ApiError::new(
            Kind::Unavailable,
            format!("the source {name} cannot say: {why}; try again, or ask with `partial=allow`"),
        )),
        _ => Ok((stamp, answers)),
    }
}

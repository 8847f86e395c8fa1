//! Alertmanager-compatible endpoints for silences.

use alerts::{Condition, Silence};
use axum::{
    Json,
    extract::{RawQuery, Request},
    http::StatusCode,
};
use model::WallTime;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Refusal, filter, lenient, pager, time};
use crate::{
    access::{Asked, Object},
    path::NamePath,
    state::ApiState,
};

const BODY: usize = 32 * 1_024;
const MATCHERS: usize = 32;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Sent {
    id: Option<String>,
    matchers: Vec<Condition>,
    starts_at: Option<String>,
    ends_at: String,
    created_by: String,
    comment: String,
}

fn shown(silence: &Silence, now: WallTime) -> Value {
    let mut shown = json!(silence);
    shown["status"] = json!({"state": silence.state(now)});
    shown
}

async fn find(api: &ApiState, id: &str) -> Result<Silence, Refusal> {
    let found = pager(api)?.silences().await.into_iter().find(|one| one.id == id);
    found.ok_or_else(|| Refusal(StatusCode::NOT_FOUND, "silence not found".to_owned()))
}

pub(super) async fn list(
    Asked(api): Asked,
    RawQuery(query): RawQuery,
) -> Result<Json<Value>, Refusal> {
    let (wanted, now, mut all) =
        (filter(query.as_deref())?, api.shards().now(), pager(&api)?.silences().await);
    let has = |silence: &Silence, wanted: &series::Matcher| {
        silence.matchers.iter().any(|one| {
            (&one.name, one.operator(), &one.value)
                == (&wanted.name, wanted.operator, &wanted.value)
        })
    };
    all.retain(|silence| wanted.0.iter().all(|one| has(silence, one)));
    all.sort_by_key(|one| {
        (
            ["active", "pending", "expired"].iter().position(|state| *state == one.state(now)),
            one.ends_at,
        )
    });
    Ok(Json(all.iter().map(|one| shown(one, now)).collect()))
}

pub(super) async fn one(Asked(api): Asked, NamePath(id): NamePath) -> Result<Json<Value>, Refusal> {
    Ok(Json(shown(&find(&api, &id).await?, api.shards().now())))
}

/// Creates or updates a silence. If an update changes the matchers or the elapsed part of the period, the old silence
/// is expired and a new one is created.
pub(super) async fn put(Asked(api): Asked, request: Request) -> Result<Json<Value>, Refusal> {
    let (sent, now) = (lenient::<Sent>(&api, request, BODY).await?, api.shards().now());
    let starts_at = time(sent.starts_at.as_deref()).map_err(Refusal::bad)?.unwrap_or(now);
    let ends_at =
        time(Some(&sent.ends_at)).map_err(Refusal::bad)?.filter(|end| *end > starts_at.max(now));
    let ends_at = ends_at
        .ok_or_else(|| Refusal::bad("a silence must end after its start, and in the future"))?;
    if sent.matchers.len() > MATCHERS {
        return Err(Refusal::bad(format!("a silence may have at most {MATCHERS} matchers")));
    }
    let id = uuid::Uuid::new_v4().to_string();
    let mut next = Silence {
        id,
        matchers: sent.matchers,
        starts_at,
        ends_at,
        updated_at: now,
        created_by: sent.created_by,
        comment: sent.comment,
    };
    next.compile().map_err(Refusal::bad)?;
    let former = match sent.id.filter(|id| !id.is_empty()) {
        Some(id) => Some(find(&api, &id).await?),
        None => None,
    };
    let mut all = Vec::new();
    match &former {
        Some(former) if former.may_become(&next, now) => next.id.clone_from(&former.id),
        former => {
            next.starts_at = starts_at.max(now);
            all.extend(
                former
                    .iter()
                    .filter(|former| former.state(now) != "expired")
                    .map(|former| former.expired(now)),
            );
        }
    }
    api.remember(Object { name: &next.id, before: json!(former), after: json!(next) }).await?;
    let answer = json!({"silenceID": next.id});
    all.push(next);
    pager(&api)?.put_silences(&all).await?;
    Ok(Json(answer))
}

pub(super) async fn expire(
    Asked(api): Asked,
    NamePath(id): NamePath,
) -> Result<StatusCode, Refusal> {
    let (silence, now) = (find(&api, &id).await?, api.shards().now());
    if silence.state(now) != "expired" {
        api.remember(Object { name: &id, before: json!(silence), ..Object::default() }).await?;
        pager(&api)?.put_silences(&[silence.expired(now)]).await?;
    }
    Ok(StatusCode::OK)
}

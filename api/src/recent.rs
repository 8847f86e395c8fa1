//! `GET /api/v1/infrastructure/events`: what happened to all resources, newest first.
//!
//! Each shard keeps its events in order; a page is merged from their ends by time. What a page may look at is bounded,
//! so that one that finds little is short, and links to where the next goes on.

mod tail;

use axum::{
    http::{HeaderMap, HeaderValue, Uri, header::LINK},
    response::{IntoResponse, Response},
};
use model::{
    HealthStatus, Millis, ResourceType, WallTime,
    cursor::Cursor,
    event::{Event, EventKind},
    selector::Selector,
};
use raft::Filter;
use serde_json::json;
use url::form_urlencoded;
use utoipa::IntoParams;

use crate::{
    access::Asked,
    error::ApiError,
    headers::{Outside, Stamp},
    pieces,
    query::{Query, number, text},
    state::ApiState,
    view::{health_statuses, resource_types},
};
use tail::{Tails, was};

const PATH: &str = "/api/v1/infrastructure/events";
const DEFAULT: u64 = 100;
const MAX: u64 = 1_000;
/// The most events that a page looks at.
const EXAMINED: usize = 20_000;

/// The parameters, for the description of the API.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "describes what `Question` reads")]
struct RecentParams {
    /// How far back, such as `1h`; all that is kept where absent.
    #[param(format = "bellwether-span")]
    since: Option<String>,
    /// Only `declared`, `changed`, `transition` or `removed`.
    #[param(pattern = "^(declared|changed|transition|removed)$")]
    r#type: Option<String>,
    /// Only of resources of this type.
    #[param(schema_with = resource_types)]
    resource_type: Option<String>,
    /// Only what led to this health.
    #[param(schema_with = health_statuses)]
    health_status: Option<String>,
    /// Only of resources with these labels, such as `team=shop,!test`.
    #[param(format = "label-selector", max_length = 8192)]
    labels: Option<String>,
    /// Only of resources of this namespace.
    #[param(min_length = 1, max_length = 253)]
    namespace: Option<String>,
    /// Only of resources of this owner: `config`, `api` or a source's id.
    #[param(min_length = 1, max_length = 253)]
    managed_by: Option<String>,
    /// The most events of a page: 100 unless told.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u64>,
    /// Where the page begins: from the `Link` of the page before.
    #[param(format = "bellwether-cursor")]
    r#continue: Option<String>,
}

/// Lists what happened to all resources, newest first, in CloudEvents 1.0 JSON format. `data.managed_by` says whose
/// the resource was, where that is still known.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/events", tag = "events", operation_id = "listRecentEvents",
    params(RecentParams),
    responses((status = 200, description = "CloudEvents, newest first", body = Vec<Object>,
        headers(("Link" = String, description = "The next page, of older events, `rel=\"next\"`; a short page can have one"))))
)]
pub(crate) async fn list_recent_events(
    Asked(api): Asked,
    outside: Outside,
    uri: Uri,
    query: Query,
) -> Result<Response, ApiError> {
    let (question, limit, start) = Question::read(query, &api)?;
    let mut tails = Tails::open(api.shards(), start.as_ref()).await?;
    let found = question.newest(&api, &mut tails, limit, EXAMINED).await?;
    let next = tails.rest(question.since).await?.map(|rest| link(&outside, &uri, &rest));
    let cluster = api.shards().cluster().clone();
    let shown = pieces::array(found, move |piece, (event, owner): &(Event, Option<String>)| {
        let mut shown = event.to_cloudevent(&cluster);
        if let Some(owner) = owner {
            shown["data"]["managed_by"] = json!(owner);
        }
        serde_json::to_writer(piece, &shown)
    });
    let link: HeaderMap = next.map(|next| (LINK, next)).into_iter().collect();
    Ok((Stamp::replicated(api.own_revision(), api.shards()), link, shown).into_response())
}

/// The last transitions that the caller may see, the latest first.
pub(crate) async fn transitions(api: &ApiState, most: usize) -> Result<Vec<Event>, ApiError> {
    let (question, ..) = Question::read(Query::parse("type=transition"), api)?;
    let mut tails = Tails::open(api.shards(), None).await?;
    let found = question.newest(api, &mut tails, most, EXAMINED / 20).await?;
    Ok(found.into_iter().map(|(event, _)| event).collect())
}

/// Which events are wanted.
struct Question {
    since: WallTime,
    kind: Option<EventKind>,
    resource_type: Option<ResourceType>,
    health: Option<HealthStatus>,
    /// What is asked of the resource as it was.
    resource: Filter,
}

impl Question {
    fn read(mut query: Query, api: &ApiState) -> Result<(Self, usize, Option<Cursor>), ApiError> {
        let now = api.shards().now();
        let since = query.take("since", str::parse::<Millis>);
        let resource = Filter {
            labels: query.take("labels", str::parse::<Selector>).unwrap_or_default(),
            namespace: query.take("namespace", text(253)).into_iter().collect(),
            managed_by: query.take("managed_by", text(253)).into_iter().collect(),
            ..Filter::default()
        };
        let resource = api.caller().reach().narrow(resource);
        let question = Self {
            since: since.map_or(WallTime(0), |since| now.minus(since)),
            kind: query.take("type", kind),
            resource_type: query.take("resource_type", str::parse),
            health: query.take("health_status", str::parse),
            resource,
        };
        let limit = query.take("limit", number(1, MAX)).unwrap_or(DEFAULT);
        let start = query.take("continue", |token| {
            let invalid =
                "is no token of this list; follow the `Link` of the page before, unchanged";
            token.parse::<Cursor>().map_err(|_| invalid)
        });
        query.finish()?;
        Ok((question, usize::try_from(limit).unwrap_or(usize::MAX), start))
    }

    /// Up to `limit` answers among so many events.
    async fn newest(
        &self,
        api: &ApiState,
        tails: &mut Tails<'_>,
        limit: usize,
        among: usize,
    ) -> Result<Vec<(Event, Option<String>)>, ApiError> {
        let (mut found, mut examined) = (Vec::new(), 0);
        while found.len() < limit && examined < among {
            let Some(event) = tails.newest(self.since).await? else { break };
            examined += 1;
            found.extend(self.answer(api, event).await);
        }
        Ok(found)
    }

    /// The event and the owner of its resource, if it is wanted.
    async fn answer(&self, api: &ApiState, mut event: Event) -> Option<(Event, Option<String>)> {
        let is_other = self.kind.is_some_and(|kind| kind != event.kind)
            || self.resource_type.is_some_and(|wanted| wanted != event.resource_type)
            || self.health.is_some_and(|wanted| wanted != event.status);
        if is_other {
            return None;
        }
        let resource = was(api.shards(), &event).await;
        let fits = match &resource {
            Some(resource) => self.resource.matches(resource),
            None => self.resource == Filter::default(),
        };
        api.caller().reach().clean(api.shards(), &mut event);
        fits.then(|| (event, resource.map(|resource| resource.identity.owner.to_string())))
    }
}

fn kind(name: &str) -> Result<EventKind, &'static str> {
    match name {
        "declared" => Ok(EventKind::Declared),
        "transition" => Ok(EventKind::StatusUpdated),
        "removed" => Ok(EventKind::Removed),
        "changed" => Ok(EventKind::Changed),
        _ => Err("expected `declared`, `changed`, `transition` or `removed`"),
    }
}

/// The same question, from where this page has ended.
fn link(outside: &Outside, uri: &Uri, rest: &Cursor) -> HeaderValue {
    let raw = uri.query().unwrap_or_default();
    let kept = form_urlencoded::parse(raw.as_bytes()).filter(|(key, _)| key != "continue");
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(kept).append_pair("continue", &rest.to_string());
    let link = format!("<{}?{}>; rel=\"next\"", outside.path(PATH), query.finish());
    HeaderValue::from_str(&link).expect("an encoded link is visible ASCII")
}

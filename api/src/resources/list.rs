//! `GET …/resources`: a page of rows, ordered by id.

use axum::{
    http::{
        HeaderMap, HeaderValue, Uri,
        header::{CACHE_CONTROL, LINK},
    },
    response::{IntoResponse, Response},
};
use model::cursor::Cursor;
use raft::{ListQuery, Page, Row};

use super::RESOURCES;
use crate::{
    access::Asked,
    error::ApiError,
    headers::{CURSOR, Outside, Stamp},
    pieces,
    query::{FieldsParam, FilterParams, PageParams, PageStart, Query, filter, page, page_link},
    state::ApiState,
    view::{Fields, ResourceView},
};

/// Lists resources, ordered by id. A watch from `Bellwether-Cursor` completes the list.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/resources", tag = "resources",
    operation_id = "listResources", params(FilterParams, FieldsParam, PageParams),
    responses((status = 200, description = "A page of resources", body = [ResourceView<'static>],
        headers(
            ("Bellwether-Cursor" = String, description = "Where a watch that completes the list begins: take that of the last page"),
            ("Link" = String, description = "The next page, `rel=\"next\"`; a short page can have one"),
            ("Bellwether-Missing-Shards" = String, description = "Shards that did not answer"),
        )))
)]
pub(crate) async fn list_resources(
    Asked(api): Asked,
    outside: Outside,
    uri: Uri,
    mut query: Query,
) -> Result<Response, ApiError> {
    let fields = query.take("fields", Fields::read);
    let listed = listed(&api, query).await?;
    let here = outside.path(RESOURCES);
    let places = places(&listed.place, &here, uri.query().unwrap_or_default());
    let stamp = listed.stamp;
    let kinds = api.kinds();
    let rows = pieces::array(listed.rows, move |piece, row| match &fields {
        Some(fields) => serde_json::to_writer(piece, &fields.of(row, kinds)),
        None => serde_json::to_writer(piece, &ResourceView::of(row, kinds)),
    });
    Ok((stamp, places, rows).into_response())
}

/// A page, and where it stands.
pub(crate) struct Listed {
    pub(crate) stamp: Stamp,
    pub(crate) rows: Vec<Row>,
    pub(crate) place: Place,
}

/// What lies beside a page.
pub(crate) struct Place {
    /// Where a watch that completes the list up to here begins.
    pub(crate) cursor: Cursor,
    /// Where the next page begins.
    pub(crate) next: Option<PageStart>,
}

/// Answers the question that the parameters are.
pub(crate) async fn listed(api: &ApiState, mut query: Query) -> Result<Listed, ApiError> {
    let (limit, start) = page(&mut query, api.limits());
    let question = ListQuery {
        filter: api.caller().reach().narrow(filter(&mut query)),
        after: start.as_ref().map(|start| start.after.clone()),
        limit,
        consistency: query.consistency(),
        partial: query.partial(),
    };
    query.finish()?;
    let read = api.shards().list(&question).await?;
    let stamp = Stamp::of(&read);
    let Page { rows, cursor, next, .. } = read.value;
    let rows = api.caller().reach().all_shown(api.shards(), rows);
    // A page of a node that lags, which `stale` allows, completes nothing beyond what that node has.
    let mut cursor = match start {
        Some(start) => start.cursor.back_to(&cursor),
        None => cursor,
    };
    // Nothing of them was read: a watch from here tells their rows, or that it cannot.
    cursor.shards.retain(|shard, _| !read.missing.contains(shard));
    let next = next.map(|after| PageStart { after, cursor: cursor.clone() });
    Ok(Listed { stamp, rows, place: Place { cursor, next } })
}

fn places(place: &Place, here: &str, raw_query: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    headers.insert(CURSOR, visible(&place.cursor.to_string()));
    if let Some(next) = &place.next {
        headers.insert(LINK, visible(&page_link(here, raw_query, next)));
    }
    headers
}

fn visible(text: &str) -> HeaderValue {
    HeaderValue::from_str(text).expect("cursors and encoded links are visible ASCII")
}

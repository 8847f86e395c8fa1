//! `GET /metrics/resources`: the health and metrics of every resource.
//!
//! Invariants: only one page of rows is in memory at a time; an interrupted exposition has no `# EOF`, so that scrapers
//! discard it.

use axum::{
    body::{Body, Bytes},
    http::HeaderMap,
    response::{IntoResponse, Response},
};
use futures_util::{Stream, TryStreamExt, stream};
use model::HealthStatus;
use raft::{Consistency, ListQuery, Page, ReadError, Row, Shards};

use super::{
    OPENMETRICS, PLAIN, RESOURCE_HEALTH, RESOURCE_METRIC,
    labels::labels,
    plain::{self, Plain},
    text::{EOF, family, sample},
};
use crate::{
    access::RequestContext,
    error::ApiError,
    headers::Stamp,
    query::{FilterParams, Query, filter},
};

/// Exports every resource's health as a state set, and its metrics. Resource labels are added as `label_NAME`.
#[utoipa::path(
    get, path = "/metrics/resources", tag = "operations", operation_id = "getResourceMetrics",
    params(FilterParams),
    responses((status = 200, description = "The metrics", content(
        (String = "text/plain"),
        (String = "application/openmetrics-text"),
    )))
)]
pub(crate) async fn get_resource_metrics(
    RequestContext(api): RequestContext,
    headers: HeaderMap,
    mut query: Query,
) -> Result<Response, ApiError> {
    let list_query = ListQuery {
        filter: api.caller().scope().narrow(filter(&mut query)),
        limit: api.limits().list_default,
        consistency: Consistency::Stale,
        ..ListQuery::default()
    };
    query.finish()?;
    // Read the first page now, while an error can still set the status code.
    let first = api.shards().list(&list_query).await?;
    let stamp = Stamp::of(&first);
    let pass = Pass { family: Family::Health, begun: false };
    let export = Export { shards: api.shards().clone(), list_query, page: Some(first.value), pass };
    let chunks = export.into_stream();
    if plain::is_preferred(&headers) {
        let mut plain = Plain::default();
        let chunks = chunks.map_ok(move |text| Bytes::from(plain.write(&text)));
        return Ok((stamp, [PLAIN], Body::from_stream(chunks)).into_response());
    }
    Ok((stamp, [OPENMETRICS], Body::from_stream(chunks.map_ok(Bytes::from))).into_response())
}

struct Export {
    shards: Shards,
    list_query: ListQuery,
    /// A page that has already been read.
    page: Option<Page>,
    pass: Pass,
}

/// One pass over the rows. The samples of a metric family must be contiguous, so each family needs its own pass.
struct Pass {
    family: Family,
    begun: bool,
}

#[derive(Clone, Copy)]
enum Family {
    Health,
    Metrics,
    Done,
}

impl Export {
    /// Streams the exposition in chunks that end at a line boundary.
    fn into_stream(self) -> impl Stream<Item = Result<String, ReadError>> {
        stream::try_unfold(self, |mut export| async move {
            Ok(export.next().await?.map(|text| (text, export)))
        })
    }

    async fn next(&mut self) -> Result<Option<String>, ReadError> {
        if let Family::Done = self.pass.family {
            return Ok(None);
        }
        let page = match self.page.take() {
            Some(page) => page,
            None => self.shards.list(&self.list_query).await?.value,
        };
        let mut out = String::new();
        if !std::mem::replace(&mut self.pass.begun, true) {
            head(&mut out, self.pass.family);
        }
        page.rows.iter().for_each(|row| samples(&mut out, self.pass.family, row));
        self.list_query.after = page.next;
        if self.list_query.after.is_none() {
            self.pass = Pass { family: self.pass.family.next(), begun: false };
        }
        if let Family::Done = self.pass.family {
            out.push_str(EOF);
        }
        Ok(Some(out))
    }
}

impl Family {
    fn next(self) -> Self {
        match self {
            Self::Health => Self::Metrics,
            Self::Metrics | Self::Done => Self::Done,
        }
    }
}

fn head(out: &mut String, of: Family) {
    match of {
        Family::Health => family(out, RESOURCE_HEALTH, "stateset", "The health of a resource"),
        Family::Metrics => {
            family(out, RESOURCE_METRIC, "gauge", "Latest metric values of a resource");
        }
        Family::Done => {}
    }
}

fn samples(out: &mut String, of: Family, row: &Row) {
    match of {
        Family::Health => health(out, row),
        Family::Metrics => metrics(out, row),
        Family::Done => {}
    }
}

fn health(out: &mut String, row: &Row) {
    let spec = &row.resource.spec;
    let own = labels(&spec.labels);
    for status in HealthStatus::ALL {
        let mut labels = vec![
            ("resource_id", spec.id.as_str()),
            ("resource_type", spec.resource_type.as_str()),
            ("name", spec.name.as_str()),
            ("namespace", spec.namespace.as_deref().unwrap_or_default()),
            ("cluster_id", spec.cluster_id.as_deref().unwrap_or_default()),
            ("region", spec.region.as_deref().unwrap_or_default()),
            // A state set uses the metric's name as the label for its states.
            (RESOURCE_HEALTH, status.as_str()),
        ];
        labels.extend(own.iter().map(|(name, value)| (name.as_str(), *value)));
        sample(out, RESOURCE_HEALTH, &labels, u8::from(row.resource.status() == status));
    }
}

fn metrics(out: &mut String, row: &Row) {
    let spec = &row.resource.spec;
    let own = labels(&spec.labels);
    for (metric, value) in row.resource.state.metrics.iter() {
        let mut labels = vec![
            ("resource_id", spec.id.as_str()),
            ("resource_type", spec.resource_type.as_str()),
            ("metric", metric),
        ];
        labels.extend(own.iter().map(|(name, value)| (name.as_str(), *value)));
        sample(out, RESOURCE_METRIC, &labels, value);
    }
}

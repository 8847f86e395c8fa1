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
use model::{HealthStatus, ResourceSpec};
use raft::{Consistency, ListQuery, Page, ReadError, Row, Shards};

use super::{
    OPENMETRICS, PLAIN, RESOURCE_HEALTH, RESOURCE_METRIC,
    labels::LabelNames,
    plain::{self, Plain},
    text::{EOF, family, label, push},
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
        let mut shared = SharedLabels::default();
        page.rows.iter().for_each(|row| samples(&mut out, self.pass.family, row, &mut shared));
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

fn samples(out: &mut String, of: Family, row: &Row, shared: &mut SharedLabels) {
    match of {
        Family::Health => health(out, row, shared),
        Family::Metrics => metrics(out, row, shared),
        Family::Done => {}
    }
}

fn health(out: &mut String, row: &Row, shared: &mut SharedLabels) {
    let spec = &row.resource.spec;
    let description = [
        ("name", spec.name.as_str()),
        ("namespace", spec.namespace.as_deref().unwrap_or_default()),
        ("cluster_id", spec.cluster_id.as_deref().unwrap_or_default()),
        ("region", spec.region.as_deref().unwrap_or_default()),
    ];
    shared.set(RESOURCE_HEALTH, spec, &description);
    let current = row.resource.status();
    for status in HealthStatus::ALL {
        // A state set uses the metric's name as the label for its states.
        shared.write_series(out, RESOURCE_HEALTH, status.as_str());
        out.push_str(if status == current { " 1\n" } else { " 0\n" });
    }
}

fn metrics(out: &mut String, row: &Row, shared: &mut SharedLabels) {
    shared.set(RESOURCE_METRIC, &row.resource.spec, &[]);
    for (metric, value) in row.resource.state.metrics.iter() {
        shared.write_series(out, "metric", metric);
        push(out, format_args!(" {value}\n"));
    }
}

/// The series of one resource and family differ in a single label, so the text around it is formatted once.
#[derive(Default)]
struct SharedLabels {
    before: String,
    after: String,
    names: LabelNames,
}

impl SharedLabels {
    fn set(&mut self, family: &str, spec: &ResourceSpec, description: &[(&str, &str)]) {
        family.clone_into(&mut self.before);
        self.before.push('{');
        let identity =
            [("resource_id", spec.id.as_str()), ("resource_type", spec.resource_type.as_str())];
        for (name, text) in identity.iter().chain(description) {
            label(&mut self.before, name, text);
            self.before.push(',');
        }
        self.after.clear();
        for (name, (_, text)) in self.names.of(&spec.labels).iter().zip(spec.labels.iter()) {
            self.after.push(',');
            label(&mut self.after, name, text);
        }
        self.after.push('}');
    }

    fn write_series(&self, out: &mut String, name: &str, text: &str) {
        out.push_str(&self.before);
        label(out, name, text);
        out.push_str(&self.after);
    }
}

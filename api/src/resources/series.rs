//! `GET /api/v1/dashboard/metrics/{id}`: the metric history of one resource, or of an infrastructure's resources.

use std::{collections::BTreeMap, sync::Arc};

use api_types::resources::metrics::{MemberSeriesView, SeriesView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use history::{ITEM, PREFIX, QueryContext, scope_for};
use model::{Millis, Resource, ResourceId, infrastructure};
use promql::{QueryValue, Steps};
use utoipa::IntoParams;

use super::{
    find,
    infrastructure_id::{Resolved, resolve},
};
use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    path::ResourcePath,
    prometheus::{self, history},
    query::Query,
    state::ApiState,
};

const HOUR: i64 = 3_600_000;
const MAX_POINTS: i64 = 11_000;
/// Each member of an infrastructure takes one query.
const MAX_MEMBERS: usize = 32;
/// Without a step: the longest range that returns raw samples, and the number of points for longer ranges.
const RAW: (i64, i64) = (24 * HOUR, 1_000);

/// The requested time range.
#[derive(Debug, Default, PartialEq, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Span {
    /// Start of the range, in RFC 3339 or Unix seconds. Default: one hour before `to`
    #[param(value_type = Option<String>, pattern = r"^([0-9]{1,11}(\.[0-9]*)?|[0-9]{4}-.+)$")]
    from: Option<i64>,
    /// End of the range, in RFC 3339 or Unix seconds. Default: now
    #[param(value_type = Option<String>, pattern = r"^([0-9]{1,11}(\.[0-9]*)?|[0-9]{4}-.+)$")]
    to: Option<i64>,
    /// Resolution, in seconds or as a duration such as `5m`. Default: raw samples for ranges of up to a day
    #[param(value_type = Option<String>, pattern = "^([0-9]{1,9}|([0-9]+(y|w|d|h|m|s|ms))+)$")]
    step: Option<i64>,
}

fn digits(text: &str, max: usize) -> bool {
    (1..=max).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Parses RFC 3339 or Unix seconds to milliseconds.
pub(crate) fn parse_time(text: &str) -> Result<i64, &'static str> {
    let (whole, rest) = text.split_once('.').unwrap_or((text, ""));
    let has_form = digits(whole, 11) && (rest.is_empty() || digits(rest, usize::MAX))
        || text.split('-').next().is_some_and(|year| digits(year, 4) && year.len() == 4);
    prometheus::time(text).filter(|_| has_form).ok_or("expected RFC 3339, or seconds since 1970")
}

impl Span {
    /// Creates a range with a resolution, all in milliseconds.
    pub(crate) fn of_steps(steps: Steps) -> Self {
        Self { from: Some(steps.start), to: Some(steps.end), step: Some(steps.step) }
    }

    pub(crate) fn read(query: &mut Query) -> Self {
        let step = |text: &str| {
            let span: Option<Millis> =
                if digits(text, 9) { format!("{text}s").parse().ok() } else { text.parse().ok() };
            span.filter(|span| (1..1 << 48).contains(&span.0))
                .map(|span| span.0.cast_signed())
                .ok_or("expected seconds, or a duration such as 5m")
        };
        Self {
            from: query.take("from", parse_time),
            to: query.take("to", parse_time),
            step: query.take("step", step),
        }
    }

    /// Builds the PromQL query and its steps.
    fn build_query(&self, id: &ResourceId, now: i64) -> Result<(String, Steps), ApiError> {
        let end = self.to.unwrap_or(now);
        let start = self.from.unwrap_or(end - HOUR);
        // Resource ids contain no characters that need escaping.
        let selector = format!(
            r#"{{resource_id="{id}", __name__=~"{PREFIX}.+", __name__!~"{PREFIX}(health|metric)"}}"#
        );
        match self.step.or((end - start > RAW.0).then(|| (end - start) / RAW.1)) {
            _ if start > end => Err(ApiError::invalid_at("?from", "is after `to`")),
            None => Ok((
                format!("{selector}[{}]", Millis((end - start + 1).cast_unsigned())),
                Steps::at(end),
            )),
            Some(step) if (end - start) / step > MAX_POINTS => {
                Err(ApiError::invalid_at("?step", "gives more than 11,000 points"))
            }
            Some(step) => Ok((selector, Steps { start, end, step })),
        }
    }

    /// Returns the samples of a resource in this range that the caller may see.
    pub(crate) async fn of(
        &self,
        api: &ApiState,
        resource: &Resource,
    ) -> Result<SeriesView, ApiError> {
        let (id, selector) = (resource.id(), api.caller().scope().selector());
        let (query, steps) = self.build_query(id, api.shards().now().0)?;
        let timeout = api.limits().write_timeout();
        let scope = scope_for(selector, &resource.owner_labels());
        let ask = move |mut context: QueryContext<'_>| {
            context.bounds.scope = scope;
            // The other half is for the local samples, if the store does not respond.
            let context = context.for_display().with_store_timeout(timeout / 2);
            context.query(&query, steps).map(|outcome| (outcome, context.store_warnings()))
        };
        let (outcome, warnings) = history(api)?.query(timeout, ask).await?.map_err(|error| {
            ApiError::new(
                if error.is_temporary() { Kind::Unavailable } else { Kind::Unprocessable },
                error.to_string(),
            )
        })?;
        // A resource whose labels have changed has several series for one metric.
        let mut metrics: BTreeMap<String, BTreeMap<i64, f64>> = BTreeMap::new();
        let all = if let QueryValue::Matrix(all) = outcome.value { all } else { Vec::new() };
        for series in all {
            let name =
                format!("{}:{}", &series.labels.name()[PREFIX.len()..], series.labels.get(ITEM));
            metrics
                .entry(name.trim_end_matches(':').to_owned())
                .or_default()
                .extend(series.samples.floats().filter(|(_, value)| value.is_finite()));
        }
        let seconds = |time: i64| {
            serde_json::Number::from_f64(time as f64 / 1_000.0)
                .filter(|_| time % 1_000 != 0)
                .unwrap_or((time / 1_000).into())
        };
        let series = metrics.into_iter().map(|(name, points)| {
            (name, points.into_iter().map(|(time, value)| (seconds(time), value)).collect())
        });
        Ok(SeriesView {
            resource_id: id.to_string(),
            series: series.collect(),
            warnings,
            infrastructure_type: None,
            members: Vec::new(),
        })
    }

    /// Adds the type of an infrastructure, and the samples of its members.
    async fn add_members(
        &self,
        api: &ApiState,
        members: &[Arc<Resource>],
        view: &mut SeriesView,
    ) -> Result<(), ApiError> {
        view.infrastructure_type = type_of(members);
        for member in members.iter().take(MAX_MEMBERS) {
            let SeriesView { resource_id, series, warnings, .. } = self.of(api, member).await?;
            view.members.push(MemberSeriesView {
                resource_id,
                name: member.spec.name.clone(),
                series,
            });
            for warning in warnings {
                if !view.warnings.contains(&warning) {
                    view.warnings.push(warning);
                }
            }
        }
        if members.len() > MAX_MEMBERS {
            view.warnings.push(format!(
                "only {MAX_MEMBERS} of {} members are included; request the others by their resource id",
                members.len()
            ));
        }
        Ok(())
    }
}

fn type_of(members: &[Arc<Resource>]) -> Option<String> {
    let labelled = members.iter().map(|member| (member.id(), &member.spec.labels));
    infrastructure::type_of(labelled).map(str::to_owned)
}

/// Returns the metric history of a resource, or of the resources that share an `infrastructure_id`.
#[utoipa::path(
    get, path = "/api/v1/dashboard/metrics/{id}", tag = "resources", operation_id = "getResourceSeries",
    params(
        ("id" = String, Path, description = "Resource id, or its `infrastructure_id`", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        Span,
    ),
    responses((status = 200, description = "The time series", body = SeriesView))
)]
pub(crate) async fn get_resource_series(
    RequestContext(api): RequestContext,
    ResourcePath(id): ResourcePath,
    mut query: Query,
) -> Result<Response, ApiError> {
    let span = Span::read(&mut query);
    query.finish()?;
    let has_usage = |row: &model::Resource| row.state.metrics.cpu_usage_percent.is_some();
    let Resolved { id, members } = resolve(&api, id, has_usage).await?;
    // Use a stale read, so that charts also work while the shard has no leader.
    let (stamp, row) = find(&api, &id, raft::Consistency::Stale).await?;
    let mut view = span.of(&api, &row.resource).await?;
    span.add_members(&api, &members, &mut view).await?;
    Ok((stamp, Json(view)).into_response())
}

//! Uptime endpoints: summaries, per-resource timelines and reports.

use std::{collections::BTreeMap, ops::Range};

use api_types::{
    problem::ProblemView,
    uptime::{OverviewView, SummaryView, TimelineView},
};
use axum::{
    Json,
    http::header::{CONTENT_TYPE, WARNING},
    response::{IntoResponse, Response},
};
use jiff::tz::TimeZone;
use model::{
    Millis, ResourceId, WallTime, access::AccessRight::Read, selector::Selector, uptime::MAX_PERIOD,
};
use pager::Summary;
use raft::Consistency;
use status::uptime::{Covered, Period, report, summary_view};
use utoipa::IntoParams;
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    alerting::{html, pager},
    error::{ApiError, Kind},
    headers::Stamp,
    names,
    path::ResourcePath,
    query::{Query, number, rfc3339, text},
    resources::find,
    routes::{Class::LargeRead, Routes},
    state::ApiState,
};

const DEFAULT_PERIOD: Millis = Millis::from_secs(30 * 86_400);

pub(crate) const GET_UPTIME: Call = Call::scoped("GetUptime", Read);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, GET_UPTIME, routes!(get_uptime_summary));
    routes.add(LargeRead, GET_UPTIME, routes!(get_uptime_report));
    routes.add(LargeRead, GET_UPTIME, routes!(get_uptime_timeline));
    routes.add(LargeRead, GET_UPTIME, routes!(get_overview));
}

/// The reporting period, and how downtime is counted.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Terms {
    /// Length of the period, ending now. Default: 30d. Maximum: 400d
    #[param(value_type = Option<String>, pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$", max_length = 10)]
    since: Option<Millis>,
    /// A calendar month, such as 2027-01, instead of `since`
    #[param(pattern = "^[0-9]{4}-[0-9]{2}$")]
    month: Option<String>,
    /// A calendar year, instead of `since`
    #[param(minimum = 1970, maximum = 9998)]
    year: Option<u64>,
    /// Start of a custom period, instead of `since`
    #[param(value_type = Option<String>, format = DateTime)]
    from: Option<WallTime>,
    /// End of that period. Default: now
    #[param(value_type = Option<String>, format = DateTime)]
    to: Option<WallTime>,
    /// Time zone of the month or year. Default: UTC
    #[param(min_length = 1, max_length = 64)]
    time_zone: Option<String>,
    /// Percentage of the time in WARNING that counts as downtime. Default: 0
    #[param(maximum = 100)]
    warning_percent: Option<u64>,
}

impl Terms {
    pub(crate) fn read(query: &mut Query) -> Self {
        let since = |text: &str| {
            text.parse::<Millis>()
                .ok()
                .filter(|_| text.len() <= 10)
                .ok_or("expected a duration such as 24h or 30d")
        };
        let month = |text: &str| {
            let is_one = text.len() == 7
                && text.bytes().enumerate().all(|(index, byte)| {
                    if index == 4 { byte == b'-' } else { byte.is_ascii_digit() }
                });
            is_one.then(|| text.to_owned()).ok_or("expected a month such as 2027-01")
        };
        Self {
            since: query.take("since", since),
            month: query.take("month", month),
            year: query.take("year", number(1970, 9998)),
            from: query.take("from", rfc3339),
            to: query.take("to", rfc3339),
            time_zone: query.take("time_zone", text(64)),
            warning_percent: query.take("warning_percent", number(0, 100)),
        }
    }

    pub(crate) fn degraded(&self) -> f64 {
        self.warning_percent.unwrap_or(0) as f64 / 100.0
    }

    pub(crate) fn zone(&self) -> Result<TimeZone, ApiError> {
        let unknown = |_| {
            ApiError::new(
                Kind::Unprocessable,
                "`time_zone` is not known; expected a name such as Europe/Berlin",
            )
        };
        self.time_zone.as_deref().map_or(Ok(TimeZone::UTC), TimeZone::get).map_err(unknown)
    }

    pub(crate) fn period(&self, now: WallTime) -> Result<Covered, ApiError> {
        let zone = self.zone()?;
        if self.to.is_some_and(|to| self.from.is_none_or(|from| from >= to)) {
            return Err(ApiError::new(Kind::Unprocessable, "`to` needs an earlier `from`"));
        }
        let period = match (self.year, &self.month, self.since, self.from) {
            (Some(year), None, None, None) => Period::Year(year),
            (None, Some(month), None, None) => Period::Month(month),
            (None, None, since, None) => Period::Last(since.unwrap_or(DEFAULT_PERIOD)),
            (None, None, None, Some(from)) => Period::Between { from, to: self.to.unwrap_or(now) },
            _ => {
                let detail = "use only one of `since`, `month`, `year` and `from`";
                return Err(ApiError::new(Kind::Unprocessable, detail));
            }
        };
        let beyond = || {
            ApiError::new(
                Kind::Unprocessable,
                format!("the period must begin within the last {MAX_PERIOD}"),
            )
        };
        period.covered(&zone, now).ok_or_else(beyond)
    }
}

/// Parses the `labels` selector and restricts it to the caller's scope.
fn scoped_selector(api: &ApiState, labels: Option<String>) -> Result<Selector, ApiError> {
    let selector = labels.map_or(Ok(Selector::ALL), |labels| labels.parse());
    Ok(selector
        .map_err(|reason| ApiError::new(Kind::Unprocessable, format!("labels: {reason}")))?
        .and(api.caller().scope().selector()))
}

/// Parses the remaining parameters and computes the summary.
async fn summarize(
    api: &ApiState,
    mut query: Query,
) -> Result<(Terms, Covered, Summary), ApiError> {
    let (terms, labels) = (Terms::read(&mut query), query.take("labels", text(8_192)));
    query.finish()?;
    let period = terms.period(api.shards().now())?;
    let summary = summary_of(api, &period.range, scoped_selector(api, labels)?).await?;
    Ok((terms, period, summary))
}

/// Computes the summary of a selector that is within the caller's scope.
pub(crate) async fn summary_of(
    api: &ApiState,
    period: &Range<WallTime>,
    within: Selector,
) -> Result<Summary, ApiError> {
    let team = api.caller().scope().team();
    let ratios = pager(api)?.ratio_objectives(period, &within, &team).await;
    let mut summary = pager(api)?.uptime(period.clone(), within, team).await?;
    summary.objectives.extend(ratios);
    for outage in &mut summary.outages {
        names::redact_and_name(api, &mut outage.span.reason);
    }
    Ok(summary)
}

/// Returns uptime and coverage by resource type, the longest outages, and the error budgets of objectives.
#[utoipa::path(
    get, path = "/api/v1/uptime/summary", tag = "uptime", operation_id = "getUptimeSummary",
    params(
        Terms,
        ("labels" = Option<String>, Query, description = "Only resources that match this label selector", min_length = 1, max_length = 8_192),
        ("target_percent" = Option<f64>, Query, description = "Uptime target for `sla_compliance_percent`. Default: 99.9", minimum = 0, maximum = 100),
    ),
    responses(
        (status = 200, description = "The summary", body = SummaryView),
        (status = 422, description = "The period is outside the retention, or the time zone or selector is invalid", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_uptime_summary(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<SummaryView>, ApiError> {
    let percent = |text: &str| {
        text.parse::<f64>()
            .ok()
            .filter(|found| (0.0..=100.0).contains(found))
            .ok_or("expected a number from 0 to 100")
    };
    let target = query.take("target_percent", percent).unwrap_or(99.9);
    let (terms, period, summary) = summarize(&api, query).await?;
    let mut view = summary_view(&summary, &period.range, terms.degraded(), target);
    view.warning = period.warning;
    view.names = names::by_id(&api, view.incidents.iter().map(|span| &span.resource_id));
    Ok(Json(view))
}

/// Returns a report of each resource's uptime, as HTML or CSV.
#[utoipa::path(
    get, path = "/api/v1/uptime/report", tag = "uptime", operation_id = "getUptimeReport",
    params(
        Terms,
        ("labels" = Option<String>, Query, description = "Only resources that match this label selector", min_length = 1, max_length = 8_192),
        ("format" = Option<String>, Query, description = "Output format. Default: `html`", pattern = "^(html|csv)$"),
        ("columns" = Option<String>, Query, description = "Comma-separated columns of the CSV format, in order. Default: all",
            pattern = "^(resource_(id|type)|(uptime|coverage)_percent|(healthy|warning|critical|unknown|maintenance)_seconds|name)(,(resource_(id|type)|(uptime|coverage)_percent|(healthy|warning|critical|unknown|maintenance)_seconds|name))*$"),
    ),
    responses(
        (status = 200, description = "The report", content((String = "text/html"), (String = "text/csv"))),
        (status = 422, description = "The period is outside the retention, or the time zone or selector is invalid", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_uptime_report(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let is_csv = query.take("format", |format| {
        ["html", "csv"].contains(&format).then_some(format == "csv").ok_or("expected html or csv")
    });
    let columns = query.take("columns", str::parse::<report::Columns>).unwrap_or_default();
    let (terms, period, summary) = summarize(&api, query).await?;
    let name_of = |id: &ResourceId| names::of(&api, id);
    Ok(if is_csv == Some(true) {
        (
            [(CONTENT_TYPE, "text/csv; charset=utf-8")],
            // RFC 7234, section 5.5. CSV has no place for a remark.
            period.warning.map(|warning| [(WARNING, format!("299 - \"{warning}\""))]),
            report::csv(&summary, &columns, terms.degraded(), &name_of),
        )
            .into_response()
    } else {
        let page =
            report::page(&summary, &period.range, &terms.zone()?, terms.degraded(), &name_of);
        let warning = period.warning.map(|warning| format!("<p>Warning: {warning}.</p>"));
        html("Uptime", &format!("{}{page}", warning.unwrap_or_default()))
    })
}

/// Returns the uptime and health timeline of one resource.
#[utoipa::path(
    get, path = "/api/v1/uptime/{id}/timeline", tag = "uptime", operation_id = "getUptimeTimeline",
    params(("id" = String, Path, description = "Resource id, or its `infrastructure_id`", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"), Terms),
    responses(
        (status = 200, description = "The timeline", body = TimelineView),
        (status = 422, description = "The period is outside the retention, or the time zone is invalid", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_uptime_timeline(
    RequestContext(api): RequestContext,
    ResourcePath(id): ResourcePath,
    query: Query,
) -> Result<Response, ApiError> {
    let has_own_check = |row: &model::Resource| row.spec.check.feed().is_none();
    let id = crate::resources::infrastructure_id::resolve(&api, id, has_own_check).await?.id;
    let (stamp, found) = timeline(&api, &id, query).await?;
    Ok((stamp, Json(found)).into_response())
}

/// Parses the query and builds the timeline. Shared with GraphQL.
pub(crate) async fn timeline(
    api: &ApiState,
    id: &ResourceId,
    mut query: Query,
) -> Result<(Stamp, TimelineView), ApiError> {
    let terms = Terms::read(&mut query);
    query.finish()?;
    let found = find(api, id, Consistency::Linearizable).await;
    let Covered { range: period, warning } = terms.period(api.shards().now())?;
    let mut spans =
        pager(api)?.timeline(id.clone(), period.clone(), scoped_selector(api, None)?).await?;
    for span in &mut spans {
        api.caller().scope().redact_text(api.shards(), &mut span.reason);
    }
    let stamp = match found {
        // The resource has been removed.
        Err(error) if error.kind() == Kind::NotFound && !spans.is_empty() => {
            Stamp::local(api.local_revision())
        }
        found => found?.0,
    };
    Ok((stamp, TimelineView { warning, ..TimelineView::of(id, &spans, &period, terms.degraded()) }))
}

/// Returns the number of resources, their uptime over the last 30 days, and the number of firing alerts.
#[utoipa::path(
    get, path = "/api/v1/dashboard/overview", tag = "uptime", operation_id = "getOverview",
    responses((status = 200, description = "The overview", body = OverviewView))
)]
pub(crate) async fn get_overview(
    RequestContext(api): RequestContext,
    query: Query,
) -> Result<Json<OverviewView>, ApiError> {
    query.finish()?;
    let (now, team) = (api.shards().now(), api.caller().scope().team());
    let period = now.minus(DEFAULT_PERIOD)..now;
    let summary = pager(&api)?.uptime(period, Selector::ALL, team.clone()).await?;
    let (dispatcher, _) = pager(&api)?.dispatcher().await?;
    let exists = |id: &ResourceId| {
        api.caller().scope().contains_id(api.shards(), id)
            && api.shards().local_resource(id).is_some()
    };
    let mut by_type = BTreeMap::new();
    for (_, kind, _) in summary.resources.iter().filter(|(id, ..)| exists(id)) {
        *by_type.entry(kind.as_str().to_owned()).or_default() += 1;
    }
    let by_infrastructure_type = summary.infrastructures.count_by_type(&exists);
    let active = dispatcher
        .alerts()
        .filter(|(_, alert)| alert.is_firing() && alert.is_within(&team))
        .filter(|(_, alert)| alert.excuse.is_none() && !alert.is_in_downtime())
        .count();
    Ok(Json(OverviewView::of(by_type, by_infrastructure_type, &summary.total(), active)))
}

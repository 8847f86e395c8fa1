//! `GET /api/v1/incidents/statistics`: response times and pages per team and month.

use alerts::Statistics;
use api_types::alerting::StatisticsView;
use axum::Json;
use jiff::{Timestamp, civil::Date, tz::TimeZone};

use crate::{
    access::RequestContext,
    alerting::pager,
    error::ApiError,
    names,
    query::{Query, text},
};

/// Returns the times to acknowledge and to resolve, the pages and the noisiest causes of the incidents of one month.
#[utoipa::path(
    get, path = "/api/v1/incidents/statistics", tag = "alerts", operation_id = "getIncidentStatistics",
    params(
        ("month" = Option<String>, Query, description = "Month in which the incidents started, such as `2027-01`. Default: this month", pattern = "^[0-9]{4}-(0[1-9]|1[0-2])$"),
        ("by" = Option<String>, Query, description = "Label by which incidents are grouped. Default: `team`", min_length = 1, max_length = 200),
        ("time_zone" = Option<String>, Query, description = "Time zone of the month and of its nights, such as `Europe/Berlin`. Default: `UTC`"),
    ),
    responses((status = 200, description = "The statistics", body = StatisticsView))
)]
pub(crate) async fn get_incident_statistics(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<StatisticsView>, ApiError> {
    let day = query.take("month", |month| {
        format!("{month}-01")
            .parse::<Date>()
            .ok()
            .filter(|_| month.len() == "2027-01".len())
            .ok_or("expected a month such as 2027-01")
    });
    let by = query.take("by", text(200)).unwrap_or_else(|| "team".to_owned());
    let zone = query.take("time_zone", |name| {
        TimeZone::get(name).map_err(|_| "expected a time zone such as Europe/Berlin or UTC")
    });
    query.finish()?;
    let zone = zone.unwrap_or(TimeZone::UTC);
    let now = Timestamp::from_millisecond(api.shards().now().0).unwrap_or_default();
    let day = day.unwrap_or_else(|| zone.to_datetime(now).date());
    let time_zone = zone.iana_name().unwrap_or("UTC").to_owned();
    let empty = Statistics::new(day, zone, by.clone());
    let statistics = pager(&api)?.incident_statistics(&api.caller().scope().team(), empty).await?;
    let is_complete = statistics.is_complete;
    let teams = statistics.into_teams();
    let causes = teams.iter().flat_map(|team| &team.noisiest).map(|noisy| &noisy.cause);
    let names = names::by_id(&api, causes);
    Ok(Json(StatisticsView {
        month: format!("{:04}-{:02}", day.year(), day.month()),
        by,
        time_zone,
        is_complete,
        names,
        items: teams.into_iter().map(Into::into).collect(),
    }))
}

//! `GET /api/v1/incidents/statistics`: response times and pages per team, in any period.

use std::ops::Range;

use alerts::{AlertSource, SourceStatistics, Statistics, TeamStatistics, rules::Group};
use api_types::{
    incident_statistics::{NoisyAlertView, NoisyKind, StatisticsView, TeamStatisticsView},
    problem::ProblemView,
};
use axum::Json;
use jiff::{Timestamp, civil::Date, tz::TimeZone};
use model::{Millis, WallTime};
use status::uptime::Period;

use crate::{
    access::RequestContext,
    alerting::pager,
    error::{ApiError, Kind},
    names,
    query::{Query, rfc3339, text},
    state::ApiState,
};

/// Returns the times to acknowledge and to resolve, the pages, and the noisiest faults and rules of the incidents that
/// started in a period.
#[utoipa::path(
    get, path = "/api/v1/incidents/statistics", tag = "alerts", operation_id = "getIncidentStatistics",
    params(
        ("month" = Option<String>, Query, description = "Month in which the incidents started, such as `2027-01`. Default: this month", pattern = "^[0-9]{4}-(0[1-9]|1[0-2])$"),
        ("since" = Option<String>, Query, description = "Length of a period that ends now, such as `7d`, instead of `month`", format = "bellwether-span"),
        ("from" = Option<String>, Query, description = "Start of a custom period, instead of `month`", format = DateTime),
        ("to" = Option<String>, Query, description = "End of that period. Default: now", format = DateTime),
        ("by" = Option<String>, Query, description = "Label by which incidents are grouped. Default: `team`", min_length = 1, max_length = 200),
        ("time_zone" = Option<String>, Query, description = "Time zone of the month and of the nights, such as `Europe/Berlin`. Default: `UTC`"),
    ),
    responses(
        (status = 200, description = "The statistics", body = StatisticsView),
        (status = 422, description = "Several periods are given, or the period ends before it starts", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_incident_statistics(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<StatisticsView>, ApiError> {
    let requested = RequestedPeriod::read(&mut query);
    let by = query.take("by", text(200)).unwrap_or_else(|| "team".to_owned());
    let zone = query.take("time_zone", |name| {
        TimeZone::get(name).map_err(|_| "expected a time zone such as Europe/Berlin or UTC")
    });
    query.finish()?;
    let zone = zone.unwrap_or(TimeZone::UTC);
    let period = requested
        .range(&zone, api.shards().now())
        .map_err(|reason| ApiError::new(Kind::Unprocessable, reason))?;
    let pager = pager(&api)?;
    let empty = Statistics::new(period.clone(), zone.clone(), by.clone());
    let statistics = pager.incident_statistics(&api.caller().scope().team(), empty).await?;
    let is_complete = statistics.is_complete;
    let settings = pager.settings();
    let teams = statistics.into_teams().into_iter();
    let items: Vec<_> = teams.map(|team| team_view(&api, &settings.rules, team)).collect();
    let causes = items.iter().flat_map(|team| &team.noisiest).map(|noisy| &noisy.cause);
    let alerts = items.iter().flat_map(|team| &team.noisiest_alerts);
    let resources = alerts.filter_map(|noisy| noisy.resource_id.as_ref());
    let names = names::by_id(&api, causes.chain(resources));
    Ok(Json(StatisticsView {
        month: month_of(period.start, &zone),
        from: period.start.to_string(),
        to: period.end.to_string(),
        by,
        time_zone: zone.iana_name().unwrap_or("UTC").to_owned(),
        is_complete,
        names,
        items,
    }))
}

/// The parameters that choose the period.
struct RequestedPeriod {
    month: Option<String>,
    since: Option<Millis>,
    from: Option<WallTime>,
    to: Option<WallTime>,
}

impl RequestedPeriod {
    fn read(query: &mut Query) -> Self {
        let month = |text: &str| {
            let is_valid =
                text.len() == "2027-01".len() && format!("{text}-01").parse::<Date>().is_ok();
            is_valid.then(|| text.to_owned()).ok_or("expected a month such as 2027-01")
        };
        Self {
            month: query.take("month", month),
            since: query.take("since", str::parse::<Millis>),
            from: query.take("from", rfc3339),
            to: query.take("to", rfc3339),
        }
    }

    fn range(&self, zone: &TimeZone, now: WallTime) -> Result<Range<WallTime>, &'static str> {
        if self.to.is_some_and(|to| self.from.is_none_or(|from| from >= to)) {
            return Err("`to` needs an earlier `from`");
        }
        let this_month = month_of(now, zone);
        let period = match (self.month.as_deref(), self.since, self.from) {
            (month, None, None) => Period::Month(month.unwrap_or(&this_month)),
            (None, Some(length), None) => Period::Last(length),
            (None, None, Some(from)) if self.to.is_none() && from > now => {
                return Err("`from` is in the future");
            }
            (None, None, Some(from)) => Period::Between { from, to: self.to.unwrap_or(now) },
            _ => return Err("use only one of `since`, `month` and `from`"),
        };
        period.range(zone, now).ok_or("the month must end before the year 10000")
    }
}

fn month_of(time: WallTime, zone: &TimeZone) -> String {
    let day = zone.to_datetime(Timestamp::from_millisecond(time.0).unwrap_or_default()).date();
    format!("{:04}-{:02}", day.year(), day.month())
}

fn team_view(api: &ApiState, groups: &[Group], mut team: TeamStatistics) -> TeamStatisticsView {
    let sources = std::mem::take(&mut team.noisiest_sources);
    let noisiest_alerts = sources.into_iter().map(|one| alert_view(api, groups, one)).collect();
    TeamStatisticsView { noisiest_alerts, ..TeamStatisticsView::from(team) }
}

fn alert_view(api: &ApiState, groups: &[Group], noisy: SourceStatistics) -> NoisyAlertView {
    let SourceStatistics { source, incidents, pages } = noisy;
    let view = |kind, name| NoisyAlertView {
        kind,
        name,
        resource_id: None,
        subject: None,
        rule_group: None,
        incidents,
        pages,
    };
    match source {
        AlertSource::Fault { resource, code, mut subject } => {
            if let Some(subject) = &mut subject {
                api.caller().scope().redact_text(api.shards(), subject);
            }
            NoisyAlertView { resource_id: Some(resource), subject, ..view(NoisyKind::Fault, code) }
        }
        AlertSource::Rule { group, name } => {
            // A shared rule fires for a team, which cannot read its group.
            let scope = api.caller().scope().team();
            let is_readable = groups.iter().any(|one| {
                one.name == group
                    && scope.contains(&one.scope)
                    && one.rules.iter().any(|rule| rule.name == name)
            });
            let rule_group = is_readable.then_some(group);
            NoisyAlertView { rule_group, ..view(NoisyKind::Rule, name) }
        }
        AlertSource::Resource(id) => {
            NoisyAlertView { resource_id: Some(id.clone()), ..view(NoisyKind::Resource, id) }
        }
        AlertSource::Alert(name) => view(NoisyKind::Alert, name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(text: &str) -> WallTime {
        WallTime::parse_rfc3339(text).unwrap()
    }

    fn period(parameters: &str) -> Result<Range<WallTime>, &'static str> {
        let mut query = Query::parse(parameters);
        let requested = RequestedPeriod::read(&mut query);
        assert!(query.finish().is_ok(), "{parameters}");
        requested.range(&TimeZone::get("Europe/Berlin").unwrap(), time("2027-01-31T23:30:00Z"))
    }

    #[test]
    fn the_period_is_a_month_a_length_or_a_range() {
        for (parameters, from, to) in [
            ("", "2027-01-31T23:00:00Z", "2027-02-28T23:00:00Z"),
            ("month=2020-03", "2020-02-29T23:00:00Z", "2020-03-31T22:00:00Z"),
            ("since=7d", "2027-01-24T23:30:00Z", "2027-01-31T23:30:00Z"),
            ("from=2027-01-02T00:00:00Z", "2027-01-02T00:00:00Z", "2027-01-31T23:30:00Z"),
            (
                "from=2027-01-02T00:00:00Z&to=2027-01-03T00:00:00Z",
                "2027-01-02T00:00:00Z",
                "2027-01-03T00:00:00Z",
            ),
        ] {
            assert_eq!(period(parameters), Ok(time(from)..time(to)), "{parameters}");
        }
    }

    #[test]
    fn contradictory_periods_are_rejected() {
        for parameters in [
            "month=2027-01&since=7d",
            "since=7d&from=2027-01-02T00:00:00Z",
            "to=2027-01-02T00:00:00Z",
            "from=2027-01-03T00:00:00Z&to=2027-01-02T00:00:00Z",
            "from=2027-03-01T00:00:00Z",
        ] {
            assert!(period(parameters).is_err(), "{parameters}");
        }
    }
}

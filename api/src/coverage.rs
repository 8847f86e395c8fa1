//! `GET /api/v1/coverage`: the fraction of scheduled checks that ran (SEMANTICS 7).

pub(crate) mod missed;

use std::collections::BTreeMap;

use api_types::coverage::CoverageView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{Millis, ResourceId, access::AccessRight::Read, coverage::Coverage};
use raft::{Consistency, CoverageReport};
use utoipa_axum::routes;

pub(crate) use missed::*;

use crate::{
    access::{Call, RequestContext},
    error::ApiError,
    headers::Stamp,
    query::Query,
    resources::{find, not_found},
    routes::{Class::LargeRead, Routes},
    state::ApiState,
};

pub(crate) const GET_COVERAGE: Call = Call::scoped("GetCoverage", Read);
const LIST_MISSED_CHECKS: Call = Call::scoped("ListMissedChecks", Read);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, GET_COVERAGE, routes!(get_coverage));
    routes.add(LargeRead, LIST_MISSED_CHECKS, routes!(list_missed));
}

const DEFAULT_PERIOD: Millis = Millis::from_secs(3_600);
const MAX_PERIOD: Millis = Millis::from_secs(30 * 86_400);

pub(crate) fn coverage_view(report: CoverageReport) -> CoverageView {
    let CoverageReport { from, to, coverage } = report;
    CoverageView {
        from: from.to_string(),
        to: to.to_string(),
        uptime_ratio: coverage.uptime_ratio(),
        expected: coverage.expected,
        ok: coverage.ok,
        failed: coverage.failed,
        missed: missed_by_reason(&coverage),
    }
}

fn missed_by_reason(coverage: &Coverage) -> BTreeMap<String, u64> {
    coverage.missed.iter().map(|(reason, n)| (reason.as_str().to_owned(), *n)).collect()
}

/// Counts passed, failed and missed scheduled checks, for one resource or for all.
#[utoipa::path(
    get, path = "/api/v1/coverage", tag = "coverage", operation_id = "getCoverage",
    params(
        ("since" = Option<String>, Query, description = "Length of the period, ending now. Default: `1h`. Maximum: `30d`", format = "bellwether-span"),
        ("resource_id" = Option<String>, Query, description = "Only this resource. Default: all resources", pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
    ),
    responses((status = 200, description = "The coverage report", body = CoverageView))
)]
pub(crate) async fn get_coverage(
    RequestContext(api): RequestContext,
    query: Query,
) -> Result<Response, ApiError> {
    let (stamp, report) = compute_report(&api, query).await?;
    Ok((stamp, Json(coverage_view(report))).into_response())
}

/// Parses the query and computes the report. Shared with gRPC and GraphQL.
pub(crate) async fn compute_report(
    api: &ApiState,
    mut query: Query,
) -> Result<(Stamp, CoverageReport), ApiError> {
    let since = query.take("since", parse_period).unwrap_or(DEFAULT_PERIOD);
    let id = query.take("resource_id", str::parse::<ResourceId>);
    query.finish()?;
    let scope = api.caller().scope();
    let read = match &id {
        None => api.shards().coverage_within(since, scope.selector()).await?,
        Some(id) => {
            if !scope.is_all() {
                find(api, id, Consistency::Linearizable).await?;
            }
            api.shards().coverage(since, Some(id)).await?
        }
    };
    let stamp = Stamp::of(&read);
    match (read.value, id) {
        (Some(report), _) => Ok((stamp, report)),
        (None, Some(id)) => Err(not_found(&id).with_headers(stamp.headers())),
        (None, None) => {
            let to = api.shards().now();
            let coverage = Coverage::default();
            Ok((stamp, CoverageReport { from: to.minus(since), to, coverage }))
        }
    }
}

fn parse_period(text: &str) -> Result<Millis, String> {
    let span: Millis = text.parse().map_err(|e: model::time::InvalidDuration| e.to_string())?;
    if span == Millis(0) || span > MAX_PERIOD {
        return Err(format!("expected more than 0s and at most {MAX_PERIOD}"));
    }
    Ok(span)
}

#[cfg(test)]
mod tests {
    use model::{Miss, WallTime};
    use serde_json::json;

    use super::*;

    #[test]
    fn report_has_the_documented_json_format() {
        let missed = BTreeMap::from([(Miss::NoRoute, 1), (Miss::Takeover, 2)]);
        let coverage = Coverage { expected: 10, ok: 6, failed: 1, missed };
        let report = CoverageReport { from: WallTime(0), to: WallTime(1_000), coverage };
        assert_eq!(
            serde_json::to_value(coverage_view(report)).unwrap(),
            json!({"from": "1970-01-01T00:00:00.000Z", "to": "1970-01-01T00:00:01.000Z",
                "expected": 10, "ok": 6, "failed": 1,
                "missed": {"no_route": 1, "takeover": 2}, "uptime_ratio": 0.7})
        );
    }

    #[test]
    fn period_is_validated() {
        assert_eq!(parse_period("1h30m"), Ok(Millis::from_secs(5_400)));
        for bad in ["", "0s", "31d", "1", "-1h"] {
            assert!(parse_period(bad).is_err(), "{bad}");
        }
    }
}

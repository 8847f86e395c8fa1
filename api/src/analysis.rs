//! `GET /api/v1/analysis/…`: forecasts, anomalies, likely causes, impact, recommendations and blind spots.

pub(crate) mod baseline;
pub(crate) mod causes;
pub(crate) mod doctor;
pub(crate) mod impact;
pub(crate) mod not_in_force;
pub(crate) mod recommendations;
pub(crate) mod results;

use analyzer::Analyzer;
use model::{WallTime, access::AccessRight::Read};
use utoipa_axum::routes;

use crate::{
    access::Call,
    error::{ApiError, Kind},
    resources::parse_time,
    routes::{Class::LargeRead, Routes},
    state::ApiState,
};

const LIST_FORECASTS: Call = Call::scoped("ListForecasts", Read);
const LIST_ANOMALIES: Call = Call::scoped("ListAnomalies", Read);
const GET_BASELINE: Call = Call::scoped("GetBaseline", Read);
const GET_IMPACT: Call = Call::scoped("GetImpact", Read);
const LIST_RECOMMENDATIONS: Call = Call::scoped("ListRecommendations", Read);
const GET_CAUSES: Call = Call::scoped("GetCauses", Read);
const GET_DOCTOR_REPORT: Call = Call::scoped("GetDoctorReport", Read);
const LIST_NOT_IN_FORCE: Call = Call::scoped("ListNotInForce", Read);
// It rates the models, over all series.
const GET_SCORECARD: Call = Call::unscoped("GetScorecard", Read);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, GET_CAUSES, routes!(causes::get_causes));
    routes.add(LargeRead, GET_IMPACT, routes!(impact::get_impact));
    routes.add(LargeRead, GET_DOCTOR_REPORT, routes!(doctor::get_doctor_report));
    routes.add(LargeRead, LIST_NOT_IN_FORCE, routes!(not_in_force::list_not_in_force));
    routes.add(LargeRead, LIST_FORECASTS, routes!(results::list_forecasts));
    routes.add(LargeRead, LIST_ANOMALIES, routes!(results::list_anomalies));
    routes.add(LargeRead, GET_SCORECARD, routes!(results::get_scorecard));
    routes.add(LargeRead, GET_BASELINE, routes!(baseline::get_baseline));
    routes.add(LargeRead, LIST_RECOMMENDATIONS, routes!(recommendations::list_recommendations));
}

fn analyzer(api: &ApiState) -> Result<&Analyzer, ApiError> {
    let missing = || ApiError::new(Kind::Unavailable, "this node runs no analysis");
    api.hooks().analyzer.as_ref().ok_or_else(missing)
}

/// Parses RFC 3339 or Unix seconds.
fn time(text: &str) -> Result<WallTime, &'static str> {
    parse_time(text).map(WallTime)
}

impl From<analyzer::Unavailable> for ApiError {
    fn from(analyzer::Unavailable(reason): analyzer::Unavailable) -> Self {
        Self::new(Kind::Unavailable, reason)
    }
}

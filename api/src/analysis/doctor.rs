//! `GET /api/v1/analysis/doctor`: blind spots in the monitoring.

use analyzer::doctor::Doctor;
use api_types::doctor::DoctorReportView;
use axum::Json;

use crate::{access::RequestContext, backup::last_backup, error::ApiError, query::NoQuery};

/// Lists blind spots in the monitoring, such as resources whose alerts reach no one, with a score and a fix for each.
#[utoipa::path(
    get, path = "/api/v1/analysis/doctor", tag = "analysis", operation_id = "getDoctorReport",
    responses((status = 200, description = "The report", body = DoctorReportView))
)]
pub(crate) async fn get_doctor_report(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Json<DoctorReportView> {
    let hooks = api.hooks();
    let profiles = hooks.configuration.as_ref().map(|all| all.latest().settings.profiles.clone());
    let targets = match &hooks.history {
        Some(history) => history.targets_of_cluster().await,
        None => Vec::new(),
    };
    let doctor = Doctor {
        shards: api.shards().clone(),
        scope: api.caller().scope().team(),
        history: hooks.history.clone(),
        pager: hooks.pager.clone(),
        profiles: profiles.unwrap_or_default(),
        targets,
        kinds: api.kinds(),
        node: (hooks.declarations)().node.clone(),
        last_backup: last_backup(api.shards()),
        drift: crate::config::drift(&api),
        time_limit: api.limits().request_timeout / 6,
        describe_error: |error| ApiError::from(error).detail().to_owned(),
    };
    let mut report = doctor.examine().await;
    for example in report.checks.iter_mut().flat_map(|check| &mut check.examples) {
        api.caller().scope().redact_text(api.shards(), &mut example.detail);
    }
    Json(report)
}

//! `GET /api/v1/findings/report`.
//!
//! Invariant: a report shows nothing that its caller cannot read through another call.

use std::ops::Range;

use api_types::{
    evidence::{EvidenceRecord, EvidenceReport},
    findings::State,
    problem::ProblemView,
};
use axum::{
    Json,
    http::header::CONTENT_TYPE,
    response::{IntoResponse, Response},
};
use model::{WallTime, access::AccessRight::Read, selector::Selector};
use reports::evidence::{Inputs, Outcome, OwnEvidence, csv, page, verify_audit_logs};
use tokio::task::spawn_blocking;
use utoipa_axum::routes;

use crate::{
    access::{Call, EXPORT_AUDIT, RequestContext, user_views},
    alerting::html,
    backup::backup_days,
    error::{ApiError, Kind},
    names,
    query::Query,
    routes::{Class::LargeRead, Routes},
    state::ApiState,
    uptime::{Terms, summary_of},
};

const GET_EVIDENCE_REPORT: Call = Call::scoped("GetEvidenceReport", Read);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, GET_EVIDENCE_REPORT, routes!(get_evidence_report));
}

enum Format {
    Html,
    Csv,
    Json,
}

/// Maps the findings, uptime, backups, access and audit chain of a period to SOC 2, HIPAA and GDPR control numbers.
/// The last three are assessed only for admins.
#[utoipa::path(
    get, path = "/api/v1/findings/report", tag = "analysis", operation_id = "getEvidenceReport",
    params(
        Terms,
        ("selector" = Option<String>, Query, description = "Only resources with these labels", format = "label-selector", max_length = 8192),
        ("format" = Option<String>, Query, description = "Output format. Default: `html`", pattern = "^(html|csv|json)$"),
    ),
    responses(
        (status = 200, description = "The report", content((String = "text/html"), (String = "text/csv"), (EvidenceReport = "application/json"))),
        (status = 422, description = "The period is outside the retention, or the time zone is invalid", body = ProblemView, content_type = "application/problem+json"),
    )
)]
async fn get_evidence_report(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let format = query.take("format", |name| match name {
        "html" => Ok(Format::Html),
        "csv" => Ok(Format::Csv),
        "json" => Ok(Format::Json),
        _ => Err("expected html, csv or json"),
    });
    let terms = Terms::read(&mut query);
    let selector = query.take("selector", str::parse::<Selector>).unwrap_or_default();
    query.finish()?;
    let now = api.shards().now();
    let status::uptime::Covered { range: period, warning } = terms.period(now)?;
    let zone = terms.zone()?;
    let degraded = terms.degraded();
    let team = api.caller().scope().selector();
    // Past days are stored by the text of a selector, so it must not repeat the team's.
    let scope = if selector.implies(team) { selector } else { selector.and(team) };
    let service = crate::findings::service(&api)?.clone();
    api.shards().meta_barrier().await?;
    let uptime = Box::pin(summary_of(&api, &period, scope.clone())).await?;
    let own = match api.caller().authorize(EXPORT_AUDIT) {
        Ok(()) => Some(Box::pin(own_evidence(&api, &period)).await?),
        Err(_) => None,
    };
    let response = spawn_blocking(move || {
        let appendix = status::uptime::report::page(&uptime, &period, &zone, degraded, &|id| {
            names::of(&api, id)
        });
        let mut report = Inputs { now, period, scope, uptime, degraded, own }.into_report(&service);
        report.notes.extend(warning.map(|warning| format!("Warning: {warning}.")));
        for finding in &mut report.findings {
            api.caller().scope().redact_text(api.shards(), &mut finding.evidence);
        }
        match format.unwrap_or(Format::Html) {
            Format::Html => html("Evidence report", &page(&report, &appendix)),
            Format::Csv => {
                ([(CONTENT_TYPE, "text/csv; charset=utf-8")], csv(&report)).into_response()
            }
            Format::Json => Json(report).into_response(),
        }
    });
    response.await.map_err(|_| ApiError::new(Kind::Internal, "cannot build the report"))
}

async fn own_evidence(api: &ApiState, period: &Range<WallTime>) -> Result<OwnEvidence, ApiError> {
    let backups = Outcome::of_backups(&backup_days(api.shards()), period);
    let Some(settings) = &api.hooks().access else {
        return Ok(OwnEvidence {
            backups,
            access: Outcome::new(
                State::Fail,
                "`auth` is not configured, so every caller is an admin.",
            ),
            audit_chain: Outcome::new(State::NotAssessed, "Without `auth`, nothing is audited."),
            accounts: Vec::new(),
            audit_logs: Vec::new(),
        });
    };
    let mut detail =
        "Authentication is required. Whether each account needs its role was not assessed."
            .to_owned();
    if settings.oidc.is_some() || settings.proxy.is_some() {
        detail += " Nor were the accounts of the identity provider or proxy.";
    }
    api.audit_queue().flush().await;
    let accounts = accounts(api).await?;
    let (audit_chain, audit_logs) = verify_audit_logs(api.shards(), period).await;
    Ok(OwnEvidence {
        backups,
        access: Outcome::new(State::Pass, detail),
        audit_chain,
        accounts,
        audit_logs,
    })
}

async fn accounts(api: &ApiState) -> Result<Vec<EvidenceRecord>, ApiError> {
    let describe = |role: &str, selector: &str, created: WallTime, state: &str| {
        let scope = if selector.is_empty() { "all resources" } else { selector };
        format!("{role} for {scope}; created {}; {state}", created.readable())
    };
    let tokens = api.shards().tokens().await?;
    let tokens = tokens.iter().filter(|token| !token.is_session).map(|token| {
        let expiry = token
            .expires_at
            .map_or("never expires".to_owned(), |time| format!("valid until {}", time.readable()));
        EvidenceRecord {
            name: format!("token {} ({})", token.name, token.id),
            detail: describe(
                token.role.as_str(),
                &token.within.to_string(),
                token.created_at,
                &expiry,
            ),
        }
    });
    let users = user_views(api).into_iter().map(|user| EvidenceRecord {
        name: format!("user {}", user.name),
        detail: describe(&user.role, &user.selector, user.created_at, &user.state),
    });
    Ok(users.chain(tokens).collect())
}

//! The parts of the page for a caller who may read the incident.
//!
//! Invariant: each part has a timeout, because the button must also appear while the cluster has problems.

use std::{sync::Arc, time::Duration};

use alerts::{Alert, Dispatcher, Person, human_duration};
use api_types::causes::{CausesView, RecordedChangeView};
use model::{Resource, ResourceId, WallTime, details::ERROR_RESPONSE};
use pager::Pager;
use tokio::time::timeout;

use super::{chart::Chart, samples};
use crate::{alerting::LIST_ALERTS, analysis::causes, state::ApiState};

const PART_TIMEOUT: Duration = Duration::from_secs(2);
/// The annotations that the page shows, with their titles.
const FACTS: [(&str, &str); 3] =
    [("cause", "Cause"), ("affected", "Also affected"), ("description", "Description")];

/// The background of the most urgent alert.
#[derive(Debug, Default)]
pub(super) struct Background {
    pub(super) chart: Option<Chart>,
    /// The start of the error page that an HTTP check got.
    pub(super) response: Option<String>,
    /// The most likely first. `None` if the analysis has failed.
    pub(super) causes: Option<Vec<String>>,
    pub(super) facts: Vec<(&'static str, String)>,
    pub(super) runbook: Option<String>,
    pub(super) notified: Vec<String>,
    pub(super) assignee: Option<String>,
}

/// Returns `None` unless the caller may read the alert's incident.
pub(super) async fn read(
    api: &ApiState,
    pager: &Pager,
    dispatcher: &Dispatcher,
    alert: &Alert,
) -> Option<Background> {
    api.caller().authorize(LIST_ALERTS).ok()?;
    let scope = api.caller().scope().team();
    dispatcher.incidents().get(&alert.incident).filter(|one| one.is_within(&scope))?;
    let resource = alert.label("resource_id").parse::<ResourceId>().ok();
    let resource = resource.and_then(|id| api.shards().local_resource(&id));
    let resource = resource.filter(|row| api.caller().scope().contains(&row.spec));
    let (incident, analysis, chart, response) = tokio::join!(
        timeout(PART_TIMEOUT, Box::pin(pager.incident(&scope, alert.incident))),
        timeout(PART_TIMEOUT, Box::pin(causes::of_incident(api, alert.incident))),
        timeout(PART_TIMEOUT, Box::pin(samples::chart(api, pager, alert, resource.as_deref()))),
        timeout(PART_TIMEOUT, error_response(api, resource.as_deref())),
    );
    let (incident, _) = incident.ok()?.ok()??;
    let annotations = pager.as_sent(alert, &[&scope]).annotations;
    let fact = |(key, title): (&str, &'static str)| {
        Some((title, annotations.get(key).filter(|text| !text.is_empty())?.clone()))
    };
    let analysis = analysis.ok().and_then(Result::ok);
    let mut notified: Vec<String> = incident
        .notified
        .iter()
        .map(|one| Person::user_of(one).unwrap_or(one).to_owned())
        .collect();
    notified.dedup();
    Some(Background {
        chart: chart.ok().flatten(),
        response: response.ok().flatten(),
        causes: analysis.map(|view| likely_causes(&view, incident.started)),
        facts: FACTS.into_iter().filter_map(fact).collect(),
        runbook: incident.runbook,
        notified,
        assignee: incident.assignee,
    })
}

async fn error_response(api: &ApiState, resource: Option<&Resource>) -> Option<String> {
    let resource = resource.filter(|row| row.spec.check.kind() == "http")?;
    let details = (api.hooks().details)(Arc::clone(&resource.spec)).await.ok()??;
    let table = details.tables.iter().find(|table| table.name == ERROR_RESPONSE)?;
    Some(table.rows.first()?.last()?.as_str()?.to_owned())
}

fn likely_causes(view: &CausesView, started: WallTime) -> Vec<String> {
    let describe = |change: &RecordedChangeView| {
        let at = WallTime::parse_rfc3339(&change.at).unwrap_or(started);
        format!("{}, {} before the alert", change.summary, human_duration(started.since(at)))
    };
    view.likely_causes(describe)
}

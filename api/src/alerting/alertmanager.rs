//! Alertmanager-compatible endpoints for alerts and alert groups.

use std::collections::BTreeMap;

use alerts::{Alert, Dispatcher, Fingerprint, LeaderRequest, Matchers, MuteReason, PostedAlert};
use api_types::alertmanager::{AlertStatusView, AlertView, PostableAlert, ReceiverView};
use axum::{
    Json,
    extract::{RawQuery, Request},
    http::StatusCode,
};
use model::{Millis, WallTime};
use pager::Settings;
use serde_json::{Value, json};
use series::{Matcher, Operator};

use super::{AlertmanagerError, filter, pager, parse_lenient, time, values};
use crate::access::RequestContext;

/// The Alertmanager version whose API is implemented. Clients use it to choose their calls.
const ALERTMANAGER_VERSION: &str = "0.35.1";
const MAX_BODY_BYTES: usize = 8 << 20;
/// Maximum size of one alert's labels and annotations, in bytes.
const MAX_ALERT_BYTES: usize = 16 * 1_024;
/// Maximum number of alerts per Raft log entry.
const ALERTS_PER_ENTRY: usize = 1_000;

pub(super) async fn status(
    RequestContext(api): RequestContext,
) -> Result<Json<Value>, AlertmanagerError> {
    let (shards, settings) = (api.shards(), pager(&api)?.settings());
    Ok(Json(json!({
        "cluster": {"name": shards.cluster().name, "status": if shards.has_any_leader() { "ready" } else { "settling" }, "peers": []},
        "versionInfo": {"version": ALERTMANAGER_VERSION, "revision": env!("CARGO_PKG_VERSION"), "branch": "Bellwether", "buildUser": "", "buildDate": "", "goVersion": ""},
        "config": {"original": settings.redacted_config},
        "uptime": pager(&api)?.started(),
    })))
}

pub(super) async fn receivers(
    RequestContext(api): RequestContext,
) -> Result<Json<Value>, AlertmanagerError> {
    Ok(Json(
        pager(&api)?
            .settings()
            .dispatch
            .receivers
            .keys()
            .map(|name| json!({"name": name}))
            .collect(),
    ))
}

/// The filter of an alert query, and the state needed to render its results.
struct AlertFilter<'a> {
    settings: &'a Settings,
    mute_reasons: BTreeMap<Fingerprint, MuteReason>,
    matchers: Matchers,
    receiver: Matcher,
    /// Flags for including active, silenced, inhibited and muted alerts, in that order.
    wanted: [bool; 4],
    now: WallTime,
}

impl<'a> AlertFilter<'a> {
    fn parse(
        query: Option<&str>,
        dispatcher: &Dispatcher,
        settings: &'a Settings,
        now: WallTime,
    ) -> Result<Self, AlertmanagerError> {
        let receiver = values(query, "receiver").pop().filter(|pattern| !pattern.is_empty());
        Ok(Self {
            settings,
            mute_reasons: dispatcher.mute_reasons(&settings.dispatch, now),
            matchers: filter(query)?,
            receiver: Matcher::new(
                "receiver",
                Operator::Matches,
                receiver.as_deref().unwrap_or(".*"),
            )
            .map_err(AlertmanagerError::bad_request)?,
            wanted: ["active", "silenced", "inhibited", "muted"]
                .map(|name| values(query, name) != ["false"]),
            now,
        })
    }

    fn view_if_matching(
        &self,
        fingerprint: Fingerprint,
        alert: &Alert,
        muted_by: &[String],
    ) -> Option<AlertView> {
        let mute_reason = self.mute_reasons.get(&fingerprint).cloned().unwrap_or_default();
        // An alert suppressed by a root cause or a maintenance window is reported as inhibited by it.
        let inhibited_by: Vec<String> = mute_reason
            .inhibited_by
            .map(|id| id.to_string())
            .into_iter()
            .chain(mute_reason.suppression)
            .collect();
        let is_active =
            mute_reason.silenced_by.is_empty() && inhibited_by.is_empty() && muted_by.is_empty();
        let states = [
            is_active,
            !mute_reason.silenced_by.is_empty(),
            !inhibited_by.is_empty(),
            !muted_by.is_empty(),
        ];
        if !alert.is_firing()
            || !self.matchers.matches(&alert.labels)
            || states.iter().zip(self.wanted).any(|(is, wanted)| *is && !wanted)
        {
            return None;
        }
        let receivers: Vec<&str> = self
            .settings
            .dispatch
            .routing
            .matching(&alert.routing_labels())
            .map(|route| &*route.receiver)
            .collect();
        (self.receiver.matches("") || receivers.iter().any(|name| self.receiver.matches(name)))
            .then(|| AlertView {
                acknowledged_by: alert.taken_by.clone(),
                annotations: alert.annotations.clone(),
                ends_at: alert.expires.map_or(self.now.plus(Millis::from_secs(240)), |at| at.wall),
                fingerprint: fingerprint.to_string(),
                generator_url: alert.link.clone(),
                incident: alert.incident,
                labels: alert.labels.clone(),
                receivers: receivers
                    .into_iter()
                    .map(|name| ReceiverView { name: name.to_owned() })
                    .collect(),
                starts_at: alert.times().0,
                status: AlertStatusView {
                    inhibited_by,
                    muted_by: muted_by.to_vec(),
                    silenced_by: mute_reason.silenced_by,
                    state: if is_active { "active" } else { "suppressed" }.to_owned(),
                },
                updated_at: alert.times().0,
            })
    }
}

pub(super) async fn alerts(
    RequestContext(api): RequestContext,
    RawQuery(query): RawQuery,
) -> Result<Json<Vec<AlertView>>, AlertmanagerError> {
    let _memory_guard = crate::layer::reserve_memory(&api, 0)?;
    let ((dispatcher, _), settings, now) =
        (pager(&api)?.dispatcher().await?, pager(&api)?.settings(), api.shards().now());
    let list = move || {
        let alert_filter = AlertFilter::parse(query.as_deref(), &dispatcher, &settings, now)?;
        Ok(Json(
            dispatcher
                .alerts()
                .filter_map(|(fingerprint, alert)| {
                    alert_filter.view_if_matching(fingerprint, alert, &[])
                })
                .collect(),
        ))
    };
    pager(&api)?.run_blocking(list).await?
}

pub(super) async fn groups(
    RequestContext(api): RequestContext,
    RawQuery(query): RawQuery,
) -> Result<Json<Value>, AlertmanagerError> {
    let _memory_guard = crate::layer::reserve_memory(&api, 0)?;
    let ((dispatcher, _), settings, now) =
        (pager(&api)?.dispatcher().await?, pager(&api)?.settings(), api.shards().now());
    let list = move || {
        let alert_filter = AlertFilter::parse(query.as_deref(), &dispatcher, &settings, now)?;
        let groups = dispatcher.groups().filter(|group| alert_filter.receiver.matches(&group.receiver)).filter_map(|group| {
            let alerts: Vec<_> = group.members.iter().filter_map(|id| alert_filter.view_if_matching(*id, dispatcher.alert(*id)?, &group.muted_by)).collect();
            (!alerts.is_empty()).then(|| json!({"labels": group.labels, "routeLabels": {}, "receiver": {"name": group.receiver}, "alerts": alerts}))
        });
        Ok(Json(groups.collect()))
    };
    pager(&api)?.run_blocking(list).await?
}

fn validate_alert(
    alert: PostableAlert,
    now: WallTime,
    resolve_timeout: Millis,
) -> Result<PostedAlert, String> {
    let (labels, annotations, link) = (
        alerts::labels(alert.labels),
        alert.annotations.unwrap_or_default(),
        alert.link.unwrap_or_default(),
    );
    let (starts_at, ends_at) = (time(alert.starts_at.as_deref())?, time(alert.ends_at.as_deref())?);
    if labels.is_empty() || labels.contains_key("") {
        return Err(
            "an alert must have at least one label, and label names must not be empty".to_owned()
        );
    }
    if labels
        .iter()
        .chain(&annotations)
        .map(|(name, value)| name.len() + value.len())
        .sum::<usize>()
        + link.len()
        > MAX_ALERT_BYTES
    {
        return Err(format!(
            "an alert may have at most {MAX_ALERT_BYTES} bytes of labels and annotations"
        ));
    }
    if starts_at.zip(ends_at).is_some_and(|(start, end)| end < start) {
        return Err("start time must be before end time".to_owned());
    }
    Ok(PostedAlert {
        labels,
        annotations,
        link,
        starts_at: starts_at.unwrap_or(now),
        lasts: ends_at.map_or(resolve_timeout, |end| end.since(now)),
    })
}

/// Accepts alerts. As in Alertmanager, the valid ones are stored even if the response is 400.
pub(super) async fn post(
    RequestContext(api): RequestContext,
    request: Request,
) -> Result<StatusCode, AlertmanagerError> {
    // Accepted even under memory pressure: an alert that is not refreshed would be reported as resolved.
    let pager = pager(&api)?;
    let (postable_alert, mut first_error) =
        (parse_lenient::<Vec<PostableAlert>>(&api, request, MAX_BODY_BYTES).await?, None);
    let (now, resolve_timeout) = (api.shards().now(), pager.settings().resolve_timeout);
    let checked = postable_alert.into_iter().enumerate().map(|(index, one)| {
        validate_alert(one, now, resolve_timeout)
            .map_err(|reason| format!("alert {index}: {reason}"))
    });
    let mut valid: Vec<_> = checked
        .filter_map(|one| one.map_err(|reason| first_error.get_or_insert(reason).len()).ok())
        .collect();
    // At the limit, drop only new alerts. Existing ones must be refreshed, or they would expire.
    let dropped = pager.drop_over_limit(&mut valid);
    let notes: Vec<_> =
        valid.chunks(ALERTS_PER_ENTRY).map(|some| LeaderRequest::Post(some.to_vec())).collect();
    futures_util::future::try_join_all(
        notes.iter().map(|leader_request| pager.submit(leader_request)),
    )
    .await?;
    if dropped > 0 {
        let reason = format!(
            "the limit of {} alerts is reached: {dropped} new alerts were not stored",
            alerts::MAX_ALERTS
        );
        return Err(AlertmanagerError(StatusCode::TOO_MANY_REQUESTS, reason));
    }
    first_error.map_or(Ok(StatusCode::OK), |reason| Err(AlertmanagerError::bad_request(reason)))
}

//! Alertmanager-compatible endpoints for alerts and alert groups.

use std::collections::BTreeMap;

use alerts::{Alert, Desk, Fingerprint, Hush, Labels, Matchers, Note, Posted};
use axum::{
    Json,
    extract::{RawQuery, Request},
    http::StatusCode,
};
use model::{Millis, WallTime};
use pager::Settings;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use series::{Matcher, Operator};

use super::{Refusal, filter, lenient, pager, time, values};
use crate::access::Asked;

/// The Alertmanager version whose API is implemented. Clients use it to choose their calls.
const LIKE: &str = "0.35.1";
const BODY: usize = 8 << 20;
/// Maximum size of one alert's labels and annotations, in bytes.
const ALERT: usize = 16 * 1_024;
/// Maximum number of alerts per Raft log entry.
const NOTE: usize = 1_000;

pub(super) async fn status(Asked(api): Asked) -> Result<Json<Value>, Refusal> {
    let (shards, settings) = (api.shards(), pager(&api)?.settings());
    Ok(Json(json!({
        "cluster": {"name": shards.cluster().name, "status": if shards.is_led() { "ready" } else { "settling" }, "peers": []},
        "versionInfo": {"version": LIKE, "revision": env!("CARGO_PKG_VERSION"), "branch": "Bellwether", "buildUser": "", "buildDate": "", "goVersion": ""},
        "config": {"original": settings.shown},
        "uptime": pager(&api)?.started(),
    })))
}

pub(super) async fn receivers(Asked(api): Asked) -> Result<Json<Value>, Refusal> {
    Ok(Json(
        pager(&api)?.settings().plan.receivers.keys().map(|name| json!({"name": name})).collect(),
    ))
}

/// A firing alert.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AlertView {
    /// The user who acknowledged the alert's incident. Not in Alertmanager.
    pub acknowledged_by: Option<String>,
    /// Annotations of the alert.
    pub annotations: Labels,
    /// The time at which the alert expires unless it is sent again.
    pub ends_at: WallTime,
    /// Fingerprint of the alert's labels.
    pub fingerprint: String,
    /// Link to the source of the alert.
    #[serde(rename = "generatorURL")]
    pub generator_url: String,
    /// Number of the alert's incident, or 0. Not in Alertmanager.
    pub incident: u64,
    /// Labels of the alert.
    pub labels: Labels,
    /// The receivers that the alert is routed to.
    pub receivers: Vec<ReceiverView>,
    /// The time at which the alert started firing.
    pub starts_at: WallTime,
    /// Suppression state.
    pub status: AlertStatusView,
    /// The same as `starts_at`.
    pub updated_at: WallTime,
}

/// The suppression state of an alert.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AlertStatusView {
    /// The inhibiting alert, root cause or maintenance window.
    pub inhibited_by: Vec<String>,
    /// The time intervals that mute the alert.
    pub muted_by: Vec<String>,
    /// Ids of the matching silences.
    pub silenced_by: Vec<String>,
    /// `active` or `suppressed`.
    pub state: String,
}

/// A receiver of notifications.
#[derive(Serialize, Deserialize)]
pub struct ReceiverView {
    /// Receiver name.
    pub name: String,
}

/// The filter of an alert query, and the state needed to render its results.
struct Choice<'a> {
    settings: &'a Settings,
    hushes: BTreeMap<Fingerprint, Hush>,
    matchers: Matchers,
    receiver: Matcher,
    /// Flags for including active, silenced, inhibited and muted alerts, in that order.
    wanted: [bool; 4],
    now: WallTime,
}

impl<'a> Choice<'a> {
    fn of(
        query: Option<&str>,
        desk: &Desk,
        settings: &'a Settings,
        now: WallTime,
    ) -> Result<Self, Refusal> {
        let receiver = values(query, "receiver").pop().filter(|pattern| !pattern.is_empty());
        Ok(Self {
            settings,
            hushes: desk.hushes(&settings.plan, now),
            matchers: filter(query)?,
            receiver: Matcher::new(
                "receiver",
                Operator::Matches,
                receiver.as_deref().unwrap_or(".*"),
            )
            .map_err(Refusal::bad)?,
            wanted: ["active", "silenced", "inhibited", "muted"]
                .map(|name| values(query, name) != ["false"]),
            now,
        })
    }

    fn shown(
        &self,
        fingerprint: Fingerprint,
        alert: &Alert,
        muted_by: &[String],
    ) -> Option<AlertView> {
        let hush = self.hushes.get(&fingerprint).cloned().unwrap_or_default();
        // An alert suppressed by a root cause or a maintenance window is reported as inhibited by it.
        let inhibited_by: Vec<String> =
            hush.inhibited_by.map(|id| id.to_string()).into_iter().chain(hush.excuse).collect();
        let is_active =
            hush.silenced_by.is_empty() && inhibited_by.is_empty() && muted_by.is_empty();
        let states = [
            is_active,
            !hush.silenced_by.is_empty(),
            !inhibited_by.is_empty(),
            !muted_by.is_empty(),
        ];
        if !alert.is_firing()
            || !self.matchers.admit(&alert.labels)
            || states.iter().zip(self.wanted).any(|(is, wanted)| *is && !wanted)
        {
            return None;
        }
        let receivers: Vec<&str> = self
            .settings
            .plan
            .routing
            .matching(&alert.routing_labels())
            .map(|route| &*route.receiver)
            .collect();
        (self.receiver.admits("") || receivers.iter().any(|name| self.receiver.admits(name))).then(
            || AlertView {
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
                    silenced_by: hush.silenced_by,
                    state: if is_active { "active" } else { "suppressed" }.to_owned(),
                },
                updated_at: alert.times().0,
            },
        )
    }
}

pub(super) async fn alerts(
    Asked(api): Asked,
    RawQuery(query): RawQuery,
) -> Result<Json<Vec<AlertView>>, Refusal> {
    let _under_way = crate::layer::spared(&api, 0)?;
    let ((desk, _), settings, now) =
        (pager(&api)?.desk().await?, pager(&api)?.settings(), api.shards().now());
    let list = move || {
        let choice = Choice::of(query.as_deref(), &desk, &settings, now)?;
        Ok(Json(
            desk.alerts()
                .filter_map(|(fingerprint, alert)| choice.shown(fingerprint, alert, &[]))
                .collect(),
        ))
    };
    pager(&api)?.aside(list).await?
}

pub(super) async fn groups(
    Asked(api): Asked,
    RawQuery(query): RawQuery,
) -> Result<Json<Value>, Refusal> {
    let _under_way = crate::layer::spared(&api, 0)?;
    let ((desk, _), settings, now) =
        (pager(&api)?.desk().await?, pager(&api)?.settings(), api.shards().now());
    let list = move || {
        let choice = Choice::of(query.as_deref(), &desk, &settings, now)?;
        let groups = desk.groups().filter(|group| choice.receiver.admits(&group.receiver)).filter_map(|group| {
            let alerts: Vec<_> = group.members.iter().filter_map(|id| choice.shown(*id, desk.alert(*id)?, &group.muted_by)).collect();
            (!alerts.is_empty()).then(|| json!({"labels": group.labels, "routeLabels": {}, "receiver": {"name": group.receiver}, "alerts": alerts}))
        });
        Ok(Json(groups.collect()))
    };
    pager(&api)?.aside(list).await?
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Sent {
    labels: Labels,
    annotations: Option<Labels>,
    starts_at: Option<String>,
    ends_at: Option<String>,
    #[serde(rename = "generatorURL")]
    link: Option<String>,
}

impl Sent {
    fn checked(self, now: WallTime, usual: Millis) -> Result<Posted, String> {
        let (labels, annotations, link) = (
            alerts::labels(self.labels),
            self.annotations.unwrap_or_default(),
            self.link.unwrap_or_default(),
        );
        let (starts_at, ends_at) =
            (time(self.starts_at.as_deref())?, time(self.ends_at.as_deref())?);
        if labels.is_empty() || labels.contains_key("") {
            return Err("an alert must have at least one label, and label names must not be empty".to_owned());
        }
        if labels
            .iter()
            .chain(&annotations)
            .map(|(name, value)| name.len() + value.len())
            .sum::<usize>()
            + link.len()
            > ALERT
        {
            return Err(format!("an alert may have at most {ALERT} bytes of labels and annotations"));
        }
        if starts_at.zip(ends_at).is_some_and(|(start, end)| end < start) {
            return Err("start time must be before end time".to_owned());
        }
        Ok(Posted {
            labels,
            annotations,
            link,
            starts_at: starts_at.unwrap_or(now),
            lasts: ends_at.map_or(usual, |end| end.since(now)),
        })
    }
}

/// Accepts alerts. As in Alertmanager, the valid ones are stored even if the response is 400.
pub(super) async fn post(Asked(api): Asked, request: Request) -> Result<StatusCode, Refusal> {
    // Accepted even under memory pressure: an alert that is not refreshed would be reported as resolved.
    let pager = pager(&api)?;
    let (sent, mut wrong) = (lenient::<Vec<Sent>>(&api, request, BODY).await?, None);
    let (now, usual) = (api.shards().now(), pager.settings().resolve_timeout);
    let checked = sent
        .into_iter()
        .enumerate()
        .map(|(place, one)| one.checked(now, usual).map_err(|why| format!("alert {place}: {why}")));
    let mut valid: Vec<_> =
        checked.filter_map(|one| one.map_err(|why| wrong.get_or_insert(why).len()).ok()).collect();
    // At the limit, drop only new alerts. Existing ones must be refreshed, or they would expire.
    let dropped = pager.make_fit(&mut valid);
    let notes: Vec<_> = valid.chunks(NOTE).map(|some| Note::Post(some.to_vec())).collect();
    futures_util::future::try_join_all(notes.iter().map(|note| pager.leave(note))).await?;
    if dropped > 0 {
        let why = format!(
            "the limit of {} alerts is reached: {dropped} new alerts were not stored",
            alerts::MOST_ALERTS
        );
        return Err(Refusal(StatusCode::TOO_MANY_REQUESTS, why));
    }
    wrong.map_or(Ok(StatusCode::OK), |why| Err(Refusal::bad(why)))
}

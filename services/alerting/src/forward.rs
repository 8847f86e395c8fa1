//! Forwards alerts to external Alertmanagers as Prometheus does: changes immediately, and all alerts every minute.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use alerts::{Alert, Dispatcher, Fingerprint, Outcome};
use futures_util::future::join;
use history::Alertmanagers;
use model::{Millis, WallTime};
use parking_lot::Mutex;
use reqwest::Url;
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, timeout},
};
use tracing::{Instrument, warn};

use crate::{
    Settings, Shared, finished,
    senders::{Message, deliver},
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RESEND_INTERVAL: Millis = Millis::from_secs(60);
const BATCH_SIZE: usize = 256;

/// The error of each server whose last request failed.
type Failing = Mutex<BTreeMap<String, String>>;

/// A dispatcher whose alerts are forwarded.
#[derive(Clone)]
pub(crate) struct Source {
    pub(crate) shared: Arc<Shared>,
    pub(crate) settings: Arc<Settings>,
    pub(crate) dispatcher: Arc<Mutex<Dispatcher>>,
    /// True for the leader's alerts, which are outdated once it is deposed.
    pub(crate) needs_quorum: bool,
}

impl Source {
    pub(crate) fn spawn(&self, tasks: &mut JoinSet<()>) {
        for number in 0..self.settings.alertmanagers.len() {
            tasks.spawn(run(self.clone(), number).in_current_span());
        }
        for group in &self.settings.discovered_alertmanagers {
            tasks.spawn(run_group(self.clone(), Arc::clone(group)).in_current_span());
        }
    }
}

impl Settings {
    /// Returns the redacted URLs to which alerts are forwarded. It runs the discoveries, because only the node that
    /// forwards has their results.
    pub async fn alertmanager_urls(&self) -> Vec<String> {
        let mut urls = Vec::new();
        for server in &self.alertmanagers {
            // A URL in a file is a secret as a whole.
            let url = server.url.as_deref().unwrap_or(model::redact::REDACTED);
            urls.push(model::redact::url(url));
        }
        for group in &self.discovered_alertmanagers {
            let found = group.discover_once().await;
            urls.extend(found.iter().map(|url| model::redact::url(url.as_str())));
        }
        urls
    }
}

/// Records the outcome of a request. Returns false if it should be retried.
pub(crate) fn record_outcome(outcome: &Outcome, name: &str, failing: &Failing) -> bool {
    let Some(reason) = outcome.error() else {
        failing.lock().remove(name);
        return true;
    };
    if failing.lock().insert(name.to_owned(), reason.to_owned()).is_none() {
        warn!(receiver = name, reason, "request to the receiver failed; retrying");
    }
    // An Alertmanager that responds with 400 has stored the valid alerts.
    matches!(outcome, Outcome::Refused(_))
}

/// Forwards to an entry of `alerts.alertmanagers`.
async fn run(source: Source, number: usize) {
    let server = &source.settings.alertmanagers[number];
    let mut sent = Sent::default();
    loop {
        for batch in sent.due(&source, None).await.chunks(BATCH_SIZE) {
            let message = Message::external(server, body(batch));
            let outcome = deliver(&source.shared, &source.settings, &message, None).await.outcome;
            if !record_outcome(&outcome, &server.name, &source.shared.counts.failing) {
                break;
            }
            sent.record(batch);
        }
    }
}

/// Forwards to each server of an entry in `prometheus.yml`. They are replicas, so the entry fails only if all do.
async fn run_group(source: Source, group: Arc<Alertmanagers>) {
    let (publish, mut urls) = watch::channel(BTreeSet::<Url>::new());
    let supervise = async {
        let (mut tasks, failing) = (JoinSet::new(), Arc::<Failing>::default());
        let mut running: BTreeMap<Url, AbortHandle> = BTreeMap::new();
        // Before the first refresh, the absence of servers is no failure.
        let _ = urls.changed().await;
        loop {
            let wanted = urls.borrow_and_update().clone();
            running
                .extract_if(.., |url, _| !wanted.contains(url))
                .for_each(|(_, task)| task.abort());
            finished(&mut tasks);
            for url in &wanted {
                let (group, failing) = (Arc::clone(&group), Arc::clone(&failing));
                let task = run_member(source.clone(), group, url.clone(), failing);
                running.entry(url.clone()).or_insert_with(|| tasks.spawn(task.in_current_span()));
            }
            report(&source.shared, &group.name, &wanted, &failing);
            let _ = timeout(POLL_INTERVAL, urls.changed()).await;
        }
    };
    join(group.discover(&source.shared.history, publish), supervise).await;
}

fn report(shared: &Shared, name: &str, urls: &BTreeSet<Url>, members: &Failing) {
    let names: BTreeSet<_> = urls.iter().map(|url| model::redact::url(url.as_str())).collect();
    let (mut members, mut failing) = (members.lock(), shared.counts.failing.lock());
    members.retain(|member, _| names.contains(member));
    if members.len() < names.len() {
        failing.remove(name);
    } else {
        let reason =
            members.values().next().map_or("no Alertmanager was discovered", String::as_str);
        failing.insert(name.to_owned(), reason.to_owned());
    }
}

async fn run_member(source: Source, group: Arc<Alertmanagers>, url: Url, failing: Arc<Failing>) {
    let (name, mut sent) = (model::redact::url(url.as_str()), Sent::default());
    loop {
        for batch in sent.due(&source, Some(&group)).await.chunks(BATCH_SIZE) {
            let message = Message::discovered(&group, &url, body(batch));
            let outcome = deliver(&source.shared, &source.settings, &message, None).await.outcome;
            if !record_outcome(&outcome, &name, &failing) {
                break;
            }
            sent.record(batch);
        }
    }
}

/// Firing state and label fingerprint of an alert. Alertmanager treats changed labels as a different alert.
type Version = (bool, Fingerprint);

/// An alert to be sent, with its JSON.
type Due = (Fingerprint, Version, Value);

/// The alerts that one server has received within the resend interval.
#[derive(Default)]
struct Sent(BTreeMap<Fingerprint, (Version, Instant)>);

impl Sent {
    /// Waits for the next poll, and returns the alerts that the server does not have, relabeled for `group`.
    async fn due(&mut self, source: &Source, group: Option<&Alertmanagers>) -> Vec<Due> {
        sleep(POLL_INTERVAL).await;
        let mut due = Vec::new();
        for (id, version, labels, mut alert) in self.changed(source) {
            let labels = match group {
                Some(group) => group.relabel_alert(&labels),
                None => Some(labels),
            };
            if let Some(labels) = labels {
                alert["labels"] = json!(labels);
                due.push((id, version, alert));
            } else {
                self.0.insert(id, (version, Instant::now()));
            }
        }
        if due.is_empty()
            || source.needs_quorum && source.shared.shards.meta_barrier().await.is_err()
        {
            return Vec::new();
        }
        due
    }

    fn changed(&mut self, source: &Source) -> Vec<(Fingerprint, Version, alerts::Labels, Value)> {
        let dispatcher = source.dispatcher.lock();
        // By a clock that is behind, each alert would have ended before it arrives.
        let now = source.shared.history.now();
        self.0.retain(|id, (_, at)| {
            dispatcher.alert(*id).is_some() && at.elapsed() < RESEND_INTERVAL.as_duration()
        });
        let own = dispatcher.alerts().filter(|(id, alert)| dispatcher.is_forwarded(*id, alert));
        let changed = own
            .filter(|(id, alert)| self.0.get(id).is_none_or(|(sent, _)| *sent != version(alert)));
        let describe = |(id, alert): (Fingerprint, &Alert)| {
            let mut labels = source.settings.external_labels.clone();
            labels.extend(alert.labels.clone());
            (id, version(alert), labels, without_labels(alert, now))
        };
        changed.map(describe).collect()
    }

    fn record(&mut self, batch: &[Due]) {
        self.0.extend(batch.iter().map(|(id, version, _)| (*id, (*version, Instant::now()))));
    }
}

fn body(batch: &[Due]) -> Value {
    batch.iter().map(|(_, _, alert)| alert.clone()).collect()
}

fn version(alert: &Alert) -> Version {
    (alert.is_firing(), Fingerprint::of(&alert.labels))
}

fn without_labels(alert: &Alert, now: WallTime) -> Value {
    let (began, ended) = alert.times();
    // A leader whose clock is ahead records times in the future.
    let began = began.min(now);
    let ends = ended.map_or(now.plus(RESEND_INTERVAL.times(4)), |ended| ended.clamp(began, now));
    json!({"annotations": alert.annotations, "startsAt": began, "endsAt": ends, "generatorURL": alert.link})
}

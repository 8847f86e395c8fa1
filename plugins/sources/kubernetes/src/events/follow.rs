//! Watches Events while the source runs.
//!
//! Unlike other objects, Events are not listed completely, because there may be millions.

use std::{pin::pin, time::Duration};

use futures_util::{TryStreamExt, future::BoxFuture};
use kit::source::FeedState;
use kube::core::{
    Request, WatchEvent,
    params::{ListParams, WatchParams},
};
use tokio::time::{Instant, sleep, timeout_at};

use super::Event;
use crate::{
    Kind, Object,
    api_error::{self, ApiError},
    session::{self, Session},
    watch::{Page, WatchContext, built},
};

/// Selects warnings.
const FIELD_SELECTOR: &str = "type!=Normal";
/// Page size, page limit and time limit of the initial list.
const PAGE_SIZE: u32 = 500;
const MAX_PAGES: usize = 20;
const LIST_TIME_LIMIT: Duration = Duration::from_secs(10);
/// Timeout for a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// `timeoutSeconds` of a watch.
const WATCH_TIMEOUT_SECS: u32 = 60;
const WATCH_DEADLINE: Duration = Duration::from_secs(65);
/// Delay before resuming a watch that the API server has closed.
const RESUME_DELAY: Duration = Duration::from_secs(1);
/// Delay before listing again after a failure, and the number of consecutive failures after which the error is
/// reported.
const RETRY_DELAY: Duration = Duration::from_secs(10);
const MAX_FAILURES: u32 = 3;

/// Watches the Events of one namespace or of all.
struct EventWatch<'a> {
    round: WatchContext<'a>,
    namespace: Option<&'a str>,
    /// The resource version to resume from, after the initial list.
    version: Option<Box<str>>,
}

/// Returns one endless watch per configured namespace, or one for all.
pub(crate) fn follow<'a>(watch_context: &WatchContext<'a>) -> Vec<BoxFuture<'a, ()>> {
    let named = &watch_context.cluster.settings.namespaces;
    let follow = |namespace| -> BoxFuture<'a, ()> {
        Box::pin(EventWatch { round: *watch_context, namespace, version: None }.run())
    };
    if named.is_empty() {
        return vec![follow(None)];
    }
    named.iter().map(|namespace| follow(Some(namespace.as_str()))).collect()
}

impl EventWatch<'_> {
    async fn run(mut self) {
        let mut sessions = self.round.cluster.sessions.subscribe();
        let (mut failures, speedup) = (0, self.round.cluster.speedup);
        loop {
            let session = session::wait_reachable(&mut sessions).await;
            let ended = tokio::select! {
                biased;
                () = session::wait_unreachable(&mut sessions) => continue,
                ended = self.resume(&session) => ended,
            };
            let Err(error) = ended else {
                failures = 0;
                sleep(RESUME_DELAY / speedup).await;
                continue;
            };
            self.version = None;
            failures += 1;
            if failures >= MAX_FAILURES || matches!(error, ApiError::Forbidden(_)) {
                self.set_status(FeedState::Failed(self.explain(&error)));
            }
            sleep(RETRY_DELAY / speedup).await;
        }
    }

    /// Processes new Events until the API server closes the watch.
    async fn resume(&mut self, session: &Session) -> Result<(), ApiError> {
        let version = match self.version.take() {
            Some(version) => version,
            None => self.initial_list(session).await?,
        };
        let params = WatchParams::default().fields(FIELD_SELECTOR).timeout(WATCH_TIMEOUT_SECS);
        let request = built(Request::new(self.path()).watch(&params, &version))?;
        self.version = Some(version);
        let events = session
            .events::<Object<Event>>(request, REQUEST_TIMEOUT / self.round.cluster.speedup)
            .await?;
        self.set_status(FeedState::Synced);
        let (mut events, end) =
            (pin!(events), Instant::now() + WATCH_DEADLINE / self.round.cluster.speedup);
        // A watch that stays open longer has lost its connection.
        while let Ok(event) = timeout_at(end, events.try_next()).await {
            let Some(event) = event? else { break };
            self.version = Some(match event {
                WatchEvent::Added(event) => {
                    self.record(&event, event.count());
                    event.version
                }
                WatchEvent::Modified(event) => {
                    self.record(&event, 1);
                    event.version
                }
                WatchEvent::Deleted(event) => event.version,
                WatchEvent::Bookmark(mark) => mark.metadata.resource_version.into(),
                WatchEvent::Error(status) => return Err(ApiError::from_status(&status)),
            });
        }
        let mut world = self.round.cluster.state.write();
        let now = world.now();
        world.explanations.remove_expired(now);
        Ok(())
    }

    /// Lists a limited number of existing Events. Returns the resource version to watch from.
    async fn initial_list(&self, session: &Session) -> Result<Box<str>, ApiError> {
        let speedup = self.round.cluster.speedup;
        let mut params = ListParams::default().fields(FIELD_SELECTOR).limit(PAGE_SIZE);
        let (mut read, until) = (0, Instant::now() + LIST_TIME_LIMIT / speedup);
        loop {
            let request = built(Request::new(self.path()).list(&params))?;
            let page: Page<Event> =
                Page::fetch(session, request, REQUEST_TIMEOUT / speedup).await?;
            // An earlier run may have counted these.
            page.items.iter().for_each(|event| self.record(event, 0));
            read += 1;
            let rest = page.metadata.continue_token;
            if rest.is_empty() || read >= MAX_PAGES || Instant::now() >= until {
                return Ok(page.metadata.resource_version);
            }
            params = params.continue_token(&rest);
        }
    }

    fn path(&self) -> String {
        Event::API_RESOURCE.path(self.namespace)
    }

    fn record(&self, event: &Object<Event>, occurrences: u64) {
        if event.unreadable.is_some() {
            return;
        }
        let mut world = self.round.cluster.state.write();
        let now = world.now();
        world.warnings.record(event, occurrences, now);
        let changed = world.explanations.record(event, now);
        drop(world);
        self.round.cluster.notify(self.round.listener, &changed);
    }

    fn explain(&self, error: &ApiError) -> String {
        match error {
            ApiError::Forbidden(user) => {
                api_error::forbidden_message(&Event::API_RESOURCE, self.namespace, user)
            }
            other => format!("events cannot be watched: {}", other.text()),
        }
    }

    fn set_status(&self, feed_state: FeedState) {
        let feed = Event::API_RESOURCE.plural;
        self.round.cluster.state.write().watches.set(feed, self.namespace, feed_state);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    };

    use kit::ProbeResult;
    use model::Outcome;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        Name,
        clock::now,
        probe::check_source,
        source::Cluster,
        testing::server::{MockCluster, MockResponse},
    };

    const EVENTS: &str = "/api/v1/events?";

    fn event(reason: &str) -> Value {
        json!({
            "apiVersion": "v1", "kind": "Event", "type": "Warning", "reason": reason, "message": "no such device",
            "metadata": {"name": "shop-1.18a", "namespace": "web", "resourceVersion": "12"},
            "involvedObject": {"kind": "Pod", "namespace": "web", "name": "shop-1"},
            "lastTimestamp": now(),
        })
    }

    /// Responses of an API server without objects.
    fn nothing(path: &str) -> MockResponse {
        match path {
            "/livez" => MockResponse::Body(200, "ok".to_owned()),
            watch if watch.contains("watch=true") => MockResponse::Watch(Vec::new()),
            _ => MockResponse::json(&json!({"metadata": {"resourceVersion": "1"}, "items": []})),
        }
    }

    #[tokio::test]
    async fn endless_event_list_is_read_partly_and_then_watched() {
        let pages = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&pages);
        let mock_cluster = MockCluster::at(move |path| match path {
            other if !other.starts_with(EVENTS) => nothing(other),
            all if !all.contains("fieldSelector=type%21%3DNormal") => MockResponse::Hang,
            watch if watch.contains("watch=true") && watch.contains("resourceVersion=11") => {
                let event = event("FailedAttachVolume");
                MockResponse::Watch(vec![json!({"type": "ADDED", "object": event})])
            }
            _ => {
                counted.fetch_add(1, Relaxed);
                let metadata = json!({"resourceVersion": "11", "continue": "more"});
                MockResponse::json(&json!({"metadata": metadata, "items": [event("FailedMount")]}))
            }
        });
        let pod = Name::new("pod", Some("web"), "shop-1");
        let is_recorded = |cluster: &Cluster| {
            let world = cluster.state.read();
            let recorded =
                |about: &str| world.event_message(&pod, &[about]) == Some("no such device");
            recorded("FailedMount") && recorded("FailedAttachVolume")
        };
        mock_cluster.await.until("told", is_recorded).await;
        assert!(pages.load(Relaxed) <= MAX_PAGES);
    }

    #[tokio::test]
    async fn source_without_access_to_events_is_healthy_and_mentions_it() {
        let mock_cluster = MockCluster::at(|path| match path {
            events if events.starts_with(EVENTS) => {
                let message = "events is forbidden: User \"bw\" cannot list resource \"events\"";
                MockResponse::error(403, message)
            }
            metrics if metrics.starts_with("/apis/metrics.k8s.io") => {
                MockResponse::json(&json!({"items": []}))
            }
            other => nothing(other),
        });
        let mock_cluster = mock_cluster.await;
        let sees = |cluster: &Cluster| {
            let world = cluster.state.read();
            let is_blind = matches!(world.watches.of("events"), FeedState::Failed(_));
            is_blind && world.watches.all().all(|feed| feed.state == FeedState::Synced)
        };
        mock_cluster.until("seen", sees).await;
        let probe_result = check_source(&mock_cluster.cluster);
        let ProbeResult::Concluded { outcome: Outcome::Passed { message }, .. } = probe_result
        else {
            panic!("{probe_result:?}");
        };
        assert!(
            message.contains("Events are unavailable: events are forbidden: bw needs"),
            "{message}"
        );
    }
}

//! Watches Events while the source runs.
//!
//! Unlike other objects, Events are not listed completely, because there may be millions.

use std::{pin::pin, time::Duration};

use futures_util::{TryStreamExt, future::BoxFuture};
use kit::source::Sight;
use kube::core::{
    Request, WatchEvent,
    params::{ListParams, WatchParams},
};
use tokio::time::{Instant, sleep, timeout_at};

use super::Event;
use crate::{
    Kind, Object,
    reasons::{self, Trouble},
    session::{self, Session},
    watch::{Page, Round, built},
};

/// Selects warnings, except `BackOff`: those are the most frequent and only repeat the pod's status.
const CHOSEN: &str = "type!=Normal,reason!=BackOff";
/// Page size, page limit and time limit of the initial list.
const PAGE: u32 = 500;
const MOST_PAGES: usize = 20;
const READING: Duration = Duration::from_secs(10);
/// Timeout for a request.
const ANSWER: Duration = Duration::from_secs(10);
/// `timeoutSeconds` of a watch.
const OPEN: u32 = 60;
const LOST: Duration = Duration::from_secs(65);
/// Delay before resuming a watch that the API server has closed.
const BREATH: Duration = Duration::from_secs(1);
/// Delay before listing again after a failure, and the number of consecutive failures after which the error is
/// reported.
const PAUSE: Duration = Duration::from_secs(10);
const MOST_FAILURES: u32 = 3;

/// Watches the Events of one namespace or of all.
struct Following<'a> {
    round: Round<'a>,
    namespace: Option<&'a str>,
    /// The resource version to resume from, after the initial list.
    version: Option<Box<str>>,
}

/// Returns one endless watch per configured namespace, or one for all.
pub(crate) fn follow<'a>(round: &Round<'a>) -> Vec<BoxFuture<'a, ()>> {
    let named = &round.cluster.settings.namespaces;
    let follow = |namespace| -> BoxFuture<'a, ()> {
        Box::pin(Following { round: *round, namespace, version: None }.run())
    };
    if named.is_empty() {
        return vec![follow(None)];
    }
    named.iter().map(|namespace| follow(Some(namespace.as_str()))).collect()
}

impl Following<'_> {
    async fn run(mut self) {
        let mut sessions = self.round.cluster.sessions.subscribe();
        let (mut failures, haste) = (0, self.round.cluster.haste);
        loop {
            let session = session::answering(&mut sessions).await;
            let ended = tokio::select! {
                biased;
                () = session::silent(&mut sessions) => continue,
                ended = self.go_on(&session) => ended,
            };
            let Err(trouble) = ended else {
                failures = 0;
                sleep(BREATH / haste).await;
                continue;
            };
            self.version = None;
            failures += 1;
            if failures >= MOST_FAILURES || matches!(trouble, Trouble::Forbidden(_)) {
                self.turn(Sight::Blind(self.explain(&trouble)));
            }
            sleep(PAUSE / haste).await;
        }
    }

    /// Processes new Events until the API server closes the watch.
    async fn go_on(&mut self, session: &Session) -> Result<(), Trouble> {
        let version = match self.version.take() {
            Some(version) => version,
            None => self.begin(session).await?,
        };
        let asked = WatchParams::default().fields(CHOSEN).timeout(OPEN);
        let request = built(Request::new(self.path()).watch(&asked, &version))?;
        self.version = Some(version);
        let events = session.events(request, ANSWER / self.round.cluster.haste).await?;
        self.turn(Sight::Sees);
        let (mut events, end) = (pin!(events), Instant::now() + LOST / self.round.cluster.haste);
        // A watch that stays open longer has lost its connection.
        while let Ok(event) = timeout_at(end, events.try_next()).await {
            let Some(event) = event? else { break };
            self.version = Some(match event {
                WatchEvent::Added(event) | WatchEvent::Modified(event) => {
                    self.hear(&event);
                    event.version
                }
                WatchEvent::Deleted(event) => event.version,
                WatchEvent::Bookmark(mark) => mark.metadata.resource_version.into(),
                WatchEvent::Error(status) => return Err(Trouble::of_status(&status)),
            });
        }
        let mut world = self.round.cluster.world.write();
        let now = world.now();
        world.explanations.forget_old(now);
        Ok(())
    }

    /// Lists a limited number of existing Events. Returns the resource version to watch from.
    async fn begin(&self, session: &Session) -> Result<Box<str>, Trouble> {
        let haste = self.round.cluster.haste;
        let mut asked = ListParams::default().fields(CHOSEN).limit(PAGE);
        let (mut read, until) = (0, Instant::now() + READING / haste);
        loop {
            let request = built(Request::new(self.path()).list(&asked))?;
            let page: Page<Event> = Page::ask(session, request, ANSWER / haste).await?;
            page.items.iter().for_each(|event| self.hear(event));
            read += 1;
            let rest = page.metadata.rest;
            if rest.is_empty() || read >= MOST_PAGES || Instant::now() >= until {
                return Ok(page.metadata.resource_version);
            }
            asked = asked.continue_token(&rest);
        }
    }

    fn path(&self) -> String {
        Event::SERVED.path(self.namespace)
    }

    fn hear(&self, event: &Object<Event>) {
        let mut world = self.round.cluster.world.write();
        let now = world.now();
        let news = world.explanations.take(event, now);
        drop(world);
        self.round.cluster.tell(self.round.listener, &news);
    }

    fn explain(&self, trouble: &Trouble) -> String {
        match trouble {
            Trouble::Forbidden(user) => reasons::lacking(&Event::SERVED, self.namespace, user),
            other => format!("events cannot be watched: {}", other.text()),
        }
    }

    fn turn(&self, sight: Sight) {
        let feed = Event::SERVED.plural;
        self.round.cluster.world.write().sights.set(feed, self.namespace, sight);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    };

    use kit::{Finding, Probe};
    use model::Outcome;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        Name,
        clock::now,
        probe::Overview,
        source::Cluster,
        testing::server::{Answer, Watched},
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
    fn nothing(path: &str) -> Answer {
        match path {
            "/livez" => Answer::Whole(200, "ok".to_owned()),
            watch if watch.contains("watch=true") => Answer::Watch(Vec::new()),
            _ => Answer::json(&json!({"metadata": {"resourceVersion": "1"}, "items": []})),
        }
    }

    #[tokio::test]
    async fn events_without_end_are_read_in_part_and_followed_from_there() {
        let pages = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&pages);
        let watched = Watched::at(move |path| match path {
            other if !other.starts_with(EVENTS) => nothing(other),
            all if !all.contains("fieldSelector=type%21%3DNormal") => Answer::Silence,
            watch if watch.contains("watch=true") && watch.contains("resourceVersion=11") => {
                let event = event("FailedAttachVolume");
                Answer::Watch(vec![json!({"type": "ADDED", "object": event})])
            }
            _ => {
                counted.fetch_add(1, Relaxed);
                let metadata = json!({"resourceVersion": "11", "continue": "more"});
                Answer::json(&json!({"metadata": metadata, "items": [event("FailedMount")]}))
            }
        });
        let pod = Name::new("pod", Some("web"), "shop-1");
        let is_told = |cluster: &Cluster| {
            let world = cluster.world.read();
            let told = |about: &str| world.explained(&pod, &[about]) == Some("no such device");
            told("FailedMount") && told("FailedAttachVolume")
        };
        watched.await.until("told", is_told).await;
        assert!(pages.load(Relaxed) <= MOST_PAGES);
    }

    #[tokio::test]
    async fn a_source_without_events_is_well_and_says_so() {
        let watched = Watched::at(|path| match path {
            events if events.starts_with(EVENTS) => {
                let message = "events is forbidden: User \"bw\" cannot list resource \"events\"";
                Answer::refusal(403, message)
            }
            metrics if metrics.starts_with("/apis/metrics.k8s.io") => {
                Answer::json(&json!({"items": []}))
            }
            other => nothing(other),
        });
        let watched = watched.await;
        let sees = |cluster: &Cluster| {
            let world = cluster.world.read();
            let is_blind = matches!(world.sights.of("events"), Sight::Blind(_));
            is_blind && world.sights.all().all(|feed| feed.sight == Sight::Sees)
        };
        watched.until("seen", sees).await;
        let finding = Overview(Arc::clone(&watched.cluster)).run(Instant::now()).await;
        let Finding::Concluded { outcome: Outcome::Passed { message }, .. } = finding else {
            panic!("{finding:?}");
        };
        assert!(message.contains("Events are unavailable: events are forbidden: bw needs"), "{message}");
    }
}

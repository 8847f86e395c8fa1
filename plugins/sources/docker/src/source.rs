//! Implements [`Source`] for a daemon, and the health check of the source itself.

use std::{path::PathBuf, sync::Arc, time::Duration};

use client::clock::local_now;
use futures_util::future::BoxFuture;
use kit::{
    ProbeResult, conclude,
    local::LocalSource,
    source::{Feed, FeedState, Listener, ResourceLookup, Source},
};
use model::{Kinds, Metrics, Millis, Miss, Outcome, Resource, ResourceId, outcome::sanitize};
use parking_lot::Mutex;

use crate::{
    api::{ApiError, Daemon},
    declared::Policy,
    inventory::{Inventory, MAX_CONTAINERS},
    watch::Watch,
};

pub(crate) const FEED: &str = "containers";
/// A busy daemon takes seconds to respond, so the source's `timeout` cannot shorten this.
const MIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Exceeds the delay before an exit counts, so that the crash of a container with `--rm` is reported.
const MIN_GRACE: Millis = Millis::from_secs(10);

pub(crate) struct Settings {
    pub(crate) local: LocalSource,
    pub(crate) socket: PathBuf,
    pub(crate) kinds: Kinds,
    pub(crate) policy: Policy,
    /// The timeout of a request.
    pub(crate) timeout: Duration,
    /// The time for which a resource outlives its container, and for which a one-off container must run.
    pub(crate) grace: Millis,
}

impl Settings {
    pub(crate) fn new(local: LocalSource, socket: PathBuf, kinds: Kinds, policy: Policy) -> Self {
        let timeout = local.spec.timeout.as_duration().max(MIN_TIMEOUT);
        let grace = local.spec.interval.times(3).max(MIN_GRACE);
        Self { local, socket, kinds, policy, timeout, grace }
    }
}

/// A watched daemon.
pub(crate) struct Engine {
    pub(crate) settings: Settings,
    pub(crate) state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The daemon while the inventory is current, or the reason why it is not. `None` until the first list.
    pub(crate) session: Option<Result<Daemon, ApiError>>,
    pub(crate) inventory: Inventory,
    /// The reason why statistics are missing.
    pub(crate) stats_error: Option<String>,
}

impl Engine {
    pub(crate) fn new(settings: Settings) -> Self {
        Self { settings, state: Mutex::default() }
    }

    fn explain(&self, error: &ApiError) -> String {
        sanitize(&format!("cannot list containers at {}: {error}", self.settings.socket.display()))
    }

    pub(crate) fn check(&self) -> ProbeResult {
        let state = self.state.lock();
        let missed = |reason, detail| ProbeResult::Missed { reason, detail };
        match &state.session {
            None => missed(Miss::Takeover, "the containers have not been listed yet".to_owned()),
            Some(Err(error @ (ApiError::Denied | ApiError::Forbidden(_)))) => {
                missed(Miss::Permission, self.explain(error))
            }
            Some(Err(error)) => {
                conclude(Ok(Outcome::critical(self.explain(error))), Metrics::default())
            }
            Some(Ok(_)) => summarize(&state),
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts of containers are far below 2^53")]
fn summarize(state: &State) -> ProbeResult {
    let all = state.inventory.listed;
    let running = state.inventory.containers.values().filter(|one| one.is_running()).count();
    let mode = match state.inventory.subscribed_at {
        Some(_) => "",
        None => "; polling, because GET /events is forbidden",
    };
    let outcome = match &state.stats_error {
        _ if all > MAX_CONTAINERS => Outcome::warning(format!(
            "only {MAX_CONTAINERS} of {all} containers are watched; remove those that have exited"
        )),
        Some(error) => Outcome::warning(error),
        None => {
            Outcome::Passed { message: format!("{running} of {all} containers are running{mode}") }
        }
    };
    let metrics = Metrics::default().with("containers", all as f64);
    conclude(Ok(outcome), metrics.with("containers_running", running as f64))
}

impl Source for Engine {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(Watch::new(self, listener).run())
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        let state = self.state.lock();
        match state.session {
            Some(Ok(_)) => {
                state.inventory.resources.get(id).cloned().unwrap_or(ResourceLookup::Gone)
            }
            _ => ResourceLookup::Unknown,
        }
    }

    fn inherit(&self, rows: &[Arc<Resource>]) {
        self.state.lock().inventory.inherit(&self.settings, rows, local_now());
    }

    fn feeds(&self) -> Vec<Feed> {
        let state = match &self.state.lock().session {
            None => FeedState::Syncing,
            Some(Ok(_)) => FeedState::Synced,
            Some(Err(error)) => FeedState::Failed(self.explain(error)),
        };
        vec![Feed { name: FEED.to_owned(), state }]
    }
}

//! Keeps the inventory current: subscribes to events, then lists the containers after each event and each interval.
//!
//! Invariant: every subscription starts with a complete list and inspection, so an event that was missed changes no
//! state for long. The periodic list also detects a daemon that hangs with the event stream open.

use std::{collections::HashMap, convert::Infallible, sync::Arc, time::Duration};

use client::clock::local_now;
use futures_util::{StreamExt, future::join, stream};
use kit::{series::Report, source::Listener};
use model::{Backoff, Millis};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout_at},
};

use crate::{
    api::{ApiError, Daemon, Events, MAX_CONCURRENT},
    series,
    source::Engine,
};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(5));
/// The delay before a list, so that one list covers a burst of events, including the past ones.
const DEBOUNCE: Duration = Duration::from_millis(250);
/// The age of the oldest past event that is requested. Past events tell stops from kills after a restart.
const REPLAY: Millis = Millis::from_secs(86_400);
/// The time after which forbidden events are requested again.
const EVENTS_RETRY: Duration = Duration::from_secs(300);

/// One run of the source.
pub(crate) struct Watch<'a> {
    engine: &'a Engine,
    listener: &'a dyn Listener,
    interval: Duration,
    has_events: Notify,
}

impl<'a> Watch<'a> {
    pub(crate) fn new(engine: &'a Engine, listener: &'a dyn Listener) -> Self {
        let interval = engine.settings.local.spec.interval.as_duration();
        Self { engine, listener, interval, has_events: Notify::new() }
    }

    pub(crate) async fn run(self) {
        self.engine.state.lock().session = None;
        join(Box::pin(self.reconnect()), Box::pin(self.sample())).await;
    }

    async fn reconnect(&self) {
        let mut backoff = BACKOFF;
        loop {
            let mut has_synced = false;
            let Err(error) = self.session(&mut has_synced).await;
            if has_synced {
                backoff.reset();
            }
            // Proxies close idle streams. If the daemon is gone, the next attempt reports it.
            if !has_synced || error != ApiError::Closed {
                let mut state = self.engine.state.lock();
                if let Some(Ok(_)) = state.session.replace(Err(error)) {
                    state.inventory.begin_gap(&self.engine.settings, local_now());
                }
                drop(state);
                self.listener.feed_changed();
            }
            sleep(backoff.next_delay()).await;
        }
    }

    async fn session(&self, has_synced: &mut bool) -> Result<Infallible, ApiError> {
        let settings = &self.engine.settings;
        let daemon = Daemon::connect(settings.socket.clone(), settings.timeout).await?;
        // The daemon's times are by this machine's clock.
        let started_at = local_now();
        let events = match daemon.events(started_at.minus(REPLAY)).await {
            Err(ApiError::Forbidden(_)) => None,
            events => Some(events?),
        };
        let subscribed_at = events.is_some().then_some(started_at);
        {
            let inventory = &mut self.engine.state.lock().inventory;
            (inventory.subscribed_at, inventory.is_podman) = (subscribed_at, daemon.is_podman);
        }
        tokio::select! {
            ended = self.receive(events) => ended,
            ended = self.follow(&daemon, has_synced) => ended,
        }
    }

    async fn receive(&self, events: Option<Events>) -> Result<Infallible, ApiError> {
        let Some(mut events) = events else {
            sleep(EVENTS_RETRY).await;
            return Err(ApiError::Closed);
        };
        loop {
            for event in events.next().await? {
                if self.engine.state.lock().inventory.record(&event) {
                    self.has_events.notify_one();
                }
            }
        }
    }

    async fn follow(&self, daemon: &Daemon, has_synced: &mut bool) -> Result<Infallible, ApiError> {
        let mut next_period = Instant::now();
        loop {
            sleep(DEBOUNCE).await;
            let is_periodic = Instant::now() >= next_period;
            if is_periodic {
                next_period = Instant::now() + self.interval;
            }
            self.refresh(daemon, !*has_synced, is_periodic).await?;
            self.publish();
            if !std::mem::replace(has_synced, true) {
                self.mark_synced(daemon);
            }
            let _ = timeout_at(next_period, self.has_events.notified()).await;
        }
    }

    async fn refresh(
        &self,
        daemon: &Daemon,
        is_first: bool,
        is_periodic: bool,
    ) -> Result<(), ApiError> {
        let dirty = self.engine.state.lock().inventory.take_dirty();
        let mut list = daemon.list().await?;
        let outdated: Vec<String> = {
            let inventory = &mut self.engine.state.lock().inventory;
            inventory.limit(&mut list);
            let outdated = list.iter().filter(|listed| {
                is_first || dirty.contains(&listed.id) || inventory.is_outdated(listed, is_periodic)
            });
            outdated.map(|listed| listed.id.clone()).collect()
        };
        let inspect = |id: String| async move { (daemon.inspect(&id).await, id) };
        let mut pending = stream::iter(outdated).map(inspect).buffer_unordered(MAX_CONCURRENT);
        let (mut found, mut failures) = (HashMap::new(), 0);
        while let Some((inspected, id)) = pending.next().await {
            failures += usize::from(matches!(inspected, Err(ApiError::Failed(_))));
            match inspected {
                // The daemon itself has a problem, and waiting for each other timeout would hide it.
                Err(error) if failures >= MAX_CONCURRENT => return Err(error),
                inspected => found.insert(id, inspected),
            };
        }
        self.engine.state.lock().inventory.update(&self.engine.settings, list, found, local_now());
        Ok(())
    }

    fn publish(&self) {
        let changed =
            self.engine.state.lock().inventory.publish(&self.engine.settings, local_now());
        changed.into_iter().for_each(|id| self.listener.changed(id));
    }

    fn mark_synced(&self, daemon: &Daemon) {
        let mut state = self.engine.state.lock();
        state.session = Some(Ok(daemon.clone()));
        let ids: Vec<_> = state.inventory.resources.keys().cloned().collect();
        drop(state);
        self.listener.feed_changed();
        ids.into_iter().for_each(|id| self.listener.changed(id));
    }

    /// Reads statistics once per interval.
    async fn sample(&self) {
        let mut writer = self.engine.settings.local.writer("docker");
        loop {
            let time = match &writer {
                Some(writer) => writer.next_slot(self.interval).await,
                None => {
                    sleep(self.interval).await;
                    local_now()
                }
            };
            let Some(session) = self.engine.state.lock().session.clone() else { continue };
            let (report, mut error) = match session {
                Ok(daemon) => self.read_stats(&daemon).await,
                Err(_) => (Report::Down, None),
            };
            if let Some(writer) = &mut writer {
                let written = writer.write(time, report).await;
                error = error.or(written.err().map(|error| format!("series are missing: {error}")));
            }
            self.engine.state.lock().stats_error = error;
        }
    }

    /// Publishes all readings together, so that they share a log entry. Returns an error only if none succeeded.
    async fn read_stats(&self, daemon: &Daemon) -> (Report, Option<String>) {
        let running = self
            .engine
            .state
            .lock()
            .inventory
            .measured(&self.engine.settings)
            .map(|one| one.listed.id.clone())
            .collect::<Vec<_>>();
        let read = |id: String| async move { (daemon.stats(&id).await, id) };
        let mut pending = stream::iter(running.clone()).map(read).buffer_unordered(MAX_CONCURRENT);
        let (mut readings, mut errors) = (HashMap::new(), Vec::new());
        while let Some((stats, id)) = pending.next().await {
            match stats {
                Ok(stats) => drop(readings.insert(id, stats)),
                Err(error) => errors.push((id, error)),
            }
            if errors.len() >= MAX_CONCURRENT {
                break;
            }
        }
        let mut state = self.engine.state.lock();
        // The daemon can hang for one container. An inspection shows whether its state is still known.
        errors.iter().for_each(|(id, _)| state.inventory.mark_dirty(id));
        let containers = &state.inventory.containers;
        errors.retain(|(id, _)| {
            readings.is_empty() && containers.get(id).is_some_and(|one| one.is_running())
        });
        state.inventory.update_usage(&running, readings);
        let samples = state.inventory.measured(&self.engine.settings).filter_map(series::samples);
        let report = Report::Up(samples.map(Arc::new).collect());
        drop(state);
        self.publish();
        (report, errors.pop().map(|(_, error)| format!("cannot read statistics: {error}")))
    }
}

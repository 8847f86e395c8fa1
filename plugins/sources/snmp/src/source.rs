//! Implements [`Source`] for a set of devices, and the health check of the source itself.
//!
//! Invariant: outside a dry run, the source is never CRITICAL, which would suppress the pages of all its devices.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use client::Budget;
use futures_util::future::BoxFuture;
use kit::{
    Probe, ProbeResult, conclude,
    source::{Confirmation, Feed, FeedState, Listener, REACHED_ELSEWHERE, ResourceLookup, Source},
};
use model::{Metrics, Miss, Outcome, Resource, ResourceId, observation::Fault};
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

use crate::{
    confirm::{self, CUT_OFF},
    declared::MAX_DEVICES,
    device::Contact,
    inventory::{Inventory, Target},
    settings::{FEED, Settings},
    watch,
};

/// The pause between the looks of a check that waits for the first polls.
const STARTUP_PAUSE: Duration = Duration::from_millis(100);

/// The state that the tasks of a source share.
pub(crate) struct Engine {
    pub(crate) settings: Settings,
    pub(crate) state: Mutex<State>,
    /// Signals changed resources and new devices.
    pub(crate) updated: Notify,
    /// Unset if no other node can run the source.
    pub(crate) peers: OnceLock<Arc<dyn Confirmation>>,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) inventory: Inventory,
    pub(crate) is_dry_run: bool,
    /// `None` until a sweep has ended; then its first problem.
    pub(crate) sweep: Option<Option<String>>,
    pub(crate) trap_error: Option<String>,
    series_errors: BTreeMap<Target, String>,
}

impl Engine {
    pub(crate) fn update(&self, change: impl FnOnce(&mut Inventory, &Settings)) {
        change(&mut self.state.lock().inventory, &self.settings);
        self.updated.notify_one();
    }

    pub(crate) fn set_address(&self, target: &str, address: Option<SocketAddr>) {
        if let Some(device) = self.state.lock().inventory.devices.get_mut(target) {
            device.address = address.map(|address| address.ip());
        }
    }

    pub(crate) fn take_stored_faults(&self, target: &str) -> Vec<Fault> {
        let mut state = self.state.lock();
        let device = state.inventory.devices.get_mut(target);
        device.map(|device| std::mem::take(&mut device.stored_faults)).unwrap_or_default()
    }

    fn is_starting(&self) -> bool {
        let state = self.state.lock();
        state.sweep.is_none() && !self.settings.discover.is_empty()
            || state.inventory.devices.values().any(|one| one.contact == Contact::Pending)
    }

    fn check(&self) -> ProbeResult {
        let (is_starting, state) = (self.is_starting(), self.state.lock());
        let devices = &state.inventory.devices;
        let responding = devices.values().filter(|one| one.contact == Contact::Responding).count();
        let mut message = format!("{responding} of {} devices respond", devices.len());
        message.push_str(if is_starting { " so far" } else { "" });
        if is_starting && state.is_dry_run {
            return ProbeResult::Missed { reason: Miss::Takeover, detail: message };
        }
        let problem = state.problem(is_starting);
        let outcome = match problem {
            Some(problem) if state.is_dry_run && responding == 0 => Outcome::critical(problem),
            Some(problem) => Outcome::warning(problem),
            None => Outcome::Passed { message },
        };
        let ports: usize = devices.values().map(|device| device.ports.len()).sum();
        let cut_off = devices.values().filter(
            |device| matches!(&device.contact, Contact::Lost(fault) if &*fault.name == CUT_OFF),
        );
        let metrics = Metrics::default()
            .with("devices", devices.len() as f64)
            .with("devices_responding", responding as f64)
            .with(REACHED_ELSEWHERE, cut_off.count() as f64)
            .with("ports", ports as f64);
        conclude(Ok(outcome), metrics)
    }
}

impl State {
    pub(crate) fn set_series_error(&mut self, target: &Target, error: Option<String>) {
        match error {
            Some(error) => self.series_errors.insert(Arc::clone(target), error),
            None => self.series_errors.remove(target),
        };
    }

    /// Returns a problem of the source. That of a device counts only in a dry run, which shows no resources.
    fn problem(&self, is_starting: bool) -> Option<String> {
        let (devices, sweep) = (&self.inventory.devices, self.sweep.clone().flatten());
        if devices.is_empty() && !is_starting {
            let hint = "check the ranges, the port and the credentials";
            return Some(format!(
                "`discover` found no device: {}",
                sweep.as_deref().unwrap_or(hint)
            ));
        }
        let lost = devices.iter().filter(|_| self.is_dry_run).find_map(|(target, device)| {
            let Contact::Lost(fault) = &device.contact else { return None };
            Some(format!("{target}: {}", fault.reason))
        });
        let is_full = devices.len() >= MAX_DEVICES && self.sweep.is_some();
        let series = self.series_errors.first_key_value();
        lost.or(is_full.then(|| format!("a source has at most {MAX_DEVICES} devices; split it")))
            .or(self.trap_error.as_ref().map(|error| format!("cannot receive traps: {error}")))
            .or(series.map(|(target, error)| format!("the series of {target}: {error}")))
    }
}

/// A source, which is also its own probe.
#[derive(Clone)]
pub(crate) struct SnmpSource(Arc<Engine>);

impl SnmpSource {
    pub(crate) fn new(settings: Settings) -> Self {
        let state = State { inventory: Inventory::new(&settings), ..State::default() };
        Self(Arc::new(Engine {
            settings,
            state: Mutex::new(state),
            updated: Notify::new(),
            peers: OnceLock::new(),
        }))
    }
}

impl Source for SnmpSource {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(watch::run(&self.0, listener))
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        self.0.state.lock().inventory.lookup(&self.0.settings, id)
    }

    /// The feed is always synced: a device that has not been polled yet is [`ResourceLookup::Unknown`].
    fn feeds(&self) -> Vec<Feed> {
        vec![Feed { name: FEED.to_owned(), state: FeedState::Synced }]
    }

    fn inherit(&self, rows: &[Arc<Resource>]) {
        self.0.update(|inventory, settings| inventory.inherit(settings, rows));
    }

    fn confirm_with(&self, peers: Arc<dyn Confirmation>) {
        self.0.peers.get_or_init(|| peers);
    }

    fn reaches<'a>(&'a self, target: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(confirm::responds(&self.0, target))
    }

    fn enable_dry_run(&self) {
        self.0.state.lock().is_dry_run = true;
    }
}

impl Probe for SnmpSource {
    /// Waits for the first polls while there is time, because the result is shown for a whole interval.
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let budget = Budget::until(deadline).share(2);
            while self.0.is_starting() && budget.remaining() > STARTUP_PAUSE {
                sleep(STARTUP_PAUSE).await;
            }
            self.0.check()
        })
    }

    fn source(&self) -> Option<Arc<dyn Source>> {
        Some(Arc::new(self.clone()))
    }
}

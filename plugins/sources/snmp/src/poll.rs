//! The task that polls one device.
//!
//! Invariant: it shares no queue or permit with other devices, so a slow device delays only itself.

use std::{sync::Arc, time::Duration};

use client::{clock::now, dial::Endpoint};
use kit::{
    series::{Report, Samples, SeriesWriter},
    source::Confirmed,
};
use model::{Millis, WallTime, observation::Fault};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, sleep_until},
};
use tracing::debug;

use crate::{
    confirm,
    credentials::Credentials,
    health::Health,
    inventory::{Polled, Target},
    mib::ReadError,
    neighbors::{Neighbors, PortRef},
    ping,
    ports::{PollContext, Ports},
    resource::unknown,
    session::Session,
    source::Engine,
    system::System,
    topology,
    traps::Addresses,
};

/// The time that a poll may take, unless the interval is longer. A large chassis needs thousands of requests.
const POLL_TIMEOUT: Duration = Duration::from_secs(120);
/// The minimum time between two polls that traps or other devices request.
const MIN_WAKE_INTERVAL: Duration = Duration::from_secs(5);
/// The number of early polls after a failure. They end a short outage before its notification is due.
const RETRIES: u32 = 2;
const RETRY_DELAY: Duration = Duration::from_secs(5);
const TRAP_PORT: u16 = 162;

pub(crate) struct Poller {
    engine: Arc<Engine>,
    target: Target,
    session: Session,
    system: Option<System>,
    health: Health,
    ports: Ports,
    neighbors: Neighbors,
    addresses: Addresses,
}

impl Poller {
    pub(crate) fn new(engine: Arc<Engine>, target: Target, endpoint: Endpoint) -> Self {
        let settings = &engine.settings;
        let session =
            Session::new(Arc::clone(&settings.access), endpoint, settings.request_timeout());
        let health = Health::new(settings.declared.profiles.clone());
        let (ports, neighbors) = (Ports::new(settings.interval()), Neighbors::default());
        let addresses = Addresses::default();
        Self { engine, target, session, system: None, health, ports, neighbors, addresses }
    }

    /// Polls at once, then in the device's slots, on request and after a failure. Early polls write no samples.
    pub(crate) async fn run(mut self, wake: Arc<Notify>) {
        let mut writer = self.engine.settings.writer(&self.target);
        let (mut slot, mut earliest_wake) = (Some(now()), Instant::now());
        let mut failures = 0_u32;
        loop {
            let report = Box::pin(self.poll()).await;
            failures = if matches!(report, Report::Down) { failures.saturating_add(1) } else { 0 };
            if let (Some(writer), Some(time)) = (&mut writer, slot) {
                let error = writer.write(time, report).await.err();
                self.engine.state.lock().set_series_error(&self.target, error);
            }
            let woken = async {
                sleep_until(earliest_wake).await;
                wake.notified().await;
            };
            slot = tokio::select! {
                biased;
                time = next_slot(writer.as_deref(), self.engine.settings.interval()) => Some(time),
                () = woken => None,
                () = sleep(RETRY_DELAY), if (1..=RETRIES).contains(&failures) => None,
            };
            if slot.is_none() {
                earliest_wake = Instant::now() + MIN_WAKE_INTERVAL;
            }
        }
    }

    pub(crate) async fn poll(&mut self) -> Report {
        let started = Instant::now();
        let error = match self.attempt(started).await {
            Ok(samples) => return Report::Up(samples),
            Err(error) => error,
        };
        let has_responded = matches!(error, ReadError::Rejected(_) | ReadError::Incomplete(_));
        let fault = match self.engine.peers.get().filter(|_| !has_responded).cloned() {
            Some(peers) => {
                let target = Arc::clone(&self.target);
                let (local, others) = tokio::join!(self.diagnose(error), peers.confirm(&target));
                // A device that has just come back responds to them only because they asked later.
                if matches!(others, Confirmed::Reached(_))
                    && let Ok(samples) = self.attempt(Instant::now()).await
                {
                    return Report::Up(samples);
                }
                confirm::conclude(local, others)
            }
            None => self.diagnose(error).await,
        };
        self.engine
            .update(|inventory, settings| inventory.lost(settings, &self.target, fault, started));
        Report::Down
    }

    async fn attempt(&mut self, now: Instant) -> Result<Vec<Arc<Samples>>, ReadError> {
        let result = Box::pin(self.read(now)).await;
        self.session.end();
        result
    }

    /// Reads the device, updates the inventory, and returns the samples. Fails only if the system group is unreadable.
    async fn read(&mut self, now: Instant) -> Result<Vec<Arc<Samples>>, ReadError> {
        let settings = &self.engine.settings;
        self.session.begin(now + settings.interval().max(POLL_TIMEOUT)).await?;
        self.engine.set_address(&self.target, self.session.address());
        let system = System::read(&mut self.session, self.system.as_ref(), now).await?;
        let context = PollContext {
            selection: &settings.declared.ports,
            device_names: &[&self.target, &system.name],
            has_restarted: system.has_restarted,
        };
        let walked = self.ports.poll(&mut self.session, context).await;
        for fault in self.engine.take_stored_faults(&self.target) {
            self.health.inherit(&fault, now);
        }
        // The findings name a table that could not be read.
        let _ = self.health.poll(&mut self.session, &system, now).await;
        let report = self.read_neighbors(&system, now).await;
        if self.engine.settings.declared.traps.is_some()
            && let Some(addresses) = self.addresses.poll(&mut self.session, now).await
            && let Some(device) = self.engine.state.lock().inventory.devices.get_mut(&self.target)
        {
            device.addresses = addresses;
        }
        let mut findings = self.health.findings(&self.ports, now);
        findings
            .ignore(&self.engine.settings.declared.ignore_faults, &[&self.target, &system.name]);
        let mut own = std::mem::take(&mut findings.samples);
        system.push_series(&mut own);
        own.push("snmp_scrape_duration_seconds", &[], now.elapsed().as_secs_f64());
        let ports = walked.map(|()| &self.ports).map_err(|error| error.to_string());
        let samples =
            ports.iter().flat_map(|ports| ports.series()).chain([Arc::new(own)]).collect();
        self.system = Some(system.clone());
        let polled = Polled { system, findings, ports, report, started: now };
        self.engine
            .update(|inventory, settings| inventory.responded(settings, &self.target, polled));
        Ok(samples)
    }

    async fn read_neighbors(&mut self, system: &System, now: Instant) -> topology::Report {
        let id = |name: &str| self.engine.settings.port_id(&self.target, name);
        let ports: Vec<_> =
            self.ports.selected().map(|port| PortRef::new(id(&port.name), port)).collect();
        if let Err(error) = self.neighbors.poll(&mut self.session, &ports, now).await {
            debug!(device = %self.target, %error, "cannot read the neighbours; retaining the previous ones");
        }
        topology::Report {
            names: vec![self.target.to_string(), system.name.clone()],
            address: self.session.address().map(|address| address.ip()),
            chassis: self.neighbors.chassis(),
            neighbors: self.neighbors.list(),
            ports,
        }
    }

    /// Returns the fault of a device that cannot be read. It is the device's only if ping fails too.
    async fn diagnose(&mut self, error: ReadError) -> Fault {
        let (ReadError::Timeout, Some(address)) = (&error, self.session.address()) else {
            return unknown("snmp", error.to_string());
        };
        let causes = match self.engine.settings.access.credentials {
            _ if address.port() == TRAP_PORT => "port 162 is for traps, and devices respond on 161",
            Credentials::Community { .. } => {
                "check the community, the `version`, and that its SNMP agent allows this monitor"
            }
            Credentials::User { .. } => {
                "check the privacy password, and that its SNMP agent allows this monitor"
            }
        };
        match ping::responds(address).await {
            Ok(false) => {
                Fault::new(Fault::DOWN, "responds neither to SNMP nor to ping").critical(Millis(0))
            }
            Ok(true) => unknown("snmp", format!("responds to ping but not to SNMP; {causes}")),
            Err(local) => unknown("snmp", format!("{error}, and cannot send a ping: {local}")),
        }
    }
}

/// Waits for the device's next slot. The writer spreads the devices over the interval.
async fn next_slot(writer: Option<&dyn SeriesWriter>, interval: Duration) -> WallTime {
    if let Some(writer) = writer {
        return writer.next_slot(interval).await;
    }
    sleep(interval).await;
    now()
}

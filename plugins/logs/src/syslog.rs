//! Receives syslog messages into a bounded spool on disk, which each check reads at its own position.
//!
//! Invariant: the listener does not depend on any check, so restarts of checks and changes of leader lose no message.

mod intake;
mod listener;
mod spool;
#[cfg(test)]
mod tests;
mod wire;

use std::{path::PathBuf, sync::Arc};

use model::Labels;
use parking_lot::Mutex;
use tail::{Budget, Gap, Origin, Scan};
use tracing::{info, warn};

pub use self::wire::fuzz;
use self::{
    intake::Intake,
    listener::Listener,
    spool::{ANY_DEVICE, Body, Record},
};
use crate::allow::{Allow, Devices, SyslogSettings, rejection};

/// The messages that one check reads.
pub(crate) struct Subscription {
    devices: Vec<Devices>,
    /// The devices of other teams.
    hidden: Vec<Devices>,
    max_priority: Option<usize>,
}

impl Subscription {
    /// Fails unless a resource with these labels may read the devices. Another team's device looks like an unlisted one.
    pub(crate) fn new(
        devices: &[String],
        max_priority: Option<usize>,
        allow: &Allow,
        labels: &Labels,
    ) -> Result<Self, String> {
        let senders = || allow.syslog.iter().flat_map(|settings| &settings.senders);
        let hidden = senders().filter(|sender| !sender.selector.matches(labels));
        let hidden: Vec<_> = hidden.map(|sender| sender.devices.clone()).collect();
        let has_relay = allow.syslog.as_ref().is_some_and(|settings| !settings.relays.is_empty());
        let permit = |device: &String| {
            let covers = Devices::covering(device);
            let parsed = Devices::parse(device)?;
            if matches!(parsed, Devices::Names(_)) && !has_relay {
                return Err(format!(
                    "only `allow.syslog.relays` provide names; use the address of {device}"
                ));
            }
            if !senders().any(|sender| covers(&sender.devices)) || hidden.iter().any(covers) {
                let entry =
                    format!(r#"syslog: {{ listen: "0.0.0.0:5514", senders: [{device:?}] }}"#);
                return Err(rejection(&entry) + "; a sender's `selector` must match this resource");
            }
            Ok(parsed)
        };
        let devices = devices.iter().map(permit).collect::<Result<_, _>>()?;
        Ok(Self { devices, hidden, max_priority })
    }

    /// Returns the hidden devices that may be among the subscribed ones.
    pub(crate) fn hidden(&self) -> Vec<String> {
        let overlapping = |hidden: &Devices| match hidden {
            Devices::Network(network) => Some(network.to_string())
                .filter(|network| self.devices.iter().any(Devices::covering(network))),
            Devices::Names(pattern) => Some(pattern.to_string()),
        };
        self.hidden.iter().filter_map(overlapping).collect()
    }

    fn deliver(&self, Record { device, at, body }: Record<'_>, scan: &mut Scan<'_>) {
        let covers = Devices::covering(device);
        let is_own = self.devices.iter().any(covers) && !self.hidden.iter().any(covers);
        match body {
            Body::Message { priority, text, cut_bytes } if is_own => {
                if self.max_priority.is_none_or(|max| priority <= max) {
                    scan.skipped_bytes += cut_bytes;
                    scan.line(text, Origin { source: device, sender: device, at });
                }
            }
            Body::Dropped(count) if is_own || device == ANY_DEVICE => {
                scan.dropped_messages += count;
                let reason = match is_own {
                    true => format!("dropped messages of {device}, which exceeded its rate limit"),
                    false => "the syslog listener dropped messages of unknown senders".to_owned(),
                };
                scan.skipped(0, Gap { reason, is_loss: true });
            }
            Body::Message { .. } | Body::Dropped(_) => {}
        }
    }
}

/// The listener of this machine, and its spool.
pub(crate) struct Syslog {
    directory: PathBuf,
    service: Mutex<Option<Service>>,
}

struct Service {
    intake: Arc<Mutex<Intake>>,
    listener: Option<Listener>,
}

impl Syslog {
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self { directory, service: Mutex::default() }
    }

    /// Applies new settings. The sockets stay open unless the address has changed.
    pub(crate) fn configure(&self, settings: Option<SyslogSettings>) {
        let mut service = self.service.lock();
        let address = settings.as_ref().map(|settings| settings.listen);
        service.take_if(|service| Some(service.intake.lock().settings.listen) != address);
        let Some(settings) = settings else { return };
        let service = service.get_or_insert_with(|| {
            let intake = Intake::new(settings.clone(), self.directory.clone());
            Service { intake: Arc::new(Mutex::new(intake)), listener: None }
        });
        service.intake.lock().settings = settings;
        if let Err(problem) = service.ensure_running() {
            warn!("{problem}");
        }
    }

    /// Matches the messages after `position`, or else those in the last `look_back` bytes, and advances it.
    pub(crate) fn read(
        &self,
        subscription: &Subscription,
        position: &mut Option<u64>,
        look_back: u64,
        budget: Budget,
        scan: &mut Scan<'_>,
    ) -> Result<(), String> {
        let state = self.service.lock().as_mut().map_or(Ok(()), Service::ensure_running);
        let deliver = |record: Record<'_>, scan: &mut Scan<'_>| subscription.deliver(record, scan);
        let read = spool::read(&self.directory, position, look_back, budget, scan, deliver);
        state
            .and(read.map_err(|error| format!("cannot read {}: {error}", self.directory.display())))
    }
}

impl Service {
    /// Starts the listener unless it runs, and stores its counts of dropped messages.
    fn ensure_running(&mut self) -> Result<(), String> {
        self.listener.take_if(|listener| listener.has_stopped());
        let address = self.intake.lock().settings.listen;
        let listener = match &mut self.listener {
            Some(listener) => listener,
            vacant @ None => {
                let started = Listener::start(address, Arc::clone(&self.intake))
                    .map_err(|error| format!("cannot listen for syslog on {address}: {error}"))?;
                info!(%address, "listening for syslog");
                vacant.insert(started)
            }
        };
        let overflows = listener.new_overflows();
        let mut intake = self.intake.lock();
        intake.unattributed_drops += overflows;
        intake.flush().map_err(|error| format!("cannot store syslog messages: {error}"))
    }
}

//! Attributes each syslog message to a device, limits the device's rate, and writes to the spool.
//!
//! Invariant: every message of a listed device is either stored or counted as dropped.

use std::{
    collections::HashMap,
    io,
    net::IpAddr,
    path::PathBuf,
    time::{Duration, Instant, SystemTime},
};

use tail::unix_millis;
use tracing::warn;

use super::{
    spool::{ANY_DEVICE, Body, Record, Writer},
    wire::{host_name, split_priority},
};
use crate::allow::{Devices, SyslogSettings};

/// A device may send 1,000 messages per second, three times the default rate limit of journald.
const MESSAGE_COST: Duration = Duration::from_millis(1);
/// A long message counts once for each of these.
const MESSAGE_BYTES: usize = 256;
/// The burst of 10,000 messages is that of journald.
const BURST: Duration = Duration::from_secs(10);
/// Bounds the memory that forged addresses can take to about 1 MB. Idle devices do not count.
const MAX_DEVICES: usize = 10_000;
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The state of the generic cell rate algorithm.
struct Rate {
    /// The time at which the device has its whole burst again.
    rested_at: Instant,
    dropped: u64,
}

pub(super) struct Intake {
    pub(super) settings: SyslogSettings,
    pub(super) unattributed_drops: u64,
    writer: Writer,
    rates: HashMap<String, Rate>,
    warned_at: Option<Instant>,
}

impl Intake {
    pub(super) fn new(settings: SyslogSettings, directory: PathBuf) -> Self {
        let writer = Writer::new(directory);
        Self { settings, unattributed_drops: 0, writer, rates: HashMap::new(), warned_at: None }
    }

    /// Returns true if the address may open a connection.
    pub(super) fn admits(&mut self, address: IpAddr) -> bool {
        self.is_relay(address) || self.is_listed(&address.to_string())
    }

    pub(super) fn receive(&mut self, from: IpAddr, bytes: &[u8], cut_bytes: u64, now: Instant) {
        let message = String::from_utf8_lossy(bytes);
        let message = message.trim_end_matches(['\r', '\n', '\0']);
        let relayed = self.is_relay(from).then(|| host_name(message)).flatten();
        let device = &relayed.unwrap_or_else(|| from.to_string());
        if !self.is_listed(device) {
            return;
        }
        if self.rates.len() >= MAX_DEVICES && !self.rates.contains_key(device) {
            self.unattributed_drops += 1;
            return;
        }
        let rate = self.rates.entry(device.clone()).or_insert(Rate { rested_at: now, dropped: 0 });
        if rate.rested_at >= now + BURST {
            rate.dropped += 1;
            return;
        }
        let cost = MESSAGE_COST * (1 + message.len() / MESSAGE_BYTES) as u32;
        rate.rested_at = rate.rested_at.max(now) + cost;
        let (priority, text) = split_priority(message);
        let body = Body::Message { priority, text, cut_bytes };
        // `flush` reports the error if it lasts.
        if self.writer.append(Record { device, at: unix_millis(SystemTime::now()), body }).is_err()
        {
            self.unattributed_drops += 1;
        }
    }

    /// Stores the counts of dropped messages, and removes idle devices.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        let at = unix_millis(SystemTime::now());
        let counts =
            self.rates.iter_mut().map(|(device, rate)| (device.as_str(), &mut rate.dropped));
        for (device, count) in counts.chain([(ANY_DEVICE, &mut self.unattributed_drops)]) {
            if *count > 0 {
                self.writer.append(Record { device, at, body: Body::Dropped(*count) })?;
                *count = 0;
            }
        }
        let now = Instant::now();
        self.rates.retain(|_, rate| rate.rested_at > now);
        Ok(())
    }

    fn is_relay(&self, address: IpAddr) -> bool {
        self.settings.relays.iter().any(|relay| relay.contains(&address))
    }

    /// Logs an unlisted device, because a router often sends from another address than the expected one.
    fn is_listed(&mut self, device: &str) -> bool {
        let covers = Devices::covering(device);
        let is_listed = self.settings.senders.iter().any(|sender| covers(&sender.devices));
        if !is_listed && self.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            warn!("ignoring syslog messages of {device}, which is not in `allow.syslog.senders`");
            self.warned_at = Some(Instant::now());
        }
        is_listed
    }
}

//! A device's health apart from its ports: CPU, memory, storage, sensors, parts, UPS state and routing neighbours.
//!
//! Invariant: a value that the device lacks is absent, never 0. A table that cannot be read retains its faults, but
//! yields no metrics and no samples.

mod continuity;
mod findings;
mod host;
mod limits;
mod parts;
mod peers;
mod presence;
mod readings;
mod sensors;
mod table;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use model::observation::Fault;
use tokio::time::Instant;
use tracing::debug;

pub(crate) use self::findings::Findings;
use self::{
    continuity::Continuity, host::Host, parts::Parts, peers::Peers, presence::Presence,
    readings::Readings, sensors::Sensors, table::Table,
};
use crate::{
    mib::{ReadError, Reader},
    ports::Ports,
    profile::{Profile, Profiles},
    system::System,
};

/// The bounds of the time between inventories. Within them it equals the uptime, because an agent that has just
/// started lacks some tables.
const INVENTORY: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(3_600));

/// Collects the health of one device.
pub(crate) struct Health {
    declared: Profiles,
    /// The `sysObjectID` for which `profiles` were chosen.
    object_id: Vec<u32>,
    profiles: Vec<Arc<Profile>>,
    readings: Readings,
    sensors: Sensors,
    host: Host,
    peers: Peers,
    parts: Parts,
    presence: Presence,
    continuity: Continuity,
}

impl Health {
    pub(crate) fn new(declared: Profiles) -> Self {
        let profiles = declared.matching(&[]);
        let (readings, sensors) = (Readings::new(&profiles), Sensors::new(&profiles));
        let (host, peers, parts) = (Host::new(), Peers::new(), Parts::default());
        Self {
            declared,
            object_id: Vec::new(),
            profiles,
            readings,
            sensors,
            host,
            peers,
            parts,
            presence: Presence::default(),
            continuity: Continuity::default(),
        }
    }

    /// Takes over a fault that an earlier run reported, so that a neighbour or part that vanished then is still missed.
    pub(crate) fn inherit(&mut self, fault: &Fault, now: Instant) {
        self.peers.inherit(&fault.name, now);
        self.parts.set_working(&fault.name, now);
        self.presence.inherit(&fault.name, now);
        // Those two report their faults again for as long as the neighbour or part is absent.
        if !self.peers.is_own(&fault.name) && !Presence::is_own(&fault.name) {
            self.continuity.inherit(fault, now);
        }
    }

    /// Reads the device. Usually that is one walk and one GET. [`Self::findings`] is valid after an error too.
    pub(crate) async fn poll(
        &mut self,
        reader: &mut impl Reader,
        system: &System,
        now: Instant,
    ) -> Result<(), ReadError> {
        if !system.object_id.is_empty() && system.object_id != self.object_id {
            self.choose_profiles(system);
        }
        self.peers.prepare();
        if system.has_restarted {
            self.presence.set_restarted(now);
        }
        let longest = if self.presence.is_incomplete() { table::RETRY } else { INVENTORY.1 };
        let mut tables = self.tables();
        if system.has_restarted {
            tables.iter_mut().for_each(|table| table.expire());
        }
        let inventory = system.uptime.unwrap_or(longest).clamp(INVENTORY.0, longest);
        table::refresh(tables, reader, now, now + inventory).await?;
        let mut outdated: Vec<_> = self.readings.outdated(now).collect();
        outdated.extend(self.host.outdated(now));
        outdated.extend(self.sensors.outdated(now));
        outdated.iter_mut().for_each(|table| table.expire());
        table::refresh(outdated, reader, now, now + inventory).await
    }

    /// Evaluates the last readings, once per poll.
    pub(crate) fn findings(&mut self, ports: &Ports, now: Instant) -> Findings {
        let unread = self.tables().into_iter().find_map(|table| table.error().map(str::to_owned));
        let mut findings = Findings::new(unread);
        self.peers.evaluate(&mut findings, now);
        self.parts.expire(now);
        self.readings.evaluate(&mut findings, &mut self.parts, ports, now);
        self.sensors.evaluate(&mut findings, &mut self.parts, ports, now);
        self.host.evaluate(&mut findings, &self.profiles);
        match self.profiles.iter().find(|profile| profile.ignore_memory) {
            Some(profile) if profile.is_built_in && findings.has_memory => {
                findings.distrust_memory();
            }
            Some(_) => findings.ignore_memory(),
            None => {}
        }
        self.continuity.adopt(&findings, &self.readings, now);
        self.presence.update(std::mem::take(&mut findings.listed), now);
        self.continuity.apply(&mut findings, &self.presence);
        findings.faults.extend(self.presence.faults());
        self.report_gaps(&mut findings);
        findings.sorted()
    }

    /// Records the gaps in the monitoring of the whole device.
    fn report_gaps(&mut self, findings: &mut Findings) {
        if self.tables().iter().any(|table| table.is_truncated()) {
            findings.add_not_monitored("some parts", "a table has too many rows");
        }
        if findings.unread.is_some() {
            findings.add_not_monitored("some parts", "a table cannot be read");
        } else if !findings.has_hardware {
            let why = if self.profiles.iter().any(|profile| profile.has_vendor_hardware()) {
                "the device reports no sensors or parts that a profile knows"
            } else {
                "no hardware profile for this model"
            };
            findings.add_not_monitored("hardware", why);
            let is_empty =
                findings.samples.text.is_empty() && findings.metrics.iter().next().is_none();
            findings.ports_only = is_empty.then_some(why);
        }
    }

    fn choose_profiles(&mut self, system: &System) {
        // Another model has taken over the address.
        if !self.object_id.is_empty() {
            self.presence = Presence::default();
        }
        self.object_id.clone_from(&system.object_id);
        self.profiles = self.declared.matching(&self.object_id);
        self.readings = Readings::new(&self.profiles);
        self.sensors = Sensors::new(&self.profiles);
        self.peers.set_vendor(self.profiles.iter().find_map(|profile| profile.bgp.as_ref()));
        let profiles: Vec<_> = self.profiles.iter().map(|profile| &profile.name).collect();
        debug!(device = %system.name, ?profiles, "selected the device's profiles");
    }

    fn tables(&mut self) -> Vec<&mut Table> {
        let vendor = self.readings.tables().chain(self.sensors.tables());
        vendor.chain(self.host.tables()).chain(self.peers.tables()).collect()
    }
}

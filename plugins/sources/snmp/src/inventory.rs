//! All devices of a source, and the resources that have changed since the listener was last notified.
//!
//! Invariant: a resource that an earlier run left is retained for as long as the declaration covers its device.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use kit::source::ResourceLookup;
use model::{Millis, Resource, ResourceId, ResourceType, Severity, observation::Fault};
use tokio::time::Instant;

use crate::{
    declared::{MAX_DEVICES, ipv4},
    device::{Contact, Device, PortState},
    health::Findings,
    ports::Ports,
    resource::{ADDRESS, View},
    settings::Settings,
    sweep::Found,
    system::System,
    topology::{Changes, Outcome, Report, Topology},
};

/// A device as configured, or the address at which it was discovered.
pub(crate) type Target = Arc<str>;

/// The result of a poll to which the device responded.
pub(crate) struct Polled<'a> {
    pub(crate) system: System,
    pub(crate) findings: Findings,
    /// The ports, or the reason why they could not be read.
    pub(crate) ports: Result<&'a Ports, String>,
    pub(crate) report: Report,
    pub(crate) started: Instant,
}

#[derive(Default)]
pub(crate) struct Inventory {
    pub(crate) devices: BTreeMap<Target, Device>,
    /// The device of each resource.
    owners: HashMap<ResourceId, Target>,
    /// The latest identity at each polled address, by which a device's other addresses are recognised.
    identities: HashMap<Ipv4Addr, u64>,
    topology: Topology,
    pub(crate) changed: HashSet<ResourceId>,
}

impl Inventory {
    pub(crate) fn new(settings: &Settings) -> Self {
        let topology = Topology::new(&settings.declared.roots, &settings.machine);
        let mut inventory = Self { topology, ..Self::default() };
        for target in &settings.declared.targets {
            inventory.add(settings, target);
        }
        inventory
    }

    /// Adds a device unless it is known, and returns its key. Returns `None` if there are too many.
    fn add(&mut self, settings: &Settings, target: &str) -> Option<Target> {
        if let Some((known, _)) = self.devices.get_key_value(target) {
            return Some(Arc::clone(known));
        }
        let endpoint = settings.declared.endpoint(target).ok();
        let endpoint = endpoint.filter(|_| self.devices.len() < MAX_DEVICES)?;
        let mut device = Device::default();
        device.address = ipv4(&endpoint).map(IpAddr::from);
        let target = Target::from(target);
        self.devices.insert(Arc::clone(&target), device);
        self.owners.insert(settings.device_id(&target), Arc::clone(&target));
        Some(target)
    }

    /// Adds the devices that a sweep has found, each at its first address unless another one is already polled.
    pub(crate) fn discover(&mut self, settings: &Settings, found: Vec<Found>) {
        let polled: HashSet<_> = self.devices.values().filter_map(|one| one.address).collect();
        let (known, new): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|one| polled.contains(&one.address.into()));
        self.identities.extend(known.iter().filter_map(|one| Some((one.address, one.identity?))));
        let mut seen: HashSet<_> = self.identities.values().copied().collect();
        for Found { address, identity, .. } in new {
            if identity.is_none_or(|identity| seen.insert(identity)) {
                self.add(settings, &address.to_string());
                self.identities.extend(identity.map(|identity| (address, identity)));
            }
        }
    }

    pub(crate) fn inherit(&mut self, settings: &Settings, rows: &[Arc<Resource>]) {
        let retained: Vec<_> =
            rows.iter().filter(|row| self.retain(settings, row).is_some()).cloned().collect();
        // The row of a discovered neighbour may be in a shard that has not been inherited yet.
        let is_monitored = |id: &ResourceId| {
            let address = id.as_str().rsplit(':').next().and_then(|last| last.parse().ok());
            self.owners.contains_key(id) || address.is_some_and(|one| settings.discovers(one))
        };
        let changes = self.topology.inherit(&retained, is_monitored, Instant::now());
        self.apply(changes);
    }

    /// Retains a resource of an earlier run, and with it a discovered device that is silent now.
    fn retain(&mut self, settings: &Settings, row: &Resource) -> Option<()> {
        let target = &**row.spec.labels.get(ADDRESS)?;
        let is_discovered = target.parse::<Ipv4Addr>().is_ok_and(|one| settings.discovers(one));
        let is_covered = is_discovered || self.devices.contains_key(target);
        let target = is_covered.then(|| self.add(settings, target))??;
        let (device, spec) = (self.devices.get_mut(&target)?, Arc::clone(&row.spec));
        if spec.resource_type == ResourceType::NetworkInterface {
            device.ports.entry(row.id().clone()).or_insert(PortState::Stored(spec, 0));
            device.port_memory.inherit(&row.spec, row.state.health.fault_names());
            self.owners.insert(row.id().clone(), target);
        } else if device.stored.replace(spec).is_none() {
            device.stored_faults = stored_faults(row);
            // A poll that did not know these faults may have missed some of them.
            if !device.stored_faults.is_empty() && device.contact == Contact::Responding {
                device.wake.notify_one();
            }
        }
        self.changed.insert(row.id().clone());
        Some(())
    }

    pub(crate) fn responded(&mut self, settings: &Settings, target: &Target, polled: Polled<'_>) {
        let Some(device) = self.devices.get_mut(target) else { return };
        let shared = |device: &Device| {
            let (name, unread) = (device.name(target), device.unread_ports());
            (device.contact.clone(), name.to_owned(), unread.map(str::to_owned))
        };
        let before = shared(device);
        (device.contact, device.system) = (Contact::Responding, Some(polled.system));
        device.findings = polled.findings;
        // These faults were inherited during the poll, so its findings lack them.
        if !device.stored_faults.is_empty() {
            device.wake.notify_one();
        }
        match polled.ports {
            Ok(ports) => {
                for id in device.update_ports((settings, target), ports, &self.topology) {
                    if device.ports.contains_key(&id) {
                        self.owners.insert(id.clone(), Arc::clone(target));
                    } else {
                        self.owners.remove(&id);
                    }
                    self.changed.insert(id);
                }
            }
            Err(reason) => device.fail_ports(reason),
        }
        if before != shared(device) {
            self.changed.extend(device.ports.keys().cloned());
        }
        let id = settings.device_id(target);
        self.update_topology(&id, Outcome::Responded(polled.report), polled.started);
        self.changed.insert(id);
    }

    pub(crate) fn lost(
        &mut self,
        settings: &Settings,
        target: &Target,
        fault: Fault,
        started: Instant,
    ) {
        let outcome = if &*fault.name == Fault::DOWN { Outcome::Down } else { Outcome::Unknown };
        self.update_topology(&settings.device_id(target), outcome, started);
        let contact = Contact::Lost(fault);
        if let Some(device) = self.devices.get_mut(target).filter(|one| one.contact != contact) {
            device.contact = contact;
            self.changed.extend(device.ports.keys().cloned().chain([settings.device_id(target)]));
        }
    }

    fn update_topology(&mut self, id: &ResourceId, outcome: Outcome, started: Instant) {
        let changes = self.topology.update(id, outcome, started, Instant::now());
        self.apply(changes);
    }

    fn apply(&mut self, changes: Changes) {
        self.changed.extend(changes.resources);
        let targets = changes.devices_to_poll.iter().filter_map(|id| self.owners.get(id));
        targets.filter_map(|target| self.devices.get(target)).for_each(|one| one.wake.notify_one());
    }

    /// Prepares for a run. The results of an earlier one are stale, and its listener may have missed notifications.
    pub(crate) fn begin_run(&mut self) {
        for device in self.devices.values_mut() {
            device.contact = Contact::Pending;
            // The pollers start again, without their memory.
            if device.stored_faults.is_empty() {
                device.stored_faults.clone_from(&device.findings.faults);
            }
        }
        self.changed.extend(self.owners.keys().cloned());
    }

    pub(crate) fn lookup(&self, settings: &Settings, id: &ResourceId) -> ResourceLookup {
        let owner = self.owners.get(id).and_then(|target| self.devices.get_key_value(target));
        let Some((target, device)) = owner else { return ResourceLookup::Gone };
        View { settings, target, device, topology: &self.topology }.lookup(id)
    }
}

/// Returns the pending and the open faults of a device.
fn stored_faults(row: &Resource) -> Vec<Fault> {
    let health = &row.state.health;
    let is_over =
        |fault: &Fault| fault.is_unmeasured() && !health.is_open(&fault.name, fault.subject());
    let reported = health.reported_faults();
    let mut faults: Vec<Fault> =
        reported.filter(|fault| !fault.is_not_monitored() && !is_over(fault)).cloned().collect();
    // The observation of a device that cannot be read has none of its open faults.
    for open in row.faults().into_iter().filter(|open| !open.is_measured) {
        if faults.iter().any(|fault| fault.id() == open.id()) {
            continue;
        }
        let mut fault = Fault::new(&open.code, open.text);
        if let Some(subject) = open.subject {
            fault = fault.about(subject);
        }
        faults.push(match open.severity {
            Severity::Warning => fault.warning(Millis(0)),
            Severity::Critical => fault.critical(Millis(0)),
        });
    }
    faults
}

#[cfg(test)]
mod tests {
    use model::{ResourceSpec, ShardTime, WallTime, health::Input, observation::SourceObservation};

    use super::*;

    #[test]
    fn the_faults_from_before_an_outage_of_the_device_are_inherited() {
        let id = "network_device:nas".parse().unwrap();
        let spec = ResourceSpec::fed(id, ResourceType::NetworkDevice, "nas", "all");
        let mut row = Resource::detached(Arc::new(spec));
        let full = Fault::new("disk:2", "full").about("disk /srv").critical(Millis(0));
        let down = Fault::new(Fault::DOWN, "down").critical(Millis(0));
        for fault in [full.clone(), down.clone()] {
            let input = Input::Seen(SourceObservation::default().with(fault));
            row.observe(ShardTime(0), WallTime(0), &input);
        }
        assert_eq!(stored_faults(&row), [down, full]);
    }
}

//! The links between a source's devices, and the dependencies that follow from them.
//!
//! Invariant: only a device that is down suppresses another, and of each group of connected devices that are down, at
//! least one has no parent that is down.

mod links;
mod orientation;
#[cfg(test)]
mod tests;
mod waits;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use kit::source::{DiscoveredResource, ResourceLookup};
use model::{
    HealthStatus, Resource, ResourceId,
    observation::Fault,
    selector::MAX_VALUE,
    spec::{MAX_LABELS, MAX_PARENTS},
};
use tokio::time::Instant;

use self::{links::Link, orientation::Orientation, waits::Waits};
use crate::neighbors::{LinkState, Neighbor, PortRef};

const NEIGHBOR_DEVICE: &str = "neighbor_device";
const NEIGHBOR_NAME: &str = "neighbor_name";
const NEIGHBOR_PORT: &str = "neighbor_port";
/// With this many devices, changes are batched, because each derivation visits all links.
const MIN_DEVICES_TO_BATCH: usize = 100;
const BATCH_INTERVAL: Duration = Duration::from_secs(1);

/// The facts that a successful poll has found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Report {
    /// The device's target and its `sysName`.
    pub(crate) names: Vec<String>,
    /// The address at which it is polled.
    pub(crate) address: Option<IpAddr>,
    pub(crate) chassis: String,
    pub(crate) ports: Vec<PortRef>,
    pub(crate) neighbors: Arc<[Neighbor]>,
}

/// The outcome of a poll.
pub(crate) enum Outcome {
    Responded(Report),
    /// The device responds neither to SNMP nor to ping.
    Down,
    /// The device cannot be read, but may still forward packets.
    Unknown,
}

/// The consequences of a poll.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// The resources that need a lookup.
    pub(crate) resources: BTreeSet<ResourceId>,
    /// The devices whose state may explain a change, or may have changed with it.
    pub(crate) devices_to_poll: BTreeSet<ResourceId>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Reach {
    Responding,
    Down,
    #[default]
    Unknown,
}

#[derive(Debug, Default)]
struct Device {
    reach: Reach,
    /// The start of the last poll to which it responded.
    responded: Option<Instant>,
    /// The time at which its current outage was detected.
    down_since: Option<Instant>,
    /// The last report, however old; empty if there has been none.
    report: Report,
}

type Devices = BTreeMap<ResourceId, Device>;
/// Links by the id of their local port. A cable between two monitored devices has a link at each end.
type Links = BTreeMap<ResourceId, Link>;

/// The topology of one source.
#[derive(Debug, Default)]
pub(crate) struct Topology {
    /// The names of the devices nearest to the monitor, if the configuration has any.
    roots: Vec<String>,
    /// The names under which the monitor's machine may appear as a neighbour.
    monitor_names: Vec<String>,
    devices: Devices,
    links: Links,
    orientation: Orientation,
    /// The resource that explains a port's loss of link.
    causes: BTreeMap<ResourceId, ResourceId>,
    waits: Waits,
    /// True if a device has changed since the last derivation.
    is_stale: bool,
    next_derivation: Option<Instant>,
}

impl Topology {
    pub(crate) fn new(roots: &[String], machine: &str) -> Self {
        let host_name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let monitor_names = vec![machine.to_owned(), host_name.trim().to_owned()];
        Self { roots: roots.to_vec(), monitor_names, ..Self::default() }
    }

    /// Restores links from the labels of ports, since a neighbour that is down no longer announces itself.
    pub(crate) fn inherit(
        &mut self,
        rows: &[Arc<Resource>],
        is_monitored: impl Fn(&ResourceId) -> bool,
        now: Instant,
    ) -> Changes {
        let mut changes = Changes::default();
        for row in rows {
            let link = Link::from_labels(&row.spec.labels);
            let Some(mut link) = link.filter(|link| is_monitored(&link.device)) else { continue };
            link.neighbor.take_if(|neighbor| !is_monitored(neighbor));
            // A poll cannot match the entry of a neighbour that has not responded since the start.
            let is_unmatched = |known: &Link| {
                known.neighbor.is_none() && known.neighbor_name == link.neighbor_name
            };
            if !self.links.get(row.id()).is_none_or(is_unmatched) {
                continue;
            }
            // The first poll is usually faster than the shards, and could not know whom to wait for.
            if let Some(neighbor) = &link.neighbor
                && self.has_no_link(&link.device, row.id())
            {
                changes.devices_to_poll.insert(neighbor.clone());
                self.waits.begin(row.id(), self.awaited(&link.device, neighbor), now);
            }
            self.links.insert(row.id().clone(), link);
        }
        changes.resources = self.recompute();
        changes.resources.extend(self.waits.end(now));
        changes
    }

    /// Records the outcome of a poll that began at `started`.
    pub(crate) fn update(
        &mut self,
        id: &ResourceId,
        outcome: Outcome,
        started: Instant,
        now: Instant,
    ) -> Changes {
        let device = self.devices.entry(id.clone()).or_default();
        let (reach, report) = match outcome {
            Outcome::Responded(new) => (Reach::Responding, (new != device.report).then_some(new)),
            Outcome::Down => (Reach::Down, None),
            Outcome::Unknown => (Reach::Unknown, None),
        };
        let was = std::mem::replace(&mut device.reach, reach);
        let previous = report.map(|new| std::mem::replace(&mut device.report, new));
        device.responded = (reach == Reach::Responding).then_some(started).or(device.responded);
        device.down_since = (reach == Reach::Down).then(|| device.down_since.unwrap_or(now));
        self.is_stale |= was != reach || previous.is_some();
        let mut changes = Changes { resources: self.refresh(now), ..Changes::default() };
        if (was == Reach::Down) != (reach == Reach::Down) {
            changes.devices_to_poll = self.orientation.neighbors(id).cloned().collect();
            let awaited = changes.devices_to_poll.iter().filter(|_| reach == Reach::Down);
            let awaited = awaited.flat_map(|other| self.undecided(other)).collect();
            self.waits.begin_for_device(id, awaited, now);
        }
        if let Some(previous) = previous {
            self.check_far_ends(id, &previous, now, &mut changes);
        }
        self.waits.record_poll(id, started);
        // An outage must not be reported without its parents and causes.
        if !self.is_stale {
            changes.resources.extend(self.waits.end(now));
        }
        changes
    }

    /// Returns true if the port leads to another monitored device.
    pub(crate) fn is_uplink(&self, port: &ResourceId) -> bool {
        self.links.get(port).is_some_and(|link| link.neighbor.is_some())
    }

    /// Adds the neighbour, the parents and the cause to a device or port. Its row is left unchanged while a neighbour
    /// that may be the cause is being polled.
    pub(crate) fn complete(&self, mut found: DiscoveredResource) -> ResourceLookup {
        let (spec, faults) = (&mut found.spec, &mut found.sighting.faults);
        if self.waits.contains(&spec.id) {
            return ResourceLookup::Unknown;
        }
        spec.labels
            .retain(|key, _| ![NEIGHBOR_DEVICE, NEIGHBOR_NAME, NEIGHBOR_PORT].contains(&key));
        for (key, value) in self.links.get(&spec.id).into_iter().flat_map(Link::labels) {
            if spec.labels.len() < MAX_LABELS {
                spec.labels.insert(key, value[..value.floor_char_boundary(MAX_VALUE)].into());
            }
        }
        // A part of the list would suppress in more cases than the whole.
        let parents = self.orientation.parents.get(&spec.id).filter(|all| all.len() <= MAX_PARENTS);
        if let Some(parents) = parents.filter(|_| !faults.iter().any(is_own_critical)) {
            spec.depends_on_any.clone_from(parents);
        }
        let down = faults.iter_mut().find(|fault| &*fault.name == Fault::DOWN);
        if let (Some(fault), Some(cause)) = (down, self.causes.get(&spec.id)) {
            *fault = fault.clone().because(cause.clone());
        }
        ResourceLookup::Present(Box::new(found))
    }

    /// Polls the far end of each link that has changed. A loss of link waits for that poll.
    fn check_far_ends(&mut self, id: &ResourceId, old: &Report, now: Instant, all: &mut Changes) {
        for port in self.devices.get(id).into_iter().flat_map(|device| &device.report.ports) {
            let link = self.links.get(&port.id);
            let Some(neighbor) = link.and_then(|link| link.neighbor.as_ref()) else { continue };
            let before = old.ports.iter().find(|other| other.id == port.id);
            let was_up = before.is_none_or(|before| before.state == LinkState::Up);
            if was_up == (port.state == LinkState::Up) {
                continue;
            }
            all.devices_to_poll.insert(neighbor.clone());
            let awaited = if was_up { self.awaited(id, neighbor) } else { BTreeSet::new() };
            self.waits.begin(&port.id, awaited, now);
        }
    }

    /// Returns true if the last poll of a device has found one of its ports without a link.
    fn has_no_link(&self, device: &ResourceId, port: &ResourceId) -> bool {
        let mut ports = self.devices.get(device).into_iter().flat_map(|one| &one.report.ports);
        ports.any(|one| one.id == *port && one.state != LinkState::Up)
    }

    /// Returns the devices for which a port waits that has lost its link to `neighbor`.
    fn awaited(&self, device: &ResourceId, neighbor: &ResourceId) -> BTreeSet<ResourceId> {
        let mut awaited = self.undecided(neighbor);
        awaited.remove(device);
        awaited
    }

    /// Returns the devices that must be polled again before the state of this one can be relied on.
    fn undecided(&self, id: &ResourceId) -> BTreeSet<ResourceId> {
        match reach(&self.devices, id) {
            Reach::Down => self.waits.awaited_by(id),
            Reach::Responding | Reach::Unknown => BTreeSet::from([id.clone()]),
        }
    }

    /// Recomputes a stale topology unless changes are being batched. In so large a network another poll follows soon.
    fn refresh(&mut self, now: Instant) -> BTreeSet<ResourceId> {
        let is_batching =
            self.devices.len() >= MIN_DEVICES_TO_BATCH && Some(now) < self.next_derivation;
        if !self.is_stale || is_batching {
            return BTreeSet::new();
        }
        (self.is_stale, self.next_derivation) = (false, Some(now + BATCH_INTERVAL));
        self.recompute()
    }

    /// Derives the links, parents and causes. Returns the resources for which they have changed.
    fn recompute(&mut self) -> BTreeSet<ResourceId> {
        let links = links::derive(&self.devices, &self.links);
        let orientation = Orientation::of(&self.devices, &links, &self.roots, &self.monitor_names);
        let causes = links.iter().filter_map(|(port, link)| {
            Some((port.clone(), link.cause(port, &self.devices, &orientation)?))
        });
        let causes = causes.collect();
        let changed = differences(&self.links, &links)
            .chain(differences(&self.orientation.parents, &orientation.parents))
            .chain(differences(&self.causes, &causes))
            .collect();
        (self.links, self.orientation, self.causes) = (links, orientation, causes);
        changed
    }
}

/// Returns true for a fault such as a full disk, which must page even while the device's parent is in maintenance.
fn is_own_critical(fault: &Fault) -> bool {
    &*fault.name != Fault::DOWN
        && fault.steps.iter().any(|step| step.status == HealthStatus::Critical)
}

fn reach(devices: &Devices, id: &ResourceId) -> Reach {
    devices.get(id).map(|device| device.reach).unwrap_or_default()
}

fn differences<'a, T: PartialEq>(
    old: &'a BTreeMap<ResourceId, T>,
    new: &'a BTreeMap<ResourceId, T>,
) -> impl Iterator<Item = ResourceId> {
    old.keys().chain(new.keys()).filter(|id| old.get(*id) != new.get(*id)).cloned()
}

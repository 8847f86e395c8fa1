//! The last known state of one device and its ports.
//!
//! Invariant: a port is removed only after complete walks that lack it. Silence and failed walks remove nothing.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use model::{ResourceId, ResourceSpec, observation::Fault};
use tokio::{sync::Notify, time::Instant};

use crate::{
    health::Findings,
    ports::{Memory, Port, Ports},
    settings::Settings,
    system::System,
    topology::Topology,
    traps::Trap,
};

/// The number of polls in a row after which ports that cannot be read are UNKNOWN, and stored ones that are missing
/// are removed.
const TOLERATED_POLLS: u8 = 3;
/// The time for which a device shows its last trap.
const TRAP_DISPLAY: Duration = Duration::from_secs(600);
/// The time beyond one interval for which a trap explains the change of a port.
const TRAP_GRACE: Duration = Duration::from_secs(30);
/// Maximum number of ports whose traps are retained until the next poll.
const MAX_PORT_TRAPS: usize = 256;

/// The result of a device's last poll.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) enum Contact {
    /// This run of the source has no result yet.
    #[default]
    Pending,
    Responding,
    /// The device cannot be read, for this reason.
    Lost(Fault),
}

#[derive(Default)]
pub(crate) struct Device {
    pub(crate) contact: Contact,
    /// Requests a poll ahead of the schedule.
    pub(crate) wake: Arc<Notify>,
    /// The address that was polled last.
    pub(crate) address: Option<IpAddr>,
    /// All its addresses, sorted, if the source receives traps.
    pub(crate) addresses: Vec<IpAddr>,
    /// The last readings, which outlast a silence.
    pub(crate) system: Option<System>,
    pub(crate) findings: Findings,
    pub(crate) counts: Vec<(&'static str, f64)>,
    /// The spec that an earlier run left.
    pub(crate) stored: Option<Arc<ResourceSpec>>,
    /// The faults that an earlier run left, until the poller takes them.
    pub(crate) stored_faults: Vec<Fault>,
    pub(crate) ports: HashMap<ResourceId, PortState>,
    pub(crate) port_memory: Memory,
    /// The error of the last walk of the ports, and the number of failures in a row.
    pub(crate) port_error: Option<(String, u8)>,
    last_trap: Option<(String, Instant)>,
    port_traps: BTreeMap<u32, (String, Instant)>,
}

pub(crate) enum PortState {
    /// A port that this run has read, and the trap that announced its last change.
    Read(Port, Option<String>),
    /// A port that only an earlier run has read, and the number of walks that have lacked it.
    Stored(Arc<ResourceSpec>, u8),
}

impl Device {
    /// Returns the `sysName`, or else the target.
    pub(crate) fn name<'a>(&'a self, target: &'a str) -> &'a str {
        let name = self.system.as_ref().map(|system| system.name.trim());
        name.filter(|name| !name.is_empty()).unwrap_or(target)
    }

    /// Returns the reason why the ports are UNKNOWN although the device responds.
    pub(crate) fn unread_ports(&self) -> Option<&str> {
        let error = self.port_error.as_ref().filter(|(_, polls)| *polls >= TOLERATED_POLLS);
        error.map(|(reason, _)| reason.as_str())
    }

    pub(crate) fn recent_trap(&self) -> Option<&str> {
        let trap = self.last_trap.as_ref().filter(|(_, time)| time.elapsed() < TRAP_DISPLAY);
        trap.map(|(explanation, _)| explanation.as_str())
    }

    /// Retains a trap as the explanation of what the next poll finds, and requests that poll.
    pub(crate) fn receive(&mut self, trap: &Trap) {
        let received = (trap.explanation.clone(), Instant::now());
        if let Some(index) = trap.if_index.filter(|_| self.port_traps.len() < MAX_PORT_TRAPS) {
            self.port_traps.insert(index, received.clone());
        }
        self.last_trap = Some(received);
        self.wake.notify_one();
    }

    /// Records that a trap was ignored, unless a recent one is shown. Returns true if it has.
    pub(crate) fn reject_trap(&mut self) -> bool {
        let is_new = self.recent_trap().is_none();
        if is_new {
            let text =
                "and ignored a trap that is invalid or has other credentials than the source";
            self.last_trap = Some((text.to_owned(), Instant::now()));
        }
        is_new
    }

    pub(crate) fn fail_ports(&mut self, reason: String) {
        let polls = self.port_error.as_ref().map_or(0, |(_, polls)| *polls);
        self.port_error = Some((reason, polls.saturating_add(1)));
    }

    /// Takes the result of a complete walk, and returns the ports that are new, changed or removed.
    pub(crate) fn update_ports(
        &mut self,
        (settings, target): (&Settings, &str),
        ports: &Ports,
        topology: &Topology,
    ) -> Vec<ResourceId> {
        let (mut changed, mut excluded) = (Vec::new(), HashSet::new());
        let mut indexes_of_new = HashSet::new();
        let mut previous = std::mem::take(&mut self.ports);
        // Agents cache their tables, so the poll that a trap triggers may not show the change yet.
        let validity = settings.interval() + TRAP_GRACE;
        self.port_traps.retain(|_, (_, time)| time.elapsed() < validity);
        for port in ports.all() {
            let id = settings.port_id(target, &port.name);
            self.port_memory.listed(&id, port);
            indexes_of_new.extend((!previous.contains_key(&id)).then_some(port.if_index));
            if !port.is_selected() {
                excluded.insert(id);
                continue;
            }
            let (is_same, trap) = match previous.remove(&id) {
                Some(PortState::Read(old, trap)) if old.is_up() == port.is_up() => {
                    (old == *port, trap)
                }
                _ => (false, self.port_traps.remove(&port.if_index).map(|(trap, _)| trap)),
            };
            changed.extend((!is_same).then(|| id.clone()));
            self.ports.insert(id, PortState::Read(port.clone(), trap));
        }
        self.port_memory.expire();
        let name = self.name(target).to_owned();
        for (id, state) in previous {
            let gone = match state {
                _ if excluded.contains(&id) => None,
                PortState::Stored(spec, walks) if walks + 1 < TOLERATED_POLLS => {
                    self.ports.insert(id, PortState::Stored(spec, walks + 1));
                    continue;
                }
                PortState::Stored(spec, _) => {
                    Some(Port::stored(&spec.labels, &settings.declared.ports, &[target, &name]))
                }
                // A new port at the same index means that it has been renamed.
                PortState::Read(port, _) if indexes_of_new.contains(&port.if_index) => None,
                PortState::Read(port, _) => Some(port),
            };
            let is_uplink = topology.is_uplink(&id);
            if let Some(port) = gone.and_then(|port| self.port_memory.missing(&id, port, is_uplink))
            {
                self.ports.insert(id.clone(), PortState::Read(port, None));
            }
            changed.push(id);
        }
        (self.counts, self.port_error) = (ports.counts().collect(), None);
        changed
    }
}

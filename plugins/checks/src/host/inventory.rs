//! Remembers the mounts and devices of a host, and reports those that are gone.
//!
//! Invariant: the inventory is stored in the diagnosis, so it outlasts a reboot and a failover. A part is missing only
//! if the list that should contain it could be read.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use model::{Millis, WallTime, diagnosis::Diagnosis, outcome::sanitize};

use super::{
    disks::{INODES, SPACE, metric_name},
    rules::{Fault, Ignored, Rule},
    sample::Sample,
};

/// Together with the parts that are not monitored, this fits the 256 conditions that a node accepts from an agent.
const MAX_PARTS: usize = 200;
/// A part that leaves within this time was temporary, like a disk that is mounted for a backup.
const PROBATION: Millis = Millis::from_secs(86_400);
/// The time of arrival of a part that has no probation.
const ALWAYS: WallTime = WallTime(0);
/// Links, shares and pools can come up after the monitor.
const BOOT_SECONDS: f64 = 120.0;

/// A kind of part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Array,
    Pool,
    Interface,
    /// The carrier of an interface.
    Link,
    Disk,
    Mount,
}

impl Kind {
    const ALL: [Self; 6] =
        [Self::Array, Self::Pool, Self::Interface, Self::Link, Self::Disk, Self::Mount];

    /// Returns its name in reasons and in the diagnosis.
    fn name(self) -> &'static str {
        match self {
            Self::Array => "RAID array",
            Self::Pool => "ZFS pool",
            Self::Interface => "interface",
            Self::Link => "the link of",
            Self::Disk => "disk",
            Self::Mount => "mount",
        }
    }

    /// Returns the kind of part that a family of metrics describes.
    fn of_family(family: &str) -> Option<Self> {
        match family {
            SPACE | INODES => Some(Self::Mount),
            "disk_latency_ms" => Some(Self::Disk),
            "network_errors_per_sec" => Some(Self::Interface),
            _ => None,
        }
    }
}

/// The time for which a part is expected to stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lifetime {
    /// It comes and goes, like the volume of a container.
    Temporary,
    /// It is permanent if the first check finds it, or after [`PROBATION`].
    Unknown,
    /// The host's configuration lists it.
    Permanent,
}

/// The present parts of one kind, by name.
pub(super) type Parts = BTreeMap<String, Lifetime>;

/// The parts that one check has seen.
pub(super) struct Inventory {
    /// The condition that names the node or agent, so that a check that moves to another one starts again.
    machine: String,
    is_new: bool,
    arrivals: BTreeMap<(Kind, String), WallTime>,
}

impl Inventory {
    pub(super) fn restore(machine: &str, stored: Option<&Diagnosis>) -> Self {
        let machine = format!("machine: {machine}");
        let conditions = stored.map(|stored| &stored.conditions);
        let conditions = conditions.filter(|all| all.iter().any(|(name, _)| *name == machine));
        let arrivals = conditions.into_iter().flatten().filter_map(|(condition, since)| {
            let (kind, name) = condition.split_once(": ")?;
            let kind = Kind::ALL.into_iter().find(|known| known.name() == kind)?;
            Some(((kind, name.to_owned()), *since))
        });
        Self { machine, is_new: conditions.is_none(), arrivals: arrivals.collect() }
    }

    pub(super) fn diagnosis(&self) -> Diagnosis {
        let parts = self.arrivals.iter().map(|((kind, name), at)| (condition(*kind, name), *at));
        let machine = (!self.is_new).then(|| (self.machine.clone(), ALWAYS));
        let conditions = parts.chain(machine).collect();
        let mut diagnosis = Diagnosis { is_reachable: true, conditions, ..Diagnosis::default() };
        if self.arrivals.len() >= MAX_PARTS {
            diagnosis.add_not_monitored("loss of further mounts and devices: there are too many");
        }
        diagnosis
    }

    /// Records the present parts. Returns the missing ones, including those that only a threshold names.
    pub(super) fn update(
        &mut self,
        sample: &Sample,
        now: WallTime,
        thresholds: &BTreeSet<String>,
        ignored: &Ignored,
    ) -> Vec<Fault> {
        if sample.metrics.get("uptime_seconds").is_some_and(|uptime| uptime < BOOT_SECONDS) {
            return Vec::new();
        }
        self.arrivals.retain(|(_, name), _| !ignored.covers(Rule::Missing, name));
        let mut faults = Vec::new();
        for (&kind, present) in &sample.parts {
            let missing = self.compare(kind, present, now, ignored);
            for name in &missing {
                let reason =
                    format!("{} {name} is missing (if intended, add it to `ignore`)", kind.name());
                faults.push(Rule::Missing.warning(name, reason));
            }
            let known: Vec<&String> = present.keys().chain(&missing).chain(&ignored.0).collect();
            faults.extend(thresholds.iter().filter_map(|metric| unmatched(metric, kind, &known)));
        }
        self.is_new = false;
        faults
    }

    /// Returns the names of the permanent mounts and devices that a sample does not have, also during a boot.
    pub(super) fn absent(&self, sample: &Sample) -> Vec<String> {
        let mut names = Vec::new();
        for ((kind, name), since) in &self.arrivals {
            let is_present = sample.parts.get(kind).is_some_and(|parts| parts.contains_key(name));
            // An interface without a link is still measured.
            if *since == ALWAYS && *kind != Kind::Link && !is_present {
                names.push(name.clone());
            }
        }
        names
    }

    /// Updates the parts of one kind, and returns the names of the missing ones.
    fn compare(
        &mut self,
        kind: Kind,
        present: &Parts,
        now: WallTime,
        ignored: &Ignored,
    ) -> Vec<String> {
        let mut missing = Vec::new();
        self.arrivals.retain(|(known, name), since| match present.get(name) {
            _ if *known != kind => true,
            Some(lifetime) => {
                if *lifetime == Lifetime::Permanent || since.plus(PROBATION) <= now {
                    *since = ALWAYS;
                }
                *lifetime != Lifetime::Temporary
            }
            None if *since == ALWAYS => {
                missing.push(name.clone());
                true
            }
            None => false,
        });
        for (name, lifetime) in present {
            let key = (kind, name.clone());
            if *lifetime == Lifetime::Temporary
                || self.arrivals.contains_key(&key)
                || ignored.covers(Rule::Missing, name)
                || !is_storable(kind, name)
            {
                continue;
            }
            let mut is_expected = self.is_new || *lifetime == Lifetime::Permanent;
            // A new device stands for a missing one, which was replaced or which the kernel has renamed.
            if matches!(kind, Kind::Array | Kind::Interface | Kind::Link | Kind::Disk)
                && let Some(replaced) = missing.pop()
            {
                self.arrivals.remove(&(kind, replaced));
                is_expected = true;
            }
            if self.arrivals.len() < MAX_PARTS {
                self.arrivals.insert(key, if is_expected { ALWAYS } else { now });
            }
        }
        missing
    }
}

fn condition(kind: Kind, name: &str) -> String {
    format!("{}: {name}", kind.name())
}

/// A name that is altered on its way to the store would be missing after a restart.
fn is_storable(kind: Kind, name: &str) -> bool {
    let condition = condition(kind, name);
    sanitize(&condition) == condition
}

/// Returns a fault if a threshold names a part of this kind that is not among the known ones.
fn unmatched(metric: &str, kind: Kind, known: &[&String]) -> Option<Fault> {
    let (family, part) = metric.split_once(':')?;
    if part.ends_with('*')
        || Kind::of_family(family) != Some(kind)
        || known.iter().any(|name| metric_name(family, Path::new(name)) == metric)
    {
        return None;
    }
    let reason = format!("the {} of the threshold {metric} is missing", kind.name());
    Some(Rule::Missing.warning(metric, reason))
}

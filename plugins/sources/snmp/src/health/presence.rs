//! Notices the disks, sensors and other parts that a device no longer reports.
//!
//! Invariant: a part is identified by its name, because devices renumber their rows. The name is also in that of its
//! fault, from which the next run of the source restores it.

use std::{
    collections::{BTreeMap, HashSet},
    time::Duration,
};

use model::observation::Fault;
use tokio::time::Instant;

use super::{
    findings::AT_ONCE,
    parts::{MAX_PARTS, RETENTION},
};
use crate::{mib::Index, profile::Oid};

const FAULT_PREFIX: &str = "gone:";
/// With the prefix and a number, a name must fit into the 100 bytes of a fault's name.
const MAX_NAME: usize = 88;
/// Agents skip rows now and then, so a part is missing only when this many polls in a row lack it.
const MIN_MISSES: u8 = 3;
/// The time that a device has after a restart to list its line cards, volumes and access points again.
const STARTUP: Duration = Duration::from_secs(10 * 60);

/// A part that the current poll has found.
#[derive(Debug)]
pub(super) struct Listed {
    /// The name for users, such as `fan "Rear"`.
    pub(super) name: String,
    /// Distinguishes parts with the same name.
    pub(super) index: Index,
    /// Its column, if a new name in the same row is the same part. Cisco writes a supply's state into its name.
    pub(super) column: Option<Oid>,
    /// False if it may go unless it was expected earlier, as an empty slot may.
    pub(super) is_expected: bool,
}

impl Listed {
    /// Creates an expected part that only its name identifies.
    pub(super) fn named(name: String) -> Self {
        Self { name, index: Index::new(), column: None, is_expected: true }
    }
}

#[derive(Default)]
pub(super) struct Presence {
    expected: BTreeMap<String, Expected>,
    restarted_at: Option<Instant>,
}

struct Expected {
    cell: Option<(Oid, Index)>,
    listed_at: Instant,
    misses: u8,
}

impl Presence {
    pub(super) fn is_own(fault_name: &str) -> bool {
        fault_name.starts_with(FAULT_PREFIX)
    }

    pub(super) fn inherit(&mut self, fault_name: &str, now: Instant) {
        if let Some(name) = fault_name.strip_prefix(FAULT_PREFIX) {
            let part = Expected { cell: None, listed_at: now, misses: MIN_MISSES };
            self.expected.entry(name.to_owned()).or_insert(part);
        }
    }

    pub(super) fn set_restarted(&mut self, now: Instant) {
        self.restarted_at = Some(now);
    }

    /// Returns true if the last poll lacked a part.
    pub(super) fn is_incomplete(&self) -> bool {
        self.expected.values().any(|part| part.misses > 0)
    }

    /// Returns true if a part is expected, whether or not the last poll had it.
    pub(super) fn is_expected(&self, name: &str) -> bool {
        self.expected.contains_key(shortened(name))
    }

    /// Returns true if the last poll did not have this expected part.
    pub(super) fn is_missing(&self, name: &str) -> bool {
        self.expected.get(shortened(name)).is_some_and(|part| part.misses > 0)
    }

    /// Takes the parts of one poll.
    pub(super) fn update(&mut self, listed: Vec<Listed>, now: Instant) {
        let listed = by_unique_name(listed);
        let is_starting = self.restarted_at.is_some_and(|time| now.duration_since(time) < STARTUP);
        let mut missing = std::mem::take(&mut self.expected);
        let mut new_cells = HashSet::new();
        for (name, part) in listed {
            let is_known = missing.remove(&name).is_some();
            let cell = part.column.map(|column| (column, part.index));
            if !is_known && part.is_expected {
                new_cells.extend(cell.clone());
            }
            if is_known || part.is_expected && self.expected.len() + missing.len() < MAX_PARTS {
                self.expected.insert(name, Expected { cell, listed_at: now, misses: 0 });
            }
        }
        for (name, mut part) in missing {
            let is_renamed = part.cell.as_ref().is_some_and(|cell| new_cells.contains(cell));
            if !is_renamed && now.duration_since(part.listed_at) < RETENTION {
                // While the device starts, only the first miss counts.
                part.misses =
                    if is_starting { part.misses.max(1) } else { part.misses.saturating_add(1) };
                self.expected.insert(name, part);
            }
        }
    }

    pub(super) fn faults(&self) -> impl Iterator<Item = Fault> {
        self.expected.iter().filter(|(_, part)| part.misses >= MIN_MISSES).map(|(name, _)| {
            let reason = format!("{name} is no longer reported");
            Fault::new(&format!("{FAULT_PREFIX}{name}"), reason).about(name).warning(AT_ONCE)
        })
    }
}

fn shortened(name: &str) -> &str {
    &name[..name.floor_char_boundary(MAX_NAME)]
}

/// Numbers the parts that share a name. Several columns of one row are one part.
fn by_unique_name(mut listed: Vec<Listed>) -> BTreeMap<String, Listed> {
    for part in &mut listed {
        part.name.truncate(shortened(&part.name).len());
    }
    listed.sort_by(|a, b| (&a.name, &a.index).cmp(&(&b.name, &b.index)));
    listed.dedup_by(|a, b| a.name == b.name && a.index == b.index);
    let mut unique = BTreeMap::new();
    let mut number = 1;
    for part in listed {
        number = if unique.contains_key(&part.name) { number + 1 } else { 1 };
        let name = if number == 1 { part.name.clone() } else { format!("{} #{number}", part.name) };
        unique.insert(name, part);
    }
    unique
}

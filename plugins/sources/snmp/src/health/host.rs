//! Storage and memory from HOST-RESOURCES-MIB (RFC 2790) and UCD-SNMP-MIB.
//!
//! Invariant: memory that the kernel can reclaim does not count as used, wherever the device reports it.

use std::{collections::BTreeMap, sync::Arc};

use model::observation::Fault;
use tokio::time::Instant;

use super::{
    findings::{AT_ONCE, DISK_USAGE, Findings, exceeded, percent, rounded},
    presence::Listed,
    table::{Row, Table, dotted},
};
use crate::{
    ports::matches,
    profile::{Oid, Profile},
};

const STORAGE_ENTRY: &[u32] = &[1, 3, 6, 1, 2, 1, 25, 2, 3, 1];
const FILE_SYSTEM_ENTRY: &[u32] = &[1, 3, 6, 1, 2, 1, 25, 3, 8, 1];
const UCD_DISK_ENTRY: &[u32] = &[1, 3, 6, 1, 4, 1, 2021, 9, 1];
/// The positions of `dskPath`, `dskPercent`, `dskErrorFlag`, `dskMinimum` and `dskTotalHigh`.
const DISK_PATH: usize = 0;
const DISK_PERCENT: usize = 1;
const DISK_ERROR: usize = 2;
const DISK_MINIMUM: usize = 3;
const DISK_TOTAL_HIGH: usize = 4;
/// The `dskMinimum` in Net-SNMP's sample configuration, in KiB. Appliances with tiny disks ship with it.
const SAMPLE_MINIMUM: u64 = 10_000;
const UCD_MEMORY: &[u32] = &[1, 3, 6, 1, 4, 1, 2021, 4];
/// The polled objects of [`UCD_MEMORY`].
const UCD_OBJECTS: [(u32, &str); 5] = [
    (5, "memTotalReal"),
    (6, "memAvailReal"),
    (14, "memBuffer"),
    (15, "memCached"),
    (27, "memSysAvail"),
];
/// Values of `hrStorageType`.
const RAM: &str = "1.3.6.1.2.1.25.2.1.2";
const FIXED_DISK: &str = "1.3.6.1.2.1.25.2.1.4";
const FLASH: &str = "1.3.6.1.2.1.25.2.1.9";
/// The value of `hrFSAccess`.
const READ_ONLY: u64 = 2;
/// Values of `hrStorageDescr`, in lower case.
const AVAILABLE: &str = "available memory";
const BUFFERS: [&str; 2] = ["memory buffers", "ram (buffers)"];
const CACHE: [&str; 2] = ["cached memory", "ram (cache)"];
/// The usage of a disk in percent for WARNING and for CRITICAL.
const FULL_DISK: (f64, f64) = (85.0, 95.0);
/// Mounts that come and go with logins, containers, snapshots and removable media.
const TEMPORARY_MOUNTS: [&str; 14] = [
    "/run/*",
    "/var/run/*",
    "/tmp/*",
    "/var/tmp/*",
    "/media/*",
    "/Volumes/*",
    "/volumeUSB*",
    "*docker/*",
    "*/containers/*",
    "*/containerd/*",
    "*/kubelet/*",
    "*/lxd/*",
    "*snapshot*",
    "*Volume{*",
];

pub(super) struct Host {
    /// `hrStorageDescr`, `hrStorageUsed`, `hrStorageSize`, `hrStorageAllocationUnits` and `hrStorageType`.
    storage: Table,
    /// `hrFSAccess` and `hrFSStorageIndex`.
    file_systems: Table,
    ucd: Table,
    ucd_disks: Table,
}

/// A row of `hrStorageTable`. Amounts are in allocation units.
struct Storage<'a> {
    row: Row<'a>,
    used: f64,
    size: f64,
    unit: Option<f64>,
    kind: String,
    name: String,
}

/// A file system.
struct Disk<'a> {
    row: Row<'a>,
    name: String,
    /// The usage according to `hrStorageTable`.
    percent: Option<f64>,
    /// Its row of `dskTable`.
    ucd: Option<Row<'a>>,
    is_flash: bool,
    may_be_full: bool,
}

impl Host {
    pub(super) fn new() -> Self {
        let storage = |column| Oid::column(STORAGE_ENTRY, column);
        let disk = |column| Oid::column(UCD_DISK_ENTRY, column);
        Self {
            storage: Table::new([3, 6, 5].map(storage), [4, 2].map(storage)).volatile().named(),
            file_systems: Table::new([], [5, 7].map(|arc| Oid::column(FILE_SYSTEM_ENTRY, arc))),
            ucd: Table::new(UCD_OBJECTS.map(|(arc, _)| Oid::column(UCD_MEMORY, arc)), []),
            ucd_disks: Table::new([2, 9, 100].map(disk), [4, 12].map(disk)),
        }
    }

    pub(super) fn tables(&mut self) -> [&mut Table; 4] {
        [&mut self.storage, &mut self.file_systems, &mut self.ucd, &mut self.ucd_disks]
    }

    /// Returns the file systems if the storage, to which they refer by index, has changed in this poll.
    pub(super) fn outdated(&mut self, now: Instant) -> Option<&mut Table> {
        self.file_systems.is_older_than(&self.storage, now).then_some(&mut self.file_systems)
    }

    pub(super) fn evaluate(&self, findings: &mut Findings, profiles: &[Arc<Profile>]) {
        let storage: Vec<_> = self.storage.rows().filter_map(Storage::of).collect();
        for one in &storage {
            one.push_series(findings);
        }
        for disk in self.disks(profiles) {
            disk.evaluate(findings);
        }
        for row in self.ucd.rows() {
            for (position, (_, name)) in UCD_OBJECTS.into_iter().enumerate() {
                findings.sample(row, name, &[], row.number(position));
            }
        }
        if let Some((percent, row)) = self.memory(&storage).filter(|_| !findings.has_memory) {
            findings.memory(percent, row.is_current());
            if self.has_unknown_cache() && !profiles.iter().any(|profile| profile.ignore_memory) {
                findings.distrust_memory();
            }
        }
    }

    /// Returns the disks of `hrStorageTable`, or else those of `dskTable`.
    fn disks(&self, profiles: &[Arc<Profile>]) -> Vec<Disk<'_>> {
        let is_ignored = |name: &str| {
            profiles
                .iter()
                .flat_map(|profile| &profile.ignore_storage)
                .any(|pattern| matches(pattern, name))
        };
        let ucd: BTreeMap<_, _> =
            self.ucd_disks.rows().filter_map(|row| Some((row.text(DISK_PATH)?, row))).collect();
        let mut disks = Vec::new();
        for row in self.storage.rows() {
            let kind = row.text(4).unwrap_or_default();
            let name = row.text(0).unwrap_or_else(|| dotted(row.index));
            let has_medium = row.code(2) != Some(0);
            if [FIXED_DISK, FLASH].contains(&&*kind) && has_medium {
                disks.push(Disk {
                    row,
                    percent: Storage::of(row).and_then(|storage| storage.percent()),
                    ucd: ucd.get(&name).copied(),
                    is_flash: kind == FLASH,
                    may_be_full: self.is_read_only(row) || is_ignored(&name),
                    name,
                });
            }
        }
        if disks.is_empty() && self.storage.is_current() {
            disks.extend(ucd.into_iter().map(|(name, row)| Disk {
                row,
                percent: None,
                ucd: Some(row),
                is_flash: false,
                may_be_full: is_ignored(&name),
                name,
            }));
        }
        disks
    }

    fn is_read_only(&self, storage: Row<'_>) -> bool {
        let index = storage.index.first().map(|index| u64::from(*index));
        let mut mounts = self.file_systems.rows().filter(|row| row.code(1) == index).peekable();
        mounts.peek().is_some() && mounts.all(|row| row.code(0) == Some(READ_ONLY))
    }

    /// Returns true if the used memory includes a cache whose size the device does not report.
    fn has_unknown_cache(&self) -> bool {
        let named = |name: &str| {
            self.storage
                .rows()
                .find(|row| row.text(0).is_some_and(|own| own.eq_ignore_ascii_case(name)))
        };
        // Net-SNMP has both rows only on the BSDs, where its figure for the cache omits that of ZFS.
        let is_bsd = named("physical memory").is_some() && named("real memory").is_some();
        let lacks_value = CACHE.into_iter().filter_map(named).any(|row| row.number(1).is_none());
        let has_ucd_value = self.ucd.rows().any(|row| row.number(3).is_some());
        named(AVAILABLE).is_none() && (is_bsd || lacks_value && !has_ucd_value)
    }

    /// Returns the memory usage from the most exact values that the device has.
    fn memory<'a>(&'a self, storage: &[Storage<'a>]) -> Option<(f64, Row<'a>)> {
        let named = |names: &[&str]| {
            storage.iter().find(|one| names.iter().any(|name| one.name.eq_ignore_ascii_case(name)))
        };
        let is_main = |one: &&Storage<'_>| {
            let name = one.name.to_lowercase();
            one.kind == RAM && !name.contains("cache") && !name.contains("buffer")
        };
        let ram = storage.iter().find(is_main);
        let available = ram.zip(named(&[AVAILABLE])).and_then(|(ram, available)| {
            let size = ram.bytes(ram.size);
            Some((percent(size - available.bytes(available.size - available.used), size)?, ram.row))
        });
        let [buffers, cache] =
            [BUFFERS, CACHE].map(|names| named(&names).map(|one| one.bytes(one.used)));
        let without = |reclaimable: f64| {
            let ram = ram?;
            Some((percent(ram.bytes(ram.used) - reclaimable, ram.bytes(ram.size))?, ram.row))
        };
        available
            .or_else(|| without(cache.filter(|cache| *cache > 0.0)? + buffers.unwrap_or(0.0)))
            .or_else(|| self.ucd.rows().find_map(|row| Some((ucd_usage(row)?, row))))
            .or_else(|| without(0.0))
    }
}

fn ucd_usage(row: Row<'_>) -> Option<f64> {
    let (total, free) = (row.number(0)?, row.number(1)?);
    let reclaimable = row.number(2).unwrap_or(0.0) + row.number(3).unwrap_or(0.0);
    // Some builds of Net-SNMP include the cache in `memAvailReal` already.
    let available = [row.number(4).filter(|kib| *kib > 0.0), Some(free + reclaimable), Some(free)];
    available.into_iter().flatten().find_map(|available| percent(total - available, total))
}

impl<'a> Storage<'a> {
    /// Returns `None` for a drive without a medium.
    fn of(row: Row<'a>) -> Option<Self> {
        // Agents let these signed 32-bit amounts overflow on large volumes.
        let amount = |at| row.number(at).map(|n| if n < 0.0 { n + 2_f64.powi(32) } else { n });
        let (used, size) = (amount(1)?, amount(2).filter(|size| *size > 0.0)?);
        let name = row.text(0).unwrap_or_else(|| dotted(row.index));
        Some(Self {
            row,
            used,
            size,
            unit: row.number(3),
            kind: row.text(4).unwrap_or_default(),
            name,
        })
    }

    fn bytes(&self, amount: f64) -> f64 {
        amount * self.unit.filter(|unit| *unit > 0.0).unwrap_or(1.0)
    }

    fn push_series(&self, findings: &mut Findings) {
        let index = dotted(self.row.index);
        let labels = [("hrStorageIndex", index.as_str()), ("hrStorageDescr", &self.name)];
        findings.sample(self.row, "hrStorageAllocationUnits", &labels, self.unit);
        findings.sample(self.row, "hrStorageSize", &labels, Some(self.size));
        findings.sample(self.row, "hrStorageUsed", &labels, Some(self.used));
    }

    /// Returns `None` if the amounts have overflowed, or if the agent has clamped them.
    fn percent(&self) -> Option<f64> {
        // BSD leaves the reserved tenth out of the size. A larger excess means that the size has overflowed.
        let used = if self.used <= self.size * 1.12 { self.used.min(self.size) } else { self.used };
        let is_clamped = self.row.code(2) == Some(i32::MAX as u64);
        percent(used, self.size).filter(|_| !is_clamped)
    }
}

impl Disk<'_> {
    /// Returns the usage in percent, and the row that has it.
    fn usage(&self) -> Option<(f64, Row<'_>)> {
        let own = self.percent.map(|percent| (percent, self.row));
        let Some(ucd) = self.ucd else { return own };
        // Amounts that have wrapped can look plausible. `dskTotalHigh` counts 2^32 KiB, so it reveals 2^32 units.
        let has_wrapped = ucd
            .number(DISK_TOTAL_HIGH)
            .zip(self.row.number(3))
            .is_some_and(|(high, unit)| high * 1_024.0 >= unit);
        own.filter(|_| !has_wrapped)
            .or_else(|| Some((percent(ucd.number(DISK_PERCENT)?, 100.0)?, ucd)))
    }

    fn evaluate(&self, findings: &mut Findings) {
        // Windows appends the label and serial number to the drive.
        let subject = format!("disk {}", self.name.split(" Label:").next().unwrap_or_default());
        let is_temporary = TEMPORARY_MOUNTS.iter().any(|pattern| matches(pattern, &self.name));
        let is_expected = !(self.may_be_full || self.is_flash || is_temporary);
        findings.listed.push(Listed { is_expected, ..Listed::named(subject.clone()) });
        if self.may_be_full {
            return;
        }
        let Some((percent, row)) = self.usage() else {
            findings.add_not_monitored(&subject, "its size or usage has overflowed or is missing");
            findings.unknown.insert(subject);
            return;
        };
        findings.highest(row, DISK_USAGE, rounded(percent));
        // Two firmware images normally fill most of a flash memory.
        if self.is_flash {
            return;
        }
        let fault = |reason: String| {
            Fault::new(&format!("disk:{}", dotted(self.row.index)), reason).about(&subject)
        };
        let is_flagged = |ucd: Row<'_>| {
            ucd.code(DISK_ERROR) == Some(1) && ucd.code(DISK_MINIMUM) != Some(SAMPLE_MINIMUM)
        };
        if let Some((limit, status)) = exceeded(percent, FULL_DISK) {
            let full = fault(format!("{subject} is {limit} % full or more")).then(AT_ONCE, status);
            findings.faults.push(full.measuring(rounded(percent), Some(limit)));
        } else if self.ucd.is_some_and(is_flagged) {
            let reason = format!("{subject} has less free space than the device's own limit");
            findings.faults.push(fault(reason).warning(AT_ONCE).measuring(rounded(percent), None));
        }
    }
}

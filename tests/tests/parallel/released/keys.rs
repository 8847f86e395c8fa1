//! Reads the Raft store from a stopped node's disk, to prove what a fixture contains.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    ops::{ControlFlow, RangeInclusive},
    path::Path,
};

use anyhow::{Result, ensure};
use raft::{RocksDisk, Space, View};
use store::Prefix;

/// Every key prefix under which 0.3.0 writes active records. Archived records are incidents, and have no prefix.
const PREFIXES: [&str; 30] = [
    "action/head",
    "action/run/",
    "agents/enrolled/",
    "agents/identity",
    "agents/revoked/",
    "agents/token/",
    "alert/",
    "backlog-day/",
    "backup/last",
    "checkpoint/",
    "custom/Check/",
    "custom/MaintenanceWindow/",
    "custom/PodMonitor/",
    "custom/Probe/",
    "custom/PrometheusRule/",
    "custom/ServiceMonitor/",
    "dashboard/",
    "deleted-series/",
    "delivery/",
    "group/",
    "head",
    "incident/",
    "note/",
    "ping-secret/",
    "ports/",
    "pushed/",
    "receiver/",
    "rules",
    "silence/",
    "status/",
];

/// The prefixes that 0.4.0 added.
pub(super) const ADDED_IN_0_4_0: [&str; 23] = [
    "agents/host-template/",
    "approval/",
    "backup/day/",
    "backup/scheduled",
    "change/",
    "change-cursor/",
    "external-history",
    "finding/",
    "finding-day/",
    "finding-import/",
    "finding-part/",
    "object/exceptions/",
    "object/objectives/",
    "object/profiles/",
    "object/rule-groups/",
    "object/schedules/",
    "object/scrape-jobs/",
    "object/secrets/",
    "object/status-pages/",
    "override/",
    "request-day/",
    "shared-configuration",
    "user/",
];

/// The kinds of Raft's own keys in 0.4.0, except `Staged` and `Gap`, which last only during a rollout or a catch-up.
const KINDS_OF_0_4_0: [RangeInclusive<u8>; 7] =
    [0x01..=0x04, 0x10..=0x11, 0x20..=0x27, 0x30..=0x32, 0x40..=0x40, 0x4f..=0x52, 0x54..=0x60];

// A key on disk is the group, the kind and the record's key; see `raft/src/store/keys.rs`.
const META_GROUP: u64 = 0;
const ACTIVE_KIND: u8 = 0x5c;
const ARCHIVED_KIND: u8 = 0x5d;

type Records = BTreeMap<String, Vec<u8>>;

/// The encoded records of a data directory.
pub(super) struct Store {
    active: Records,
    archived: Records,
    kinds: BTreeSet<u8>,
}

impl Store {
    pub(super) fn read(data_dir: &Path) -> Result<Self> {
        // Opening rewrites files, and the node has to start on the released ones.
        let copy = tempfile::tempdir()?;
        for file in fs::read_dir(data_dir.join("raft"))? {
            let file = file?;
            fs::copy(file.path(), copy.path().join(file.file_name()))?;
        }
        let disk = RocksDisk::open(copy.path())?;
        Ok(Self {
            active: scan(&disk, ACTIVE_KIND)?,
            archived: scan(&disk, ARCHIVED_KIND)?,
            kinds: kinds(&disk)?,
        })
    }

    /// The values of the active records with a key prefix.
    pub(super) fn values(&self, prefix: &str) -> Vec<&[u8]> {
        let records = self.active.iter().filter(|(key, _)| key.starts_with(prefix));
        records.map(|(_, value)| value.as_slice()).collect()
    }

    /// Checks that every prefix of 0.3.0 and every `added` one has a record, and that there are no others.
    pub(super) fn check_prefixes(&self, added: &[&str]) -> Result<()> {
        let prefixes = [&PREFIXES, added].concat();
        for prefix in &prefixes {
            ensure!(!self.values(prefix).is_empty(), "there is no record under {prefix}");
        }
        for key in self.active.keys() {
            ensure!(prefixes.iter().any(|prefix| key.starts_with(prefix)), "{key} is not listed");
            let is_known = Prefix::ALL.iter().any(|prefix| key.starts_with(prefix.as_str()));
            ensure!(is_known, "{key} belongs to no collection of this version");
        }
        ensure!(!self.archived.is_empty(), "there is no archived record");
        Ok(())
    }
}

#[test]
fn the_fixtures_of_0_4_0_have_every_lasting_kind_of_raft_key() -> Result<()> {
    let mut missing: BTreeSet<u8> = KINDS_OF_0_4_0.into_iter().flatten().collect();
    for name in ["0.4.0-records", "0.4.0-queues"] {
        let dir = tempfile::tempdir()?;
        super::unpack(&format!("{name}/data.tar.gz"), dir.path())?;
        let store = Store::read(&dir.path().join("data"))?;
        missing.retain(|kind| !store.kinds.contains(kind));
    }
    ensure!(missing.is_empty(), "there are no keys of the kinds {missing:x?}");
    Ok(())
}

fn kinds(disk: &RocksDisk) -> Result<BTreeSet<u8>> {
    let mut kinds = BTreeSet::new();
    for space in [Space::Log, Space::State] {
        disk.scan(space, &META_GROUP.to_be_bytes(), &u64::MAX.to_be_bytes(), &mut |key, _| {
            kinds.extend(key.get(size_of::<u64>()).copied());
            ControlFlow::Continue(())
        })?;
    }
    Ok(kinds)
}

fn scan(disk: &RocksDisk, kind: u8) -> Result<Records> {
    let first_key = |kind: u8| [META_GROUP.to_be_bytes().as_slice(), &[kind]].concat();
    let from = first_key(kind);
    let mut records = Records::new();
    disk.scan(Space::State, &from, &first_key(kind + 1), &mut |key, value| {
        records.insert(String::from_utf8_lossy(&key[from.len()..]).into_owned(), value.to_vec());
        ControlFlow::Continue(())
    })?;
    Ok(records)
}

//! Exports a group's state for a backup: a snapshot plus a summary of its contents.

use std::{collections::BTreeMap, io, sync::Arc};

use model::{ShardId, WallTime};
use serde::{Deserialize, Serialize};

use super::{ConfigVersion, Consistency, events::corrupt};
use crate::{
    base::error::ReadError,
    group::machine::Replica,
    groups::Groups,
    state::{self, State},
    store::{keys::Keys, snapshot, types::read_applied},
};

/// The summary of a group's backup. The snapshot itself does not contain it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSummary {
    /// 0 for `meta`, n + 1 for shard n.
    pub group: u64,
    /// The term of the last included log entry.
    pub term: u64,
    /// The index of that entry.
    pub index: u64,
    /// The group's rules version.
    pub rules: u32,
    /// The number of resources.
    pub resources: u64,
    /// The number of events.
    pub events: u64,
    /// The time of the last applied entry, by the leader's wall clock.
    pub decided_at: WallTime,
}

/// The backup of one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupBackup {
    /// Its summary.
    pub contents: BackupSummary,
    /// A snapshot, as [`crate::BackupRestorer`] takes it.
    pub bytes: Vec<u8>,
}

impl GroupBackup {
    /// Verifies that a node could start from this backup: every record is intact and decodable, and the counts match
    /// the summary. Needs as much memory as the loaded group.
    ///
    /// # Errors
    /// A record is invalid or a count differs.
    pub fn verify(&self) -> io::Result<()> {
        let state = load(self)?;
        let found = (state.resources.len() as u64, events(&state), state.head.rules_version);
        if found == (self.contents.resources, self.contents.events, self.contents.rules) {
            return Ok(());
        }
        Err(io::Error::new(io::ErrorKind::InvalidData, "its contents do not match its summary"))
    }

    /// Returns the active records of the key-value store, by key.
    ///
    /// # Errors
    /// A record is invalid.
    pub fn records(&self) -> io::Result<BTreeMap<String, Arc<[u8]>>> {
        Ok(load(self)?.kv.records)
    }

    /// Returns the active version of the configuration, which only `meta` has.
    ///
    /// # Errors
    /// A record is invalid.
    pub fn config(&self) -> io::Result<Option<ConfigVersion>> {
        Ok(load(self)?.config.map(ConfigVersion::from))
    }
}

fn load(group_backup: &GroupBackup) -> io::Result<State> {
    let keys = Keys::new(group_backup.contents.group);
    state::load(&snapshot::to_view(keys, &group_backup.bytes, snapshot::MAX_UNPACKED_BYTES)?, keys)
}

fn events(state: &State) -> u64 {
    (state.head.outbox_head.0 + 1).saturating_sub(state.head.outbox_floor.0)
}

impl Groups {
    /// Exports a shard, or `meta` for `None`.
    pub(crate) async fn export_group(
        &self,
        shard: Option<ShardId>,
        consistency: Consistency,
    ) -> Result<GroupBackup, ReadError> {
        let group = shard.map_or_else(|| self.meta(), |shard| self.group(shard));
        if consistency == Consistency::Linearizable {
            group.barrier().await?;
        }
        let replica = Arc::clone(&group.replica);
        let group_backup = self.workers.applier.run_blocking(move || pack(&replica)).await;
        group_backup.flatten().map_err(corrupt)
    }
}

fn pack(replica: &Replica) -> io::Result<GroupBackup> {
    let (view, backup_summary) = {
        // The lock keeps memory and store consistent.
        let state = replica.write_back()?;
        let view = replica.store.disk().view();
        let last = read_applied(view.as_ref(), replica.keys)?.last;
        let head = &state.head;
        let backup_summary = BackupSummary {
            group: replica.keys.group(),
            term: last.map_or(0, |last| last.term),
            index: last.map_or(0, |last| last.index),
            rules: head.rules_version,
            resources: state.resources.len() as u64,
            events: events(&state),
            decided_at: head.wall,
        };
        (view, backup_summary)
    };
    let bytes = snapshot::build_backup(view.as_ref(), replica.keys)?.snapshot;
    Ok(GroupBackup { contents: backup_summary, bytes })
}

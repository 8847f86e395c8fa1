//! Snapshots: a group's state as one compressed stream of a version, keys and values.
//!
//! A snapshot is built from a consistent view while the group keeps running. It is installed as one batch, so a crash
//! leaves the old or the new state. Keys are stored without their group prefix.

use std::{
    io::{self, Read},
    ops::ControlFlow,
};

use serde::{Deserialize, Serialize};

use super::{
    disk::{Batch, Rows, Space, View},
    keys::{Keys, Kind},
    record::{Record, decode, encode, verify},
    types::{AppliedState, TypeConfig, read_applied},
};

const NAME: &[u8] = b"snapshot";
const ZSTD_LEVEL: i32 = 1;
/// Maximum uncompressed size of a snapshot.
pub(crate) const MAX_UNPACKED_BYTES: u64 = 8 << 30;
/// Number of log entries after a keyframe that may refer to it. It is part of the log's format.
///
/// A node has the keyframes of every entry that it applies: a snapshot carries those that are still valid, and a node
/// deletes one only with the last journal entry that may refer to it.
pub const KEYFRAME_LIFETIME: u64 = 16_384;

/// The compressed data.
pub(crate) type SnapshotBytes = Vec<u8>;
/// openraft's snapshot type with our data.
pub(crate) type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotBytes>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Content(Vec<(Vec<u8>, Vec<u8>)>);

impl Record for Content {
    const VERSION: u8 = 1;
}

#[cfg(test)]
mod tests;

/// Serialises a group's applied state. A damaged record is an error and is never sent.
pub(crate) fn build(view: &dyn View, keys: Keys) -> io::Result<Snapshot> {
    let applied = read_applied(view, keys)?.last.map_or(0, |last| last.index);
    build_with_keyframes_from(view, keys, applied.saturating_sub(KEYFRAME_LIFETIME))
}

/// Like [`build`], without keyframes: no entry of a restored cluster refers to them.
pub(crate) fn build_backup(view: &dyn View, keys: Keys) -> io::Result<Snapshot> {
    build_with_keyframes_from(view, keys, u64::MAX)
}

fn build_with_keyframes_from(view: &dyn View, keys: Keys, index: u64) -> io::Result<Snapshot> {
    let applied_state = read_applied(view, keys)?;
    let (from, to) = keys.everything();
    let mut rows = Vec::new();
    for (start, end) in [(&from, &keys.single(Kind::Keyframe)), (&keys.keyframe((index, 0)), &to)] {
        let mut outcome = Ok(());
        view.scan(Space::State, start, end, &mut |key, value| {
            rows.push((key[from.len()..].to_vec(), value.to_vec()));
            outcome = verify(key, value);
            if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        outcome?;
    }
    // The applied id is carried in openraft's snapshot metadata.
    rows.retain(|(key, _)| key.first() != Some(&(Kind::Applied as u8)));
    let packed = zstd::bulk::compress(&encode(NAME, &Content(rows)), ZSTD_LEVEL)?;
    Ok(Snapshot { snapshot: packed, ..metadata_only(&applied_state) })
}

/// Returns a snapshot with metadata only. It cannot be installed.
pub(crate) fn metadata_only(applied_state: &AppliedState) -> Snapshot {
    Snapshot { meta: applied_state.snapshot_meta(), snapshot: SnapshotBytes::new() }
}

/// The batch that replaces a group's state by a snapshot's.
pub(crate) fn install_batch(keys: Keys, packed: &SnapshotBytes) -> io::Result<Batch> {
    let (from, to) = keys.everything();
    let mut batch = Batch::default();
    // The journal outlives the installation, and needs its keyframes.
    let keyframes = keys.all(Kind::Keyframe);
    batch.delete_range(Space::State, from, keyframes.0);
    batch.delete_range(Space::State, keyframes.1, to);
    for (key, value) in unpacked(keys, packed)? {
        batch.put(Space::State, key, value);
    }
    Ok(batch)
}

/// Returns a snapshot's rows with their full keys, in order.
pub(crate) fn unpacked(keys: Keys, packed: &SnapshotBytes) -> io::Result<Vec<(Vec<u8>, Vec<u8>)>> {
    rows(keys, packed, MAX_UNPACKED_BYTES)
}

/// Returns a snapshot's rows as an in-memory store. `max` limits the uncompressed size.
pub(crate) fn to_view(keys: Keys, packed: &SnapshotBytes, max: u64) -> io::Result<Rows> {
    let rows = rows(keys, packed, max)?.into_iter();
    Ok(rows.map(|(key, value)| ((Space::State, key), value)).collect())
}

/// Decodes and verifies a snapshot's rows.
///
/// Each value's checksum covers its key, including the group, so a snapshot cannot be installed in another group.
fn rows(keys: Keys, packed: &SnapshotBytes, max: u64) -> io::Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let Content(rows) = decode(NAME, &unpack(packed, max)?)?;
    let (from, _) = keys.everything();
    let whole = rows.into_iter().map(|(rest, value)| {
        let key = [from.as_slice(), &rest].concat();
        verify(&key, &value)?;
        Ok((key, value))
    });
    whole.collect()
}

fn unpack(packed: &[u8], max: u64) -> io::Result<Vec<u8>> {
    let mut unpacked = Vec::new();
    zstd::stream::read::Decoder::new(packed)?
        .take(max.saturating_add(1))
        .read_to_end(&mut unpacked)?;
    if unpacked.len() as u64 > max {
        let detail = format!(
            "the uncompressed snapshot exceeds this node's limit of {} MiB: raise node.memory_limit",
            max >> 20
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, detail));
    }
    Ok(unpacked)
}

//! Chooses the changes to delete: those past the retention, and the oldest ones of a full quota.
//!
//! Invariant: only the quota that uses the most loses changes early.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

use model::{Millis, WallTime};
use store::Record;

use crate::{Change, change::Header};

/// A year and a month, so that a month can be compared with that of the year before.
pub const RETENTION: Millis = Millis::from_secs(400 * 86_400);
/// Every node holds the changes in memory. A quota has room for 400 days with 80 changes of 250 bytes each.
pub(crate) const BOUNDS: Bounds = Bounds { quota_bytes: 8 << 20, total_bytes: 64 << 20 };
/// The memory for a record's key and its entry in the map.
const RECORD_OVERHEAD: usize = 100;

#[derive(Clone, Copy)]
pub(crate) struct Bounds {
    pub(crate) quota_bytes: usize,
    pub(crate) total_bytes: usize,
}

#[derive(Default)]
pub(crate) struct Deletions {
    pub(crate) expired: Vec<Record<Change>>,
    pub(crate) evicted: Vec<Record<Change>>,
}

pub(crate) fn plan(mut records: Vec<Record<Change>>, now: WallTime, bounds: Bounds) -> Deletions {
    let mut deletions = Deletions::default();
    let mut quotas = BTreeMap::<u64, Vec<Record<Change>>>::new();
    records.sort_by_cached_key(|record| Reverse(Header::of(record).map(|header| header.at)));
    for record in records {
        let Some(header) = Header::of(&record) else { continue };
        if now.since(header.at) > RETENTION {
            deletions.expired.push(record);
        } else {
            quotas.entry(header.quota).or_default().push(record);
        }
    }
    let mut usage: BinaryHeap<(usize, u64)> =
        quotas.iter().map(|(quota, own)| (own.iter().map(size).sum(), *quota)).collect();
    let mut total: usize = usage.iter().map(|(bytes, _)| bytes).sum();
    while let Some((bytes, quota)) = usage.pop()
        && (bytes > bounds.quota_bytes || total > bounds.total_bytes)
        && let Some(oldest) = quotas.get_mut(&quota).and_then(Vec::pop)
    {
        total -= size(&oldest);
        usage.push((bytes - size(&oldest), quota));
        deletions.evicted.push(oldest);
    }
    deletions
}

pub(crate) fn size(record: &Record<Change>) -> usize {
    record.bytes().len() + RECORD_OVERHEAD
}

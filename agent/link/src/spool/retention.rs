//! Frees space in a full spool by compacting old segments: first their series are dropped, then the results that repeat
//! the previous outcome, and last the changes.
//!
//! Invariant: the order of the remaining records is unchanged, and each level may use a third of the space, so that old
//! changes never displace all recent samples.

use std::{collections::HashMap, mem};

use model::{Outcome, ResourceId, Severity};

use super::{
    Spool, Spooled,
    block::{self, Blocks},
    segment::Segment,
};

/// The allocation unit of common file systems. Counting in it also bounds the number of files.
const PAGE_BYTES: u64 = 4096;

/// The records that a segment still has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    All = 0,
    Results = 1,
    /// The first result of each resource, and those whose severity differs from the previous one.
    Changes = 2,
}

impl Level {
    pub(super) const ALL: [Self; 3] = [Self::All, Self::Results, Self::Changes];

    fn next(self) -> Option<Self> {
        Self::ALL.get(self as usize + 1).copied()
    }
}

impl<R: Spooled> Spool<R> {
    /// Compacts segments until the sum of their `size` is within `limit`.
    pub(super) fn shrink(&mut self, limit: u64, size: fn(&Segment) -> u64) {
        while let Some(index) = self.select_for_compaction(limit, size) {
            self.compact(index);
        }
    }

    fn select_for_compaction(&self, limit: u64, size: fn(&Segment) -> u64) -> Option<usize> {
        let mut used = [0; Level::ALL.len()];
        for segment in &self.segments {
            used[segment.id().1 as usize] += size(segment).next_multiple_of(PAGE_BYTES);
        }
        if used.iter().sum::<u64>() <= limit {
            return None;
        }
        let level = Level::ALL.into_iter().rfind(|level| used[*level as usize] > limit / 3)?;
        self.segments.iter().position(|segment| segment.id().1 == level && size(segment) > 0)
    }

    /// Replaces a segment by one of the next level, or removes it.
    fn compact(&mut self, index: usize) {
        let (number, level) = self.segments[index].id();
        // An unreadable segment counts as damaged.
        let bytes = self.segments[index].read(&self.directory).unwrap_or_else(|_| vec![0]);
        let (kept, dropped) = filter::<R>(&bytes, level.next());
        self.dropped += dropped;
        let Some(level) = level.next().filter(|_| !kept.is_empty()) else {
            return self.remove(index);
        };
        let mut copy = Segment::new(number, level);
        block::encode(&kept).0.iter().for_each(|block| copy.push(block));
        if let Err(error) = copy.write(&self.directory) {
            self.record_write(Err(error));
        }
        mem::replace(&mut self.segments[index], copy).delete(&self.directory);
    }
}

/// Returns the records that a level retains, and the number of the others.
fn filter<R: Spooled>(bytes: &[u8], level: Option<Level>) -> (Vec<R>, u64) {
    let mut severities: HashMap<ResourceId, Option<Severity>> = HashMap::new();
    let mut is_retained = |record: &R| match (record.as_result(), level) {
        (Some(result), Some(Level::Changes)) => {
            let severity = match result.outcome {
                Outcome::Passed { .. } => None,
                Outcome::Failed { severity, .. } => Some(severity),
            };
            severities.insert(result.resource.clone(), severity) != Some(severity)
        }
        (Some(_), Some(_)) => true,
        _ => false,
    };
    let (mut blocks, mut total) = (Blocks::<R>::new(bytes), 0);
    let records = blocks.by_ref().flatten().inspect(|_| total += 1);
    let kept: Vec<_> = records.filter(|record| is_retained(record)).collect();
    let dropped = total - kept.len() as u64 + blocks.damaged;
    (kept, dropped)
}

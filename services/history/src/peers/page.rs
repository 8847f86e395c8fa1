//! The encoding of a page of the journal between nodes.
//!
//! Invariant: it starts with the encoding of version 0.2.0. That has no length for each entry, so the late metrics of
//! all entries follow the page, where an older node ignores them.

use std::sync::Arc;

use model::WallTime;
use raft::{JournalEntry, JournalPage, ResourceSample, ResourceUpdate};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

type Entry = (u64, WallTime, Vec<Arc<[u8]>>, Vec<ResourceUpdate>);
type Late = Vec<(WallTime, ResourceSample)>;

pub(super) fn serialize<S: Serializer>(page: &JournalPage, to: S) -> Result<S::Ok, S::Error> {
    let (entries, late): (Vec<_>, Vec<_>) = (page.entries.iter())
        .map(|(index, entry)| ((index, entry.at, &entry.batches, &entry.readings), &entry.late))
        .unzip();
    (entries, page.upto, page.bytes, page.is_damaged, late).serialize(to)
}

pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<JournalPage, D::Error> {
    let (entries, upto, bytes, is_damaged, late) =
        <(Vec<Entry>, u64, usize, bool, Vec<Late>)>::deserialize(from)?;
    let mut late = late.into_iter();
    let entries = entries.into_iter().map(|(index, at, batches, readings)| {
        let late = late.next().unwrap_or_default();
        // A page is only forwarded, and the owners are not.
        (index, JournalEntry { at, batches, readings, late, owners: Vec::new() })
    });
    Ok(JournalPage { entries: entries.collect(), upto, bytes, is_damaged })
}

#[cfg(test)]
mod tests {
    use model::{HealthStatus, Metrics, schema_evolution};

    use super::*;
    use crate::{peers::JournalRange, resources::tests::shot};

    /// Two entries with one batch each, up to index 9, as version 0.2.0 sends them.
    const RELEASED: [u8; 17] = [0, 2, 7, 2, 1, 1, 70, 0, 8, 2, 1, 1, 80, 0, 9, 0, 0];

    #[test]
    fn pages_are_compatible_with_version_0_2_and_carry_late_metrics() {
        let Ok(JournalRange::Page(mut page)) = schema_evolution::read(&RELEASED) else { panic!() };
        let batches: Vec<_> = page.entries.iter().map(|(_, entry)| entry.batches[0][0]).collect();
        assert_eq!((batches, page.upto), (vec![70, 80], 9));

        let sample = shot(HealthStatus::Unknown, Metrics::default().with("load", 2.0));
        page.entries[1].1.late.push((WallTime(5), sample));
        let sent = postcard::to_vec(&JournalRange::Page(page.clone())).unwrap();
        assert!(sent.starts_with(&RELEASED));
        let Ok(JournalRange::Page(received)) = schema_evolution::read(&sent) else { panic!() };
        assert_eq!(received.entries, page.entries);
    }
}

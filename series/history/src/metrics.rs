//! What the history counts.

use std::{
    fmt,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{counter::ConstCounter, gauge::ConstGauge},
};

use crate::History;

#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(crate) taken: AtomicU64,
    pub(crate) refused: AtomicU64,
    pub(crate) left_out: AtomicU64,
    pub(crate) sent: AtomicU64,
    pub(crate) unwanted: AtomicU64,
    pub(crate) failed_sends: AtomicU64,
    pub(crate) dropped_bytes: AtomicU64,
    pub(crate) queue_bytes: AtomicU64,
    /// What was read of the journal since the last seal.
    pub(crate) journal_bytes: AtomicU64,
    /// The same of `meta`, since its log was shortened.
    pub(crate) log_bytes: AtomicU64,
    /// Whether parts were deleted since series were last forgotten.
    pub(crate) has_expired: AtomicBool,
}

impl fmt::Debug for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("History")
    }
}

impl Collector for History {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (counts, store) = (&self.0.counts, self.0.store());
        let usage = store.as_ref().map(|store| store.usage()).unwrap_or_default();
        let is_whole =
            store.is_ok_and(|store| store.damaged().is_empty()) && self.0.lacks_since().is_none();
        for (name, help, count) in [
            ("samples_taken", "Samples that came in at this node and were stored", &counts.taken),
            ("samples_refused", "Samples that this node has refused", &counts.refused),
            (
                "samples_left_out",
                "Samples of new series that history.memory had no room for",
                &counts.left_out,
            ),
            ("samples_sent", "Samples that receivers of remote write have taken", &counts.sent),
            (
                "samples_unwanted",
                "Samples that receivers of remote write have refused for good",
                &counts.unwanted,
            ),
            (
                "failed_sends",
                "Requests of remote write that had to be repeated",
                &counts.failed_sends,
            ),
            (
                "dropped_bytes",
                "History and queue that were deleted for lack of room",
                &counts.dropped_bytes,
            ),
        ] {
            let (name, counter) =
                (format!("bellwether_history_{name}"), ConstCounter::new(count.load(Relaxed)));
            counter.encode(encoder.encode_descriptor(
                &name,
                help,
                None,
                counter.metric_type(),
            )?)?;
        }
        for (name, help, value) in [
            ("series", "Series that have any sample", usage.series as u64),
            ("disk_bytes", "The files of the history", usage.disk_bytes),
            (
                "memory_bytes",
                "Series and unsealed samples in memory",
                (usage.series_bytes + usage.head_bytes) as u64,
            ),
            (
                "queue_bytes",
                "About what is kept on disk for remote write alone",
                counts.queue_bytes.load(Relaxed),
            ),
            (
                "whole",
                "Whether the history is open, and no sample is known to be missing or damaged",
                is_whole.into(),
            ),
        ] {
            let (name, gauge) =
                (format!("bellwether_history_{name}"), ConstGauge::new(value.cast_signed()));
            gauge.encode(encoder.encode_descriptor(&name, help, None, gauge.metric_type())?)?;
        }
        Ok(())
    }
}

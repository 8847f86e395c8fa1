//! Metrics of the history service.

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
    pub(crate) accepted: AtomicU64,
    pub(crate) rejected: AtomicU64,
    pub(crate) dropped_samples: AtomicU64,
    pub(crate) evicted_series: AtomicU64,
    pub(crate) sent: AtomicU64,
    pub(crate) rejected_by_receiver: AtomicU64,
    pub(crate) failed_sends: AtomicU64,
    pub(crate) dropped_bytes: AtomicU64,
    pub(crate) queue_bytes: AtomicU64,
    /// Journal bytes ingested since the last flush.
    pub(crate) journal_bytes: AtomicU64,
    /// Journal bytes of `meta` ingested since its log was last purged.
    pub(crate) log_bytes: AtomicU64,
    /// True if blocks were deleted since empty series were last removed.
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
        let is_complete = store.is_ok_and(|store| store.corrupt_days().is_empty())
            && self.0.missing_since().is_none();
        for (name, help, count) in [
            ("samples_taken", "Samples received by this node and stored", &counts.accepted),
            ("samples_refused", "Samples rejected by this node", &counts.rejected),
            (
                "samples_left_out",
                "Samples of new series dropped because history.memory was exhausted",
                &counts.dropped_samples,
            ),
            (
                "evicted_series",
                "Inactive series deleted to free memory for new ones",
                &counts.evicted_series,
            ),
            ("samples_sent", "Samples accepted by remote write receivers", &counts.sent),
            (
                "samples_unwanted",
                "Samples permanently rejected by remote write receivers",
                &counts.rejected_by_receiver,
            ),
            (
                "failed_sends",
                "Remote write requests that failed and were retried",
                &counts.failed_sends,
            ),
            (
                "dropped_bytes",
                "Bytes of stored or queued samples deleted to free disk space",
                &counts.dropped_bytes,
            ),
        ]
        .into_iter()
        .chain(self.0.cache.counters())
        {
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
            ("series", "Series with at least one sample", usage.series as u64),
            ("cache_bytes", "Memory used by cached query results", self.0.cache.bytes() as u64),
            ("disk_bytes", "Size of the history's files", usage.disk_bytes),
            (
                "memory_bytes",
                "Memory used by series and unflushed samples",
                (usage.series_bytes + usage.head_bytes) as u64,
            ),
            (
                "queue_bytes",
                "Estimated size of the remote write queue on disk",
                counts.queue_bytes.load(Relaxed),
            ),
            (
                "whole",
                "1 if the history is open and no sample is known to be missing or damaged",
                is_complete.into(),
            ),
        ] {
            let (name, gauge) =
                (format!("bellwether_history_{name}"), ConstGauge::new(value.cast_signed()));
            gauge.encode(encoder.encode_descriptor(&name, help, None, gauge.metric_type())?)?;
        }
        self.0.encode_external(&mut encoder)
    }
}

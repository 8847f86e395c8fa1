//! Encodes samples for one receiver.
//!
//! Invariant: samples that a receiver is likely to reject do not share a message with current ones.

use series::{Datum, Entry, Labels, LabelsRef};
use wire::remote_write::Message;

use crate::settings::RemoteWriteTarget;

/// A message is sent once it reaches this many samples or bytes.
const MESSAGE_SAMPLES: usize = 5_000;
const MESSAGE_BYTES: usize = 4 << 20;
/// Prometheus's storage, also in Thanos and Mimir, rejects samples that are this much older than its newest.
const OLD_AGE_MS: i64 = 3_600_000;
pub(super) const CUSTOM_BUCKETS: &str =
    "remote write 1.0 cannot carry histograms with custom buckets: send classic histograms";

/// The next messages, in the order in which they are sent.
#[derive(Default)]
pub(crate) struct Messages {
    /// Only for the external store.
    pub(crate) old: Vec<Message>,
    pub(crate) current: Vec<Message>,
    /// Many receivers reject the backlog of agents as out of order.
    pub(super) backlog: Vec<Message>,
    /// Number of histograms that were left out because of [`CUSTOM_BUCKETS`].
    pub(super) unsupported: u64,
}

impl Messages {
    pub(super) fn is_full(&self) -> bool {
        [&self.old, &self.current, &self.backlog].into_iter().any(|messages| {
            messages.len() > 1 || messages.iter().any(|one| one.entries() >= MESSAGE_SAMPLES)
        })
    }

    pub(crate) fn push(
        &mut self,
        receiver: &RemoteWriteTarget,
        entry: &Entry<'_>,
        is_backlog: bool,
        now: i64,
    ) {
        let mut changed = receiver.with_external_labels(entry.labels);
        if !receiver.relabel.is_empty() {
            changed = receiver.relabel.labels(changed.as_ref().map_or(entry.labels, Labels::view));
            if changed.is_none() {
                return;
            }
        }
        if receiver.why_not_sent(&entry.datum).is_some() {
            self.unsupported += u64::from(receiver.sends_histograms);
            return;
        }
        let messages = if is_backlog {
            &mut self.backlog
        } else if receiver.is_external && entry.time < now - OLD_AGE_MS {
            &mut self.old
        } else {
            &mut self.current
        };
        // The last entry of the journal may exceed `MESSAGE_SAMPLES` without causing another request.
        let is_full =
            |one: &Message| one.size() >= MESSAGE_BYTES || one.entries() >= 2 * MESSAGE_SAMPLES;
        if messages.last().is_none_or(is_full) {
            messages.push(Message::default());
        }
        let labels = changed.as_ref().map_or(entry.labels, Labels::view);
        let last = messages.len() - 1;
        messages[last].push(labels, entry.time, &entry.datum);
    }
}

impl RemoteWriteTarget {
    pub(crate) fn why_not_sent(&self, datum: &Datum) -> Option<&'static str> {
        match datum {
            Datum::Histogram(_) if !self.sends_histograms => {
                Some("native histograms are not stored, because `send_native_histograms` is false")
            }
            Datum::Histogram(histogram) if histogram.is_custom() => Some(CUSTOM_BUCKETS),
            _ => None,
        }
    }

    /// Returns the label that the external store overwrites by default. Only Thanos has this path.
    pub(crate) fn reserved_label(&self) -> Option<&'static str> {
        (self.is_external && self.endpoint.url.path().ends_with("/api/v1/receive"))
            .then_some("tenant_id")
    }

    /// Returns `None` if there is nothing to change.
    pub(crate) fn with_external_labels(&self, own: LabelsRef<'_>) -> Option<Labels> {
        let added = &self.external_labels;
        let reserved = self.reserved_label();
        let is_reserved = |reserved| own.iter().any(|(name, _)| name.ends_with(reserved));
        if added.iter().next().is_none() && !reserved.is_some_and(is_reserved) {
            return None;
        }
        if !self.is_external {
            return Some(Labels::of(added.iter().chain(own.iter())));
        }
        // Queries match these labels, so a series with another value would be invisible, or appear in another cluster.
        let store =
            promql::StoreLabels { external: added.clone(), added: Labels::default(), reserved };
        let renamed = own.iter().map(|(name, value)| (store.stored_name(name), value));
        let renamed: Vec<_> = renamed.collect();
        Some(Labels::of(renamed.iter().map(|(name, value)| (&**name, *value)).chain(added.iter())))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use series::{CUSTOM_SCHEMA, Histogram, NAME};

    use super::*;
    use crate::settings::testing;

    #[test]
    fn a_series_cannot_override_the_labels_of_the_external_store() {
        let url = json!({"url": "http://store/"});
        let external = json!({"write": url, "read": url, "labels": {"site": "eu"}});
        let (settings, _) = testing::section(&json!({"external": external}));
        let own = Labels::of([("site", "us"), ("exported_site", "x")]);
        let sent = settings.external_receiver().unwrap().with_external_labels(own.view()).unwrap();
        assert_eq!(
            sent,
            Labels::of([("site", "eu"), ("exported_site", "us"), ("exported_exported_site", "x")])
        );
    }

    #[test]
    fn histograms_are_left_out_on_request_and_custom_buckets_are_counted() {
        for is_enabled in [true, false] {
            let receiver = testing::receiver(
                &json!({"url": "http://a/", "send_native_histograms": is_enabled}),
            );
            let labels = Labels::of([(NAME, "wait")]);
            let mut messages = Messages::default();
            for schema in [0, CUSTOM_SCHEMA] {
                let datum =
                    Datum::Histogram(Box::new(Histogram { schema, ..Histogram::default() }));
                messages.push(
                    &receiver,
                    &Entry { labels: labels.view(), time: 0, datum },
                    false,
                    0,
                );
            }
            let sent: usize = messages.current.iter().map(Message::entries).sum();
            assert_eq!(sent, usize::from(is_enabled));
            assert_eq!(messages.unsupported, u64::from(is_enabled));
        }
    }
}

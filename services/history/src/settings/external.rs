//! The section `history.external`.

use model::{
    Millis,
    kind::{Key, Table, ValueType},
};
use series::Labels;

use super::{
    LABELS, MAX_SIZE, MINUTE, RemoteWriteTarget, SEND_HISTOGRAMS, SettingsContext, access,
    definition, labels,
};
use crate::{Endpoint, scrape::relabel::Relabel};

/// Identifies the store's position in the journal.
const RECEIVER: &str = "history.external";

pub(super) const KEYS: &[Key] = &[
    Key::new(
        "write",
        ValueType::Object(WRITE),
        "The remote write endpoint. Remove it to store new samples locally again, and still read the earlier ones.",
    ),
    Key::new("read", ValueType::Object(access::ENDPOINT), "The Prometheus query API.").required(),
    Key::new(
        "labels",
        LABELS,
        "Labels that identify this cluster in a shared store. They are added to writes, and matched in queries.",
    ),
    Key::new(
        "queue",
        ValueType::Size(1 << 20, MAX_SIZE),
        "Maximum disk space on each node for scraped samples that the store does not have yet.",
    )
    .defaults_to("2GiB"),
    Key::new(
        "max_delay",
        ValueType::Duration(Millis::from_secs(5), MINUTE.times(60)),
        "The store counts as failing if it takes longer than this to return new samples.",
    )
    .defaults_to("1m"),
];

const WRITE: &[Key] = access::with_http_keys![
    access::URL,
    // Two nodes can time out within the default `max_delay`.
    Key::new(
        "remote_timeout",
        ValueType::Duration(Millis(1), MINUTE.times(10)),
        "Timeout of a request."
    )
    .defaults_to("15s"),
    SEND_HISTOGRAMS,
];

/// The store that holds scraped and pushed samples.
#[derive(Debug, Clone)]
pub struct External {
    /// Its query API.
    pub read: Endpoint,
    /// The labels of all series that this cluster writes to it.
    pub labels: Labels,
    /// The time within which it must return a new sample.
    pub max_delay: Millis,
    pub(crate) write: Option<RemoteWriteTarget>,
    pub(crate) queue: u64,
}

pub(super) fn decode(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<External> {
    let labels = table.parse("labels", labels).unwrap_or_default();
    for (name, _) in labels.iter().filter(|(name, _)| !is_plain_name(name)) {
        let rule = "must start with a letter, and have only letters, digits and underscores";
        table.problem("labels", format!("the label name {name:?} {rule}"));
    }
    if table.raw("write").is_none() {
        let effect = "without `write`, new samples are stored locally, and only those that this cluster wrote \
            earlier are read from the store";
        table.warn("read", effect);
    }
    let write = table.table("write").and_then(|write| {
        Some(RemoteWriteTarget {
            name: RECEIVER.to_owned(),
            external_labels: labels.clone(),
            timeout: write.value("remote_timeout"),
            max_age: None,
            definition: definition(table, KEYS),
            endpoint: access::endpoint(&write, context)?,
            relabel: Relabel::default(),
            sends_histograms: write.value(SEND_HISTOGRAMS.name),
            is_external: true,
        })
    });
    Some(External {
        read: access::endpoint(&table.table("read")?, context)?,
        labels,
        max_delay: table.value("max_delay"),
        write,
        queue: table.value("queue"),
    })
}

/// True for a name that every store accepts, and that needs no quotes in a query.
fn is_plain_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.chars().all(|one| one.is_ascii_alphanumeric() || one == '_')
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::settings::testing::section;

    #[test]
    fn settings_that_would_read_other_samples_than_they_write_are_rejected() {
        let url = json!({"url": "http://store/"});
        let valid = json!({"write": url, "read": url});
        let reserved = json!([{"name": "history.external", "url": "http://other/"}]);
        assert!(section(&json!({"external": valid})).1.is_empty());
        for (history, expected) in [
            (json!({"external": {"write": url}}), "read"),
            (json!({"external": valid, "read_url": url}), "remove `read_url`"),
            (json!({"external": valid, "remote_write": reserved}), "two entries"),
            (json!({"external": {"write": url, "read": url, "labels": {"a-b": "c"}}}), "\"a-b\""),
        ] {
            let (_, problems) = section(&history);
            assert!(problems.concat().contains(expected), "{history}: {problems:?}");
        }
    }
}

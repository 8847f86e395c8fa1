//! A pushed group, its record, and its limits.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use series::{Batch, Datum, Labels, NAME, STALE};
use store::{Collection, Limits, Prefix, Record};
use wire::push::{Families, MAX_BODY_BYTES};
use xxhash_rust::xxh3::xxh3_128;

use super::PushMethod;
use crate::{Unavailable, leader::unreadable};

pub(super) static GROUPS: Collection<StoredGroup> =
    Collection::postcard(Prefix::PushedGroup, LIMITS);
/// A record must fit into a log entry.
pub(super) const LIMITS: Limits =
    Limits { records: 10_000, record_bytes: 512 << 10, total_bytes: 32 << 20 };
const PUSH_TIME: &str = "push_time_seconds";
const FAILURE_TIME: &str = "push_failure_time_seconds";

#[derive(Clone)]
pub(super) struct Group {
    pub(super) key: Labels,
    pub(super) families: Families,
}

/// The stored form of a group.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredGroup {
    key: Vec<(String, String)>,
    /// The name of each family, and its number of entries in `batch`.
    families: Vec<(String, usize)>,
    batch: Vec<u8>,
}

impl StoredGroup {
    pub(super) fn group(&self) -> Result<Group, Unavailable> {
        let batch = Batch::unpack(&self.batch).map_err(unreadable)?;
        let mut entries = batch.entries();
        let mut group =
            Group::empty(Labels::of(self.key.iter().map(|(name, value)| (&**name, &**value))));
        for (name, count) in &self.families {
            let family = group.families.entry(name.clone()).or_default();
            entries
                .by_ref()
                .take(*count)
                .for_each(|entry| family.push(entry.labels, 0, &entry.datum));
        }
        Ok(group)
    }
}

impl Group {
    pub(super) fn empty(key: Labels) -> Self {
        Self { key, families: Families::new() }
    }

    pub(super) fn record_name(&self) -> String {
        let pairs = postcard::to_vec(&self.key.iter().collect::<Vec<_>>());
        format!("{:032x}", xxh3_128(&pairs.expect("labels are plain data")))
    }

    pub(super) fn stored(&self) -> StoredGroup {
        let mut batch = Batch::default();
        self.write(&mut batch, 0);
        let families =
            self.families.iter().map(|(name, all)| (name.clone(), all.entries().count()));
        StoredGroup {
            key: self.key.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            families: families.collect(),
            batch: batch.pack(),
        }
    }

    /// Adds all samples and metadata to a batch.
    pub(super) fn write(&self, batch: &mut Batch, time: i64) {
        let entries = self.families.values().flat_map(Batch::entries);
        entries.for_each(|entry| batch.push(entry.labels, time, &entry.datum));
    }

    pub(super) fn series(&self) -> impl Iterator<Item = Labels> {
        let entries = self.families.values().flat_map(Batch::entries);
        let samples = entries.filter(|entry| !matches!(entry.datum, Datum::Metadata(_)));
        samples.map(|entry| entry.labels.to_labels())
    }

    /// Returns the group after this push, or `None` if there is none then. Without a method, the push has failed.
    pub(super) fn applied_to(
        mut self,
        old: Option<&Self>,
        method: Option<PushMethod>,
        time: i64,
    ) -> Option<Self> {
        let Some(method) = method else {
            let mut group = old?.clone();
            group.set_time(FAILURE_TIME, time);
            return Some(group);
        };
        if method == PushMethod::Delete {
            return None;
        }
        self.set_time(PUSH_TIME, time);
        self.set_time(FAILURE_TIME, 0);
        for (name, family) in old.iter().flat_map(|old| &old.families) {
            if name == FAILURE_TIME
                || method == PushMethod::Merge && !self.families.contains_key(name)
            {
                self.families.insert(name.clone(), family.clone());
            }
        }
        Some(self)
    }

    fn set_time(&mut self, name: &str, time: i64) {
        let mut family = Batch::default();
        family.push_float(&self.key.with(NAME, name), 0, time as f64 / 1_000.0);
        self.families.insert(name.to_owned(), family);
    }

    /// Returns the time of the last push in milliseconds, whether it succeeded or failed.
    pub(super) fn pushed_at(&self) -> i64 {
        let times =
            [PUSH_TIME, FAILURE_TIME].into_iter().filter_map(|name| self.families.get(name));
        let millis = times.flat_map(Batch::entries).filter_map(|entry| match entry.datum {
            Datum::Float(seconds) => Some((seconds * 1_000.0) as i64),
            _ => None,
        });
        millis.max().unwrap_or_default()
    }

    /// Returns the reason why this group, encoded as `record`, is invalid beside those that may share its series.
    pub(super) fn objection(
        &self,
        record: &Record<StoredGroup>,
        overlapping: &[Record<StoredGroup>],
    ) -> Result<Option<String>, Unavailable> {
        let size: usize = self.families.values().map(Batch::size).sum();
        if record.bytes().len() > LIMITS.record_bytes || size > MAX_BODY_BYTES {
            return Ok(Some("the group exceeds 4 MiB, or 512 KiB compressed: split it".to_owned()));
        }
        let mut own = HashSet::new();
        if let Some(twice) = self.series().find(|series| !own.insert(series.clone())) {
            return Ok(Some(format!("{twice} belongs to two metrics")));
        }
        for other in overlapping.iter().filter(|other| other.name() != record.name()) {
            let other = other.decode().map_err(unreadable)?.group()?;
            if let Some(series) = other.series().find(|series| own.contains(series)) {
                return Ok(Some(format!("{series} belongs to the group {}", other.key)));
            }
        }
        Ok(None)
    }
}

/// Returns the samples of the new group, and staleness markers for the series that only the old one has.
pub(super) fn transition(old: Option<&Group>, new: Option<&Group>, time: i64) -> Batch {
    let (mut batch, mut current) = (Batch::default(), HashSet::new());
    if let Some(new) = new {
        new.write(&mut batch, time);
        current.extend(new.series());
    }
    let gone = old.into_iter().flat_map(Group::series).filter(|series| !current.contains(series));
    gone.for_each(|series| batch.push_float(&series, time, STALE));
    batch
}

#[cfg(test)]
mod tests {
    use wire::exposition::Format;

    use super::*;

    fn pushed(path: &str, text: &str) -> Group {
        let key = wire::push::grouping_key(&format!("/metrics/job/{path}")).unwrap();
        let families = wire::push::decode(text.as_bytes(), Format::Text, &key).unwrap();
        Group { key, families }.stored().group().unwrap()
    }

    fn samples(old: Option<&Group>, new: Option<&Group>) -> String {
        let batch = transition(old, new, 1);
        let all = batch.entries().filter_map(|entry| match entry.datum {
            Datum::Float(value) => Some(format!("{}={value}", entry.labels.get(NAME))),
            _ => None,
        });
        all.collect::<Vec<_>>().join(" ").replace("_time_seconds", "")
    }

    #[test]
    fn post_replaces_metrics_by_name_and_put_replaces_all() {
        let first = pushed("a", "# TYPE h summary\nh_sum 1\nh_count 2\nk 3");
        let first = first.applied_to(None, Some(PushMethod::Merge), 1_000);
        let old = pushed("a", "").applied_to(first.as_ref(), None, 2_000);
        for (method, expected) in [
            (PushMethod::Merge, "h_sum=5 k=3 push_failure=2 push=3 h_count=NaN"),
            (PushMethod::Replace, "h_sum=5 push_failure=2 push=3 h_count=NaN k=NaN"),
            (PushMethod::Delete, "h_sum=NaN h_count=NaN k=NaN push_failure=NaN push=NaN"),
        ] {
            let new = pushed("a", "# TYPE h summary\nh_sum 5");
            let new = new.applied_to(old.as_ref(), Some(method), 3_000);
            assert_eq!(samples(old.as_ref(), new.as_ref()), expected);
        }
        assert!(pushed("a", "").applied_to(None, None, 1).is_none());
    }

    #[test]
    fn a_series_has_one_group() {
        let others = [GROUPS.encode("other", &pushed("a/host/db", "k 1").stored())];
        let objection = |text: &str| {
            let group = pushed("a", text);
            group.objection(&GROUPS.encode("new", &group.stored()), &others).unwrap()
        };
        assert_eq!(objection("k{host=\"web\"} 2"), None);
        assert!(objection("k{host=\"db\"} 2").unwrap().contains("belongs to the group"));
    }
}

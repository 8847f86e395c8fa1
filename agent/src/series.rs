//! Puts the labelled series of checks and sources into the outbox, dated by the cluster's clock.

use std::{
    sync::atomic::{AtomicI64, Ordering::Relaxed},
    time::Duration,
};

use futures_util::future::BoxFuture;
use kit::series::{Report, Samples, SeriesStore, SeriesWriter};
use link::protocol::{Record, SeriesReport};
use model::{Millis, WallTime};

use crate::{clock::Clock, outbox::Outbox};

/// Maximum size of a report's text, which must fit into a message.
const MAX_REPORT_BYTES: usize = 4 << 20;

/// The outbox as a [`SeriesStore`].
#[derive(Clone)]
pub(crate) struct OutboxStore {
    pub(crate) clock: Clock,
    pub(crate) outbox: Outbox,
}

impl SeriesStore for OutboxStore {
    fn writer(&self, labels: &[(&str, &str)]) -> Box<dyn SeriesWriter> {
        let target = labels.iter().map(|&(name, value)| (name.into(), value.into())).collect();
        let phase = crc32c::crc32c(format!("{labels:?}").as_bytes()).into();
        Box::new(Writer { store: self.clone(), target, phase, slot: AtomicI64::new(0) })
    }
}

struct Writer {
    store: OutboxStore,
    target: Vec<(String, String)>,
    /// Spreads the targets over their interval.
    phase: i64,
    /// The last time that `next_slot` returned. Any other time may be from the system's clock.
    slot: AtomicI64,
}

impl SeriesWriter for Writer {
    fn next_slot(&self, interval: Duration) -> BoxFuture<'_, WallTime> {
        Box::pin(async move {
            let now = self.store.clock.now().unwrap_or_default();
            let interval = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX).max(1);
            let wait = interval - now.0.saturating_sub(self.phase).rem_euclid(interval);
            let wait = Millis(wait.unsigned_abs());
            // The extra time prevents returning the same slot twice.
            tokio::time::sleep(wait.as_duration() + Duration::from_millis(2)).await;
            self.slot.store(now.plus(wait).0, Relaxed);
            now.plus(wait)
        })
    }

    fn write(&mut self, time: WallTime, report: Report) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let Some(now) = self.store.clock.now() else { return Ok(()) };
            let is_slot = time.0 == *self.slot.get_mut() && time.0.abs_diff(now.0) < 3_600_000;
            let encoded = encode(&report);
            let result = encoded.as_ref().map(|_| ()).map_err(String::clone);
            self.store.outbox.push(Record::Series {
                target: self.target.clone(),
                at: if is_slot { time } else { now },
                report: encoded.unwrap_or(SeriesReport::Down),
            });
            result
        })
    }
}

fn encode(report: &Report) -> Result<SeriesReport, String> {
    let groups = match report {
        Report::Up(groups) => groups,
        Report::Down => return Ok(SeriesReport::Down),
        Report::Gone => return Ok(SeriesReport::Gone),
    };
    let mut text = String::new();
    for group in groups {
        append(&mut text, group);
        if text.len() > MAX_REPORT_BYTES {
            return Err(format!("the samples exceed an agent's limit of {MAX_REPORT_BYTES} bytes"));
        }
    }
    Ok(SeriesReport::Up(text))
}

/// Appends the samples of a group, each with the group's labels.
fn append(text: &mut String, group: &Samples) {
    let shared = label_list(&group.labels);
    for line in group.text.lines().filter(|line| !line.starts_with('#')) {
        let (name, rest) = line.split_at(line.find(['{', ' ']).unwrap_or(line.len()));
        match rest.strip_prefix('{') {
            _ if shared.is_empty() || name.is_empty() => text.push_str(line),
            Some(own) => text.extend([name, "{", &shared, ",", own]),
            None => text.extend([name, "{", &shared, "}", rest]),
        }
        text.push('\n');
    }
}

/// Formats labels as `a="1",b="2"`.
fn label_list(labels: &[(&'static str, String)]) -> String {
    let labels: Vec<_> = labels.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let mut line = Samples::default();
    line.push("", &labels, 0.0);
    let list = line.text.strip_prefix('{').and_then(|rest| rest.rsplit_once('}'));
    list.map(|(list, _)| list.to_owned()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use link::protocol::FromAgent;

    use super::*;

    #[test]
    fn labels_of_a_group_are_written_into_each_sample() {
        let text = "# TYPE a gauge\na 1\nb{x=\"} {\"} 2\n".to_owned();
        let labels = vec![("name", "\"w}".to_owned()), ("empty", String::new())];
        let groups = [Samples { labels, text }, Samples { labels: Vec::new(), text: "c 3".into() }];
        let expected = "a{name=\"\\\"w}\"} 1\nb{name=\"\\\"w}\",x=\"} {\"} 2\nc 3\n";
        let encoded = encode(&Report::Up(groups.map(Arc::new).into()));
        assert_eq!(encoded, Ok(SeriesReport::Up(expected.to_owned())));
    }

    #[tokio::test]
    async fn samples_are_dated_by_the_cluster_whatever_the_system_clock_says() {
        const CLUSTER: WallTime = WallTime(1_000_000_000_000);
        let directory = tempfile::tempdir().unwrap();
        let outbox = Outbox::open(directory.path().to_owned(), 1 << 20).unwrap();
        let store = OutboxStore { clock: Clock::default(), outbox };
        store.clock.set(CLUSTER);
        store.writer(&[("job", "a")]).write(WallTime(5), Report::Down).await.unwrap();
        let FromAgent::Upload { records, .. } = store.outbox.next().await else { panic!() };
        let [Record::Series { at, .. }] = records[..] else { panic!("{records:?}") };
        assert!((CLUSTER..=store.clock.now().unwrap()).contains(&at), "{at:?}");
    }
}

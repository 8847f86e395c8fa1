//! Divides an import into windows of time, and each window into groups of metrics that fit in one response.
//!
//! Invariant: the samples of a series are sent oldest first, and no two parts overlap.

use std::{
    collections::HashMap,
    ops::RangeInclusive,
    time::{Duration, Instant},
};

use futures_util::{StreamExt, stream};
use model::{Millis, WallTime};
use series::NAME;

use super::{
    checkpoint::{Checkpoint, CheckpointFile, PartialWindow},
    destination::{Destination, Totals},
    retry::Failure,
    source::Source,
};
use crate::{
    error::CliError,
    output::note,
    text::{grouped, printable},
    time::local,
};

/// The span of Prometheus's smallest block.
const WINDOW_MS: i64 = 2 * 3_600_000;
/// The widest range that is searched for samples at once, about 21 days. VictoriaMetrics ignores a range of more than
/// 40 days.
const MAX_SEARCH_WINDOWS: i64 = 256;
/// The intended size of a response. As JSON, these floats take a fifth of the limit.
const GROUP_SAMPLES: u64 = 200_000;
/// Keeps a URL within the 8 KiB that proxies accept by default.
const GROUP_METRICS: usize = 40;
/// The assumed size of a metric that the last window did not have. It is high, to spare the source's memory.
const UNKNOWN_SAMPLES: u64 = GROUP_SAMPLES / 4;
/// Keeps the source, this process and the node busy at the same time.
const CONCURRENT_GROUPS: usize = 3;
/// A shorter range that is too large says little about the next one, because scrapes may all be at the same moment.
const MIN_PRESUMED_MS: i64 = 60_000;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The number of samples in a window, by metric.
type Sizes = HashMap<String, u64>;

/// The samples of some metrics in a range.
struct Part<'a> {
    metrics: &'a [String],
    range: RangeInclusive<i64>,
}

pub(super) struct Copier<'a> {
    pub(super) source: &'a Source,
    pub(super) destination: &'a Destination<'a>,
    pub(super) file: &'a CheckpointFile,
}

impl Copier<'_> {
    /// Copies everything after a checkpoint, and saves it after each group.
    pub(super) async fn run(&self, checkpoint: &mut Checkpoint) -> Result<(), CliError> {
        let mut sizes = Sizes::new();
        let mut progress = None;
        while let Some((window, metrics)) = self.next_window(checkpoint).await? {
            checkpoint.next = *window.start();
            let progress = progress.get_or_insert_with(|| Progress::start(checkpoint));
            let groups = group(&metrics, &std::mem::take(&mut sizes));
            let copies =
                groups.iter().map(|metrics| self.copy(Part { metrics, range: window.clone() }));
            let mut copies = stream::iter(copies).buffered(CONCURRENT_GROUPS).enumerate();
            while let Some((position, copied)) = copies.next().await {
                let (totals, measured) = copied?;
                sizes.extend(measured);
                checkpoint.totals.add(totals);
                checkpoint.partial = groups[position]
                    .last()
                    .map(|last| PartialWindow { end: *window.end(), last_metric: last.clone() });
                self.file.write(checkpoint)?;
                let share = (position + 1) as f64 / groups.len() as f64;
                let length = (window.end() - window.start()) as f64;
                progress.report(checkpoint, window.start() + (share * length) as i64);
            }
            checkpoint.next = window.end() + 1;
            checkpoint.partial = None;
        }
        Ok(())
    }

    /// Returns the next window that may have samples, and its remaining metrics. Empty time is skipped in growing steps.
    async fn next_window(
        &self,
        checkpoint: &Checkpoint,
    ) -> Result<Option<(RangeInclusive<i64>, Vec<String>)>, CliError> {
        let mut start = checkpoint.next;
        if let Some(partial) = &checkpoint.partial {
            let mut metrics = self.source.metrics(&(start..=partial.end)).await?;
            metrics.retain(|metric| *metric > partial.last_metric);
            return Ok(Some((start..=partial.end, metrics)));
        }
        let mut windows = 1;
        while start <= checkpoint.until {
            let end = checkpoint.until.min((start / WINDOW_MS + windows) * WINDOW_MS - 1);
            match self.source.metrics(&(start..=end)).await {
                Ok(metrics) if metrics.is_empty() => {
                    start = end + 1;
                    windows = MAX_SEARCH_WINDOWS.min(2 * windows);
                }
                Ok(_) | Err(Failure::TooLarge(_)) if windows > 1 => windows /= 2,
                found => return Ok(Some((start..=end, found?))),
            }
        }
        Ok(None)
    }

    /// Copies a group, and halves each part of it that is too large.
    async fn copy(&self, group: Part<'_>) -> Result<(Totals, Sizes), CliError> {
        let mut totals = Totals::default();
        let mut sizes: Sizes = group.metrics.iter().map(|metric| (metric.clone(), 0)).collect();
        let mut pending = vec![group];
        // A range as long as one that was too large for the same metric is halved without a request.
        let mut too_long = HashMap::new();
        while let Some(part) = pending.pop() {
            let length = part.range.end() - part.range.start();
            if too_long.get(part.metrics).is_some_and(|failed| length >= *failed) {
                pending.extend(part.halves().into_iter().flatten().rev());
                continue;
            }
            let batch = match self.source.read(part.metrics, &part.range).await {
                Err(Failure::TooLarge(error)) => {
                    let halves = part.halves().ok_or_else(|| {
                        CliError::Failed(format!(
                            "{error}\n{} has too many series for one request: import it in parts with --match",
                            printable(&part.metrics.concat())
                        ))
                    })?;
                    pending.extend(halves.into_iter().rev());
                    too_long.insert(part.metrics, length.max(MIN_PRESUMED_MS));
                    continue;
                }
                read => read?,
            };
            for entry in batch.entries() {
                if let Some(size) = sizes.get_mut(entry.labels.get(NAME)) {
                    *size += 1;
                }
            }
            totals.add(self.destination.write(&batch).await?);
        }
        Ok((totals, sizes))
    }
}

impl Part<'_> {
    /// Splits by metric if possible, because a split by time transfers all labels twice.
    fn halves(&self) -> Option<[Self; 2]> {
        let Self { metrics, range } = self;
        if metrics.len() > 1 {
            let (first, second) = metrics.split_at(metrics.len() / 2);
            return Some([first, second].map(|metrics| Self { metrics, range: range.clone() }));
        }
        let middle = range.start().midpoint(*range.end());
        let ranges = [*range.start()..=middle, middle + 1..=*range.end()];
        (range.start() < range.end()).then(|| ranges.map(|range| Self { metrics, range }))
    }
}

/// Divides metrics into runs of about [`GROUP_SAMPLES`], by their sizes in the last window.
fn group<'a>(mut metrics: &'a [String], sizes: &Sizes) -> Vec<&'a [String]> {
    let mut groups = Vec::new();
    while !metrics.is_empty() {
        let mut samples = 0;
        let fitting = metrics.iter().take(GROUP_METRICS).take_while(|metric| {
            samples += sizes.get(*metric).copied().unwrap_or(UNKNOWN_SAMPLES);
            samples <= GROUP_SAMPLES
        });
        let (group, rest) = metrics.split_at(fitting.count().max(1));
        groups.push(group);
        metrics = rest;
    }
    groups
}

/// Prints progress on standard error, in lines that also suit a log.
struct Progress {
    started: Instant,
    /// The position at that time.
    from: i64,
    reported: Instant,
}

impl Progress {
    fn start(checkpoint: &Checkpoint) -> Self {
        let from = checkpoint.next;
        note(&format!(
            "importing from {} to {}",
            local(WallTime(from)),
            local(WallTime(checkpoint.until))
        ));
        Self { started: Instant::now(), from, reported: Instant::now() }
    }

    fn report(&mut self, checkpoint: &Checkpoint, position: i64) {
        if self.reported.elapsed() < PROGRESS_INTERVAL {
            return;
        }
        self.reported = Instant::now();
        let first = checkpoint.totals.oldest.map_or(self.from, |oldest| oldest.0.min(self.from));
        let percent = 100 * (position - first) / (checkpoint.until - first).max(1);
        let remaining = (checkpoint.until - position) as f64 / (position - self.from).max(1) as f64;
        let left = Millis::from_secs((remaining * self.started.elapsed().as_secs_f64()) as u64);
        note(&format!(
            "{percent:>3} %  {}  {} samples  about {left} left",
            local(WallTime(position)),
            grouped(checkpoint.totals.samples)
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_metric_is_read_alone_and_small_ones_together() {
        let metrics = ["a", "b", "large", "x", "y"].map(str::to_owned);
        let sizes = Sizes::from([("large".to_owned(), 10 * GROUP_SAMPLES)]);
        assert_eq!(group(&metrics, &sizes), [&metrics[..2], &metrics[2..3], &metrics[3..]]);
    }

    #[test]
    fn halves_cover_a_range_once_and_a_millisecond_has_none() {
        let metrics = ["a".to_owned()];
        let halves =
            |range| Part { metrics: &metrics, range }.halves().map(|all| all.map(|one| one.range));
        assert_eq!(halves(10..=14), Some([10..=12, 13..=14]));
        assert_eq!(halves(10..=11), Some([10..=10, 11..=11]));
        assert_eq!(halves(10..=10), None);
    }
}

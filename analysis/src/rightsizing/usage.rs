//! Summarizes the CPU and memory usage of many pods in constant memory.

use std::collections::BTreeMap;

use crate::{HOUR, MINUTE, NotEnoughData, Point};

/// The upper bound of the first CPU bucket, in cores, and the ratio between neighbouring buckets.
const FIRST_BUCKET: f64 = 0.001;
const BUCKET_RATIO: f64 = 1.05;
/// Larger values are errors of measurement.
const MAX_CORES: f64 = 4_096.0;
const MAX_BYTES: f64 = 1e14;
/// cAdvisor refreshes its counters only every 10 to 15 s, which distorts rates over shorter times.
const MIN_RATE_INTERVAL: i64 = MINUTE;
/// A rate over a longer gap would hide the peaks in it.
const MAX_RATE_INTERVAL: i64 = HOUR;
const CPU_QUANTILE: f64 = 0.95;
/// Usage must cover a daily cycle.
const MIN_HOURS: usize = 24;
const MIN_SAMPLES: usize = 100;

/// The usage of one container in all pods of a workload.
#[derive(Debug, Clone, Default)]
pub struct Usage {
    /// Milliseconds spent in each bucket.
    cpu: BTreeMap<u16, i64>,
    cpu_coverage: Coverage,
    peak_memory: Option<f64>,
    memory_coverage: Coverage,
    /// True if the time between samples counts as observed, because the pods run only now and then.
    is_periodic: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct Coverage {
    span: Option<(i64, i64)>,
    samples: usize,
    /// A bit for each hour that has a sample, modulo 256 hours.
    hours: [u64; 4],
}

impl Usage {
    /// Starts the usage of a CronJob, whose runs must span 24 hours instead of filling them.
    #[must_use]
    pub fn periodic() -> Self {
        Self { is_periodic: true, ..Self::default() }
    }

    /// Adds one pod's counter of CPU seconds. Intervals with a reset or a long gap are skipped.
    pub fn add_cpu(&mut self, counter: impl IntoIterator<Item = Point>) {
        let mut counter = counter.into_iter().filter(|(_, seconds)| seconds.is_finite());
        let Some(mut start) = counter.next() else { return };
        for (time, seconds) in counter {
            let interval = time.saturating_sub(start.0);
            if interval < MIN_RATE_INTERVAL && seconds >= start.1 {
                continue;
            }
            let cores = (seconds - start.1) * 1_000.0 / interval as f64;
            self.add_cores(time, interval, cores);
            start = (time, seconds);
        }
    }

    /// Adds the mean number of busy cores in the `interval` milliseconds before `time`.
    pub fn add_cores(&mut self, time: i64, interval: i64, cores: f64) {
        if (1..=MAX_RATE_INTERVAL).contains(&interval) && (0.0..=MAX_CORES).contains(&cores) {
            let bucket = (cores / FIRST_BUCKET).log(BUCKET_RATIO).ceil() as u16;
            *self.cpu.entry(bucket).or_default() += interval;
            self.cpu_coverage.add(time);
        }
    }

    /// Adds one pod's working set, in bytes.
    pub fn add_memory(&mut self, gauge: impl IntoIterator<Item = Point>) {
        let is_valid = |(_, bytes): &Point| (1.0..=MAX_BYTES).contains(bytes);
        for (time, bytes) in gauge.into_iter().filter(is_valid) {
            self.peak_memory = Some(self.peak_memory.map_or(bytes, |peak| peak.max(bytes)));
            self.memory_coverage.add(time);
        }
    }

    /// Returns the 95th percentile of the CPU usage in cores, at most 5 % too high.
    ///
    /// # Errors
    ///
    /// Fails with less than 24 hours or 100 samples.
    pub fn cpu(&self) -> Result<f64, NotEnoughData> {
        self.cpu_coverage.require(self.is_periodic)?;
        let mut remaining = self.cpu.values().sum::<i64>() as f64 * CPU_QUANTILE;
        let found = self.cpu.iter().find(|(_, time)| {
            remaining -= **time as f64;
            remaining <= 0.0
        });
        Ok(FIRST_BUCKET * BUCKET_RATIO.powi(found.map_or(0, |(bucket, _)| (*bucket).into())))
    }

    /// Returns the peak memory usage in bytes.
    ///
    /// # Errors
    ///
    /// Fails with less than 24 hours or 100 samples.
    pub fn memory(&self) -> Result<f64, NotEnoughData> {
        self.memory_coverage
            .require(self.is_periodic)
            .map(|()| self.peak_memory.unwrap_or_default())
    }

    /// Returns the peak memory usage in bytes, however short the history is.
    #[must_use]
    pub fn peak_memory(&self) -> Option<f64> {
        self.peak_memory
    }

    /// Returns the number of hours that were observed.
    #[must_use]
    pub fn hours(&self) -> usize {
        self.cpu_coverage.hours(self.is_periodic).max(self.memory_coverage.hours(self.is_periodic))
    }
}

impl Coverage {
    fn add(&mut self, time: i64) {
        let (first, last) = self.span.unwrap_or((time, time));
        self.span = Some((first.min(time), last.max(time)));
        self.samples += 1;
        let hour = (time / HOUR).rem_euclid(256) as usize;
        self.hours[hour / 64] |= 1 << (hour % 64);
    }

    fn hours(&self, is_periodic: bool) -> usize {
        let span = self.span.map_or(0, |(first, last)| last.saturating_sub(first) / HOUR) as usize;
        let sampled = self.hours.iter().map(|bits| bits.count_ones() as usize).sum();
        if is_periodic { span } else { span.min(sampled) }
    }

    fn require(&self, is_periodic: bool) -> Result<(), NotEnoughData> {
        let amounts =
            [(self.hours(is_periodic), MIN_HOURS, "hours"), (self.samples, MIN_SAMPLES, "samples")];
        let short = amounts.into_iter().find(|(found, needed, _)| found < needed);
        short.map_or(Ok(()), |(found, needed, unit)| Err(NotEnoughData { found, needed, unit }))
    }
}

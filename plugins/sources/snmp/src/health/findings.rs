//! The result of evaluating a device's tables.
//!
//! Invariant: a fault's reason has no current value in it, so that the device's row is not rewritten on every poll.

use std::{cmp::Reverse, collections::BTreeSet};

use kit::series::Samples;
use model::{HealthStatus, Metrics, Millis, observation::Fault};

use super::{presence::Listed, table::Row};
use crate::ports::any_applies;

/// The name of the fault of high memory usage.
const MEMORY: &str = "memory";
/// The name of the fault of high CPU usage.
const CPU: &str = "cpu";
/// The names of the parts that these two are about.
const MEMORY_PART: &str = "memory usage";
const CPU_PART: &str = "CPU usage";
pub(super) const DISK_USAGE: &str = "disk_usage_percent";
pub(super) const AT_ONCE: Millis = Millis(0);
/// The usage in percent, and the time above it, for WARNING.
const HIGH_CPU: (f64, Millis) = (90.0, Millis::from_secs(15 * 60));
/// The usage in percent for WARNING and for CRITICAL.
const HIGH_MEMORY: (f64, f64) = (90.0, 97.0);
const MEMORY_HOLD: Millis = Millis::from_secs(5 * 60);
/// Temperatures in °C. Values outside this range, and 0, stand for a missing sensor.
const PLAUSIBLE: std::ops::Range<f64> = -60.0..200.0;
/// A lower upper limit, in °C, is unset or is really a lower limit.
const MIN_LIMIT: f64 = 30.0;

/// The health of a device.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The faults, CRITICAL ones first, since a resource retains only the first few.
    pub(crate) faults: Vec<Fault>,
    pub(crate) metrics: Metrics,
    pub(crate) samples: Samples,
    /// The reason why some table could not be read.
    pub(crate) unread: Option<String>,
    /// True once a source of the memory usage has been found.
    pub(super) has_memory: bool,
    /// True once the state of a fan, sensor or other part has been found.
    pub(super) has_hardware: bool,
    /// The reason why nothing but the ports is monitored.
    pub(crate) ports_only: Option<&'static str>,
    /// The things that cannot be monitored, each as "WHAT: WHY".
    pub(crate) not_monitored: BTreeSet<String>,
    pub(super) listed: Vec<Listed>,
    /// The subjects that the device lists without a usable value.
    pub(super) unknown: BTreeSet<String>,
}

/// The names of a temperature sensor.
#[derive(Clone, Copy)]
pub(super) struct Thermometer<'a> {
    /// The name of its fault.
    pub(super) code: &'a str,
    pub(super) subject: &'a str,
    /// Its name in a reason.
    pub(super) place: &'a str,
}

impl Findings {
    pub(super) fn new(unread: Option<String>) -> Self {
        Self { unread, ..Self::default() }
    }

    /// Applies the source's `ignore_faults`.
    pub(crate) fn ignore(&mut self, patterns: &[String], device_names: &[&str]) {
        self.faults.retain(|fault| !any_applies(patterns, &[&fault.reason], device_names));
        self.not_monitored.retain(|text| !any_applies(patterns, &[text], device_names));
    }

    pub(super) fn add_not_monitored(&mut self, what: &str, why: &str) {
        self.not_monitored.insert(format!("{what}: {why}"));
    }

    pub(super) fn add_without_limits(&mut self, what: &str) {
        self.add_not_monitored(what, "the device reports no limits");
    }

    /// Leaves the memory usage as a metric without a fault.
    pub(super) fn ignore_memory(&mut self) {
        self.faults.retain(|fault| &*fault.name != MEMORY);
    }

    /// Records that the memory usage includes a cache of unknown size.
    pub(super) fn distrust_memory(&mut self) {
        self.ignore_memory();
        self.add_not_monitored("memory", "the device counts its cache as used");
    }

    pub(super) fn sorted(mut self) -> Self {
        let is_critical =
            |fault: &Fault| fault.steps.iter().any(|step| step.status == HealthStatus::Critical);
        self.faults.sort_by_key(|fault| Reverse(is_critical(fault)));
        self
    }

    /// Appends a sample, if the row is current and has the value.
    pub(super) fn sample(
        &mut self,
        row: Row<'_>,
        name: &str,
        labels: &[(&str, &str)],
        value: Option<f64>,
    ) {
        if let Some(value) = value.filter(|_| row.is_current()) {
            self.samples.push(name, labels, value);
        }
    }

    /// Raises a metric to a row's value.
    pub(super) fn highest(&mut self, row: Row<'_>, metric: &str, value: f64) {
        if !row.is_current() {
            return;
        }
        if metric == DISK_USAGE {
            let fullest = self.metrics.disk_usage_percent.get_or_insert(value);
            *fullest = fullest.max(value);
        } else if self.metrics.extra.get(metric).is_none_or(|known| value > *known) {
            self.metrics.set(metric, value);
        }
    }

    pub(super) fn cpu(&mut self, percent: f64, is_current: bool) {
        self.listed.push(Listed::named(CPU_PART.to_owned()));
        self.metrics.cpu_usage_percent = is_current.then_some(rounded(percent));
        let (limit, hold) = HIGH_CPU;
        if percent >= limit {
            let fault = Fault::new(CPU, format!("CPU usage is {limit} % or more")).warning(hold);
            self.faults.push(fault.measuring(rounded(percent), Some(limit)));
        }
    }

    pub(super) fn memory(&mut self, percent: f64, is_current: bool) {
        self.has_memory = true;
        self.listed.push(Listed::named(MEMORY_PART.to_owned()));
        self.metrics.memory_usage_percent = is_current.then_some(rounded(percent));
        if let Some((limit, status)) = exceeded(percent, HIGH_MEMORY) {
            let fault = Fault::new(MEMORY, format!("memory usage is {limit} % or more"));
            self.faults
                .push(fault.then(MEMORY_HOLD, status).measuring(rounded(percent), Some(limit)));
        }
    }

    /// Records a temperature, and compares it with the device's own limits. Returns false if it is no measurement.
    pub(super) fn temperature(
        &mut self,
        row: Row<'_>,
        Thermometer { code, subject, place }: Thermometer<'_>,
        celsius: f64,
        limits: impl IntoIterator<Item = (f64, HealthStatus)>,
    ) -> bool {
        if celsius == 0.0 || !PLAUSIBLE.contains(&celsius) {
            return false;
        }
        self.has_hardware = true;
        self.highest(row, "temperature_celsius", celsius);
        let exceeded = limits.into_iter().filter(|(limit, _)| (MIN_LIMIT..celsius).contains(limit));
        let worst = exceeded.max_by_key(|(_, status)| *status == HealthStatus::Critical);
        if let Some((limit, status)) = worst {
            let reason = format!("temperature of {place} is above its limit of {limit} °C");
            let fault = Fault::new(code, reason).about(subject).then(AT_ONCE, status);
            self.faults.push(fault.measuring(celsius, Some(limit)));
        }
        true
    }
}

/// Returns the name under which the part behind a fault is listed.
pub(super) fn part_of(fault: &Fault) -> Option<&str> {
    match &*fault.name {
        CPU => Some(CPU_PART),
        MEMORY => Some(MEMORY_PART),
        _ => fault.subject(),
    }
}

/// Returns the higher of the limits for WARNING and CRITICAL that a value has reached.
pub(super) fn exceeded(value: f64, (warning, critical): (f64, f64)) -> Option<(f64, HealthStatus)> {
    let limits = [(critical, HealthStatus::Critical), (warning, HealthStatus::Warning)];
    limits.into_iter().find(|(limit, _)| value >= *limit)
}

/// Returns a share in percent, unless it is impossible.
pub(super) fn percent(used: f64, total: f64) -> Option<f64> {
    (total > 0.0 && (0.0..=total).contains(&used)).then(|| used / total * 100.0)
}

/// Rounds a percentage to two decimals.
pub(super) fn rounded(percent: f64) -> f64 {
    (percent * 100.0).round() / 100.0
}

/// Multiplies without the binary error of a factor such as 0.1, which would make 287 into 28.700000000000003.
pub(super) fn scaled(value: f64, factor: f64) -> f64 {
    let divisor = (1.0 / factor).round();
    if (divisor * factor - 1.0).abs() < 1e-9 { value / divisor } else { value * factor }
}

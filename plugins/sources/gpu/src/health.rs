//! The health rules of a GPU.
//!
//! Invariant: only faults of the hardware or driver count. Full memory, power capping and occasional Xid errors that
//! applications cause are normal.

use model::{
    HealthStatus::{self, Critical, Unknown, Warning},
    Metrics, Millis,
    observation::{Fault, SourceObservation},
};
use nvml_wrapper::{bitmasks::device::ThrottleReasons, error::NvmlError};

use crate::{
    declared::Declaration,
    nvml::Reading,
    xids::{MAX_OCCURRENCES, Xids},
};

/// Xid errors that a faulty program causes more often than a faulty GPU.
const APPLICATION_XIDS: [u64; 3] = [13, 31, 43];
/// The cleanup after a program was killed, which is normal however often it occurs.
const CLEANUP_XID: u64 = 45;
/// The occurrences within an hour from which an otherwise harmless error is a warning.
const REPEATS: usize = 3;
const APPLICATION_REPEATS: usize = 10;
const AT_ONCE: Millis = Millis(0);
const SLOWDOWN_DELAY: Millis = Millis::from_secs(300);
const XIDS: [(u64, HealthStatus, &str); 13] = [
    (48, Critical, "double-bit ECC error"),
    (62, Critical, "an internal microcontroller has halted"),
    (63, Warning, "a memory page or row is being retired"),
    (64, Critical, "a memory page or row could not be retired"),
    (74, Critical, "NVLink error"),
    (79, Critical, "the GPU has fallen off the bus"),
    (92, Warning, "high rate of single-bit ECC errors"),
    (94, Warning, "contained ECC error"),
    (95, Critical, "uncontained ECC error"),
    (119, Critical, "the GPU's system processor timed out"),
    (120, Critical, "the GPU's system processor has failed"),
    (140, Critical, "unrecovered ECC error"),
    (143, Critical, "the GPU could not be initialized"),
];
/// The more specific reasons come first.
const SLOWDOWNS: [(ThrottleReasons, &str); 4] = [
    (ThrottleReasons::HW_THERMAL_SLOWDOWN, "it is too hot"),
    (ThrottleReasons::SW_THERMAL_SLOWDOWN, "it is too hot"),
    (ThrottleReasons::HW_POWER_BRAKE_SLOWDOWN, "the power supply has requested it"),
    (ThrottleReasons::HW_SLOWDOWN, "of its temperature or power supply"),
];

/// Evaluates a GPU that has responded.
pub(crate) fn evaluate(reading: &Reading, declaration: &Declaration) -> SourceObservation {
    let note = reading.xids.as_ref().and_then(|xids| {
        let last = xids.last().filter(|code| *code > 0)?;
        let (_, count) = xids.counts().find(|(code, _)| *code == last)?;
        Some(format!("Xid {last} in the last hour{}", repetitions(count)))
    });
    let states = [recovery(reading), ecc(reading), memory_repair(reading), slowdown(reading)];
    let xids = reading.xids.iter().flat_map(Xids::counts);
    let xids = xids.filter(|(code, _)| !declaration.ignore_xids.contains(code));
    let mut faults: Vec<Fault> = xids.filter_map(|(code, count)| xid_fault(code, count)).collect();
    faults.extend(states.into_iter().flatten());
    if reading.xids.is_none() && declaration.keep_open != Some(false) {
        faults.push(Fault::not_monitored("Xid errors: the driver does not report events"));
    }
    if reading.uncorrected.is_none() {
        faults.push(Fault::not_monitored("memory errors: ECC is disabled or not supported"));
    }
    SourceObservation { note: note.unwrap_or_default(), faults, metrics: metrics(reading) }
}

/// Evaluates a known GPU that cannot be read.
pub(crate) fn unreadable(error: &NvmlError) -> SourceObservation {
    let (status, reason) = match error {
        NvmlError::GpuLost => (Critical, "the GPU has fallen off the bus".to_owned()),
        error if is_monitor_error(error) => (Unknown, format!("cannot read the GPU: {error}")),
        error => (Critical, format!("the GPU does not respond: {error}")),
    };
    SourceObservation::default().with(Fault::new("missing", reason).then(AT_ONCE, status))
}

/// Returns true if the error is the monitor's.
pub(crate) fn is_monitor_error(error: &NvmlError) -> bool {
    matches!(error, NvmlError::NoPermission | NvmlError::OperatingSystem | NvmlError::Uninitialized)
}

/// Returns the code of the last Xid error, or 0 if there is no recent one.
pub(crate) fn last_xid(reading: &Reading) -> Option<u64> {
    Some(reading.xids.as_ref()?.last().unwrap_or(0))
}

fn xid_fault(code: u64, count: usize) -> Option<Fault> {
    let fault = |meaning: &str, limit: usize| {
        Fault::new(&format!("xid-{code}"), format!("Xid {code}: {meaning}{}", repetitions(count)))
            .measuring(count as f64, Some(limit as f64))
    };
    if let Some((_, status, meaning)) = XIDS.into_iter().find(|(known, ..)| *known == code) {
        return Some(fault(meaning, 1).then(AT_ONCE, status));
    }
    let limit = if APPLICATION_XIDS.contains(&code) { APPLICATION_REPEATS } else { REPEATS };
    (count >= limit && code != CLEANUP_XID).then(|| {
        fault("it keeps occurring; the kernel log names the programs", limit).warning(AT_ONCE)
    })
}

/// Returns the end of a message about an error, so that a repetition changes the message.
fn repetitions(count: usize) -> String {
    match count {
        0 | 1 => String::new(),
        MAX_OCCURRENCES.. => format!(" ({count} or more times)"),
        _ => format!(" ({count} times)"),
    }
}

/// Reports the driver's own verdict, which unlike an Xid error lasts until the GPU has recovered.
fn recovery(reading: &Reading) -> Option<Fault> {
    let (status, reason) = match (reading.recovery_action, reading.needs_reset) {
        (Some(2), _) => (Critical, "the machine must be rebooted to recover the GPU"),
        (Some(1), _) | (_, true) => (Critical, "the GPU must be reset"),
        (Some(3), _) => (Critical, "the GPU's peer-to-peer traffic must be stopped"),
        (Some(4), _) => (Warning, "the GPU runs at reduced capacity; drain and reset it"),
        (None | Some(0), _) => return None,
        _ => (Warning, "the driver requests a recovery action; see `nvidia-smi -q`"),
    };
    Some(Fault::new("reset", reason).then(AT_ONCE, status))
}

fn memory_repair(reading: &Reading) -> Option<Fault> {
    let is_set = |flag: Option<u64>| flag.is_some_and(|flag| flag > 0);
    let fault = |reason| Fault::new("memory-repair", reason);
    if is_set(reading.remap_failure) {
        return Some(
            fault("a faulty memory row could not be remapped; replace the GPU").critical(AT_ONCE),
        );
    }
    (is_set(reading.remap_pending) || is_set(reading.retirement_pending))
        .then(|| fault("faulty memory stays in use until the GPU is reset").warning(AT_ONCE))
}

fn ecc(reading: &Reading) -> Option<Fault> {
    let count = reading.uncorrected.filter(|count| *count > 0)?;
    let reason = format!("uncorrectable ECC errors since the last reset: {count}");
    Some(Fault::new("ecc", reason).critical(AT_ONCE).measuring(count as f64, None))
}

fn slowdown(reading: &Reading) -> Option<Fault> {
    let reasons = reading.throttling?;
    let (_, cause) = SLOWDOWNS.iter().find(|(reason, _)| reasons.contains(*reason))?;
    Some(
        Fault::new("slowdown", format!("the GPU is slowed down because {cause}"))
            .warning(SLOWDOWN_DELAY),
    )
}

fn metrics(reading: &Reading) -> Metrics {
    let memory = reading.memory.as_ref().filter(|memory| memory.total > 0);
    let share =
        memory.map(|memory| (memory.used as f64 / memory.total as f64 * 1e3).round() / 10.0);
    let mut metrics = Metrics { memory_usage_percent: share, ..Metrics::default() };
    for (name, value) in [
        ("gpu_usage_percent", reading.gpu_percent.map(f64::from)),
        ("memory_used_bytes", memory.map(|memory| memory.used as f64)),
        ("temperature_celsius", reading.celsius.map(f64::from)),
        ("power_watts", reading.milliwatts.map(|power| (f64::from(power) / 1e3).round())),
        ("ecc_corrected_errors", reading.corrected.map(|count| count as f64)),
        ("ecc_uncorrected_errors", reading.uncorrected.map(|count| count as f64)),
    ] {
        value.into_iter().for_each(|value| metrics.set(name, value));
    }
    metrics
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    fn evaluate(reading: &Reading) -> SourceObservation {
        super::evaluate(reading, &Declaration::default())
    }

    fn steps(observation: &SourceObservation) -> Vec<(Millis, HealthStatus)> {
        let steps = observation.faults.iter().flat_map(|fault| &fault.steps);
        steps.map(|step| (step.after, step.status)).collect()
    }

    #[test]
    fn an_application_error_does_not_hide_an_earlier_hardware_error() {
        let now = Instant::now();
        let mut xids = Xids::default();
        xids.record(48, now);
        xids.record(13, now + Duration::from_secs(1));
        let found = evaluate(&Reading { xids: Some(xids), ..Reading::default() });
        assert_eq!(found.note, "Xid 13 in the last hour");
        assert_eq!(steps(&found), [(AT_ONCE, Critical)]);
    }

    #[test]
    fn a_repeated_error_changes_the_message() {
        let twice = |code| {
            let now = Instant::now();
            let mut xids = Xids::default();
            xids.record(code, now);
            xids.record(code, now + Duration::from_secs(5));
            evaluate(&Reading { xids: Some(xids), ..Reading::default() })
        };
        assert_eq!(twice(31).note, "Xid 31 in the last hour (2 times)");
        assert_eq!(twice(74).faults[0].reason, "Xid 74: NVLink error (2 times)");
    }

    #[test]
    fn heat_is_a_warning_after_five_minutes_and_power_capping_is_normal() {
        let throttled =
            |reasons| evaluate(&Reading { throttling: Some(reasons), ..Reading::default() });
        assert_eq!(
            steps(&throttled(ThrottleReasons::SW_POWER_CAP | ThrottleReasons::GPU_IDLE)),
            []
        );
        let hot = throttled(ThrottleReasons::HW_SLOWDOWN | ThrottleReasons::HW_THERMAL_SLOWDOWN);
        assert_eq!(steps(&hot), [(Millis::from_secs(300), Warning)]);
        assert_eq!(hot.faults[0].reason, "the GPU is slowed down because it is too hot");
    }

    #[test]
    fn a_gpu_that_the_monitor_may_not_read_is_unknown() {
        assert_eq!(steps(&unreadable(&NvmlError::NoPermission)), [(AT_ONCE, Unknown)]);
        assert_eq!(steps(&unreadable(&NvmlError::Unknown)), [(AT_ONCE, Critical)]);
    }

    #[test]
    fn a_recovery_action_is_critical_unless_running_work_is_unaffected() {
        let steps_of = |action| {
            steps(&evaluate(&Reading { recovery_action: Some(action), ..Reading::default() }))
        };
        assert_eq!(steps_of(0), []);
        for (action, status) in
            [(1, Critical), (2, Critical), (3, Critical), (4, Warning), (9, Warning)]
        {
            assert_eq!(steps_of(action), [(AT_ONCE, status)], "action {action}");
        }
    }

    #[test]
    fn an_error_that_keeps_occurring_is_a_warning_unless_it_is_ignored() {
        for (code, count, seconds_apart, warns) in [
            (109, 2, 60, false),
            (109, 3, 60, true),
            (109, 50, 0, false),
            (109, 9, 2_000, false),
            (31, 9, 60, false),
            (31, 40, 60, true),
            (45, 40, 60, false),
        ] {
            let start = Instant::now();
            let mut xids = Xids::default();
            for at in (0..count).map(|n| start + Duration::from_secs(n * seconds_apart)) {
                xids.expire(at);
                xids.record(code, at);
            }
            let reading = Reading { xids: Some(xids), ..Reading::default() };
            let expected = Vec::from_iter(warns.then_some((AT_ONCE, Warning)));
            assert_eq!(steps(&evaluate(&reading)), expected, "{count} of Xid {code}");
            let ignoring = Declaration { ignore_xids: vec![code], ..Declaration::default() };
            assert_eq!(steps(&super::evaluate(&reading, &ignoring)), []);
        }
    }

    #[test]
    fn errors_that_a_gpu_cannot_report_are_not_monitored() {
        let faults = evaluate(&Reading::default()).faults;
        assert_eq!(faults.iter().filter(|fault| fault.is_not_monitored()).count(), 2);
        let closed = Declaration { keep_open: Some(false), ..Declaration::default() };
        let with_ecc = Reading { uncorrected: Some(0), ..Reading::default() };
        assert!(super::evaluate(&with_ecc, &closed).faults.is_empty());
    }
}

//! Tests of the detector, on simulated 5-minute means.

use std::f64::consts::TAU;

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::*;
use crate::MINUTE;

const PER_DAY: usize = 288;
/// The sample at which anomalies begin: noon on day 20.
const ONSET: usize = 20 * PER_DAY + 144;

/// Simulates 28 days from each sample's number and roughly normal noise of deviation 1.
fn series(seed: u64, value: impl Fn(usize, f64) -> f64) -> Vec<Point> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut noise = move || (0..12).map(|_| random.random::<f64>()).sum::<f64>() - 6.0;
    (0..28 * PER_DAY).map(|at| (at as i64 * 5 * MINUTE, value(at, noise()))).collect()
}

fn alarms(points: &[Point]) -> Vec<(usize, Kind)> {
    let mut detector = Detector::default();
    let observe = |&(time, value): &Point| {
        let Score { score, evidence } = detector.observe(time, value);
        assert!((0.0..=1.0).contains(&score) && (score >= ALARM) == evidence.is_some(), "{score}");
        assert!(detector.is_ready() || score == 0.0);
        let Evidence { kind, value, lower, upper } = evidence?;
        assert!(lower.is_finite() && upper.is_finite() && lower <= upper);
        value.is_finite().then_some(((time / (5 * MINUTE)) as usize, kind))
    };
    points.iter().filter_map(observe).collect()
}

/// Returns the kind of the first alarm in the `samples` from the onset.
fn found(samples: usize, value: impl Fn(usize, f64) -> f64) -> Option<Kind> {
    let mut alarms = alarms(&series(1, value)).into_iter();
    alarms.find(|alarm| (ONSET..ONSET + samples).contains(&alarm.0)).map(|alarm| alarm.1)
}

/// Returns the alarms per series and week after the first week.
fn weekly_rate(value: impl Fn(usize, f64) -> f64) -> f64 {
    let all = (0..20).flat_map(|seed| alarms(&series(seed, &value)));
    all.filter(|alarm| alarm.0 >= 7 * PER_DAY).count() as f64 / 60.0
}

fn daily(at: usize) -> f64 {
    100.0 - 50.0 * (TAU * at as f64 / PER_DAY as f64).cos()
}

fn after(at: usize, change: f64) -> f64 {
    if at >= ONSET { change } else { 0.0 }
}

#[test]
fn a_detector_fits_in_760_bytes() {
    assert!(size_of::<Detector>() <= 760, "{}", size_of::<Detector>());
}

#[test]
fn each_kind_of_anomaly_is_found_and_named() {
    assert_eq!(found(1, |at, noise| noise + after(at, 10.0)), Some(Kind::Spike));
    assert_eq!(found(1, |at, noise| noise + after(at, -10.0)), Some(Kind::Dip));
    assert_eq!(found(24, |at, noise| noise + after(at, 2.0 - 0.9 * noise)), Some(Kind::LevelUp));
    assert_eq!(found(12, |at, noise| daily(at) + noise + after(at, -30.0)), Some(Kind::Seasonal));
    let swing = |at: usize| after(at, if at.is_multiple_of(2) { 8.0 } else { -8.0 });
    assert_eq!(found(12, |at, noise| daily(at + 72) + noise + swing(at)), Some(Kind::Variance));
    assert_eq!(found(25, |at, noise| noise - after(at, noise)), Some(Kind::Flatline));
}

#[test]
fn a_drift_over_hours_is_found() {
    assert!(found(96, |at, noise| noise + at.saturating_sub(ONSET) as f64 / 48.0).is_some());
}

#[test]
fn a_huge_spike_does_not_hide_a_smaller_one_five_days_later() {
    let spikes = |at| if at == ONSET - 5 * PER_DAY { 1e3 } else { after(at, 30.0) };
    assert_eq!(found(1, |at, noise| noise + spikes(at)), Some(Kind::Spike));
}

#[test]
fn repeated_huge_spikes_do_not_hide_a_dip_two_weeks_later() {
    let spikes = |at| if [400, 1400, 2100].contains(&at) { 1e4 } else { after(at, -30.0) };
    assert_eq!(found(1, |at, noise| 50.0 + noise + spikes(at)), Some(Kind::Dip));
}

#[test]
fn a_lasting_shift_is_one_alarm() {
    assert_eq!(alarms(&series(1, |at, _| 5.0 + after(at, 5.0))), [(ONSET, Kind::Spike)]);
}

#[test]
fn constants_jitter_and_steady_growth_never_alarm() {
    assert_eq!(alarms(&series(1, |_, _| 0.0)), []);
    assert_eq!(alarms(&series(1, |at, noise| after(at, 1e-16 * noise))), []);
    assert_eq!(alarms(&series(1, |at, noise| 1e12 + after(at, noise))), []);
    assert_eq!(alarms(&series(1, |at, _| at as f64)), []);
}

#[test]
fn noise_and_recurring_patterns_rarely_alarm() {
    let job = |at: usize, period| if at % period == 1000 % period { 100.0 } else { 0.0 };
    let is_working = |at: usize| at / PER_DAY % 7 < 5 && (108..216).contains(&(at % PER_DAY));
    let rates = [
        weekly_rate(|_, noise| noise),
        weekly_rate(|at, noise| at as f64 / 50.0 + noise),
        weekly_rate(|at, noise| daily(at) + 5.0 * noise),
        weekly_rate(|at, noise| job(at, PER_DAY) + noise),
        weekly_rate(|at, noise| job(at, 7 * PER_DAY) + noise),
        weekly_rate(|at, noise| 50.0 * f64::from(is_working(at)) + noise),
    ];
    assert!(rates.iter().all(|rate| *rate < 0.5), "{rates:?}");
}

#[test]
fn a_daylight_saving_change_is_no_alarm() {
    let local = |at: usize| (at + if at >= ONSET { 12 } else { 0 }) % PER_DAY;
    assert_eq!(found(3 * PER_DAY, |at, _| f64::from((108..216).contains(&local(at)))), None);
}

#[test]
fn a_gap_is_no_alarm() {
    let shapes: [fn(usize, f64) -> f64; 2] = [|at, _| at as f64, |at, _| daily(at)];
    for (shape, length) in shapes.into_iter().flat_map(|shape| [5, 140, 1500].map(|it| (shape, it)))
    {
        for start in [400, ONSET] {
            let mut points = series(1, shape);
            points.drain(start..start + length);
            assert_eq!(alarms(&points), [], "{length} samples from {start}");
        }
    }
}

#[test]
fn a_detector_is_ready_after_a_day_and_72_samples() {
    for (step, needed) in [(0, 288), (MINUTE, 288), (5 * MINUTE, 288), (60 * MINUTE, 72)] {
        let mut detector = Detector::default();
        let ready = (0..1000).find(|at| {
            detector.observe(at * step, 1.0);
            detector.is_ready()
        });
        assert_eq!(ready, Some(needed));
    }
}

#[test]
fn extreme_times_and_values_give_valid_scores() {
    let mut random = StdRng::seed_from_u64(1);
    let times = [i64::MIN, -1, 0, 0, i64::MAX];
    let values = [f64::NAN, f64::INFINITY, f64::MAX, f64::MIN, f64::MIN_POSITIVE, 0.0];
    let mut points = series(1, |_, noise| noise);
    for point in &mut points[ONSET..] {
        *point = (times[random.random_range(0..5)], values[random.random_range(0..6)]);
    }
    alarms(&points);
}

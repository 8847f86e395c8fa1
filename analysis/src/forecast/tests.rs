use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::{HOUR, MINUTE};

/// Midnight UTC on 1 March 2024.
const START: i64 = 19_783 * DAY;

fn series(days: i64, step: i64, mut value: impl FnMut(i64) -> f64) -> Vec<Point> {
    (0..days * DAY / step)
        .map(|index| (START + index * step, value(START + index * step)))
        .collect()
}

fn utc(points: &[Point], horizon: i64) -> Forecast {
    forecast(points, horizon, &TimeZone::UTC).unwrap()
}

fn growth(time: i64) -> f64 {
    40.0 + (time - START) as f64 / DAY as f64
}

/// Is high from 9 to 17 o'clock on five days of the week.
fn office(time: i64) -> f64 {
    if time / DAY % 7 < 5 && (9..17).contains(&(time / HOUR % 24)) { 80.0 } else { 20.0 }
}

fn assert_follows(found: &Forecast, expected: impl Fn(i64) -> f64, tolerance: f64) {
    assert!(!found.steps.is_empty());
    for step in &found.steps {
        assert!(
            (step.value - expected(step.time)).abs() <= tolerance,
            "{step:?} is not {}",
            expected(step.time)
        );
    }
}

#[test]
fn steps_continue_after_the_last_point_at_least_an_hour_apart() {
    for (step, expected) in [(5 * MINUTE, HOUR), (HOUR, HOUR), (6 * HOUR, 6 * HOUR), (DAY, DAY)] {
        let points: Vec<Point> =
            series(10, step, growth).iter().map(|p| (p.0 + 7 * MINUTE, p.1)).collect();
        let times: Vec<i64> = utc(&points, 2 * DAY).steps.iter().map(|step| step.time).collect();
        let last = points[points.len() - 1].0;
        assert_eq!(
            times,
            (1..=2 * DAY / expected).map(|n| last + n * expected).collect::<Vec<_>>()
        );
    }
}

#[test]
fn a_growing_disk_keeps_growing() {
    for (days, step) in [(4, HOUR), (14, 5 * MINUTE), (30, DAY), (140, 7 * DAY)] {
        assert_follows(&utc(&series(days, step, growth), 30 * DAY), growth, 0.01);
    }
    let mut random = StdRng::seed_from_u64(1);
    let sawtooth = |time| growth(time) + (time % DAY / HOUR) as f64;
    let points = series(21, HOUR, |time| sawtooth(time) + random.random_range(-1.0..1.0));
    assert_follows(&utc(&points, 14 * DAY), sawtooth, 2.0);
}

#[test]
fn a_weekly_pattern_is_learned_and_beats_the_naive_model() {
    let found = utc(&series(28, HOUR, office), 7 * DAY);
    assert_follows(&found, office, 1.0);
    assert!(found.method == "combination" && found.accuracy.unwrap().mase().unwrap() < 0.5);
}

#[test]
fn a_combination_that_does_worse_is_replaced_by_the_naive_model() {
    let daily = |time| (time % DAY / HOUR) as f64;
    let found = utc(&series(5, HOUR, daily), DAY);
    assert_eq!(found.method, "seasonal naive");
    assert_follows(&found, daily, 0.0);
}

#[test]
fn the_interval_holds_about_80_percent_and_widens() {
    let (mut random, mut covered) = (StdRng::seed_from_u64(2), 0);
    for _ in 0..40 {
        let mut level = 100.0;
        let points = series(22, HOUR, |time| {
            level += random.random_range(-1.0..1.0);
            level + office(time) + random.random_range(-2.0..2.0)
        });
        let (past, future) = points.split_at(21 * 24);
        let steps = utc(past, 30 * DAY).steps;
        covered += steps
            .iter()
            .zip(future)
            .filter(|(step, p)| (step.lower..=step.upper).contains(&p.1))
            .count();
        assert!(
            [0, 100, 700]
                .map(|lead| steps[lead].upper - steps[lead].value)
                .is_sorted_by(|a, b| a < b)
        );
    }
    assert!((70..=92).contains(&(covered * 100 / (40 * 24))), "{covered}");
}

#[test]
fn a_daily_pattern_follows_the_local_clock_across_daylight_saving() {
    let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
    let hour =
        |time| f64::from(zone.to_datetime(jiff::Timestamp::from_millisecond(time).unwrap()).hour());
    // The clocks change on 31 March: first within the horizon, then within the history.
    for days in [29, 32] {
        assert_follows(&forecast(&series(days, HOUR, hour), 3 * DAY, &zone).unwrap(), hour, 0.1);
    }
}

#[test]
fn order_repeats_gaps_and_invalid_values_are_tolerated() {
    let mut points = series(14, HOUR, growth);
    points.drain(100..170);
    points.extend_from_within(..50);
    points.extend([
        (START + 20 * DAY, f64::NAN),
        (START, f64::INFINITY),
        (i64::MAX, 1.0),
        (i64::MIN, 1.0),
        (0, 1.0),
    ]);
    points.reverse();
    assert_follows(&utc(&points, DAY), growth, 0.1);
}

#[test]
fn a_constant_series_stays_constant_up_to_the_longest_horizon() {
    let points = series(7, HOUR, |_| 0.1);
    let steps = utc(&points, i64::MAX).steps;
    assert_eq!((steps.len() as i64, utc(&points, i64::MIN).steps.len()), (MAX_HORIZON / HOUR, 0));
    assert!(steps.iter().all(|step| [step.lower, step.value, step.upper] == [0.1; 3]));
}

#[test]
fn a_short_history_is_not_enough_data() {
    let error = |points: &[Point]| forecast(points, DAY, &TimeZone::UTC).unwrap_err().to_string();
    assert_eq!(error(&[]), "not enough data: 0 of 3 days");
    assert_eq!(error(&series(2, MINUTE, growth)), "not enough data: 2 of 3 days");
    assert_eq!(error(&series(5, DAY, growth)), "not enough data: 5 of 7 samples");
}

#[test]
fn merged_scores_do_not_depend_on_the_unit() {
    let score = |error: f64, unit: f64| {
        let mut accuracy = Accuracy::default();
        accuracy.judge(&Prediction::around(0, error * unit, unit), 2.0 * unit, 0.0);
        accuracy
    };
    let mut total = Accuracy::default();
    assert_eq!((total.mase(), total.coverage(), total.bias()), (None, None, None));
    total.merge(&score(0.5, 1.0));
    total.merge(&score(-1.5, 1e12));
    assert_eq!(
        (total.judged(), total.mase(), total.coverage(), total.bias()),
        (2, Some(0.5), Some(0.5), Some(-0.25))
    );
}

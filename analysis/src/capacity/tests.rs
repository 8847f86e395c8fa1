use super::*;
use crate::MINUTE;

const START: i64 = 20_000 * DAY;

/// Feeds a function of the day, at this step, from day 0 to `days`.
fn track(days: f64, step: i64, value: impl Fn(f64) -> f64) -> Tracker {
    let mut tracker = Tracker::default();
    for time in (0..=(days * DAY as f64) as i64).step_by(step as usize) {
        tracker.observe(START + time, value(time as f64 / DAY as f64));
    }
    tracker
}

fn summary(days: f64, value: impl Fn(f64) -> f64) -> String {
    track(days, 5 * MINUTE, value)
        .outlook(Some(100.0))
        .map_or_else(|error| error.to_string(), |found| found.summary())
}

/// Returns 1 from day `start` on.
fn after(start: f64, day: f64) -> f64 {
    f64::from(day >= start)
}

#[test]
fn steady_growth_gives_the_same_day_at_any_step_and_in_any_unit() {
    for (step, unit) in [(MINUTE, 1.0), (HOUR, 1e13), (6 * HOUR, 1e-3), (DAY, 1.0)] {
        let outlook =
            track(14.3, step, |day| (50.0 + 2.0 * day) * unit).outlook(Some(100.0 * unit)).unwrap();
        let full = outlook.exhaustion.unwrap();
        assert!((full.reaches_at - START - 25 * DAY).abs() < HOUR, "{step}: {outlook:?}");
        assert!(full.earliest < full.reaches_at && Some(full.reaches_at) < full.latest);
        assert!((outlook.growth_per_day.unwrap() / unit - 2.0).abs() < 0.01);
    }
}

#[test]
fn each_kind_of_trend_has_a_summary() {
    assert_eq!(summary(16.0, |day| 50.0 + 2.0 * day), "full in 9 days (80 %: 9 to 9)");
    assert_eq!(summary(14.0, |_| 99.0), "no trend");
    assert_eq!(summary(14.0, |day| 90.0 - day), "shrinking");
    assert_eq!(summary(14.0, |day| 10.0 + day / 10.0), "growing, not full within a year");
    let unlimited = track(14.0, HOUR, |day| day).outlook(None).unwrap();
    assert_eq!(unlimited.summary(), "growing, no limit is known");
    assert_eq!(summary(0.0, |_| 100.0), "full now");
    assert_eq!(summary(5.5, |day| 50.0 + day), "not enough data: 5 of 8 days");
}

#[test]
fn an_interval_may_have_no_end() {
    let exhaustion =
        Some(Exhaustion { reaches_at: START + 9 * DAY, earliest: START + 6 * DAY, latest: None });
    let outlook = Outlook { exhaustion, ..track(0.0, DAY, |_| 1.0).outlook(Some(1.0)).unwrap() };
    assert_eq!(outlook.summary(), "full in 9 days (80 %: 6 or more)");
}

#[test]
fn a_single_step_up_is_no_trend() {
    for start in [2.5, 7.5, 12.5, 13.9] {
        assert_eq!(summary(14.0, |day| 50.0 + 40.0 * after(start, day)), "no trend", "day {start}");
    }
}

#[test]
fn a_clean_up_ends_the_alarm_at_once_and_the_slope_is_kept() {
    let usage = |day: f64| 55.0 + 2.0 * day - 50.0 * after(20.4, day);
    assert!(summary(20.3, usage).starts_with("full in 2 days"));
    for day in [20.5, 21.1, 21.9, 23.0, 27.0] {
        let outlook = track(day, HOUR, usage).outlook(Some(100.0)).unwrap();
        let error = outlook.exhaustion.map(|full| (full.reaches_at - START - 95 * DAY / 2).abs());
        assert!(error.is_some_and(|error| error < DAY), "day {day}: {outlook:?}");
    }
}

#[test]
fn a_percentage_grows_more_slowly_after_a_resize_but_not_after_a_clean_up() {
    for (new_size, deleted, days_left) in [(200.0, 0.0, 37), (110.0, 0.0, 7), (100.0, 66.0, 25)] {
        let size = |day: f64| 100.0 + (new_size - 100.0) * after(19.5, day);
        let share = |day: f64| 100.0 * (30.0 + 3.0 * day - deleted * after(19.5, day)) / size(day);
        let sample = |step: i32, value: &dyn Fn(f64) -> f64| {
            (START + i64::from(step) * 5 * MINUTE, value(f64::from(step) / 288.0))
        };
        let sizes: Vec<_> = (0..=20 * 288).map(|step| sample(step, &size)).collect();
        let mut tracker = Tracker::default();
        // The percentage follows the size by one step.
        for (time, value) in (0..=20 * 288).map(|step| sample(step, &share)) {
            let from = tracker.needs_sizes_from(&[(time, value)]).unwrap_or(i64::MAX);
            let needed = &sizes[sizes.partition_point(|size| size.0 < from)..];
            tracker.observe_share(time + 5 * MINUTE, value, needed);
        }
        let summary = tracker.outlook(Some(100.0)).unwrap().summary();
        assert!(summary.starts_with(&format!("full in {days_left} days")), "{new_size}: {summary}");
    }
}

#[test]
fn growth_that_starts_after_a_flat_month_is_found_within_days() {
    let summary = summary(34.0, |day| 50.0 + 5.0 * (day - 30.0).max(0.0));
    assert!(summary.starts_with("full in 6 days"), "{summary}");
}

#[test]
fn weekly_rotation_has_a_trend_only_if_its_tops_rise() {
    let rotation = |day: f64| 40.0 + 40.0 * ((day + 3.0) / 7.0).fract();
    assert_eq!(summary(17.9, rotation), "no trend");
    let outlook = track(17.9, HOUR, |day| rotation(day) + day / 2.0).outlook(None).unwrap();
    assert!((outlook.growth_per_day.unwrap() - 0.5).abs() < 0.05, "{outlook:?}");
}

#[test]
fn a_runaway_writer_is_found_within_hours_but_a_nightly_backup_is_not() {
    let backup = |day: f64| 50.0 + if day.fract() < 0.25 { 160.0 * day.fract() } else { 0.0 };
    assert_eq!(summary(10.24, backup), "no trend");
    let runaway = |day: f64| 50.0 + 120.0 * (day - 3.0).max(0.0);
    assert_eq!(summary(3.0 + 5.0 / 24.0, runaway), "full in 5 hours (80 %: 4 to 6)");
    assert_eq!(summary(3.4, |day| runaway(day).min(80.0)), "not enough data: 3 of 8 days");
}

#[test]
fn gaps_do_not_change_the_slope_and_old_history_expires() {
    let mut tracker =
        track(20.0, HOUR, |day| if (6.0..11.0).contains(&day) { f64::NAN } else { 2.0 * day });
    assert!((tracker.outlook(None).unwrap().growth_per_day.unwrap() - 2.0).abs() < 0.01);
    tracker.observe(START + 60 * DAY, 1.0);
    assert_eq!(tracker.outlook(None).unwrap_err().found, 0);
}

#[test]
fn invalid_samples_are_ignored() {
    let mut tracker = track(14.0, HOUR, |day| day);
    let before = tracker.outlook(Some(100.0));
    let later = START + 15 * DAY;
    for (time, value) in
        [(START, 9.0), (i64::MIN, 9.0), (i64::MAX, 9.0), (later, f64::INFINITY), (later, f64::MAX)]
    {
        tracker.observe(time, value);
    }
    assert_eq!(tracker.outlook(Some(100.0)), before);
    assert_eq!(tracker.outlook(Some(f64::NAN)).unwrap().exhaustion, None);
    assert_eq!(Tracker::default().outlook(Some(0.0)).ok(), None);
}

#[test]
fn forecasts_are_judged_when_they_fall_due() {
    assert_eq!(track(11.9, HOUR, |day| day).accuracy().judged(), 0);
    let accuracy = track(20.0, HOUR, |day| day).accuracy();
    assert_eq!((accuracy.judged(), accuracy.coverage()), (9, Some(1.0)));
    assert!(accuracy.mase().unwrap() < 0.01);
}

#[test]
fn later_samples_do_not_alter_an_earlier_forecast() {
    // The forecast for day 11 was 12, made on day 8 when the peak was 9. A refit would follow the jump on day 9.
    let accuracy = track(12.0, MINUTE, |day| day + 27.0 * after(9.0, day)).accuracy();
    assert_eq!((accuracy.judged(), accuracy.coverage()), (1, Some(0.0)));
    assert!((accuracy.bias().unwrap() + 27.0 / 30.0).abs() < 0.001, "{accuracy:?}");
}

#[test]
fn a_trend_that_does_worse_than_naive_is_replaced_until_it_does_better() {
    let usage = |day: f64| 2.0 * day.min(10.0) + 2.0 * (day - 19.0).max(0.0);
    let stalled = track(18.5, HOUR, usage);
    let outlook = stalled.outlook(Some(25.0)).unwrap();
    assert!(
        stalled.is_naive() && outlook.method == "naive" && outlook.exhaustion.is_none(),
        "{outlook:?}"
    );
    assert_eq!(track(32.0, HOUR, usage).outlook(Some(100.0)).unwrap().method, "daily peaks");
}

/// Returns repeatable noise from -1 to 1 that changes daily.
fn daily_noise(day: f64) -> f64 {
    ((day.floor() * 12_345.678).sin() * 43_758.5).fract()
}

fn outlook(days: f64, value: impl Fn(f64) -> f64) -> Outlook {
    track(days, 6 * HOUR, value).outlook(Some(100.0)).unwrap()
}

#[test]
fn a_year_shows_growth_that_is_hidden_by_noise_or_comes_in_monthly_steps() {
    let noisy: fn(f64) -> f64 = |day| 40.0 + day / 10.0 + 8.0 * daily_noise(day);
    for usage in [noisy, |day| 40.0 + 3.0 * (day / 30.0).floor()] {
        let mut tracker =
            track(350.0, 6 * HOUR, |day| if day < 322.0 { f64::NAN } else { usage(day) });
        assert_eq!(tracker.outlook(Some(100.0)).unwrap().summary(), "no trend");
        for day in (0..322).rev() {
            tracker.observe_earlier(START + day * DAY, usage(day as f64));
        }
        let found = tracker.outlook(Some(100.0)).unwrap();
        assert!((found.growth_per_day.unwrap() - 0.1).abs() < 0.01, "{found:?}");
        assert!(found.days == 350 && found.exhaustion.is_some(), "{found:?}");
    }
}

#[test]
fn a_long_history_neither_hides_faster_growth_nor_revives_growth_that_has_stopped() {
    let faster = outlook(300.0, |day| 20.0 + day / 10.0 + 1.9 * (day - 285.0).max(0.0));
    assert!(faster.summary().starts_with("full in 11 days"), "{faster:?}");
    for days in [215.0, 230.0, 260.0, 400.0] {
        assert_eq!(
            outlook(days, |day| 50.0 + day.min(200.0) / 5.0).summary(),
            "no trend",
            "{days}"
        );
    }
    assert_eq!(outlook(400.0, |day| 80.0 + 8.0 * daily_noise(day)).summary(), "no trend");
}

#[test]
fn a_growth_scenario_scales_the_peaks_and_their_trend() {
    let growing = outlook(20.0, |day| 40.0 + day).scaled(1.25, 60.0, Some(100.0));
    assert!(growing.summary().starts_with("full in 20 days"), "{growing:?}");
    let at_night = outlook(20.0, |day| if day.fract() == 0.5 { 80.0 } else { 20.0 });
    assert_eq!(at_night.scaled(1.2, 20.0, Some(100.0)).summary(), "no trend");
    assert_eq!(at_night.scaled(1.3, 20.0, Some(100.0)).summary(), "full now");
}

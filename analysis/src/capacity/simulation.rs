//! Simulated disks, in percent: sawtooth patterns must not alarm, and growth must be found three days ahead.

use std::io::Write;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::Tracker;
use crate::{DAY, HOUR, MINUTE, Point};

const DISKS: u64 = 500;
const LIMIT: f64 = 100.0;
/// The sawtooth patterns of `pattern`; the next two are for growing disks only.
const SAWTEETH: u64 = 8;
/// The tests bound rates of error, which some samples exceed by chance. So they always draw the same one.
const SEED: u64 = 49;

fn normal(random: &mut StdRng) -> f64 {
    (0..3).map(|_| random.random_range(-1.0..1.0)).sum()
}

/// Returns usage from 0 to 1, as a function of the day and the length of a step in days.
fn pattern(kind: u64, random: &mut StdRng) -> Box<dyn FnMut(f64, f64) -> f64> {
    let mut random = StdRng::seed_from_u64(random.random());
    let mut fill: f64 = random.random();
    let period = match kind {
        0 | 6 | 7 => random.random_range(2.0..24.0) / 24.0,
        1 => 7.0,
        2 => random.random_range(1.0..7.5),
        _ => random.random_range(0.1..4.0),
    };
    let (mut top, mut burst) = (1.0, 0.0);
    Box::new(move |day, step| {
        // Pattern 3 is cleaned at random times, and 4 at a high-water mark after writes at a random rate.
        fill += step / period * if kind == 4 { random.random_range(0.0..2.0) } else { 1.0 };
        if fill >= top {
            fill = if kind == 4 { random.random_range(0.0..0.4) } else { fill - top };
            top = if kind == 3 { random.random_range(0.5..1.0) } else { 1.0 };
        }
        burst = if random.random_bool(step / 3.0) {
            random.random_range(0.1..0.3)
        } else {
            burst * 0.5
        };
        match kind {
            5 => {
                if day.fract() < 0.24 {
                    (day.fract() * 6.0).min(1.0)
                } else {
                    0.0
                }
            }
            6 => (0.7 * fill + burst).min(1.0),
            7 => 0.6 * fill + if day > 3.0 + period * 10.0 { 0.4 } else { 0.0 },
            SAWTEETH.. => 0.0,
            _ => fill,
        }
    })
}

/// Returns six weeks of a disk. With growth, it becomes full after two to five weeks.
fn disk(number: u64, kind: u64, grows: bool) -> Vec<Point> {
    let random = &mut StdRng::seed_from_u64(SEED << 32 | number << 1 | u64::from(grows));
    let (step, start) =
        ([5, 15, 60][number as usize % 3] * MINUTE, random.random_range(0..7 * DAY));
    let (height, noise) = (random.random_range(5.0..40.0), random.random_range(0.0..0.5));
    let growth = if grows { 0.3 * 15.0_f64.powf(random.random()) } else { 0.0 };
    let mut top = if grows {
        LIMIT - growth * random.random_range(17.0..35.0)
    } else {
        random.random_range(60.0..93.0)
    };
    let (mut pattern, days) = (pattern(kind, random), step as f64 / DAY as f64);
    let sample = |time: i64| {
        let day = (time - start) as f64 / DAY as f64;
        top += match kind {
            8 => growth * (days + 0.7 * days.sqrt() * normal(random)),
            9 => growth * days * if time / DAY % 7 < 5 { 1.4 } else { 0.0 },
            _ => growth * days,
        };
        let below = if kind < SAWTEETH { height * (1.0 - pattern(day, days)) } else { 0.0 };
        (time, top - below + noise * normal(random))
    };
    (0..42 * DAY / step).map(|index| start + index * step).map(sample).collect()
}

/// Evaluates the disk every six hours up to `end`, and returns the times of alarms with the tracker.
fn alarms(disk: &[Point], end: i64) -> (Vec<i64>, Tracker) {
    let (mut tracker, mut alarms) = (Tracker::default(), Vec::new());
    for &(time, value) in disk.iter().take_while(|point| point.0 <= end) {
        tracker.observe(time, value);
        let exhaustion =
            ((end - time) % (6 * HOUR) == 0).then(|| tracker.outlook(Some(LIMIT)).ok()?.exhaustion);
        alarms.extend(
            exhaustion.flatten().filter(|full| full.reaches_at <= time + 7 * DAY).map(|_| time),
        );
    }
    (alarms, tracker)
}

#[test]
fn at_most_5_of_500_sawtooth_disks_ever_alarm() {
    let alarmed = |number: &u64| {
        let disk = disk(*number, number % SAWTEETH, false);
        !alarms(&disk, disk[disk.len() - 1].0).0.is_empty()
    };
    let alarmed: Vec<u64> = (0..DISKS).filter(alarmed).collect();
    writeln!(std::io::stderr(), "seed {SEED}: {} of {DISKS} sawtooth disks alarmed", alarmed.len())
        .unwrap();
    assert!(alarmed.len() <= 5, "disks {alarmed:?}");
}

#[test]
fn growing_disks_are_found_three_days_ahead_within_the_interval() {
    let (mut found, mut found_last, mut covered, mut predicted) = (0, 0, 0, 0);
    let disks = (0..).map(|number| disk(number, number % (SAWTEETH + 2), true));
    let filled =
        disks.filter_map(|disk| Some((disk.iter().find(|point| point.1 >= LIMIT)?.0, disk)));
    for (full, disk) in
        filled.filter(|(full, disk)| full - disk[0].0 >= 14 * DAY).take(DISKS as usize)
    {
        let times = alarms(&disk, full - 3 * DAY).0;
        found += u64::from(!times.is_empty());
        found_last += u64::from(times.last() == Some(&(full - 3 * DAY)));
        // A fixed day, since choosing it by the outcome would bias the coverage.
        if let Some(forecast) =
            alarms(&disk, disk[0].0 + 14 * DAY).1.outlook(Some(LIMIT)).unwrap().exhaustion
        {
            predicted += 1;
            covered += u64::from(
                (forecast.earliest..=forecast.latest.unwrap_or(i64::MAX)).contains(&full),
            );
        }
    }
    let counts =
        format!("{found} of {DISKS} growing disks found, {found_last} at exactly three days");
    writeln!(std::io::stderr(), "seed {SEED}: {counts}; {covered} of {predicted} intervals held",)
        .unwrap();
    assert!(found >= DISKS * 95 / 100 && found_last >= DISKS * 90 / 100);
    assert!((70..=92).contains(&(100 * covered / predicted)));
}

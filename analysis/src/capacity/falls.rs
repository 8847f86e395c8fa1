//! Finds clean-ups and resizes: falls in usage that last longer than a day.
//!
//! Invariant: the end of a burst is not a fall, since the daily troughs do not fall with it.

use super::history::History;
use crate::forecast::trend::{Sample, Z_80, steps};
use crate::stats::{median, median_and_spread, quantile};

/// A fall must exceed the usual daily change by this many standard deviations.
const MIN_DEVIATIONS: f64 = 4.0;

/// A fall of both the daily troughs and the daily peaks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fall {
    /// The day of the fall, in days before today.
    pub age: usize,
    /// The peak before the fall.
    pub top: Sample,
    /// The trough after the fall.
    pub bottom: Sample,
    /// The size of the fall.
    pub size: f64,
}

/// Returns the falls, oldest first, and the usual daily change between them.
pub(super) fn find(history: &History) -> Option<(Vec<Fall>, f64)> {
    let ages: Vec<usize> = history.ages().collect();
    let troughs: Vec<Sample> =
        ages.iter().map(|age| (-(*age as f64), history.troughs.get(*age))).collect();
    let (usual, threshold) = usual_change(&troughs)?;
    // The troughs of a short cycle can be very steady, and a small change in them is then no fall.
    let mut ranges: Vec<f64> = ages.iter().map(|age| history.range(*age)).collect();
    let threshold = threshold.max(median(&mut ranges)? / 3.0);
    let candidates: Vec<Fall> =
        ages.windows(2).map(|days| between(history, days[0], days[1], usual)).collect();
    let falls = join(
        candidates
            .iter()
            .filter(|fall| fall.size > threshold && peaks_follow(history, fall, usual)),
    );
    // A lone fall that is not much larger than others belongs to a short, irregular cycle, which is treated as noise.
    let rival = |lone: &Fall| {
        candidates.iter().any(|c| c.age.abs_diff(lone.age) > 1 && c.size > lone.size / 2.0)
    };
    Some((if falls.len() == 1 && rival(&falls[0]) { Vec::new() } else { falls }, usual))
}

/// Returns the median daily change, and the distance below it from which a change is a fall.
fn usual_change(troughs: &[Sample]) -> Option<(f64, f64)> {
    let mut changes = steps(troughs);
    let (usual, spread) = median_and_spread(&changes)?;
    // In a cycle of a few days, falls are frequent enough to inflate the spread, so the rises alone may measure it.
    let rises_spread = (quantile(&mut changes, 0.9)? - usual) / Z_80;
    Some((usual, (MIN_DEVIATIONS * spread.min(rises_spread)).max(usual.abs())))
}

/// Describes the change from the day with age `before` to the next day that has samples.
fn between(history: &History, before: usize, age: usize, usual: f64) -> Fall {
    let size =
        history.troughs.get(before) + usual * (before - age) as f64 - history.troughs.get(age);
    let time = history.end_of(age).midpoint(history.end_of(age + 1));
    let top = history.peaks.get(before).max(history.peaks.get(age));
    Fall { age, top: (time, top), bottom: (time, history.troughs.get(age)), size }
}

/// Returns true if the next day's peak is lower too. Until there is one, the last sample stands for it.
fn peaks_follow(history: &History, fall: &Fall, usual: f64) -> bool {
    let next = history.ages().find(|age| (1..fall.age).contains(age));
    let after = next.map_or(history.last.1, |age| history.peaks.get(age));
    fall.top.1 - after > (fall.size / 2.0 - usual.max(0.0)).max(0.0)
}

/// Joins falls on consecutive days, since a clean-up may run past midnight.
fn join<'a>(falls: impl Iterator<Item = &'a Fall>) -> Vec<Fall> {
    let mut joined: Vec<Fall> = Vec::new();
    for &fall in falls {
        match joined.last_mut() {
            Some(last) if last.age == fall.age + 1 => {
                *last = Fall { top: last.top, size: last.size + fall.size, ..fall }
            }
            _ => joined.push(fall),
        }
    }
    joined
}

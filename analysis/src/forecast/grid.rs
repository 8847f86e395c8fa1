//! Resamples a series at equal steps of local time, so that daily patterns survive daylight saving changes.
//!
//! Invariant: a step without a sample is NaN; gaps are never filled.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::{DAY, HOUR, MINUTE, Point};

/// The length of the history that is used: six weeks, or this many steps if they are longer than a day.
const MAX_DAYS: usize = 42;
/// Larger values are ignored, so that their squares are finite.
const MAX_VALUE: f64 = 1e100;

/// The recent history of a series, with one value per step.
pub(super) struct Grid<'a> {
    /// The values, oldest first. The first and the last are finite.
    pub values: Vec<f64>,
    /// The length of a step: an hour, or the input's if that is longer.
    pub step: i64,
    /// The steps per day; 1 if a day is not a multiple of the step.
    pub day: usize,
    /// The time of the last value.
    pub end: i64,
    zone: &'a TimeZone,
}

impl<'a> Grid<'a> {
    /// Returns `None` without a valid point. Of points with the same time, the last one counts.
    pub(super) fn new(points: &[Point], zone: &'a TimeZone) -> Option<Self> {
        let valid = |point: &&Point| {
            point.1.abs() < MAX_VALUE && Timestamp::from_millisecond(point.0).is_ok()
        };
        let mut points: Vec<Point> = points.iter().rev().filter(valid).copied().collect();
        points.sort_by_key(|point| -point.0);
        points.dedup_by_key(|point| point.0);
        let (end, step) = (points.first()?.0, step(&points));
        let day = if DAY % step == 0 { (DAY / step) as usize } else { 1 };
        let mut grid = Self { values: Vec::new(), step, day, end, zone };
        grid.values = grid.nearest(&points);
        Some(grid)
    }

    /// Returns the index of `time` in a forecast, whose first step is 0.
    pub(super) fn lead(&self, time: i64) -> usize {
        ((self.local(time) - self.local(self.end) + self.step / 2) / self.step - 1).max(0) as usize
    }

    /// Selects the sample nearest to each step. Means would give an interval too narrow for single samples.
    fn nearest(&self, newest_first: &[Point]) -> Vec<f64> {
        let (end, steps) = (self.local(self.end), MAX_DAYS * self.day);
        let mut best = vec![(i64::MAX, f64::NAN); steps];
        for &(time, value) in newest_first {
            let age = (end - self.local(time)).max(0);
            let index = (age + self.step / 2) / self.step;
            let Some(slot) = best.get_mut(index as usize) else { break };
            let distance = (age - index * self.step).abs();
            if distance < slot.0 {
                *slot = (distance, value);
            }
        }
        best.iter().rev().map(|slot| slot.1).skip_while(|value| value.is_nan()).collect()
    }

    fn local(&self, time: i64) -> i64 {
        let offset =
            Timestamp::from_millisecond(time).map_or(0, |time| self.zone.to_offset(time).seconds());
        time + i64::from(offset) * 1000
    }
}

/// Returns the median distance of the recent points, rounded to remove jitter.
fn step(newest_first: &[Point]) -> i64 {
    let mut gaps: Vec<i64> =
        newest_first.windows(2).take(1000).map(|pair| pair[0].0 - pair[1].0).collect();
    gaps.sort_unstable();
    let gap = gaps.get(gaps.len().saturating_sub(1) / 2).map_or(HOUR, |gap| HOUR.max(*gap));
    let unit = if gap < 6 * HOUR { 30 * MINUTE } else { HOUR };
    (gap + unit / 2) / unit * unit
}

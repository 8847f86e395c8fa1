//! The extremes of each recent day and hour. Days are UTC days.
//!
//! Invariant: samples are added in order of time, and all are finite.

use super::weekly::Weeks;
use super::window::Window;
use crate::forecast::trend::Sample;
use crate::{DAY, HOUR, Point};

/// The days that are stored: four weeks and the current day.
pub(super) const DAYS: usize = 29;
/// The hours that are stored: a day and the current hour.
pub(super) const HOURS: usize = 25;

/// A summary of the last four weeks, and the peaks of earlier ones.
#[derive(Debug, Clone, Default)]
pub(super) struct History {
    pub peaks: Window<DAYS>,
    pub troughs: Window<DAYS>,
    pub hourly_peaks: Window<HOURS>,
    pub weeks: Weeks,
    /// The last sample; meaningless while the history is empty.
    pub last: Point,
    /// The time of day of the previous day's last sample, from 0 to 1. Daily samples may be taken at any hour.
    day_end: f32,
}

impl History {
    pub(super) fn is_empty(&self) -> bool {
        self.peaks.get(0).is_nan()
    }

    /// Starts the hour of `time`, which is later than the last sample's.
    pub(super) fn advance(&mut self, time: i64) {
        let elapsed = |unit: i64| time / unit - self.last.0 / unit;
        let (hours, days) = (elapsed(HOUR), elapsed(DAY));
        self.hourly_peaks.advance(hours);
        if days > 0 {
            self.day_end = time_of_day(self.last.0) as f32;
            self.peaks.advance(days);
            self.troughs.advance(days);
        }
    }

    /// Adds a sample to the current hour.
    pub(super) fn add(&mut self, time: i64, value: f64) {
        self.hourly_peaks.update(value as f32, f32::max);
        self.peaks.update(value as f32, f32::max);
        self.troughs.update(value as f32, f32::min);
        self.weeks.add(time, value);
        self.last = (time, value);
    }

    /// Multiplies all values by a positive factor.
    pub(super) fn scale(&mut self, factor: f64) {
        let windows = [
            &mut self.peaks.0[..],
            &mut self.troughs.0,
            &mut self.hourly_peaks.0,
            &mut self.weeks.peaks[..],
        ];
        windows.into_iter().flatten().for_each(|value| *value *= factor as f32);
        self.last.1 *= factor;
    }

    /// Returns the ages of the days that have samples, oldest first. Today has age 0.
    pub(super) fn ages(&self) -> impl Iterator<Item = usize> + Clone {
        (0..DAYS).rev().filter(|age| !self.peaks.get(*age).is_nan())
    }

    /// Returns the number of days before today that have samples.
    pub(super) fn days(&self) -> usize {
        self.ages().count().saturating_sub(1)
    }

    /// Returns the distance from a day's trough to its peak.
    pub(super) fn range(&self, age: usize) -> f64 {
        self.peaks.get(age) - self.troughs.get(age)
    }

    /// Returns the highest value of the last 24 hours.
    pub(super) fn recent_peak(&self) -> f64 {
        self.hourly_peaks.max(0..HOURS).max(self.last.1)
    }

    /// Returns the end of a day, in days relative to the last sample. Today ends with that sample.
    pub(super) fn end_of(&self, age: usize) -> f64 {
        if age == 0 { 0.0 } else { f64::from(self.day_end) - time_of_day(self.last.0) - age as f64 }
    }

    /// Returns the peaks of the days younger than `before`.
    ///
    /// Today is incomplete, so the peak of the last 24 hours stands for it. It replaces yesterday's peak while the
    /// two periods mostly overlap.
    pub(super) fn daily_peaks(&self, before: usize) -> Vec<Sample> {
        let samples = self
            .ages()
            .filter(|age| *age < before)
            .map(|age| (self.end_of(age), self.peaks.get(age)));
        samples.filter(|sample| sample.0 < -0.5).chain([(0.0, self.recent_peak())]).collect()
    }
}

fn time_of_day(time: i64) -> f64 {
    time.rem_euclid(DAY) as f64 / DAY as f64
}

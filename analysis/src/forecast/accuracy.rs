//! Scores of past forecasts.
//!
//! Invariant: scores have no unit, so series in percent and in bytes can be totalled.

use super::Prediction;

/// The accuracy of the forecasts that have fallen due, of one series or of many.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Accuracy {
    judged: u32,
    covered: u32,
    /// Sum of the forecasts' absolute errors.
    error: f64,
    /// Sum of the naive model's absolute errors.
    naive_error: f64,
    /// Sum of the forecasts' signed errors.
    excess: f64,
}

impl Accuracy {
    /// Returns the number of forecasts that were compared with the actual value.
    #[must_use]
    pub fn judged(&self) -> u32 {
        self.judged
    }

    /// Returns the mean absolute error relative to the naive model's; below 1 is better than naive.
    /// `None` while the naive model has made no error.
    #[must_use]
    pub fn mase(&self) -> Option<f64> {
        (self.naive_error > 0.0).then(|| self.error / self.naive_error)
    }

    /// Returns the share of actual values within the 80 % interval, from 0 to 1.
    #[must_use]
    pub fn coverage(&self) -> Option<f64> {
        (self.judged > 0).then(|| f64::from(self.covered) / f64::from(self.judged))
    }

    /// Returns the mean signed error relative to the naive model's absolute error; positive if forecasts were too high.
    #[must_use]
    pub fn bias(&self) -> Option<f64> {
        (self.naive_error > 0.0).then(|| self.excess / self.naive_error)
    }

    /// Adds the scores of another series. Each series is weighted by its number of forecasts, whatever its unit.
    pub fn merge(&mut self, other: &Self) {
        let (ours, theirs) = (self.normalised(), other.normalised());
        *self = Self {
            judged: ours.judged.saturating_add(theirs.judged),
            covered: ours.covered.saturating_add(theirs.covered),
            error: ours.error + theirs.error,
            naive_error: ours.naive_error + theirs.naive_error,
            excess: ours.excess + theirs.excess,
        };
    }

    /// Scores one forecast, and the naive forecast of the same time, against the actual value.
    pub(crate) fn judge(&mut self, forecast: &Prediction, naive: f64, actual: f64) {
        self.judged = self.judged.saturating_add(1);
        self.covered =
            self.covered.saturating_add((forecast.lower..=forecast.upper).contains(&actual).into());
        self.error += (forecast.value - actual).abs();
        self.naive_error += (naive - actual).abs();
        self.excess += forecast.value - actual;
    }

    /// Scales the errors so that the naive model's mean error is 1.
    fn normalised(&self) -> Self {
        let scale = |sum: f64| {
            if self.naive_error > 0.0 {
                sum / self.naive_error * f64::from(self.judged)
            } else {
                0.0
            }
        };
        Self {
            error: scale(self.error),
            naive_error: scale(self.naive_error),
            excess: scale(self.excess),
            ..*self
        }
    }
}

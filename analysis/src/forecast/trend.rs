//! A linear trend through one value per day, with an 80 % interval.
//!
//! The slope is a Theil–Sen estimate, and the level is smoothed exponentially. The interval is that of exponential
//! smoothing with drift, which ranges from noise around a line to a random walk. A regression's interval alone is far
//! too narrow for random growth.
//!
//! Invariant: a single step is never a trend.

use crate::stats::median;

/// A time in days, relative to the start of the forecast, and a value.
pub(crate) type Sample = (f64, f64);

/// The 90th percentile of the standard normal distribution.
pub(crate) const Z_80: f64 = 1.2816;
/// Candidates for the weight of the newest sample in the level.
const SMOOTHING: [f64; 4] = [1.0, 0.75, 0.5, 0.25];
/// A fall is part of a cycle if the usual growth undoes it within this many days.
pub(crate) const MAX_CYCLE_DAYS: f64 = 21.0;

/// A line with its uncertainty.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Trend {
    /// The value at day 0.
    pub level: f64,
    /// The change per day; 0 unless it is significant.
    pub slope: f64,
    /// The standard error of the slope.
    pub slope_error: f64,
    /// The standard deviation of a day's lasting change.
    pub walk: f64,
    /// The standard deviation of the deviations that do not last.
    pub noise: f64,
}

impl Trend {
    /// Fits at least four samples, in order of time.
    pub(crate) fn fit(samples: &[Sample]) -> Option<Self> {
        let span = samples.get(3..)?.last()?.0 - samples[0].0;
        let samples = without_single_step(samples)?;
        let slope = theil_sen(&samples)?;
        let fits = SMOOTHING.map(|weight| (weight, smooth(&samples, slope, weight)));
        // A short random walk often looks like noise, and that mistake makes the interval too narrow.
        let penalised = |(weight, (_, error)): &(f64, (f64, f64))| error * (1.2 - 0.2 * weight);
        let (weight, (level, error)) =
            fits.into_iter().min_by(|a, b| penalised(a).total_cmp(&penalised(b)))?;
        // Approximates Student's t, since the error is itself an estimate.
        let error = error * (1.0 + 1.5 / samples.len() as f64);
        let (walk, noise) = (error * weight, error * (1.0 - weight).sqrt());
        let slope_error =
            (walk / span.sqrt()).hypot(noise * (12.0 / samples.len() as f64).sqrt() / span);
        let trend = Self { level, slope, slope_error, walk, noise };
        Some(if trend.is_significant(&samples) { trend } else { Self { slope: 0.0, ..trend } })
    }

    /// Returns the expected value after `days`.
    pub(crate) fn at(&self, days: f64) -> f64 {
        self.level + self.slope * days
    }

    /// Returns half the width of the 80 % interval after `days`.
    pub(crate) fn margin(&self, days: f64) -> f64 {
        Z_80 * (self.noise.powi(2) + self.walk.powi(2) * days + (self.slope_error * days).powi(2))
            .sqrt()
    }

    /// Requires the slope to stand out from its error, and to pass a Mann–Kendall test unless it does so by far.
    fn is_significant(&self, samples: &[Sample]) -> bool {
        let exceeds = |errors: f64| self.slope.abs() > errors * self.slope_error;
        exceeds(6.0) || (exceeds(1.3) && mann_kendall(samples) * self.slope.signum() > 2.7)
    }
}

/// Returns the median slope between samples that are at least half the series apart. Closer pairs add mostly noise.
pub(crate) fn theil_sen(samples: &[Sample]) -> Option<f64> {
    let distance = (samples.len() / 2).max(1);
    let mut slopes = Vec::with_capacity((distance + 2).pow(2) / 2);
    for (at, to) in samples.iter().skip(distance).enumerate() {
        slopes.extend(samples[..=at].iter().map(|from| slope(from, to)));
    }
    median(&mut slopes)
}

/// Returns the change per day from each sample to the next.
pub(crate) fn steps(samples: &[Sample]) -> Vec<f64> {
    samples.windows(2).map(|pair| slope(&pair[0], &pair[1])).collect()
}

fn slope(from: &Sample, to: &Sample) -> f64 {
    (to.1 - from.1) / (to.0 - from.0)
}

/// Returns the Mann–Kendall statistic in standard deviations: positive if later samples tend to be higher.
fn mann_kendall(samples: &[Sample]) -> f64 {
    let order = |from: &Sample, to: &Sample| i32::from(to.1 > from.1) - i32::from(to.1 < from.1);
    let ordered =
        |at: usize| samples[..at].iter().map(|from| order(from, &samples[at])).sum::<i32>();
    let count = samples.len() as f64;
    f64::from((0..samples.len()).map(ordered).sum::<i32>())
        / (count * (count - 1.0) * (2.0 * count + 5.0) / 18.0).sqrt()
}

/// Removes a change that is three times as large as any other, by shifting the samples before it.
/// The change may extend over two days, and a spike of one day is removed in the same way.
fn without_single_step(samples: &[Sample]) -> Option<Vec<Sample>> {
    let typical = median(&mut steps(samples))?;
    let jumps: Vec<f64> =
        samples.windows(2).map(|p| p[1].1 - p[0].1 - typical * (p[1].0 - p[0].0)).collect();
    let size = |at: usize| jumps[at].abs();
    let largest = (0..jumps.len()).max_by(|a, b| size(*a).total_cmp(&size(*b)))?;
    let others = (0..jumps.len())
        .filter(|at| at.abs_diff(largest) > 1)
        .map(size)
        .fold(typical.abs(), f64::max);
    let outliers = (0..jumps.len()).filter(|at| jumps.len() > 5 && size(*at) > 3.0 * others);
    // Without its fall, a cycle of a sawtooth would look like steady growth.
    let days_undone = -outliers.clone().map(|at| jumps[at]).sum::<f64>() / typical;
    let mut samples = samples.to_vec();
    for at in outliers.filter(|_| !(typical > 0.0 && (1.0..MAX_CYCLE_DAYS).contains(&days_undone)))
    {
        samples[..=at].iter_mut().for_each(|sample| sample.1 += jumps[at]);
    }
    Some(samples)
}

/// Returns the smoothed level at day 0, and the root mean square of the errors one sample ahead.
fn smooth(samples: &[Sample], slope: f64, weight: f64) -> (f64, f64) {
    let detrended = |sample: &Sample| sample.1 - slope * sample.0;
    let (mut level, mut squares) = (detrended(&samples[0]), 0.0);
    for (seen, sample) in samples.iter().enumerate().skip(1) {
        let error = detrended(sample) - level;
        squares += error * error;
        level += error * weight.max(1.0 / (seen + 1) as f64);
    }
    (level, (squares / (samples.len() - 2) as f64).sqrt())
}

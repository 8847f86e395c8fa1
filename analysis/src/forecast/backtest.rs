//! Replays forecasts on a series' own past, to weight the models and to measure their errors.
//!
//! Invariant: a replayed forecast uses only the values and the errors that were known at its start.

use super::grid::Grid;
use super::models::{self, COUNT, Candidates};
use crate::stats::quantile;

/// The days that are replayed.
const DAYS: usize = 21;
/// The days of history before the first replayed forecast.
const WARM_UP_DAYS: usize = 2;
/// The longest replayed horizon, in days.
const MAX_LEAD_DAYS: usize = 7;
/// The days of errors from which the weights are computed.
const WEIGHT_DAYS: usize = 14;

/// A replayed prediction of one value.
#[derive(Clone, Copy)]
pub(super) struct Outcome {
    /// The prediction of the combined models.
    pub combined: f64,
    /// The prediction of the seasonal naive model.
    pub naive: f64,
    /// The value that followed; NaN in a gap.
    pub actual: f64,
}

/// The results of the replayed forecasts.
pub(super) struct Backtest {
    /// The outcomes of each forecast by lead, oldest forecast first.
    pub runs: Vec<Vec<Outcome>>,
    /// The start of each forecast, and the absolute error of each model over its first day.
    errors: Vec<(usize, [f64; COUNT])>,
    day: usize,
}

impl Backtest {
    /// Replays a forecast every six hours or every step, far enough ahead for the margins of `leads` steps.
    pub(super) fn run(grid: &Grid<'_>, leads: usize) -> Self {
        let (values, day) = (&grid.values, grid.day);
        let mut backtest = Self { runs: Vec::new(), errors: Vec::new(), day };
        let first = (WARM_UP_DAYS * day).max(values.len().saturating_sub(DAYS * day));
        let max_leads = (values.len() / 3).min(leads + leads / 3).clamp(day, MAX_LEAD_DAYS * day);
        for start in (first..values.len())
            .step_by(day.div_ceil(4))
            .filter(|start| values[start - 1].is_finite())
        {
            let (history, future) = values.split_at(start);
            backtest.record(
                start,
                &models::predict(history, day, max_leads.min(future.len())),
                future,
            );
        }
        backtest
    }

    /// Returns the combination for a forecast that starts at index `start`. Weights fall with the fourth power of a
    /// model's error, so that similar models are averaged and a clearly better one prevails.
    pub(super) fn combination(&self, start: usize) -> impl Fn(&Candidates) -> f64 + use<> {
        let known =
            |from: usize| from + self.day <= start && from + WEIGHT_DAYS * self.day >= start;
        let total = |model: usize| {
            self.errors.iter().filter(|run| known(run.0)).map(|run| run.1[model]).sum()
        };
        let errors: [f64; COUNT] = std::array::from_fn(total);
        let best = errors.into_iter().fold(f64::INFINITY, f64::min);
        let weights = errors.map(|error| if error > best { (best / error).powi(4) } else { 1.0 });
        let sum: f64 = weights.iter().sum();
        // Averaging differences keeps a constant series exact.
        move |Candidates { models, .. }| {
            models[0]
                + models
                    .iter()
                    .zip(weights)
                    .map(|(model, weight)| (model - models[0]) * weight)
                    .sum::<f64>()
                    / sum
        }
    }

    /// Returns the outcomes of the first day of each forecast that have an actual value, with their leads.
    pub(super) fn first_days(&self) -> impl Iterator<Item = (usize, &Outcome)> {
        self.runs
            .iter()
            .flat_map(|run| run.iter().take(self.day).enumerate())
            .filter(|(_, o)| o.actual.is_finite())
    }

    /// Returns half the width of the 80 % interval for each lead, or `None` without past errors.
    ///
    /// It is a quantile of the absolute errors at similar leads. Beyond the replayed horizon it grows like a random
    /// walk's.
    pub(super) fn margins(&self, model: fn(&Outcome) -> f64, leads: usize) -> Option<Vec<f64>> {
        let replayed = self.runs.iter().map(Vec::len).max()?;
        let mut widest = 0.0_f64;
        let mut margins = Vec::new();
        for lead in 0..replayed {
            let similar = self
                .runs
                .iter()
                .flat_map(|run| run.iter().take(lead + lead / 3 + 1).skip(lead - lead / 3));
            let mut errors: Vec<_> =
                similar.map(|o| (model(o) - o.actual).abs()).filter(|e| e.is_finite()).collect();
            // The correction for small samples that conformal prediction uses.
            let share = 0.8 * (1.0 + 1.0 / self.runs.len() as f64);
            widest = widest.max(quantile(&mut errors, share).unwrap_or(0.0));
            margins.push(widest);
        }
        margins.extend(
            (replayed..leads).map(|lead| widest * ((lead + 1) as f64 / replayed as f64).sqrt()),
        );
        self.first_days().next().map(|_| margins)
    }

    fn record(&mut self, start: usize, predictions: &[Candidates], future: &[f64]) {
        let (combine, pairs) = (self.combination(start), predictions.iter().zip(future));
        let judged = pairs.clone().take(self.day).filter(|(_, actual)| actual.is_finite());
        let error = |model: usize| {
            judged.clone().map(|(step, actual)| (step.models[model] - actual).abs()).sum()
        };
        self.errors.push((start, std::array::from_fn(error)));
        self.runs.push(
            pairs
                .map(|(step, &actual)| Outcome {
                    combined: combine(step),
                    naive: step.naive,
                    actual,
                })
                .collect(),
        );
    }
}

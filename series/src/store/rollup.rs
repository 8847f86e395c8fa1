//! Downsampling of old samples.
//!
//! Each window retains its first, last, lowest and highest sample, which draw the same line (Jugel et al., "M4", VLDB
//! 2014). A counter also retains both sides of each reset, so that its increase is unchanged. All are real samples, so
//! queries need no special handling.

use crate::{Labels, Samples};

/// A downsampling rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rollup {
    /// Applies this many milliseconds after the end of a day.
    pub after: i64,
    /// The window, in milliseconds.
    pub every: i64,
}

pub(super) fn downsample(labels: &Labels, samples: &mut Samples, every: i64) {
    let is_counter =
        ["_total", "_count", "_sum", "_bucket"].iter().any(|end| labels.name().ends_with(end));
    let mut keep = vec![false; samples.times.len()];
    let mut from = 0;
    for window in
        samples.times.chunk_by(|one, next| one.div_euclid(every) == next.div_euclid(every))
    {
        let positions = from..from + window.len();
        let numbers = positions.clone().filter(|position| !samples.values[*position].is_nan());
        let by_value =
            |one: &usize, other: &usize| samples.values[*one].total_cmp(&samples.values[*other]);
        let extremes = [numbers.clone().min_by(by_value), numbers.max_by(by_value)];
        for position in extremes.into_iter().flatten().chain([positions.start, positions.end - 1]) {
            keep[position] = true;
        }
        for position in positions.clone().skip(1) {
            let (before, value) = (samples.values[position - 1], samples.values[position]);
            if is_counter && value < before || before.is_nan() != value.is_nan() {
                keep[position - 1..=position].fill(true);
            }
        }
        from = positions.end;
    }
    let mut keep = keep.into_iter();
    samples.retain(|_, _| keep.next().unwrap_or(true));
    let all = std::mem::take(&mut samples.histograms);
    let runs = all.chunk_by(|one, next| {
        one.0.div_euclid(every) == next.0.div_euclid(every) && next.1.count >= one.1.count
    });
    samples.histograms =
        runs.flat_map(|run| [run[0].clone(), run[run.len() - 1].clone()]).collect();
    samples.histograms.dedup_by_key(|(time, _)| *time);
}

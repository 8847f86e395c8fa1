//! Functions that measure the change of a series over a window.

use series::{Histogram, ResetHint};

use super::over_time::Window;
use crate::{annotations::Annotations, histogram, number::seconds, row::Value};

/// Adds an annotation if the name does not look like a counter's.
pub(super) fn check_counter_name(name: &str, annotations: &Annotations) {
    if !name.is_empty()
        && !["_total", "_sum", "_count", "_bucket"].iter().any(|end| name.ends_with(end))
    {
        annotations.info(format_args!("metric might not be a counter, name does not end in _total/_sum/_count/_bucket: {name:?}"));
    }
}

/// `rate`, `increase` and `delta`.
pub(super) fn change(window: &Window<'_>, is_counter: bool, per_second: bool) -> Option<Value> {
    window.check_unmixed()?;
    let extrapolate = |span: (i64, i64), count: usize, first: f64, increase: f64| {
        let to_zero = (is_counter && increase > 0.0 && first >= 0.0).then(|| first / increase);
        extrapolation_factor(window, span, count, to_zero)
            / if per_second { seconds(window.end - window.start) } else { 1.0 }
    };
    match (window.values, window.histograms) {
        (values @ [first, .., last], _) => {
            let pairs = || values.iter().zip(&values[1..]);
            let mut increase = last - first;
            // Resets are rare. The search is vectorised, whereas each addition waits for the one before.
            if is_counter && pairs().fold(false, |found, (before, now)| found | (now < before)) {
                pairs()
                    .filter(|(before, now)| now < before)
                    .for_each(|(before, _)| increase += before);
            }
            let span = (window.times[0], window.times[values.len() - 1]);
            Some(Value::Float(increase * extrapolate(span, values.len(), *first, increase)))
        }
        (_, all @ [(from, first), .., (to, _)]) => {
            let increase = histogram_increase(window, is_counter)?;
            let factor = extrapolate((*from, *to), all.len(), first.count, increase.count);
            Some(histogram::scaled(&increase, factor).into())
        }
        _ => None,
    }
}

/// Returns the extrapolation factor. The sampled span extends to a window edge if that is about one interval away, and
/// otherwise by half an interval. It never extends to before a counter was zero, which was `to_zero` spans ago.
fn extrapolation_factor(
    window: &Window<'_>,
    (first, last): (i64, i64),
    count: usize,
    to_zero: Option<f64>,
) -> f64 {
    let span = seconds(last - first);
    let interval = span / (count - 1) as f64;
    let reach =
        |gap: i64| if seconds(gap) >= interval * 1.1 { interval / 2.0 } else { seconds(gap) };
    let before =
        reach(first - window.start).min(to_zero.map_or(f64::INFINITY, |spans| spans * span));
    (span + before + reach(window.end - last)) / span
}

fn check_kind(window: &Window<'_>, is_counter: bool, found: &Histogram) {
    if (found.reset == ResetHint::Gauge) == is_counter {
        window.annotations.wrong_type(if is_counter { "counter" } else { "gauge" }, window.labels);
    }
}

fn combined(
    window: &Window<'_>,
    one: &Histogram,
    other: &Histogram,
    sign: f64,
) -> Option<Histogram> {
    let found = histogram::combined(one, other, sign, window.annotations);
    if found.is_none() {
        window.annotations.mixed_schemas(window.labels);
    }
    found.map(|found| Histogram { reset: ResetHint::Gauge, ..found })
}

/// Returns the increase from the first histogram to the last.
fn histogram_increase(window: &Window<'_>, is_counter: bool) -> Option<Histogram> {
    let all: Vec<&Histogram> = window.histograms.iter().map(|(_, found)| &**found).collect();
    let (first, second, last) = (all[0], all[1], all[all.len() - 1]);
    if !is_counter {
        let increase = combined(window, last, first, -1.0)?;
        [first, last].into_iter().for_each(|found| check_kind(window, false, found));
        return Some(increase);
    }
    all.iter().for_each(|found| check_kind(window, true, found));
    // After a reset, the first histogram is ignored, including its bucket layout.
    let nothing =
        Histogram { schema: second.schema, bounds: second.bounds.clone(), ..Histogram::default() };
    let mut increase = combined(
        window,
        last,
        if histogram::was_reset(first, second) { &nothing } else { first },
        -1.0,
    )?;
    for two in all[1..].windows(2) {
        increase.coarsen(if two[0].is_custom() { increase.schema } else { two[0].schema });
        if histogram::was_reset(two[0], two[1]) {
            increase = combined(window, &increase, two[0], 1.0)?;
        }
    }
    Some(increase)
}

/// `irate` and `idelta`.
pub(super) fn last_change(window: &Window<'_>, is_rate: bool) -> Option<Value> {
    let [(from, before), (to, now)] = <[_; 2]>::try_from(window.tail(2)).ok()?;
    let span = if is_rate { seconds(to - from) } else { 1.0 };
    match (before, now) {
        (Value::Float(before), Value::Float(now)) => {
            Some(Value::Float(if is_rate && now < before { now } else { now - before } / span))
        }
        (Value::Histogram(before), Value::Histogram(now)) => {
            [&before, &now].into_iter().for_each(|found| check_kind(window, is_rate, found));
            let increase = if is_rate && histogram::was_reset(&before, &now) {
                Histogram { reset: ResetHint::Gauge, ..(*now).clone() }
            } else {
                combined(window, &now, &before, -1.0)?
            };
            Some(histogram::divided(&increase, span).into())
        }
        _ => {
            window.annotations.mixed_kinds(window.labels);
            None
        }
    }
}

/// Counts the consecutive sample pairs that match a predicate. A change between float and histogram always counts.
fn count_pairs(
    window: &Window<'_>,
    floats: fn(f64, f64) -> bool,
    histograms: fn(&Histogram, &Histogram) -> bool,
) -> Option<Value> {
    let counted =
        window.samples().zip(window.samples().skip(1)).filter(|((_, before), (_, now))| {
            match (before, now) {
                (Value::Float(before), Value::Float(now)) => floats(*before, *now),
                (Value::Histogram(before), Value::Histogram(now)) => histograms(before, now),
                _ => true,
            }
        });
    Some(Value::Float(counted.count() as f64))
}

pub(super) fn resets(window: &Window<'_>) -> Option<Value> {
    count_pairs(window, |before, now| now < before, histogram::was_reset)
}

pub(super) fn changes(window: &Window<'_>) -> Option<Value> {
    let differ = |before: f64, now: f64| before != now && !(before.is_nan() && now.is_nan());
    count_pairs(window, differ, |before, now| !histogram::are_equal(before, now))
}

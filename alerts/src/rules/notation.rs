//! Notation for series and values in promtool's unit tests.

use series::{Labels, Operator, STALE};

/// Maximum number of values in one series.
const MAX_VALUES: usize = 1_000_000;

/// Parses `name{a="b"}` or `{}`.
pub(super) fn series(text: &str) -> Result<Labels, String> {
    if matches!(text.trim(), "" | "{}") {
        return Ok(Labels::default());
    }
    let all = super::with_stack(|| promql::selector(text)).map_err(|reason| reason.to_string())?;
    if all.iter().any(|one| one.operator != Operator::Equal) {
        return Err("the labels of a series may only use `=`".to_owned());
    }
    Ok(Labels::of(all.iter().map(|one| (&*one.name, &*one.value))))
}

/// Parses values such as `1 2+2x3 _ _x2 stale`. An omitted value is `None`.
pub(super) fn values(text: &str) -> Result<Vec<Option<f64>>, String> {
    if text.contains("{{") {
        return Err(
            "native histograms cannot be written in tests; use series of buckets".to_owned()
        );
    }
    let mut all = Vec::new();
    for word in text.split_whitespace() {
        let more = expand(word, MAX_VALUES - all.len());
        all.extend(more.ok_or_else(|| format!("{word:.40?} is not a value such as 1, 1+2x10, _, _x3 or stale, or expands to more than {MAX_VALUES} values"))?);
    }
    Ok(all)
}

fn expand(word: &str, remaining: usize) -> Option<Vec<Option<f64>>> {
    let (value, times) = word
        .split_once('x')
        .map_or((word, Some(0)), |(value, times)| (value, times.parse::<usize>().ok()));
    let times = times.filter(|times| *times < remaining)?;
    match value {
        "_" => return Some(vec![None; if word == "_" { 1 } else { times }]),
        "stale" => return Some(vec![Some(STALE)]),
        _ => {}
    }
    let split = |(at, _): (usize, &str)| {
        value[..at].parse::<f64>().ok().zip(value[at..].parse::<f64>().ok())
    };
    let (first, step) = value
        .parse()
        .ok()
        .map(|first| (first, 0.0))
        .or_else(|| value.match_indices(['+', '-']).find_map(split))?;
    Some(
        std::iter::successors(Some(first), |value| Some(value + step))
            .take(times + 1)
            .map(Some)
            .collect(),
    )
}

//! The signatures of functions.
//!
//! Each letter is an argument: `s` a scalar, `t` a string, `v` an instant vector, `m` a range vector, and `l` label
//! matchers. A final `?` makes the last argument optional, and a final `*` repeats it any number of times.

use super::cursor::excerpt;
use crate::ast::ValueType::{self, Matrix, Scalar, Vector};

const SIGNATURES: &[(&str, ValueType, &str)] = &[
    (
        "v",
        Vector,
        "abs absent acos acosh asin asinh atan atanh ceil cos cosh deg exp floor ln log10 log2 rad sgn",
    ),
    ("v", Vector, "sin sinh sort sort_desc sqrt tan tanh timestamp"),
    ("v", Vector, "histogram_avg histogram_count histogram_stddev histogram_stdvar histogram_sum"),
    ("v?", Vector, "day_of_month day_of_week day_of_year days_in_month hour minute month year"),
    ("m", Vector, "changes delta deriv idelta increase irate rate resets"),
    (
        "m",
        Vector,
        "absent_over_time avg_over_time count_over_time first_over_time last_over_time mad_over_time",
    ),
    (
        "m",
        Vector,
        "max_over_time min_over_time present_over_time stddev_over_time stdvar_over_time sum_over_time",
    ),
    (
        "m",
        Vector,
        "ts_of_first_over_time ts_of_last_over_time ts_of_max_over_time ts_of_min_over_time",
    ),
    ("ms", Vector, "predict_linear"),
    ("mss", Vector, "double_exponential_smoothing"),
    ("sm", Vector, "quantile_over_time"),
    ("vs", Vector, "clamp_max clamp_min"),
    ("vss", Vector, "clamp"),
    ("vs?", Vector, "round"),
    ("sv", Vector, "histogram_quantile"),
    ("ssv", Vector, "histogram_fraction"),
    ("vtss*", Vector, "histogram_quantiles"),
    ("vtttt", Vector, "label_replace"),
    ("vttt*", Vector, "label_join"),
    ("vt*", Vector, "sort_by_label sort_by_label_desc"),
    ("vl?", Vector, "info"),
    ("s", Vector, "vector"),
    ("v", Scalar, "scalar"),
    ("ss", Scalar, "max_of min_of"),
    ("", Scalar, "end pi range start step time"),
];

/// The functions of durations. In Prometheus they are keywords, so their case does not matter.
pub(super) const OF_DURATIONS: [&str; 4] = ["step", "range", "min_of", "max_of"];

/// Returns the name, argument types and result type of a function.
pub(super) fn find(name: &str) -> Result<(&'static str, &'static str, ValueType), String> {
    let mut all = SIGNATURES.iter().flat_map(|(types, returns, names)| {
        names.split(' ').map(|known| (known, *types, *returns))
    });
    match all.find(|(known, ..)| known.eq_ignore_ascii_case(name)) {
        Some(found) if found.0 == name || OF_DURATIONS.contains(&found.0) => Ok(found),
        Some((known, ..)) => Err(format!("unknown function {name:?}; did you mean {known}?")),
        None => Err(match name {
            "holt_winters" => {
                "holt_winters is named double_exponential_smoothing since Prometheus 3".to_owned()
            }
            "integral" | "start_timestamp" => {
                format!("the experimental function {name} is not supported")
            }
            _ => format!("unknown function {:?}", excerpt(name)),
        }),
    }
}

/// Returns the minimum and maximum number of arguments.
pub(super) fn count(types: &str) -> (usize, usize) {
    match types.chars().last() {
        Some('?') => (types.len() - 2, types.len() - 1),
        Some('*') => (types.len() - 2, usize::MAX),
        _ => (types.len(), types.len()),
    }
}

/// Returns the type of an argument, or `None` for label matchers.
pub(super) fn argument(types: &str, index: usize) -> Option<ValueType> {
    match types.trim_end_matches(['?', '*']).chars().take(index + 1).last() {
        Some('l') => None,
        Some('t') => Some(ValueType::String),
        Some('v') => Some(Vector),
        Some('m') => Some(Matrix),
        _ => Some(Scalar),
    }
}

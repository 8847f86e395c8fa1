//! Human-readable number formats that match Prometheus's output exactly.

/// Go's `%.4g`.
pub(super) fn four_digits(value: f64) -> String {
    general(&format!("{value:.3e}"), 4).unwrap_or_else(|| promql::format_value(value))
}

/// Go's `%v`.
pub(super) fn shortest(value: f64) -> String {
    general(&format!("{value:e}"), 6).unwrap_or_else(|| promql::format_value(value))
}

/// Omits the exponent if it is below `long`. Returns `None` for values that are not finite.
fn general(scientific: &str, long: i32) -> Option<String> {
    let (digits, exponent) = scientific.split_once('e')?;
    Some(match exponent.parse::<i32>().ok()? {
        exponent if (-4..long).contains(&exponent) => scientific.parse::<f64>().ok()?.to_string(),
        exponent => format!("{}e{exponent:+03}", digits.parse::<f64>().ok()?),
    })
}

/// Divides by `step` once per prefix used. A step below 1 scales a small number up.
fn scaled(mut value: f64, step: f64, prefixes: &[&str]) -> String {
    let mut prefix = "";
    for next in prefixes {
        let goes_on = if step < 1.0 {
            value != 0.0 && value.abs() < 1.0
        } else {
            value.is_finite() && value.abs() >= step
        };
        if goes_on {
            (value, prefix) = (if step < 1.0 { value * 1e3 } else { value / step }, next);
        }
    }
    format!("{}{prefix}", four_digits(value))
}

pub(super) fn decimal(value: f64) -> String {
    if value.abs() >= 1.0 {
        scaled(value, 1e3, &["k", "M", "G", "T", "P", "E", "Z", "Y"])
    } else {
        scaled(value, 1e-3, &["m", "u", "n", "p", "f", "a", "z", "y"])
    }
}

pub(super) fn binary(value: f64) -> String {
    scaled(value, 1_024.0, &["ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"])
}

pub(super) fn duration(seconds: f64) -> String {
    let (sign, whole) = (if seconds < 0.0 { "-" } else { "" }, seconds.abs() as u64);
    match [whole / 86_400, whole / 3_600 % 24, whole / 60 % 60, whole % 60] {
        _ if !seconds.is_finite() => four_digits(seconds),
        [0, 0, 0, _] => format!("{}s", decimal(seconds)),
        [0, 0, minutes, rest] => format!("{sign}{minutes}m {rest}s"),
        [0, hours, minutes, rest] => format!("{sign}{hours}h {minutes}m {rest}s"),
        [days, hours, minutes, rest] => format!("{sign}{days}d {hours}h {minutes}m {rest}s"),
    }
}

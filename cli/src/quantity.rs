//! Formats numbers with readable units: `23.5 GiB`, `3.2 ms`, `12 days`, `41 %`.
//!
//! Invariant: numbers that are formatted together look the same only if they are equal, so a value beyond its threshold
//! never appears to equal it.

/// A unit with its scaled forms.
#[derive(Debug)]
pub struct Unit {
    /// The names that kinds declare, which are also the suffixes of metric names.
    names: &'static [&'static str],
    /// The size of one unit on the scale of `steps`.
    size: f64,
    steps: &'static [(&'static str, f64)],
    /// A suffix such as `/s`.
    per: &'static str,
    /// The number of significant digits, unless more are needed to distinguish two numbers.
    digits: usize,
}

/// The precision of an `f64`.
const MAX_DIGITS: usize = 15;
const KIB: f64 = 1_024.0;
const SIZES: &[(&str, f64)] = &[
    ("B", 1.0),
    ("KiB", KIB),
    ("MiB", KIB * KIB),
    ("GiB", KIB * KIB * KIB),
    ("TiB", KIB * KIB * KIB * KIB),
    ("PiB", KIB * KIB * KIB * KIB * KIB),
];
const BITS: &[(&str, f64)] = &[("bit", 1.0), ("kbit", 1e3), ("Mbit", 1e6), ("Gbit", 1e9)];
const TIMES: &[(&str, f64)] =
    &[("ms", 1e-3), ("s", 1.0), ("min", 60.0), ("h", 3_600.0), (DAYS, 86_400.0)];
const DAYS: &str = "days";

const BYTES: Unit = Unit { names: &["bytes"], size: 1.0, steps: SIZES, per: "", digits: 3 };
const UNITS: &[Unit] = &[
    BYTES,
    Unit { names: &["bytes/s", "bytes_per_sec", "bytes_per_second"], per: "/s", ..BYTES },
    Unit { names: &["bits"], steps: BITS, ..BYTES },
    Unit { names: &["%", "percent"], steps: &[("%", 1.0)], digits: 2, ..BYTES },
    Unit { names: &["celsius"], steps: &[("°C", 1.0)], ..BYTES },
    Unit { names: &["ms"], size: 1e-3, steps: TIMES, digits: 2, ..BYTES },
    Unit { names: &["s", "seconds"], steps: TIMES, digits: 2, ..BYTES },
    Unit { names: &[DAYS], size: 86_400.0, steps: TIMES, digits: 2, ..BYTES },
];

impl Unit {
    /// Looks up a unit by the name that a kind declares.
    pub(crate) fn declared(name: &str) -> Option<&'static Self> {
        UNITS.iter().find(|unit| unit.names.contains(&name))
    }

    /// Infers the unit from the suffix of a metric name, as for plugin metrics. A colon separates an instance name or a
    /// disambiguating number.
    pub fn of_name(metric: &str) -> Option<&'static Self> {
        let ends = |part: &str, name: &str| {
            part.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('_'))
        };
        let of_part =
            |part: &str| UNITS.iter().find(|unit| unit.names.iter().any(|name| ends(part, name)));
        metric.split(':').find_map(of_part)
    }

    /// Formats the numbers, preserving their order.
    pub fn show(&self, numbers: &[f64]) -> Vec<String> {
        let mut digits = self.digits;
        loop {
            let texts: Vec<String> = numbers.iter().map(|n| self.text(*n, digits)).collect();
            if digits == MAX_DIGITS || are_distinguishable(numbers, &texts) {
                return texts;
            }
            digits += 1;
        }
    }

    /// Formats a number in the largest step that it reaches.
    fn text(&self, number: f64, digits: usize) -> String {
        let larger = self.steps.iter().skip(1).map(|(_, size)| *size).chain([f64::INFINITY]);
        let mut written = self.steps.iter().zip(larger).map(|((name, size), larger)| {
            let count = rounded(number * self.size / size, digits);
            let fits = if number == 0.0 { *size == self.size } else { count.abs() * size < larger };
            (fits, count, *name)
        });
        let found = written.find(|(fits, ..)| *fits);
        let (_, count, name) = found.unwrap_or((true, number, self.names[0]));
        let name = if count == 1.0 && name == DAYS { "day" } else { name };
        format!("{count} {name}{}", self.per)
    }
}

/// Formats a size in bytes.
#[expect(clippy::cast_precision_loss, reason = "three digits are shown")]
pub fn size(bytes: u64) -> String {
    BYTES.text(bytes as f64, BYTES.digits)
}

/// Rounds to `digits` significant digits, but never beyond the nearest integer.
fn rounded(number: f64, digits: usize) -> f64 {
    let short = format!("{number:.*e}", digits - 1).parse().unwrap_or(number);
    if short.fract() == 0.0 { number.round() } else { short }
}

fn are_distinguishable(numbers: &[f64], texts: &[String]) -> bool {
    let all = numbers.iter().zip(texts);
    let differs = |(number, text): (&f64, &String)| {
        all.clone().all(|(other, displayed)| (number == other) == (text == displayed))
    };
    all.clone().all(differs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn formatted(unit: &str, numbers: &[f64]) -> String {
        Unit::declared(unit).unwrap().show(numbers).join(", ")
    }

    #[test]
    fn numbers_are_scaled_to_a_readable_unit() {
        for (unit, number, text) in [
            ("bytes", 25_234_567_890.0, "23.5 GiB"),
            ("bytes", 134_217_728.0, "128 MiB"),
            ("bytes", 1_073_700_000.0, "1 GiB"),
            ("bytes", 0.0, "0 B"),
            ("bytes/s", 853_123.4, "833 KiB/s"),
            ("bits", 2_500.0, "2.5 kbit"),
            ("%", 41.3, "41 %"),
            ("%", 4.13, "4.1 %"),
            ("%", 0.0213, "0.021 %"),
            ("ms", 3.216, "3.2 ms"),
            ("ms", 853.2, "853 ms"),
            ("ms", 0.0471, "0.047 ms"),
            ("ms", 1_260.0, "1.3 s"),
            ("ms", 0.0, "0 ms"),
            ("s", 1_074_000.0, "12 days"),
            ("s", 3_599.9, "1 h"),
            ("s", 86_400.0, "1 day"),
            ("s", 13_500.0, "3.8 h"),
            ("days", 14.2, "14 days"),
            ("days", 0.5, "12 h"),
            ("days", 0.0, "0 days"),
            ("days", -3.4, "-3.4 days"),
            ("celsius", 36.64, "36.6 °C"),
        ] {
            assert_eq!(formatted(unit, &[number]), text, "{number} {unit}");
        }
        assert_eq!(size(5 << 29), "2.5 GiB");
        assert_eq!(size(u64::MAX), "16384 PiB");
    }

    #[test]
    fn a_value_near_its_limit_never_looks_equal_to_it() {
        assert_eq!(formatted("%", &[95.04, 85.0, 95.0]), "95.04 %, 85 %, 95 %");
        assert_eq!(formatted("%", &[99.97, 100.0]), "99.97 %, 100 %");
        assert_eq!(formatted("days", &[13.97, 14.0]), "13.97 days, 14 days");
        assert_eq!(
            formatted("bytes", &[1_073_741_823.0, 1_073_741_824.0]),
            "0.999999999 GiB, 1 GiB"
        );
        assert_eq!(formatted("ms", &[500.000_01, 500.0, 0.5]), "500.00001 ms, 500 ms, 0.5 ms");
        assert_eq!(formatted("%", &[95.0, 95.0]), "95 %, 95 %");
    }

    #[test]
    fn names_of_metrics_end_in_their_unit() {
        let of = |metric: &str| Unit::of_name(metric).map(|unit| unit.names[0]);
        for (metric, unit) in [
            ("_var_lib_bytes", Some("bytes")),
            ("bytes", Some("bytes")),
            ("time_seconds:2", Some("s")),
            ("disk_usage_percent:_var", Some("%")),
            ("host::disk::_used_bytes", Some("bytes")),
            ("network_io_bytes_per_sec", Some("bytes/s")),
            ("alarms", None),
            ("requests_total", None),
            ("voltage_mV", None),
            ("", None),
        ] {
            assert_eq!(of(metric), unit, "{metric}");
        }
    }
}

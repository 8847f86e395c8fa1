//! Parses performance data: `'label'=value[UOM];[warn];[crit];[min];[max]`, separated by spaces (Monitoring Plugins
//! guidelines, "Performance data" and "Threshold and ranges").

/// Maximum distance to a label's closing quote, in bytes.
const MAX_LABEL_BYTES: usize = 1_000;

/// One performance data item.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct PerfValue {
    /// The label, unquoted.
    pub(super) label: String,
    /// The measured value.
    pub(super) value: f64,
    /// The unit, as written by the plugin.
    pub(super) unit: String,
    /// The plugin's own range for WARNING.
    pub(super) warning: Option<Range>,
    /// Its range for CRITICAL.
    pub(super) critical: Option<Range>,
}

/// A range, `[@][START:]END`, in the unit of the value. It includes both ends.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Range {
    pub(super) start: f64,
    pub(super) end: f64,
    /// True if the values inside it are the bad ones.
    is_inverted: bool,
}

impl Range {
    /// Many plugins write `0;0` for thresholds that are not set.
    const ZERO: Self = Self { start: 0.0, end: 0.0, is_inverted: false };

    /// Returns `None` if the text is empty or invalid, or has another unit than the value.
    fn parse(text: &str, unit: &str) -> Option<Self> {
        let bound = |text: &str| {
            let (value, own_unit) = number(text)?;
            (own_unit.is_empty() || own_unit == unit).then_some(value)
        };
        let is_inverted = text.starts_with('@');
        let text = text.strip_prefix('@').unwrap_or(text);
        let start = match text.split_once(':') {
            None | Some(("", _)) => 0.0,
            Some(("~", _)) => f64::NEG_INFINITY,
            Some((start, _)) => bound(start)?,
        };
        let end = match text.split_once(':') {
            None => bound(text)?,
            Some((_, "")) => f64::INFINITY,
            Some((_, end)) => bound(end)?,
        };
        (start <= end).then_some(Self { start, end, is_inverted })
    }

    pub(super) fn is_violated_by(self, value: f64) -> bool {
        (self.start..=self.end).contains(&value) == self.is_inverted
    }
}

/// Parses the items of a line. Skips items without a numeric value, such as `U` (unknown).
pub(super) fn parse(line: &str) -> impl Iterator<Item = PerfValue> {
    let mut rest = line;
    let items = std::iter::from_fn(move || {
        let (label, behind) = label(rest)?;
        let end = behind.find(char::is_whitespace).unwrap_or(behind.len());
        let (value, left) = behind.split_at(end);
        rest = left;
        Some((label, value))
    });
    items.filter_map(|(label, item)| {
        let mut fields = item.split(';');
        let (value, unit) = number(fields.next()?)?;
        let mut ranges = [fields.next(), fields.next()].map(|text| Range::parse(text?, unit));
        if ranges == [Some(Range::ZERO); 2] {
            ranges = [None; 2];
        }
        let [warning, critical] = ranges;
        let label = label.trim().replace("''", "'");
        (!label.is_empty()).then(|| PerfValue {
            label,
            value,
            unit: unit.to_owned(),
            warning,
            critical,
        })
    })
}

/// Returns the next label and the text after its `=`. Many plugins do not quote labels that contain spaces.
fn label(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_start();
    let quoted = text.strip_prefix('\'').and_then(|text| {
        let near = &text[..text.floor_char_boundary(MAX_LABEL_BYTES)];
        near.find("'=").map(|end| (&text[..end], &text[end + 2..]))
    });
    quoted.or_else(|| text.split_once('='))
}

/// Parses a number and its unit. Some locales use a decimal comma.
fn number(text: &str) -> Option<(f64, &str)> {
    let is_digit = |c: char| c.is_ascii_digit() || "+-.,".contains(c);
    let end = text.find(|c| !is_digit(c)).unwrap_or(text.len());
    let (number, unit) = text.split_at(end + exponent_len(&text[end..]));
    let value: f64 = number.replace(',', ".").parse().ok()?;
    value.is_finite().then_some((value, unit))
}

/// Returns the length of an exponent such as `e3`. The unit `EB` is not an exponent.
fn exponent_len(text: &str) -> usize {
    let digits = text.strip_prefix(['e', 'E']).unwrap_or_default();
    let digits = digits.strip_prefix(['+', '-']).unwrap_or(digits);
    let rest = digits.trim_start_matches(|c: char| c.is_ascii_digit());
    if rest.len() < digits.len() { text.len() - rest.len() } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_all(line: &str) -> Vec<(String, f64, String)> {
        parse(line).map(|found| (found.label, found.value, found.unit)).collect()
    }

    #[test]
    fn ranges_follow_the_guidelines_and_an_invalid_one_is_absent() {
        for (range, expected) in [
            ("10", Some([true, false, false, true])),
            ("10s", Some([true, false, false, true])),
            ("10:", Some([true, true, false, false])),
            ("~:10", Some([false, false, false, true])),
            (":10,5", Some([true, false, false, true])),
            ("5:10", Some([true, true, false, true])),
            ("@0:10", Some([false, true, true, false])),
            ("", None),
            ("@", None),
            ("10:5", None),
            ("10ms", None),
            ("1:2:3", None),
        ] {
            let item = parse(&format!("a=1s;;{range};0")).next().unwrap();
            let violated =
                |range: Range| [-1.0, 0.0, 10.0, 11.0].map(|value| range.is_violated_by(value));
            assert_eq!(item.critical.map(violated), expected, "{range}");
        }
    }

    #[test]
    fn parses_the_formats_that_plugins_use() {
        for (line, expected) in [
            ("time=0.5s;;;0;10 size=59B;;;0", vec![("time", 0.5, "s"), ("size", 59.0, "B")]),
            ("'a b'=1 'it''s'=2%;1:;~:3", vec![("a b", 1.0, ""), ("it's", 2.0, "%")]),
            ("'a=b'=1", vec![("a=b", 1.0, "")]),
            ("free space=1 other=2", vec![("free space", 1.0, ""), ("other", 2.0, "")]),
            ("time=0,012948s;;;0,000000;10,000000", vec![("time", 0.012_948, "s")]),
            (
                "a=1e3 b=-2.5E-1s c=3EB d=+.5 e=4.",
                vec![
                    ("a", 1_000.0, ""),
                    ("b", -0.25, "s"),
                    ("c", 3.0, "EB"),
                    ("d", 0.5, ""),
                    ("e", 4.0, ""),
                ],
            ),
            ("a=U;1;2 source=cli b=1.2.3 c=inf d=NaN e=1e999 =5 f= g=6", vec![("g", 6.0, "")]),
            ("  ", vec![]),
            ("no data", vec![]),
        ] {
            let expected: Vec<_> =
                expected.into_iter().map(|(l, v, u)| (l.to_owned(), v, u.to_owned())).collect();
            assert_eq!(read_all(line), expected, "{line}");
        }
    }
}

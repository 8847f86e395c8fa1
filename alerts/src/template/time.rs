//! Times and durations. In template data they are the strings that Go prints for them.

use gotmpl::Value;
use jiff::{
    SignedDuration, Timestamp, ZonedDateTime,
    civil::DateTime,
    tz::{Offset, TimeZone},
};
use model::WallTime;

const ZERO: &str = "0001-01-01 00:00:00 +0000 UTC";
/// Elements of Go's time layouts. Each is listed before any element that is its prefix.
const LAYOUT: [(&str, &str); 21] = [
    ("January", "%B"),
    ("Monday", "%A"),
    ("Jan", "%b"),
    ("Mon", "%a"),
    ("2006", "%Y"),
    ("-07:00", "%:z"),
    ("-0700", "%z"),
    (".000", "%.3f"),
    (".999999999", "%.f"),
    ("01", "%m"),
    ("02", "%d"),
    ("_2", "%e"),
    ("03", "%I"),
    ("04", "%M"),
    ("05", "%S"),
    ("06", "%y"),
    ("15", "%H"),
    ("PM", "%p"),
    ("1", "%-m"),
    ("2", "%-d"),
    ("3", "%-I"),
];

/// Converts a time to template data. `None` becomes Go's zero time.
#[must_use]
pub fn time_value(at: Option<WallTime>) -> Value {
    let at = at.and_then(|at| Timestamp::from_millisecond(at.0).ok());
    at.map_or_else(|| ZERO.into(), |at| write(&at.to_zoned_datetime(TimeZone::UTC)))
}

fn write(local: &ZonedDateTime) -> Value {
    local.strftime("%F %T%.f %z %Z").to_string().into()
}

/// Parses a time, and returns it with the name of its zone.
fn read(text: &str) -> Option<(ZonedDateTime, &str)> {
    let (rest, name) = text.rsplit_once(' ')?;
    let (local, offset) = rest.rsplit_once(' ')?;
    let offset: i32 = offset.parse().ok()?;
    let offset =
        Offset::from_seconds((offset / 100).checked_mul(3_600)?.checked_add(offset % 100 * 60)?)
            .ok()?;
    Some((local.parse::<DateTime>().ok()?.to_zoned_datetime(TimeZone::fixed(offset)).ok()?, name))
}

/// Formats a duration as Go does.
pub(super) fn duration(seconds: f64) -> Value {
    let (sign, millis) =
        (if seconds < 0.0 { "-" } else { "" }, (seconds.abs() * 1e3).round() as u64);
    let (hours, minutes, rest) =
        (millis / 3_600_000, millis / 60_000 % 60, (millis % 60_000) as f64 / 1e3);
    Value::from(match (hours, minutes) {
        _ if (1..1_000).contains(&millis) => format!("{sign}{millis}ms"),
        (0, 0) => format!("{sign}{rest}s"),
        (0, _) => format!("{sign}{minutes}m{rest}s"),
        _ => format!("{sign}{hours}h{minutes}m{rest}s"),
    })
}

/// Parses a duration into seconds.
pub(super) fn seconds(text: &str) -> Option<f64> {
    text.parse::<SignedDuration>().ok().map(|span| span.as_secs_f64())
}

/// Calls a method of a time or a duration. Returns `None` if there is no such method.
pub(super) fn method(text: &str, name: &str, arguments: &[Value]) -> Option<Value> {
    let texts: Vec<&str> = arguments.iter().filter_map(Value::as_str).collect();
    // Go counts durations in nanoseconds.
    let span = || {
        arguments
            .first()?
            .as_int()
            .map(|nanos| nanos as f64 / 1e9)
            .or_else(|| seconds(texts.first()?))
    };
    let Some((local, zone)) = read(text) else {
        let (own, unit) = (seconds(text)?, span().filter(|unit| *unit > 0.0));
        return match name {
            "Seconds" => Some(Value::Float(own)),
            "Minutes" => Some(Value::Float(own / 60.0)),
            "Hours" => Some(Value::Float(own / 3_600.0)),
            "Round" => unit.map(|unit| duration((own / unit).round() * unit)),
            "Truncate" => unit.map(|unit| duration((own / unit).trunc() * unit)),
            "String" => Some(text.into()),
            _ => None,
        };
    };
    let at = local.timestamp();
    Some(match (name, &*texts) {
        ("Format", [layout]) => format(&local, zone, layout).into(),
        ("Unix", []) => Value::Int(at.as_second()),
        ("UnixMilli", []) => Value::Int(at.as_millisecond()),
        ("UTC" | "Local", []) => write(&at.to_zoned_datetime(TimeZone::UTC)),
        ("In", [zone]) => write(&at.in_tz(zone).ok()?),
        ("IsZero", []) => Value::Bool(text == ZERO),
        ("String", []) => text.into(),
        ("Sub", [other]) => duration(at.duration_since(read(other)?.0.timestamp()).as_secs_f64()),
        ("After", [other]) => Value::Bool(at > read(other)?.0.timestamp()),
        ("Before", [other]) => Value::Bool(at < read(other)?.0.timestamp()),
        ("Add", _) => {
            let later = local.checked_add(SignedDuration::try_from_secs_f64(span()?).ok()?).ok()?;
            format!("{} {zone}", later.strftime("%F %T%.f %z")).into()
        }
        _ => return None,
    })
}

fn format(local: &ZonedDateTime, zone: &str, mut layout: &str) -> String {
    let mut out = String::new();
    let offset =
        if local.offset().is_zero() { "Z".to_owned() } else { local.strftime("%:z").to_string() };
    while let Some(first) = layout.chars().next() {
        let own = [("MST", zone), ("Z07:00", &offset)]
            .into_iter()
            .find(|(part, _)| layout.starts_with(part));
        let known = LAYOUT.iter().find(|(part, _)| layout.starts_with(part));
        let (taken, text) = match (own, known) {
            (Some((part, text)), _) => (part.len(), text.to_owned()),
            (None, Some((part, directive))) => (part.len(), local.strftime(directive).to_string()),
            (None, None) => (first.len_utf8(), first.to_string()),
        };
        out.push_str(&text);
        layout = &layout[taken..];
    }
    out
}

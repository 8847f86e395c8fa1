//! Configuration keys and metrics of `log` checks.

use model::{
    Millis,
    check::RunsOn,
    decode::text,
    kind::{Absent, Check, CustomType, Key, KeyProblems, Metric, ValueType},
    outcome::Severity,
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::{
    allow::Devices,
    journal::{ALL_UNITS, KERNEL},
};

/// The severities of RFC 5424 in the order of their numbers, with the names that `journalctl` uses.
const PRIORITIES: [&str; 8] =
    ["emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"];
/// The patterns, units or devices of one check. Wildcards and networks cover more.
const MAX_INPUTS: usize = 32;
/// Long enough for the line of a monthly job.
pub(crate) const MAX_WINDOW: Millis = Millis::from_secs(35 * 86_400);
/// With five matches, this fills the 50 rows of a table of details.
const MAX_FOLLOWING_LINES: u64 = 9;
const PATTERN: ValueType = ValueType::Text(2_000);

/// The log that a check reads.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Input {
    Files(Vec<String>),
    Journal(Vec<String>),
    Syslog(Vec<String>),
}

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(crate) struct LogCheck {
    #[serde(flatten)]
    pub(crate) input: Input,
    #[serde(rename = "match")]
    pub(crate) alert: Option<String>,
    pub(crate) ignore: Option<String>,
    pub(crate) recover: Option<String>,
    pub(crate) expect: Option<String>,
    pub(crate) redact: Option<String>,
    priority: Option<String>,
    pub(crate) window: Millis,
    pub(crate) min_matches: Option<u64>,
    pub(crate) severity: Option<Severity>,
    #[serde(default)]
    pub(crate) quote: bool,
    #[serde(default)]
    pub(crate) following_lines: usize,
    #[serde(default)]
    pub(crate) allow_missing: bool,
    node: Option<String>,
}

impl LogCheck {
    /// Returns the number of the least urgent priority that is read.
    pub(crate) fn max_priority(&self) -> Option<usize> {
        PRIORITIES.iter().position(|name| Some(*name) == self.priority.as_deref())
    }
}

impl Check for LogCheck {
    const NAME: &'static str = "log";
    const ABOUT: &'static str =
        "Lines that appear, or fail to appear, in files, the journal or syslog messages.";
    const EXAMPLE: &'static str = "\
resources:
  - type: SERVICE
    name: shop-log
    check: { log: { files: [/var/log/shop/*.log], match: ERROR|panic, window: 15m } }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "files",
            ValueType::List(MAX_INPUTS, &FILE_PATTERN),
            "Absolute paths, which may contain `*`. Rotated copies are found automatically.",
        ),
        Key::new(
            "journal",
            ValueType::List(MAX_INPUTS, &UNIT),
            "Instead of files: systemd units, `kernel`, or `*` for the whole journal.",
        ),
        Key::new(
            "syslog",
            ValueType::List(MAX_INPUTS, &DEVICES),
            "Instead of files: the addresses or networks of devices, or host names behind a relay.",
        ),
        Key::new("match", PATTERN, "A regular expression for lines that are a problem."),
        Key::new("ignore", PATTERN, "A regular expression for lines to disregard."),
        Key::new("recover", PATTERN, "A regular expression for lines that end the problem early."),
        Key::new("expect", PATTERN, "A regular expression for a line that each window must have."),
        Key::new(
            "window",
            ValueType::Duration(Millis::from_secs(1), MAX_WINDOW),
            "The time for which a line counts.",
        )
        .defaults_to("15m"),
        Key::new(
            "min_matches",
            ValueType::Integer(1, 1_000_000_000),
            "The number of matches in the window at which the check fails.",
        )
        .or(Absent::Implied("1")),
        Key::new(
            "severity",
            ValueType::OneOf("severity", &["warning", "critical"]),
            "The health after a match or a missing line.",
        )
        .or(Absent::Implied("\"critical\"")),
        Key::new(
            "priority",
            ValueType::OneOf("priority", &PRIORITIES),
            "Reads only journal entries and syslog messages that are at least this urgent.",
        ),
        Key::new(
            "quote",
            ValueType::Bool,
            "Puts the last matching line in the reason, and so in notifications and events.",
        )
        .or(Absent::Implied("false")),
        Key::new(
            "redact",
            PATTERN,
            "A regular expression for text to hide, in addition to passwords and tokens.",
        ),
        Key::new(
            "following_lines",
            ValueType::Integer(0, MAX_FOLLOWING_LINES),
            "The number of lines to show after a match, such as a stack trace.",
        )
        .or(Absent::Implied("0")),
        Key::new("allow_missing", ValueType::Bool, "Accepts a file or unit that does not exist.")
            .or(Absent::Implied("false")),
        Key::new(
            "node",
            ValueType::Text(100),
            "The node that has the log, unless an agent runs the check.",
        )
        .or(Absent::ThisNode),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("matches", "", "Matching lines in the window."),
        Metric::new("matches_total", "", "Matching lines since the check began."),
        Metric::new("lines_total", "", "Lines read since the check began."),
        Metric::new("expected_age_seconds", "s", "Time since the last expected line.")
            .needing("a line that matches `expect`"),
        Metric::new("lag_bytes", "bytes", "Input that is left for the next check."),
        Metric::new("skipped_bytes_total", "bytes", "Input that was never matched."),
        Metric::new(
            "dropped_messages_total",
            "",
            "Messages that journald or the listener dropped.",
        ),
        Metric::new("gaps_total", "", "Checks that skipped input, or may have."),
    ]);
    const HAS_DETAILS: bool = true;
    const RUNS_IN_REGIONS: bool = false;

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        let has = |key: &str| document.contains_key(key);
        if ["files", "journal", "syslog"].into_iter().filter(|key| has(key)).count() != 1 {
            found.add("files", "set exactly one of `files`, `journal` and `syslog`");
        }
        if !has("match") && !has("expect") {
            found.add("match", "set `match` or `expect`; the pattern `.` matches every line");
        }
        for key in ["recover", "min_matches", "quote", "following_lines"] {
            if has(key) && has("expect") && !has("match") {
                found.add(key, "has no effect without `match`");
            }
        }
        for key in ["match", "ignore", "recover", "expect", "redact"] {
            match document.get(key).and_then(Value::as_str).map(tail::compile) {
                Some(Err(error)) => found.add(key, error),
                // A stray `|` would otherwise silence the check.
                Some(Ok(regex))
                    if key != "match" && regex.find("\0").is_some_and(|m| m.is_empty()) =>
                {
                    found.add(key, "matches every line, because it matches an empty text");
                }
                _ => {}
            }
        }
        if has("priority") && has("files") {
            found.add("priority", "applies only to `journal` and `syslog`");
        }
        let units = document.get("journal").and_then(Value::as_array).filter(|all| all.len() > 1);
        if units.into_iter().flatten().any(|unit| unit == KERNEL || unit == ALL_UNITS) {
            found.add("journal", "`kernel` and `*` cannot be combined with other units");
        }
    }

    fn runs(&self) -> RunsOn {
        self.node.clone().map_or(RunsOn::Anywhere, RunsOn::On)
    }
}

pub(crate) const ABSOLUTE_PATH: ValueType = ValueType::Custom(&CustomType {
    read: |value| absolute_path(value).map(Value::from),
    schema: || json!({"title": "path", "type": "string", "pattern": "^/"}),
});

const FILE_PATTERN: ValueType = ValueType::Custom(&CustomType {
    read: |value| {
        let pattern = absolute_path(value)?;
        if pattern.contains("**") {
            return Err("`**` is not supported; write `*` for each level of directories".to_owned());
        }
        glob::Pattern::new(&pattern).map_err(|error| error.msg.to_owned())?;
        Ok(pattern.into())
    },
    schema: || json!({"title": "path", "type": "string", "pattern": "^/"}),
});

/// A unit's name as in systemd.unit(5), in which `*` is a wildcard.
pub(crate) const UNIT: ValueType = ValueType::Custom(&CustomType {
    read: |value| {
        let unit = text(255)(value)?;
        let is_valid = |c: char| c.is_ascii_alphanumeric() || ":-_.\\@*".contains(c);
        if !unit.chars().all(is_valid) || unit.contains("**") {
            return Err("expected the name of a unit, such as shop.service".to_owned());
        }
        Ok(unit.into())
    },
    schema: || json!({"title": "unit", "type": "string", "minLength": 1}),
});

pub(crate) const DEVICES: ValueType = ValueType::Custom(&CustomType {
    read: |value| {
        let devices = text(255)(value)?.to_ascii_lowercase();
        Devices::parse(&devices).map(|_| devices.into())
    },
    schema: || json!({"title": "device", "type": "string", "minLength": 1}),
});

fn absolute_path(value: &Value) -> Result<String, String> {
    // PATH_MAX of Linux.
    let path = text(4_096)(value)?;
    if !path.starts_with('/') || path.split('/').any(|part| part == "..") {
        return Err("expected an absolute path without `..`".to_owned());
    }
    Ok(path)
}

//! The configuration keys of a profile.

use std::collections::{BTreeMap, BTreeSet};

use model::{
    decode::word,
    kind::{CustomType, Key, KeyProblems, SCALAR, SCALARS, ValueType},
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{Oid, Profile, Reading};

const MAX_PROFILES: usize = 32;
/// Maximum number of entries in each list or map of a profile.
const MAX_ENTRIES: usize = 32;
/// Maximum length of a name or description, in bytes.
const MAX_NAME: usize = 60;

/// The source's key `profiles`.
pub(crate) const KEY: Key = Key::new(
    "profiles",
    ValueType::List(MAX_PROFILES, &ValueType::Object(PROFILE)),
    "Additional device profiles, which take precedence over the built-in ones.",
);

const OID: ValueType = ValueType::Custom(&CustomType {
    read: |value| {
        let text = word(value)?;
        Oid::try_from(text.clone()).map(|_| text.into())
    },
    schema: || json!({"title": "OID", "type": "string"}),
});

const IDENTIFIER: ValueType = ValueType::Custom(&CustomType {
    read: identifier,
    schema: || json!({"title": "name", "type": "string", "pattern": "^[a-zA-Z][a-zA-Z0-9_]*$"}),
});

const NUMBER: ValueType = ValueType::Number(-1e18, 1e18);
const TEXT: ValueType = ValueType::Text(MAX_NAME);
const MEANINGS: ValueType = ValueType::Map(MAX_ENTRIES, &SCALAR);

const PROFILE: &[Key] = &[
    Key::new("name", TEXT, "Name of the profile.").required(),
    Key::new(
        "object_ids",
        ValueType::List(MAX_ENTRIES, &OID),
        "Prefixes of `sysObjectID`. Without them, the profile applies to all devices.",
    ),
    Key::new(
        "cpu",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(USAGE)),
        "Sources of the CPU usage. The first one that the device has is used.",
    ),
    Key::new(
        "memory",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(USAGE)),
        "Sources of the memory usage. The first one that the device has is used.",
    ),
    Key::new(
        "temperature",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(TEMPERATURE)),
        "Temperatures in °C.",
    ),
    Key::new(
        "states",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(STATE)),
        "States of parts, such as fans.",
    ),
    Key::new("metrics", ValueType::List(MAX_ENTRIES, &ValueType::Object(METRIC)), "Other numbers."),
    Key::new("sensors", ValueType::Object(SENSORS), "Additions to ENTITY-SENSOR-MIB."),
    Key::new("bgp", ValueType::Object(BGP), "Table of BGP peers that replaces that of BGP4-MIB."),
    Key::new("ignore_memory", ValueType::Bool, "True if high memory usage is no fault."),
    Key::new(
        "ignore_storage",
        ValueType::List(MAX_ENTRIES, &ValueType::Text(255)),
        "Values of `hrStorageDescr` that may be full. `*` matches any text.",
    ),
];

const NAME: Key = Key::new("name", IDENTIFIER, "Name of the time series.");
const VALUE: Key = Key::new("oid", OID, "Scalar, column or instance with the value.");
const LABEL: Key = Key::new("label", OID, "Column with the names of the rows.");
const INDEX: Key =
    Key::new("index_label", IDENTIFIER, "Label for the row's index, if not `index`.");
const ONLY: Key =
    Key::new("only", ValueType::Object(FILTER), "Selects the rows that match, once an hour.");
const UNLESS: Key =
    Key::new("unless", ValueType::Object(FILTER), "Skips the rows that match, once an hour.");
const PART: Key = Key::new("part", TEXT, "Subject of messages, such as `fan`.");
const SELF_TEST: Key = Key::new(
    "self_test",
    ValueType::Object(FILTER),
    "State of a running self-test, during which a fault must last for 10 minutes.",
);
const SCALE: Key = Key::new("scale", NUMBER, "Factor for the value, such as 0.1 for tenths.");

const FILTER: &[Key] = &[
    Key::new("oid", OID, "Column to test.").required(),
    Key::new("is", SCALARS, "Values that match, in any case. `*` matches any text.").required(),
];

const USAGE: &[Key] = &[
    NAME,
    Key::new("oid", OID, "Scalar, column or instance with the usage in percent."),
    Key::new("used", OID, "Amount in use. Two of `used`, `free` and `total` replace `oid`."),
    Key::new("free", OID, "Free amount."),
    Key::new("total", OID, "Total amount."),
    Key::new("after", TEXT, "Text that precedes the number, if `oid` is a string with several."),
    Key::new("idle", ValueType::Bool, "True if `oid` is the unused percentage."),
    Key::new("average", ValueType::Bool, "Uses the mean of the rows instead of the highest."),
    SCALE,
    LABEL,
    INDEX,
    ONLY,
    UNLESS,
];

const TEMPERATURE: &[Key] = &[
    NAME.required(),
    VALUE.required(),
    Key::new("limit", OID, "Column with the device's own limit; above it is WARNING."),
    SCALE,
    LABEL,
    INDEX,
    ONLY,
    UNLESS,
];

const STATE: &[Key] = &[
    NAME.required(),
    VALUE.required(),
    PART,
    Key::new("warning", MEANINGS, "Values that are WARNING, each with its meaning."),
    Key::new("critical", MEANINGS, "Values that are CRITICAL, each with its meaning."),
    Key::new(
        "after_working",
        MEANINGS,
        "Values of an empty slot, each with its meaning. They are WARNING if the part has worked.",
    ),
    SELF_TEST,
    Key::new("ok", SCALARS, "Healthy values. If set, any unlisted value is WARNING."),
    Key::new(
        "bits",
        ValueType::Bool,
        "True if `oid` is a bit string. The values are then bit numbers, from 0.",
    ),
    Key::new(
        "per_port",
        ValueType::Bool,
        "True if the index is an `ifIndex`. Only ports that are up are judged.",
    ),
    Key::new(
        "count",
        OID,
        "Scalar with the number of rows, for a table of alarms whose rows come and go.",
    ),
    LABEL,
    INDEX,
    ONLY,
    UNLESS,
];

const METRIC: &[Key] = &[
    NAME.required(),
    VALUE.required(),
    Key::new("metric", IDENTIFIER, "Name of a metric of the device, set to the highest row."),
    PART,
    SELF_TEST,
    Key::new("min", NUMBER, "A lower value means that the device does not know it."),
    Key::new("max", NUMBER, "A higher value means that the device does not know it."),
    Key::new("warning_above", NUMBER, "A higher value is WARNING."),
    Key::new("critical_above", NUMBER, "A higher value is CRITICAL."),
    Key::new("warning_below", NUMBER, "A lower value is WARNING."),
    Key::new("critical_below", NUMBER, "A lower value is CRITICAL."),
    SCALE,
    LABEL,
    INDEX,
    ONLY,
    UNLESS,
];

const SENSORS: &[Key] = &[
    Key::new("table", OID, "Entry of another table with the columns of `entPhySensorEntry`."),
    Key::new("thresholds", OID, "Entry of a table with the columns of `entSensorThresholdEntry`."),
    Key::new("warning", OID, "Column with each sensor's upper limit for WARNING."),
    Key::new("critical", OID, "Column with each sensor's upper limit for CRITICAL."),
    Key::new("minimum", OID, "Column with each sensor's lower limit for WARNING."),
];

const BGP: &[Key] = &[
    Key::new("state", OID, "Column like `bgpPeerState`, whose index ends with the peer's address.")
        .required(),
    Key::new("admin_status", OID, "Column like `bgpPeerAdminStatus`.").required(),
];

fn identifier(value: &Value) -> Result<Value, String> {
    let name = word(value)?;
    let is_valid = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && name.len() <= MAX_NAME;
    match name.as_str() {
        "up" | "descr" => Err(format!("`{name}` is reserved; choose another name")),
        _ if is_valid => Ok(name.into()),
        _ => Err(format!("expected a letter, then letters, digits or `_`; at most {MAX_NAME}")),
    }
}

/// Rejects the combinations of keys in a source's profiles that cannot work.
pub(crate) fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
    let profiles = document.get(KEY.name).and_then(Value::as_array).into_iter().flatten();
    for (position, profile) in profiles.enumerate() {
        // A profile with a rejected value has been reported already.
        let Ok(profile) = Profile::deserialize(profile) else { continue };
        for problem in problems(&profile) {
            found.add(&format!("{}/{position}", KEY.name), problem);
        }
    }
}

fn problems(profile: &Profile) -> Vec<String> {
    let (mut problems, mut names) = (Vec::new(), BTreeSet::new());
    let sections = [
        ("cpu", &profile.cpu),
        ("memory", &profile.memory),
        ("temperature", &profile.temperature),
        ("states", &profile.states),
        ("metrics", &profile.metrics),
    ];
    for (section, readings) in sections {
        for (number, reading) in (1..).zip(readings) {
            let is_repeated = reading.name.as_ref().is_some_and(|name| !names.insert(name));
            let repeated =
                is_repeated.then_some("has the `name` of an earlier entry; choose another");
            let found = repeated.or_else(|| problem(reading, matches!(section, "cpu" | "memory")));
            problems.extend(found.map(|text| format!("entry {number} of `{section}` {text}")));
        }
    }
    problems
}

fn problem(reading: &Reading, is_usage: bool) -> Option<&'static str> {
    let amounts = [&reading.used, &reading.free, &reading.total].into_iter().flatten().count();
    let faulty = [&reading.warning, &reading.critical, &reading.after_working];
    let mut values = faulty.into_iter().flat_map(BTreeMap::keys).chain(&reading.ok);
    let mut listed = BTreeSet::new();
    if is_usage && !matches!((&reading.oid, amounts), (Some(_), 0) | (None, 2)) {
        Some("needs either `oid` with a percentage, or two of `used`, `free` and `total`")
    } else if amounts > 0 && (reading.idle || reading.scale.is_some() || reading.after.is_some()) {
        Some("has `after`, `idle` or `scale`, which apply only to `oid`")
    } else if reading.scale == Some(0.0) {
        Some("has a `scale` of 0, which makes every value 0")
    } else if !values.all(|value| listed.insert(value.to_ascii_lowercase())) {
        Some("lists a value more than once under `ok`, `warning`, `critical` and `after_working`")
    } else {
        None
    }
}

//! Alert labels and their fingerprints.

use std::{collections::BTreeMap, fmt, str::FromStr};

use model::decode::word;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Labels or annotations, by name.
pub type Labels = BTreeMap<String, String>;

/// The label with the name of an alert.
pub const NAME: &str = "alertname";

/// The id of a set of labels: the same as in Alertmanager, FNV-1a over names and values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Fingerprint(u64);

impl Fingerprint {
    /// Returns the fingerprint of these labels.
    #[must_use]
    pub fn of(labels: &Labels) -> Self {
        let texts = labels.iter().flat_map(|(name, value)| [name, value]);
        let bytes = texts.flat_map(|text| text.bytes().chain([0xff]));
        Self(bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        }))
    }

    /// The id to try if this one is taken.
    pub(crate) fn next(self) -> Self {
        Self(self.0.wrapping_add(1))
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for Fingerprint {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

/// Builds labels from pairs. Empty values are dropped, and the last value of a duplicate name wins.
pub fn labels<N: Into<String>, V: Into<String>>(pairs: impl IntoIterator<Item = (N, V)>) -> Labels {
    let mut all: Labels =
        pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
    all.retain(|_, value| !value.is_empty());
    all
}

/// Formats labels as `{name="value", …}`.
#[must_use]
pub fn format_labels(labels: &Labels) -> String {
    let pairs: Vec<_> = labels.iter().map(|(name, value)| format!("{name}={value:?}")).collect();
    format!("{{{}}}", pairs.join(", "))
}

/// Returns the value of a label; empty if it is missing.
pub(crate) fn value<'a>(labels: &'a Labels, name: &str) -> &'a str {
    labels.get(name).map_or("", String::as_str)
}

/// Decodes labels from a document.
///
/// # Errors
///
/// Fails if the value is not a map of scalars, or a name is empty.
pub fn decode_labels(value: &Value) -> Result<Labels, String> {
    let all = value.as_object().ok_or("expected names and values, such as {team: shop}")?;
    let pair = |(name, value): (&String, &Value)| match value {
        _ if name.is_empty() => Err("a name is empty".to_owned()),
        Value::Null => Ok((name.clone(), String::new())),
        _ => word(value)
            .map(|value| (name.clone(), value))
            .map_err(|reason| format!("{name}: {reason}; a template needs quotes")),
    };
    all.iter().map(pair).collect()
}

//! The section `history`, which its crate reads.

use std::path::PathBuf;

use history::{Reading, Settings};
use model::decode::{Fields, Problems};
use serde_json::Value;

use super::{
    place::{Source, Sources},
    text, yaml,
};

/// The most values of a file of targets.
const MOST_VALUES: usize = 1_000_000;

pub(super) fn decode(
    root: &mut Fields<'_>,
    place: &dyn Fn(&str, &str) -> PathBuf,
    problems: &Problems,
) -> Settings {
    Settings::decode(root.object("history"), &Reading { problems, place, parse_yaml })
}

/// Reads a file of targets in YAML or JSON, in any encoding. Label values keep their spelling, as in Prometheus.
pub(super) fn parse_yaml(bytes: &[u8]) -> Result<Value, String> {
    let (source, mut budget) = (Sources::default().add(Source::File(String::new())), MOST_VALUES);
    let parsed = yaml::parse_as_written(&text::decode(bytes.to_vec())?, source, &mut budget);
    match parsed.faults.first() {
        Some(fault) => Err(format!("line {}: {}", fault.spot.line, fault.detail)),
        None => Ok(parsed.tree.map_or(Value::Null, |tree| tree.value)),
    }
}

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

/// A file of targets is read as the configuration is, whatever it was saved with.
fn parse_yaml(bytes: &[u8]) -> Result<Value, String> {
    let (source, mut budget) = (Sources::default().add(Source::File(String::new())), MOST_VALUES);
    let parsed = yaml::parse(&text::decode(bytes.to_vec())?, source, &mut budget);
    match parsed.faults.first() {
        Some(fault) => Err(format!("line {}: {}", fault.spot.line, fault.detail)),
        None => Ok(parsed.tree.map_or(Value::Null, |tree| tree.value)),
    }
}

//! Files in the formats of Prometheus and Alertmanager, in which scalars such as `1.10` keep their spelling.

use std::path::Path;

use model::decode::{Fields, Problems};
use serde_json::Value;

use crate::{
    ConfigProblem, InvalidConfig, MAX_VALUES,
    files::Reader,
    location::{Source, Sources},
    text, yaml,
};

/// The maximum number of values in a file of scrape targets.
const MAX_TARGET_VALUES: usize = 1_000_000;

/// Reads a file with the same parser and encodings as the configuration, and passes its keys to `read`. Returns all
/// errors, sorted by line.
pub fn document(file: &Path, read: &mut dyn FnMut(&mut Fields<'_>)) -> Vec<ConfigProblem> {
    let (errors, _) = values(file, &mut |value, problems| {
        let empty = serde_json::json!({});
        if let Some(fields) =
            Fields::new(if value.is_null() { &empty } else { &*value }, "", problems)
        {
            fields.decode_all(&mut *read);
        }
    });
    errors
}

/// Like [`document`], for a decoder that adapts the values first. It must not move items of lists. Returns the warnings
/// after the errors.
pub fn values(
    file: &Path,
    read: &mut dyn FnMut(&mut Value, &Problems),
) -> (Vec<ConfigProblem>, Vec<ConfigProblem>) {
    let mut warnings = Vec::new();
    let (mut sources, mut budget, mut found) = (Sources::default(), MAX_VALUES, Vec::new());
    let mut reader = Reader::new(&mut sources, &mut budget, &mut found);
    reader.parse = yaml::parse_as_written;
    if let Some(mut tree) = reader.read_file(file) {
        let problems = Problems::default();
        read(&mut tree.value, &problems);
        let locate = |problem| ConfigProblem::located(&sources, &tree.locations, problem);
        warnings.extend(problems.take_warnings().into_iter().map(locate));
        found.extend(problems.into_vec().into_iter().map(locate));
    }
    (InvalidConfig::new(found).problems, InvalidConfig::new(warnings).problems)
}

/// Reads a file of targets in YAML or JSON, in any encoding. Label values keep their spelling, as in Prometheus.
///
/// # Errors
/// The first syntax error, with its line.
pub fn parse_yaml(bytes: &[u8]) -> Result<Value, String> {
    let (source, mut budget) =
        (Sources::default().add(Source::File(String::new())), MAX_TARGET_VALUES);
    let parsed = yaml::parse_as_written(&text::decode(bytes.to_vec())?, source, &mut budget);
    match parsed.errors.first() {
        Some(error) => Err(format!("line {}: {}", error.location.line, error.detail)),
        None => Ok(parsed.tree.map_or(Value::Null, |tree| tree.value)),
    }
}

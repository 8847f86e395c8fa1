//! Decodes the `history` section (through its crate) and the `prometheus.yml` that it refers to.

use std::{
    cell::RefCell,
    path::{Path, PathBuf},
};

use config::prometheus::{parse_yaml, values};
use history::{FileReader, Settings, SettingsContext};
use model::{decode::Problems, kind::Table};
use serde_json::Value;

use super::{ConfigProblem, digests::IncludedFiles};

/// Also returns the warnings about the files that the section names.
pub(super) fn decode(
    table: &Table<'_>,
    resolve_path: &dyn Fn(&str, &str) -> PathBuf,
    files: &IncludedFiles,
) -> (Settings, Vec<ConfigProblem>) {
    let warnings = RefCell::new(Vec::new());
    let read_file = |file: &Path, read: &mut dyn FnMut(&mut Value, &Problems)| {
        let (errors, found) = values(file, read);
        files.add("history", file);
        warnings.borrow_mut().extend(found);
        errors.iter().map(ToString::to_string).collect()
    };
    let settings = Settings::decode(table, &context(resolve_path, &read_file));
    (settings, warnings.into_inner())
}

pub(super) fn context<'a>(
    resolve_path: &'a dyn Fn(&str, &str) -> PathBuf,
    read_file: FileReader<'a>,
) -> SettingsContext<'a> {
    SettingsContext {
        resolve_path,
        parse_yaml,
        read_file,
        #[cfg(feature = "aws")]
        ec2: source_aws::ec2_targets,
        #[cfg(not(feature = "aws"))]
        ec2: |_| Err(crate::kinds::missing_feature("aws")),
        is_prometheus_file: false,
    }
}

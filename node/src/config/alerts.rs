//! Decodes the `alerts` section (through its crate) and the files that it refers to.

use std::{
    cell::RefCell,
    path::{Path, PathBuf},
};

use model::{
    decode::{Fields, Problems},
    kind::Table,
};
use pager::{Settings, SettingsContext};

use super::{ConfigProblem, Listen, digests::IncludedFiles, document_with_warnings};

/// Also returns the warnings about the files that the section names.
pub(super) fn decode(
    table: &Table<'_>,
    listen: &Listen,
    prometheus: &history::Alerting,
    resolve_path: &dyn Fn(&str, &str) -> PathBuf,
    problems: &Problems,
    files: &IncludedFiles,
) -> (Settings, Vec<ConfigProblem>) {
    let warnings = RefCell::new(Vec::new());
    let document = |file: &Path, read: &mut dyn FnMut(&mut Fields<'_>)| {
        let (errors, found) = document_with_warnings(file, read);
        files.add("alerts", file);
        warnings.borrow_mut().extend(found);
        errors.iter().map(ToString::to_string).collect()
    };
    if let Some(patterns) = table.raw("templates") {
        files.add_templates(&resolve_path(&table.at("receivers"), ""), patterns);
    }
    let host = if listen.http.ip().is_unspecified() {
        format!("localhost:{}", listen.http.port())
    } else {
        listen.http.to_string()
    };
    let default_url = format!("{}://{host}", if listen.tls.is_some() { "https" } else { "http" });
    let settings = Settings::decode(
        table,
        &SettingsContext { problems, resolve_path, document: &document, default_url, prometheus },
    );
    (settings, warnings.into_inner())
}

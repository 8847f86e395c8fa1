//! The section `alerts`, which its crate reads, and the files that it names.

use std::{
    cell::RefCell,
    path::{Path, PathBuf},
};

use model::decode::{Fields, Problems};
use pager::{Reading, Settings};

use super::{ConfigProblem, Invalid, Listen, MAX_VALUES, files::Reader, place::Sources};

/// Also returns the warnings about the files that the section names.
pub(super) fn decode(
    root: &mut Fields<'_>,
    listen: &Listen,
    place: &dyn Fn(&str, &str) -> PathBuf,
    problems: &Problems,
) -> (Settings, Vec<ConfigProblem>) {
    let warnings = RefCell::new(Vec::new());
    let document = |file: &Path, read: &mut dyn FnMut(&mut Fields<'_>)| {
        let (errors, found) = document_with_warnings(file, read);
        warnings.borrow_mut().extend(found);
        errors.iter().map(ToString::to_string).collect()
    };
    let host = if listen.http.ip().is_unspecified() {
        format!("localhost:{}", listen.http.port())
    } else {
        listen.http.to_string()
    };
    let own_url = format!("{}://{host}", if listen.tls.is_some() { "https" } else { "http" });
    let settings = Settings::decode(
        root.object("alerts"),
        &Reading { problems, place, document: &document, own_url },
    );
    (settings, warnings.into_inner())
}

/// Reads a file as the configuration is read, whatever it was saved with, and hands its keys to `read`. Returns all that is
/// wrong, in the order of the lines.
pub(crate) fn document(file: &Path, read: &mut dyn FnMut(&mut Fields<'_>)) -> Vec<ConfigProblem> {
    document_with_warnings(file, read).0
}

/// Like [`document`], and returns the warnings after the errors.
pub(crate) fn document_with_warnings(
    file: &Path,
    read: &mut dyn FnMut(&mut Fields<'_>),
) -> (Vec<ConfigProblem>, Vec<ConfigProblem>) {
    let mut warnings = Vec::new();
    let (mut sources, mut budget, mut found) = (Sources::default(), MAX_VALUES, Vec::new());
    let mut reader = Reader::new(&mut sources, &mut budget, &mut found);
    reader.parse = super::yaml::parse_as_written;
    if let Some(tree) = reader.one(file) {
        let (problems, empty) = (Problems::default(), serde_json::json!({}));
        if let Some(fields) =
            Fields::new(if tree.value.is_null() { &empty } else { &tree.value }, "", &problems)
        {
            fields.whole(read);
        }
        let locate = |problem| ConfigProblem::located(&sources, &tree.place, problem);
        warnings.extend(problems.take_warnings().into_iter().map(locate));
        found.extend(problems.into_vec().into_iter().map(locate));
    }
    (Invalid::new(found).problems, Invalid::new(warnings).problems)
}

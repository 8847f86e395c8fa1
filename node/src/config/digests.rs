//! Digests of the sections that must be the same on all nodes.
//!
//! Invariant: layout, comments, the order of keys and the paths of a node's own files do not affect a digest.

use std::{cell::RefCell, collections::BTreeMap, path::Path};

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::kinds::KINDS;

/// The sections to compare, in addition to those of kinds.
const SECTIONS: [&str; 11] = [
    "actions",
    "alerts",
    "analysis",
    "auth",
    "defaults",
    "history",
    "links",
    "secrets",
    "sinks",
    "status_pages",
    "targets",
];

/// The SHA-256 of each section. Sections contain passwords, so only other nodes may see these.
pub(crate) type Digests = BTreeMap<String, [u8; 32]>;

/// The digests of the YAML files that each section includes, such as routes and rules.
#[derive(Default)]
pub(super) struct IncludedFiles(RefCell<BTreeMap<&'static str, Vec<[u8; 32]>>>);

impl IncludedFiles {
    /// Adds a file. Its decoder reports its problems.
    pub(super) fn add(&self, section: &'static str, file: &Path) {
        let _ = config::prometheus::values(file, &mut |value, _| {
            self.0.borrow_mut().entry(section).or_default().push(digest(value.clone()));
        });
    }
}

pub(super) fn of(document: &Value, files: &IncludedFiles) -> Digests {
    let names = SECTIONS.into_iter().chain(KINDS.sections().map(|section| section.name));
    let of_section = |name: &'static str| {
        // `auth: {}` turns authentication on. Any other empty section equals an absent one.
        let is_set = |value: &&Value| name == "auth" || ![json!({}), json!([])].contains(value);
        let section = document.get(name).filter(is_set);
        (name.to_owned(), digest(json!([section, files.0.borrow().get(name)])))
    };
    names.map(of_section).collect()
}

fn digest(mut value: Value) -> [u8; 32] {
    normalize(&mut value);
    value.sort_all_objects();
    Sha256::digest(value.to_string()).into()
}

fn normalize(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(normalize),
        Value::Object(map) => {
            map.retain(|key, value| !value.is_null() && key != "redirect_url");
            for (key, value) in map {
                match (key.rsplit('_').next(), value) {
                    (Some("file"), Value::Object(sink)) => drop(sink.remove("path")),
                    (Some("file" | "files" | "kubeconfig"), path) => *path = Value::Null,
                    (_, value) => normalize(value),
                }
            }
        }
        _ => {}
    }
}

//! Digests of the sections that must be the same on all nodes.
//!
//! Invariant: layout, comments, the order of keys and the paths of a node's own files do not affect a digest.

use std::{cell::RefCell, collections::BTreeMap, fs::File, io::Read, path::Path};

use model::redact::redact_configuration;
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

/// Keys for which an empty value equals none. That is not so for others, such as `auth: {}` or `group_by: []`.
const COLLECTIONS: [&str; 12] = [
    "annotations",
    "defaults",
    "depends_on",
    "external_labels",
    "headers",
    "inhibit_rules",
    "labels",
    "resources",
    "routes",
    "rule_files",
    "sources",
    "templates",
];

const MAX_TEMPLATE_BYTES: u64 = 16 << 20;

/// The SHA-256 of each section. Sections contain passwords, so only other nodes may see these.
pub(crate) type Digests = BTreeMap<String, [u8; 32]>;

/// The digests of the included files after redaction, so that the API offers no way to guess their passwords.
#[derive(Debug, Clone, Default)]
pub(crate) struct IncludedDigest(Vec<u8>);

impl IncludedDigest {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Makes the digest of a document cover the files, too.
    pub(crate) fn extend(&self, digest: String) -> String {
        if self.is_empty() {
            return digest;
        }
        let both = Sha256::digest([digest.as_bytes(), &self.0].concat());
        format!("sha256:{}", model::hexadecimal(&both))
    }
}

/// The digests of the files that each section includes, such as routes and rules. Their decoders report any problems.
#[derive(Default)]
pub(super) struct IncludedFiles {
    by_section: RefCell<BTreeMap<&'static str, Vec<[u8; 32]>>>,
    redacted: RefCell<IncludedDigest>,
}

impl IncludedFiles {
    /// Adds a YAML file, and the notification templates that it names.
    pub(super) fn add(&self, section: &'static str, file: &Path) {
        let _ = config::prometheus::values(file, &mut |value, _| {
            self.add_content(section, value);
            self.add_templates(file.parent().unwrap_or(file), &value["templates"]);
        });
    }

    pub(super) fn add_templates(&self, base: &Path, patterns: &Value) {
        let patterns = patterns.as_array().into_iter().flatten().filter_map(Value::as_str);
        let files = patterns.flat_map(|pattern| history::files(&base.join(pattern))).flatten();
        for file in files.filter(|file| file.is_file()).flat_map(File::open) {
            let text = std::io::read_to_string(file.take(MAX_TEMPLATE_BYTES));
            self.add_content("alerts", &text.unwrap_or_default().into());
        }
    }

    pub(super) fn into_redacted(self, document: &Value) -> IncludedDigest {
        // Patterns count even if they match nothing, so that deleting the last file is detected.
        if ["rule_files", "templates"].iter().any(|key| !is_unset(key, &document["alerts"][key])) {
            self.redacted.borrow_mut().0.push(0);
        }
        self.redacted.into_inner()
    }

    fn add_content(&self, section: &'static str, content: &Value) {
        self.by_section.borrow_mut().entry(section).or_default().push(digest(content.clone()));
        let mut document = json!({ section: content });
        redact_configuration(&mut document, KINDS);
        self.redacted.borrow_mut().0.extend(Sha256::digest(document.to_string()));
    }
}

/// Returns true if omitting the key would mean the same.
pub(crate) fn is_unset(key: &str, value: &Value) -> bool {
    value.is_null() || COLLECTIONS.contains(&key) && [json!({}), json!([])].contains(value)
}

pub(super) fn of(document: &Value, files: &IncludedFiles) -> Digests {
    let names = SECTIONS.into_iter().chain(KINDS.sections().map(|section| section.name));
    let of_section = |name: &'static str| {
        // `auth: {}` turns authentication on. Any other empty section equals an absent one.
        let is_set = |value: &Value| name == "auth" || ![json!({}), json!([])].contains(value);
        let mut section = document[name].clone();
        normalize(&mut section);
        let section = Some(section).filter(is_set);
        (name.to_owned(), digest(json!([section, files.by_section.borrow().get(name)])))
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
            map.retain(|key, value| !is_unset(key, value) && key != "redirect_url");
            for (key, value) in map {
                match (key.rsplit('_').next(), value) {
                    (Some("file"), Value::Object(sink)) => drop(sink.remove("path")),
                    (Some("file" | "files" | "kubeconfig" | "templates"), path) => {
                        *path = Value::Bool(true);
                    }
                    (_, value) => normalize(value),
                }
            }
        }
        _ => {}
    }
}

//! The check of a resource: a kind and its JSON document.
//!
//! Invariant: this file knows no specific kind. A version without a kind preserves checks of that kind unchanged.

pub mod additions;

use std::{
    collections::BTreeMap,
    fmt,
    hash::{Hash, Hasher},
    sync::OnceLock,
};

use serde::{Deserialize, Serialize, Serializer, ser::SerializeTuple};
use serde_json::{Value, json};

use crate::{
    Millis,
    decode::Problem,
    heartbeat::{HEARTBEAT_RULES, Heartbeat},
    legacy::checks::StoredCheck,
    redact::redact_document,
};

/// First rules version whose nodes can read checks of any kind, and preserve unknown ones.
const DOCUMENT_RULES: u32 = 3;
/// First rules version whose nodes support resources fed by sources.
const FEED_RULES: u32 = 4;
/// The check kind of resources that a source feeds. Only sources can declare it.
pub(crate) const SOURCE: &str = "source";
/// The key of a stored check that says where the values are which it has as `***`. No one can declare it.
pub(crate) const SEALED: &str = "sealed";
/// First rules version whose nodes can run a sealed check.
pub const SEALING_RULES: u32 = 9;

/// One check, as declared. [`CheckSpec::to_json`] returns it in full; API clients get [`crate::kind::Kinds::redacted`].
#[derive(Clone, PartialEq, Deserialize)]
#[serde(from = "StoredCheck")]
pub struct CheckSpec {
    kind: Box<str>,
    /// The document as JSON text, which is compact and canonical.
    document: Box<str>,
    runs: RunsOn,
    /// Cached because every list shows them.
    warnings: Derived<Box<[Problem]>>,
    /// Cached because the legacy format takes two conversions of the JSON document, and every health change stores it.
    encoded: Derived<Box<[u8]>>,
    /// Set only on the copy for one response, and never stored.
    for_editor: Derived<()>,
}

/// A value that is computed from the other fields on first use.
#[derive(Clone, Default)]
struct Derived<T>(OnceLock<T>);

impl<T> PartialEq for Derived<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Hash for CheckSpec {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.kind.hash(state);
        self.document.hash(state);
    }
}

impl Serialize for CheckSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let stored = || StoredCheck::from(self.clone());
        // The check of a discovered resource needs no conversion, so a cache would only take memory.
        if serializer.is_human_readable() || self.feed().is_some() {
            return stored().serialize(serializer);
        }
        let encode = || postcard::to_vec(&stored()).expect("a check is plain data").into();
        let bytes = self.encoded.0.get_or_init(encode);
        // The only binary format is postcard, which writes a tuple of bytes verbatim.
        let mut tuple = serializer.serialize_tuple(bytes.len())?;
        bytes.iter().try_for_each(|byte| tuple.serialize_element(byte))?;
        tuple.end()
    }
}

/// The place where a check runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunsOn {
    /// On the leader of the resource's shard.
    Anywhere,
    /// Only on the named node.
    On(String),
    /// Not probed: results are pushed, and are due within this time.
    Reported(Millis),
    /// Not probed: the source that declared the resource reports its health through the named feed.
    Fed(Box<str>),
    /// Not probed: results are pushed, and the leader of the shard detects missed runs.
    Expected(#[serde(with = "crate::schema_evolution")] Box<Heartbeat>),
}

impl CheckSpec {
    /// Creates a check of this kind.
    #[must_use]
    pub fn new(kind: &str, document: &Value, runs_on: RunsOn) -> Self {
        let (kind, document) = (kind.into(), document.to_string().into());
        Self::from_parts((kind, document, runs_on))
    }

    /// Creates the check of a resource that a source feeds. `object`, if the source has one, distinguishes an object
    /// from an earlier one with the same name.
    #[must_use]
    pub fn fed(feed: &str, object: Option<&str>) -> Self {
        let document = match object {
            Some(object) => json!({ "feed": feed, "object": object }),
            None => json!({ "feed": feed }),
        };
        Self::new(SOURCE, &document, RunsOn::Fed(feed.into()))
    }

    /// Returns the kind's name, as used in documents and metrics.
    #[must_use]
    pub fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the document, with the keys of its kind.
    #[must_use]
    pub fn document(&self) -> Value {
        serde_json::from_str(&self.document).unwrap_or_default()
    }

    /// Replaces the document with another one of the same kind, which runs in the same place.
    pub fn set_document(&mut self, document: &Value) {
        self.document = document.to_string().into();
        self.warnings = Derived::default();
        self.encoded = Derived::default();
    }

    /// Returns the value of a key, without parsing the documents that cannot have it.
    fn rare_key(&self, name: &str) -> Option<Value> {
        self.document.contains(name).then(|| self.document().get_mut(name).map(Value::take))?
    }

    /// Returns the place of the hidden values, if the check is sealed; see [`crate::kind::Kinds::seal`].
    #[must_use]
    pub fn sealed(&self) -> Option<String> {
        self.rare_key(SEALED)?.as_str().map(str::to_owned)
    }

    /// Returns the names of the secrets that its free text refers to, by variable; see [`crate::kind::SECRETS`].
    #[must_use]
    pub fn secret_variables(&self) -> BTreeMap<String, String> {
        let written = self.rare_key("secrets");
        written.and_then(|written| serde_json::from_value(written).ok()).unwrap_or_default()
    }

    /// Returns a copy whose free text [`crate::kind::Kinds::redacted`] shows.
    #[must_use]
    pub fn for_editor(&self) -> Self {
        Self { for_editor: Derived(OnceLock::from(())), ..self.clone() }
    }

    pub(crate) fn is_for_editor(&self) -> bool {
        self.for_editor.0.get().is_some()
    }

    /// Returns the warnings, computing them with `find` on the first call.
    pub(crate) fn warnings(&self, find: impl FnOnce() -> Vec<Problem>) -> &[Problem] {
        self.warnings.0.get_or_init(|| find().into())
    }

    /// Returns true if a node probes the resource, instead of receiving its results.
    #[must_use]
    pub const fn is_probed(&self) -> bool {
        matches!(self.runs, RunsOn::Anywhere | RunsOn::On(_))
    }

    /// Returns true if any node may run the check.
    #[must_use]
    pub const fn runs_anywhere(&self) -> bool {
        matches!(self.runs, RunsOn::Anywhere)
    }

    /// Returns the maximum time between reports, for a push check.
    #[must_use]
    pub fn ttl(&self) -> Option<Millis> {
        if let RunsOn::Reported(ttl) = self.runs {
            Some(ttl)
        } else {
            self.heartbeat().map(Heartbeat::ttl)
        }
    }

    /// Returns the expectations of a push check that has more than a plain `ttl`.
    #[must_use]
    pub fn heartbeat(&self) -> Option<&Heartbeat> {
        if let RunsOn::Expected(heartbeat) = &self.runs { Some(heartbeat) } else { None }
    }

    /// Returns the node that the check is pinned to, if any.
    #[must_use]
    pub fn node(&self) -> Option<&str> {
        if let RunsOn::On(node) = &self.runs { Some(node) } else { None }
    }

    /// Returns the feed that reports on the resource, if any.
    #[must_use]
    pub fn feed(&self) -> Option<&str> {
        if let RunsOn::Fed(feed) = &self.runs { Some(feed) } else { None }
    }

    /// Returns the check as users declare it, without defaults.
    #[must_use]
    pub fn to_json(&self) -> Value {
        self.wrap_in_kind(self.document())
    }

    pub(crate) fn wrap_in_kind(&self, document: Value) -> Value {
        Value::Object([(self.kind().to_owned(), document)].into_iter().collect())
    }

    /// Returns the first rules version ([`crate::health::RULES`]) whose nodes can read this check.
    #[must_use]
    pub fn readable_since(&self) -> u32 {
        if let Some(rules) = self.addition_rules() {
            return rules;
        }
        match StoredCheck::from(self.clone()) {
            _ if self.heartbeat().is_some() => HEARTBEAT_RULES,
            _ if self.feed().is_some() => FEED_RULES,
            StoredCheck::Document(_) => DOCUMENT_RULES,
            _ => 1,
        }
    }

    pub(crate) fn into_parts(self) -> (Box<str>, Box<str>, RunsOn) {
        (self.kind, self.document, self.runs)
    }

    pub(crate) fn from_parts((kind, document, runs_on): (Box<str>, Box<str>, RunsOn)) -> Self {
        Self {
            kind,
            document,
            runs: runs_on,
            warnings: Derived::default(),
            encoded: Derived::default(),
            for_editor: Derived::default(),
        }
    }
}

/// Redacts secrets.
impl fmt::Debug for CheckSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut displayed = self.to_json();
        redact_document(&mut displayed);
        fmt::Display::fmt(&displayed, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cached_encoding_is_the_stored_format_and_follows_the_document() {
        let mut check = CheckSpec::new("tcp", &json!({}), RunsOn::Anywhere);
        for document in [json!({"address": "é:1"}), json!({"address": "b:1", "later": true})] {
            check.set_document(&document);
            let expected = postcard::to_vec(&StoredCheck::from(check.clone()));
            assert_eq!(postcard::to_vec(&check), expected);
        }
    }
}

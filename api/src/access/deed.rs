//! Builds audit records: the caller, its address, and the state before and after a change.

use model::{Resource, ResourceSpec, hexadecimal};
use raft::Deed;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    error::{ApiError, refusal},
    state::ApiState,
};

/// Maximum size of a document in an audit record, in bytes. Larger ones are replaced by their digest.
const LONGEST: usize = 16 * 1024;

/// The changed object, for the audit log.
#[derive(Debug, Default)]
pub(crate) struct Object<'a> {
    /// Name of the object, such as a resource id.
    pub(crate) name: &'a str,
    /// Null if the object is being created.
    pub(crate) before: Value,
    /// Null if the object is being deleted.
    pub(crate) after: Value,
}

impl ApiState {
    /// Builds the audit record for a change by the caller; `None` if authentication is disabled.
    pub(crate) fn deed(&self, object: Object<'_>) -> Option<Deed> {
        let mut deed = self.caller().remembered()?;
        deed["object"] = json!(object.name);
        deed["before"] = bounded(object.before);
        deed["after"] = bounded(object.after);
        let within = self.caller().reach().selector().clone();
        Some(Deed { text: deed.to_string(), within })
    }

    /// Writes an audit record for an action that does not go through a Raft group.
    pub(crate) async fn remember(&self, object: Object<'_>) -> Result<(), ApiError> {
        let Some(deed) = self.deed(object) else { return Ok(()) };
        let kept = self.shards().by(Some(deed)).remember().await?;
        kept.map_err(|why| refusal(&why, &"audit log"))
    }

    /// Returns true if changes are audited. The previous state is read only in that case.
    pub(crate) fn remembers(&self) -> bool {
        self.hooks().access.is_some()
    }

    /// Serializes a declaration for the audit log, with secrets redacted.
    pub(crate) fn as_declared(&self, spec: &ResourceSpec) -> Value {
        let mut shown = spec.to_json();
        shown["check"] = self.kinds().shown(&spec.check);
        shown
    }

    /// Serializes a resource's generation and declaration for the audit log; null if it does not exist.
    pub(crate) fn as_it_was(&self, resource: Option<&Resource>) -> Value {
        resource.map_or(Value::Null, |resource| {
            let generation = resource.identity.generation.0;
            json!({"generation": generation, "declaration": self.as_declared(&resource.spec)})
        })
    }
}

fn bounded(document: Value) -> Value {
    let text = document.to_string();
    if text.len() <= LONGEST {
        return document;
    }
    json!({"bytes": text.len(), "sha256": hexadecimal(&Sha256::digest(&text))})
}

//! Redacts checks for clients, restores redacted values that clients send back, and lists the files that a check uses.
//!
//! Invariant: a redacted value is restored only if it goes to the same destination as before.

use serde_json::Value;

use super::{FileContent, Kind, Kinds, ValueType, visit::visit};
use crate::{
    CheckSpec,
    decode::{Problem, child},
    redact::{REDACTED, is_redacted_url, is_secret, redact_document, redact_headers, url},
};

impl Kinds {
    /// Returns the check for clients: [`CheckSpec::to_json`] with secrets redacted.
    #[must_use]
    pub fn redacted(self, check: &CheckSpec) -> Value {
        let mut document = check.document();
        match self.of(check) {
            // Other values that contain a URL, such as a body to match, are left unchanged.
            Some(kind) => {
                visit(kind.keys, &mut document, "", &mut |value_type, _, value| match value_type {
                    ValueType::Url | ValueType::WebSocketUrl => {
                        *value = url(value.as_str().unwrap_or_default()).into();
                    }
                    ValueType::Headers => redact_headers(value),
                    _ => {}
                });
            }
            None => redact_document(&mut document),
        }
        check.wrap_in_kind(document)
    }

    /// Returns true if the check contains a redaction placeholder that a client has sent back.
    #[must_use]
    pub fn has_redacted(self, check: &CheckSpec) -> bool {
        let mut found = false;
        if let Some(kind) = self.of(check) {
            each_redacted(kind, &mut check.document(), &mut |_, _| found = true);
        }
        found
    }

    /// Replaces redaction placeholders with the values from the previous declaration.
    ///
    /// # Errors
    ///
    /// Lists each placeholder that has no previous value, or whose value would go to a different destination.
    pub fn restore_redacted(
        self,
        check: &mut CheckSpec,
        previous: Option<&CheckSpec>,
    ) -> Result<(), Vec<Problem>> {
        let Some(kind) = self.of(check) else { return Ok(()) };
        let mut document = check.document();
        let previous =
            previous.filter(|previous| previous.kind() == check.kind()).map(CheckSpec::document);
        let previous = previous
            .filter(|previous| (kind.has_same_destinations)(document.clone(), previous.clone()));
        let mut problems = Vec::new();
        each_redacted(kind, &mut document, &mut |pointer, value| {
            let known = previous.as_ref().and_then(|previous| previous.pointer(pointer));
            match known.filter(|known| {
                value == REDACTED || url(known.as_str().unwrap_or_default()) == *value
            }) {
                Some(known) => *value = known.clone(),
                None => problems.push(unknown(format!("/check/{}{pointer}", kind.name))),
            }
        });
        check.set_document(&document);
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    /// Returns the pointers of secrets in plain text, which anyone who can read the declaration can also read.
    #[must_use]
    pub fn plain_secrets(self, check: &CheckSpec) -> Vec<String> {
        let mut found = Vec::new();
        if let Some(kind) = self.of(check) {
            visit(kind.keys, &mut check.document(), "", &mut |value_type, pointer, value| {
                let is_url = matches!(value_type, ValueType::Url | ValueType::WebSocketUrl);
                if is_url && value.as_str().is_some_and(|text| url(text) != text) {
                    found.push(pointer.to_owned());
                }
                if let (ValueType::Headers, Some(headers)) = (value_type, value.as_object()) {
                    // A value with a `{{variable}}` gets its secret at run time.
                    let plain = headers.iter().filter(|(name, value)| {
                        is_secret(name) && value.as_str().is_some_and(|text| !text.contains("{{"))
                    });
                    found.extend(plain.map(|(name, _)| child(pointer, name)));
                }
            });
        }
        found
    }

    /// Calls `each` with the pointer and path of every node file that a check uses. The callback may change the path.
    pub fn files(self, check: &mut CheckSpec, each: impl FnMut(&str, FileContent, &mut String)) {
        if let Some(kind) = self.of(check) {
            kind.files(check, each);
        }
    }
}

impl Kind {
    /// Returns true if a check uses a file on the node, or contains code. Only the configuration file may do either.
    #[must_use]
    pub fn names_file(&self, check: &CheckSpec) -> bool {
        let mut found = false;
        visit(self.keys, &mut check.document(), "", &mut |value_type, _, value| {
            found |=
                value.is_string() && matches!(value_type, ValueType::File(_) | ValueType::Code(_));
        });
        found
    }

    fn files(&self, check: &mut CheckSpec, mut each: impl FnMut(&str, FileContent, &mut String)) {
        let mut document = check.document();
        let mut found = false;
        visit(self.keys, &mut document, "", &mut |value_type, pointer, value| {
            if let (ValueType::File(content), Value::String(path)) = (value_type, value) {
                found = true;
                each(pointer, *content, path);
            }
        });
        if found {
            check.set_document(&document);
        }
    }
}

/// Calls `each` with the pointer and value of every redaction placeholder.
fn each_redacted(kind: &Kind, document: &mut Value, each: &mut dyn FnMut(&str, &mut Value)) {
    visit(
        kind.keys,
        document,
        "",
        &mut |value_type, pointer, value| match (value_type, &mut *value) {
            (ValueType::Url | ValueType::WebSocketUrl, Value::String(text))
                if is_redacted_url(text) =>
            {
                each(pointer, value);
            }
            (ValueType::Headers, Value::Object(headers)) => {
                let hidden = headers
                    .iter_mut()
                    .filter(|(name, value)| is_secret(name) && *value == REDACTED);
                hidden.for_each(|(name, value)| each(&child(pointer, name), value));
            }
            _ => {}
        },
    );
}

fn unknown(pointer: String) -> Problem {
    let detail = format!(
        "`{REDACTED}` stands for a value that is not shown, but this check has no previous value, or its server \
         has changed; write the value itself, or name an entry of the node's `secrets:` map"
    );
    Problem::new(pointer, detail)
}

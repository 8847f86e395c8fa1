//! Redacts checks for clients, restores redacted values that clients send back, and lists the files that a check uses.
//!
//! Invariant: a redacted value is restored only if it goes to the same destination as before.

use serde_json::Value;

use super::{Holds, Kind, Kinds, Takes, visit::visit};
use crate::{
    CheckSpec,
    decode::{Problem, child},
    hidden::{HIDDEN, hide, hide_headers, is_hidden_url, is_secret, url},
};

impl Kinds {
    /// Returns the check for clients: [`CheckSpec::to_json`] with secrets redacted.
    #[must_use]
    pub fn shown(self, check: &CheckSpec) -> Value {
        let mut document = check.document();
        match self.of(check) {
            // Other values that contain a URL, such as a body to match, are left unchanged.
            Some(kind) => visit(kind.keys, &mut document, "", &mut |takes, _, value| match takes {
                Takes::Url => *value = url(value.as_str().unwrap_or_default()).into(),
                Takes::Headers => hide_headers(value),
                _ => {}
            }),
            None => hide(&mut document),
        }
        check.around(document)
    }

    /// Returns true if the check contains a redaction placeholder that a client has sent back.
    #[must_use]
    pub fn has_hidden(self, check: &CheckSpec) -> bool {
        let mut found = false;
        if let Some(kind) = self.of(check) {
            each_hidden(kind, &mut check.document(), &mut |_, _| found = true);
        }
        found
    }

    /// Replaces redaction placeholders with the values from the previous declaration.
    ///
    /// # Errors
    ///
    /// Lists each placeholder that has no previous value, or whose value would go to a different destination.
    pub fn keep_hidden(
        self,
        check: &mut CheckSpec,
        former: Option<&CheckSpec>,
    ) -> Result<(), Vec<Problem>> {
        let Some(kind) = self.of(check) else { return Ok(()) };
        let mut document = check.document();
        let former = former.filter(|former| former.kind() == check.kind()).map(CheckSpec::document);
        let former = former.filter(|former| (kind.reaches_as)(document.clone(), former.clone()));
        let mut problems = Vec::new();
        each_hidden(kind, &mut document, &mut |pointer, value| {
            let known = former.as_ref().and_then(|former| former.pointer(pointer));
            match known.filter(|known| {
                value == HIDDEN || url(known.as_str().unwrap_or_default()) == *value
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
            visit(kind.keys, &mut check.document(), "", &mut |takes, pointer, value| {
                if let (Takes::Headers, Some(headers)) = (takes, value.as_object()) {
                    let plain =
                        headers.iter().filter(|(name, value)| is_secret(name) && value.is_string());
                    found.extend(plain.map(|(name, _)| child(pointer, name)));
                }
            });
        }
        found
    }

    /// Calls `each` with the pointer and path of every node file that a check uses. The callback may change the path.
    pub fn files(self, check: &mut CheckSpec, each: impl FnMut(&str, Holds, &mut String)) {
        if let Some(kind) = self.of(check) {
            kind.files(check, each);
        }
    }
}

impl Kind {
    /// Returns true if a check uses a file on the node.
    #[must_use]
    pub fn names_file(&self, check: &CheckSpec) -> bool {
        let mut found = false;
        self.files(&mut check.clone(), |_, _, _| found = true);
        found
    }

    fn files(&self, check: &mut CheckSpec, mut each: impl FnMut(&str, Holds, &mut String)) {
        let mut document = check.document();
        let mut found = false;
        visit(self.keys, &mut document, "", &mut |takes, pointer, value| {
            if let (Takes::File(holds), Value::String(path)) = (takes, value) {
                found = true;
                each(pointer, *holds, path);
            }
        });
        if found {
            check.set_document(&document);
        }
    }
}

/// Calls `each` with the pointer and value of every redaction placeholder.
fn each_hidden(kind: &Kind, document: &mut Value, each: &mut dyn FnMut(&str, &mut Value)) {
    visit(kind.keys, document, "", &mut |takes, pointer, value| match (takes, &mut *value) {
        (Takes::Url, Value::String(text)) if is_hidden_url(text) => each(pointer, value),
        (Takes::Headers, Value::Object(headers)) => {
            let hidden =
                headers.iter_mut().filter(|(name, value)| is_secret(name) && *value == HIDDEN);
            hidden.for_each(|(name, value)| each(&child(pointer, name), value));
        }
        _ => {}
    });
}

fn unknown(pointer: String) -> Problem {
    let detail = format!(
        "`{HIDDEN}` stands for a value that is not shown, but this check has no previous value, or its server \
         has changed; write the value itself, or name an entry of the node's `secrets:` map"
    );
    Problem { pointer, detail }
}

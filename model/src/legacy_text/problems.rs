//! The problems of a document, as a node of version 0.4.0 reports them: without a code.

/// True if the text says that the key takes a string.
#[must_use]
pub fn expects_string(detail: &str) -> bool {
    detail.contains("expected a string") || detail.ends_with(" characters")
}

//! Errors and the problems of a document, as a node of version 0.4.0 reports them: without a code.

/// True if the text says that the key takes a string.
#[must_use]
pub fn expects_string(detail: &str) -> bool {
    detail.contains("expected a string") || detail.ends_with(" characters")
}

/// True if an error says that shards did not respond. Versions before 0.4.0 write "answer".
#[must_use]
pub fn is_no_quorum(detail: &str) -> bool {
    detail.starts_with("shard")
        && ["not respond", "not answer"].iter().any(|phrase| detail.contains(phrase))
}

/// True if an error says that a reload has changed nothing.
#[must_use]
pub fn is_not_reloaded(detail: &str) -> bool {
    summary(detail) == Some("the configuration was not reloaded")
}

/// Returns the part of an error before its reference to the list of problems, if it has one.
#[must_use]
pub fn summary(detail: &str) -> Option<&str> {
    detail.split_once("; `errors`").map(|(summary, _)| summary)
}

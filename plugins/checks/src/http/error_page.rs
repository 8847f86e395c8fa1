//! Reads the start of an error response, which often names the fault.
//!
//! Invariant: the text goes only into the check's details, which stay in memory. It is no part of the reason, so no
//! event, notification or backup has it.

use std::{sync::LazyLock, time::Duration};

use client::{Budget, clock, scrub};
use hyper::header::CONTENT_TYPE;
use model::details::{Details, ERROR_RESPONSE, Table};
use regex::Regex;
use tokio::time::timeout_at;

use super::{charset, decompress, response::HttpResponse};

/// An HTML page may begin with a long style sheet.
const MAX_BYTES: usize = 8 * 1024;
const MAX_CHARS: usize = 300;
/// The result is already known, so a slow body must not delay it much.
const TIMEOUT: Duration = Duration::from_millis(200);

/// Scripts, style sheets, comments and tags, also if the end of the text cuts them off.
static MARKUP: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?s)<(?i-u:script).*?(</(?i-u:script)>|$)|<(?i-u:style).*?(</(?i-u:style)>|$)|<!--.*?(-->|$)|<[^>]*(>|$)";
    Regex::new(pattern).expect("the pattern is constant")
});

/// Returns `None` unless the response has an error status and a text. The body of any other status is content that the
/// check's credentials may protect.
pub(super) async fn read(response: &mut HttpResponse, budget: Budget) -> Option<Details> {
    let status = response.status();
    if status < 400 {
        return None;
    }
    let end = budget.at_most(TIMEOUT).end();
    let mut bytes = Vec::new();
    while bytes.len() < MAX_BYTES
        && let Ok(Ok(Some(chunk))) = timeout_at(end, response.next_chunk()).await
    {
        bytes.extend_from_slice(&chunk[..chunk.len().min(MAX_BYTES - bytes.len())]);
    }
    let headers = response.headers();
    let mut bytes = decompress::decompress(&decompress::content_encodings(headers), bytes).ok()?;
    bytes.truncate(MAX_BYTES);
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let text = excerpt(&String::from_utf8_lossy(&charset::to_utf8(&bytes, content_type)))?;
    let mut table = Table::new(ERROR_RESPONSE, "Error response", &[("status", ""), ("body", "")]);
    table.push([status.into(), text.into()]);
    Some(Details {
        collected_at: clock::now(),
        facts: Vec::new(),
        tables: vec![table],
        notes: Vec::new(),
    })
}

/// Returns the first words of a body, without markup, the credentials that were sent, and what looks like others.
fn excerpt(body: &str) -> Option<String> {
    if body.contains('\0') {
        return None;
    }
    let mut text = scrub::redact(body);
    if text.trim_start().starts_with('<') {
        text = MARKUP.replace_all(&text, " ").into_owned();
    }
    // A credential that the cut would split must still be recognized as a whole.
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let start: String = words.chars().take(2 * MAX_CHARS).collect();
    let mut guessed = scrub::Redactor::default();
    guessed.add_free_text(&start);
    let redacted = guessed.redact(&start);
    let mut shown: String = redacted.chars().take(MAX_CHARS).collect();
    if shown.len() < redacted.len() || start.len() < words.len() {
        shown.push('…');
    }
    Some(shown).filter(|shown| !shown.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_has_the_first_words_without_markup_or_keys() {
        for (body, expected) in [
            ("pool exhausted:\n  0 < 1\n", Some("pool exhausted: 0 < 1")),
            ("<html><STYLE>a { b: c }</STYLE><h1>No database</h1><script>x", Some("No database")),
            (
                r#"{"error": "denied", "password": "hunter2!"}"#,
                Some(r#"{"error": "denied", "password": "***"}"#),
            ),
            ("bad key 4f9a8b7c6d5e4f3a", Some("bad key ***")),
            ("\u{1}\0PNG", None),
            ("<html></html>", None),
        ] {
            assert_eq!(excerpt(body).as_deref(), expected, "{body}");
        }
        assert_eq!(excerpt(&"é ".repeat(1_000)).unwrap().chars().count(), MAX_CHARS + 1);
    }
}

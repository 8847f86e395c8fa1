//! Detects syntax errors that are hard to see or come from pasting: tabs, no-break spaces and Markdown code fences.

/// Searches the lines around a parser error. Returns the line number (starting at 1) and the cause.
pub(super) fn find_hidden_cause(text: &str, at: usize) -> Option<(usize, String)> {
    let first = at.saturating_sub(2);
    let mut near = text.lines().enumerate().skip(first).take(at + 1 - first);
    near.find_map(|(n, line)| Some((n + 1, cause(line)?.to_owned())))
}

fn cause(line: &str) -> Option<&'static str> {
    let content = line.trim_start_matches([' ', '\t']);
    let indent = &line[..line.len() - content.len()];
    if !content.is_empty() && indent.contains('\t') {
        return Some("the line is indented with a tab; use spaces");
    }
    if content.starts_with("```") {
        return Some("the line is the fence of a code block; remove it");
    }
    line.contains('\u{a0}').then_some(
        "the line has a no-break space, as text from web pages often does; replace it with a space",
    )
}

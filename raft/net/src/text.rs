//! Sanitises strings from other nodes for logs, terminals and responses. The result has a bounded length, and no
//! control, line break or bidirectional formatting characters.

/// Maximum length of a name or a similarly short field, in bytes.
pub(crate) const MAX_NAME_BYTES: usize = 100;
/// Maximum length of an address, in bytes.
pub(crate) const MAX_ADDRESS_BYTES: usize = 300;
/// Maximum length of a reason, in bytes.
pub(crate) const MAX_REASON_BYTES: usize = 1_000;

/// Truncates a string to `max` bytes and replaces unprintable characters.
pub(crate) fn sanitize(text: &str, max: usize) -> String {
    let end = text.floor_char_boundary(max);
    let printable = text[..end].chars().map(|c| if is_unprintable(c) { '\u{fffd}' } else { c });
    printable.chain((end < text.len()).then_some('…')).collect()
}

/// Returns true for control characters and for those that only affect the layout of others (Unicode 17, section 23.2).
fn is_unprintable(c: char) -> bool {
    let is_bidi =
        matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    c.is_control() || is_bidi || matches!(c, '\u{2028}' | '\u{2029}')
}

/// Returns the name of the first field that exceeds its maximum length.
pub(crate) fn oversized(fields: &[(&'static str, &str, usize)]) -> Option<&'static str> {
    fields.iter().find(|(_, text, max)| text.len() > *max).map(|(field, ..)| *field)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_text_is_reduced_to_one_short_line() {
        assert_eq!(sanitize("0.1.0 (größer)", MAX_NAME_BYTES), "0.1.0 (größer)");
        assert_eq!(
            sanitize("a\r\n\u{1b}[2J\u{202e}b\u{85}", MAX_NAME_BYTES),
            "a\u{fffd}\u{fffd}\u{fffd}[2J\u{fffd}b\u{fffd}"
        );
        let long = sanitize(&"ä".repeat(3 << 20), MAX_NAME_BYTES - 1);
        assert_eq!((long.chars().count(), long.ends_with("ä…")), (50, true));
    }
}

//! Sanitises strings from other nodes for logs, terminals and responses. The result has a bounded length, and no
//! control, line break or bidirectional formatting characters.

/// Maximum length of a name or a similarly short field, in bytes.
pub(crate) const NAME: usize = 100;
/// Maximum length of an address, in bytes.
pub(crate) const ADDRESS: usize = 300;
/// Maximum length of a reason, in bytes.
pub(crate) const REASON: usize = 1_000;

/// Truncates a string to `most` bytes and replaces unprintable characters.
pub(crate) fn tidy(text: &str, most: usize) -> String {
    let end = text.floor_char_boundary(most);
    let shown = text[..end].chars().map(|c| if is_unseen(c) { '\u{fffd}' } else { c });
    shown.chain((end < text.len()).then_some('…')).collect()
}

/// Returns true for control characters and for those that only affect the layout of others (Unicode 17, section 23.2).
fn is_unseen(c: char) -> bool {
    let turns =
        matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    c.is_control() || turns || matches!(c, '\u{2028}' | '\u{2029}')
}

/// Returns the name of the first field that exceeds its maximum length.
pub(crate) fn oversized(fields: &[(&'static str, &str, usize)]) -> Option<&'static str> {
    fields.iter().find(|(_, text, most)| text.len() > *most).map(|(field, ..)| *field)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_of_another_node_is_one_short_line() {
        assert_eq!(tidy("0.1.0 (größer)", NAME), "0.1.0 (größer)");
        assert_eq!(
            tidy("a\r\n\u{1b}[2J\u{202e}b\u{85}", NAME),
            "a\u{fffd}\u{fffd}\u{fffd}[2J\u{fffd}b\u{fffd}"
        );
        let long = tidy(&"ä".repeat(3 << 20), NAME - 1);
        assert_eq!((long.chars().count(), long.ends_with("ä…")), (50, true));
    }
}

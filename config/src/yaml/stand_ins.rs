//! Carries characters that YAML 1.2 forbids past the parser, because released versions accept them and stored files have
//! them. Control characters are typical of text that was once decoded with the wrong encoding.
//!
//! Invariant: a stand-in is ordinary text to the parser, and line numbers do not change.

use std::borrow::Cow;

/// Starts a stand-in. It is a noncharacter, which Unicode reserves for a program's internal use.
const MARKER: char = '\u{fdd0}';
/// Added to the original character, which moves it into a plane for private use.
const OFFSET: u32 = 0x10_0000;

/// Returns the stand-in of a character of the basic plane.
pub(super) fn stand_in(original: char) -> String {
    let moved = char::from_u32(OFFSET + u32::from(original)).unwrap_or(original);
    [MARKER, moved].into_iter().collect()
}

/// Replaces unprintable characters. NUL stays an error, because it means that the file is not UTF-8 text.
pub(super) fn without_unprintable(text: &str) -> Cow<'_, str> {
    let needs_stand_in = |found: char| match found {
        '\0' | '\t' | '\n' | '\r' | '\u{85}' => false,
        MARKER | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => true,
        _ => found.is_control(),
    };
    if !text.contains(needs_stand_in) {
        return text.into();
    }
    let mut out = String::with_capacity(text.len());
    for found in text.chars() {
        // Concatenated files have a byte order mark at the start of a line, which is valid.
        let is_byte_order_mark = found == '\u{feff}' && out.ends_with(['\n', '\r']);
        if needs_stand_in(found) && !is_byte_order_mark {
            out.push_str(&stand_in(found));
        } else {
            out.push(found);
        }
    }
    out.into()
}

/// Returns a scalar with the characters that were replaced before parsing.
#[must_use]
pub fn restored(scalar: Cow<'_, str>) -> Cow<'_, str> {
    if !scalar.contains(MARKER) {
        return scalar;
    }
    let (mut out, mut rest) = (String::new(), scalar.chars().peekable());
    while let Some(found) = rest.next() {
        let moved = rest.next_if(|next| found == MARKER && u32::from(*next) >= OFFSET);
        let original = moved.and_then(|moved| char::from_u32(u32::from(moved) - OFFSET));
        out.push(original.unwrap_or(found));
    }
    out.into()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::yaml::yaml_value;

    #[test]
    fn unprintable_characters_are_text_wherever_they_stand() {
        let lookalike = "\u{fdd0}\u{100041}";
        for odd in ["\u{1b}", "\u{7f}", "â\u{80}\u{9e}", "\u{feff}", "\u{ffff}", lookalike] {
            for place in ["a@b", "'a@b'", "\"a@b\"", "|-\n  a@b", ">-\n  a@b"] {
                let text = format!("k: {}\n", place.replace('@', odd));
                assert_eq!(yaml_value(&text), Some(json!({"k": format!("a{odd}b")})), "{text:?}");
            }
            assert_eq!(yaml_value(&format!("k: 1 # {odd}x\n")), Some(json!({"k": 1})), "{odd:?}");
            let with_other_repairs = format!("k{odd}: [>{odd}\n]\n");
            let expected = json!({format!("k{odd}"): [format!(">{odd}")]});
            assert_eq!(yaml_value(&with_other_repairs), Some(expected), "{odd:?}");
        }
    }

    #[test]
    fn the_byte_order_mark_of_an_appended_file_is_no_text() {
        assert_eq!(yaml_value("a: b\u{9e}\n\u{feff}"), Some(json!({"a": "b\u{9e}"})));
    }

    #[test]
    fn nul_is_rejected() {
        assert_eq!(yaml_value("a: 1\n\0b: 2\n"), None);
    }
}

//! Accepts continuation lines that are indented less than YAML 1.2 requires, as Go's parser does, and so Prometheus and
//! kubectl. A typical one is the `]` of a list below the first letter of its key. Also accepts unprintable characters,
//! and a value in brackets that starts with `>` or `|`.
//!
//! Invariant: spaces are added only inside brackets and quotes, where they mean nothing. Line numbers do not change.

use std::borrow::Cow;

use saphyr_parser::{Parser, ScanError};

use super::stand_ins::{stand_in, without_unprintable};

/// Added to a line. It exceeds the indentation of any usual block.
const INDENT: usize = 64;
/// Maximum number of bytes to parse again. Each repair starts from the beginning.
const MAX_WORK: usize = 32 << 20;

/// Returns a text that the parser accepts, if there is one. Pass its scalars to [`restored`](super::restored).
#[must_use]
pub fn repaired(text: &str) -> Cow<'_, str> {
    let text = without_unprintable(text);
    match repair_syntax(&text) {
        Some(Cow::Owned(repaired)) => repaired.into(),
        _ => text,
    }
}

/// Returns `None` if the text has another error.
fn repair_syntax(text: &str) -> Option<Cow<'_, str>> {
    let (mut repaired, mut last, mut work) = (Cow::Borrowed(text), (0, false), 0);
    while let Some(error) = first_error(&repaired) {
        let at = (error.marker().line(), error.info() == "invalid indentation in quoted scalar");
        work += repaired.len();
        if work > MAX_WORK {
            return None;
        }
        if error.info().starts_with("unexpected character") {
            let mut characters = repaired.char_indices().skip(error.marker().index());
            let (start, found) = characters.next().filter(|(_, one)| matches!(one, '>' | '|'))?;
            repaired.to_mut().replace_range(start..=start, &stand_in(found));
            continue;
        }
        if !error.info().starts_with("invalid indentation") || at <= last {
            return None;
        }
        let (line, is_quoted) = at;
        let lines = if is_quoted {
            line + 1..=line + breaks_in_quotes(&repaired, line, error.marker().col())
        } else {
            line..=line
        };
        let indented = (1..).zip(repaired.split_inclusive('\n')).map(|(number, text)| {
            " ".repeat(if lines.contains(&number) { INDENT } else { 0 }) + text
        });
        (repaired, last) = (indented.collect::<String>().into(), at);
    }
    Some(repaired)
}

fn first_error(text: &str) -> Option<ScanError> {
    Parser::new_from_str(text).find_map(Result::err)
}

/// Counts the line breaks of the quoted scalar that starts at this line (from 1) and column (from 0).
fn breaks_in_quotes(text: &str, line: usize, column: usize) -> usize {
    let lines = text.split_inclusive('\n').skip(line.saturating_sub(1));
    let mut rest = lines.flat_map(str::chars).skip(column).peekable();
    let (quote, mut breaks) = (rest.next(), 0);
    while let Some(found) = rest.next() {
        match found {
            '\n' => breaks += 1,
            '\\' if quote == Some('"') => _ = rest.next_if(|next| *next != '\n'),
            '\'' if quote == Some('\'') && rest.next_if_eq(&'\'').is_some() => {}
            _ if Some(found) == quote => break,
            _ => {}
        }
    }
    breaks
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::yaml::yaml_value;

    #[test]
    fn brackets_and_quotes_may_continue_at_any_indentation() {
        let text = "a:\n  - hosts: [\n      'x',\n  y\n    ]\n    one: 'it''s\n  so'\n    \
            two: \"b \\\" é\nc\"\n    map: {\n}\n    text: |\n      kept\n       too\n";
        assert!(first_error(text).is_some());
        let entry = json!({"hosts": ["x", "y"], "one": "it's so", "two": "b \" é c", "map": {}, "text": "kept\n too\n"});
        for text in [text.to_owned(), text.replace('\n', "\r\n")] {
            assert_eq!(yaml_value(&text), Some(json!({"a": [entry]})));
        }
    }

    #[test]
    fn quotes_in_a_list_may_continue_at_any_indentation() {
        assert_eq!(yaml_value("- 'a\nb'\n"), Some(json!(["a b"])));
        assert_eq!(yaml_value("k:\n  - \"a\n  b\"\n"), Some(json!({"k": ["a b"]})));
    }

    #[test]
    fn a_value_in_brackets_may_start_like_a_block_scalar() {
        let text = "# é\nnote: >-\n  é\né: {code: >=200, any: [é, |a|b,\n>5\n]}\n";
        let expected = json!({"note": "é", "é": {"code": ">=200", "any": ["é", "|a|b", ">5"]}});
        assert_eq!(yaml_value(text), Some(expected));
        assert_eq!(yaml_value("code: >=200\n"), None);
    }

    #[test]
    fn other_texts_are_unchanged() {
        for text in ["a: [1]\n", "a:\n  b: [1,\nc: 2\n", "a:\n  b: 'x\nc: 2\n", "a:\r  b: [\r]\r"] {
            assert_eq!(repaired(text), text);
        }
    }
}

//! Strings, comments and brackets, which LogsQL and LogQL write alike.

use std::iter::repeat_n;

use serde_json::Value;

/// Two views of a query, with the same byte offsets.
pub(crate) struct Scanned {
    /// The query without its comments.
    pub(crate) text: String,
    /// The same, with spaces between the quotes of each string.
    pub(crate) code: String,
}

#[derive(Clone, Copy)]
enum State {
    Code,
    Comment,
    Quoted(char),
    Escaped(char),
}

impl Scanned {
    pub(crate) fn new(query: &str) -> Self {
        let mut text = String::new();
        let mut code = String::new();
        let mut state = State::Code;
        for c in query.chars() {
            let previous = state;
            state = match (previous, c) {
                (State::Code, '#') => State::Comment,
                (State::Code, '"' | '\'' | '`') => State::Quoted(c),
                (State::Comment, '\n') => State::Code,
                (State::Quoted(quote), '\\') if quote != '`' => State::Escaped(quote),
                (State::Quoted(quote), _) if c == quote => State::Code,
                (State::Escaped(quote), _) => State::Quoted(quote),
                (State::Code | State::Comment | State::Quoted(_), _) => previous,
            };
            match (previous, state) {
                (_, State::Comment) => continue,
                (State::Code, _) | (_, State::Code) => code.push(c),
                _ => code.extend(repeat_n(' ', c.len_utf8())),
            }
            text.push(c);
        }
        Self { text, code }
    }

    /// Returns the offsets after `start` that are in no bracket opened since. In LogsQL, `)` may close `[`.
    pub(crate) fn top_level(&self, start: usize) -> impl Iterator<Item = usize> {
        let mut depth = 0_usize;
        self.code[start..].char_indices().filter_map(move |(offset, c)| {
            let is_outside = depth == 0;
            match c {
                '(' | '[' | '{' => depth += 1,
                ')' | ']' | '}' => depth = depth.saturating_sub(1),
                _ => {}
            }
            is_outside.then_some(start + offset)
        })
    }

    /// Returns the first word of the pipe that starts at an offset, if one does.
    pub(crate) fn pipe_at(&self, offset: usize) -> Option<&str> {
        let rest = self.code[offset..].strip_prefix('|')?.trim_start();
        rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next()
    }
}

/// Returns a string literal. Both languages accept the escapes of JSON.
pub(crate) fn quote(text: &str) -> String {
    Value::from(text).to_string()
}

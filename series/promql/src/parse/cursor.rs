//! Reads tokens, and formats errors with their position.

use std::fmt::Display;

use super::Parser;
use crate::{Error, Result};

/// Duration units in the order in which they must be written, with their length in milliseconds.
const UNITS: [(&str, f64); 7] = [
    ("y", 31_536e6),
    ("w", 6_048e5),
    ("d", 864e5),
    ("h", 36e5),
    ("m", 6e4),
    ("s", 1e3),
    ("ms", 1.0),
];

fn is_word(found: char) -> bool {
    found.is_ascii_alphanumeric() || found == '_'
}

fn prefix(text: &str, wanted: impl Fn(char) -> bool) -> &str {
    &text[..text.find(|found| !wanted(found)).unwrap_or(text.len())]
}

impl<'a> Parser<'a> {
    pub(super) fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// Moves past a token, and past the whitespace and comments after it.
    pub(super) fn advance(&mut self, bytes: usize) {
        if let Some(rewriter) = &mut self.rewriter {
            rewriter.push(&self.text[self.at..self.at + bytes]);
        }
        self.skip(bytes);
    }

    /// Like [`Self::advance`], but does not pass the token to the rewriter.
    fn skip(&mut self, bytes: usize) {
        let after = &self.rest()[bytes..];
        let mut rest = after.trim_start();
        while rest.starts_with('#') {
            rest = rest.trim_start_matches(|found| !matches!(found, '\n' | '\r')).trim_start();
        }
        self.at = self.text.len() - rest.len();
        if let Some(rewriter) = self.rewriter.as_mut().filter(|_| rest.len() < after.len()) {
            rewriter.push(" ");
        }
    }

    /// True if a symbol, or a keyword in any case, is next.
    pub(super) fn sees(&self, token: &str) -> bool {
        let Some((next, after)) = self.rest().split_at_checked(token.len()) else { return false };
        let continues =
            token.ends_with(is_word) && after.starts_with(|found| is_word(found) || found == ':');
        next.eq_ignore_ascii_case(token) && !continues
    }

    pub(super) fn eat(&mut self, token: &str) -> bool {
        let is_next = self.sees(token);
        if is_next {
            self.advance(token.len());
        }
        is_next
    }

    /// True if a keyword is next and `(` follows it. Otherwise the word is a metric name.
    pub(super) fn sees_call(&self, keyword: &str) -> bool {
        let mut ahead = Parser { rewriter: None, ..*self };
        ahead.eat(keyword) && ahead.sees("(")
    }

    pub(super) fn expect(&mut self, token: &str) -> Result {
        if self.eat(token) { Ok(()) } else { Err(self.unexpected(&format!("{token:?}"))) }
    }

    /// Reads the comma after a list item. It is optional before the closing bracket.
    pub(super) fn list_separator(&mut self, close: &str) -> Result {
        if self.eat(",") || self.sees(close) {
            Ok(())
        } else {
            Err(self.unexpected(&format!("\",\" or {close:?}")))
        }
    }

    /// Reads a metric or label name. Returns an empty string if none is next.
    pub(super) fn metric_name(&mut self) -> &'a str {
        let name = prefix(self.rest(), |found| is_word(found) || found == ':');
        if name.starts_with(|first: char| first.is_ascii_digit()) {
            return "";
        }
        self.advance(name.len());
        name
    }

    /// Reads a number, or a duration in seconds.
    pub(super) fn number(&mut self) -> Result<Option<f64>> {
        for (word, value) in [("inf", f64::INFINITY), ("nan", f64::NAN)] {
            if self.eat(word) {
                return Ok(Some(value));
            }
        }
        let rest = self.rest();
        if !rest.strip_prefix('.').unwrap_or(rest).starts_with(|first: char| first.is_ascii_digit())
        {
            return Ok(None);
        }
        let mut token = prefix(rest, |found| is_word(found) || found == '.');
        let after = &rest[token.len()..];
        if token.ends_with(['e', 'E'])
            && !token.contains(['x', 'X'])
            && after.starts_with(['+', '-'])
        {
            token = &rest[..token.len() + 1 + prefix(&after[1..], is_word).len()];
        }
        let Some(value) = number(token).or_else(|| duration(token)) else {
            return Err(self.error(self.at, format_args!(
                "bad number or duration {:?}; a duration is whole numbers with units in descending order, such as 1h30m",
                excerpt(token)
            )));
        };
        self.advance(token.len());
        Ok(Some(value))
    }

    /// Reads a string literal. Between backticks nothing is an escape.
    pub(super) fn string(&mut self) -> Result<Option<String>> {
        let Some(quote) = self.rest().chars().next().filter(|first| "\"'`".contains(*first)) else {
            return Ok(None);
        };
        let (mut rest, mut bytes) = (&self.rest()[1..], Vec::new());
        loop {
            let plain = prefix(rest, |found| found != quote && (found != '\\' || quote == '`'));
            bytes.extend(plain.as_bytes());
            rest = &rest[plain.len()..];
            if rest.starts_with(quote) {
                let text = String::from_utf8(bytes)
                    .map_err(|_| self.error(self.at, "the string's escapes are not valid UTF-8"))?;
                if let Some(rewriter) = &mut self.rewriter {
                    rewriter.push_string(&text);
                }
                self.skip(self.rest().len() - rest.len() + 1);
                return Ok(Some(text));
            }
            if rest.len() < 2 {
                return Err(self.error(self.at, "unterminated string"));
            }
            rest = unescape(&rest[1..], &mut bytes).ok_or_else(|| {
                let written: String = rest.chars().take(2).collect();
                self.error(self.text.len() - rest.len(), format_args!(
                    "unknown escape sequence {written}; double the backslash, or put the string between backticks"
                ))
            })?;
        }
    }

    pub(super) fn unexpected(&self, expected: &str) -> Error {
        let rest = self.rest();
        let Some(first) = rest.chars().next() else {
            return self
                .error(self.at, format_args!("unexpected end of input, expected {expected}"));
        };
        let token = if is_word(first) { prefix(rest, is_word) } else { &rest[..first.len_utf8()] };
        let hint = match first {
            '$' => "; is this a dashboard variable that was not replaced?",
            '.' => "; a name with dots needs quotes, as in {\"http.requests\"}",
            '“' | '”' | '‘' | '’' => "; use straight quotes",
            '=' => "; comparisons use ==",
            _ if self.sees("anchored") || self.sees("smoothed") => {
                "; this experimental modifier is not supported"
            }
            _ => "",
        };
        self.error(
            self.at,
            format_args!("unexpected {:?}, expected {expected}{hint}", excerpt(token)),
        )
    }

    /// Returns an error that names the line and column of a byte offset.
    pub(super) fn error(&self, at: usize, reason: impl Display) -> Error {
        let before = &self.text[..at];
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|found| *found != '\n').count() + 1;
        Error::Invalid(format!("parse error at {line}:{column}: {reason}"))
    }
}

pub(super) fn excerpt(token: &str) -> &str {
    &token[..token.floor_char_boundary(80)]
}

/// Parses a number as Go does, where a leading zero makes an integer octal.
fn number(token: &str) -> Option<f64> {
    let digits = token.replace('_', "").to_ascii_lowercase();
    let integer = match digits.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok(),
        None => digits.strip_prefix('0').and_then(|octal| u64::from_str_radix(octal, 8).ok()),
    };
    integer
        .map(|value| value as f64)
        .or_else(|| digits.parse().ok().filter(|value: &f64| value.is_finite()))
}

fn duration(mut token: &str) -> Option<f64> {
    let (mut units, mut millis) = (UNITS.iter(), 0.0);
    while !token.is_empty() {
        let digits = prefix(token, |found| found.is_ascii_digit());
        let unit = prefix(&token[digits.len()..], |found| !found.is_ascii_digit());
        millis += digits.parse::<u64>().ok()? as f64 * units.find(|(name, _)| *name == unit)?.1;
        token = &token[digits.len() + unit.len()..];
    }
    Some(millis / 1e3)
}

/// Decodes the escape sequence after a backslash, and returns the remaining text.
fn unescape<'a>(text: &'a str, bytes: &mut Vec<u8>) -> Option<&'a str> {
    let letter = text.chars().next()?;
    if let Some(index) = "abfnrtv\\\"'".find(letter) {
        bytes.push(b"\x07\x08\x0c\n\r\t\x0b\\\"'"[index]);
        return Some(&text[1..]);
    }
    let (span, radix) = match letter {
        '0'..='7' => (0..3, 8),
        'x' => (1..3, 16),
        'u' => (1..5, 16),
        'U' => (1..9, 16),
        _ => return None,
    };
    let digits = text.get(span.clone()).filter(|digits| !digits.starts_with('+'))?;
    let code = u32::from_str_radix(digits, radix).ok()?;
    if matches!(letter, 'u' | 'U') {
        bytes.extend(char::from_u32(code)?.encode_utf8(&mut [0; 4]).bytes());
    } else {
        bytes.push(code.try_into().ok()?);
    }
    Some(&text[span.end..])
}

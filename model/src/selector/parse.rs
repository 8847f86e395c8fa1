//! The selector tokenizer and parser.

use std::{collections::BTreeSet, iter::Peekable, str::CharIndices};

use super::{
    InvalidSelector, MAX_SELECTOR, Requirement, Selector, is_label_key, is_label_value,
    is_plain_key, is_plain_value,
};

/// Maximum characters of the input in an error.
const MAX_EXCERPT_CHARS: usize = 40;

/// A token of a selector.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Token {
    /// Unquoted text.
    Word(String),
    /// Quoted text.
    Quoted(String),
    Comma,
    Open,
    Close,
    Equal,
    NotEqual,
    Not,
}

pub(super) fn selector(text: &str) -> Result<Selector, InvalidSelector> {
    if text.len() > MAX_SELECTOR {
        return Err(invalid(format!("longer than {MAX_SELECTOR} bytes")));
    }
    let tokens = tokens(text)?;
    if tokens.is_empty() {
        return Ok(Selector::default());
    }
    let parts = split_outside_parentheses(&tokens)?;
    let selector = parts.into_iter().map(requirement).collect::<Result<_, _>>().map(Selector)?;
    // The formatted selector, with spaces and quotes, may be longer and must still be parseable.
    if selector.to_string().len() > MAX_SELECTOR {
        return Err(invalid(format!("longer than {MAX_SELECTOR} bytes")));
    }
    Ok(selector)
}

fn tokens(text: &str) -> Result<Vec<Token>, InvalidSelector> {
    let (mut tokens, mut rest) = (Vec::new(), text.char_indices().peekable());
    while let Some((at, c)) = rest.next() {
        let is_next = |rest: &mut Peekable<CharIndices<'_>>| rest.next_if(|(_, c)| *c == '=');
        tokens.push(match c {
            ',' => Token::Comma,
            '(' => Token::Open,
            ')' => Token::Close,
            '=' => {
                // Kubernetes treats `==` as `=`.
                is_next(&mut rest);
                Token::Equal
            }
            '!' if is_next(&mut rest).is_some() => Token::NotEqual,
            '!' => Token::Not,
            '"' => Token::Quoted(quoted(&mut rest)?),
            c if c.is_whitespace() => continue,
            _ => {
                while rest.next_if(|(_, c)| !c.is_whitespace() && !",()=!\"".contains(*c)).is_some()
                {
                }
                let end = rest.peek().map_or(text.len(), |(end, _)| *end);
                Token::Word(text[at..end].to_owned())
            }
        });
    }
    Ok(tokens)
}

/// Reads up to the closing quote. A backslash escapes the next character.
fn quoted(rest: &mut Peekable<CharIndices<'_>>) -> Result<String, InvalidSelector> {
    let mut text = String::new();
    while let Some((_, c)) = rest.next() {
        match c {
            '"' => return Ok(text),
            '\\' => text.extend(rest.next().map(|(_, c)| c)),
            c => text.push(c),
        }
    }
    Err(invalid("a `\"` without a closing quote"))
}

fn split_outside_parentheses(tokens: &[Token]) -> Result<Vec<&[Token]>, InvalidSelector> {
    let (mut parts, mut start, mut inside) = (Vec::new(), 0, false);
    for (at, token) in tokens.iter().enumerate() {
        match token {
            Token::Open if inside => return Err(invalid("nested parentheses")),
            Token::Open => inside = true,
            Token::Close if !inside => return Err(invalid("a `)` without its `(`")),
            Token::Close => inside = false,
            Token::Comma if !inside => {
                parts.push(&tokens[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    if inside {
        return Err(invalid("a `(` without its `)`"));
    }
    parts.push(&tokens[start..]);
    Ok(parts)
}

fn requirement(tokens: &[Token]) -> Result<Requirement, InvalidSelector> {
    Ok(match tokens {
        [name, Token::Equal, value @ ..] => Requirement::In(key(name)?, one(value)?),
        [name, Token::NotEqual, value @ ..] => Requirement::NotIn(key(name)?, one(value)?),
        [Token::Not, name] => Requirement::Absent(key(name)?),
        [name] => Requirement::Exists(key(name)?),
        [name, Token::Word(word), Token::Open, values @ .., Token::Close] if word == "in" => {
            Requirement::In(key(name)?, set(values)?)
        }
        [name, Token::Word(word), Token::Open, values @ .., Token::Close] if word == "notin" => {
            Requirement::NotIn(key(name)?, set(values)?)
        }
        [] => return Err(invalid("a comma without a requirement")),
        other => return Err(invalid(format!("not a requirement: {}", excerpt(&written(other))))),
    })
}

fn set(tokens: &[Token]) -> Result<BTreeSet<String>, InvalidSelector> {
    tokens.split(|token| *token == Token::Comma).map(value).collect()
}

fn one(tokens: &[Token]) -> Result<BTreeSet<String>, InvalidSelector> {
    value(tokens).map(|value| BTreeSet::from([value]))
}

fn key(token: &Token) -> Result<String, InvalidSelector> {
    match token {
        Token::Word(key) if is_plain_key(key) => Ok(key.clone()),
        Token::Quoted(key) if is_label_key(key) => Ok(key.clone()),
        other => {
            Err(invalid(format!("bad key {}", excerpt(&written(std::slice::from_ref(other))))))
        }
    }
}

/// Parses a value. No token means the empty value.
fn value(tokens: &[Token]) -> Result<String, InvalidSelector> {
    match tokens {
        [] => Ok(String::new()),
        [Token::Word(value)] if is_plain_value(value) => Ok(value.clone()),
        [Token::Quoted(value)] if is_label_value(value) => Ok(value.clone()),
        other => Err(invalid(format!("bad value {}", excerpt(&written(other))))),
    }
}

/// Reconstructs the approximate input, for errors.
fn written(tokens: &[Token]) -> String {
    let texts = tokens.iter().map(|token| match token {
        Token::Word(text) | Token::Quoted(text) => text.as_str(),
        Token::Comma => ",",
        Token::Open => "(",
        Token::Close => ")",
        Token::Equal => "=",
        Token::NotEqual => "!=",
        Token::Not => "!",
    });
    texts.collect::<Vec<_>>().join(" ")
}

/// Truncates and quotes a text, for errors.
fn excerpt(text: &str) -> String {
    format!("\"{}\"", text.escape_debug().take(MAX_EXCERPT_CHARS).collect::<String>())
}

fn invalid(detail: impl Into<String>) -> InvalidSelector {
    InvalidSelector { detail: detail.into() }
}

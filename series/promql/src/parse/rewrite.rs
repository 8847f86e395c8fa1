//! Adds the matchers of a scope to every selector of a query, for another server to evaluate.
//!
//! Invariant: the output has only tokens that the parser has accepted. Comments are dropped and strings are quoted
//! again, because servers disagree on where those end, which could hide a selector.

use series::{Matcher, Operator, Scope};

use super::Parser;
use crate::{Error, Result};

const MAX_OUTPUT_BYTES: usize = 1 << 20;

/// Returns a query that reads only series of the scope. Needs a stack of [`crate::STACK_SIZE`] in the worst case.
///
/// # Errors
///
/// Fails if the query is invalid, calls `info`, or becomes too long.
pub fn restrict(text: &str, scope: &Scope) -> Result<String> {
    if scope.is_all() {
        return Ok(text.to_owned());
    }
    let matchers: Vec<_> = scope.matchers().iter().map(written).collect();
    let rewriter = Rewriter { matchers: matchers.join(","), output: String::new() };
    let mut parser = Parser { rewriter: Some(rewriter), ..Parser::new(text) };
    parser.query()?;
    match parser.rewriter {
        Some(Rewriter { output, .. }) if output.len() <= MAX_OUTPUT_BYTES => {
            Ok(output.trim().to_owned())
        }
        _ => Err(Error::Invalid("with your selector, the query is longer than 1 MiB".to_owned())),
    }
}

pub(super) struct Rewriter {
    matchers: String,
    output: String,
}

impl Rewriter {
    pub(super) fn push(&mut self, token: &str) {
        self.output.push_str(token);
    }

    pub(super) fn push_string(&mut self, value: &str) {
        self.push(&quoted(value));
    }

    pub(super) fn push_scope(&mut self, before: &str, after: &str) {
        if self.output.len() <= MAX_OUTPUT_BYTES {
            self.output.extend([before, self.matchers.as_str(), after]);
        }
    }
}

/// Writes `=` as `=~`, because `absent` copies the labels of `=` to its result.
fn written(matcher: &Matcher) -> String {
    let (operator, value) = match matcher.operator {
        Operator::Equal => ("=~", literal_pattern(&matcher.value)),
        Operator::NotEqual => ("!=", matcher.value.clone()),
        Operator::Matches => ("=~", matcher.value.clone()),
        Operator::MatchesNot => ("!~", matcher.value.clone()),
    };
    format!("{}{operator}{}", matcher.name, quoted(&value))
}

fn literal_pattern(value: &str) -> String {
    let escape = |found: char| r"\.+*?()|[]{}^$".contains(found).then_some('\\');
    value.chars().flat_map(|found| escape(found).into_iter().chain([found])).collect()
}

fn quoted(value: &str) -> String {
    let mut text = String::from('"');
    for found in value.chars() {
        match found {
            '"' | '\\' => text.extend(['\\', found]),
            _ if found.is_control() => text.push_str(&format!("\\u{:04x}", u32::from(found))),
            _ => text.push(found),
        }
    }
    text + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_are_dropped_and_strings_are_quoted_again() {
        let scope = "team=a.b".parse().unwrap();
        let rewritten = restrict("up # \r{job=`\\`,x='\"\\n'}", &scope).unwrap();
        assert_eq!(rewritten, r#"up {team=~"a\\.b",job="\\",x="\"\u000a"}"#);
        assert!(
            restrict("info(up)", &scope).is_err()
                && restrict("up{a='b' or c='d'}", &scope).is_err()
        );
    }
}

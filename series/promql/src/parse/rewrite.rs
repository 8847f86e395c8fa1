//! Rewrites a query for another server: adds the matchers of a scope to every selector, and hides the store's labels.
//!
//! Invariant: the output has only tokens that the parser has accepted. Comments are dropped and strings are quoted
//! again, because servers disagree on where those end, which could hide a selector.

use series::{Matcher, Operator, Scope};

use super::Parser;
use crate::{Error, Result, StoreLabels, ast::Modifiers};

const MAX_OUTPUT_BYTES: usize = 1 << 20;

/// Returns a query that reads only series of the scope. Needs a stack of [`crate::STACK_SIZE`] in the worst case.
///
/// # Errors
///
/// Fails if the query is invalid, calls `info`, or becomes too long.
pub fn restrict(text: &str, scope: &Scope, labels: &StoreLabels) -> Result<String> {
    if scope.is_all() && labels.names().next().is_none() && labels.reserved.is_none() {
        return Ok(text.to_owned());
    }
    let matchers: Vec<_> = labels.matchers(scope.matchers()).iter().map(without_equality).collect();
    let rewriter =
        Rewriter { matchers: matchers.join(","), labels: labels.clone(), output: String::new() };
    let mut parser = Parser { rewriter: Some(rewriter), ..Parser::new(text) };
    parser.query()?;
    match parser.rewriter {
        Some(Rewriter { output, .. }) if output.len() <= MAX_OUTPUT_BYTES => {
            Ok(output.trim().to_owned())
        }
        _ => Err(Error::Invalid("with your selector, the query is longer than 1 MiB".to_owned())),
    }
}

/// Formats matchers as a selector.
#[must_use]
pub fn format_selector(matchers: &[Matcher]) -> String {
    format!("{{{}}}", Vec::from_iter(matchers.iter().map(written)).join(","))
}

pub(super) struct Rewriter {
    labels: StoreLabels,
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
        if !self.matchers.is_empty() && self.output.len() <= MAX_OUTPUT_BYTES {
            self.output.extend([before, self.matchers.as_str(), after]);
        }
    }
}

impl Parser<'_> {
    /// Returns the position in the output at which the next token will be.
    pub(super) fn mark(&self) -> usize {
        self.rewriter.as_ref().map_or(0, |rewriter| rewriter.output.len())
    }

    /// Replaces the output since `mark`, which is the name of a label, with its name in the store.
    pub(super) fn rename_label(&mut self, mark: usize, name: &str, format: fn(&str) -> String) {
        let Some(Rewriter { labels, output, .. }) = &mut self.rewriter else { return };
        let stored = labels.stored_name(name);
        if stored != name {
            output.replace_range(mark.., &format(&stored));
        }
    }

    /// Excludes the store's labels from vector matching, because an aggregation may have removed them from one side.
    /// The operator's modifiers start at `mark`.
    pub(super) fn ignore_store_labels(&mut self, mark: usize, modifiers: &Modifiers) {
        let Some(Rewriter { labels, output, .. }) = &mut self.rewriter else { return };
        let names = Vec::from_iter(labels.names().map(label_token)).join(",");
        if names.is_empty() || output.len() > MAX_OUTPUT_BYTES {
            return;
        }
        match &modifiers.matching {
            None => {
                let keyword = if modifiers.returns_bool { "bool" } else { "" };
                output.insert_str(mark + keyword.len(), &format!(" ignoring({names}) "));
            }
            Some(matching) if matching.is_inclusive => {}
            Some(matching) => {
                let list = output[mark..].find('(').expect("`ignoring` has a list");
                let separator = if matching.labels.is_empty() { "" } else { "," };
                output.insert_str(mark + list + 1, &(names + separator));
            }
        }
    }
}

/// True if the string argument at this position is the name of a label.
pub(super) fn is_label_argument(function: &str, position: usize) -> bool {
    !matches!((function, position), ("label_replace", 2 | 4) | ("label_join", 2))
}

/// Quotes a label's name only if it must be, which older servers do not accept.
pub(super) fn label_token(name: &str) -> String {
    let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|found| found.is_ascii_alphanumeric() || found == '_');
    if is_plain { name.to_owned() } else { quoted(name) }
}

/// Writes `=` as `=~`, because `absent` copies the labels of `=` to its result.
fn without_equality(matcher: &Matcher) -> String {
    if matcher.operator != Operator::Equal {
        return written(matcher);
    }
    format!("{}=~{}", label_token(&matcher.name), quoted(&literal_pattern(&matcher.value)))
}

fn written(matcher: &Matcher) -> String {
    let operator = match matcher.operator {
        Operator::Equal => "=",
        Operator::NotEqual => "!=",
        Operator::Matches => "=~",
        Operator::MatchesNot => "!~",
    };
    format!("{}{operator}{}", label_token(&matcher.name), quoted(&matcher.value))
}

fn literal_pattern(value: &str) -> String {
    let escape = |found: char| r"\.+*?()|[]{}^$".contains(found).then_some('\\');
    value.chars().flat_map(|found| escape(found).into_iter().chain([found])).collect()
}

pub(super) fn quoted(value: &str) -> String {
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
        let restrict = |text, scope| restrict(text, scope, &StoreLabels::default());
        let rewritten = restrict("up # \r{job=`\\`,x='\"\\n'}", &scope).unwrap();
        assert_eq!(rewritten, r#"up {team=~"a\\.b",job="\\",x="\"\u000a"}"#);
        assert!(
            restrict("info(up)", &scope).is_err()
                && restrict("up{a='b' or c='d'}", &scope).is_err()
        );
    }
}

//! Parses queries with `promql-parser`, enforcing limits before and after parsing.

mod depth;

use std::panic::catch_unwind;

use promql_parser::{
    label::MatchOp,
    parser::{BinaryExpr, Expr, VectorSelector, value::ValueType},
};
use series::{Matcher, NAME, Operator};

use crate::{Error, Result};

const MAX_QUERY_BYTES: usize = 64 << 10;
const MAX_DEPTH: usize = 256;
/// Maximum number of brackets and operators, which bounds the parser's recursion.
const MAX_NESTING: usize = 4_096;
/// Marks a regex that is passed through the parser as a plain value. The parser would compile it by different rules
/// than Prometheus, and without a size limit. Unicode reserves this character for internal use.
const PATTERN: char = '\u{fdd0}';
/// The same for `!~`.
const NEGATED: char = '\u{fdd1}';
const MAX_PATTERNS: usize = 200;

/// A valid expression.
#[derive(Debug, Clone)]
pub struct Query(pub(crate) Expr);

impl Query {
    /// Parses a query. Needs a stack of [`crate::STACK_SIZE`] in the worst case.
    ///
    /// # Errors
    ///
    /// Fails if the query is invalid or exceeds a limit.
    pub fn parse(text: &str) -> Result<Self> {
        let invalid = |reason: &str| {
            Error::Invalid(format!("parse error: {}", reason.replace([PATTERN, NEGATED], "~")))
        };
        if text.len() > MAX_QUERY_BYTES {
            return Err(invalid("the query is longer than 64 KiB"));
        }
        let prepared = prepare(text).map_err(invalid)?;
        // The parser's time is the product of length and depth. The margin covers the error of the estimate.
        if depth::estimate(&prepared) > 2 * MAX_DEPTH {
            return Err(too_deep());
        }
        // The parser panics on durations of more than 2^64 seconds.
        let parsed = catch_unwind(|| promql_parser::parser::parse(&prepared));
        let parsed = parsed.map_err(|_| invalid("a duration is out of range"))?;
        let expr =
            parsed.map_err(|reason| invalid(&reason.chars().take(300).collect::<String>()))?;
        walk(&expr, 0, &mut |selector| matchers(selector).map(drop))?;
        Ok(Self(expr))
    }

    /// True if the query returns an instant vector or a scalar, as rules and charts require.
    #[must_use]
    pub fn is_instant(&self) -> bool {
        matches!(self.0.value_type(), ValueType::Vector | ValueType::Scalar)
    }

    /// Returns the matchers of each selector.
    #[must_use]
    pub fn selectors(&self) -> Vec<Vec<Matcher>> {
        let mut all = Vec::new();
        // Cannot fail: the same walk succeeded during parsing.
        let _ = walk(&self.0, 0, &mut |selector| matchers(selector).map(|found| all.push(found)));
        all
    }
}

/// Parses a selector such as `up{job="node"}` into matchers.
///
/// # Errors
///
/// Fails if the text is not a selector.
pub fn selector(text: &str) -> Result<Vec<Matcher>> {
    match &Query::parse(text)?.0 {
        Expr::VectorSelector(selector) => matchers(selector),
        _ => Err(Error::Invalid("expected a selector such as up{job=\"node\"}".to_owned())),
    }
}

/// Marks regexes, and removes `offset 0s`, which Prometheus accepts but the parser rejects.
fn prepare(text: &str) -> std::result::Result<String, &'static str> {
    let (mut out, mut rest, mut nesting, mut mark) = (String::new(), text, 0, None);
    while let Some(found) = rest.chars().next() {
        let mut taken = found.len_utf8();
        match found {
            '#' => taken = rest.find('\n').unwrap_or(rest.len()),
            '"' | '\'' | '`' => {
                taken = quoted(rest, found);
                out.push(found);
                out.extend(mark.take());
                out.push_str(&rest[1..taken]);
            }
            '=' | '!' if rest[1..].starts_with('~') => {
                out.push('=');
                (taken, mark) = (2, Some(if found == '=' { PATTERN } else { NEGATED }));
            }
            _ if out.ends_with(char::is_whitespace) && zero_offset(rest).is_some() => {
                taken = zero_offset(rest).unwrap_or(taken);
            }
            _ => {
                nesting += usize::from("(+-*/%^<>".contains(found));
                out.push(found);
            }
        }
        rest = &rest[taken..];
    }
    if out.matches([PATTERN, NEGATED]).count() > MAX_PATTERNS {
        return Err("the query has more than 200 regular expressions");
    }
    if nesting > MAX_NESTING {
        Err("the query has more than 4,096 brackets and operators")
    } else {
        Ok(out)
    }
}

/// Returns the length of the string literal at the start of `rest`.
fn quoted(rest: &str, quote: char) -> usize {
    let mut chars = rest.char_indices().skip(1);
    while let Some((index, found)) = chars.next() {
        if found == quote {
            return index + 1;
        }
        if found == '\\' && quote != '`' {
            chars.next();
        }
    }
    rest.len()
}

fn zero_offset(rest: &str) -> Option<usize> {
    let after = rest.strip_prefix("offset ")?.trim_start().strip_prefix('0')?;
    let after = after.trim_start_matches(['s', 'm', 'h', 'd', 'w', 'y']);
    (!after.starts_with(|next: char| next.is_alphanumeric() || next == '.'))
        .then_some(rest.len() - after.len())
}

fn too_deep() -> Error {
    Error::Invalid(format!(
        "the query nests more than {MAX_DEPTH} deep, and each operator of a chain is a level; use one selector such as \
         {{job=~\"a|b\"}} in place of many"
    ))
}

fn walk(expr: &Expr, depth: usize, visit: &mut dyn FnMut(&VectorSelector) -> Result) -> Result {
    if depth > MAX_DEPTH {
        return Err(too_deep());
    }
    let below: Vec<&Expr> = match expr {
        Expr::VectorSelector(selector) => return visit(selector),
        Expr::MatrixSelector(matrix) => return visit(&matrix.vs),
        Expr::Aggregate(one) => one.param.as_deref().into_iter().chain([&*one.expr]).collect(),
        Expr::Unary(one) => vec![&one.expr],
        Expr::Paren(one) => vec![&one.expr],
        Expr::Subquery(one) => vec![&one.expr],
        Expr::Binary(two) if is_invalid_fill(two) => return Err(Error::Invalid(
            "parse error: filling in missing series needs two instant vectors, and no set operator"
                .to_owned(),
        )),
        Expr::Binary(two) => vec![&two.lhs, &two.rhs],
        Expr::Call(call) => call.args.args.iter().map(|argument| &**argument).collect(),
        Expr::NumberLiteral(_) | Expr::StringLiteral(_) | Expr::Extension(_) => Vec::new(),
    };
    below.into_iter().try_for_each(|expr| walk(expr, depth + 1, visit))
}

fn is_invalid_fill(binary: &BinaryExpr) -> bool {
    let fills = binary
        .modifier
        .as_ref()
        .is_some_and(|with| with.fill_values.lhs.or(with.fill_values.rhs).is_some());
    fills
        && (binary.op.is_set_operator()
            || [&binary.lhs, &binary.rhs].iter().any(|side| side.value_type() == ValueType::Scalar))
}

pub(crate) fn matchers(selector: &VectorSelector) -> Result<Vec<Matcher>> {
    let invalid = |reason: &str| Error::Invalid(format!("parse error: {reason}"));
    if !selector.matchers.or_matchers.is_empty() {
        return Err(invalid("`or` joins expressions, not matchers"));
    }
    if selector.matchers.matchers.len() > 64 {
        return Err(invalid("a selector has more than 64 matchers"));
    }
    let mut all: Vec<Matcher> =
        selector.name.iter().map(|name| Matcher::equal(NAME, name)).collect();
    for written in &selector.matchers.matchers {
        let (operator, value) =
            match (written.value.strip_prefix(PATTERN), written.value.strip_prefix(NEGATED)) {
                _ if written.op != MatchOp::Equal => (Operator::NotEqual, &*written.value),
                (Some(pattern), _) => (Operator::Matches, pattern),
                (_, Some(pattern)) => (Operator::MatchesNot, pattern),
                (None, None) => (Operator::Equal, &*written.value),
            };
        all.push(Matcher::new(&written.name, operator, value).map_err(|reason| invalid(&reason))?);
    }
    if all.iter().all(|matcher| matcher.matches("")) {
        return Err(invalid("vector selector must contain at least one non-empty matcher"));
    }
    Ok(all)
}

pub(crate) fn without_parentheses(mut expr: &Expr) -> &Expr {
    while let Expr::Paren(inner) = expr {
        expr = &inner.expr;
    }
    expr
}

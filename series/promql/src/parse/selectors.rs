//! Parses selectors, ranges, subqueries, and the modifiers `offset` and `@`.

use series::{Matcher, NAME, Operator};

use super::{Node, Parser, rewrite::label_token};
use crate::{
    Result,
    ast::{At, Expr, Op, Selector, Shift, Subquery, ValueType},
};

const MAX_MATCHERS: usize = 64;
const MAX_PATTERNS: usize = 200;
/// Bound of durations and `@` times in seconds. Evaluation clamps them further.
const MAX_SECONDS: f64 = u64::MAX as f64;

const OPERATORS: [(&str, Operator); 4] = [
    ("=~", Operator::Matches),
    ("!~", Operator::MatchesNot),
    ("!=", Operator::NotEqual),
    ("=", Operator::Equal),
];

impl Parser<'_> {
    /// Parses the matchers, if any, after a metric name, which may be empty.
    pub(super) fn selector(&mut self, name: &str, at: usize) -> Result<Selector> {
        let (mut written, is_selective) = if self.sees("{") {
            self.matchers()?
        } else {
            if let Some(rewriter) = &mut self.rewriter {
                rewriter.push_scope("{", "} ");
            }
            (Vec::new(), false)
        };
        if !name.is_empty() {
            if written.iter().any(|(label, ..)| label == NAME) {
                return Err(self.error(at, "metric name must not be set twice"));
            }
            written.insert(0, (NAME.to_owned(), Operator::Equal, name.to_owned()));
        } else if !is_selective {
            return Err(
                self.error(at, "vector selector must contain at least one non-empty matcher")
            );
        }
        Ok(Selector { written, shift: Shift::default() })
    }

    /// Parses the second argument of `info`, which has no metric name and may match everything.
    pub(super) fn data_labels(&mut self) -> Result<Node> {
        let (at, (written, _)) = (self.at, self.matchers()?);
        self.node(Expr::Selector(Selector { written, shift: Shift::default() }), at, 0)
    }

    /// Parses `{…}`. The flag is true if some matcher rejects the empty string.
    #[expect(clippy::type_complexity, reason = "the list is the field `Selector::written`")]
    fn matchers(&mut self) -> Result<(Vec<(String, Operator, String)>, bool)> {
        self.expect("{")?;
        if let Some(rewriter) = &mut self.rewriter {
            rewriter.push_scope("", ",");
        }
        let (mut all, mut is_selective) = (Vec::new(), false);
        while !self.eat("}") {
            let mark = self.mark();
            let (at, quoted) = (self.at, self.string()?);
            let name = quoted.clone().unwrap_or_else(|| self.metric_name().to_owned());
            if self.at == at {
                return Err(self.unexpected("a label name or \"}\""));
            }
            if OPERATORS.iter().any(|(token, _)| self.sees(token)) {
                self.rename_label(mark, &name, label_token);
            }
            let (name, operator, value) = match OPERATORS.iter().find(|(token, _)| self.eat(token))
            {
                Some((_, operator)) => (
                    name,
                    *operator,
                    self.string()?.ok_or_else(|| self.unexpected("a quoted string"))?,
                ),
                None if quoted.is_some() => (NAME.to_owned(), Operator::Equal, name),
                None => return Err(self.unexpected("one of =, !=, =~ and !~")),
            };
            self.patterns +=
                usize::from(matches!(operator, Operator::Matches | Operator::MatchesNot));
            if self.patterns > MAX_PATTERNS {
                return Err(self.error(
                    at,
                    format_args!("the query has more than {MAX_PATTERNS} regular expressions"),
                ));
            }
            if all.len() == MAX_MATCHERS {
                return Err(self
                    .error(at, format_args!("a selector has more than {MAX_MATCHERS} matchers")));
            }
            let matcher =
                Matcher::new(&name, operator, &value).map_err(|reason| self.error(at, reason))?;
            is_selective |= !matcher.matches("");
            all.push((name, operator, value));
            self.list_separator("}")?;
        }
        Ok((all, is_selective))
    }

    /// Parses an operand with its range and modifiers.
    pub(super) fn operand(&mut self) -> Result<Node> {
        // The tree has no parentheses, but only a subquery may follow them.
        let mut is_bare = !self.sees("(");
        let mut node = self.primary()?;
        loop {
            let at = self.at;
            if self.eat("[") {
                node = self.range(node, is_bare, at)?;
                is_bare = true;
                continue;
            }
            let is_offset = self.eat("offset");
            if !is_offset && !self.eat("@") {
                return Ok(node);
            }
            let keyword = if is_offset { "offset" } else { "@" };
            let shift = match &mut node.expr {
                Expr::Selector(selector) | Expr::Range(selector, _) if is_bare => {
                    &mut selector.shift
                }
                Expr::Subquery(subquery) if is_bare => &mut subquery.shift,
                _ => {
                    return Err(self.error(
                        at,
                        format_args!("{keyword} must directly follow a selector or a subquery"),
                    ));
                }
            };
            let was_set = if is_offset {
                shift.offset.replace(Box::new(self.offset()?)).is_some()
            } else {
                shift.at.replace(self.time()?).is_some()
            };
            if was_set {
                return Err(self.error(at, format_args!("{keyword} may not be set multiple times")));
            }
        }
    }

    /// Parses a range or a subquery after its `[`.
    fn range(&mut self, node: Node, is_bare: bool, at: usize) -> Result<Node> {
        let range = self.positive_duration()?;
        if self.eat(":") {
            let step = if self.sees("]") { None } else { Some(self.positive_duration()?) };
            self.expect("]")?;
            let found = node.expr.value_type();
            if found != ValueType::Vector {
                return Err(
                    self.error(at, format_args!("a subquery needs an instant vector, got {found}"))
                );
            }
            let subquery = Subquery { expr: node.expr, range, step, shift: Shift::default() };
            return self.node(Expr::Subquery(Box::new(subquery)), node.at, node.depth);
        }
        self.expect("]")?;
        match node.expr {
            Expr::Selector(Selector {
                shift: Shift { at: Some(_), .. } | Shift { offset: Some(_), .. },
                ..
            }) => Err(self.error(at, "offset and @ must follow the range")),
            Expr::Selector(selector) if is_bare => {
                self.node(Expr::Range(selector, Box::new(range)), node.at, 0)
            }
            _ => Err(self.error(
                at,
                "ranges are only allowed for vector selectors; use a subquery such as [5m:]",
            )),
        }
    }

    fn positive_duration(&mut self) -> Result<Expr> {
        let node = self.expression(0)?;
        match node.expr {
            Expr::Number(seconds) if seconds <= 0.0 => {
                Err(self.error(node.at, "duration must be greater than 0"))
            }
            _ => self.duration(node),
        }
    }

    /// Parses one term, so that `up offset 5m + 1` adds to the result. As in Prometheus, operators after an unsigned
    /// parenthesis continue the duration.
    fn offset(&mut self) -> Result<Expr> {
        let is_negated = !self.eat("+") && self.eat("-");
        let node = if self.sees("(") && !is_negated {
            self.expression(Op::Add.precedence())?
        } else {
            self.primary()?
        };
        let offset = self.duration(node)?;
        Ok(if is_negated { Expr::Negation(Box::new(offset)) } else { offset })
    }

    fn duration(&self, node: Node) -> Result<Expr> {
        match node.expr {
            Expr::Number(seconds) if !(-MAX_SECONDS..=MAX_SECONDS).contains(&seconds) => {
                Err(self.error(node.at, "duration is out of range"))
            }
            expr if is_duration(&expr) => Ok(expr),
            _ => Err(self.error(
                node.at,
                "expected a duration such as 5m, or arithmetic on durations, step() and range()",
            )),
        }
    }

    fn time(&mut self) -> Result<At> {
        for (keyword, time) in [("start", At::Start), ("end", At::End)] {
            if self.eat(keyword) {
                self.expect("(")?;
                return self.expect(")").map(|()| time);
            }
        }
        let (at, seconds) = (self.at, self.signed_number("a Unix time, start() or end()")?);
        if seconds.abs() <= MAX_SECONDS {
            Ok(At::Time(seconds))
        } else {
            Err(self.error(at, "time is out of range"))
        }
    }
}

/// True if the value depends on neither samples nor the evaluation time.
fn is_duration(expr: &Expr) -> bool {
    match expr {
        Expr::Number(_) => true,
        Expr::Negation(inner) => is_duration(inner),
        Expr::Binary(binary) => {
            binary.op.is_arithmetic() && is_duration(&binary.lhs) && is_duration(&binary.rhs)
        }
        Expr::Call(call) => {
            super::signatures::OF_DURATIONS.contains(&call.name)
                && call.args.iter().all(is_duration)
        }
        _ => false,
    }
}

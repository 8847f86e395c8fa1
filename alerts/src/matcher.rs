//! Label matchers in Alertmanager's syntax.

use std::{fmt, str::FromStr};

use model::{decode::texts, kind::Table};
use series::{Matcher, Operator};

use crate::{Labels, decode_labels, labels::value};

const OPERATORS: [(&str, Operator); 4] = [
    ("=~", Operator::Matches),
    ("!~", Operator::MatchesNot),
    ("!=", Operator::NotEqual),
    ("=", Operator::Equal),
];

/// Matchers that must all match. A missing label has the empty value.
#[derive(Debug, Clone, Default)]
pub struct Matchers(pub Vec<Matcher>);

impl Matchers {
    /// True if all matchers match.
    #[must_use]
    pub fn matches(&self, labels: &Labels) -> bool {
        self.0.iter().all(|matcher| matcher.matches(value(labels, &matcher.name)))
    }

    /// Decodes the three notations, given the keys that correspond to `matchers`, `match` and `match_re`.
    pub(crate) fn decode(table: &Table<'_>, [list, equal, pattern]: [&'static str; 3]) -> Self {
        let listed = table.parse(list, |all| {
            texts(all)?.iter().map(|one| one.parse()).collect::<Result<Vec<Self>, _>>()
        });
        let mut all: Vec<_> = listed.into_iter().flatten().flat_map(|one| one.0).collect();
        for (key, operator) in [(equal, Operator::Equal), (pattern, Operator::Matches)] {
            let mapped = table.parse(key, |map| {
                decode_labels(map)?
                    .iter()
                    .map(|(name, value)| Matcher::new(name, operator, value))
                    .collect::<Result<Vec<_>, _>>()
            });
            all.extend(mapped.into_iter().flatten());
        }
        all.sort_by(|a, b| (&a.name, &a.value).cmp(&(&b.name, &b.value)));
        Self(all)
    }
}

impl FromStr for Matchers {
    type Err = String;

    /// Parses `a=b` or `{a="b", c=~"d|e"}`. Braces and quotes are optional.
    fn from_str(text: &str) -> Result<Self, String> {
        let trimmed = text.trim();
        let mut rest = trimmed.strip_prefix('{').unwrap_or(trimmed);
        rest = rest.strip_suffix('}').unwrap_or(rest);
        let mut all = Vec::new();
        while !rest.trim().is_empty() {
            let (name, operator, value) =
                next_matcher(&mut rest).ok_or_else(|| format!("{text:.80?} is not a valid matcher; expected one such as severity=\"critical\" or team=~\"a|b\""))?;
            all.push(Matcher::new(&name, operator, &value)?);
        }
        Ok(Self(all))
    }
}

/// Consumes one matcher and the comma after it.
fn next_matcher(rest: &mut &str) -> Option<(String, Operator, String)> {
    let name = token(rest, |found| found.is_whitespace() || "{}!=~,\\\"'`".contains(found))
        .filter(|name| !name.is_empty())?;
    let (after, operator) = OPERATORS
        .iter()
        .find_map(|(sign, operator)| Some((rest.strip_prefix(sign)?, *operator)))?;
    *rest = after;
    let value = token(rest, |found| found == ',')?;
    if !rest.is_empty() {
        *rest = rest.strip_prefix(',')?;
    }
    Some((name, operator, value))
}

/// Consumes a quoted string, or text up to a character that matches `ends`. A backslash is literal unless it precedes
/// `"`, `\` or `n`.
fn token(rest: &mut &str, ends: impl Fn(char) -> bool) -> Option<String> {
    let start = rest.trim_start();
    let (inside, is_quoted) =
        start.strip_prefix('"').map_or((start, false), |inside| (inside, true));
    let (mut out, mut chars) = (String::new(), inside.char_indices());
    let end = loop {
        match chars.next() {
            None if is_quoted => return None,
            None => break inside.len(),
            Some((at, '"')) if is_quoted => break at + 1,
            Some((at, found)) if !is_quoted && ends(found) => break at,
            Some((_, '"')) => return None,
            Some((_, '\\')) => match chars.next().map(|(_, found)| found) {
                Some('n') => out.push('\n'),
                Some(found @ ('"' | '\\')) => out.push(found),
                other => out.extend(['\\'].into_iter().chain(other)),
            },
            Some((_, found)) => out.push(found),
        }
    };
    *rest = inside[end..].trim_start();
    Some(if is_quoted { out } else { out.trim_end().to_owned() })
}

impl fmt::Display for Matchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let one = |matcher: &Matcher| {
            let sign = OPERATORS
                .iter()
                .find(|(_, known)| *known == matcher.operator)
                .map_or("=", |found| found.0);
            format!("{}{sign}{:?}", matcher.name, matcher.value)
        };
        write!(f, "{{{}}}", self.0.iter().map(one).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matchers_are_read_with_and_without_quotes_and_braces() {
        for (text, read) in [
            ("a = b c ", r#"{a="b c"}"#),
            (r#"{a!="x,y", "b c"=~"\d+",}"#, r#"{a!="x,y",b c=~"\\d+"}"#),
            (r#"a=,b!~"\"""#, r#"{a="",b!~"\""}"#),
            ("{}", "{}"),
        ] {
            assert_eq!(text.parse::<Matchers>().unwrap().to_string(), read);
        }
        for text in ["a", "=b", r#"a="b"#, r#"a=b"c"#, r#"a="b" c"#, "a=~("] {
            assert!(text.parse::<Matchers>().is_err(), "{text}");
        }
    }
}

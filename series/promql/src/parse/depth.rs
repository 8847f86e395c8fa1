//! Estimates the depth of a query's tree in one pass, before the parser builds it: `promql-parser` descends the whole
//! left operand of each operator to find its type, so a chain of `n` operators takes `n²` steps.
//!
//! Invariant: any text gets an estimate in linear time; syntax errors are left to the parser.

use super::quoted;

/// Precedences; a higher one binds more tightly.
const PARENTHESIS: u8 = 0;
const COMMA: u8 = 1;
const SIGN: u8 = 7;
const POWER: u8 = 8;

/// Operator precedence parsing with the depth of each operand in place of its tree.
#[derive(Default)]
struct Depths {
    /// Open parentheses and operators, each with the depth of what precedes it.
    open: Vec<(u8, usize)>,
    /// The depth of the current operand.
    operand: usize,
}

impl Depths {
    fn push(&mut self, precedence: u8) {
        self.open.push((precedence, std::mem::take(&mut self.operand)));
    }

    /// Completes the open operators that have at least this precedence.
    fn reduce(&mut self, least: u8) {
        while let Some((precedence, left)) = self.open.pop_if(|(open, _)| *open >= least) {
            self.operand = self.operand.max(left) + usize::from(precedence != COMMA);
        }
    }

    fn close(&mut self) {
        self.reduce(COMMA);
        // In `sum(a) by (b)`, the operand before the parenthesis is the deeper one.
        let before = self.open.pop().map_or(0, |(_, before)| before);
        self.operand = before.max(self.operand + 1);
    }
}

/// The depth of a query without comments. Label lists and signs of numbers count as levels, too.
pub(super) fn estimate(query: &str) -> usize {
    let (mut depths, mut rest) = (Depths::default(), query.trim_start());
    let (mut follows_operand, mut in_selector) = (false, false);
    while let Some(first) = rest.chars().next() {
        let (token, after) = rest.split_at(token_length(rest, first));
        rest = after.trim_start();
        let operator = precedence(token).filter(|_| follows_operand);
        follows_operand = false;
        match (first, operator) {
            ('{', _) => in_selector = true,
            ('}', _) => (in_selector, follows_operand) = (false, true),
            _ if in_selector => {}
            (_, Some(precedence)) => {
                // `^` groups to the right.
                depths.reduce(precedence + u8::from(precedence == POWER));
                depths.push(precedence);
            }
            ('(', _) => depths.push(PARENTHESIS),
            ('-', _) => depths.push(SIGN),
            ('+', _) => {}
            (')', _) => {
                depths.close();
                follows_operand = true;
            }
            _ => follows_operand = true,
        }
    }
    depths.reduce(PARENTHESIS);
    depths.operand
}

fn token_length(rest: &str, first: char) -> usize {
    let is_in_word = |found: char| found.is_ascii_alphanumeric() || "_:.".contains(found);
    match first {
        '"' | '\'' | '`' => quoted(rest, first),
        '=' | '!' | '<' | '>' if rest[1..].starts_with('=') => 2,
        _ if is_in_word(first) => rest.find(|found| !is_in_word(found)).unwrap_or(rest.len()),
        _ => first.len_utf8(),
    }
}

fn precedence(token: &str) -> Option<u8> {
    Some(match token.to_ascii_lowercase().as_str() {
        "," => COMMA,
        "or" => 2,
        "and" | "unless" => 3,
        "==" | "!=" | "<" | "<=" | ">" | ">=" => 4,
        "+" | "-" => 5,
        "*" | "/" | "%" | "atan2" => 6,
        "^" => POWER,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_operator_of_a_chain_is_a_level() {
        let operators = "or OR and Unless == != < >= + - * / % atan2 ^".split(' ');
        for operator in operators.chain(["or on(a, b)", "> bool", "* ignoring() group_left"]) {
            for operand in ["a", "or", "-1", "f(a{b!='or'}[5m])", "sum by (c) (a)", "a offset 1m"] {
                let found = estimate(&[operand; 1_000].join(&format!(" {operator} ")));
                assert!(found > 900, "{operand} {operator}: {found}");
            }
        }
    }

    #[test]
    fn chains_add_up_through_parentheses_but_not_side_by_side() {
        let chain = ["a"; 101].join(" * ");
        assert_eq!(estimate(&[&*chain; 21].join(" + ")), 120);
        assert_eq!(estimate(&format!("f({})", [&*chain; 50].join(", "))), 101);
        assert_eq!(estimate(&format!("sum(({chain}) * {chain}) by (b) * {chain}")), 304);
        assert_eq!(estimate(r#"a{b!="(((", c!='\' or or'} @ 5"#), 0);
    }

    #[test]
    fn any_text_has_an_estimate() {
        let pieces = ["(", ")", "{", "}", "'", "\\", "ä", "=", "!", "-", "^", " or ", "a", ","];
        for number in 0..pieces.len().pow(4) {
            let piece = |index| pieces[number / pieces.len().pow(index) % pieces.len()];
            assert!(estimate(&[0, 1, 2, 3].map(piece).concat()) <= 4);
        }
    }
}

//! Parses unary and binary operators by precedence climbing.

use super::{MAX_DEPTH, Node, Parser};
use crate::{
    Result,
    ast::{Binary, Expr, Modifiers, Op, ValueType},
};

impl Parser<'_> {
    /// Parses operands joined by operators of at least this precedence.
    pub(super) fn expression(&mut self, min_precedence: u8) -> Result<Node> {
        self.nesting += 1;
        if self.nesting > MAX_DEPTH + 1 {
            return Err(self.too_deep());
        }
        let mut left = self.unary()?;
        while let Some(&(op, token)) = Op::ALL.iter().find(|(_, token)| self.sees(token))
            && op.precedence() >= min_precedence
        {
            let at = self.at;
            self.advance(token.len());
            let mark = self.mark();
            let modifiers = self.modifiers()?;
            // Only `^` associates to the right.
            let right = self.expression(op.precedence() + u8::from(op != Op::Pow))?;
            let sides = [&left, &right].map(|side| side.expr.value_type());
            let returns =
                result_type(op, &modifiers, sides).map_err(|reason| self.error(at, reason))?;
            if sides == [ValueType::Vector; 2] {
                self.ignore_store_labels(mark, &modifiers);
            }
            let binary = Binary { op, lhs: left.expr, rhs: right.expr, modifiers, returns };
            left =
                self.node(Expr::Binary(Box::new(binary)), left.at, left.depth.max(right.depth))?;
        }
        self.nesting -= 1;
        Ok(left)
    }

    fn unary(&mut self) -> Result<Node> {
        let (at, is_negated) = (self.at, self.eat("-"));
        if !is_negated && !self.eat("+") {
            return self.operand();
        }
        let inner = self.expression(Op::Pow.precedence())?;
        match (inner.expr.value_type(), inner.expr) {
            (found @ (ValueType::String | ValueType::Matrix), _) => Err(self.error(
                at,
                format_args!("a sign needs a scalar or an instant vector, got {found}"),
            )),
            (_, expr) if !is_negated => Ok(Node { expr, at, ..inner }),
            (_, Expr::Number(value)) => self.node(Expr::Number(-value), at, 0),
            (_, expr) => self.node(Expr::Negation(Box::new(expr)), at, inner.depth),
        }
    }

    fn modifiers(&mut self) -> Result<Modifiers> {
        let mut modifiers = Modifiers { returns_bool: self.eat("bool"), ..Modifiers::default() };
        if self.sees_call("on") || self.sees_call("ignoring") {
            modifiers.matching = self.grouping("on", "ignoring")?;
        }
        if self.sees("group_left") || self.sees("group_right") {
            if modifiers.matching.is_none() {
                return Err(self.unexpected("on(…) or ignoring(…) before it"));
            }
            modifiers.is_group_right = !self.eat("group_left") && self.eat("group_right");
            modifiers.copied = Some(if self.sees("(") { self.labels()? } else { Vec::new() });
        }
        let fills = [("fill", 0..2), ("fill_left", 0..1), ("fill_right", 1..2)];
        while let Some((keyword, sides)) = fills.iter().find(|(keyword, _)| self.sees_call(keyword))
        {
            let sides = &mut modifiers.fills[sides.clone()];
            if sides.iter().any(Option::is_some) {
                return Err(self.error(self.at, "each side may have only one fill value"));
            }
            self.advance(keyword.len());
            self.expect("(")?;
            sides.fill(Some(self.signed_number("a number")?));
            self.expect(")")?;
        }
        Ok(modifiers)
    }

    pub(super) fn signed_number(&mut self, expected: &str) -> Result<f64> {
        let sign = if !self.eat("+") && self.eat("-") { -1.0 } else { 1.0 };
        Ok(sign * self.number()?.ok_or_else(|| self.unexpected(expected))?)
    }
}

/// Checks the operands and modifiers of a binary operator.
fn result_type(
    op: Op,
    modifiers: &Modifiers,
    sides: [ValueType; 2],
) -> std::result::Result<ValueType, String> {
    if let Some(found) =
        sides.iter().find(|side| matches!(side, ValueType::String | ValueType::Matrix))
    {
        return Err(format!("the operator {op} needs scalars or instant vectors, got {found}"));
    }
    let scalars = sides.iter().filter(|side| **side == ValueType::Scalar).count();
    let matched = modifiers.matching.as_ref().map_or(&[][..], |matching| &matching.labels);
    let has_fill = modifiers.fills != [None; 2];
    let is_on = modifiers.matching.as_ref().is_some_and(|matching| matching.is_inclusive);
    let on: std::collections::HashSet<&String> = matched.iter().filter(|_| is_on).collect();
    let reason = if modifiers.returns_bool && !op.is_comparison() {
        "bool modifier can only be used on comparison operators"
    } else if scalars == 2 && op.is_comparison() && !modifiers.returns_bool {
        "comparisons between scalars must use the bool modifier"
    } else if scalars == 2 && matches!(op, Op::TrimUpper | Op::TrimLower) {
        "trimming needs a native histogram on the left"
    } else if scalars > 0 && op.is_set() {
        "set operators need two instant vectors; wrap a scalar in vector()"
    } else if scalars > 0 && !matched.is_empty() {
        "vector matching is only allowed between instant vectors"
    } else if has_fill && (scalars > 0 || op.is_set()) {
        "filling in missing series needs two instant vectors, and no set operator"
    } else if op.is_set() && modifiers.copied.is_some() {
        "set operators do not allow group_left or group_right"
    } else if let Some(label) = modifiers.copied.iter().flatten().find(|label| on.contains(label)) {
        return Err(format!("label {label:?} must not occur in both the on and the group clause"));
    } else {
        return Ok(if scalars == 2 { ValueType::Scalar } else { ValueType::Vector });
    };
    Err(reason.to_owned())
}

//! Operators between two values, and between a vector and a scalar.

mod matching;

use promql_parser::parser::{
    BinaryExpr,
    token::{
        T_ADD, T_ATAN2, T_DIV, T_EQLC, T_GTE, T_GTR, T_LSS, T_LTE, T_MOD, T_MUL, T_NEQ, T_POW,
        T_SUB, TokenId,
    },
    value::ValueType,
};
use series::ResetHint;

use crate::{
    Result, Steps,
    engine::{Engine, Sink},
    histogram,
    row::{Row, Value},
};

/// Result of applying an operator to two values.
enum Outcome {
    Value(Value),
    Comparison(bool),
    /// The operator is not defined for these operands.
    Undefined,
}

fn between_floats(operator: TokenId, left: f64, right: f64) -> Outcome {
    let value = match operator {
        T_ADD => left + right,
        T_SUB => left - right,
        T_MUL => left * right,
        T_DIV => left / right,
        T_MOD => left % right,
        T_POW => left.powf(right),
        T_ATAN2 => left.atan2(right),
        T_EQLC => return Outcome::Comparison(left == right),
        T_NEQ => return Outcome::Comparison(left != right),
        T_GTR => return Outcome::Comparison(left > right),
        T_LSS => return Outcome::Comparison(left < right),
        T_GTE => return Outcome::Comparison(left >= right),
        T_LTE => return Outcome::Comparison(left <= right),
        _ => return Outcome::Undefined,
    };
    Outcome::Value(Value::Float(value))
}

impl Outcome {
    /// `retained` is the value that a true comparison passes through.
    fn value(self, binary: &BinaryExpr, retained: Value) -> Option<Value> {
        match self {
            Self::Value(value) => Some(value),
            Self::Comparison(holds) if binary.return_bool() => {
                Some(Value::Float(f64::from(u8::from(holds))))
            }
            Self::Comparison(holds) => holds.then_some(retained),
            Self::Undefined => None,
        }
    }
}

fn drops_name(binary: &BinaryExpr) -> bool {
    !binary.op.is_comparison_operator() || binary.return_bool()
}

impl Engine<'_> {
    pub(crate) fn between_scalars(&self, binary: &BinaryExpr, steps: Steps) -> Result<Vec<f64>> {
        let pairs =
            self.scalar(&binary.lhs, steps)?.into_iter().zip(self.scalar(&binary.rhs, steps)?);
        let values = pairs.map(|(left, right)| {
            match between_floats(binary.op.id(), left, right).value(binary, Value::Float(left)) {
                Some(Value::Float(value)) => value,
                _ => f64::NAN,
            }
        });
        Ok(values.collect())
    }

    pub(crate) fn binary(&self, binary: &BinaryExpr, steps: Steps, sink: Sink<'_>) -> Result {
        let (vector, scalar, is_left) = match (binary.lhs.value_type(), binary.rhs.value_type()) {
            (ValueType::Scalar, _) => (&binary.rhs, &binary.lhs, false),
            (_, ValueType::Scalar) => (&binary.lhs, &binary.rhs, true),
            _ if binary.op.is_set_operator() => return self.between_sets(binary, steps, sink),
            _ => return self.between_vectors(binary, steps, sink),
        };
        let scalars = self.scalar(scalar, steps)?;
        self.vector(vector, steps, &mut |mut row| {
            for (step, scalar) in scalars.iter().enumerate() {
                let (Some(value), scalar) = (row.get(step), Value::Float(*scalar)) else {
                    continue;
                };
                let (left, right) = if is_left { (&value, &scalar) } else { (&scalar, &value) };
                self.put(&mut row, step, self.between(binary, left, right).value(binary, value))?;
            }
            sink(Row { drop_name: row.drop_name || drops_name(binary), ..row })
        })
    }

    fn between(&self, binary: &BinaryExpr, left: &Value, right: &Value) -> Outcome {
        use Value::{Float, Histogram};
        let operator = binary.op;
        let made = match (left, operator.id(), right) {
            (Float(left), id, Float(right)) => return between_floats(id, *left, *right),
            (Float(factor), T_MUL, Histogram(found)) | (Histogram(found), T_MUL, Float(factor)) => {
                histogram::scaled(found, *factor)
            }
            (Histogram(found), T_DIV, Float(divisor)) => histogram::divided(found, *divisor),
            (Histogram(left), id @ (T_EQLC | T_NEQ), Histogram(right)) => {
                return Outcome::Comparison(histogram::are_equal(left, right) == (id == T_EQLC));
            }
            (Histogram(left), id @ (T_ADD | T_SUB), Histogram(right)) => {
                let (sign, name) =
                    if id == T_ADD { (1.0, "addition") } else { (-1.0, "subtraction") };
                let Some(mut sum) = histogram::combined(left, right, sign, &self.annotations)
                else {
                    self.annotations.warn(format_args!(
                        "incompatible bucket layout encountered for binary operator {operator}"
                    ));
                    return Outcome::Undefined;
                };
                histogram::check_hints([left.reset, right.reset], name, &self.annotations);
                sum.reset = if id == T_SUB { ResetHint::Gauge } else { sum.reset };
                sum
            }
            _ => {
                let [left, right] = [left, right]
                    .map(|value| if let Float(_) = value { "float" } else { "histogram" });
                self.annotations.info(format_args!(
                    "incompatible sample types encountered for binary operator \"{operator}\": {left} {operator} {right}"
                ));
                return Outcome::Undefined;
            }
        };
        Outcome::Value(made.into())
    }
}

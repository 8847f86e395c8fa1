//! The syntax tree of a query. The parser has checked its types and its depth.

use std::fmt;

use series::{Matcher, Operator};

use crate::{Error, Result};

#[derive(Debug, Clone)]
pub(crate) enum Expr {
    Number(f64),
    Text(String),
    Selector(Selector),
    /// A selector and its range in seconds.
    Range(Selector, Box<Expr>),
    Subquery(Box<Subquery>),
    Negation(Box<Expr>),
    Binary(Box<Binary>),
    Aggregate(Box<Aggregate>),
    Call(Call),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValueType {
    Scalar,
    String,
    Vector,
    Matrix,
}

impl fmt::Display for ValueType {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Scalar => "scalar",
            Self::String => "string",
            Self::Vector => "instant vector",
            Self::Matrix => "range vector",
        })
    }
}

impl Expr {
    pub(crate) fn value_type(&self) -> ValueType {
        match self {
            Self::Number(_) => ValueType::Scalar,
            Self::Text(_) => ValueType::String,
            Self::Selector(_) | Self::Aggregate(_) => ValueType::Vector,
            Self::Range(..) | Self::Subquery(_) => ValueType::Matrix,
            Self::Negation(inner) => inner.value_type(),
            Self::Binary(binary) => binary.returns,
            Self::Call(call) => call.returns,
        }
    }

    /// Returns the modifiers of the first selector, combined with those of the subqueries around it.
    pub(crate) fn first_shift(&self) -> Option<Shift> {
        match self {
            Self::Number(_) | Self::Text(_) => None,
            Self::Selector(selector) | Self::Range(selector, _) => Some(selector.shift.clone()),
            Self::Subquery(subquery) => Some(subquery.expr.first_shift()?.within(&subquery.shift)),
            Self::Negation(inner) => inner.first_shift(),
            Self::Binary(binary) => binary.lhs.first_shift().or_else(|| binary.rhs.first_shift()),
            Self::Aggregate(one) => one.expr.first_shift(),
            Self::Call(call) => call.args.iter().find_map(Self::first_shift),
        }
    }

    /// Returns the operands from left to right, without durations.
    pub(crate) fn operands(&self) -> Vec<&Self> {
        match self {
            Self::Number(_) | Self::Text(_) | Self::Selector(_) | Self::Range(..) => Vec::new(),
            Self::Subquery(subquery) => vec![&subquery.expr],
            Self::Negation(inner) => vec![inner],
            Self::Binary(binary) => vec![&binary.lhs, &binary.rhs],
            Self::Aggregate(one) => one.param.iter().chain([&one.expr]).collect(),
            Self::Call(call) => call.args.iter().collect(),
        }
    }

    /// Returns this expression and all operands below it, from left to right.
    pub(crate) fn walk(&self) -> impl Iterator<Item = &Self> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let expr = pending.pop()?;
            pending.extend(expr.operands().into_iter().rev());
            Some(expr)
        })
    }

    /// Returns the selectors from left to right.
    pub(crate) fn selectors(&self) -> Vec<&Selector> {
        let selectors = self.walk().filter_map(|expr| match expr {
            Self::Selector(selector) | Self::Range(selector, _) => Some(selector),
            _ => None,
        });
        selectors.collect()
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Selector {
    /// Regexes are stored as text, because each may compile to megabytes and rules retain their queries.
    pub(crate) written: Vec<(String, Operator, String)>,
    pub(crate) shift: Shift,
}

impl Selector {
    pub(crate) fn matchers(&self) -> Result<Vec<Matcher>> {
        let all = self.written.iter();
        all.map(|(name, operator, value)| {
            Matcher::new(name, *operator, value).map_err(Error::Invalid)
        })
        .collect()
    }
}

/// The modifiers `@` and `offset`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shift {
    pub(crate) at: Option<At>,
    /// In seconds.
    pub(crate) offset: Option<Box<Expr>>,
}

impl Shift {
    /// Offsets add up, but an inner `@` makes the outer modifiers irrelevant.
    fn within(self, outer: &Self) -> Self {
        if self.at.is_some() {
            return self;
        }
        let offset = self.offset.into_iter().chain(outer.offset.clone()).reduce(|lhs, rhs| {
            Box::new(Expr::Binary(Box::new(Binary {
                op: Op::Add,
                lhs: *lhs,
                rhs: *rhs,
                modifiers: Modifiers::default(),
                returns: ValueType::Scalar,
            })))
        });
        Self { at: outer.at, offset }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum At {
    Start,
    End,
    /// Seconds since 1970.
    Time(f64),
}

#[derive(Debug, Clone)]
pub(crate) struct Subquery {
    pub(crate) expr: Expr,
    pub(crate) range: Expr,
    pub(crate) step: Option<Expr>,
    pub(crate) shift: Shift,
}

#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) name: &'static str,
    pub(crate) args: Vec<Expr>,
    pub(crate) returns: ValueType,
}

/// The labels of `by` or `on` if inclusive, otherwise those of `without` or `ignoring`.
#[derive(Debug, Clone)]
pub(crate) struct Grouping {
    pub(crate) labels: Vec<String>,
    pub(crate) is_inclusive: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Aggregate {
    pub(crate) op: Aggregator,
    pub(crate) param: Option<Expr>,
    pub(crate) expr: Expr,
    pub(crate) grouping: Option<Grouping>,
}

#[derive(Debug, Clone)]
pub(crate) struct Binary {
    pub(crate) op: Op,
    pub(crate) lhs: Expr,
    pub(crate) rhs: Expr,
    pub(crate) modifiers: Modifiers,
    pub(crate) returns: ValueType,
}

/// The keywords between a binary operator and its right operand.
#[derive(Debug, Clone, Default)]
pub(crate) struct Modifiers {
    pub(crate) returns_bool: bool,
    pub(crate) matching: Option<Grouping>,
    /// Labels of `group_left` or `group_right`; `None` for one-to-one matching.
    pub(crate) copied: Option<Vec<String>>,
    /// True if the "many" side is on the right.
    pub(crate) is_group_right: bool,
    /// Values for missing series on the left and on the right.
    pub(crate) fills: [Option<f64>; 2],
}

/// Declares an enum whose variants are written as the given words.
macro_rules! keywords {
    ($name:ident: $($variant:ident $word:literal),+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum $name {
            $($variant),+
        }

        impl $name {
            pub(crate) const ALL: &[(Self, &str)] = &[$((Self::$variant, $word)),+];
        }

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str(Self::ALL[*self as usize].1)
            }
        }
    };
}

keywords!(Aggregator: Sum "sum", Avg "avg", Count "count", Min "min", Max "max", Group "group", Stddev "stddev",
    Stdvar "stdvar", TopK "topk", BottomK "bottomk", CountValues "count_values", Quantile "quantile", LimitK "limitk",
    LimitRatio "limit_ratio");

// The parser takes the first match, so `<=` must precede `<`.
keywords!(Op: Or "or", And "and", Unless "unless", Eq "==", Ne "!=", Le "<=", Ge ">=", TrimUpper "</", TrimLower ">/",
    Lt "<", Gt ">", Add "+", Sub "-", Mul "*", Div "/", Mod "%", Atan2 "atan2", Pow "^");

impl Op {
    pub(crate) fn is_set(self) -> bool {
        matches!(self, Self::Or | Self::And | Self::Unless)
    }

    pub(crate) fn is_comparison(self) -> bool {
        matches!(self, Self::Eq | Self::Ne | Self::Le | Self::Ge | Self::Lt | Self::Gt)
    }

    /// True if the result no longer is the metric that its name describes.
    pub(crate) fn is_arithmetic(self) -> bool {
        self.precedence() >= Self::Add.precedence()
    }

    pub(crate) fn precedence(self) -> u8 {
        match self {
            Self::Or => 1,
            Self::And | Self::Unless => 2,
            Self::Add | Self::Sub => 4,
            Self::Mul | Self::Div | Self::Mod | Self::Atan2 => 5,
            Self::Pow => 6,
            _ => 3,
        }
    }
}

//! Determines which parts of a range query's result can be reused for another range.
//!
//! Invariant: in doubt, a result depends on everything.

use crate::{
    Query,
    ast::{Aggregate, Aggregator, At, Call, Expr, Op, Shift},
    engine::text,
    row::is_metadata_label,
};

/// The inputs of a range query's result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dependence {
    /// Milliseconds that the query reads before its start, excluding the lookback delta. `None` if that is unknown, or
    /// if it may read past its end or outside its selectors.
    pub reach: Option<i64>,
    /// True if each step reads no later sample, and has the same value in any range, bit for bit.
    pub is_per_step: bool,
}

impl Query {
    /// Analyses the query. Needs a stack of [`crate::STACK_SIZE`] in the worst case.
    #[must_use]
    pub fn dependence(&self) -> Dependence {
        let Facts { reach, uses_range, .. } = facts(&self.root);
        let reach = reach.is_finite().then(|| (reach * 1_000.0).ceil() as i64);
        Dependence { reach, is_per_step: reach.is_some() && !uses_range }
    }

    /// True if parts of a range can be evaluated separately, with the same result except for rounding and ties.
    #[must_use]
    pub fn is_splittable(&self) -> bool {
        let uses_range = |expr: &Expr| match expr {
            Expr::Selector(selector) | Expr::Range(selector, _) => selector.shift.at.is_some(),
            Expr::Subquery(subquery) => subquery.shift.at.is_some(),
            Expr::Call(call) => matches!(call.name, "start" | "end" | "range"),
            _ => false,
        };
        self.dependence().reach.is_some() && !self.root.walk().any(uses_range)
    }

    /// True if the query can have a result because series are missing.
    #[must_use]
    pub fn detects_absence(&self) -> bool {
        self.root.walk().any(|expr| match expr {
            Expr::Call(call) => {
                matches!(call.name, "absent" | "absent_over_time" | "vector" | "scalar")
            }
            Expr::Binary(binary) => binary.op == Op::Unless || binary.modifiers.fills != [None; 2],
            _ => false,
        })
    }

    /// Returns the longest range, in milliseconds, in which missing samples can give the query a result. `None` unless
    /// it detects absence, or compares a count of events or samples with a lower limit.
    #[must_use]
    pub fn gap_window(&self) -> Option<u64> {
        let smaller_sides = self.root.walk().filter_map(|expr| match expr {
            Expr::Binary(binary) if matches!(binary.op, Op::Lt | Op::Le | Op::Eq) => {
                Some(&binary.lhs)
            }
            _ => None,
        });
        let counts = smaller_sides.flat_map(Expr::walk).filter_map(|expr| range_of(expr, &COUNTS));
        let absences = self.root.walk().filter_map(|expr| range_of(expr, &["absent_over_time"]));
        counts.chain(absences).chain(self.detects_absence().then_some(0)).max()
    }
}

/// The functions whose result is too low if samples are missing.
const COUNTS: [&str; 5] = ["rate", "increase", "changes", "count_over_time", "sum_over_time"];

/// Returns the constant range of a call of one of these functions, in milliseconds.
fn range_of(expr: &Expr, functions: &[&str]) -> Option<u64> {
    let Expr::Call(call) = expr else { return None };
    let range: &Expr = match call.args.first().filter(|_| functions.contains(&call.name))? {
        Expr::Range(_, range) => range,
        Expr::Subquery(subquery) => &subquery.range,
        _ => return None,
    };
    if let Expr::Number(seconds) = range { Some((seconds * 1_000.0) as u64) } else { None }
}

#[derive(Clone, Copy, Default)]
struct Facts {
    /// In seconds; infinite if unknown.
    reach: f64,
    /// True if a value may depend on the query's start or end.
    uses_range: bool,
    /// True if the order of the rows may depend on series that exist only at other steps.
    is_unordered: bool,
    /// True if only some rows may be about to lose their metric name.
    has_mixed_names: bool,
}

impl Facts {
    fn and(self, other: Self) -> Self {
        Self {
            reach: self.reach.max(other.reach),
            uses_range: self.uses_range || other.uses_range,
            is_unordered: self.is_unordered || other.is_unordered,
            has_mixed_names: self.has_mixed_names || other.has_mixed_names,
        }
    }

    fn shifted(mut self, shift: &Shift, range: Option<&Expr>) -> Self {
        for duration in range.into_iter().chain(shift.offset.as_deref()) {
            self.reach += match duration {
                // Evaluation rounds each duration to milliseconds.
                Expr::Number(seconds) if *seconds >= 0.0 => seconds + 0.001,
                _ => f64::INFINITY,
            };
        }
        match shift.at {
            Some(At::Time(_)) => Self { reach: f64::INFINITY, ..self },
            Some(At::Start | At::End) => Self { uses_range: true, ..self },
            None => self,
        }
    }

    /// Rows with equal labels are merged at the position of the first, and lose their name if any of them does.
    fn merged(self) -> Self {
        Self { uses_range: self.uses_range || self.has_mixed_names, is_unordered: true, ..self }
    }
}

fn facts(expr: &Expr) -> Facts {
    match expr {
        Expr::Number(_) | Expr::Text(_) => Facts::default(),
        Expr::Selector(selector) => Facts::default().shifted(&selector.shift, None),
        Expr::Range(selector, range) => Facts::default().shifted(&selector.shift, Some(range)),
        Expr::Subquery(subquery) => {
            let inner = subquery.step.iter().map(facts).fold(facts(&subquery.expr), Facts::and);
            inner.merged().shifted(&subquery.shift, Some(&subquery.range))
        }
        Expr::Negation(inner) => facts(inner),
        Expr::Binary(binary) => {
            let mut found = facts(&binary.lhs).and(facts(&binary.rhs));
            let fills = binary.modifiers.fills.iter().any(Option::is_some);
            found.is_unordered |= fills;
            found.has_mixed_names |= fills || binary.op == Op::Or;
            found
        }
        Expr::Aggregate(aggregate) => of_aggregate(aggregate),
        Expr::Call(call) => of_call(call),
    }
}

fn of_aggregate(aggregate: &Aggregate) -> Facts {
    use Aggregator::{BottomK, Count, CountValues, Group, LimitK, LimitRatio, Max, Min, TopK};
    let mut found = aggregate.param.iter().map(facts).fold(facts(&aggregate.expr), Facts::and);
    // The order of the input decides rounding and ties.
    let ignores_order = matches!(aggregate.op, Count | CountValues | Group | Min | Max);
    let may_retain_name = aggregate.grouping.as_ref().is_some_and(|grouping| {
        !grouping.is_inclusive || grouping.labels.iter().any(|label| is_metadata_label(label))
    });
    found.uses_range |=
        found.is_unordered && !ignores_order || found.has_mixed_names && may_retain_name;
    found.is_unordered = aggregate.grouping.is_some()
        || matches!(aggregate.op, TopK | BottomK | LimitK | LimitRatio | CountValues);
    found
}

fn of_call(call: &Call) -> Facts {
    let found = call.args.iter().map(facts).fold(Facts::default(), Facts::and);
    match call.name {
        "info" => Facts { reach: f64::INFINITY, ..found },
        "start" | "end" | "range" | "histogram_quantiles" => Facts { uses_range: true, ..found },
        "label_replace" | "label_join" => {
            let has_mixed_names = found.has_mixed_names || is_metadata_label(text(&call.args[1]));
            Facts { has_mixed_names, ..found }.merged()
        }
        "histogram_quantile" | "histogram_fraction" | "sort" | "sort_desc" => {
            Facts { is_unordered: true, ..found }
        }
        _ => found,
    }
}

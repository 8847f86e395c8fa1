//! `sum`, `avg`, `min`, `max`, `count`, `group`, `stddev` and `stdvar`.

use promql_parser::parser::{
    AggregateExpr,
    token::{T_AVG, T_COUNT, T_GROUP, T_MAX, T_MIN, T_STDDEV, T_STDVAR, T_SUM, TokenId},
};
use series::Labels;

use super::{Groups, group};
use crate::{
    Result, Steps,
    engine::{Engine, Sink},
    histogram::Total,
    number::{self, SHRINK, Spread, Sum},
    row::{Row, Value},
};

/// Aggregation state of a group at one step.
#[derive(Debug, Clone, Default)]
struct Cell {
    count: f64,
    sum: Sum,
    /// The minimum or maximum, or the sum of the scaled-down values.
    other: f64,
    spread: Spread,
    histograms: Option<Box<Total>>,
}

impl Cell {
    fn add(&mut self, operator: TokenId, value: f64) {
        self.count += 1.0;
        match operator {
            T_SUM => self.sum.add(value),
            T_AVG => {
                self.sum.add(value);
                self.other += value * SHRINK;
            }
            T_MIN | T_MAX if self.count == 1.0 => self.other = value,
            T_MIN => self.other = self.other.min(value),
            T_MAX => self.other = self.other.max(value),
            T_STDDEV | T_STDVAR => self.spread.add(value, self.count),
            _ => {}
        }
    }

    fn float(&self, operator: TokenId) -> f64 {
        match operator {
            T_SUM => self.sum.value(),
            T_AVG => number::mean(self.sum.value(), || self.other, self.count),
            T_MIN | T_MAX => self.other,
            T_STDVAR => self.spread.variance(self.count),
            T_STDDEV => self.spread.variance(self.count).sqrt(),
            T_GROUP => 1.0,
            _ => self.count,
        }
    }
}

impl Engine<'_> {
    pub(super) fn fold(&self, aggregate: &AggregateExpr, steps: Steps, sink: Sink<'_>) -> Result {
        let (operator, mut groups) = (aggregate.op.id(), Groups::default());
        self.vector(&aggregate.expr, steps, &mut |row| {
            if row.is_empty() {
                return Ok(());
            }
            let (nameless, cells) = groups.of(group(aggregate, &row.labels), || {
                self.hold(256 + steps.count() * size_of::<Cell>())?;
                Ok((false, vec![Cell::default(); steps.count()]))
            })?;
            *nameless |= row.nameless;
            for (step, cell) in cells.iter_mut().enumerate() {
                match (row.float(step), row.histogram(step), operator) {
                    (Some(value), ..) => cell.add(operator, value),
                    (_, None, _) => {}
                    (_, Some(_), T_COUNT | T_GROUP) => cell.add(operator, 0.0),
                    (_, Some(found), T_SUM | T_AVG) => {
                        self.hold(if cell.histograms.is_none() { found.size() } else { 0 })?;
                        cell.histograms.get_or_insert_default().add(found, &self.notes);
                    }
                    (_, Some(_), _) => self.ignored_histogram(aggregate),
                }
            }
            Ok(())
        })?;
        for (labels, (nameless, cells)) in groups.all {
            let mut row = Row::empty(labels, nameless, steps.count());
            for (step, cell) in cells.into_iter().enumerate() {
                row.set(step, self.folded(cell, operator, &row.labels));
            }
            sink(row)?;
        }
        Ok(())
    }

    fn folded(&self, mut cell: Cell, operator: TokenId, labels: &Labels) -> Option<Value> {
        match (cell.histograms.take(), cell.count > 0.0) {
            (None, has_floats) => has_floats.then(|| Value::Float(cell.float(operator))),
            (Some(total), false) => {
                total.finish(operator == T_AVG, labels, &self.notes).map(Value::from)
            }
            (Some(_), true) => {
                self.notes.warn("encountered a mix of histograms and floats for aggregation");
                None
            }
        }
    }
}

//! Walks the tree of a query.

use std::{
    cell::Cell,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Instant,
};

use promql_parser::parser::{Expr, value::ValueType};
use series::{Labels, Samples, Store};

use crate::{
    Error, Query, Result, Steps, histogram,
    notes::Notes,
    parse::without_parentheses,
    row::{self, Row, Value},
};

/// No time of a query is further from 1970, so that sums of times and spans cannot overflow: 30,000 years.
pub(crate) const FURTHEST: i64 = 1_000_000_000_000_000;

/// What a query may take.
#[derive(Debug, Clone)]
pub struct Bounds {
    /// The most bytes that it holds.
    pub bytes: usize,
    /// When it gives up.
    pub deadline: Instant,
    /// Set if nobody waits for it any more.
    pub cancelled: Arc<AtomicBool>,
    /// How old a sample may be and still be the current one, in milliseconds.
    pub lookback: i64,
}

/// One series of an answer.
#[derive(Debug, Clone)]
pub struct Series {
    /// Which.
    pub labels: Labels,
    /// One sample or more.
    pub samples: Samples,
}

/// The value of a query.
#[derive(Debug, Clone)]
pub enum Answer {
    /// A number.
    Scalar(f64),
    /// A string.
    Text(String),
    /// Series with one sample each.
    Vector(Vec<Series>),
    /// Series with many, ordered by their labels.
    Matrix(Vec<Series>),
}

/// An answer, and what is to be said about it.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// The value.
    pub answer: Answer,
    /// What is probably not meant.
    pub warnings: Vec<String>,
    /// What may be.
    pub infos: Vec<String>,
}

/// Evaluates a query at one time, or at many.
///
/// # Errors
/// See [`Error`].
pub fn evaluate(store: &Store, query: &Query, steps: Steps, bounds: &Bounds) -> Result<Outcome> {
    if [steps.start, steps.end, steps.step]
        .iter()
        .any(|time| !(-FURTHEST..=FURTHEST).contains(time))
    {
        return Err(Error::Invalid("a time is out of range".to_owned()));
    }
    let engine =
        Engine { store, bounds, whole: steps, held: Cell::new(0), notes: Notes::default() };
    let answer = engine.answer(&query.0)?;
    let [warnings, infos] = engine.notes.told();
    Ok(Outcome { answer, warnings, infos })
}

/// Takes the rows of an expression, one after another.
pub(crate) type Sink<'a> = &'a mut dyn FnMut(Row) -> Result;

pub(crate) struct Engine<'a> {
    pub(crate) store: &'a Store,
    pub(crate) bounds: &'a Bounds,
    /// The steps of the query itself; a subquery has others.
    pub(crate) whole: Steps,
    held: Cell<usize>,
    pub(crate) notes: Notes,
}

impl Engine<'_> {
    fn answer(&self, expr: &Expr) -> Result<Answer> {
        let (steps, kind) = (self.whole, expr.value_type());
        self.hold_steps(steps)?;
        match (kind, steps.step) {
            (ValueType::String, 0) => Ok(Answer::Text(text(expr).to_owned())),
            (ValueType::Scalar, 0) => Ok(Answer::Scalar(self.scalar(expr, steps)?[0])),
            (ValueType::Matrix, 0) => self.matrix(expr).map(Answer::Matrix),
            (ValueType::Vector, 0) => self.series(self.collect(expr, steps)?).map(Answer::Vector),
            (ValueType::Scalar, _) => self
                .series(vec![Row::of(Labels::default(), false, self.scalar(expr, steps)?)])
                .map(Answer::Matrix),
            (ValueType::Vector, _) => {
                let mut series = self.series(self.collect(expr, steps)?)?;
                series.sort_by(|one, other| one.labels.cmp(&other.labels));
                Ok(Answer::Matrix(series))
            }
            _ => Err(Error::Invalid(format!(
                "invalid expression type \"{kind}\" for range query, must be Scalar or instant Vector"
            ))),
        }
    }

    fn series(&self, mut rows: Vec<Row>) -> Result<Vec<Series>> {
        rows.iter_mut().for_each(Row::drop_name);
        let series = row::join_equal(rows)?.into_iter().map(|row| {
            let mut samples = Samples::default();
            row.samples(self.whole, &mut samples);
            // The times, and the text that is made of it.
            self.hold(32 * samples.len())?;
            Ok(Series { labels: row.labels, samples })
        });
        series.collect()
    }

    fn matrix(&self, expr: &Expr) -> Result<Vec<Series>> {
        let mut all = Vec::new();
        self.ranges(expr, self.whole, &mut |labels, nameless, samples, _| {
            self.hold(
                128 + 40 * samples.len()
                    + samples.histograms.iter().map(|(_, one)| one.size()).sum::<usize>(),
            )?;
            let labels =
                if nameless { labels.filter(|label| !row::is_of_metric(label)) } else { labels };
            all.push(Series { labels, samples: samples.clone() });
            Ok(())
        })?;
        all.sort_by(|one, other| one.labels.cmp(&other.labels));
        if all.windows(2).any(|two| two[0].labels == two[1].labels) {
            Err(row::same_labels())
        } else {
            Ok(all)
        }
    }

    /// Counts bytes that are held from now on.
    pub(crate) fn hold(&self, bytes: usize) -> Result {
        self.held.set(self.held.get().saturating_add(bytes));
        if self.held.get() > self.bounds.bytes { Err(Error::TooLarge) } else { Ok(()) }
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.held.set(self.held.get() - bytes);
    }

    /// Counts the rows and scalars over so many steps that are on their way at one time.
    pub(crate) fn hold_steps(&self, steps: Steps) -> Result {
        self.hold(steps.count().saturating_mul(64))
    }

    pub(crate) fn room(&self) -> usize {
        self.bounds.bytes.saturating_sub(self.held.get())
    }

    pub(crate) fn in_time(&self) -> Result {
        let is_over =
            self.bounds.cancelled.load(Ordering::Relaxed) || Instant::now() > self.bounds.deadline;
        if is_over { Err(Error::Timeout) } else { Ok(()) }
    }

    /// Sets a value that was computed, unless the row has become too large.
    pub(crate) fn put(&self, row: &mut Row, step: usize, value: Option<Value>) -> Result {
        if let Some(Value::Histogram(made)) = &value {
            row.computed += made.size();
            if row.computed > self.room() {
                return Err(Error::TooLarge);
            }
            self.in_time()?;
        }
        row.set(step, value);
        Ok(())
    }

    /// All rows that have any value.
    pub(crate) fn collect(&self, expr: &Expr, steps: Steps) -> Result<Vec<Row>> {
        let mut rows = Vec::new();
        self.vector(expr, steps, &mut |row| {
            if !row.is_empty() {
                self.hold(row.size())?;
                rows.push(row);
            }
            Ok(())
        })?;
        Ok(rows)
    }

    pub(crate) fn vector(&self, expr: &Expr, steps: Steps, sink: Sink<'_>) -> Result {
        self.in_time()?;
        match without_parentheses(expr) {
            Expr::VectorSelector(selector) => self.instants(selector, steps, false, sink),
            Expr::Aggregate(aggregate) => self.aggregate(aggregate, steps, sink),
            Expr::Binary(binary) => self.binary(binary, steps, sink),
            Expr::Call(call) => self.call(call, steps, sink),
            Expr::Unary(negated) => self.map(&negated.expr, steps, sink, |value, _| match value {
                Value::Float(value) => Some(Value::Float(-value)),
                Value::Histogram(found) => Some(histogram::scaled(&found, -1.0).into()),
            }),
            _ => Err(Error::Invalid("expected an instant vector".to_owned())),
        }
    }

    /// Changes each value by itself, which makes it another metric.
    pub(crate) fn map(
        &self,
        expr: &Expr,
        steps: Steps,
        sink: Sink<'_>,
        change: impl Fn(Value, usize) -> Option<Value>,
    ) -> Result {
        self.vector(expr, steps, &mut |mut row| {
            for step in 0..row.floats.len() {
                if let Some(value) = row.get(step) {
                    self.put(&mut row, step, change(value, step))?;
                }
            }
            sink(Row { nameless: true, ..row })
        })
    }

    /// One value for each step.
    pub(crate) fn scalar(&self, expr: &Expr, steps: Steps) -> Result<Vec<f64>> {
        self.in_time()?;
        self.hold(8 * steps.count())?;
        match without_parentheses(expr) {
            Expr::NumberLiteral(number) => Ok(vec![number.val; steps.count()]),
            Expr::Unary(negated) => {
                Ok(self.scalar(&negated.expr, steps)?.into_iter().map(|value| -value).collect())
            }
            Expr::Binary(binary) => self.between_scalars(binary, steps),
            Expr::Call(call) => self.scalar_call(call, steps),
            _ => Err(Error::Invalid("expected a scalar".to_owned())),
        }
    }
}

/// The value of what the parser has found to be a string.
pub(crate) fn text(expr: &Expr) -> &str {
    if let Expr::StringLiteral(text) = without_parentheses(expr) { &text.val } else { "" }
}

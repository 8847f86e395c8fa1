//! Evaluates the syntax tree of a query.

use std::{
    cell::Cell,
    fmt::Debug,
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Instant,
};

use series::{Labels, Matcher, Samples, Scope, Store};

use crate::{
    Error, Query, Result, Steps,
    annotations::Annotations,
    ast::{Expr, ValueType},
    histogram,
    row::{self, Row, Value},
};

/// Maximum distance of a timestamp from 1970 (30,000 years), so that sums of times and durations cannot overflow.
pub(crate) const MAX_TIMESTAMP: i64 = 1_000_000_000_000_000;

/// Resource limits of a query.
#[derive(Debug, Clone)]
pub struct QueryLimits {
    /// Memory limit in bytes.
    pub bytes: usize,
    /// Time at which evaluation is aborted.
    pub deadline: Instant,
    /// Set when the caller no longer waits for the result.
    pub cancelled: Arc<AtomicBool>,
    /// Lookback delta: the maximum age of a sample for an instant selector, in milliseconds.
    pub lookback: i64,
    /// The series that the query can read. Others appear not to exist.
    pub scope: Scope,
}

/// One series of a result.
#[derive(Debug, Clone)]
pub struct Series {
    /// Labels of the series.
    pub labels: Labels,
    /// At least one sample.
    pub samples: Samples,
}

/// The value of a query.
#[derive(Debug, Clone)]
pub enum QueryValue {
    /// A number.
    Scalar(f64),
    /// A string.
    Text(String),
    /// Series with one sample each.
    Vector(Vec<Series>),
    /// Series with multiple samples, ordered by their labels.
    Matrix(Vec<Series>),
}

impl QueryValue {
    /// Returns the series. A number or string has none.
    #[must_use]
    pub fn into_series(self) -> Vec<Series> {
        match self {
            Self::Vector(all) | Self::Matrix(all) => all,
            Self::Scalar(_) | Self::Text(_) => Vec::new(),
        }
    }
}

/// The value of a query, with its annotations.
#[derive(Debug, Clone)]
pub struct QueryResult {
    /// The value.
    pub value: QueryValue,
    /// Warning annotations: the result is probably not what was intended.
    pub warnings: Vec<String>,
    /// Info annotations: the result may not be what was intended.
    pub infos: Vec<String>,
}

/// A local store, or a history that is partly in an external one.
pub trait Queryable: Debug {
    /// Evaluates an instant or range query.
    ///
    /// # Errors
    ///
    /// See [`Error`].
    fn evaluate(&self, query: &Query, steps: Steps, limits: &QueryLimits) -> Result<QueryResult>;
}

impl Queryable for Store {
    fn evaluate(&self, query: &Query, steps: Steps, limits: &QueryLimits) -> Result<QueryResult> {
        evaluate(self, query, steps, limits)
    }
}

/// Passes each matching series that has samples in a range to a consumer. The matchers include the scope.
pub type Select<'a> = &'a dyn Fn(
    &[Matcher],
    RangeInclusive<i64>,
    &mut dyn FnMut(&Labels, &mut Samples) -> Result,
) -> Result;

/// Evaluates an instant or range query.
///
/// # Errors
///
/// See [`Error`].
pub fn evaluate(
    store: &Store,
    query: &Query,
    steps: Steps,
    query_limits: &QueryLimits,
) -> Result<QueryResult> {
    evaluate_with(store, None, query, steps, query_limits)
}

/// Like [`evaluate`], but takes the samples from `select`, which adds others to those of the store.
///
/// # Errors
///
/// See [`Error`].
pub fn evaluate_with(
    store: &Store,
    select: Option<Select<'_>>,
    query: &Query,
    steps: Steps,
    query_limits: &QueryLimits,
) -> Result<QueryResult> {
    let engine = Engine { select, ..Engine::new(store, steps, query_limits)? };
    let result = engine.evaluate_root(&query.root)?;
    let [warnings, infos] = engine.annotations.into_lists();
    Ok(QueryResult { value: result, warnings, infos })
}

/// Consumes the rows of an expression one at a time.
pub(crate) type Sink<'a> = &'a mut dyn FnMut(Row) -> Result;

pub(crate) struct Engine<'a> {
    pub(crate) store: &'a Store,
    pub(crate) select: Option<Select<'a>>,
    pub(crate) bounds: &'a QueryLimits,
    /// The steps of the top-level query. A subquery has its own.
    pub(crate) query_steps: Steps,
    reserved: Cell<usize>,
    pub(crate) annotations: Annotations,
}

impl<'a> Engine<'a> {
    pub(crate) fn new(store: &'a Store, steps: Steps, bounds: &'a QueryLimits) -> Result<Self> {
        let times = [steps.start, steps.end, steps.step];
        if times.iter().any(|time| !(-MAX_TIMESTAMP..=MAX_TIMESTAMP).contains(time)) {
            return Err(Error::Invalid("a time is out of range".to_owned()));
        }
        Ok(Self {
            store,
            select: None,
            bounds,
            query_steps: steps,
            reserved: Cell::new(0),
            annotations: Annotations::default(),
        })
    }

    fn evaluate_root(&self, expr: &Expr) -> Result<QueryValue> {
        let (steps, kind) = (self.query_steps, expr.value_type());
        self.reserve_steps(steps)?;
        match (kind, steps.step) {
            (ValueType::String, 0) => Ok(QueryValue::Text(text(expr).to_owned())),
            (ValueType::Scalar, 0) => Ok(QueryValue::Scalar(self.scalar(expr, steps)?[0])),
            (ValueType::Matrix, 0) => self.matrix(expr).map(QueryValue::Matrix),
            (ValueType::Vector, 0) => {
                self.series(self.collect(expr, steps)?).map(QueryValue::Vector)
            }
            (ValueType::Scalar, _) => self
                .series(vec![Row::of(Labels::default(), false, self.scalar(expr, steps)?)])
                .map(QueryValue::Matrix),
            (ValueType::Vector, _) => {
                let mut series = self.series(self.collect(expr, steps)?)?;
                series.sort_by(|one, other| one.labels.cmp(&other.labels));
                Ok(QueryValue::Matrix(series))
            }
            _ => Err(Error::Invalid(format!(
                "invalid expression type \"{kind}\" for range query, must be Scalar or instant Vector"
            ))),
        }
    }

    fn series(&self, mut rows: Vec<Row>) -> Result<Vec<Series>> {
        rows.iter_mut().for_each(Row::apply_drop_name);
        let series = row::join_equal(rows)?.into_iter().map(|row| {
            let mut samples = Samples::default();
            row.samples(self.query_steps, &mut samples);
            // Accounts for the timestamps and the serialized response.
            self.reserve(32 * samples.len())?;
            Ok(Series { labels: row.labels, samples })
        });
        series.collect()
    }

    fn matrix(&self, expr: &Expr) -> Result<Vec<Series>> {
        let mut all = Vec::new();
        self.ranges(expr, self.query_steps, &mut |labels, drop_name, samples, _| {
            self.reserve(
                128 + 40 * samples.len()
                    + samples.histograms.iter().map(|(_, one)| one.size()).sum::<usize>(),
            )?;
            let labels = if drop_name {
                labels.filter(|label| !row::is_metadata_label(label))
            } else {
                labels
            };
            all.push(Series { labels, samples: samples.clone() });
            Ok(())
        })?;
        all.sort_by(|one, other| one.labels.cmp(&other.labels));
        if all.windows(2).any(|two| two[0].labels == two[1].labels) {
            Err(row::duplicate_labelset())
        } else {
            Ok(all)
        }
    }

    /// Charges bytes to the query's memory budget.
    pub(crate) fn reserve(&self, bytes: usize) -> Result {
        self.reserved.set(self.reserved.get().saturating_add(bytes));
        if self.reserved.get() > self.bounds.bytes { Err(Error::TooLarge) } else { Ok(()) }
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.reserved.set(self.reserved.get() - bytes);
    }

    /// Charges for the temporary rows and scalars that are in flight at once over these steps.
    pub(crate) fn reserve_steps(&self, steps: Steps) -> Result {
        self.reserve(steps.count().saturating_mul(64))
    }

    pub(crate) fn remaining_bytes(&self) -> usize {
        self.bounds.bytes.saturating_sub(self.reserved.get())
    }

    pub(crate) fn check_deadline(&self) -> Result {
        let is_over =
            self.bounds.cancelled.load(Ordering::Relaxed) || Instant::now() > self.bounds.deadline;
        if is_over { Err(Error::Timeout) } else { Ok(()) }
    }

    /// Sets a computed value. Fails if the row exceeds the memory budget.
    pub(crate) fn put(&self, row: &mut Row, step: usize, value: Option<Value>) -> Result {
        if let Some(Value::Histogram(made)) = &value {
            row.computed += made.size();
            if row.computed > self.remaining_bytes() {
                return Err(Error::TooLarge);
            }
            self.check_deadline()?;
        }
        row.set(step, value);
        Ok(())
    }

    /// Collects all rows that have at least one value.
    pub(crate) fn collect(&self, expr: &Expr, steps: Steps) -> Result<Vec<Row>> {
        let mut rows = Vec::new();
        self.vector(expr, steps, &mut |row| {
            if !row.is_empty() {
                self.reserve(row.size())?;
                rows.push(row);
            }
            Ok(())
        })?;
        Ok(rows)
    }

    pub(crate) fn vector(&self, expr: &Expr, steps: Steps, sink: Sink<'_>) -> Result {
        self.check_deadline()?;
        match expr {
            Expr::Selector(selector) => self.instants(selector, steps, false, sink),
            Expr::Aggregate(aggregate) => self.aggregate(aggregate, steps, sink),
            Expr::Binary(binary) => self.binary(binary, steps, sink),
            Expr::Call(call) => self.call(call, steps, sink),
            Expr::Negation(negated) => self.map(negated, steps, sink, |value, _| match value {
                Value::Float(value) => Some(Value::Float(-value)),
                Value::Histogram(found) => Some(histogram::scaled(&found, -1.0).into()),
            }),
            _ => Err(Error::Invalid("expected an instant vector".to_owned())),
        }
    }

    /// Maps each value independently, and drops the metric name.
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
            sink(Row { drop_name: true, ..row })
        })
    }

    /// Evaluates a scalar expression to one value per step.
    pub(crate) fn scalar(&self, expr: &Expr, steps: Steps) -> Result<Vec<f64>> {
        self.check_deadline()?;
        self.reserve(8 * steps.count())?;
        match expr {
            Expr::Number(number) => Ok(vec![*number; steps.count()]),
            Expr::Negation(negated) => {
                Ok(self.scalar(negated, steps)?.into_iter().map(|value| -value).collect())
            }
            Expr::Binary(binary) => self.between_scalars(binary, steps),
            Expr::Call(call) => self.scalar_call(call, steps),
            _ => Err(Error::Invalid("expected a scalar".to_owned())),
        }
    }
}

/// Returns the value of an expression that the parser has typed as a string.
pub(crate) fn text(expr: &Expr) -> &str {
    if let Expr::Text(text) = expr { text } else { "" }
}

//! One series over all steps of a query.

use std::{collections::HashMap, sync::Arc};

use series::{Histogram, Labels, NAME, STALE, Samples, is_stale};

use crate::{Error, Result};

/// The times at which a query is evaluated, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Steps {
    /// First evaluation time.
    pub start: i64,
    /// Inclusive upper bound.
    pub end: i64,
    /// Interval between evaluations; zero for an instant query.
    pub step: i64,
}

impl Steps {
    /// Returns the single step of an instant query.
    #[must_use]
    pub fn at(time: i64) -> Self {
        Self { start: time, end: time, step: 0 }
    }

    /// Returns the number of steps.
    #[must_use]
    pub fn count(self) -> usize {
        if self.end < self.start {
            0
        } else {
            ((self.end - self.start) / self.step.max(1)) as usize + 1
        }
    }

    pub(crate) fn time(self, index: usize) -> i64 {
        self.start + index as i64 * self.step
    }
}

#[derive(Debug, Clone)]
pub(crate) enum Value {
    Float(f64),
    Histogram(Arc<Histogram>),
}

impl From<Histogram> for Value {
    fn from(histogram: Histogram) -> Self {
        Self::Histogram(Arc::new(histogram))
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) labels: Labels,
    /// True if the metric name is dropped at the end. Until then it still distinguishes series.
    pub(crate) drop_name: bool,
    /// One value per step; the staleness marker if there is no float.
    pub(crate) floats: Vec<f64>,
    /// One entry per step, or empty.
    pub(crate) histograms: Vec<Option<Arc<Histogram>>>,
    /// Bytes of the histograms computed for this row.
    pub(crate) computed: usize,
}

/// True if a label describes the metric, and is dropped along with its name.
pub(crate) fn is_metadata_label(label: &str) -> bool {
    matches!(label, NAME | "__type__" | "__unit__")
}

impl Row {
    pub(crate) fn empty(labels: Labels, drop_name: bool, steps: usize) -> Self {
        Self::of(labels, drop_name, vec![STALE; steps])
    }

    pub(crate) fn of(labels: Labels, drop_name: bool, floats: Vec<f64>) -> Self {
        Self { labels, drop_name, floats, histograms: Vec::new(), computed: 0 }
    }

    pub(crate) fn float(&self, step: usize) -> Option<f64> {
        Some(self.floats[step]).filter(|value| !is_stale(*value))
    }

    pub(crate) fn histogram(&self, step: usize) -> Option<&Arc<Histogram>> {
        self.histograms.get(step)?.as_ref()
    }

    pub(crate) fn has(&self, step: usize) -> bool {
        self.float(step).is_some() || self.histogram(step).is_some()
    }

    pub(crate) fn get(&self, step: usize) -> Option<Value> {
        self.float(step)
            .map(Value::Float)
            .or_else(|| self.histogram(step).cloned().map(Value::Histogram))
    }

    pub(crate) fn set(&mut self, step: usize, value: Option<Value>) {
        self.floats[step] = if let Some(Value::Float(float)) = value { float } else { STALE };
        if let Some(Value::Histogram(histogram)) = value {
            self.histograms.resize(self.floats.len(), None);
            self.histograms[step] = Some(histogram);
        } else if let Some(slot) = self.histograms.get_mut(step) {
            *slot = None;
        }
    }

    /// Retains the values of the steps for which `wanted` returns true.
    pub(crate) fn retain(&mut self, mut wanted: impl FnMut(usize) -> bool) {
        for step in 0..self.floats.len() {
            if self.has(step) && !wanted(step) {
                self.set(step, None);
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        !(0..self.floats.len()).any(|step| self.has(step))
    }

    pub(crate) fn size(&self) -> usize {
        let histograms: usize =
            self.histograms.iter().flatten().map(|histogram| histogram.size()).sum();
        let labels: usize = self.labels.iter().map(|(name, value)| name.len() + value.len()).sum();
        128 + labels + 8 * (self.floats.len() + self.histograms.len()) + histograms
    }

    pub(crate) fn apply_drop_name(&mut self) {
        if std::mem::take(&mut self.drop_name) {
            self.labels = self.labels.filter(|label| !is_metadata_label(label));
        }
    }

    pub(crate) fn samples(&self, steps: Steps, into: &mut Samples) {
        into.clear();
        for step in 0..self.floats.len() {
            match self.get(step) {
                Some(Value::Float(value)) => into.push(steps.time(step), value),
                Some(Value::Histogram(histogram)) => {
                    into.histograms.push((steps.time(step), histogram));
                }
                None => {}
            }
        }
    }
}

pub(crate) fn duplicate_labelset() -> Error {
    Error::Execution("vector cannot contain metrics with the same labelset".to_owned())
}

/// Merges rows with equal labels, which must not have values at the same step. Preserves the order.
pub(crate) fn join_equal(rows: Vec<Row>) -> Result<Vec<Row>> {
    let (mut joined, mut indexes) = (Vec::<Row>::with_capacity(rows.len()), HashMap::new());
    for row in rows {
        let index = *indexes.entry(row.labels.clone()).or_insert(joined.len());
        let Some(first) = joined.get_mut(index) else {
            joined.push(row);
            continue;
        };
        first.drop_name |= row.drop_name;
        for step in (0..row.floats.len()).filter(|step| row.has(*step)) {
            if first.has(step) {
                return Err(duplicate_labelset());
            }
            first.set(step, row.get(step));
        }
    }
    Ok(joined)
}

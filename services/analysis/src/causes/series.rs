//! Reads the history for one request. A query that fails gives no series, and its error is reported once.

use std::{cell::OnceCell, collections::BTreeMap};

use analysis::{HOUR, NotEnoughData, Point, causes::Metric};
use history::{ITEM, PREFIX, QueryContext};
use model::Resource;
use promql::{QueryValue, Series, Steps};

use super::Period;

/// Maximum number of resources whose metrics are compared, and whose versions are read.
pub(super) const MAX_RESOURCES: usize = 100;
/// Length of the time before a period that shows the normal values.
const NORMAL_SPAN: i64 = 6 * HOUR;
/// Longest span that is read as raw samples.
const MAX_RAW_SPAN: i64 = 12 * HOUR;
/// Number of samples per series for a longer span.
const MAX_STEPS: i64 = 1_000;

pub(super) struct Reader<'a> {
    context: QueryContext<'a>,
    pub(super) period: Period,
    error: OnceCell<promql::Error>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(context: QueryContext<'a>, period: Period) -> Self {
        // The other half is for the metrics of resources, if an external store does not respond.
        let remaining =
            context.bounds.deadline.saturating_duration_since(std::time::Instant::now());
        let context = context.for_display().with_store_timeout(remaining / 2);
        Self { context, period, error: OnceCell::new() }
    }

    pub(super) fn evaluate(&self, query: &str, steps: Steps) -> Vec<Series> {
        match self.context.query(query, steps).map(|result| result.value) {
            Ok(QueryValue::Vector(all) | QueryValue::Matrix(all)) => all,
            Ok(QueryValue::Scalar(_) | QueryValue::Text(_)) => Vec::new(),
            Err(error) => {
                self.error.get_or_init(|| error);
                Vec::new()
            }
        }
    }

    /// Returns the samples of a selector from `start` to the end of the period.
    pub(super) fn samples(&self, selector: &str, start: i64) -> Vec<Series> {
        let (end, span) = (self.period.to, self.period.to - start);
        if span <= MAX_RAW_SPAN {
            return self.evaluate(&format!("{selector}[{}ms]", span + 1), Steps::at(end));
        }
        self.evaluate(selector, Steps { start, end, step: span / MAX_STEPS })
    }

    /// Returns each metric of a resource that has samples in the period, or the reason why it cannot be judged. Samples
    /// before `onset` count as normal.
    pub(super) fn metrics(&self, row: &Resource, onset: i64) -> Vec<Result<Metric, NotEnoughData>> {
        // Resource ids contain no characters that need escaping.
        let selector = format!(
            r#"{{resource_id="{}", __name__=~"{PREFIX}.+", __name__!~"{PREFIX}(health|metric)"}}"#,
            row.id()
        );
        // A resource whose labels have changed has several series for one metric.
        let mut by_name = BTreeMap::<String, Vec<Point>>::new();
        for series in self.samples(&selector, onset - NORMAL_SPAN) {
            let name =
                format!("{}:{}", &series.labels.name()[PREFIX.len()..], series.labels.get(ITEM));
            let points = by_name.entry(name.trim_end_matches(':').to_owned()).or_default();
            points.extend(series.samples.floats());
        }
        by_name.into_iter().filter_map(|(name, points)| self.metric(&name, points, onset)).collect()
    }

    fn metric(
        &self,
        name: &str,
        mut points: Vec<Point>,
        onset: i64,
    ) -> Option<Result<Metric, NotEnoughData>> {
        points.sort_by_key(|(time, _)| *time);
        points.last().filter(|(time, _)| *time >= onset)?;
        if self.period.is_estimated()
            && let Some(metric) = Metric::split_at_earlier_step(name, &points, onset)
        {
            return Some(Ok(metric));
        }
        Some(Metric::split(name, &points, onset))
    }

    /// Returns the reasons why series may be missing.
    pub(super) fn into_notes(self) -> impl Iterator<Item = String> {
        let error = self.error.into_inner().map(|error| error.to_string());
        let reasons =
            self.context.store_warnings().into_iter().chain(self.context.warnings).chain(error);
        reasons.map(|reason| format!("Some metrics may be missing: {reason}."))
    }
}

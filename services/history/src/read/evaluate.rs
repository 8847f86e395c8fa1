//! Evaluates each part of a query where its samples are, and joins the results.

use std::collections::HashMap;

use promql::{
    Error, Query, QueryLimits, QueryResult, QueryValue, Queryable, Read, Select, Series, Steps,
    StoreLabels, format_selector, response,
};
use series::Samples;

use super::{
    Result, Times,
    coverage::Place,
    local_extent,
    remote::{Purpose, Remote},
};
use crate::{
    QueryContext,
    query::LOOKBACK,
    remote_read::{seconds, undecodable},
};

/// For a shorter range, raw samples cost about as much as finding out whether they are needed.
const LONG_RANGE: i64 = 6 * 3_600_000;
/// The window in which the stores are compared: two scrapes at Prometheus's default interval.
const COMPARED_WINDOW: i64 = 120_000;

#[derive(serde::Deserialize)]
struct Statistics {
    stats: Option<serde_json::Value>,
}

impl Queryable for QueryContext<'_> {
    fn evaluate(&self, query: &Query, steps: Steps, limits: &QueryLimits) -> Result<QueryResult> {
        if let Some(view) = &self.local {
            let select: Select<'_> =
                &|matchers, range, each| view.select(self.store, (matchers, range), limits, each);
            return promql::evaluate_with(self.store, Some(select), query, steps, limits);
        }
        if let Some(remote) = &self.remote
            && let Some(result) = remote.evaluate(query, steps, limits)?
        {
            return Ok(result);
        }
        self.store.evaluate(query, steps, limits)
    }
}

impl QueryContext<'_> {
    /// Parses and evaluates a query within [`Self::bounds`].
    ///
    /// # Errors
    ///
    /// See [`Error`].
    pub fn query(&self, text: &str, steps: Steps) -> Result<QueryResult> {
        let parsed = Query::parse(text);
        let Some(remote) = self.remote.as_ref().filter(|remote| remote.purpose == Purpose::Browse)
        else {
            return self.evaluate(&parsed?, steps, &self.bounds);
        };
        // Without a scope the text need not parse, so it may be in the store's own dialect.
        let selectors = parsed.as_ref().map(Query::selectors).unwrap_or_default();
        let delegate = || remote.delegate(text, steps, &StoreLabels::default(), &self.bounds);
        match remote.browse(&selectors, delegate)? {
            Some(result) => Ok(result),
            None => self.store.evaluate(&parsed?, steps, &self.bounds),
        }
    }
}

impl Remote<'_> {
    /// Returns `None` if the local store is to evaluate the query.
    fn evaluate(
        &self,
        query: &Query,
        steps: Steps,
        limits: &QueryLimits,
    ) -> Result<Option<QueryResult>> {
        let reads = query.reads(self.store, steps, limits)?;
        if reads.iter().all(|read| self.is_local(&read.matchers, &read.range)) {
            return Ok(None);
        }
        let has_local_result =
            reads.iter().all(|read| self.coverage.was_written_locally(&read.matchers, &read.range));
        self.tolerate(self.evaluate_parts(query, steps, &reads, limits), has_local_result)
    }

    fn evaluate_parts(
        &self,
        query: &Query,
        steps: Steps,
        reads: &[Read],
        limits: &QueryLimits,
    ) -> Result<Option<QueryResult>> {
        let selectors: Vec<_> = reads.iter().map(|read| read.matchers.clone()).collect();
        let labels = self.store_labels(&selectors, limits)?;
        let is_splittable = query.is_splittable();
        let divided = if is_splittable { steps } else { Steps::at(steps.start) };
        let parts =
            self.coverage.divide(divided, reads, |read| self.only_local(read, &labels, limits));
        let select: Select<'_> =
            &|matchers, range, each| self.select(matchers, &range, limits, each);

        let mut joined = None;
        for part in parts {
            let steps = if is_splittable { part.steps } else { steps };
            let on_both = || promql::evaluate_with(self.store, Some(select), query, steps, limits);
            let result = match part.place {
                Place::Local => self.store.evaluate(query, steps, limits),
                Place::Both => on_both(),
                Place::External => match self.delegate(query.text(), steps, &labels, limits) {
                    // The store does not know one of our functions.
                    Err(Error::Invalid(_)) => on_both(),
                    result => result.map(|result| with_type_of(query, result)),
                },
            };
            joined = joined.into_iter().chain([result?]).reduce(join);
        }
        let has_series = joined.as_ref().is_some_and(|result| matches!(&result.value, QueryValue::Vector(all) | QueryValue::Matrix(all) if !all.is_empty()));
        self.confirm(limits, has_series && !query.detects_absence())?;
        Ok(joined)
    }

    /// Returns the times at which a selector has local samples that the external store may lack.
    fn only_local(&self, read: &Read, labels: &StoreLabels, limits: &QueryLimits) -> Option<Times> {
        let unsent = self.coverage.unsent(&read.range)?;
        let extent = local_extent(self.store, &read.matchers, &unsent)?;
        // `remote_write` or an import may have copied them.
        let is_copied_at = |time| {
            let expr = format!("count({})", format_selector(&read.matchers));
            let limits = &QueryLimits { lookback: COMPARED_WINDOW, ..limits.clone() };
            let count = |result: Result<QueryResult>| {
                result.ok()?.value.into_series().pop()?.samples.values.pop()
            };
            let local = count(
                Query::parse(&expr)
                    .and_then(|query| self.store.evaluate(&query, Steps::at(time), limits)),
            );
            local.is_some() && count(self.delegate(&expr, Steps::at(time), labels, limits)) >= local
        };
        let start = self.coverage.retained_from.max(*extent.start()) + COMPARED_WINDOW;
        let compared = [start, start.midpoint(*extent.end()), *extent.end()];
        let is_long = read.range.end() - read.range.start() > LONG_RANGE;
        (!is_long || !compared.into_iter().all(is_copied_at)).then_some(extent)
    }

    /// Has the store evaluate a whole expression, within the scope of `limits`.
    pub(super) fn delegate(
        &self,
        text: &str,
        steps: Steps,
        labels: &StoreLabels,
        limits: &QueryLimits,
    ) -> Result<QueryResult> {
        self.send_query(promql::restrict(text, &limits.scope, labels)?, steps, labels, limits)
    }

    /// Sends an expression that already has the scope and the store's labels.
    pub(super) fn send_query(
        &self,
        expr: String,
        steps: Steps,
        labels: &StoreLabels,
        limits: &QueryLimits,
    ) -> Result<QueryResult> {
        let (route, mut times) = match steps.step {
            0 => ("query", vec![("time", steps.start)]),
            step => {
                ("query_range", vec![("start", steps.start), ("end", steps.end), ("step", step)])
            }
        };
        if limits.lookback != LOOKBACK {
            // The second is VictoriaMetrics' name for it.
            times.extend(["lookback_delta", "max_lookback"].map(|name| (name, limits.lookback)));
        }
        let times = times.into_iter().map(|(name, time)| (name, seconds(time)));
        let reply = self.request(route, &Vec::from_iter(times.chain([("query", expr)])), limits)?;
        if self.purpose == Purpose::Browse
            && self.parameters.iter().any(|(name, _)| name == "stats")
        {
            self.stats.set(response::data::<Statistics>(&reply.body).map_err(undecodable)?.stats);
        }
        let mut value = response::value(&reply.body).map_err(undecodable)?;
        if let QueryValue::Vector(all) | QueryValue::Matrix(all) = &mut value {
            all.iter_mut().for_each(|series| series.labels = labels.restore(&series.labels));
            merge_equal(all);
        }
        Ok(QueryResult { value, warnings: reply.envelope.warnings, infos: reply.envelope.infos })
    }
}

/// VictoriaMetrics returns a number as a series without labels, and omits NaN.
fn with_type_of(query: &Query, mut result: QueryResult) -> QueryResult {
    if let QueryValue::Vector(all) = &result.value
        && query.is_scalar()
    {
        let number = all.first().and_then(|series| series.samples.values.first());
        result.value = QueryValue::Scalar(number.copied().unwrap_or(f64::NAN));
    }
    result
}

/// Joins two parts of a range query.
fn join(earlier: QueryResult, later: QueryResult) -> QueryResult {
    let mut all = earlier.value.into_series();
    all.extend(later.value.into_series());
    merge_equal(&mut all);
    all.sort_by(|one, other| one.labels.cmp(&other.labels));
    let distinct = |lists: [Vec<String>; 2]| {
        let mut texts = lists.concat();
        texts.sort();
        texts.dedup();
        texts
    };
    QueryResult {
        value: QueryValue::Matrix(all),
        warnings: distinct([earlier.warnings, later.warnings]),
        infos: distinct([earlier.infos, later.infos]),
    }
}

/// Merges series with equal labels into the first of them, which retains the order of `sort`.
fn merge_equal(all: &mut Vec<Series>) {
    let mut positions = HashMap::new();
    for series in std::mem::take(all) {
        let position = *positions.entry(series.labels.clone()).or_insert(all.len());
        match all.get_mut(position) {
            Some(first) => merge(&mut first.samples, series.samples),
            None => all.push(series),
        }
    }
}

pub(crate) fn merge(samples: &mut Samples, more: Samples) {
    samples.times.extend(more.times);
    samples.values.extend(more.values);
    samples.histograms.extend(more.histograms);
    samples.sort_and_dedup();
}

//! Serves a range query through the cache.
//!
//! Invariants: a hit does not wait in the query queue, and identical concurrent requests are evaluated once. A request
//! shares an earlier one's result only if that has all the samples that were stored when it arrived.

use std::{
    collections::HashMap,
    sync::{Arc, Weak, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use promql::{Error, Series, Steps};
use series::{Scope, Version};
use tokio::time::timeout_at;

use super::{
    Counts,
    memory::{Entry, Key},
};
use crate::{History, QUERY_TIMEOUT, QueryContext, Shared, Unavailable, query::LOOKBACK};

/// A range query.
#[derive(Debug, Clone, Copy)]
pub struct RangeQuery<'a> {
    /// The PromQL expression.
    pub query: &'a str,
    /// The series that it can read.
    pub scope: &'a Scope,
    /// At least one step, with a positive interval.
    pub steps: Steps,
    /// Lookback delta in milliseconds, unless it is the default.
    pub lookback: Option<i64>,
    /// Maximum number of series in the response.
    pub limit: usize,
    /// Maximum duration, including time in the queue.
    pub timeout: Duration,
    /// Serializes the series. Its output is cached, so all callers must pass the same function.
    pub render: fn(&[Series]) -> String,
}

/// The result of a [`RangeQuery`].
#[derive(Debug)]
pub struct RangeResponse {
    /// The output of [`RangeQuery::render`].
    pub data: Arc<str>,
    /// Warnings of the node and of the query.
    pub warnings: Vec<String>,
    /// Infos of the query.
    pub infos: Vec<String>,
    /// True if there are more series than the limit.
    pub is_truncated: bool,
    /// `hit`, `partial` or `miss`.
    pub status: &'static str,
}

/// The latest outcome of identical requests, which take turns. If one is cancelled, the next evaluates instead.
type Flight = tokio::sync::Mutex<Option<Result<Entry, (Version, Error)>>>;
/// A key with the start, the end and the limit.
type FlightKey = (Key, i64, i64, usize);

#[derive(Default)]
pub(super) struct InFlight(Mutex<HashMap<FlightKey, Weak<Flight>>>);

impl InFlight {
    fn join(&self, key: FlightKey) -> Arc<Flight> {
        let mut all = self.0.lock();
        all.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            let flight = Arc::default();
            all.retain(|_, flight| flight.strong_count() > 0);
            all.insert(key, Arc::downgrade(&flight));
            flight
        })
    }
}

impl History {
    /// Runs a range query through the cache, with the guarantees of [`Self::query`]. Returns `None` if the cache is
    /// disabled, the store is loading or damaged, or the query needs an external store, whose changes are unknown.
    ///
    /// # Errors
    ///
    /// Fails if the query does, or if it timed out in the queue.
    pub async fn cached_query<E: From<Unavailable> + From<Error>>(
        &self,
        request: RangeQuery<'_>,
    ) -> Result<Option<RangeResponse>, E> {
        let (shared, deadline) = (&self.0, Instant::now() + request.timeout.min(QUERY_TIMEOUT));
        let version = || shared.store().ok()?.version();
        if !shared.settings.cache.enabled || request.timeout.is_zero() || version().is_none() {
            return Ok(None);
        }
        if self.has_external_store() && !is_local(shared, request, deadline).await? {
            return Ok(None);
        }
        let mut warnings = shared.freshness_warnings().await;
        let Some(arrival) = version() else { return Ok(None) };
        let (entry, reused) = find_or_compute(shared, request, arrival, deadline).await??;
        let [own_warnings, infos] = entry.extent.annotations.clone();
        warnings.extend(own_warnings);
        let status = shared.cache.counts.record(reused, request.steps.count());
        let is_truncated = entry.extent.series.len() > request.limit;
        Ok(entry.rendered.map(|(_, data)| RangeResponse {
            data,
            warnings,
            infos,
            is_truncated,
            status,
        }))
    }
}

async fn is_local(
    shared: &Arc<Shared>,
    request: RangeQuery<'_>,
    deadline: Instant,
) -> Result<bool, Unavailable> {
    let RangeQuery { scope, steps, lookback, .. } = request;
    let text = request.query.to_owned();
    let decide = move |_: &Shared, context: QueryContext<'_>| {
        let mut context = context.for_api(Vec::new());
        context.bounds.lookback = lookback.unwrap_or(LOOKBACK);
        promql::Query::parse(&text).is_ok_and(|query| context.is_local_query(&query, steps))
    };
    shared.execute(scope, deadline, decide).await
}

/// Returns a rendered entry, and the number of reused steps.
async fn find_or_compute(
    shared: &Arc<Shared>,
    RangeQuery { query, scope, steps, lookback, limit, render, .. }: RangeQuery<'_>,
    arrival: Version,
    deadline: Instant,
) -> Result<Result<(Entry, usize), Error>, Unavailable> {
    let (store, now) = (shared.store()?, shared.now());
    let key = Key::new(query, scope, steps, lookback.unwrap_or(LOOKBACK), now);
    let shown = move |entry: &Entry| entry.extent.series.len().min(limit);
    let is_hit = |entry: &Entry| {
        entry.rendered.as_ref().is_some_and(|(count, _)| *count == shown(entry))
            && entry.is_result(store, steps, arrival)
    };
    let known = shared.cache.memory.lock().get(&key, now);
    if let Some(entry) = known.filter(is_hit) {
        return Ok(Ok((entry, steps.count())));
    }
    let flight = shared.cache.in_flight.join((key.clone(), steps.start, steps.end, limit));
    let Ok(mut latest) = timeout_at(deadline.into(), flight.lock()).await else {
        return Ok(Err(Error::Timeout));
    };
    match &*latest {
        Some(Ok(entry)) if is_hit(entry) => return Ok(Ok((entry.clone(), steps.count()))),
        Some(Err((version, error))) if *version >= arrival && *error != Error::Timeout => {
            return Ok(Err(error.clone()));
        }
        _ => *latest = None,
    }
    let work = move |shared: &Shared, context: QueryContext<'_>| {
        let version = context.store.version().unwrap_or(arrival);
        let computed = shared.cache.compute(&context, &key, steps, (version, now));
        let (mut entry, reused) = computed.map_err(|error| (version, error))?;
        let count = shown(&entry);
        entry.rendered = Some((count, render(&entry.extent.series[..count]).into()));
        shared.cache.store(&key, entry.clone(), (now, now));
        Ok::<_, (Version, Error)>((entry, reused))
    };
    let outcome = shared.execute(scope, deadline, work).await?;
    *latest = Some(outcome.clone().map(|(entry, _)| entry));
    Ok(outcome.map_err(|(_, error)| error))
}

impl Counts {
    /// Counts a request, and returns its status.
    fn record(&self, reused: usize, requested: usize) -> &'static str {
        let (status, count) = match reused {
            0 => ("miss", &self.misses),
            _ if reused < requested => ("partial", &self.partial_hits),
            _ => ("hit", &self.hits),
        };
        count.fetch_add(1, Relaxed);
        self.reused_steps.fetch_add(reused as u64, Relaxed);
        self.requested_steps.fetch_add(requested as u64, Relaxed);
        status
    }
}

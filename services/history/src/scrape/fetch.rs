//! One scrape: fetching the response and storing its samples.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use wire::DecodeError;

use super::{
    Plan, Target,
    cache::Cache,
    request::{Body, ScrapeRequest, body_permit, max_bytes},
    samples::Scraped,
    store,
};
use crate::{Shared, endpoint, failover::Route};

/// Maximum size of a page of cached lines that is parsed on an async thread.
const SMALL_PAGE_BYTES: usize = 256 << 10;

impl Body {
    /// Decompresses the body if the result has at most `max` bytes.
    fn decompress(&mut self, max: usize) -> Result<(), String> {
        if self.is_gzip {
            self.bytes = wire::gunzip(&self.bytes, max).map_err(|error| match error {
                DecodeError::TooLarge(max) => endpoint::too_long(max),
                DecodeError::Malformed(reason) => reason,
            })?;
            self.is_gzip = false;
        }
        Ok(())
    }

    /// Decompresses a small page, and returns false for any other. Pages compress about tenfold.
    fn decompress_if_small(&mut self, plan: &Plan) -> bool {
        self.bytes.len() <= SMALL_PAGE_BYTES / if self.is_gzip { 10 } else { 1 }
            && self.decompress(max_bytes(plan).min(SMALL_PAGE_BYTES)).is_ok()
    }
}

/// Scrapes a target, and returns the duration and any error.
pub(super) async fn scrape(
    shared: &Arc<Shared>,
    (target, plan): (&Target, &Plan),
    route: &Route,
    time: i64,
    cache: &mut Cache,
) -> (f64, Option<String>) {
    let began = Instant::now();
    let request = ScrapeRequest { target: target.clone(), plan: plan.clone() };
    let fetched = route.send(shared, &request).await;
    let seconds = match &fetched {
        Ok(body) => body.duration.as_secs_f64(),
        Err(_) => began.elapsed().min(plan.timeout.as_duration()).as_secs_f64(),
    };
    let is_external = shared.external_since().is_some();
    if is_external {
        cache.keyframes.clear();
        cache.renewal = Default::default();
    }
    cache.expire_keyframes(shared.shards.applied_indexes()[0]);
    let is_first = cache.series.is_empty();
    let (mut scraped, mut permit) = match fetched {
        Ok(mut body) => {
            let permit = match body.permit.take() {
                Some(permit) => permit,
                None => body_permit(shared).await,
            };
            let format = plan.job.protocols.format(body.content_type.as_deref());
            let is_short = cache.is_warm && body.decompress_if_small(plan);
            let ScrapeRequest { target, plan } = request;
            let read = move |_: &Shared, cache: &mut Cache| {
                let page = body.decompress(max_bytes(&plan)).map(|()| (&*body.bytes, format));
                Scraped::read((&target, &plan), page, (time, seconds), cache)
            };
            // More threads than CPUs would be no faster, and each retains its own heap.
            let _decoder =
                if is_short { None } else { shared.threads.decoders.acquire().await.ok() };
            let Ok(scraped) = cache.run(shared, is_short, read).await else {
                return (seconds, None);
            };
            (scraped, Some(permit))
        }
        Err(reason) => (Scraped::read((target, plan), Err(reason), (time, seconds), cache), None),
    };
    drop(permit.take_if(|_| store::is_small(cache, &scraped)));
    let failure = scraped.failure.take();
    let interval = plan.interval.as_duration();
    let stored = if is_external {
        store::store_externally(shared, scraped, permit.take(), interval).await
    } else {
        store::store(shared, cache, scraped, interval).await
    };
    cache.advance();
    drop(permit);
    if is_first && !is_external {
        share_labels(shared, cache, interval).await;
    }
    match stored {
        Ok(admission) => (seconds, failure.or_else(|| admission.rejection_message())),
        Err(error) => (seconds, Some(format!("the samples were not stored: {error}"))),
    }
}

/// Frees the cache's own labels at once, so that the next new target reuses their memory. If all targets kept them until
/// their keyframes, they would leave a hole beside each label set of the index.
async fn share_labels(shared: &Arc<Shared>, cache: &mut Cache, interval: Duration) {
    shared.catch_up(interval / 10).await;
    let _decoder = shared.threads.decoders.acquire().await;
    let share =
        |shared: &Shared, cache: &mut Cache| shared.store().map(|store| cache.share_labels(store));
    // After a failure, building the keyframes shares them.
    let _ = cache.run(shared, false, share).await;
}

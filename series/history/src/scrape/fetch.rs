//! One scrape: fetching the response and storing its samples.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use reqwest::header::CONTENT_ENCODING;
use tokio::{sync::SemaphorePermit, time::timeout};
use wire::{DecodeError, exposition::Format};

use super::{Plan, Target, cache::Cache, protocols, samples::Scraped, store};
use crate::{Shared, endpoint};

const MAX_RESPONSE_BYTES: usize = 32 << 20;
/// Maximum size of a page of cached lines that is parsed on an async thread.
const SMALL_PAGE_BYTES: usize = 256 << 10;

struct Body {
    bytes: Vec<u8>,
    is_gzip: bool,
    format: Format,
}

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
    time: i64,
    cache: &mut Cache,
) -> (f64, Option<String>) {
    let (began, mut waited) = (Instant::now(), Duration::ZERO);
    let fetched = fetch(shared, (target, plan), &mut waited).await;
    let seconds = began.elapsed().saturating_sub(waited).as_secs_f64();
    cache.expire_keyframes(shared.shards.applied_indexes()[0]);
    let (mut scraped, mut permit) = match fetched {
        Ok((mut body, permit)) => {
            let is_short = cache.is_warm && body.decompress_if_small(plan);
            let (target, plan) = (target.clone(), plan.clone());
            let read = move |_: &Shared, cache: &mut Cache| {
                let page = body.decompress(max_bytes(&plan)).map(|()| (&*body.bytes, body.format));
                Scraped::read((&target, &plan), page, (time, seconds), cache)
            };
            let Ok(scraped) = cache.run(shared, is_short, read).await else {
                return (seconds, None);
            };
            (scraped, Some(permit))
        }
        Err(reason) => (Scraped::read((target, plan), Err(reason), (time, seconds), cache), None),
    };
    drop(permit.take_if(|_| store::is_small(cache, &scraped)));
    let failure = scraped.failure.take();
    let stored = store::store(shared, cache, scraped, plan.interval.as_duration()).await;
    cache.advance();
    match stored {
        Ok(admission) => (seconds, failure.or_else(|| admission.rejection_message())),
        Err(error) => (seconds, Some(format!("the samples were not stored: {error}"))),
    }
}

fn max_bytes(plan: &Plan) -> usize {
    plan.job.limits.body_bytes.min(MAX_RESPONSE_BYTES)
}

/// Sets `waited` to the time spent waiting for the permit. That is this node's delay, so it does not count against the
/// target's timeout.
async fn fetch<'a>(
    shared: &'a Shared,
    (target, plan): (&Target, &Plan),
    waited: &mut Duration,
) -> Result<(Body, SemaphorePermit<'a>), String> {
    if let Some(error) = &plan.error {
        return Err(error.clone());
    }
    let url = target
        .url
        .parse()
        .map_err(|error| format!("the address of the target is not a valid URL: {error}"))?;
    let (began, limit) = (Instant::now(), plan.timeout.as_duration());
    let late = |_| format!("no response within {}", plan.timeout);
    let request = Box::pin(plan.job.access.get(url, protocols::request_headers(plan)));
    let response = timeout(limit, request).await.map_err(late)??;
    let encoding = response.headers().get(CONTENT_ENCODING);
    let is_gzip =
        encoding.is_some_and(|value| value.as_bytes().to_ascii_lowercase().ends_with(b"gzip"));
    let (format, used) = (plan.job.protocols.format(response.headers()), began.elapsed());
    let permit = shared.targets.body_reads.acquire().await.map_err(|error| error.to_string())?;
    *waited = began.elapsed().saturating_sub(used);
    let body = endpoint::body(response, max_bytes(plan));
    let bytes = timeout(limit.saturating_sub(used), body).await.map_err(late)??;
    Ok((Body { bytes, is_gzip, format }, permit))
}

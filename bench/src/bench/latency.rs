//! The workload of `published`: targets that flip at random, and the node that checks them.
//!
//! The clock starts when the target sends the first reply with its new state, and stops when a client has read the
//! complete transition event. In between, the probe reads the reply, and the transition is evaluated and fsynced.

mod flips;
pub(super) mod published;
mod watcher;

use std::time::Duration;

use harness::Config;
use serde_json::json;

use crate::{
    baseline::Latency,
    load::{Histogram, milliseconds},
};
use flips::{Flips, Reader};

const RESOURCES: usize = 1_000;
const FLIPS_PER_SECOND: f64 = 50.0;
/// Generous, because a check that times out on a busy machine would cause a transition without a flip, which fails the
/// run.
const INTERVAL: &str = "2s";
const TIMEOUT: &str = "1900ms";
const WARM_UP: Duration = Duration::from_secs(3);
const WINDOW: Duration = Duration::from_secs(20);
/// Wait after the last flip. Longer than an interval, so that the flip is probed and its event arrives.
const DRAIN: Duration = Duration::from_secs(4);

fn config(flips: &Flips) -> Config {
    (0..RESOURCES).fold(Config::new().timing(INTERVAL, TIMEOUT), |config, n| {
        let check = json!({ "http": { "url": flips.url(n) } });
        config.resource(json!({ "type": "ENDPOINT", "name": n.to_string(), "check": check }))
    })
}

fn latency(times: &Histogram) -> Latency {
    let quantile = |share| milliseconds(times.quantile(share));
    Latency { p50_ms: quantile(0.5), p99_ms: quantile(0.99) }
}

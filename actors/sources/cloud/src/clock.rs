//! The time by the cloud's clock. Signatures, maintenance and metrics need it, and this node's may be off.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::{SystemTime, UNIX_EPOCH},
};

use jiff::fmt::rfc2822::DateTimeParser;
use model::{Millis, WallTime};

/// `Date` counts seconds, and an answer has its way: a smaller difference is none. In milliseconds.
const NOTICED: i64 = 60_000;

/// This node's clock, corrected by the `Date` of the last answer. A cheap clone.
#[derive(Debug, Clone, Default)]
pub struct Clock {
    behind: Arc<AtomicI64>,
}

impl Clock {
    /// The time.
    #[must_use]
    pub fn now(&self) -> WallTime {
        WallTime(own().saturating_add(self.behind.load(Ordering::Relaxed)))
    }

    /// Takes in a `Date` header.
    pub(crate) fn hear(&self, date: &str) {
        if let Ok(told) = DateTimeParser::new().parse_timestamp(date) {
            let behind = told.as_millisecond().saturating_sub(own());
            self.behind.store(if behind.abs() < NOTICED { 0 } else { behind }, Ordering::Relaxed);
        }
    }

    /// What to tell people if this node's clock is off.
    pub(crate) fn complaint(&self) -> Option<String> {
        let behind = self.behind.load(Ordering::Relaxed);
        let minutes = Millis((behind.unsigned_abs() + 30_000) / 60_000 * 60_000);
        let how = if behind > 0 { "behind" } else { "ahead of" };
        (behind != 0)
            .then(|| format!("this node's clock is {minutes} {how} the cloud's; synchronise it"))
    }
}

fn own() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

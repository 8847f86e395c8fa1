//! The health of a sink, as observed by its publishers on this node.

use std::collections::{BTreeMap, BTreeSet};

use kit::sink::EventSink;
use model::ShardId;
use parking_lot::Mutex;
use raft::{SinkHealth, SinkState};

use super::minute::LastMinute;

/// Maximum length of a displayed error, in characters.
const MAX_ERROR_CHARS: usize = 1_000;

/// Aggregates the reports of one sink's publishers.
#[derive(Debug)]
pub struct SinkMonitor {
    name: String,
    kind: &'static str,
    destination: String,
    can_be_reset: bool,
    state: Mutex<MonitorState>,
}

#[derive(Debug, Default)]
struct MonitorState {
    /// Shards whose publisher is unhealthy.
    shards: BTreeMap<ShardId, (SinkState, String)>,
    /// Shards whose current session on this node has caught up or got a receipt.
    working: BTreeSet<ShardId>,
    last_error: Option<String>,
    acknowledged: LastMinute,
}

impl SinkMonitor {
    /// Creates a monitor for a sink, which is healthy until an error is reported.
    #[must_use]
    pub fn new(sink: &dyn EventSink) -> Self {
        let name = sink.name().to_owned();
        let (kind, destination, can_be_reset) =
            (sink.kind(), sink.destination(), sink.can_be_reset());
        Self { name, kind, destination, can_be_reset, state: Mutex::default() }
    }

    /// Returns the sink's current health.
    #[must_use]
    pub fn health(&self) -> SinkHealth {
        let mut inner = self.state.lock();
        let last_minute = inner.acknowledged.total();
        let worst = inner.shards.values().max_by_key(|(state, _)| *state);
        let state = worst.map_or(SinkState::Ok, |(state, _)| *state);
        let error = worst.map(|(_, error)| error.clone());
        let last_error = error.or_else(|| inner.last_error.clone());
        SinkHealth {
            name: self.name.clone(),
            kind: self.kind.to_owned(),
            place: self.destination.clone(),
            can_be_reset: self.can_be_reset,
            state,
            last_error,
            last_minute,
        }
    }

    pub(super) fn acknowledged(&self, events: u64) {
        self.state.lock().acknowledged.add(events);
    }

    pub(super) fn report(&self, shard: ShardId, state: SinkState, error: &str) {
        let error: String = error.chars().take(MAX_ERROR_CHARS).collect();
        let mut inner = self.state.lock();
        inner.last_error = Some(error.clone());
        if state == SinkState::Ok {
            inner.shards.remove(&shard);
        } else {
            inner.working.remove(&shard);
            inner.shards.insert(shard, (state, error));
        }
    }

    pub(super) fn mark_healthy(&self, shard: ShardId) {
        let mut inner = self.state.lock();
        inner.shards.remove(&shard);
        inner.working.insert(shard);
    }

    pub(super) fn is_working(&self, shard: ShardId) -> bool {
        self.state.lock().working.contains(&shard)
    }

    /// Drops the state of a shard that this node no longer publishes.
    pub(super) fn forget(&self, shard: ShardId) {
        let mut inner = self.state.lock();
        inner.shards.remove(&shard);
        inner.working.remove(&shard);
    }
}

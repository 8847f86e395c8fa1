//! Observations of nodes during faults.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Moment, Row};

/// One injected corruption of stored data, and the node's reaction.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Damage {
    /// The round, from 1.
    pub round: u32,
    /// The file, relative to the data directory, and how it was corrupted.
    pub what: String,
    /// The file name without its directory.
    pub file: String,
    /// Text that the node's error must contain. If `None`, any error that identifies the corruption is accepted.
    #[serde(default)]
    pub found_by: Option<String>,
    /// The error with which the node failed to start or exited; `None` if it served requests.
    pub refused: Option<String>,
    /// Differences between the served data and the previously acknowledged data. Must be empty.
    pub differences: Vec<String>,
}

/// The health reported for a resource during a fault.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HealthObservation {
    /// The time of the observation.
    pub at: Moment,
    /// The active fault.
    pub under: String,
    /// The reported row.
    pub row: Row,
    /// The expected health.
    pub expected: String,
}

/// A period in which requests exceeded the node's memory.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MemoryPressure {
    /// Start of the period.
    pub from: Moment,
    /// End of the period.
    pub until: Moment,
    /// Number of successful reads.
    pub answered: u64,
    /// Number of reads rejected with a retryable error.
    pub refused: u64,
}

/// A threshold with a hold time that is violated continuously from some point on.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TimerRecord {
    /// The resource's id.
    pub id: String,
    /// When the first violating observation was sent.
    pub asked: Moment,
    /// When it was acknowledged.
    pub since: Moment,
    /// The hold time, in milliseconds.
    pub hold: u64,
    /// Allowed delay of the report after the hold time, in milliseconds.
    pub slack: u64,
    /// When the threshold's level was first reported.
    pub told: Option<Moment>,
    /// When it was last polled.
    pub until: Moment,
}

/// A period in which one node was running without a quorum in any group. All times are on the harness's clock.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Minority {
    /// The node.
    pub node: String,
    /// When the other nodes had exited.
    pub from: Moment,
    /// When one of them was started again.
    pub until: Moment,
    /// When the node first reported that it is not ready.
    pub unready: Option<Moment>,
    /// The requests sent to it after that.
    pub asked: Vec<MinorityRequest>,
}

/// A request to a node without a quorum.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MinorityRequest {
    /// The kind of request.
    pub what: RequestKind,
    /// When it was sent.
    pub at: Moment,
    /// When the response arrived.
    pub answered: Moment,
    /// The HTTP status.
    pub status: u16,
    /// The data age stated in the response, in milliseconds.
    pub age: Option<u64>,
}

/// The kinds of request sent to a node without a quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestKind {
    /// A linearizable read.
    Fresh,
    /// A stale read of the node's local state.
    Stale,
    /// A write.
    Write,
}

/// A period in which the harness itself was not scheduled.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Lag {
    /// Start of the period.
    pub from: Moment,
    /// End of the period.
    pub until: Moment,
}

/// A period of a fault during which the gap between checks has no bound.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Unbounded {
    /// Start of the period.
    pub from: Moment,
    /// End of the period.
    pub until: Moment,
}

/// A period in which no group should hold an election.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Steady {
    /// Start of the period.
    pub from: Moment,
    /// End of the period.
    pub until: Moment,
    /// The terms at the start, by group.
    pub before: BTreeMap<String, u64>,
    /// The terms at the end.
    pub after: BTreeMap<String, u64>,
}

/// Write latencies of some shards before, during and after the overload or move of another shard, in microseconds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct IsolationSamples {
    /// The active fault.
    pub under: String,
    /// An absolute increase that is always tolerated.
    pub floor: u64,
    /// Latencies before the fault.
    pub before: Vec<u64>,
    /// Latencies during the fault.
    pub meanwhile: Vec<u64>,
    /// Latencies after the fault.
    pub after: Vec<u64>,
}

//! The recorded history of one run, which is the only input of the invariant checkers.
//!
//! Invariant: this is plain data with a JSON form. Unless a field states otherwise, times are milliseconds since the
//! start of the run on the harness's monotonic clock.

mod faults;
mod links;
mod objects;
mod operation;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use harness::oracle::{Ledger, ParsedEvent};
use serde::{Deserialize, Serialize};

pub use faults::{
    Damage, HealthObservation, IsolationSamples, Lag, MemoryPressure, Minority, MinorityRequest,
    RequestKind, Steady, TimerRecord, Unbounded,
};
pub use links::{Cut, LinkFault, LinkPlan, LinkRound, Notification, Outage, Remote, Site};
pub use objects::{Object, Objects};
pub use operation::{Operation, RegisterOp};

/// Milliseconds since the run began.
pub type Moment = u64;

/// One run of a scenario.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct History {
    /// The scenario's name.
    pub scenario: String,
    /// The random seed.
    pub seed: u64,
    /// The letters of the invariants that must hold.
    pub invariants: String,
    /// Limits and settings for the checkers.
    pub bounds: Bounds,
    /// Faults, in order.
    pub faults: Vec<FaultRecord>,
    /// Process starts.
    pub starts: Vec<ProcessStart>,
    /// Number of starts at which the disk was too full to store results.
    #[serde(default)]
    pub full_disk_starts: u64,
    /// Process exits.
    pub ends: Vec<ProcessExit>,
    /// Targets and every probe that reached them.
    pub targets: Vec<TargetLog>,
    /// For each target, when its declaration was sent and when it was acknowledged.
    #[serde(default)]
    pub declared: BTreeMap<String, (Moment, Moment)>,
    /// Client writes.
    pub writes: Vec<WriteRecord>,
    /// Writes that were rejected although they must always succeed.
    pub refused: Vec<String>,
    /// Linearizable client reads.
    pub reads: Vec<ReadRecord>,
    /// Operations of the clients that share registers.
    #[serde(default)]
    pub operations: Vec<Operation>,
    /// Resident memory of each node.
    pub memory: Vec<MemorySample>,
    /// Injected disk corruptions and their outcomes.
    pub damages: Vec<Damage>,
    /// The final state after the last round.
    pub state: FinalState,
    /// The objects that a discovery source must have found by then, if there is a source.
    #[serde(default)]
    pub objects: Option<Objects>,
    /// The health reported for resources during faults.
    #[serde(default)]
    pub sightings: Vec<HealthObservation>,
    /// Violated thresholds that have a hold time.
    #[serde(default)]
    pub timers: Vec<TimerRecord>,
    /// Periods in which requests exceeded the node's memory.
    #[serde(default)]
    pub pressures: Vec<MemoryPressure>,
    /// Periods in which the harness itself was delayed.
    #[serde(default)]
    pub lags: Vec<Lag>,
    /// Periods in which the gap between checks has no bound.
    #[serde(default)]
    pub unbounded: Vec<Unbounded>,
    /// Times at which a leader may have lost leadership without its process exiting.
    #[serde(default)]
    pub turns: Vec<Moment>,
    /// Periods in which a node could not reach the targets, so that the others tried them too.
    #[serde(default)]
    pub uplink_failures: Vec<Range<Moment>>,
    /// Periods in which only one node was running.
    #[serde(default)]
    pub minorities: Vec<Minority>,
    /// Periods in which no group should hold an election.
    #[serde(default)]
    pub steady: Vec<Steady>,
    /// Write latencies while another shard was overloaded or being moved.
    #[serde(default)]
    pub spared: Vec<IsolationSamples>,
    /// Rounds of cut links and outages.
    #[serde(default)]
    pub link_rounds: Vec<LinkRound>,
    /// The alerts that reached the receiver in those rounds, in arrival order.
    #[serde(default)]
    pub notifications: Vec<Notification>,
    /// The tail of each node's log, if an invariant was violated.
    #[serde(default)]
    pub log: String,
}

/// Limits and settings for the checkers.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Bounds {
    /// The interval of the targets' checks, in milliseconds.
    pub interval: u64,
    /// Maximum amount by which a gap between two checks may exceed the interval, in milliseconds.
    pub gap: u64,
    /// Maximum resident memory, in bytes.
    pub memory: u64,
    /// True if the node's wall clock is changed.
    pub clock_moves: bool,
    /// Number of nodes; 0 in single-node histories that omit it.
    #[serde(default)]
    pub nodes: usize,
    /// True if all leadership transfers are graceful, so that no slot may be missed.
    #[serde(default)]
    pub planned: bool,
    /// True if the broker rejects messages in mid-stream, which breaks their order.
    #[serde(default)]
    pub refusals: bool,
}

/// One fault.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FaultRecord {
    /// When it began.
    pub at: Moment,
    /// The round, from 1.
    pub round: u32,
    /// Description of the fault.
    pub what: String,
}

/// A start of a node's process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProcessStart {
    /// The node.
    #[serde(default)]
    pub node: String,
    /// When the process was started.
    pub at: Moment,
    /// Milliseconds until it was ready; `None` if it never became ready.
    pub ready_after: Option<u64>,
}

/// A resident memory sample: time, bytes and node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MemorySample(pub Moment, pub u64, #[serde(default)] pub String);

/// An exit of a node's process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProcessExit {
    /// The node.
    #[serde(default)]
    pub node: String,
    /// When the exit was detected.
    pub at: Moment,
    /// True if the scenario expected the exit.
    pub expected: bool,
    /// The signal or exit status, and the last log lines.
    pub how: String,
}

/// A target and the probes that it received.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TargetLog {
    /// The resource's id.
    pub id: String,
    /// The target's constant state, if it never changed.
    pub always: Option<bool>,
    /// Every probe: its arrival time, and true if the target responded as healthy.
    pub probes: Vec<(Moment, bool)>,
    /// True if the target was up when the final state was collected.
    pub up: bool,
    /// True if the fault affects the path to the target, so that it may go unchecked meanwhile.
    #[serde(default)]
    pub hit: bool,
}

/// One client write. Each resource has a single writer, whose versions increase.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WriteRecord {
    /// The resource's id.
    pub id: String,
    /// The version written.
    pub version: u64,
    /// When it was first sent.
    pub asked: Moment,
    /// When it was acknowledged, if it was.
    pub acknowledged: Option<Moment>,
}

/// One linearizable client read.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReadRecord {
    /// The resource's id.
    pub id: String,
    /// When it was sent.
    pub asked: Moment,
    /// When the response arrived.
    pub answered: Moment,
    /// The version returned; `None` if the resource was not found.
    pub version: Option<u64>,
}

/// The final state, collected after all faults are healed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct FinalState {
    /// When the rows were requested.
    pub asked: Moment,
    /// When the rows were returned.
    pub answered: Moment,
    /// All rows.
    pub rows: Vec<Row>,
    /// Each node's local state, if there are several nodes.
    #[serde(default)]
    pub replicas: Vec<Replica>,
    /// All events: in file order for a single file, or deduplicated and ordered by shard and offset for several.
    pub events: Vec<ParsedEvent>,
    /// Shard and offset of each file's events in file order, if there are several files.
    #[serde(default)]
    pub files: BTreeMap<String, Vec<(u64, u64)>>,
    /// The error, if the event files could not be read.
    pub torn: Option<String>,
    /// The deduplicated events that an independent consumer read from the topic, in order, if there is a topic.
    #[serde(default)]
    pub topic: Option<Vec<ParsedEvent>>,
    /// Number of duplicate messages in the topic.
    #[serde(default)]
    pub repeats: usize,
    /// The ledger of each target, by resource id.
    pub ledgers: BTreeMap<String, Ledger>,
    /// Errors in the coverage responses themselves.
    pub ledger_errors: Vec<String>,
    /// The slots of probes that arrived before this time had ended when the ledgers were read.
    pub settled: Moment,
    /// Wall-clock time of moment 0 in Unix milliseconds, computed from both clocks after the ledgers were read.
    #[serde(default)]
    pub wall: i64,
}

/// One node's local state of its shards, from a stale read.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Replica {
    /// The node.
    pub node: String,
    /// The shards in which it votes.
    pub shards: BTreeSet<u64>,
    /// Their rows.
    pub rows: Vec<Row>,
}

/// A resource as the API reported it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// Its id.
    pub id: String,
    /// Its incarnation.
    pub incarnation: String,
    /// The sequence of its last event.
    pub sequence: u64,
    /// Its health.
    pub health: String,
    /// The reason for the health.
    pub reason: String,
    /// The label `version`, for resources that clients write.
    pub version: Option<u64>,
    /// The shard that holds it.
    #[serde(default)]
    pub shard: u64,
    /// When the health last changed.
    #[serde(default)]
    pub since: String,
}

impl History {
    /// The row of a resource.
    #[must_use]
    pub fn row(&self, id: &str) -> Option<&Row> {
        self.state.rows.iter().find(|row| row.id == id)
    }

    /// Returns the times of all process exits.
    pub fn exit_times(&self) -> impl Iterator<Item = Moment> {
        self.ends.iter().map(|process_exit| process_exit.at)
    }
}

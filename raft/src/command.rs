//! The commands that a group accepts. The `apply` module has one file per command.
//!
//! Commands are stored in the log, so a variant's position and fields never change. A new meaning needs a new variant.

mod adjustments;
mod applied;
mod audit;
mod backfill;
mod dismissal;
mod downgrade;
mod kv;
mod node;
mod reply;
mod restart_lock;
mod scheduled;
mod source;
mod window;

use std::sync::Arc;

use model::{
    Incarnation, Metrics, Miss, NodeId, Offset, Outcome, Owner, ResourceId, ResourceSpec, Revision,
    WallTime, change::ResourceChange, delivery, diagnosis::Diagnosis, event::ClusterIdentity,
    health::Estimates, lifecycle::ReceivedMessage, maintenance::Maintenance, selector::Selector,
};
use serde::{Deserialize, Serialize};

pub use adjustments::AdjustmentChange;
pub use applied::ApplyConfigStep;
pub(crate) use applied::ConfigDocument;
pub use audit::{AuditRecord, Audited, AuditedAction, Token};
pub use backfill::Backfill;
pub use dismissal::Dismissal;
pub use kv::{KvChange, KvFence, KvSwap};
pub(crate) use node::BOOTSTRAP_NODE;
pub use node::{CertIdentity, KeyDigest, NodeDescription, NodeStanding};
pub use reply::{DeclareOutcome, Rejection, Reply, ReportReply};
pub use restart_lock::{NodeRun, RestartLockChange};
pub use scheduled::{JobEvent, RecurringWindow};
pub use source::{FeedStatus, SourceBatch, SourceUpdate};
pub use window::{DeclaredChange, ViewChange, WindowDeclaration};

/// One log entry: a timestamp and an ordered list of commands.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Proposal {
    /// The leader's clocks.
    pub stamp: Stamp,
    /// The commands, batched from many callers. The log, its cached tail and the state machine share them without
    /// copying.
    pub envelopes: Arc<[Envelope]>,
}

impl std::fmt::Display for Proposal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} commands", self.envelopes.len())
    }
}

/// The leader's clocks at a proposal (SEMANTICS 1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stamp {
    /// The proposing leader.
    pub node: NodeId,
    /// True for the first command of a term.
    pub first_of_term: bool,
    /// Milliseconds since the log's previous command if `first_of_term`, otherwise since the term's first command.
    pub elapsed: u64,
    /// Identifies the machine boot that `boot_millis` refers to.
    pub boot: u64,
    /// Milliseconds since that boot, suspend included.
    pub boot_millis: u64,
    /// The wall clock, for display.
    pub wall: WallTime,
}

/// A command and the request id under which its reply is stored (SEMANTICS 17).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Envelope {
    /// The caller's idempotency key, a line break and the digest of the request. `None` for naturally idempotent
    /// commands.
    pub request: Option<String>,
    /// The command.
    pub command: Command,
}

impl Envelope {
    /// Returns the encoded size in bytes.
    pub(crate) fn size(&self) -> usize {
        serialized_size(self)
    }
}

/// Returns the size of a value in the encoding of the log and the wire.
pub(crate) fn serialized_size(data: &impl Serialize) -> usize {
    postcard::serialized_size(data).expect("commands are plain data")
}

impl From<Command> for Envelope {
    fn from(command: Command) -> Self {
        Self { request: None, command }
    }
}

/// Everything that can change a group's state.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Bootstraps a group: the first command of its log.
    Bootstrap(BootstrapParams),
    /// A leader's first command: opens its term in the replicated state.
    TermStarted,
    /// Advances time, so that due timers fire.
    Tick,
    /// Declares a resource.
    Register(Box<Registration>),
    /// Removes a resource.
    Remove(Removal),
    /// Raw probe results. Health is evaluated when they are applied.
    Observe(Vec<Report>),
    /// A client's report for a resource with a push check.
    Push(Box<Push>),
    /// Moves a sink's cursor forward. Only older versions without sink sessions propose this.
    SinkCursor(SinkAdvance),
    /// `meta`: sets or deletes a maintenance window and assigns its version.
    SetMaintenance {
        /// The window's name.
        name: String,
        /// The window; absent to delete.
        window: Option<Maintenance>,
    },
    /// Shard: adopts a maintenance window from `meta`.
    AdoptMaintenance {
        /// The window's name.
        name: String,
        /// The version that `meta` assigned.
        version: u64,
        /// The window; absent once deleted.
        window: Option<Maintenance>,
    },
    /// `meta`: records a configuration document.
    SetConfig(Box<ConfigDocument>),
    /// Shard: stores a part of a configuration until it is adopted.
    StageConfig {
        /// The version that the part belongs to.
        version: u64,
        /// The part number, starting at 0.
        part: u32,
        /// The shard's resources in this part.
        specs: Vec<ResourceSpec>,
    },
    /// Shard: makes the staged parts of a version its configuration.
    AdoptConfig {
        /// The version.
        version: u64,
        /// The number of parts that must be staged.
        parts: u32,
    },
    /// `meta`: joins a node and assigns its id. Only older versions propose this.
    AdmitNode {
        /// The join key, which the node generates once.
        key: String,
        /// The node's self-reported information.
        facts: Box<NodeDescription>,
    },
    /// `meta`: updates a node's self-reported information.
    DescribeNode {
        /// The node.
        node: NodeId,
        /// The new information.
        facts: Box<NodeDescription>,
    },
    /// `meta`: marks a node as active, draining or removed.
    SetNodeState {
        /// The node.
        node: NodeId,
        /// The new state.
        standing: NodeStanding,
        /// The number of removed nodes when the safety check ran. It detects a concurrent removal, which that check
        /// would have missed.
        left: usize,
    },
    /// Shard: changes a sink's cursor.
    ChangeSink(SinkChange),
    /// Switches to this rules version, which all nodes of the group support (SEMANTICS 3).
    RaiseRules(u32),
    /// Shard: records a problem that a resource had while the node could not write.
    RecordOutage {
        /// The resource.
        resource: ResourceId,
        /// The problem and its time range.
        reason: String,
    },
    /// `meta`: joins a node and assigns its id, unless its certificate is banned.
    JoinNode {
        /// The join key, which the node generates once.
        key: String,
        /// The node's self-reported information.
        facts: Box<NodeDescription>,
        /// The identity in its certificate.
        shown: CertIdentity,
    },
    /// `meta`: registers the key of a node's renewed certificate.
    RegisterNodeKey {
        /// The node.
        node: NodeId,
        /// The digest of the certificate's public key.
        key: KeyDigest,
    },
    /// `meta`: allows a removed node to join again under a new id.
    AllowNode {
        /// Its old id.
        node: NodeId,
    },
    /// In a source's own shard: starts a new run of the source. The log index of this entry is the run's epoch.
    StartSource(ResourceId),
    /// Shard: a batch of updates from a source.
    Feed(Box<SourceBatch>),
    /// Shard: removes a source and all resources that it discovered.
    DropSource(ResourceId),
    /// Shard: reports which parents of its resources are down or have recovered.
    Parents(Vec<ParentStatus>),
    /// A change that is recorded in the audit log together with its caller.
    Audited(Box<Audited>),
    /// Shard: adopts a maintenance window whose creator has a limited scope.
    AdoptScopedMaintenance {
        /// The window's name.
        name: String,
        /// The version that `meta` assigned.
        version: u64,
        /// The window.
        window: Box<Maintenance>,
        /// The creator's scope.
        within: Selector,
    },
    /// A step of a cluster-wide `config apply`.
    ApplyConfig(Box<ApplyConfigStep>),
    /// `meta`: changes the restart lock.
    RestartLock(RestartLockChange),
    /// `meta`: removes a lost node, and allows the next node with its name or certificate to replace it.
    ReplaceNode {
        /// Its id.
        node: NodeId,
        /// The number of removed nodes when the safety check ran; see [`Command::SetNodeState`].
        left: usize,
    },
    /// `meta`: a batch of samples, in an encoding that only the TSDB reads.
    Samples(#[serde(with = "crate::base::bytes")] Arc<[u8]>),
    /// `meta`: the remote-write progress of one receiver.
    Forwarded {
        /// The receiver's name.
        receiver: String,
        /// The last forwarded index of each group.
        upto: Vec<u64>,
    },
    /// `meta`: changes the key-value store that holds the alerting state.
    Kv(Box<KvChange>),
    /// `meta`: deletes the samples of earlier entries that match, in an encoding that only the TSDB reads.
    DeleteSeries(Arc<[u8]>),
    /// Shard: results that an agent obtained during an outage.
    Backfill(Box<Backfill>),
    /// Shard: an event of the job behind a push check.
    Job {
        /// The resource.
        resource: ResourceId,
        /// The event.
        event: Box<JobEvent>,
    },
    /// `meta`: sets a recurring maintenance window and assigns its version.
    SetRecurringMaintenance(Box<RecurringWindow>),
    /// `meta`: moves a recurring window to another occurrence.
    AdvanceMaintenance {
        /// The window's name.
        name: String,
        /// The version that this replaces: compare-and-set.
        replaces: u64,
        /// The start and end of the occurrence.
        occurrence: (WallTime, WallTime),
    },
    /// `meta`: writes a record unless it has changed.
    SwapKv(Box<KvSwap>),
    /// Shard: replaces the estimates of resources. Requires [`model::health::ESTIMATE_RULES`].
    Estimates(Vec<(ResourceId, Estimates)>),
    /// Shard: publishes the event with this number of an action's run. Requires [`model::event::ACTION_RULES`].
    ActionEvent(model::Sequence, Box<model::event::ActionUpdate>),
    /// `meta`: a keyframe with its hash, to which later [`Command::Samples`] refer. See [`crate::KEYFRAME_LIFETIME`].
    Keyframe(u64, #[serde(with = "crate::base::bytes")] Arc<[u8]>),
    /// `meta`: like [`Command::SetMaintenance`], but rejected unless the fence holds.
    SetFencedMaintenance {
        /// The window's name.
        name: String,
        /// The window; absent to delete.
        window: Option<Box<Maintenance>>,
        /// The record that must be unchanged.
        fence: KvFence,
    },
    /// `meta`: appends a single-line JSON object to the audit log of attempts. Requires [`crate::CONFIG_RULES`].
    RecordAttempt(String),
    /// Deletes the oldest entries of an audit log, and records that in the log. Requires [`crate::CONFIG_RULES`].
    ExpireAudit {
        /// True for `meta`'s log of attempts, and false for the group's log of changes.
        of_attempts: bool,
        /// The number of the last entry to delete.
        through: u64,
        /// The time before which those entries were written, for the record.
        before: WallTime,
    },
    /// Shard: publishes a change that a source has reported. Requires [`model::change::CHANGE_RULES`].
    ReportChange(ResourceId, Box<ResourceChange>),
    /// Shard: ends a fault that cannot be measured. Requires [`model::fault::FAULT_RULES`].
    DismissFault(Box<Dismissal>),
    /// The leader has rejected writes since the previous entry. Requires [`model::fault::FAULT_RULES`].
    DiskWasFull,
    /// `meta`: writes all of these records unless any has changed. Requires [`model::fault::FAULT_RULES`].
    SwapAllKv(Vec<KvSwap>),
    /// Shard: changes the views that a window covers. Requires [`model::machine::MACHINE_RULES`].
    CoverViews(Box<ViewChange>),
    /// `meta`: changes a window on behalf of the configuration. Requires [`model::machine::MACHINE_RULES`].
    DeclareMaintenance(Box<WindowDeclaration>),
    /// Shard: sets and deletes adjustments.
    Adjust(Box<AdjustmentChange>),
    /// Shard: `ReportChange` with its message. Requires [`model::lifecycle::LIFECYCLE_RULES`].
    ReportMessage(ResourceId, Box<ResourceChange>, Box<ReceivedMessage>),
}

/// The parameters with which a group is bootstrapped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapParams {
    /// The cluster that the group belongs to.
    pub cluster: ClusterIdentity,
    /// The number of shards. It never changes.
    pub shards: u32,
}

/// A request to create or replace a resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Registration {
    /// The resource as declared.
    pub spec: ResourceSpec,
    /// The owner.
    pub owner: Owner,
    /// The expected current state.
    pub precondition: Precondition,
}

/// The precondition of a write (SEMANTICS 14).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Precondition {
    /// Unconditional.
    #[default]
    None,
    /// The resource must not exist: `If-None-Match: *`.
    Absent,
    /// The resource must exist: `If-Match: *`.
    Exists,
    /// The resource must have this generation: `If-Match: "g<generation>…"`.
    Generation(u64),
    /// The nodes' files must own the resource, which then changes its owner. Needs rules version 9.
    OwnedByFiles,
}

/// A request to remove a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// The resource.
    pub id: ResourceId,
    /// The owner on whose behalf it is removed.
    pub owner: Owner,
    /// The expected current state.
    pub precondition: Precondition,
}

/// The outcome of one or more slots of a resource (SEMANTICS 6).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// The resource.
    pub resource: ResourceId,
    /// The incarnation that was probed.
    pub incarnation: Incarnation,
    /// The generation that was probed.
    pub generation: u64,
    /// The term whose leader scheduled the probe: the fencing token.
    pub term: u64,
    /// The schedule epoch of the slot.
    pub epoch: u32,
    /// The slot.
    pub slot: u64,
    /// The outcome.
    pub body: ReportBody,
}

/// The outcome of a slot.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ReportBody {
    /// The target was probed.
    Result {
        /// The result of the check.
        outcome: Outcome,
        /// The measured values.
        metrics: Metrics,
        /// The time of the probe, by the prober's wall clock.
        observed_at: WallTime,
    },
    /// The slot has no result because of a problem in the monitor itself.
    Missed {
        /// The reason.
        reason: Miss,
    },
    /// All open slots before this one were missed. This one has yet to run.
    CaughtUp {
        /// The reason.
        reason: Miss,
    },
    /// The monitor has stopped probing the resource. Its slots are missed from here on.
    Parked {
        /// The explanation for users.
        detail: String,
    },
    /// The resource cannot be checked as declared, or has not been checked for a long time. Its health shows this.
    Unchecked {
        /// The reason recorded for the slot.
        reason: Miss,
        /// The explanation for users.
        detail: String,
    },
    /// A result with a diagnosis. Requires [`model::diagnosis::DIAGNOSIS_RULES`].
    Diagnosed {
        /// The result of the check.
        outcome: Outcome,
        /// The measured values.
        metrics: Metrics,
        /// The time of the probe, by the prober's wall clock.
        observed_at: WallTime,
        /// The findings that the next check continues from.
        diagnosis: Arc<Diagnosis>,
    },
}

impl ReportBody {
    /// Returns the outcome, if the target was probed.
    #[must_use]
    pub fn outcome(&self) -> Option<&Outcome> {
        match self {
            Self::Result { outcome, .. } | Self::Diagnosed { outcome, .. } => Some(outcome),
            Self::Missed { .. }
            | Self::CaughtUp { .. }
            | Self::Parked { .. }
            | Self::Unchecked { .. } => None,
        }
    }
}

/// A client's report for a resource with a push check.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Push {
    /// The resource.
    pub resource: ResourceId,
    /// The reported result.
    pub outcome: Outcome,
    /// The reported metrics.
    pub metrics: Metrics,
    /// The time of the observation. It must increase with each report (SEMANTICS 20).
    pub observed_at: WallTime,
}

/// A change of a sink's cursor (SEMANTICS 9, decision "A publisher never reconnects").
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SinkChange {
    /// The sink's name.
    pub sink: String,
    /// The initial cursor of a new sink: events up to this offset are skipped.
    pub from: Offset,
    /// The change.
    pub change: delivery::Change<String>,
}

/// A sink's acknowledged position; see [`Command::SinkCursor`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SinkAdvance {
    /// The sink's name.
    pub sink: String,
    /// The sink's epoch. An older epoch is ignored.
    pub epoch: u64,
    /// Everything up to this offset is acknowledged.
    pub offset: u64,
    /// The sink's own identifier of that position.
    pub position: String,
}

/// The status of a parent of resources in this shard. The parent may be in another shard (SEMANTICS 5).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParentStatus {
    /// The parent.
    pub parent: ResourceId,
    /// Its revision when it was observed to be down, or `None` once it has recovered.
    pub down: Option<Revision>,
}

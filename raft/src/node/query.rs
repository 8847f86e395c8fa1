//! Questions about the replicated state, and what their answers look like.

mod audit;
mod backup;
mod changes;
mod configuration;
mod coverage;
mod events;
mod list;
mod status;
mod uptime;

use std::sync::Arc;

use model::{
    HealthStatus, Millis, Offset, Resource, ResourceId, Revision, ShardId, Term, WallTime,
    coverage::Coverage,
    cursor::{Cursor, Position},
    event::Event,
};

use crate::state::{ChangeKind, Filter, FilterFields, State};

pub use audit::AuditPage;
pub use backup::{Contents, Packed};
pub use configuration::ConfigVersion;
pub use status::{ConfigStatus, MaintenanceView, ShardStatus};

#[cfg(test)]
pub(crate) use changes::page;

/// How fresh an answer must be.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Consistency {
    /// Sees every write that was acknowledged before the question.
    #[default]
    Linearizable,
    /// What this node has, with its age.
    Stale,
}

/// How fresh an answer is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Served {
    /// What was asked and kept.
    pub consistency: Consistency,
    /// How long ago this node last heard from a quorum; zero for linearizable answers.
    pub age: Millis,
    /// When a shard decided last that was asked and decides nothing any more.
    pub stale_since: Option<WallTime>,
}

/// An answer and how it came about.
#[derive(Debug, Clone, PartialEq)]
pub struct Read<T> {
    /// The answer.
    pub value: T,
    /// The highest revision of the shards that were read.
    pub revision: Revision,
    /// How fresh it is.
    pub served: Served,
    /// Shards that did not answer; empty unless the question allowed it.
    pub missing: Vec<ShardId>,
}

/// A resource and the shard that holds it.
#[derive(Debug, Clone, PartialEq)]
pub struct Row {
    /// The resource.
    pub resource: Arc<Resource>,
    /// Its shard.
    pub shard: ShardId,
    /// The term in which it last changed.
    pub term: Term,
    /// When its shard decided last, where it decides nothing any more.
    pub stale_since: Option<WallTime>,
}

impl Row {
    /// A row as it is now. One of a former version does not say when it changed.
    pub(crate) fn of(resource: Arc<Resource>, shard: ShardId, state: &State) -> Self {
        let changed = Some(resource.state.term).filter(|term| term.0 > 0);
        Self { term: changed.unwrap_or(state.head.term), resource, shard, stale_since: None }
    }
}

/// Which resources to list.
#[derive(Debug, Clone, Default)]
pub struct ListQuery {
    /// Which ones.
    pub filter: Filter,
    /// Only those with a greater id: the next page.
    pub after: Option<ResourceId>,
    /// At most so many.
    pub limit: usize,
    /// How fresh.
    pub consistency: Consistency,
    /// Whether shards may be missing.
    pub partial: bool,
}

/// A page of a list, ordered by id.
#[derive(Debug, Clone, PartialEq)]
pub struct Page {
    /// The rows; fewer than the limit does not mean the end (SEMANTICS 15).
    pub rows: Vec<Row>,
    /// Where the next page begins; absent at the end.
    pub next: Option<ResourceId>,
    /// Where a watch that completes this list begins.
    pub cursor: Cursor,
}

/// One change.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    /// Where it is among the shard's changes.
    pub position: Position,
    /// What kind.
    pub kind: ChangeKind,
    /// The row: as it was then, or for [`ChangeKind::Updated`] as it is now.
    pub row: Row,
    /// What the filters saw before, where that differs.
    pub former: Option<FilterFields>,
    /// The health before, for transitions.
    pub previous: Option<HealthStatus>,
}

/// Some of a shard's changes, in order.
#[derive(Debug, Clone, PartialEq)]
pub struct ChangePage {
    /// The changes.
    pub changes: Vec<Change>,
    /// Everything up to here is in this page or before it.
    pub upto: Position,
    /// Whether there are more.
    pub more: bool,
}

/// Some of a shard's outbox, in order.
#[derive(Debug, Clone, PartialEq)]
pub struct OutboxPage {
    /// The events after the offset that was asked for.
    pub events: Vec<Event>,
    /// The first offset that is still kept.
    pub floor: Offset,
    /// The last offset that was written.
    pub head: Offset,
}

/// How much of the schedule was kept.
#[derive(Debug, Clone, PartialEq)]
pub struct CoverageReport {
    /// From when, by the shards' display clocks.
    pub from: WallTime,
    /// Until when: all slots before have ended.
    pub to: WallTime,
    /// The sums.
    pub coverage: Coverage,
}

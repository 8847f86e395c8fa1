//! Sharded replicated state, with openraft for consensus and RocksDB for storage.
//!
//! Group 0, `meta`, holds cluster-wide data; groups 1..=N hold the shards of the resources. A proposal becomes a log
//! entry, one fsync shared by all groups makes it durable, and [`apply`](mod@crate) turns it into rows, events and
//! index entries in one atomic batch.
//!
//! Each directory is a layer and uses only the layers before it: base, command, store, state, apply, group, groups,
//! cluster, shards. The crate `tests/imports` enforces this.
//!
//! Invariants:
//! - nothing is acknowledged before it is durable on a majority;
//! - apply has no clock, no randomness, no I/O of its own and no hash order;
//! - a stored record whose checksum fails is reported with its key and never served;
//! - openraft's and RocksDB's types do not leave this crate.

mod apply;
mod base;
mod command;
#[cfg(test)]
mod fixture;
mod fleet;
#[doc(hidden)]
pub mod fuzzing;
mod group;
mod node;
mod shards;
#[cfg(test)]
mod simulation;
mod state;
mod store;

#[cfg(feature = "chaos")]
pub use base::chaos;
pub use base::{
    clock::{Clock, SystemClock},
    error::{OpenError, ProposeError, ReadError},
    name::GroupName,
    stalls::Stalls,
};
pub use command::{
    Applied, Asked, Audited, BookChange, Command, DeclareOutcome, Deed, Envelope, FeedSight,
    Feeding, Finding, KeyDigest, NodeFacts, NodeRun, NodeStanding, ParentSight, Precondition, Push,
    Refusal, Registration, Removal, Reply, Report, ReportBody, ReportReply, Shown, SinkChange,
    Token, TurnChange,
};
pub use fleet::{
    calls::legacy as legacy_calls,
    placement,
    survey::{
        DiskReport, NodeReport, SinkHealth, SinkSource, SinkState, SinkStatus, SinkSurvey, Survey,
    },
    turns::TurnAnswer,
};
pub use group::{
    Leadership, Role,
    batcher::Answer,
    handover::Hold,
    members::MembersError,
    peer::{Alone, Call, Haste, LONGEST_CALL, MOST_BYTES, PeerError, PeerTransport},
    report::GroupReport,
};
pub use node::{
    Joins, Options,
    config::{Application, ConfigOutcome, NewConfig},
    journal::JournalPage,
    maintain::MaintenanceOutcome,
    query::{
        AuditPage, Change, ChangePage, ConfigStatus, ConfigVersion, Consistency, Contents,
        CoverageReport, ListQuery, MaintenanceView, OutboxPage, Packed, Page, Read, Row, Served,
        ShardStatus,
    },
    restore::{RestoreError, Restoring},
};
pub use shards::{Author, Shards};
pub use state::{
    AuditLine, ChangeKind, Filter, FilterFields, Gap, JournalEntry, NodeRecord, OutboxRecord,
    Reading, Shot, SinkCursor, Turn, Turns,
    acquaintance::{Acquaintance, Stranger},
};
pub use store::{
    disk::{Batch, Disk, Fatal, MemoryDisk, RocksDisk, Space, View, Visit, Write},
    identity::is_fresh,
    privacy::{HISTORY, make_private, replace},
    room::{DiskRoom, Extent, Gauge},
};

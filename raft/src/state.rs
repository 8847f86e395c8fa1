//! A group's replicated state, held in memory.
//!
//! Invariant: memory and store agree after every write-back. Indexes and timers are derived from the rows and rebuilt
//! on load.

mod audit;
mod change;
mod clock;
mod dirty;
mod filter;
mod index;
mod journal;
mod kv;
mod latest;
mod ledgers;
mod load;
mod nodes;
mod parents;
pub(crate) mod peer_identity;
mod removed;
mod requests;
mod restart_lock;
mod sources;
mod timeline;
mod timers;
mod undo;
mod versions;

use std::{collections::BTreeMap, sync::Arc};

use model::{
    HealthStatus, Millis, Miss, NodeId, Offset, Resource, ResourceId, ResourceSpec, Revision,
    ShardTime, Term, WallTime,
    adjustment::{Adjustment, Catalog},
    cursor::Position,
    event::{ClusterIdentity, Event},
    maintenance::{Definition, Maintenance, ShardMaintenance},
    pause,
    selector::Selector,
};
use serde::{Deserialize, Serialize};

use crate::{
    command::{ConfigDocument, Stamp, Token},
    store::record::Record,
};
pub use audit::AuditLine;
pub(crate) use audit::{AuditHead, EXPIRE_AUDIT_CALL};
pub use change::ChangeKind;
pub(crate) use change::ChangeRecord;
pub(crate) use clock::{CLOCK_RULES, CLOCK_TOLERANCE, ConfirmedClock};
pub use filter::{Filter, FilterFields};
pub(crate) use index::Index;
pub(crate) use journal::{DELETION_PREFIX, Forwarded, Keyframe};
pub use journal::{Gap, JournalEntry, ResourceOwner, ResourceSample, ResourceUpdate};
pub(crate) use kv::{
    ALERTING_RULES, KvStore, KvValue, LeaderlessPeriod, REMOVED_KINDS, YEARLY_UPTIME_RULES,
};
pub(crate) use latest::{LatestChanges, last_change_position};
pub(crate) use ledgers::ledgers;
pub(crate) use load::{StoredSpec, check, load, verify};
pub use nodes::NodeRecord;
pub(crate) use nodes::count_removed;
pub use parents::{ParentTracker, cuts_off_dependents};
pub(crate) use requests::{Requests, StoredRequest};
pub use restart_lock::{RestartClaim, RestartLock};
pub(crate) use sources::{FeedRecord, SourceRecord, is_fed_by};
pub(crate) use timeline::{TimelineReader, between};
pub(crate) use timers::{TimerKey, Timers};
pub(crate) use undo::{Adoption, Departure, UndoRecord, read_undo_records};
pub use undo::{Pause, RETAINED_VERSIONS};
pub(crate) use versions::IMPOSSIBLE_VERSION;

/// A group's time, term, counters and retention floors: one small record that every entry changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    /// The cluster, or `None` until the group is bootstrapped.
    pub(crate) cluster: Option<ClusterIdentity>,
    /// The number of shards.
    pub(crate) shards: u32,
    /// The group's own time.
    pub(crate) time: ShardTime,
    /// The wall clock of the last entry, which runs backwards only when a wrong clock is corrected.
    pub(crate) wall: WallTime,
    /// The current term and its start.
    pub(crate) term: Term,
    pub(crate) term_began: ShardTime,
    /// The leader's clocks at the last entry.
    pub(crate) stamp: Option<Stamp>,
    /// The reason recorded for slots missed in the last leaderless gap.
    pub(crate) gap: Miss,
    /// The last offset of the outbox, and the oldest retained one.
    pub(crate) outbox_head: Offset,
    pub(crate) outbox_floor: Offset,
    /// Changes at or before this position have expired.
    pub(crate) change_floor: Position,
    /// The approximate size of the retained changes, in bytes.
    pub(crate) change_bytes: u64,
    /// The time of the last retention pass.
    pub(crate) trimmed_at: ShardTime,
    /// The current configuration version.
    pub(crate) config_version: u64,
    /// The version of the rules for health evaluation. It also gates new commands (SEMANTICS 3).
    pub(crate) rules_version: u32,
    /// End of the grace period for push reports that could not be delivered while the shard had no leader.
    pub(crate) push_grace_until: ShardTime,
    /// The time by which data expires.
    pub(crate) clock: ConfirmedClock,
    /// The start and end of the last period with a full disk, or without a leader for longer than a job retries.
    pub(crate) last_outage: Option<(ShardTime, ShardTime)>,
    /// The size of the records of each of the [`REMOVED_KINDS`], in bytes.
    pub(crate) removed_bytes: [u64; 2],
    /// The start of the push grace period, which short failovers may have renewed since.
    pub(crate) push_grace_began: ShardTime,
    /// The event of the last rollout or failover, or 0.
    pub(crate) last_detected_change: Offset,
    /// The entry of `meta` as of which the shard has its adjustments.
    pub(crate) adjusted_as_of: Revision,
}

impl Head {
    /// Returns the time since which the group has accepted writes: the start of the term, or the end of a full disk.
    pub(crate) fn writable_since(&self) -> ShardTime {
        self.last_outage.map_or(self.term_began, |(_, end)| end.max(self.term_began))
    }
}

impl Record for Head {
    const VERSION: u8 = 1;
}

impl Default for Head {
    fn default() -> Self {
        Self {
            cluster: None,
            shards: 0,
            time: ShardTime(0),
            wall: WallTime(0),
            term: Term(0),
            term_began: ShardTime(0),
            stamp: None,
            gap: Miss::Restart,
            outbox_head: Offset(0),
            outbox_floor: Offset(1),
            change_floor: Position::default(),
            change_bytes: 0,
            trimmed_at: ShardTime(0),
            config_version: 0,
            rules_version: 1,
            push_grace_until: ShardTime(0),
            last_outage: None,
            clock: ConfirmedClock::default(),
            removed_bytes: [0; 2],
            push_grace_began: ShardTime(0),
            last_detected_change: Offset(0),
            adjusted_as_of: Revision(0),
        }
    }
}

/// An event and its shard time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct OutboxRecord {
    /// The shard time of the event. Retention and hold times count from it.
    pub at: ShardTime,
    /// The event.
    pub event: Event,
}

impl Record for OutboxRecord {
    const VERSION: u8 = 3;
}

/// A sink's acknowledged position in a shard's outbox (SEMANTICS 9), including the sink's own identifier of it.
pub type SinkCursor = model::delivery::SinkCursor<String>;

/// The cursor format from before sessions existed.
#[derive(Deserialize)]
struct SinkCursorV1 {
    epoch: u64,
    offset: Offset,
    position: String,
}

impl Record for SinkCursor {
    const VERSION: u8 = 2;

    fn migrate(version: u8, bytes: &[u8]) -> Option<Self> {
        let previous = (version == 1).then(|| postcard::from_bytes(bytes).ok())??;
        let SinkCursorV1 { epoch, offset, position } = previous;
        let position = Some(position).filter(|position| !position.is_empty());
        Some(Self { epoch, session: 0, offset, position })
    }
}

/// A maintenance window in `meta`. The highest version per name wins, including deletions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MetaMaintenance {
    pub(crate) version: u64,
    pub(crate) window: Option<Maintenance>,
    /// Its creator's scope.
    pub(crate) within: Selector,
    /// The rule by which it repeats. `window` is then one occurrence.
    pub(crate) recurrence: Option<model::maintenance::Recurrence>,
    /// `None` unless the configuration has made the last change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) configured: Option<Box<Configured>>,
}

/// The state of a window that the configuration declares, or has deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Configured {
    /// The version that took the window over from the API, and the window as it was then, for a rollback.
    pub(crate) adopted: Option<(u64, Definition)>,
}

impl MetaMaintenance {
    /// Creates a window of the API, or with `None` a deletion. It has no version yet.
    pub(crate) fn new(definition: Option<Definition>) -> Self {
        let (window, recurrence, within) = match definition {
            Some(Definition { window, recurrence, within }) => (Some(window), recurrence, within),
            None => (None, None, Selector::ALL),
        };
        Self { version: 0, window, within, recurrence, configured: None }
    }

    /// Returns the window, unless it is deleted.
    pub(crate) fn definition(&self) -> Option<Definition> {
        let window = self.window.clone()?;
        Some(Definition {
            window,
            recurrence: self.recurrence.clone(),
            within: self.within.clone(),
        })
    }

    /// Returns true if only the configuration may change it.
    pub(crate) fn is_declared(&self) -> bool {
        self.window.is_some() && self.configured.is_some()
    }

    /// Returns true if it is deleted, or has no occurrence left at `wall`.
    pub(crate) fn is_over(&self, wall: WallTime) -> bool {
        let rule = self.recurrence.as_ref();
        let repeats = rule.is_some_and(|rule| rule.until.is_none_or(|until| until > wall));
        self.window.as_ref().is_none_or(|window| window.ends_at <= wall) && !repeats
    }
}

/// Records that a resource's last event was suppressed by a parent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Suppression {
    /// The time at which it gets its own event unless it has recovered. `None` while it is still suppressed.
    pub(crate) due: Option<ShardTime>,
}

impl Record for Suppression {
    const VERSION: u8 = 1;
}

impl Record for MetaMaintenance {
    const VERSION: u8 = 1;
}

impl Record for ShardMaintenance {
    const VERSION: u8 = 1;
}

impl Record for Adjustment {
    const VERSION: u8 = 1;
}

impl Record for Revision {
    const VERSION: u8 = 1;
}

/// First rules version in which all nodes share one configuration, which can take resources over from the API.
pub const CONFIG_RULES: u32 = 8;

/// A configuration document and when it was adopted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredConfig {
    pub(crate) version: u64,
    pub(crate) loaded_at: WallTime,
    pub(crate) document: ConfigDocument,
    /// The caller of `config apply`, or `None` for a configuration file.
    pub(crate) applied_by: Option<String>,
}

impl Record for StoredConfig {
    const VERSION: u8 = 1;
}

/// A group's complete in-memory state.
#[derive(Debug, Clone, Default)]
pub(crate) struct State {
    /// True if this node writes a journal for its TSDB. It does not affect replicated state.
    pub(crate) journal_enabled: bool,
    pub(crate) head: Head,
    /// The last applied log index, which the in-memory state matches exactly.
    pub(crate) applied: u64,
    pub(crate) resources: BTreeMap<ResourceId, Arc<Resource>>,
    pub(crate) dirty: dirty::Dirty,
    pub(crate) index: Index,
    /// The last entry that may have changed a view of a machine, or at which the state was loaded.
    pub(crate) views_changed: Revision,
    pub(crate) latest: LatestChanges,
    /// The position of the last change record, which may have expired.
    pub(crate) last_record: Position,
    pub(crate) recent: change::RecentChanges,
    pub(crate) timers: Timers,
    pub(crate) maintenance: BTreeMap<String, ShardMaintenance>,
    pub(crate) adjustments: Arc<Catalog>,
    pub(crate) sinks: BTreeMap<String, SinkCursor>,
    pub(crate) requests: Requests,
    /// Parts of configurations that are not adopted yet, by version and part.
    pub(crate) staged: BTreeMap<(u64, u32), Vec<ResourceSpec>>,
    pub(crate) meta_maintenance: BTreeMap<String, MetaMaintenance>,
    pub(crate) config: Option<StoredConfig>,
    pub(crate) nodes: BTreeMap<NodeId, NodeRecord>,
    pub(crate) sources: BTreeMap<ResourceId, SourceRecord>,
    /// The parents of this shard's resources that are down, each with its revision at that time.
    pub(crate) parents_down: BTreeMap<ResourceId, Revision>,
    /// Resources whose paging was suppressed by a parent.
    pub(crate) suppressed: BTreeMap<ResourceId, Suppression>,
    /// The API tokens, in `meta`.
    pub(crate) tokens: BTreeMap<String, Arc<Token>>,
    pub(crate) audit: AuditHead,
    /// `meta`: the end of the audit log of sign-ins and rejected calls.
    pub(crate) attempts: AuditHead,
    /// The restart lock, in `meta`.
    pub(crate) restart_lock: RestartLock,
    pub(crate) kv: KvStore,
    pub(crate) removed: removed::RemovedIndex,
}

impl State {
    /// Returns the resources that are not HEALTHY.
    pub(crate) fn unhealthy(&self) -> Vec<Arc<Resource>> {
        let unhealthy =
            HealthStatus::ALL.into_iter().filter(|status| *status != HealthStatus::Healthy);
        let ids = unhealthy.flat_map(|status| self.index.with_status(status));
        ids.filter_map(|id| self.resources.get(id).cloned()).collect()
    }

    /// Returns the name of the active maintenance window that covers a resource; the first by name.
    pub(crate) fn window_for(&self, resource: &Resource) -> Option<&str> {
        let (now, id, labels) = (self.head.time, resource.id(), resource.spec.all_labels());
        // A pause goes first, so that another window does not start the check again.
        let pause = (self.head.rules_version >= pause::PAUSE_RULES)
            .then(|| self.maintenance.get_key_value(&pause::window_name(id)))
            .flatten();
        pause
            .into_iter()
            .chain(&self.maintenance)
            .find(|(_, window)| window.is_active_for(now, id, labels))
            .map(|(name, _)| name.as_str())
    }

    /// Returns the time at which a resource without new results becomes UNKNOWN.
    ///
    /// A new term postpones this until after the catch-up probe, so that a leaderless gap alone makes nothing UNKNOWN
    /// (SEMANTICS 2). A new schedule likewise gets time for its first check. A push check gets only the grace period: a
    /// full `ttl` per term could hide a dead monthly job forever.
    pub(crate) fn stale_at(&self, resource: &Resource) -> Option<ShardTime> {
        let (spec, health) = (&resource.spec, &resource.state.health);
        let is_push =
            spec.check.ttl().is_some() && self.head.rules_version >= model::health::PUSH_RULES;
        // A push check becomes overdue even if it is already UNKNOWN for another reason.
        let can_expire = health.can_go_stale() || is_push && !resource.is_overdue();
        // A discovered resource becomes stale when its feed times out, and the leader detects missed heartbeats.
        if !can_expire || spec.check.feed().is_some() || spec.check.heartbeat().is_some() {
            return None;
        }
        if pause::stops_check(resource, self.head.rules_version) {
            return None;
        }
        let mut by_silence = resource.state.heard.plus(spec.policy.stale_after);
        if is_push {
            // A job whose lateness is turned off has no deadline.
            resource.overdue_severity()?;
            by_silence = by_silence.plus(resource.overdue_delay());
        }
        let catch_up = Millis(spec.slot_interval().0.saturating_add(spec.timeout.0));
        let by_schedule = resource.state.ledger.epoch().start.plus(catch_up);
        let by_term = if is_push {
            self.head.writable_since().plus(catch_up).min(self.head.push_grace_until)
        } else {
            self.head.term_began.plus(catch_up)
        };
        Some(by_silence.max(by_schedule).max(by_term))
    }
}

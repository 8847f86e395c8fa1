//! Reads a group's state back from the store, verifying every record.

use std::{io, ops::ControlFlow, sync::Arc};

use model::{
    NodeId, Resource, ResourceId, ResourceSpec, Revision,
    adjustment::{Adjustment, Catalog},
    cursor::Position,
    resource::{Identity, ResourceState},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    AuditHead, AuditLine, ChangeRecord, KvValue, MetaMaintenance, NodeRecord, REMOVED_KINDS,
    SinkCursor, SourceRecord, State, StoredConfig, StoredRequest, Suppression,
    last_change_position,
};
use crate::{
    command::Token,
    store::{
        disk::{Space, View},
        keys::{Keys, Kind, position_of},
        record::{self, Damaged, Record, decode},
        snapshot::{self, SnapshotBytes},
    },
};

/// A declaration and its identity, as stored.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredSpec {
    pub(crate) spec: Arc<ResourceSpec>,
    pub(crate) identity: Identity,
}

impl Record for StoredSpec {
    const VERSION: u8 = 1;
}

impl Record for ResourceState {
    const VERSION: u8 = 3;

    fn size_hint(&self) -> usize {
        256 + self.metrics.extra.len() * 24
    }
}

impl Record for Vec<ResourceSpec> {
    const VERSION: u8 = 1;
}

/// Loads the in-memory state and rebuilds the derived indexes.
pub(crate) fn load(view: &dyn View, keys: Keys) -> io::Result<State> {
    let mut state = State::default();
    let head = keys.single(Kind::Head);
    if let Some(bytes) = view.get(Space::State, &head)? {
        state.head = decode(&head, &bytes)?;
    }
    load_resources(view, keys, &mut state)?;
    load_latest(view, keys, &mut state)?;
    each(view, keys, Kind::Maintenance, |name, bytes_key, bytes| {
        // Shards and `meta` store their windows under the same key kind.
        if keys.group() == 0 {
            let stored: MetaMaintenance = decode(bytes_key, bytes)?;
            state.meta_maintenance.insert(name, stored);
        } else {
            state.maintenance.insert(name, decode(bytes_key, bytes)?);
        }
        Ok(())
    })?;
    let mut adjustments = Vec::new();
    records(view, keys, Kind::Adjustment, |_, one: Adjustment| adjustments.push(one))?;
    state.adjustments = Arc::new(Catalog::new(adjustments));
    records(view, keys, Kind::Sink, |name, cursor: SinkCursor| {
        state.sinks.insert(name, cursor);
    })?;
    records(view, keys, Kind::Source, |id, record: SourceRecord| {
        // The key was written from a valid id.
        state.sources.extend(ResourceId::new(id).ok().map(|id| (id, record)));
    })?;
    records(view, keys, Kind::Parent, |id, down: Revision| {
        state.parents_down.extend(ResourceId::new(id).ok().map(|id| (id, down)));
    })?;
    records(view, keys, Kind::Suppression, |id, suppression: Suppression| {
        state.suppressed.extend(ResourceId::new(id).ok().map(|id| (id, suppression)));
    })?;
    records(view, keys, Kind::Token, |id, token: Token| {
        state.tokens.insert(id, Arc::new(token));
    })?;
    records(view, keys, Kind::ActiveRecord, |name, KvValue(value)| {
        state.kv.records.insert(name, value);
    })?;
    for kind in REMOVED_KINDS {
        each(view, keys, kind, |_, key, bytes| {
            state.removed.insert_stored(key, bytes);
            Ok(())
        })?;
    }
    state.audit = last_audited(view, keys, Kind::Audit)?;
    state.attempts = last_audited(view, keys, Kind::Attempt)?;
    let turns = keys.single(Kind::RestartLock);
    if let Some(bytes) = view.get(Space::State, &turns)? {
        state.restart_lock = decode(&turns, &bytes)?;
    }
    load_requests(view, keys, &mut state)?;
    load_staged(view, keys, &mut state)?;
    let (from, to) = keys.all(Kind::Config);
    if let Some((key, bytes)) = view.last(Space::State, &from, &to)? {
        state.config = Some(decode::<StoredConfig>(&key, &bytes)?);
    }
    load_nodes(view, keys, &mut state)?;
    state.rebuild_timers();
    Ok(state)
}

/// Checks that a snapshot can be loaded after installation. Undecodable records with valid checksums would prevent the
/// node from ever starting again. `max` limits the uncompressed size.
pub(crate) fn check(keys: Keys, packed: &SnapshotBytes, max: u64) -> io::Result<()> {
    load(&snapshot::to_view(keys, packed, max)?, keys).map(drop)
}

/// Verifies the checksum of every record of a group, including those that are not loaded into memory.
pub(crate) fn verify(view: &dyn View, keys: Keys) -> io::Result<()> {
    let (from, to) = keys.everything();
    let mut outcome = Ok(());
    view.scan(Space::State, &from, &to, &mut |key, bytes| {
        outcome = record::verify(key, bytes);
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(outcome?)
}

impl State {
    /// Rebuilds all timers from the rows and windows.
    pub(crate) fn rebuild_timers(&mut self) {
        self.timers = super::Timers::default();
        self.set_windows();
        self.reset_stale_timers();
        for (id, suppression) in &self.suppressed {
            self.timers.set_grace_end(id, None, suppression.due);
        }
    }

    fn set_windows(&mut self) {
        for window in
            self.maintenance.iter().filter_map(|(name, m)| Some((name, m.window.as_ref()?)))
        {
            let (name, (_, span)) = window;
            for at in [span.starts, span.ends].into_iter().filter(|at| *at > self.head.time) {
                self.timers.add_window(name, at);
            }
        }
    }

    /// Recomputes the staleness deadlines. Windows that started or ended in a leaderless gap stay due.
    pub(crate) fn reset_stale_timers(&mut self) {
        let deadlines: Vec<_> = self
            .resources
            .values()
            .map(|resource| {
                let step = resource.next_step();
                (resource.id().clone(), self.stale_at(resource), step)
            })
            .collect();
        for (id, at, step) in deadlines {
            self.timers.set_stale(&id, at);
            self.timers.set_escalation(&id, step);
        }
        self.set_feeds();
    }
}

fn last_audited(view: &dyn View, keys: Keys, kind: Kind) -> io::Result<AuditHead> {
    let (from, to) = keys.all(kind);
    let Some((key, bytes)) = view.last(Space::State, &from, &to)? else {
        return Ok(AuditHead::default());
    };
    let AuditLine { digest, .. } = decode(&key, &bytes)?;
    let number = key.last_chunk::<8>().map_or(0, |number| u64::from_be_bytes(*number));
    Ok(AuditHead { number, digest })
}

fn load_resources(view: &dyn View, keys: Keys, state: &mut State) -> io::Result<()> {
    let mut specs = Vec::new();
    records(view, keys, Kind::Spec, |_, stored: StoredSpec| specs.push(stored))?;
    // Both kinds are sorted by id, so one pass over each joins them.
    let mut specs = specs.into_iter().peekable();
    each(view, keys, Kind::State, |id, key, bytes| {
        let declared = |stored: &StoredSpec| id.strip_suffix('\0') == Some(stored.spec.id.as_str());
        if let Some(StoredSpec { spec, identity }) = specs.next_if(declared) {
            insert_resource(state, Resource { spec, identity, state: decode(key, bytes)? });
        }
        Ok(())
    })?;
    match specs.next() {
        Some(without_state) => {
            let key = keys.resource(Kind::State, &without_state.spec.id);
            Err(Damaged::Malformed { key: record::format_key(&key) }.into())
        }
        None => Ok(()),
    }
}

fn insert_resource(state: &mut State, resource: Resource) {
    #[cfg(feature = "chaos")]
    let resource = crate::base::chaos::maybe_without_pending(resource);
    state.index.insert(&resource);
    state.resources.insert(resource.id().clone(), Arc::new(resource));
}

/// Rebuilds the index of latest changes. A row is omitted if a change record immediately follows its last change.
fn load_latest(view: &dyn View, keys: Keys, state: &mut State) -> io::Result<()> {
    let floor = state.head.change_floor;
    for resource in state.resources.values() {
        let at = last_change_position(resource);
        if at > floor {
            state.latest.moved(at, at, resource.id().clone());
        }
    }
    let (from, to) = keys.all(Kind::Change);
    let last = view.last(Space::State, &from, &to)?;
    state.last_record = last.and_then(|(key, _)| position_of(&key)).unwrap_or(floor);
    let mut outcome = Ok(());
    view.scan(Space::State, &from, &to, &mut |key, bytes| {
        outcome = decode::<ChangeRecord>(key, bytes).map(|record| {
            let changed_at = last_change_position(&record.row);
            let follows = position_of(key)
                == Some(Position { place: changed_at.place.saturating_add(1), ..changed_at });
            if follows {
                state.latest.remove(changed_at);
            }
        });
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(outcome?)
}

fn load_requests(view: &dyn View, keys: Keys, state: &mut State) -> io::Result<()> {
    each(view, keys, Kind::Request, |id, key, bytes| {
        let StoredRequest { at, .. } = decode(key, bytes)?;
        state.requests.insert(&id, at, bytes.len());
        Ok(())
    })
}

fn load_nodes(view: &dyn View, keys: Keys, state: &mut State) -> io::Result<()> {
    let (from, to) = keys.all(Kind::Node);
    let mut outcome = Ok(());
    view.scan(Space::State, &from, &to, &mut |key, bytes| {
        let id = key.last_chunk::<8>().map(|id| NodeId(u64::from_be_bytes(*id)));
        outcome = decode::<NodeRecord>(key, bytes).map(|record| {
            state.nodes.extend(id.map(|id| (id, record)));
        });
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(outcome?)
}

fn load_staged(view: &dyn View, keys: Keys, state: &mut State) -> io::Result<()> {
    let (from, to) = keys.all(Kind::Staged);
    let mut outcome = Ok(());
    view.scan(Space::State, &from, &to, &mut |key, bytes| {
        let place = key.split_last_chunk::<4>().and_then(|(rest, part)| {
            Some((u64::from_be_bytes(*rest.last_chunk::<8>()?), u32::from_be_bytes(*part)))
        });
        match (place, decode::<Vec<ResourceSpec>>(key, bytes)) {
            (Some(place), Ok(specs)) => {
                state.staged.insert(place, specs);
                ControlFlow::Continue(())
            }
            (_, Err(damaged)) => {
                outcome = Err(damaged);
                ControlFlow::Break(())
            }
            (None, Ok(_)) => ControlFlow::Continue(()),
        }
    })?;
    Ok(outcome?)
}

pub(super) fn records<R: Record + DeserializeOwned>(
    view: &dyn View,
    keys: Keys,
    kind: Kind,
    mut take: impl FnMut(String, R),
) -> io::Result<()> {
    each(view, keys, kind, |name, key, bytes| {
        take(name, decode(key, bytes)?);
        Ok(())
    })
}

/// Visits all keys of a kind whose suffix is a string.
fn each(
    view: &dyn View,
    keys: Keys,
    kind: Kind,
    mut take: impl FnMut(String, &[u8], &[u8]) -> Result<(), Damaged>,
) -> io::Result<()> {
    let (from, to) = keys.all(kind);
    let mut outcome = Ok(());
    view.scan(Space::State, &from, &to, &mut |key, bytes| {
        let name = String::from_utf8_lossy(&key[from.len()..]).into_owned();
        outcome = take(name, key, bytes);
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(outcome?)
}

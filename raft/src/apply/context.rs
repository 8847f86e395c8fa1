//! The context in which one entry is applied: state, write batch and log position.

use std::{io, sync::Arc};

use model::{
    Millis, Resource, ResourceId, Revision, ShardId, ShardTime, Term, WallTime, cursor::Position,
    machine,
};

use super::journal;
use crate::{
    command::Reply,
    state::{
        CLOCK_RULES, JournalEntry, State, StoredRequest, StoredSpec, Suppression,
        last_change_position,
    },
    store::{
        disk::{Batch, Space, View, Write},
        keys::{Keys, Kind},
        record::{Record, decode, encode, format_key},
    },
};

/// Context of the entry being applied. Rows and the head change only in memory; see [`State::encode_dirty`].
pub(crate) struct Context<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) view: &'a dyn View,
    pub(crate) keys: Keys,
    batch: &'a mut Batch,
    pub(crate) term: Term,
    pub(crate) revision: Revision,
    position: u32,
    /// The journal entry that this log entry produces for the TSDB.
    pub(super) journal: JournalEntry,
    /// Measurement time of the next updated row's metrics, if they are new.
    pub(super) measured: Option<WallTime>,
    /// The resources that this entry has removed.
    pub(super) removed: Vec<Arc<Resource>>,
    /// True while a configuration adds too many resources to check them all within seconds.
    pub(super) is_bulk: bool,
}

impl<'a> Context<'a> {
    pub(super) fn new(
        state: &'a mut State,
        view: &'a dyn View,
        keys: Keys,
        batch: &'a mut Batch,
        (term, revision): (Term, Revision),
    ) -> Self {
        state.dirty.begin_entry(revision);
        Self {
            state,
            view,
            keys,
            batch,
            term,
            revision,
            position: 0,
            journal: JournalEntry::default(),
            measured: None,
            removed: Vec::new(),
            is_bulk: false,
        }
    }

    pub(crate) fn now(&self) -> ShardTime {
        self.state.head.time
    }

    /// The group's current rules version.
    pub(crate) fn rules(&self) -> u32 {
        self.state.head.rules_version
    }

    pub(crate) fn wall(&self) -> WallTime {
        self.state.head.wall
    }

    /// The leader's raw wall clock, which can move backwards. Use it for comparisons with times given by users;
    /// displayed times use the monotonic [`Context::wall`].
    pub(crate) fn leader_clock(&self) -> WallTime {
        self.state.head.stamp.map_or(self.state.head.wall, |stamp| stamp.wall)
    }

    /// The wall-clock time by which data may be deleted.
    pub(super) fn confirmed_wall(&self) -> WallTime {
        let wall = self.leader_clock();
        if self.rules() < CLOCK_RULES { wall } else { wall.min(self.state.head.clock.wall) }
    }

    /// The shard time up to which records have outlived `retention`, or `None` if the group is younger.
    pub(super) fn horizon(&self, retention: Millis) -> Option<ShardTime> {
        self.state.head.clock.horizon(self.now(), retention)
    }

    pub(crate) fn is_meta(&self) -> bool {
        self.keys.group() == 0
    }

    pub(crate) fn shard(&self) -> ShardId {
        ShardId(u32::try_from(self.keys.group().saturating_sub(1)).unwrap_or(u32::MAX))
    }

    /// Allocates the position of the next change within this entry.
    pub(crate) fn next_position(&mut self) -> Position {
        let position = Position { index: self.revision.0, place: self.position };
        self.position = self.position.saturating_add(1);
        position
    }

    pub(crate) fn resource(&self, id: &ResourceId) -> Option<&Arc<Resource>> {
        self.state.resources.get(id)
    }

    pub(crate) fn put<R: Record>(&mut self, key: Vec<u8>, record: &R) -> usize {
        let value = encode(&key, record);
        let size = key.len() + value.len();
        self.batch.put(Space::State, key, value);
        size
    }

    /// Returns the writes that `view` does not show yet.
    pub(super) fn pending_writes(&self) -> &[Write] {
        &self.batch.0
    }

    pub(crate) fn delete(&mut self, key: Vec<u8>) {
        self.batch.delete(Space::State, key);
    }

    pub(crate) fn delete_range(&mut self, from: Vec<u8>, to: Vec<u8>) {
        self.batch.delete_range(Space::State, from, to);
    }

    /// Stores a resource's spec. The caller must also update its row.
    pub(crate) fn put_spec(&mut self, resource: &Resource) {
        let key = self.keys.resource(Kind::Spec, resource.id());
        let stored =
            StoredSpec { spec: Arc::clone(&resource.spec), identity: resource.identity.clone() };
        self.put(key, &stored);
    }

    /// Replaces the row of a resource. Watchers get the latest row (SEMANTICS 13).
    pub(crate) fn update(&mut self, mut resource: Resource) -> Arc<Resource> {
        let id = resource.id().clone();
        let previous = last_change_position(&resource);
        let position = self.next_position();
        resource.state.changed = (self.revision, position.place);
        if self.rules() >= 2 {
            resource.state.term = self.term;
        }
        self.state.latest.moved(previous, position, id.clone());
        self.set_timers(&resource);
        let row = Arc::new(resource);
        let before = self.state.resources.insert(id.clone(), Arc::clone(&row));
        journal::record_change(self, before.as_deref(), Some(&row));
        self.note_regrouping(before.as_deref(), Some(&*row));
        self.state.dirty.mark(&id, before.as_deref());
        row
    }

    /// Replaces a row without notifying watchers or the journal.
    pub(super) fn rewrite(&mut self, resource: Resource) {
        let id = resource.id().clone();
        self.set_timers(&resource);
        let before = self.state.resources.insert(id.clone(), Arc::new(resource));
        self.state.dirty.mark(&id, before.as_deref());
    }

    fn note_regrouping(&mut self, before: Option<&Resource>, after: Option<&Resource>) {
        if machine::regroups(before, after) {
            self.state.views_changed = self.revision;
        }
    }

    fn set_timers(&mut self, resource: &Resource) {
        let (silence, step) = (self.state.stale_at(resource), resource.next_step());
        self.state.timers.set_stale(resource.id(), silence);
        self.state.timers.set_escalation(resource.id(), step);
    }

    /// Sets or clears the record that paging for a resource was suppressed.
    pub(super) fn set_suppression(&mut self, id: &ResourceId, suppression: Option<Suppression>) {
        let (key, due) = (
            self.keys.text(Kind::Suppression, id.as_str()),
            suppression.as_ref().and_then(|one| one.due),
        );
        let previous = match suppression {
            Some(suppression) => {
                self.put(key, &suppression);
                self.state.suppressed.insert(id.clone(), suppression)
            }
            None => self.state.suppressed.remove(id).inspect(|_| self.delete(key)),
        };
        self.state.timers.set_grace_end(id, previous.and_then(|one| one.due), due);
    }

    /// Removes a resource from the state and the store.
    pub(crate) fn drop_resource(&mut self, id: &ResourceId) -> Option<Arc<Resource>> {
        let resource = self.state.resources.remove(id)?;
        journal::record_change(self, Some(&resource), None);
        self.note_regrouping(Some(&*resource), None);
        self.state.index.remove(&resource);
        self.state.timers.set_stale(id, None);
        self.state.timers.set_escalation(id, None);
        self.set_suppression(id, None);
        self.state.latest.remove(last_change_position(&resource));
        self.delete(self.keys.resource(Kind::Spec, id));
        self.delete(self.keys.resource(Kind::State, id));
        self.delete(self.keys.resource(Kind::Backfill, id));
        for kind in [Kind::Run, Kind::Epoch] {
            let from = self.keys.resource(kind, id);
            let to = crate::store::keys::after(&from);
            self.delete_range(from, to);
        }
        Some(resource)
    }

    /// Returns the stored reply if this request was seen before.
    pub(crate) fn stored_reply(&self, id: &str) -> io::Result<Option<Reply>> {
        let Some(id) = self.state.requests.stored_id(id) else { return Ok(None) };
        let key = self.keys.text(Kind::Request, id);
        // The first attempt may be in this entry too.
        let pending = self.pending_writes().iter().find_map(|write| match write {
            Write::Put(Space::State, written, bytes) if *written == key => Some(bytes.clone()),
            _ => None,
        });
        let stored = if pending.is_some() { pending } else { self.view.get(Space::State, &key)? };
        let Some(bytes) = stored else {
            let detail = format!("record at key {} is missing", format_key(&key));
            return Err(io::Error::new(io::ErrorKind::InvalidData, detail));
        };
        let StoredRequest { reply, .. } = decode(&key, &bytes)?;
        Ok(Some(reply))
    }

    pub(crate) fn store_request(&mut self, id: &str, outcome: &StoredRequest) {
        let key = self.keys.text(Kind::Request, id);
        let stored = encode(&key, outcome);
        self.state.requests.insert(id, outcome.at, stored.len());
        self.batch.put(Space::State, key, stored);
    }

    /// Ends the entry, and expires stored replies.
    pub(super) fn finish(mut self) {
        while let Some(id) = self.state.requests.expire(self.state.head.time) {
            self.delete(self.keys.text(Kind::Request, &id));
        }
    }
}

impl Record for ResourceId {
    const VERSION: u8 = 1;
}

//! Cache of each shard's latest changes, shared by all watches of a node, so that a change is read and encoded only
//! once.

mod tail;

use std::{
    borrow::Cow,
    sync::{Arc, OnceLock},
};

use axum::body::Bytes;
use model::{
    Kinds, ShardId,
    cursor::{Cursor, Position},
};
use parking_lot::Mutex;
use raft::{Change, ChangePage, ReadError, Row, Shards};

use super::{frame, select::Kind, wakeups::Wakeups};
use tail::{Item, Page, Tail};

const PAGE_LEN: usize = 256;

/// The cache of recent changes.
#[derive(Debug)]
pub(crate) struct RecentChanges {
    /// Indexed by shard number.
    tails: Vec<Mutex<Tail<Arc<SharedChange>>>>,
    pub(super) wakeups: Wakeups,
}

/// A change and its cached encodings.
#[derive(Debug)]
pub(crate) struct SharedChange {
    pub(crate) change: Change,
    /// Server-sent event data for the change's own kind.
    own: OnceLock<Bytes>,
    /// Server-sent event data for a row that no longer matches the filters.
    removed: OnceLock<Bytes>,
    /// The row as a protobuf message.
    message: OnceLock<Bytes>,
    /// The cursor of the first watch that sent the change, and its text.
    cursor: OnceLock<(Cursor, String)>,
}

impl RecentChanges {
    pub(crate) fn new(shards: u32) -> Self {
        Self { tails: (0..shards).map(|_| Mutex::default()).collect(), wakeups: Wakeups::default() }
    }

    /// Returns a shard's changes after a position.
    ///
    /// # Errors
    ///
    /// Fails if the position is no longer retained or a record is corrupt.
    pub(super) fn after(
        &self,
        shards: &Shards,
        shard: ShardId,
        position: Position,
    ) -> Result<Page<Arc<SharedChange>>, ReadError> {
        let read = |after| shards.changes(shard, after, PAGE_LEN).map(page);
        let applied = Position { index: shards.applied(shard).borrow().0, place: u32::MAX };
        let tail = usize::try_from(shard.0).ok().and_then(|n| self.tails.get(n));
        let shared = tail.map(|tail| tail.lock().after(position, applied, read));
        match shared.transpose()?.flatten() {
            Some(page) => Ok(page),
            None => read(position),
        }
    }
}

impl SharedChange {
    /// Wraps a change that has not been encoded yet.
    pub(super) fn of(change: Change) -> Self {
        let (own, removed, message, cursor) = Default::default();
        Self { change, own, removed, message, cursor }
    }

    /// Returns the text of a watch's cursor after this change. Watches that keep up have the same cursor.
    pub(crate) fn cursor_text(&self, cursor: &Cursor) -> Cow<'_, str> {
        let (first, text) = self.cursor.get_or_init(|| (cursor.clone(), cursor.to_string()));
        if first == cursor { text.into() } else { cursor.to_string().into() }
    }

    /// Returns the server-sent event data for the change as `kind`.
    pub(super) fn data(&self, kind: Kind, kinds: Kinds) -> &Bytes {
        let written = if kind == Kind::of(self.change.kind) { &self.own } else { &self.removed };
        written.get_or_init(|| frame::data(kind, &self.change, kinds))
    }

    /// Returns the row as a protobuf message, encoding it with `write` on first use.
    pub(crate) fn message(&self, write: impl FnOnce(&Row) -> Bytes) -> &Bytes {
        self.message.get_or_init(|| write(&self.change.row))
    }
}

impl Item for Arc<SharedChange> {
    fn bytes(&self) -> usize {
        let cursor_bytes = |(cursor, text): &(Cursor, String)| {
            cursor.shards.len() * size_of::<(ShardId, Position)>() + text.len()
        };
        [&self.own, &self.removed, &self.message]
            .into_iter()
            .filter_map(OnceLock::get)
            .map(Bytes::len)
            .chain(self.cursor.get().map(cursor_bytes))
            .sum()
    }
}

fn page(page: ChangePage) -> Page<Arc<SharedChange>> {
    let share = |change: Change| (change.position, Arc::new(SharedChange::of(change)));
    let ChangePage { changes, upto, more } = page;
    Page { items: changes.into_iter().map(share).collect(), upto, more }
}

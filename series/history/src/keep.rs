//! Keeps the history within its memory and its disk.

use std::{
    io,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use series::{Policy, Store};
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::Shared;

const LOOK: Duration = Duration::from_secs(1);
/// After so long the head is sealed at the latest.
const SEAL: Duration = Duration::from_secs(300);
/// The same after so many bytes of the journal, which a start reads again.
const JOURNAL: u64 = 256 << 20;
/// The log of `meta` keeps between so many bytes of samples and twice as many, for a node that is away for a
/// moment. A node with little memory keeps less.
const LOG: u64 = 64 << 20;
/// Between two looks for parts to merge, and two warnings about the same.
const REST: Duration = Duration::from_secs(30);
/// How long it may take until the room is measured that a deletion has made.
const SETTLING: Duration = Duration::from_secs(10);
/// A shard whose log has not moved for so long is given an entry.
const QUIET: Duration = Duration::from_secs(45);

impl Shared {
    /// The head is sealed once it takes so much. Another fills meanwhile.
    pub(crate) fn head_bytes(&self) -> usize {
        self.memory / 16
    }

    /// What the history may yet write; negative if it is to give room back. It leaves the node five times its reserve.
    pub(crate) fn room(&self) -> i64 {
        let held = self.store().map_or(0, Store::deleted_but_open);
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        self.shards.disk_room().map_or(i64::MAX, |room| {
            signed(room.free.saturating_add(held)) - signed(room.reserve.saturating_mul(5))
        })
    }

    /// Whether giving room back has not helped.
    pub(crate) fn is_short_of_room(&self) -> bool {
        self.shards
            .disk_room()
            .is_some_and(|room| room.full || room.free < room.reserve.saturating_mul(2))
    }

    pub(crate) fn policy(&self, store: &Store) -> Policy {
        let (settings, room) = (&self.settings, self.room());
        Policy {
            retention: settings.retention.0.cast_signed(),
            disk_bytes: settings.disk.min(store.usage().disk_bytes.saturating_add_signed(room)),
            room: room.max(0).cast_unsigned(),
            late: settings.late.0.cast_signed(),
            rollups: settings.rollups.clone(),
        }
    }
}

struct Keeper {
    sealed_at: Instant,
    /// When parts were last deleted for lack of room.
    crowded_at: Option<Instant>,
    /// How far the journal of each group is deleted.
    trimmed: Vec<u64>,
    /// How many samples had found no memory at the last look.
    left_out: u64,
    warned_at: Option<Instant>,
}

/// Seals the head, and notes how much of the journal that was.
pub(crate) fn seal_now(shared: &Shared, store: &Store) -> io::Result<()> {
    // Before the head is taken, so that it has all of this.
    let fed = shared.fed.borrow().clone();
    store.seal()?;
    shared.counts.journal_bytes.store(0, Relaxed);
    shared.progress.change(|progress| progress.sealed = fed)
}

/// Seals the head, and shortens the journal and the log.
pub(crate) async fn seal(shared: Arc<Shared>) {
    let trimmed = vec![0; shared.fed.borrow().len()];
    let mut keeper = Keeper {
        sealed_at: Instant::now(),
        crowded_at: None,
        trimmed,
        left_out: 0,
        warned_at: None,
    };
    let mut shortened = 0;
    loop {
        sleep(LOOK).await;
        let look = move |shared: &Shared| {
            let sealed = keeper.seal(shared);
            if let Err(error) = sealed.and(keeper.trim(shared)) {
                keeper.warn(&format!("the history cannot be written: {error}"));
            }
            keeper
        };
        let Ok(after) = shared.blocking(look).await else { return };
        keeper = after;
        if shared.counts.log_bytes.load(Relaxed) > LOG.min(shared.head_bytes() as u64) {
            shared.counts.log_bytes.store(0, Relaxed);
            let upto = std::mem::replace(&mut shortened, shared.shards.applied_indexes()[0]);
            shared.shards.shorten_meta(upto).await;
        }
        shared.leases.expire();
    }
}

impl Keeper {
    fn warn(&mut self, text: &str) {
        if self.warned_at.is_none_or(|at| at.elapsed() > REST) {
            self.warned_at = Some(Instant::now());
            warn!("{text}");
        }
    }

    fn seal(&mut self, shared: &Shared) -> io::Result<()> {
        let store = shared.store().ok();
        if let Some(store) =
            store.filter(|_| self.crowded_at.is_none_or(|at| at.elapsed() > SETTLING))
        {
            self.expire(shared, store)?;
        }
        let left_out = shared.counts.left_out.load(Relaxed);
        if std::mem::replace(&mut self.left_out, left_out) < left_out {
            self.warn("new series are not kept: raise history.memory, or lower history.retention");
        }
        let head_bytes = store.map_or(0, |store| store.usage().head_bytes);
        let is_full = head_bytes >= shared.head_bytes()
            || shared.counts.journal_bytes.load(Relaxed) > JOURNAL;
        if !is_full && self.sealed_at.elapsed() < SEAL {
            return Ok(());
        }
        self.sealed_at = Instant::now();
        if let Some(store) = store.filter(|_| !shared.is_short_of_room()) {
            return seal_now(shared, store);
        }
        // Peers have the samples, and the journal must not fill the disk.
        let fed = shared.fed.borrow().clone();
        let given_up = store.map_or(0, Store::discard_unsealed);
        self.warn(&format!(
            "{given_up} samples are given up on this node, because they cannot be written"
        ));
        shared
            .counts
            .dropped_bytes
            .fetch_add(shared.counts.journal_bytes.swap(0, Relaxed), Relaxed);
        let oldest = store.and_then(|store| store.usage().newest).unwrap_or(0);
        let noted = shared.progress.lose(oldest.min(shared.now() - 3_600_000));
        noted.and(shared.progress.change(|progress| progress.sealed = fed))
    }

    fn expire(&mut self, shared: &Shared, store: &Store) -> io::Result<()> {
        let (parts, crowded) =
            (store.usage().parts, store.expire(shared.now(), &shared.policy(store))?);
        if crowded > 0 {
            self.crowded_at = Some(Instant::now());
            shared.counts.dropped_bytes.fetch_add(crowded, Relaxed);
            self.warn("the oldest samples are deleted before their time: raise history.disk, or free space");
        }
        shared.counts.has_expired.fetch_or(store.usage().parts < parts, Relaxed);
        Ok(())
    }

    /// Deletes what is sealed and sent on. If more waits than may, the oldest tenth goes.
    fn trim(&mut self, shared: &Shared) -> io::Result<()> {
        let sealed = shared.progress.get().sealed.clone();
        let mut upto = sealed.clone();
        for receiver in &shared.settings.remote_write {
            let sent = shared.shards.forwarded(&receiver.name)?;
            upto.iter_mut().zip(sent).for_each(|(upto, sent)| *upto = sent.min(*upto));
        }
        let firsts = upto.iter().zip(&self.trimmed).map(|(upto, trimmed)| *upto.max(trimmed));
        let waiting: Vec<_> = firsts.zip(sealed.iter().copied()).collect();
        let (queued, mut noted) = (shared.shards.journal_bytes(&waiting), Ok(()));
        shared.counts.queue_bytes.store(queued, Relaxed);
        let is_crowding =
            shared.room() < 0 && shared.store().is_ok_and(|store| store.usage().parts == 0);
        if (queued > shared.settings.queue || queued > 0 && is_crowding)
            && self.crowded_at.is_none_or(|at| at.elapsed() > SETTLING)
        {
            self.crowded_at = Some(Instant::now());
            upto = waiting
                .iter()
                .map(|(after, last)| after + last.saturating_sub(*after).div_ceil(10))
                .collect();
            noted = shared.progress.change(|progress| progress.dropped.clone_from(&upto));
            shared.counts.dropped_bytes.fetch_add(queued / 10, Relaxed);
            self.warn("samples that wait for remote write are deleted: mend the receiver, or raise history.queue");
        }
        let spans: Vec<_> = self.trimmed.iter().copied().zip(upto).collect();
        // Each deletion is a record that reads must pass over, so they are few.
        if spans.iter().zip(&sealed).all(|((_, upto), sealed)| upto >= sealed)
            || shared.shards.journal_bytes(&spans) > 1 << 20
        {
            shared.shards.trim_journal(&spans)?;
            self.trimmed = spans.into_iter().map(|(after, upto)| after.max(upto)).collect();
        }
        noted
    }
}

/// Merges parts.
pub(crate) async fn tidy(shared: Arc<Shared>) {
    loop {
        sleep(REST).await;
        let tidy = |shared: &Shared, store: &Store| {
            if shared.counts.has_expired.swap(false, Relaxed) {
                store.forget_series();
            }
            while store.tidy(shared.now(), &shared.policy(store), false)? {}
            Ok(())
        };
        if shared.store().is_ok()
            && let Err(why) = shared.with_store(tidy).await
        {
            warn!(%why, "files of the history cannot be merged; trying again");
        }
    }
}

/// Apply notes quiet resources again as time passes, which it does only with entries.
pub(crate) async fn tick(shared: Arc<Shared>) {
    loop {
        let before = shared.shards.applied_indexes();
        sleep(QUIET).await;
        let moved = before.into_iter().zip(shared.shards.applied_indexes()).skip(1);
        for (shard, _) in
            shared.shards.shard_ids().zip(moved).filter(|(_, (before, now))| before == now)
        {
            shared.shards.tick(shard).await;
        }
    }
}

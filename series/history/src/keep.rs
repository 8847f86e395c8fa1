//! Retention: keeps the history within its memory and disk limits.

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
/// Maximum time between flushes of the head.
const SEAL: Duration = Duration::from_secs(300);
/// The head is also flushed after this many journal bytes, which a restart has to replay.
const JOURNAL: u64 = 256 << 20;
/// The `meta` log retains between one and two times this many bytes of samples, for nodes that are briefly offline. A
/// node with little memory retains less.
const LOG: u64 = 64 << 20;
/// Interval between compaction passes, and between repeated warnings.
const REST: Duration = Duration::from_secs(30);
/// Time until the space freed by a deletion shows in the disk measurements.
const SETTLING: Duration = Duration::from_secs(10);
/// A shard whose log has been idle for this long gets a tick entry.
const QUIET: Duration = Duration::from_secs(45);

impl Shared {
    /// Returns the size at which the head is flushed. A new head fills up meanwhile.
    pub(crate) fn head_bytes(&self) -> usize {
        self.memory / 16
    }

    /// Returns the bytes that the history may still write, or a negative number if it must free space. Leaves five
    /// times the disk reserve free.
    pub(crate) fn room(&self) -> i64 {
        let held = self.store().map_or(0, Store::deleted_but_open);
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        self.shards.disk_room().map_or(i64::MAX, |room| {
            signed(room.free.saturating_add(held)) - signed(room.reserve.saturating_mul(5))
        })
    }

    /// True if the disk is nearly full despite deleting old data.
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
    /// Last time at which blocks were deleted to free disk space.
    crowded_at: Option<Instant>,
    /// Index up to which each group's journal has been deleted.
    trimmed: Vec<u64>,
    /// Count of samples dropped at the memory limit, as of the last pass.
    left_out: u64,
    warned_at: Option<Instant>,
}

/// Flushes the head, and records the journal position that it covered.
pub(crate) fn seal_now(shared: &Shared, store: &Store) -> io::Result<()> {
    // Read before the head is swapped out, so that the head contains everything up to this position.
    let fed = shared.fed.borrow().clone();
    store.seal()?;
    shared.counts.journal_bytes.store(0, Relaxed);
    shared.progress.change(|progress| progress.sealed = fed)
}

/// Periodically flushes the head, and purges the journal and the Raft log.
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
            self.warn("new series are being dropped: raise history.memory, or lower history.retention");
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
        // Discard the head: peers have the samples, and the journal must not fill the disk.
        let fed = shared.fed.borrow().clone();
        let given_up = store.map_or(0, Store::discard_unsealed);
        self.warn(&format!(
            "{given_up} samples were discarded on this node because they cannot be written"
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
            self.warn("the oldest samples were deleted before their retention ended: raise history.disk, or free disk space");
        }
        shared.counts.has_expired.fetch_or(store.usage().parts < parts, Relaxed);
        Ok(())
    }

    /// Deletes journal entries that are flushed and forwarded. If the queue exceeds its limit, drops the oldest tenth.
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
            self.warn("samples queued for remote write were deleted: fix the receiver, or raise history.queue");
        }
        let spans: Vec<_> = self.trimmed.iter().copied().zip(upto).collect();
        // Each deletion leaves a tombstone that reads must skip, so delete rarely.
        if spans.iter().zip(&sealed).all(|((_, upto), sealed)| upto >= sealed)
            || shared.shards.journal_bytes(&spans) > 1 << 20
        {
            shared.shards.trim_journal(&spans)?;
            self.trimmed = spans.into_iter().map(|(after, upto)| after.max(upto)).collect();
        }
        noted
    }
}

/// Periodically compacts blocks.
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
            warn!(%why, "history compaction failed; retrying");
        }
    }
}

/// Appends entries to idle shards. The state machine resamples unchanged resources as time passes, but only when it
/// applies an entry.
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

//! The exceptions to `history.late`: the samples of agents are accepted for seven days, and imported ones at any age.
//!
//! Invariant: before a sample older than `history.late` is stored, `meta` records its day, so that a node that misses
//! the sample knows how far back to copy from its peers.

use model::{Millis, WallTime};
use raft::{Backfill, JournalEntry};
use serde::{Deserialize, Serialize};
use series::{DAY, Datum, Entry, Limits, NAME};
use store::{Collection, Prefix};

use crate::{AGENT_LABEL, History, PREFIX, Settings, Shared, Unavailable, write::not_stored};

static BACKLOG_DAYS: Collection<BacklogDay> =
    Collection::postcard(Prefix::BacklogDay, store::Limits::NONE);
/// A day's record is renewed at this interval, and a sample is stored within the same time after that.
const RENEWAL_MS: i64 = 600_000;
/// An agent uploads a sample of this age from its spool, after newer ones.
const MIN_AGE_MS: i64 = 15_000;

/// A day that has received old samples.
#[derive(Serialize, Deserialize)]
struct BacklogDay {
    start: i64,
    /// The time at which such a sample was last announced.
    announced: i64,
}

pub(crate) fn limits(settings: &Settings, series_bytes: usize) -> Limits {
    let max_age = settings.late.max(Backfill::MAX_AGE).min(settings.retention).0.cast_signed();
    Limits { max_age, ..settings.limits(series_bytes) }
}

/// Returns true if a sample of a journal entry is from an agent's backlog or from an import.
pub(crate) fn contains(journaled: &JournalEntry, sample: &Entry<'_>, late: Millis) -> bool {
    if journaled.has_resources() {
        let is_late = journaled.late.iter().any(|(time, _)| time.0 == sample.time);
        return is_late && sample.labels.get(NAME).starts_with(PREFIX);
    }
    // Metadata has no time, and any other sample ages a little between its admission and the journal.
    let is_imported = !matches!(sample.datum, Datum::Metadata(_))
        && sample.time < journaled.at.0 - late.0.cast_signed() - MIN_AGE_MS;
    is_imported || is_spooled(sample, journaled.at.0)
}

/// Returns true if a labelled sample that arrived at this time is from an agent's backlog.
pub(crate) fn is_spooled(sample: &Entry<'_>, arrived: i64) -> bool {
    sample.time < arrived - MIN_AGE_MS && !sample.labels.get(AGENT_LABEL).is_empty()
}

impl History {
    /// Prepares for an import, or for an agent's results and samples, of which the oldest has this time.
    ///
    /// # Errors
    ///
    /// Fails if `meta` is unavailable.
    pub async fn announce_backlog(&self, oldest: WallTime) -> Result<(), Unavailable> {
        let shared = &self.0;
        let now = shared.now();
        let is_known = |day: &BacklogDay| day.start <= oldest.0 && now - day.announced < RENEWAL_MS;
        if now - oldest.0 <= shared.settings.late.0.cast_signed()
            || BACKLOG_DAYS.values(&shared.shards, "").iter().any(is_known)
        {
            return Ok(());
        }
        let number = oldest.0.div_euclid(DAY);
        let day = BacklogDay { start: number * DAY, announced: now };
        let expired = shared.confirmed_now() - shared.settings.retention.0.cast_signed() - DAY;
        let mut changes = Vec::new();
        for record in BACKLOG_DAYS.records(&shared.shards, "") {
            if record.decode().is_ok_and(|known| known.announced < expired) {
                changes.push(BACKLOG_DAYS.delete(record.name()));
            }
        }
        changes.push(BACKLOG_DAYS.put(&number.to_string(), &day));
        let written = store::write(&shared.shards, changes).await;
        written.map(drop).map_err(|error| not_stored(&error))
    }
}

impl Shared {
    /// Returns the time of the oldest sample that may have been stored after `since`.
    pub(crate) fn oldest_accepted_after(&self, since: i64) -> i64 {
        let days = BACKLOG_DAYS.values(&self.shards, "");
        let recent = days.iter().filter(|day| day.announced + 2 * RENEWAL_MS >= since);
        recent.map(|day| day.start).fold(since - self.settings.late.0.cast_signed(), i64::min)
    }
}

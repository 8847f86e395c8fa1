//! Queries that any node serves from its replica, and writes made on behalf of API clients.

use std::{io, ops::ControlFlow, sync::Arc, time::Duration};

use alerts::{
    Desk, Fingerprint, INCIDENTS_KEPT, Incident, MOST_ALERTS, Note, Now, Posted, Silence, pages,
};
use raft::{BookChange, ProposeError};
use tokio::time::timeout;

use crate::{Evaluations, Pager, Shared};

/// Timeout of the read barrier. Alerts must stay readable when there is no leader.
const LEADER: Duration = Duration::from_secs(1);
/// Time to wait for the leader to process a request. The request is stored either way.
const TAKEN: Duration = Duration::from_secs(2);
/// Maximum total size of the requests queued for the leader.
const NOTES: usize = 32 << 20;
/// Maximum number of stored silences.
const SILENCES: usize = 5_000;
/// Number of archived incidents read per batch.
const BLOCK: u64 = 200;

/// Error of an alerting query or write.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Trouble {
    /// Temporary failure; a retry may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// A limit has been reached.
    #[error("{0}")]
    Full(String),
}

impl From<ProposeError> for Trouble {
    fn from(why: ProposeError) -> Self {
        Self::Unavailable(match why {
            ProposeError::DiskFull { .. } | ProposeError::OlderNodes(_) => why.to_string(),
            _ => "the write was not confirmed by a quorum of nodes; try again".to_owned(),
        })
    }
}

fn page(value: &impl serde::Serialize) -> Option<Arc<[u8]>> {
    serde_json::to_vec(value).ok().map(Arc::from)
}

impl Shared {
    /// Stores a request for the leader, and returns its key.
    pub(crate) async fn leave(&self, note: &Note) -> Result<String, Trouble> {
        // Requests are processed in key order. The key uses the log position because node clocks differ.
        let _ = timeout(LEADER, self.shards.meta_barrier()).await;
        let place = self.shards.meta_applied().borrow().0;
        let key = format!("{}{place:020}-{}", pages::NOTE, uuid::Uuid::new_v4().simple());
        self.shards
            .write_book(BookChange {
                open: vec![(key.clone(), page(note))],
                ..BookChange::default()
            })
            .await?;
        Ok(key)
    }

    /// Returns the incidents that match `wanted`, newest first.
    fn incidents(
        &self,
        desk: &Desk,
        numbers: std::ops::RangeInclusive<u64>,
        most: usize,
        wanted: impl Fn(&Incident) -> bool,
    ) -> io::Result<Vec<Incident>> {
        let (mut found, mut end) = (Vec::new(), desk.last_incident().min(*numbers.end()) + 1);
        let oldest = desk.last_incident().saturating_sub(INCIDENTS_KEPT).max(*numbers.start());
        found.extend(
            desk.incidents().range(numbers).map(|(_, one)| one).filter(|one| wanted(one)).cloned(),
        );
        let open = found.len();
        while end > oldest && found.len() - open < most {
            let start = end.saturating_sub(BLOCK).max(oldest);
            self.shards.filed_pages(&pages::filed(start)..&pages::filed(end), &mut |bytes| {
                found.extend(serde_json::from_slice(bytes).ok().filter(|one: &Incident| {
                    !desk.incidents().contains_key(&one.id) && wanted(one)
                }));
                ControlFlow::Continue(())
            })?;
            end = start;
        }
        found.sort_by_key(|one| std::cmp::Reverse(one.id));
        found.truncate(most);
        Ok(found)
    }
}

impl Pager {
    /// Returns the alerting state, and true if a leader confirmed that it is up to date.
    ///
    /// # Errors
    ///
    /// Fails if the node is shutting down.
    pub async fn desk(&self) -> Result<(Arc<Desk>, bool), Trouble> {
        let is_led = matches!(timeout(LEADER, self.0.shards.meta_barrier()).await, Ok(Ok(())));
        let (least, settings) = (self.0.shards.book_version(), self.settings());
        let mut view = self.0.view.lock().await;
        if let Some((_, _, desk)) = view
            .as_ref()
            .filter(|(version, theirs, _)| *version >= least && Arc::ptr_eq(theirs, &settings))
        {
            return Ok((Arc::clone(desk), is_led));
        }
        let (shards, unstored) = (self.0.shards.clone(), self.0.unstored.lock().clone());
        let open = self.0.handle.spawn_blocking(move || {
            let (version, now) =
                (shards.book_version(), Now { wall: shards.now(), ..Now::default() });
            let pages = [shards.open_pages(""), unstored].concat();
            let desk = Desk::open(&pages, &settings.plan, now).0;
            (version, settings, Arc::new(desk))
        });
        let opened = open.await.map_err(|why| Trouble::Unavailable(why.to_string()))?;
        Ok((Arc::clone(&view.insert(opened).2), is_led))
    }

    /// Submits a request to the leader. The request is durable once this returns.
    ///
    /// # Errors
    ///
    /// Fails if the write was not confirmed or the queue is full.
    pub async fn leave(&self, note: &Note) -> Result<(), Trouble> {
        let shards = &self.0.shards;
        if matches!(note, Note::Post(_))
            && shards.open_pages(pages::NOTE).iter().map(|(_, note)| note.len()).sum::<usize>()
                > NOTES
        {
            return Err(Trouble::Full(
                "alerts are arriving faster than they can be processed; retry the request".to_owned(),
            ));
        }
        let (key, mut applied) = (self.0.leave(note).await?, shards.meta_applied());
        let taken = async {
            let _ = shards.meta_barrier().await;
            while !shards.open_pages(&key).is_empty() && applied.changed().await.is_ok() {}
        };
        let _ = timeout(TAKEN, taken).await;
        Ok(())
    }

    /// Removes the new alerts that would exceed the alert limit, and returns how many were removed.
    pub fn make_fit(&self, alerts: &mut Vec<Posted>) -> usize {
        let (shards, before) = (&self.0.shards, alerts.len());
        let mut room = MOST_ALERTS.saturating_sub(shards.open_page_count(pages::ALERT));
        let is_new = |one: &Posted| {
            one.lasts.0 > 0
                && shards.open_page_count(&format!(
                    "{}{}",
                    pages::ALERT,
                    Fingerprint::of(&one.labels)
                )) == 0
        };
        alerts.retain(|one| !is_new(one) || room.checked_sub(1).map(|left| room = left).is_some());
        before - alerts.len()
    }

    /// Runs expensive work on a blocking thread, so that it does not delay other clients.
    ///
    /// # Errors
    ///
    /// Fails if the node is shutting down.
    pub async fn aside<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Trouble> {
        self.0.reading(|_| Ok(work())).await
    }

    /// Returns all silences. They are up to date if a leader is reachable.
    pub async fn silences(&self) -> Vec<Silence> {
        let _ = timeout(LEADER, self.0.shards.meta_barrier()).await;
        self.0
            .shards
            .open_pages(pages::SILENCE)
            .iter()
            .filter_map(|(_, bytes)| serde_json::from_slice(bytes).ok())
            .collect()
    }

    /// Stores silences atomically.
    ///
    /// # Errors
    ///
    /// Fails if the write was not confirmed or there are too many silences.
    pub async fn put_silences(&self, all: &[Silence]) -> Result<(), Trouble> {
        let (shards, key) =
            (&self.0.shards, |one: &Silence| format!("{}{}", pages::SILENCE, one.id));
        if all.iter().any(|one| shards.open_page_count(&key(one)) == 0)
            && shards.open_page_count(pages::SILENCE) >= SILENCES
        {
            return Err(Trouble::Full(format!(
                "the limit of {SILENCES} silences is reached; a silence is deleted five days after it expires"
            )));
        }
        shards
            .write_book(BookChange {
                open: all.iter().map(|one| (key(one), page(one))).collect(),
                ..BookChange::default()
            })
            .await?;
        Ok(())
    }

    /// Returns up to `most` incidents that match `wanted`, newest first.
    ///
    /// # Errors
    ///
    /// Fails if a record is corrupt.
    pub async fn incidents(
        &self,
        most: usize,
        wanted: impl Fn(&Incident) -> bool + Send + 'static,
    ) -> Result<Vec<Incident>, Trouble> {
        let (desk, _) = self.desk().await?;
        self.0.reading(move |shared| shared.incidents(&desk, 0..=u64::MAX, most, wanted)).await
    }

    /// Returns an incident and the most recent earlier incidents with the same cause.
    ///
    /// # Errors
    ///
    /// Fails if a record is corrupt.
    pub async fn incident(&self, id: u64) -> Result<Option<(Incident, Vec<Incident>)>, Trouble> {
        let (desk, _) = self.desk().await?;
        let find = move |shared: &Shared| {
            let Some(found) = shared.incidents(&desk, id..=id, 1, |_| true)?.pop() else {
                return Ok(None);
            };
            let similar = shared.incidents(&desk, 0..=id.saturating_sub(1), 5, |other| {
                other.cause == found.cause
            })?;
            Ok(Some((found, similar)))
        };
        self.0.reading(find).await
    }

    /// Returns the status of rule evaluation. On a follower it is some seconds old.
    #[must_use]
    pub fn evaluations(&self) -> Evaluations {
        let own = self.0.evaluations.lock().clone();
        own.unwrap_or_else(|| Evaluations::stored(&self.0))
    }
}

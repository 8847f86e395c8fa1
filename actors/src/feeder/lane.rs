//! Sends a source's updates to one shard: one batch at a time, retried until the shard responds.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kit::source::{Feed, Found, Look, PROVIDER_ID, Sight, Source};
use model::{
    Backoff, Owner, Resource, ResourceId, ResourceType, ShardId,
    sighting::Sighting,
    spec::{FEED_INTERVAL, MAX_PARENTS},
};
use raft::{FeedSight, Feeding, Finding, Shards};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{debug, warn};

use super::{again::Again, pending::Pending};

/// Size limit of a batch in bytes; the last update may exceed it.
const MOST_BYTES: usize = 128 * 1024;
/// Number of resources evaluated before yielding to other tasks.
const TURN: usize = 256;
/// Interval between lookups of the cloud instance that a resource runs on.
const MACHINES: Duration = Duration::from_secs(10);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(5));

/// The feed from one source to one shard.
pub(super) struct Lane {
    shards: Shards,
    id: ResourceId,
    epoch: u64,
    number: u64,
    shard: ShardId,
    source: Arc<dyn Source>,
    /// Synced feeds, each with its resources that have not been evaluated since it synced.
    seeing: BTreeMap<String, BTreeSet<ResourceId>>,
    /// Resources that may have changed while their feed was not synced.
    held: BTreeSet<ResourceId>,
    again: Again,
    told: Vec<FeedSight>,
    next_beat: Instant,
}

impl Lane {
    pub(super) fn new(
        shards: Shards,
        (id, epoch): (ResourceId, u64),
        shard: ShardId,
        source: Arc<dyn Source>,
    ) -> Self {
        Self {
            shards,
            id,
            epoch,
            number: 0,
            shard,
            source,
            seeing: BTreeMap::new(),
            held: BTreeSet::new(),
            again: Again::default(),
            told: Vec::new(),
            next_beat: Instant::now(),
        }
    }

    /// Runs until a later run of the source has started on this shard.
    pub(super) async fn run(mut self, pending: &Pending) {
        // Once this empty batch is acknowledged, the local replica has everything that earlier runs wrote.
        let mut goes_on = self.send(Vec::new(), Vec::new()).await;
        let left = self.shards.fed_here(self.shard, &self.id);
        self.source.inherit(&left.iter().filter_map(|id| self.shards.here(id)).collect::<Vec<_>>());
        while goes_on {
            self.look_at_feeds();
            let findings = self.gather(pending).await;
            let sights = self.sights();
            if !findings.is_empty() || sights != self.told || Instant::now() >= self.next_beat {
                goes_on = self.send(findings, sights).await;
                continue;
            }
            let again = self.again.next().unwrap_or(self.next_beat);
            tokio::select! {
                () = pending.news(self.shard) => {}
                () = sleep_until(again.min(self.next_beat)) => {}
            }
        }
    }

    /// When a feed syncs again, all its resources are evaluated before it is reported as synced, so removals and
    /// changes arrive first.
    fn look_at_feeds(&mut self) {
        let feeds = self.source.feeds();
        let sees: BTreeSet<&str> =
            feeds.iter().filter(sees).map(|feed| feed.name.as_str()).collect();
        // The queued resources may belong to other feeds.
        for (_, unseen) in self.seeing.extract_if(.., |name, _| !sees.contains(name.as_str())) {
            self.held.extend(unseen);
        }
        let new: BTreeSet<&str> =
            sees.into_iter().filter(|name| !self.seeing.contains_key(*name)).collect();
        if new.is_empty() {
            return;
        }
        for name in &new {
            self.seeing.insert((*name).to_owned(), std::mem::take(&mut self.held));
        }
        for id in self.shards.fed_here(self.shard, &self.id) {
            let row = self.shards.here(&id);
            let feed = row.as_ref().and_then(|row| row.spec.check.feed());
            // A resource with its own check may have come from any feed.
            let feed = feed.or_else(|| new.first().copied());
            if let Some(name) = feed.filter(|name| new.contains(name))
                && let Some(unseen) = self.seeing.get_mut(name)
            {
                unseen.insert(id);
            }
        }
    }

    /// Evaluates the resources that may have changed, up to a full batch.
    async fn gather(&mut self, pending: &Pending) -> Vec<Finding> {
        let (mut findings, mut bytes, mut looked) = (Vec::new(), 0, 0_usize);
        while bytes < MOST_BYTES {
            let Some(id) = self.next(pending) else { break };
            if let Some(finding) = self.finding(id) {
                bytes += finding.size();
                findings.push(finding);
            }
            looked += 1;
            if looked.is_multiple_of(TURN) {
                tokio::task::yield_now().await;
            }
        }
        findings
    }

    fn next(&mut self, pending: &Pending) -> Option<ResourceId> {
        if let Some(id) = pending.next(self.shard) {
            return Some(id);
        }
        if let Some(id) = self.again.due(Instant::now()) {
            return Some(id);
        }
        self.seeing.values_mut().find_map(BTreeSet::pop_first)
    }

    /// Returns the update to send to the shard for a resource, if any.
    fn finding(&mut self, id: ResourceId) -> Option<Finding> {
        let row = self.shards.here(&id);
        if row.as_ref().is_some_and(|row| !self.feeds(row)) {
            debug!(source = %self.id, resource = %id, "the resource has another owner; leaving it unchanged");
            return None;
        }
        let look = self.source.look(&id);
        let feed = match &look {
            Look::There(found) => found.spec.check.feed(),
            Look::Checked(spec) => {
                let is_news = row.is_none_or(|row| *row.spec != **spec);
                return is_news.then(|| Finding::Checked(spec.clone()));
            }
            Look::Gone => match row.as_ref()?.spec.check.feed() {
                None => return Some(Finding::Gone(id)),
                feed => feed,
            },
            Look::Unsure => return None,
        };
        // The cache of a feed that is not synced is stale.
        if feed.is_none_or(|feed| !self.seeing.contains_key(feed)) {
            self.held.insert(id);
            return None;
        }
        let Look::There(mut found) = look else { return Some(Finding::Gone(id)) };
        self.put_on_machine(&mut found);
        let early = found.early.filter(|_| row.is_none());
        let again = early.or(found.again);
        self.again.set(&id, again.map(|after| Instant::now() + after));
        if early.is_some() {
            return None;
        }
        let sighting = self.with_revisions(found.sighting.sanitized());
        match row {
            Some(row) if *row.spec == found.spec => {
                let is_known = row.is_known(&sighting, self.shards.now());
                (!is_known).then_some(Finding::Seen(id, sighting))
            }
            _ => Some(Finding::Declared(Box::new(found.spec), sighting)),
        }
    }

    /// Makes the resource depend on its cloud instance. The lane is not notified when another source discovers or loses
    /// the instance, so it polls.
    fn put_on_machine(&self, found: &mut Found) {
        let Some(machine) = &found.machine else { return };
        found.again = Some(found.again.map_or(MACHINES, |again| again.min(MACHINES)));
        // Only discovered instances count: a user who can merely create resources must not be able to suppress the
        // alerts of others.
        let is_found = |row: &Arc<Resource>| {
            row.spec.resource_type == ResourceType::CloudInstance
                && matches!(row.identity.owner, Owner::Source(_))
        };
        if let Some(row) =
            self.shards.labelled_here(PROVIDER_ID, machine).into_iter().find(is_found)
        {
            let parents = &mut found.spec.depends_on;
            parents.retain(|parent| parent != row.id());
            parents.insert(0, row.id().clone());
            parents.truncate(MAX_PARENTS);
        }
    }

    fn feeds(&self, row: &Resource) -> bool {
        matches!(&row.identity.owner, Owner::Source(owner) if owner == self.id.as_str())
    }

    /// Fills in the locally known revision of each fault's cause.
    fn with_revisions(&self, mut sighting: Sighting) -> Sighting {
        for cause in sighting.faults.iter_mut().filter_map(|fault| fault.because.as_mut()) {
            if let Some(row) = self.shards.here(&cause.resource) {
                cause.revision = row.revision();
            }
        }
        sighting
    }

    /// Returns the feed statuses, omitting feeds that are still starting or not fully evaluated.
    fn sights(&self) -> Vec<FeedSight> {
        let sight = |feed: Feed| match feed.sight {
            Sight::Opening => None,
            Sight::Blind(reason) => Some(FeedSight { feed: feed.name, blind: Some(reason) }),
            Sight::Sees => {
                let is_level = self.seeing.get(&feed.name).is_some_and(BTreeSet::is_empty);
                is_level.then_some(FeedSight { feed: feed.name, blind: None })
            }
        };
        self.source.feeds().into_iter().filter_map(sight).collect()
    }

    /// Sends a batch, retrying until the shard responds. Returns false if this run of the source has been superseded.
    async fn send(&mut self, findings: Vec<Finding>, feeds: Vec<FeedSight>) -> bool {
        let (source, epoch, number) = (self.id.clone(), self.epoch, self.number);
        let batch = Feeding { source, epoch, number, findings, feeds: feeds.clone() };
        let mut backoff = BACKOFF;
        loop {
            match self.shards.feed(self.shard, batch.clone()).await {
                Ok(Ok(_skipped)) => break,
                Ok(Err(refusal)) => {
                    debug!(source = %self.id, shard = %self.shard, %refusal, "the shard rejected this run of the source; stopping");
                    return false;
                }
                // The outcome is unknown, so only the same batch may be sent next.
                Err(why) => {
                    if backoff.is_at_max() {
                        warn!(source = %self.id, shard = %self.shard, %why, "cannot write discovered resources to the shard; retrying");
                    }
                    sleep(backoff.next_delay()).await;
                }
            }
        }
        self.number += 1;
        self.told = feeds;
        self.next_beat = Instant::now() + FEED_INTERVAL.as_duration();
        true
    }
}

fn sees(feed: &&Feed) -> bool {
    feed.sight == Sight::Sees
}

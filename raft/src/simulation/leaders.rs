//! Simulates the leaders' work: each probes a resource per slot, with a delay, and reports under the term in which the
//! probe started. An observer records invariant violations.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use model::{Incarnation, Metrics, NodeId, Outcome, Resource, ResourceId, ShardId, Term};
use parking_lot::Mutex;
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use super::{links::Net, random_in};
use crate::{
    command::{Command, Reply, Report, ReportBody, ReportReply},
    group::{Leadership, Role},
    groups::query::Consistency,
    shards::Shards,
};

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Number of polls between checks for a due slot.
const POLLS_PER_PROBE: u64 = 10;
/// Maximum probe duration in milliseconds, long enough to outlast a leadership.
const MAX_PROBE_MILLIS: u64 = 1_500;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The observations of clients and leaders so far. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Seen(Arc<Mutex<Observations>>);

#[derive(Default)]
struct Observations {
    acknowledged: Vec<ResourceId>,
    /// Resource, incarnation, epoch and number of each slot that accepted a result.
    taken: BTreeSet<(ResourceId, Incarnation, u32, u64)>,
    violations: Vec<String>,
}

impl Seen {
    pub(super) fn acknowledge(&self, id: &ResourceId) {
        self.0.lock().acknowledged.push(id.clone());
    }

    pub(super) fn violations(&self) -> Vec<String> {
        self.0.lock().violations.clone()
    }

    fn note(&self, invalid: String) {
        self.0.lock().violations.push(invalid);
    }

    fn acknowledged(&self) -> Vec<ResourceId> {
        self.0.lock().acknowledged.clone()
    }
}

/// Polls all leaders until it is dropped.
pub(super) struct Leaders(JoinHandle<()>);

impl Drop for Leaders {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Leaders {
    pub(super) fn watch(net: &Arc<Net>, seen: &Seen) -> Self {
        let mut watch = Watch {
            net: Arc::clone(net),
            seen: seen.clone(),
            led: BTreeMap::new(),
            probed: BTreeMap::new(),
        };
        Self(tokio::spawn(async move {
            for look in 1.. {
                // Any leader elected from here on must have all of these.
                let before = watch.seen.acknowledged();
                sleep(POLL_INTERVAL).await;
                watch.poll(&before, look % POLLS_PER_PROBE == 0).await;
            }
        }))
    }
}

struct Watch {
    net: Arc<Net>,
    seen: Seen,
    /// Each node's last leadership of each shard: the node's start count and the term.
    led: BTreeMap<(NodeId, ShardId), (u64, Term)>,
    probed: BTreeMap<(ShardId, Term), u64>,
}

impl Watch {
    async fn poll(&mut self, before: &[ResourceId], probes: bool) {
        for (node, shards) in self.net.running() {
            for shard in shards.shard_ids() {
                let role = *shards.role(shard).borrow();
                if let Role::Leader(leadership) = role {
                    self.lead((node, shard), &shards, leadership.term, before).await;
                    if probes {
                        self.probe(&shards, shard, leadership).await;
                    }
                }
            }
        }
    }

    /// Checks that a restarted leader was elected in a new term (SEMANTICS 25), and that a new leader has all
    /// acknowledged writes (SEMANTICS 1).
    async fn lead(
        &mut self,
        place: (NodeId, ShardId),
        shards: &Shards,
        term: Term,
        before: &[ResourceId],
    ) {
        let life = self.net.start_count(place.0);
        let previous = self.led.insert(place, (life, term));
        if previous == Some((life, term)) {
            return;
        }
        let (node, shard) = place;
        if previous.is_some_and(|(_, led)| led >= term) {
            self.seen.note(format!(
                "node {node} was restarted and leads shard {shard} in its old term {term}"
            ));
        }
        for id in before.iter().filter(|id| shards.shard_of(id) == shard) {
            let read = shards.get(id, Consistency::Stale).await;
            if read.is_ok_and(|read| read.value.is_none()) {
                self.seen.note(format!(
                    "node {node} begins to lead shard {shard} in term {term} without {id}"
                ));
            }
        }
    }

    /// Probes the first resource of a shard, once per slot and term.
    async fn probe(&mut self, shards: &Shards, shard: ShardId, leadership: Leadership) {
        let known = self.seen.acknowledged();
        let Some(id) = known.iter().find(|id| shards.shard_of(id) == shard) else { return };
        let Ok(read) = shards.get(id, Consistency::Stale).await else { return };
        let Some(row) = read.value else { return };
        let now = leadership.shard_time(shards.clock().boot_millis());
        let Some(slot) = row.resource.state.ledger.epoch().current(now) else { return };
        let last = self.probed.insert((shard, leadership.term), slot);
        if last < Some(slot) {
            let report = report(&row.resource, leadership.term, slot, shards);
            tokio::spawn(submit_report(shards.clone(), shard, report, self.seen.clone()));
        }
    }
}

fn report(resource: &Resource, term: Term, slot: u64, shards: &Shards) -> Report {
    let outcome = Outcome::passed();
    let (metrics, observed_at) = (Metrics::default(), shards.now());
    Report {
        resource: resource.id().clone(),
        incarnation: resource.identity.incarnation,
        generation: resource.identity.generation.0,
        term: term.0,
        epoch: resource.state.ledger.epoch().number,
        slot,
        body: ReportBody::Result { outcome, metrics, observed_at },
    }
}

/// Reports a result after the probe's delay, to the current leader. It must count at most once, and only in the term
/// that scheduled it (SEMANTICS 6).
async fn submit_report(shards: Shards, shard: ShardId, report: Report, seen: Seen) {
    sleep(Duration::from_millis(random_in(1..MAX_PROBE_MILLIS))).await;
    let proposed = shards.propose(shard, Command::Observe(vec![report.clone()]));
    let Ok(Ok(response)) = timeout(PROPOSE_TIMEOUT, proposed).await else { return };
    let Reply::Observed(replies) = response.reply else {
        return seen.note(format!("unexpected reply to a report: {:?}", response.reply));
    };
    match &replies[..] {
        [ReportReply::Accepted] => {}
        [ReportReply::Stale(reason)] if reason.contains("not due") => {
            return seen.note(format!(
                "{}: the leader's time differs from the shard's: {reason}",
                report.resource
            ));
        }
        _ => return,
    }
    let Report { resource, incarnation, term, epoch, slot, .. } = report;
    if response.term.0 != term {
        seen.note(format!("{resource}: term {} accepted a result of term {term}", response.term));
    }
    let taken = (resource.clone(), incarnation, epoch, slot);
    if !seen.0.lock().taken.insert(taken) {
        seen.note(format!("{resource}: slot {slot} accepted two results"));
    }
}

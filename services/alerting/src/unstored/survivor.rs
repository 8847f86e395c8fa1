//! Supplies the unconfirmed alerts with this node's replica, its own check results and the findings of its peers.
//!
//! A shard without a quorum is checked locally. If only `meta` has none, the shards' own results are used.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use alerts::{DispatchConfig, Level};
use futures_util::future::join_all;
use model::{NodeId, Resource, ResourceId, ShardId};
use raft::PeerCall;
use tokio::{sync::watch, task::block_in_place};
use tracing::warn;

use super::{
    notifier::Notifier,
    quorum::{Quorum, is_reached},
};
use crate::{
    Pager, Shared,
    health::unconfirmed::{CheckResult, Coverage, Findings, Situation},
};

static FINDINGS: PeerCall<Vec<ResourceId>, Findings> = PeerCall::json("pager-findings");
const FINDINGS_TIMEOUT: Duration = Duration::from_secs(2);

impl Pager {
    /// Returns the shards whose checks this node must run itself, because it has lost their quorum.
    #[must_use]
    pub fn shards_without_quorum(&self) -> watch::Receiver<BTreeSet<ShardId>> {
        self.0.without_quorum.subscribe()
    }

    /// Reports the result of such a check, or `None` if it was missed. It is used only for unconfirmed alerts.
    pub fn observe_without_quorum(&self, row: &Arc<Resource>, result: Option<CheckResult>) {
        let shards = &self.0.shards;
        let time = model::ShardTime(shards.clock().boot_millis());
        self.0.unconfirmed.lock().observe(row, result, alerts::Now { time, wall: shards.now() });
    }
}

/// Serves this node's findings to other nodes from now on.
pub(crate) fn register(shared: &Arc<Shared>) {
    let runtime = shared.handle.clone();
    FINDINGS.register_on(
        runtime,
        &shared.shards,
        Arc::downgrade(shared),
        |shared, ids, _| async move {
            let shared = shared.upgrade().ok_or("the node is stopping")?;
            Ok(shared.unconfirmed.lock().findings(&ids))
        },
    );
}

pub(super) struct Survivor {
    shared: Arc<Shared>,
    notifier: Notifier,
    meta: Quorum,
    shards: BTreeMap<ShardId, Quorum>,
    peers: Vec<(NodeId, Findings)>,
}

impl Survivor {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        Self {
            shared: Arc::clone(shared),
            notifier: Notifier::open(
                shared,
                "unconfirmed-alerts.json",
                DispatchConfig::for_unconfirmed,
            ),
            meta: Quorum::default(),
            shards: BTreeMap::new(),
            peers: Vec::new(),
        }
    }

    pub(super) fn is_active(&self) -> bool {
        !self.is_stable() || self.notifier.is_active()
    }

    fn is_stable(&self) -> bool {
        self.meta.is_stable() && self.shards.values().all(Quorum::is_stable)
    }

    /// Runs one pass.
    pub(super) async fn step(&mut self) {
        if self.shared.settings().without_quorum && !self.shared.shards.peers().is_empty() {
            self.poll().await;
        } else {
            self.meta = Quorum::default();
            self.shards.clear();
        }
        self.assign_checks();
        if !self.is_active() {
            self.shared.unconfirmed.lock().reset();
        } else if let Some(notified) = self.notified().await {
            block_in_place(|| self.raise(&notified));
        }
        self.notifier.notify().await;
    }

    async fn poll(&mut self) {
        let shards = &self.shared.shards;
        let now = self.notifier.now().time;
        let (has_meta, has_shards, peers) = tokio::join!(
            is_reached(shards, None),
            join_all(shards.shard_ids().map(|shard| is_reached(shards, Some(shard)))),
            findings_of_peers(&self.shared),
        );
        self.meta.record(has_meta, now);
        for (shard, is_reached) in shards.shard_ids().zip(has_shards) {
            self.shards.entry(shard).or_default().record(is_reached, now);
        }
        self.peers = peers;
    }

    fn coverage(&self, shard: ShardId) -> Coverage {
        let Some(quorum) = self.shards.get(&shard) else { return Coverage::Cluster };
        // If the leader of `meta` has the shard, only this node's replica is behind.
        let is_led = self.peers.iter().any(|(_, peer)| peer.led_shards.contains(&shard));
        if self.meta.is_stable() && quorum.is_stable() {
            Coverage::Cluster
        } else if (self.meta.is_lost() || quorum.is_lost()) && !is_led {
            Coverage::Survivors
        } else {
            Coverage::Undecided
        }
    }

    fn assign_checks(&self) {
        let shards = &self.shared.shards;
        let select = |holds: fn(&Quorum) -> bool| -> BTreeSet<ShardId> {
            self.shards
                .iter()
                .filter(|(_, quorum)| holds(quorum))
                .map(|(shard, _)| *shard)
                .collect()
        };
        let lost = select(Quorum::is_lost);
        let leads = shards.leads_meta() && self.meta.is_stable() && !self.shared.is_stalled();
        let mut unconfirmed = self.shared.unconfirmed.lock();
        unconfirmed.led_shards = if leads { select(Quorum::is_stable) } else { BTreeSet::new() };
        unconfirmed.retain_checks(|id| {
            lost.contains(&shards.shard_of(id)) && shards.local_resource(id).is_some()
        });
        if *self.shared.without_quorum.borrow() != lost {
            warn!(
                shards = lost.len(),
                "the number of shards that this node checks without a quorum has changed"
            );
            self.shared.without_quorum.send_replace(lost);
        }
    }

    /// Returns the level of each outage that the cluster has already sent.
    async fn notified(&self) -> Option<BTreeMap<String, Level>> {
        if !self.meta.is_lost() && !self.shards.values().any(Quorum::is_lost) {
            return Some(BTreeMap::new());
        }
        let (stored, _) = Pager(Arc::clone(&self.shared)).local_state().await.ok()?;
        let outages = stored.notified_alerts().filter(|alert| alert.is_outage());
        Some(outages.map(|alert| (alert.label("resource_id").to_owned(), alert.level)).collect())
    }

    fn raise(&self, notified: &BTreeMap<String, Level>) {
        let shards = &self.shared.shards;
        let situation = Situation {
            node: shards.node_id(),
            node_name: &self.shared.node_name(),
            settings: &self.shared.settings(),
            is_stable: self.is_stable(),
            coverage: &|id| self.coverage(shards.shard_of(id)),
            unhealthy: shards.shard_ids().flat_map(|shard| shards.local_unhealthy(shard)).collect(),
            lookup: &|id| shards.local_resource(id),
            windows: &shards.local_maintenance(),
            notified,
            peers: &self.peers,
            now: self.notifier.now(),
        };
        self.notifier.read_silences();
        self.shared.unconfirmed.lock().raise(&mut self.notifier.dispatcher.lock(), &situation);
    }
}

async fn findings_of_peers(shared: &Shared) -> Vec<(NodeId, Findings)> {
    let suspects = &shared.unconfirmed.lock().suspects();
    if suspects.is_empty() {
        return Vec::new();
    }
    let query = |(node, _)| async move {
        Some((node, FINDINGS.call(&shared.shards, node, suspects, FINDINGS_TIMEOUT).await.ok()?))
    };
    join_all(shared.shards.peers().into_iter().map(query)).await.into_iter().flatten().collect()
}

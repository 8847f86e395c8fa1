//! Cluster management: membership, node status, and the placement of replicas and leaders.

pub(crate) mod calls;
pub(crate) mod fault_tolerance;
pub(crate) mod fitness;
pub(crate) mod node_rpc;
mod nodes;
pub mod placement;
mod reconcile;
mod replace;
pub(crate) mod restart_lock;
mod rules;
pub(crate) mod survey;

use std::{
    collections::BTreeSet,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use model::NodeId;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::{
    base::error::OpenError,
    group::{Group, members::MembershipError, peer::PeerTransport},
    groups::{Groups, Options},
};
use calls::Handlers;
use fitness::Tracker;
use reconcile::Moves;
use restart_lock::Renewals;
use survey::SinkHealthFn;

/// This node's groups and its role in the cluster.
pub(crate) struct ClusterManager {
    transport: Arc<dyn PeerTransport>,
    moves: Moves,
    /// True if this node must not be given leadership, because it is stopping or its leader tasks are not running yet.
    leaving: AtomicBool,
    /// The nodes that cannot decrypt all stored records.
    pub(crate) nodes_without_key: Mutex<BTreeSet<NodeId>>,
    strain: Mutex<Tracker>,
    /// Registered by the component that runs the sinks.
    sinks: OnceLock<SinkHealthFn>,
    pub(crate) handlers: Handlers,
    renewals: Renewals,
    pub(crate) groups: Groups,
}

impl ClusterManager {
    /// Opens the groups of this node.
    pub(crate) async fn open(options: Options) -> Result<Self, OpenError> {
        let transport = Arc::clone(&options.transport);
        Ok(Self {
            transport,
            moves: Moves::default(),
            leaving: AtomicBool::new(false),
            nodes_without_key: Mutex::default(),
            strain: Mutex::new(Tracker::new(Instant::now())),
            sinks: OnceLock::new(),
            handlers: Handlers::default(),
            renewals: Renewals::default(),
            groups: Groups::open(options).await?,
        })
    }

    /// Returns a group by its number.
    pub(crate) fn group_of(&self, group: u64) -> Result<&Group, MembershipError> {
        let found = usize::try_from(group).ok().and_then(|n| self.groups.all.get(n));
        found.ok_or_else(|| MembershipError::Rejected {
            group,
            detail: "there is no such group".into(),
        })
    }

    /// Sets whether this node may be given leadership.
    pub(crate) fn accept_leadership(&self, accepts: bool) {
        self.leaving.store(!accepts, Ordering::Relaxed);
    }

    /// Returns true if this node must not be given leadership.
    fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Relaxed)
    }

    /// Transfers each leadership of this node to a caught-up voter, if there is one.
    pub(crate) async fn transfer_all_leadership(&self, time_limit: Duration) {
        self.accept_leadership(false);
        let yielding = self.groups.all.iter().map(Group::yield_leadership);
        // After a timeout, the remaining groups hold an election.
        let _ = timeout(time_limit, join_all(yielding)).await;
    }
}

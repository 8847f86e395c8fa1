//! Cluster management: membership, node status, and the placement of replicas and leaders.

pub(crate) mod ask;
pub(crate) mod calls;
mod nodes;
pub mod placement;
mod reconcile;
mod replace;
mod rules;
pub(crate) mod survey;
pub(crate) mod turns;

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use tokio::time::timeout;

use crate::{
    base::error::OpenError,
    group::{Group, members::MembersError, peer::PeerTransport},
    node::{Groups, Options},
};
use calls::Handlers;
use reconcile::Moves;
use survey::SinkSource;
use turns::Renewals;

/// This node's groups and its role in the cluster.
pub(crate) struct Fleet {
    transport: Arc<dyn PeerTransport>,
    moves: Moves,
    /// True if this node must not be given leadership, because it is stopping or its leader tasks are not running yet.
    leaving: AtomicBool,
    /// Registered by the component that runs the sinks.
    sinks: OnceLock<SinkSource>,
    pub(crate) handlers: Handlers,
    renewals: Renewals,
    pub(crate) groups: Groups,
}

impl Fleet {
    /// Opens the groups of this node.
    pub(crate) async fn open(options: Options) -> Result<Self, OpenError> {
        let transport = Arc::clone(&options.transport);
        Ok(Self {
            transport,
            moves: Moves::default(),
            leaving: AtomicBool::new(false),
            sinks: OnceLock::new(),
            handlers: Handlers::default(),
            renewals: Renewals::default(),
            groups: Groups::open(options).await?,
        })
    }

    /// Returns a group by its number.
    pub(crate) fn group_of(&self, group: u64) -> Result<&Group, MembersError> {
        let found = usize::try_from(group).ok().and_then(|n| self.groups.all.get(n));
        found
            .ok_or_else(|| MembersError::Refused { group, detail: "there is no such group".into() })
    }

    /// Sets whether this node may be given leadership.
    pub(crate) fn accept_leads(&self, accepts: bool) {
        self.leaving.store(!accepts, Ordering::Relaxed);
    }

    /// Returns true if this node must not be given leadership.
    fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Relaxed)
    }

    /// Transfers each leadership of this node to a caught-up voter, if there is one.
    pub(crate) async fn yield_leads(&self, patience: Duration) {
        self.accept_leads(false);
        let yielding = self.groups.all.iter().map(Group::yield_lead);
        // After a timeout, the remaining groups hold an election.
        let _ = timeout(patience, join_all(yielding)).await;
    }
}

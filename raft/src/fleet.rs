//! What the nodes of a cluster are to each other: who belongs to it, what each knows, and where replicas and leads go.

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

/// This node among the others.
pub(crate) struct Fleet {
    transport: Arc<dyn PeerTransport>,
    moves: Moves,
    /// Whether it wants no leads: it hands its own over, or what works for leaders does not run yet.
    leaving: AtomicBool,
    /// Lent by whoever runs the sinks.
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

    /// A group by its number.
    pub(crate) fn group_of(&self, group: u64) -> Result<&Group, MembersError> {
        let found = usize::try_from(group).ok().and_then(|n| self.groups.all.get(n));
        found
            .ok_or_else(|| MembersError::Refused { group, detail: "there is no such group".into() })
    }

    /// Says whether this node is to be given leads.
    pub(crate) fn accept_leads(&self, accepts: bool) {
        self.leaving.store(!accepts, Ordering::Relaxed);
    }

    /// Whether it is to be given none.
    fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Relaxed)
    }

    /// Hands every lead of this node to another voter that is level, where there is one.
    pub(crate) async fn yield_leads(&self, patience: Duration) {
        self.accept_leads(false);
        let yielding = self.groups.all.iter().map(Group::yield_lead);
        // Whoever is left without a leader elects one.
        let _ = timeout(patience, join_all(yielding)).await;
    }
}

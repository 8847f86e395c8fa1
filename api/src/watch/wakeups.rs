//! Notifies watches of the shards that have applied new entries.
//!
//! One task relays the notifications while any watch is open. The apply thread then wakes one task instead of thousands
//! on another runtime, and all watches read the shards in the same order, so that they can share encoded cursors.

use std::sync::{Arc, Weak};

use futures_util::{StreamExt, stream::FuturesUnordered};
use model::{Revision, ShardId};
use parking_lot::Mutex;
use raft::Shards;
use tokio::sync::{broadcast, watch};
use tokio_util::task::AbortOnDropHandle;

/// Maximum number of unread notifications. A watch that is further behind must read all shards.
pub(super) const MAX_UNREAD: usize = 256;

/// Starts the relay on demand.
#[derive(Debug, Default)]
pub(super) struct Wakeups(Mutex<Weak<Relay>>);

#[derive(Debug)]
struct Relay {
    /// Not a sender, so that the channel closes when the task ends.
    template: broadcast::Receiver<ShardId>,
    _task: AbortOnDropHandle<()>,
}

/// The notifications of one watch.
pub(super) struct Subscription {
    /// Shards in the order in which they advanced. The channel closes when a shard does.
    pub(super) advanced: broadcast::Receiver<ShardId>,
    _relay: Arc<Relay>,
}

impl Wakeups {
    /// Subscribes to all entries that are applied from now on.
    pub(super) fn subscribe(&self, shards: &Shards) -> Subscription {
        let mut running = self.0.lock();
        let relay = running.upgrade().unwrap_or_else(|| Arc::new(Relay::start(shards)));
        *running = Arc::downgrade(&relay);
        Subscription { advanced: relay.template.resubscribe(), _relay: relay }
    }
}

impl Relay {
    fn start(shards: &Shards) -> Self {
        let (sender, template) = broadcast::channel(MAX_UNREAD);
        let mut waits: FuturesUnordered<_> =
            shards.shard_ids().map(|shard| advance(shard, shards.applied(shard))).collect();
        let task = tokio::spawn(async move {
            while let Some((shard, applied)) = waits.next().await.flatten()
                && sender.send(shard).is_ok()
            {
                waits.push(advance(shard, applied));
            }
        });
        Self { template, _task: AbortOnDropHandle::new(task) }
    }
}

/// Waits until a shard has applied new entries. Returns `None` once it is closed.
async fn advance(
    shard: ShardId,
    mut applied: watch::Receiver<Revision>,
) -> Option<(ShardId, watch::Receiver<Revision>)> {
    applied.changed().await.ok()?;
    Some((shard, applied))
}

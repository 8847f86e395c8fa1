//! The background tasks of a cluster member: it registers its metadata, maintains the address book and, while it leads
//! `meta`, reconciles replica placement.

use std::time::Duration;

use net::{
    AddressBook, Credentials, Dialer, Joined, Joining, LinkState, LocalNode, Outcome, request_join,
};
use raft::{NodeDescription, Shards, placement::Policy};
use tasks::spawn_supervised;
use tokio::{task::JoinHandle, time::sleep};
use tokio_util::sync::CancellationToken;
use tracing::{debug, error, warn};

use super::{Network, host, removal};

/// The time to wait for incoming connections before announcing this node's address.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(3);
/// The delay between attempts to register this node's metadata.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The running background tasks of a member.
pub(in crate::run) struct Member {
    reconciling: Option<JoinHandle<()>>,
    stop: CancellationToken,
}

impl Member {
    /// Starts the tasks. They cancel `removed` if this node is removed from the cluster.
    pub(in crate::run) fn start(
        (network, shards): (Option<&Network>, &Shards),
        (facts, joined, announcement): (NodeDescription, Option<&Joined>, Option<Joining>),
        removed: &CancellationToken,
        stop: &CancellationToken,
    ) -> Self {
        let stop = stop.child_token();
        let name = facts.name.clone();
        spawn_supervised("cluster-metadata", &stop, shards.clone(), move |shards| {
            register_metadata(shards, facts.clone())
        });
        spawn_supervised("cluster-rules-version", &stop, shards.clone(), |shards| async move {
            shards.raise_rules().await;
        });
        spawn_supervised("disk-full-periods", &stop, shards.clone(), |shards| async move {
            shards.record_disk_full_periods().await;
        });
        let reconciling = network.map(|network| {
            connect_peers(network, shards, &name, joined, &stop);
            let credentials = network.credentials.clone();
            spawn_supervised("cluster-key", &stop, shards.clone(), move |shards| {
                register_key(shards, credentials.clone())
            });
            let watched = (network.clone(), shards.clone(), removed.clone());
            spawn_supervised("cluster-removal", &stop, watched, removal::watch);
            if let Some(joining) = announcement {
                let network = network.clone();
                spawn_supervised("cluster-announce", &stop, shards.clone(), move |shards| {
                    announce(network.clone(), shards, joining.clone())
                });
            }
            let stored = shards.clone();
            shards.reconcile(move || Policy {
                replicas: store::voters::get(&stored),
                // A node serves reads from its own replicas, so it needs one of every shard.
                everywhere: true,
                ..Policy::default()
            })
        });
        Self { reconciling, stop }
    }

    /// Stops the tasks. Call this before closing the Raft groups.
    pub(in crate::run) fn stop(&self) {
        self.stop.cancel();
        if let Some(reconciling) = &self.reconciling {
            reconciling.abort();
        }
    }
}

fn connect_peers(
    network: &Network,
    shards: &Shards,
    name: &str,
    joined: Option<&Joined>,
    stop: &CancellationToken,
) {
    let address_book = AddressBook::default();
    address_book.add_reported(joined.map(|joined| joined.members.clone()).unwrap_or_default());
    let local_node = LocalNode {
        cluster: shards.cluster().clone(),
        node: shards.node_id(),
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
    };
    network.links.register_host(host::host(shards, name, network.replace_lost));
    network.links.set_local_node(local_node.clone());
    Dialer::start(
        &network.links,
        &network.credentials,
        &address_book,
        local_node,
        network.seeds.clone(),
    );
    spawn_supervised("cluster-addresses", stop, shards.clone(), move |shards| {
        sync_address_book(address_book.clone(), shards)
    });
}

/// Copies the members from `meta` into the address book. An empty list comes from a newly created replica and is
/// ignored.
async fn sync_address_book(address_book: AddressBook, shards: Shards) {
    let mut applied = shards.meta_applied();
    loop {
        applied.borrow_and_update();
        let members = host::members(&shards);
        if !members.is_empty() {
            let last = shards.nodes().last().map_or(shards.node_id(), |(last, _)| *last);
            address_book.replace(members, last);
        }
        if applied.changed().await.is_err() {
            return;
        }
    }
}

/// Announces this node's address to the configured peers while none is connected or its stored metadata is outdated,
/// because peers dial the address that they know. The repeated join request carries the address.
async fn announce(network: Network, shards: Shards, joining: Joining) {
    let mut last_error = String::new();
    loop {
        sleep(ANNOUNCE_INTERVAL).await;
        let connected = |node| matches!(network.links.state(node), LinkState::Connected { .. });
        let nodes = shards.nodes();
        let is_known = nodes
            .iter()
            .any(|(node, record)| *node == shards.node_id() && record.facts == joining.facts);
        if is_known && nodes.iter().any(|(node, _)| connected(*node)) {
            continue;
        }
        for seed in &network.seeds {
            let response = request_join(&network.credentials, seed, joining.clone()).await;
            if let Ok(Outcome::Rejected(reason)) = response
                && reason != last_error
            {
                error!("the cluster no longer accepts this node: {reason}");
                last_error = reason;
            }
        }
    }
}

/// Registers the key of this node's certificate whenever it changes, so that the key is rejected if the node is
/// removed.
async fn register_key(shards: Shards, credentials: Credentials) {
    loop {
        if let Err(reason) = shards.register_key(credentials.key()).await {
            debug!(%reason, "cannot register this node's certificate with the cluster yet");
        }
        sleep(ANNOUNCE_INTERVAL).await;
    }
}

/// Registers this node's metadata with the cluster, retrying until it is stored or rejected.
async fn register_metadata(shards: Shards, facts: NodeDescription) {
    loop {
        match shards.describe_self(facts.clone()).await {
            Ok(Ok(())) => return,
            Ok(Err(rejection)) => {
                error!("the cluster rejected this node's configuration: {rejection}");
                return;
            }
            Err(reason @ raft::ProposeError::DiskFull { .. }) => warn!("{reason}"),
            Err(reason) => {
                debug!(%reason, "cannot register this node's address with the cluster yet");
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

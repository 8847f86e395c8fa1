//! Maintains a connection to every node with a higher id. Nodes with lower ids dial this one.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{Backoff, NodeId};
use tasks::spawn_supervised;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Status, Streaming, transport::Channel};
use tracing::{debug, warn};

use crate::{
    address_book::AddressBook,
    client::{self, DialError, failure},
    hello::{LocalNode, Peer},
    host::{Member, Standing},
    join::query_node,
    link::{Frames, Link},
    links::Links,
    tls::Credentials,
    tls_connection::Caller,
    wire::{
        CONNECT_TIMEOUT,
        proto::{self, peer_client::PeerClient},
    },
};

/// Backoff between attempts. It starts short, so that a restarted node is reconnected quickly.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
/// Retry interval for configured peers that have not responded yet.
const SEED_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Maintains the outbound connections until the links stop.
#[derive(Clone)]
pub struct Dialer {
    links: Links,
    credentials: Credentials,
    address_book: AddressBook,
    myself: LocalNode,
}

impl Dialer {
    /// Starts dialling the nodes in the address book, and discovers more from `seeds`.
    pub fn start(
        links: &Links,
        credentials: &Credentials,
        address_book: &AddressBook,
        local_node: LocalNode,
        seeds: Vec<String>,
    ) {
        let (links, credentials, address_book) =
            (links.clone(), credentials.clone(), address_book.clone());
        let stop = links.stop().clone();
        links.set_address_book(address_book.clone());
        let dialer = Self { links, credentials, address_book, myself: local_node };
        for seed in seeds {
            spawn_supervised("peer-discovery", &stop, dialer.clone(), move |dialer| {
                dialer.discover_members(seed.clone())
            });
        }
        spawn_supervised("peer-dialer", &stop, dialer, Self::run);
    }

    /// Queries a configured peer for the member list until it has responded, and again whenever an unknown node
    /// connects. The address book may be stale after downtime, and is empty just after joining.
    async fn discover_members(self, seed: String) {
        let mut unknown_peers = self.address_book.unknown_peers();
        loop {
            unknown_peers.borrow_and_update();
            if let Ok(seed_info) = query_node(&self.credentials, &seed).await
                && let Standing::Member(there) = seed_info.standing
                && self.links.is_cluster_member(&there, &seed_info.name, &seed_info.presented)
            {
                self.address_book.observed(there.node, seed.clone());
                let itself =
                    Member { node: there.node, name: seed_info.name, address: seed.clone() };
                let all = [itself].into_iter().chain(there.members);
                self.address_book
                    .add_reported(all.filter(|member| member.node != self.myself.node));
                if unknown_peers.changed().await.is_err() {
                    return;
                }
            }
            sleep(SEED_RETRY_INTERVAL).await;
        }
    }

    async fn run(self) {
        let mut changes = self.address_book.changes();
        let mut dialled: BTreeMap<NodeId, (Member, DropGuard)> = BTreeMap::new();
        loop {
            let wanted = changes.borrow_and_update().clone();
            dialled.retain(|node, (member, _)| wanted.get(node) == Some(&*member));
            self.links.disconnect_removed();
            for (node, member) in wanted {
                if node > self.myself.node && !dialled.contains_key(&node) {
                    let cancel = self.clone().spawn_connection(member.clone());
                    dialled.insert(node, (member, cancel));
                }
            }
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Keeps one node connected until the guard is dropped.
    fn spawn_connection(self, member: Member) -> DropGuard {
        let cancel = self.links.stop().child_token();
        spawn_supervised("peer-connection", &cancel, self, move |dialer| {
            dialer.maintain_connection(member.clone())
        });
        cancel.drop_guard()
    }

    /// Connects to one node, and reconnects whenever the connection ends or must be renewed.
    async fn maintain_connection(self, member: Member) {
        let (mut retries, mut reported) = (0, BTreeMap::new());
        // The tasks of this node's connections. All but the latest have been replaced, and all end with this task.
        let mut connections = JoinSet::new();
        let mut tried = member.clone();
        loop {
            match self.dial(&tried, &mut connections).await {
                Ok(link) => {
                    let wants_reconnect = link.closed_or_reconnect().await;
                    retries = if wants_reconnect { u32::MAX } else { 0 };
                    reported.clear();
                }
                Err(error) => {
                    self.report_failure(&tried, error, &mut reported);
                    tried.address = self.address_book.next_address(&member, &tried.address);
                    retries = u32::saturating_add(retries, 1);
                }
            }
            sleep(BACKOFF.delay(retries)).await;
            while connections.try_join_next().is_some() {}
        }
    }

    /// Records a failed attempt. A repeated error for an address is logged only at debug level.
    fn report_failure(
        &self,
        member: &Member,
        error: DialError,
        reported: &mut BTreeMap<String, DialError>,
    ) {
        if reported.get(&member.address) == Some(&error) {
            debug!(node = %member.node, %error, "not connected");
        } else {
            warn!(node = %member.node, name = member.name, %error, "cannot connect to a peer; retrying");
        }
        reported.insert(member.address.clone(), error);
        let all: Vec<_> = reported.values().map(ToString::to_string).collect();
        self.links.failed(member.node, all.join("; "));
    }

    /// Connects and spawns a task that serves the connection.
    async fn dial(
        &self,
        member: &Member,
        connections: &mut JoinSet<()>,
    ) -> Result<Arc<Link>, DialError> {
        let address = member.address.as_str();
        let opened = client::open(&self.credentials, address).await?;
        let ended: CancellationToken = self.links.stop().child_token();
        let reconnect = self.links.get(member.node).is_some();
        let hello = proto::Hello { to: member.node.0, anew: reconnect, ..self.myself.hello() };
        let (link, out) = Link::new(hello, self.links.metrics(), ended);
        let (frames, hello) = exchange_hellos(address, opened.client, out).await?;
        match self.verify_peer(member, hello, &opened.caller) {
            Ok(peer) => {
                let (links, peer) = (self.links.clone(), Peer { is_reconnect: reconnect, ..peer });
                let served_link = Arc::clone(&link);
                connections.spawn(async move { links.serve_link(peer, served_link, frames).await });
                Ok(link)
            }
            Err(error) => {
                link.end();
                Err(DialError::Refused { address: address.to_owned(), detail: error })
            }
        }
    }

    /// Verifies that the responding node is the expected one, and returns its identity.
    fn verify_peer(
        &self,
        member: &Member,
        hello: Option<proto::Hello>,
        caller: &Caller,
    ) -> Result<Peer, String> {
        let greeted = self.myself.verify_hello(hello, caller);
        let peer = greeted.and_then(|peer| self.links.admit(peer)).map_err(|error| {
            let reason = error.to_string();
            self.links.record_rejection(&member.address, error.label(), &reason);
            reason
        })?;
        if peer.node != member.node {
            return Err(format!(
                "found node {} at this address, expected node {}",
                peer.node, member.node
            ));
        }
        Ok(peer)
    }
}

/// Opens the stream and waits for the peer's Hello.
async fn exchange_hellos(
    address: &str,
    mut client: PeerClient<Channel>,
    out: Frames,
) -> Result<(Streaming<proto::Frame>, Option<proto::Hello>), DialError> {
    let greeting = async {
        let mut frames = client.talk(out).await?.into_inner();
        let first = frames.message().await?;
        Ok::<_, Status>((frames, first.and_then(|frame| frame.hello)))
    };
    match timeout(CONNECT_TIMEOUT, greeting).await {
        Ok(greeted) => greeted.map_err(|status| failure(address, &status)),
        Err(_) => {
            let detail = format!("the peer sent no Hello within {CONNECT_TIMEOUT:?}");
            Err(DialError::Unreachable { address: address.to_owned(), detail })
        }
    }
}

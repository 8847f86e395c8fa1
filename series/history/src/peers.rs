//! Peer protocol of the history service: copying blocks and reading ranges of the journal.

use std::{collections::HashMap, sync::Arc, time::Duration};

use model::NodeId;
use parking_lot::Mutex;
use raft::{JournalPage, NodeStanding, legacy_calls::HISTORY};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use series::Part;
use tokio::time::Instant;

use crate::{History, Shared, Unavailable};

/// Prefix of every request, by which version 0.2.0 recognises the call.
const MARK: &[u8] = b"\0history";
/// Maximum size of one response. Heartbeats on the same connection wait behind it.
pub(crate) const PIECE: usize = 256 << 10;
/// Long, because the peer may have to flush its head.
const PATIENCE: Duration = Duration::from_secs(60);
/// Blocks stay pinned for a node for this long after its last request.
const LEASE: Duration = Duration::from_secs(120);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Lists the blocks with samples in `span`, once the peer has ingested `indexes`. Returns an [`Offer`].
    Offer { to: NodeId, span: (i64, i64), indexes: Vec<u64> },
    /// Reads bytes from a block of the last listing.
    Piece { to: NodeId, part: usize, offset: u64 },
    /// Reports that the copy of a block was corrupt, so that the peer verifies its own.
    Doubt { to: NodeId, part: usize },
    /// Reads a group's journal after an index. Returns a [`Stretch`].
    Journal { group: usize, after: u64 },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Offer {
    /// True if the peer is not missing any samples itself.
    pub(crate) is_whole: bool,
    /// Names and sizes of the blocks, newest first.
    pub(crate) parts: Vec<(String, u64)>,
}

/// Result of reading a journal after an index.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Stretch {
    Page(JournalPage),
    /// No reliable entries up to this index.
    Hole(u64),
}

/// Pins the blocks that peers are copying, because compaction may delete their files meanwhile.
#[derive(Debug, Default)]
pub(crate) struct Leases(Mutex<HashMap<NodeId, Lease>>);

#[derive(Debug)]
struct Lease {
    used: Instant,
    parts: Vec<Arc<Part>>,
}

impl Leases {
    pub(crate) fn expire(&self) {
        self.0.lock().retain(|_, lease| lease.used.elapsed() < LEASE);
    }

    fn part(&self, of: NodeId, number: usize) -> Result<Arc<Part>, Unavailable> {
        let mut all = self.0.lock();
        let part = all.get_mut(&of).and_then(|lease| {
            lease.used = Instant::now();
            lease.parts.get(number).cloned()
        });
        part.ok_or_else(|| Unavailable("the lease on the listed blocks has expired".to_owned()))
    }
}

fn encode(message: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(message).expect("messages are always serializable")
}

impl History {
    /// Registers the handler for requests from other nodes.
    pub fn register_calls(&self) {
        self.0.shards.register_call(HISTORY, self.clone(), |history, body, _| async move {
            history.answer_peer(&body).await.map_err(|error| error.0)
        });
    }

    async fn answer_peer(&self, bytes: &[u8]) -> Result<Vec<u8>, Unavailable> {
        let request = bytes.strip_prefix(MARK).and_then(|rest| postcard::from_bytes(rest).ok());
        let shared = &self.0;
        match request.ok_or_else(|| Unavailable("the request cannot be read".to_owned()))? {
            Request::Offer { to, span, indexes } => {
                shared.offer(to, span, &indexes).await.map(|offer| encode(&offer))
            }
            Request::Piece { to, part, offset } => {
                let part = shared.leases.part(to, part)?;
                shared.with_store(move |_, _| Ok(encode(&part.bytes(offset, PIECE)?))).await
            }
            Request::Doubt { to, part } => {
                let part = shared.leases.part(to, part)?;
                shared.blocking(move |_| encode(&part.verify())).await
            }
            Request::Journal { group, after } if group < shared.shards.applied_indexes().len() => {
                shared.journal(group, after).await.map(|page| encode(&page))
            }
            Request::Journal { .. } => Err(Unavailable("there is no such group".to_owned())),
        }
    }
}

impl Shared {
    /// Returns the other members of the cluster.
    pub(crate) fn others(&self) -> Vec<NodeId> {
        let members = self
            .shards
            .nodes()
            .into_iter()
            .filter(|(_, node)| node.standing != NodeStanding::Removed);
        members.map(|(id, _)| id).filter(|id| *id != self.shards.node_id()).collect()
    }

    pub(crate) async fn ask_peer<T: DeserializeOwned>(
        &self,
        node: NodeId,
        request: &Request,
    ) -> Result<T, Unavailable> {
        let body = [MARK, &encode(request)].concat();
        let answer = self.shards.call_node(node, HISTORY, body, (PATIENCE, PATIENCE)).await;
        postcard::from_bytes(&answer.map_err(Unavailable)?)
            .map_err(|_| Unavailable("cannot decode the peer's response".to_owned()))
    }

    pub(crate) async fn journal(
        self: &Arc<Self>,
        group: usize,
        after: u64,
    ) -> Result<Stretch, Unavailable> {
        let read = move |shared: &Self| {
            let mut page = shared.shards.journal(group, after, PIECE)?;
            // Read after the page, because a snapshot may arrive at any time.
            let holes = shared.shards.gap(group)?.unwrap_or_default().holes;
            let dropped = (0, shared.progress.get().dropped[group]);
            match holes.into_iter().chain([dropped]).filter(|hole| hole.1 > after).min() {
                Some((before, upto)) if before <= after => return Ok(Stretch::Hole(upto)),
                Some((before, _)) => page.upto = page.upto.min(before),
                None => {}
            }
            page.entries.retain(|(index, _)| *index <= page.upto);
            Ok(if page.is_damaged { Stretch::Hole(page.upto) } else { Stretch::Page(page) })
        };
        self.blocking(read).await?.map_err(|error: std::io::Error| Unavailable(error.to_string()))
    }

    async fn offer(
        self: &Arc<Self>,
        to: NodeId,
        (from, until): (i64, i64),
        indexes: &[u64],
    ) -> Result<Offer, Unavailable> {
        if !self.others().contains(&to) || !self.reach(indexes, PATIENCE / 6).await {
            return Err(Unavailable("the peer has not caught up either".to_owned()));
        }
        self.with_store(move |shared, store| {
            let is_damaged =
                store.damaged().iter().any(|day| *day.start() <= until && *day.end() >= from);
            let is_whole = !is_damaged && shared.lacks_since().is_none_or(|since| since > until);
            store.seal()?;
            let parts: Vec<_> = store.sound_parts(&(from..=until)).into_iter().rev().collect();
            let offer = Offer {
                is_whole,
                parts: parts.iter().map(|part| (part.name(), part.size())).collect(),
            };
            shared.leases.0.lock().insert(to, Lease { used: Instant::now(), parts });
            Ok(offer)
        })
        .await
    }
}

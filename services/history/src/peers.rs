//! Peer protocol of the history service: copying blocks and reading ranges of the journal.

mod page;

use std::{collections::HashMap, io, ops::RangeInclusive, sync::Arc, time::Duration};

use model::NodeId;
use parking_lot::Mutex;
use raft::{JournalPage, PeerCall, legacy_calls::HISTORY};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use series::{Block, Store, frame::KeyframeId};
use tokio::time::Instant;

use crate::{
    History, Shared, Unavailable, clock, failover,
    forward::WriteRequest,
    logs::LogRequest,
    remote_read::ReadRequest,
    scrape::{ScrapeRequest, discovery::DiscoveryRequest},
};

/// Prefix of every request, by which version 0.2.0 recognises the call.
const REQUEST_PREFIX: [u8; 8] = *b"\0history";
/// Maximum size of one response. Heartbeats on the same connection wait behind it.
pub(crate) const MAX_RESPONSE_BYTES: usize = 256 << 10;
/// Long, because the peer may have to flush its head.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Blocks stay pinned for a node for this long after its last request.
const LEASE_TTL: Duration = Duration::from_secs(120);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum PeerRequest {
    /// Lists the blocks with samples in `span`, once the peer has ingested `indexes`. Returns an [`BlockList`].
    ListBlocks { to: NodeId, span: (i64, i64), indexes: Vec<u64> },
    /// Reads bytes from a block of the last listing.
    ReadBlock { to: NodeId, part: usize, offset: u64 },
    /// Reports that the copy of a block was corrupt, so that the peer verifies its own.
    VerifyBlock { to: NodeId, part: usize },
    /// Reads a group's journal after an index. Returns a [`JournalRange`].
    Journal { group: usize, after: u64 },
    /// Reads a keyframe that the journal refers to.
    Keyframe(KeyframeId),
}

/// Encoded without a tag: the caller knows from its request which type to expect.
#[derive(Serialize)]
#[serde(untagged)]
enum PeerResponse {
    Blocks(BlockList),
    Bytes(Vec<u8>),
    Verified(bool),
    Journal(JournalRange),
    Keyframe(Arc<[u8]>),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct BlockList {
    /// True if the peer is not missing any samples itself.
    pub(crate) is_complete: bool,
    /// Names and sizes of the blocks, newest first.
    pub(crate) blocks: Vec<(String, u64)>,
}

/// Result of reading a journal after an index.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum JournalRange {
    Page(#[serde(with = "page")] JournalPage),
    /// No reliable entries up to this index.
    Hole(u64),
}

/// Pins the blocks that peers are copying, because compaction may delete their files meanwhile.
#[derive(Debug, Default)]
pub(crate) struct Leases(Mutex<HashMap<NodeId, Lease>>);

#[derive(Debug)]
struct Lease {
    used: Instant,
    blocks: Vec<Arc<Block>>,
}

impl Leases {
    pub(crate) fn expire(&self) {
        self.0.lock().retain(|_, lease| lease.used.elapsed() < LEASE_TTL);
    }

    fn block(&self, of: NodeId, number: usize) -> Result<Arc<Block>, Unavailable> {
        let mut all = self.0.lock();
        let block = all.get_mut(&of).and_then(|lease| {
            lease.used = Instant::now();
            lease.blocks.get(number).cloned()
        });
        block.ok_or_else(|| Unavailable("the lease on the listed blocks has expired".to_owned()))
    }
}

fn peer_call<Request, Response>() -> PeerCall<([u8; 8], Request), Response> {
    PeerCall::postcard(HISTORY)
}

impl History {
    /// Registers the handler for requests from other nodes.
    pub fn register_calls(&self) {
        peer_call().register(&self.0.shards, self.clone(), |history, (_, request), _| async move {
            history.handle_peer_request(request).await.map_err(|error| error.0)
        });
        self.register_leader_call();
        clock::register(&self.0);
        crate::external::register(&self.0);
        crate::scrape::listing::register(&self.0);
        crate::scrape::discovery::known::register(&self.0);
        failover::register::<ScrapeRequest>(&self.0);
        failover::register::<DiscoveryRequest>(&self.0);
        failover::register::<WriteRequest>(&self.0);
        failover::register::<ReadRequest>(&self.0);
        failover::register::<LogRequest>(&self.0);
    }

    async fn handle_peer_request(&self, request: PeerRequest) -> Result<PeerResponse, Unavailable> {
        let shared = &self.0;
        match request {
            PeerRequest::ListBlocks { to, span, indexes } => {
                shared.list_blocks(to, span, &indexes).await.map(PeerResponse::Blocks)
            }
            PeerRequest::ReadBlock { to, part: block, offset } => {
                let block = shared.leases.block(to, block)?;
                let bytes = shared.with_store(move |_, _| block.bytes(offset, MAX_RESPONSE_BYTES));
                bytes.await.map(PeerResponse::Bytes)
            }
            PeerRequest::VerifyBlock { to, part: block } => {
                let block = shared.leases.block(to, block)?;
                shared.blocking(move |_| block.verify()).await.map(PeerResponse::Verified)
            }
            PeerRequest::Journal { group, after }
                if group < shared.shards.applied_indexes().len() =>
            {
                shared.journal(group, after).await.map(PeerResponse::Journal)
            }
            PeerRequest::Keyframe(id) => {
                let found = shared.blocking(move |shared| shared.shards.keyframe(id)).await?;
                let missing = || Unavailable("the keyframe is missing or damaged".to_owned());
                found.ok().flatten().map(PeerResponse::Keyframe).ok_or_else(missing)
            }
            PeerRequest::Journal { .. } => Err(Unavailable("there is no such group".to_owned())),
        }
    }
}

impl Shared {
    /// Returns the other members of the cluster, those of other regions first.
    pub(crate) fn peers(&self) -> Vec<NodeId> {
        self.shards.peers().into_iter().map(|(node, _)| node).collect()
    }

    pub(crate) async fn call_peer<T: DeserializeOwned>(
        &self,
        node: NodeId,
        peer_request: &PeerRequest,
    ) -> Result<T, Unavailable> {
        let request = (REQUEST_PREFIX, peer_request);
        let response = peer_call().call(&self.shards, node, &request, CALL_TIMEOUT);
        response.await.map_err(|error| Unavailable(error.to_string()))
    }

    pub(crate) async fn journal(
        self: &Arc<Self>,
        group: usize,
        after: u64,
    ) -> Result<JournalRange, Unavailable> {
        let read = move |shared: &Self| {
            let mut page = shared.shards.journal(group, after, MAX_RESPONSE_BYTES)?;
            // Read after the page, because a snapshot may arrive at any time.
            let holes = shared.shards.gap(group)?.unwrap_or_default().holes;
            let dropped = (0, shared.progress.get().dropped[group]);
            match holes.into_iter().chain([dropped]).filter(|hole| hole.1 > after).min() {
                Some((before, upto)) if before <= after => return Ok(JournalRange::Hole(upto)),
                Some((before, _)) => page.upto = page.upto.min(before),
                None => {}
            }
            page.entries.retain(|(index, _)| *index <= page.upto);
            Ok(if page.is_damaged {
                JournalRange::Hole(page.upto)
            } else {
                JournalRange::Page(page)
            })
        };
        self.blocking(read).await?.map_err(|error: io::Error| Unavailable(error.to_string()))
    }

    /// Returns the blocks in a range, oldest first. They contain every ingested sample, and no deleted one.
    pub(crate) fn blocks_to_copy(
        &self,
        store: &Store,
        range: &RangeInclusive<i64>,
    ) -> io::Result<Vec<Arc<Block>>> {
        store.flush()?;
        self.purge(store)?;
        Ok(store.valid_blocks(range))
    }

    async fn list_blocks(
        self: &Arc<Self>,
        to: NodeId,
        (from, until): (i64, i64),
        indexes: &[u64],
    ) -> Result<BlockList, Unavailable> {
        if !self.peers().contains(&to) || !self.wait_for_indexes(indexes, CALL_TIMEOUT / 6).await {
            return Err(Unavailable("the peer has not caught up either".to_owned()));
        }
        self.with_store(move |shared, store| {
            let is_damaged =
                store.corrupt_days().iter().any(|day| *day.start() <= until && *day.end() >= from);
            let is_complete =
                !is_damaged && shared.missing_since().is_none_or(|since| since > until);
            let mut blocks = shared.blocks_to_copy(store, &(from..=until))?;
            blocks.reverse();
            let block_list = BlockList {
                is_complete,
                blocks: blocks.iter().map(|block| (block.name(), block.size())).collect(),
            };
            shared.leases.0.lock().insert(to, Lease { used: Instant::now(), blocks });
            Ok(block_list)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_the_bare_prefix_and_a_response_has_no_tag() {
        let request = (REQUEST_PREFIX, PeerRequest::Journal { group: 1, after: 7 });
        assert_eq!(postcard::to_vec(&request).unwrap(), b"\0history\x03\x01\x07");
        for response in [PeerResponse::Bytes(vec![9]), PeerResponse::Keyframe([9].into())] {
            assert_eq!(postcard::to_vec(&response).unwrap(), [1, 9]);
        }
    }
}

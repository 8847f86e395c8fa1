//! Copies blocks from peers after this node received a snapshot instead of log entries, or when a file is corrupt.
//!
//! Invariant: samples count as missing until they have been copied from a node with complete data, or from all nodes.

use std::{
    collections::HashSet,
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
    sync::Arc,
    time::Duration,
};

use model::NodeId;
use raft::Gap;
use series::Store;
use tokio::time::sleep;
use tracing::{debug, info, warn};

use crate::{
    Shared, Unavailable,
    peers::{BlockList, PeerRequest},
};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const INGEST_TIMEOUT: Duration = Duration::from_secs(30);

impl Shared {
    fn gaps(&self) -> Vec<(usize, Gap)> {
        let groups = 0..self.ingested.borrow().len();
        groups
            .filter_map(|group| {
                Some((group, self.shards.gap(group).ok()?.filter(|gap| gap.since.is_some())?))
            })
            .collect()
    }

    /// Returns the time of the oldest sample that may be missing.
    pub(crate) fn missing_since(&self) -> Option<i64> {
        let lost = self.progress.get().lost;
        let since = self
            .gaps()
            .into_iter()
            .filter_map(|(_, gap)| gap.since)
            .map(|since| since.0)
            .chain(lost)
            .min();
        since.map(|since| self.oldest_accepted_after(since))
    }
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let (mut repairer, mut last_logged) =
        (Repairer { shared, copied: HashSet::new(), deletions: 0 }, String::new());
    while repairer.shared.store().is_ok() {
        match repairer.repair_once().await {
            Ok(()) => last_logged.clear(),
            Err(Unavailable(reason)) if reason != last_logged => {
                warn!(reason, "this node's history is missing samples, and cannot copy them yet");
                last_logged = reason;
            }
            Err(_) => {}
        }
        sleep(POLL_INTERVAL).await;
    }
}

struct Repairer {
    shared: Arc<Shared>,
    /// Blocks already copied, which are skipped on a retry or for another group's gap.
    copied: HashSet<(NodeId, String, u64)>,
    /// The count of series deletions when the blocks were listed. A later deletion would miss them.
    deletions: u64,
}

impl Repairer {
    async fn repair_once(&mut self) -> Result<(), Unavailable> {
        let shared = Arc::clone(&self.shared);
        let (gaps, lost) = (shared.gaps(), shared.progress.get().lost);
        if let Some(since) = shared.missing_since() {
            self.copy((since, i64::MAX)).await?;
            shared
                .with_store(|shared, _| {
                    gaps.into_iter()
                        .try_for_each(|(group, gap)| shared.shards.close_gap(group, gap))
                })
                .await?;
            shared
                .with_store(move |shared, _| {
                    shared.progress.update(|progress| {
                        progress.lost = progress.lost.filter(|since| Some(*since) != lost);
                    })
                })
                .await?;
            info!("copied the samples that this node had missed");
        }
        for day in shared.with_store(|_, store| Ok(store.corrupt_days())).await? {
            if shared.peers().is_empty() {
                return Err(Unavailable(
                    "a file is damaged, and there is no other node".to_owned(),
                ));
            }
            self.copied.clear();
            self.copy((*day.start(), *day.end())).await?;
            shared.with_store(move |_, store| store.mark_repaired(&day)).await?;
            info!("a damaged file of the history was replaced by a copy");
        }
        Ok(())
    }

    async fn copy(&mut self, span: (i64, i64)) -> Result<(), Unavailable> {
        let (mut indexes, mut failure) = (self.shared.shards.applied_indexes(), None);
        // A gap is recorded before its snapshot counts as applied.
        for (group, gap) in self.shared.gaps() {
            indexes[group] = gap.holes.iter().map(|hole| hole.1).fold(indexes[group], u64::max);
        }
        // Deletions in the missed entries apply to this node's old blocks, and not to the copies.
        if !self.shared.wait_for_indexes(&indexes[..1], INGEST_TIMEOUT).await {
            return Err(Unavailable("this node is still catching up".to_owned()));
        }
        self.deletions = self.shared.blocking(|shared| *shared.deletions_applied.lock()).await?;
        let peer_request =
            PeerRequest::ListBlocks { to: self.shared.shards.node_id(), span, indexes };
        let mut partial = Vec::new();
        for node in self.shared.peers() {
            let copied = match self.shared.call_peer::<BlockList>(node, &peer_request).await {
                Ok(block_list) if block_list.is_complete => {
                    self.copy_blocks(node, &block_list).await
                }
                Ok(block_list) => {
                    partial.push((node, block_list));
                    continue;
                }
                Err(reason) => Err(reason),
            };
            let Err(reason) = copied else { return Ok(()) };
            let name = self.shared.shards.node_name(node);
            failure = Some(Unavailable(format!("node {name}: {reason}")));
        }
        // While a node that may have everything is unreachable, copying from the others would only be repeated.
        failure.map_or(Ok(()), Err)?;
        for (node, block_list) in partial {
            self.copy_blocks(node, &block_list).await?;
        }
        Ok(())
    }

    async fn copy_blocks(
        &mut self,
        node: NodeId,
        block_list: &BlockList,
    ) -> Result<(), Unavailable> {
        for (block, (name, size)) in block_list.blocks.iter().enumerate() {
            if self.shared.disk_budget() < size.cast_signed() {
                if block == 0 {
                    return Err(Unavailable(
                        "there is not enough disk space for a copy".to_owned(),
                    ));
                }
                warn!(
                    "older samples are not copied from node {node}, because there is not enough disk space"
                );
                break;
            }
            if self.copied.contains(&(node, name.clone(), *size)) {
                continue;
            }
            let temp_path = self.shared.store()?.temp_path();
            let result = self.copy_block((node, block, *size), &temp_path).await;
            // The file has been renamed by now, unless the copy failed.
            let _ = fs::remove_file(&temp_path);
            result?;
            debug!(%node, block = name, bytes = *size, "copied a block from a peer");
            self.copied.insert((node, name.clone(), *size));
        }
        Ok(())
    }

    async fn copy_block(
        &self,
        (node, block, size): (NodeId, usize, u64),
        temp_path: &Path,
    ) -> Result<(), Unavailable> {
        let (shared, to, mut offset) = (&self.shared, self.shared.shards.node_id(), 0);
        while offset < size {
            let chunk: Vec<u8> =
                shared.call_peer(node, &PeerRequest::ReadBlock { to, part: block, offset }).await?;
            offset += chunk.len().max(1) as u64;
            let temp_path = temp_path.to_owned();
            shared.with_store(move |_, _| append(&temp_path, &chunk, offset)).await?;
        }
        let (temp_path, listed) = (temp_path.to_owned(), self.deletions);
        let import = move |shared: &Shared, store: &Store| {
            let deletions = shared.deletions_applied.lock();
            if *deletions != listed {
                return Err(io::Error::other("series were deleted during the copy"));
            }
            store.import_block(&temp_path)
        };
        let adopted = shared.with_store(import).await;
        if adopted.is_err() {
            // Have the peer verify its block, so that it repairs its own copy.
            let _ =
                shared.call_peer::<bool>(node, &PeerRequest::VerifyBlock { to, part: block }).await;
        }
        adopted
    }
}

/// Syncs every few MiB, so that the Raft logs never wait behind a whole file.
fn append(temp_path: &Path, chunk: &[u8], size: u64) -> io::Result<()> {
    let mut file = File::options().create(true).append(true).mode(0o600).open(temp_path)?;
    file.write_all(chunk)?;
    if size.is_multiple_of(4 << 20) { file.sync_data() } else { Ok(()) }
}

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
use tokio::time::sleep;
use tracing::{info, warn};

use crate::{
    Shared, Unavailable,
    peers::{Offer, Request},
};

const LOOK: Duration = Duration::from_secs(2);

impl Shared {
    fn gaps(&self) -> Vec<(usize, Gap)> {
        let groups = 0..self.fed.borrow().len();
        groups
            .filter_map(|group| {
                Some((group, self.shards.gap(group).ok()?.filter(|gap| gap.since.is_some())?))
            })
            .collect()
    }

    /// Returns the time of the oldest sample that may be missing.
    pub(crate) fn lacks_since(&self) -> Option<i64> {
        let lost = self.progress.get().lost;
        let since = self
            .gaps()
            .into_iter()
            .filter_map(|(_, gap)| gap.since)
            .map(|since| since.0)
            .chain(lost)
            .min();
        since.map(|since| since - self.settings.late.0.cast_signed())
    }
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let (mut mender, mut told) = (Mender { shared, copied: HashSet::new() }, String::new());
    while mender.shared.store().is_ok() {
        match mender.look().await {
            Ok(()) => told.clear(),
            Err(Unavailable(why)) if why != told => {
                warn!(why, "this node's history is missing samples, and cannot copy them yet");
                told = why;
            }
            Err(_) => {}
        }
        sleep(LOOK).await;
    }
}

struct Mender {
    shared: Arc<Shared>,
    /// Blocks already copied, which are skipped on a retry or for another group's gap.
    copied: HashSet<(NodeId, String, u64)>,
}

impl Mender {
    async fn look(&mut self) -> Result<(), Unavailable> {
        let shared = Arc::clone(&self.shared);
        let (gaps, lost) = (shared.gaps(), shared.progress.get().lost);
        if let Some(since) = shared.lacks_since() {
            self.copy((since, i64::MAX)).await?;
            shared
                .with_store(|shared, _| {
                    gaps.into_iter()
                        .try_for_each(|(group, gap)| shared.shards.close_gap(group, gap))
                })
                .await?;
            shared
                .with_store(move |shared, _| {
                    shared.progress.change(|progress| {
                        progress.lost = progress.lost.filter(|since| Some(*since) != lost);
                    })
                })
                .await?;
            info!("copied the samples that this node had missed");
        }
        for day in shared.with_store(|_, store| Ok(store.damaged())).await? {
            if shared.others().is_empty() {
                return Err(Unavailable(
                    "a file is damaged, and there is no other node".to_owned(),
                ));
            }
            self.copied.clear();
            self.copy((*day.start(), *day.end())).await?;
            shared.with_store(move |_, store| store.mended(&day)).await?;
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
        let request = Request::Offer { to: self.shared.shards.node_id(), span, indexes };
        let mut partial = Vec::new();
        for node in self.shared.others() {
            let copied = match self.shared.ask_peer::<Offer>(node, &request).await {
                Ok(offer) if offer.is_whole => self.take(node, &offer).await,
                Ok(offer) => {
                    partial.push((node, offer));
                    continue;
                }
                Err(why) => Err(why),
            };
            let Err(why) = copied else { return Ok(()) };
            failure = Some(Unavailable(format!("node {node}: {why}")));
        }
        // While a node that may have everything is unreachable, copying from the others would only be repeated.
        failure.map_or(Ok(()), Err)?;
        for (node, offer) in partial {
            self.take(node, &offer).await?;
        }
        Ok(())
    }

    async fn take(&mut self, node: NodeId, offer: &Offer) -> Result<(), Unavailable> {
        for (part, (name, size)) in offer.parts.iter().enumerate() {
            if self.shared.room() < size.cast_signed() {
                if part == 0 {
                    return Err(Unavailable("there is not enough disk space for a copy".to_owned()));
                }
                warn!(
                    "older samples are not copied from node {node}, because there is not enough disk space"
                );
                break;
            }
            if self.copied.contains(&(node, name.clone(), *size)) {
                continue;
            }
            let draft = self.shared.store()?.draft();
            let taken = self.take_part((node, part, *size), &draft).await;
            // The file has been renamed by now, unless the copy failed.
            let _ = fs::remove_file(&draft);
            taken?;
            self.copied.insert((node, name.clone(), *size));
        }
        Ok(())
    }

    async fn take_part(
        &self,
        (node, part, size): (NodeId, usize, u64),
        draft: &Path,
    ) -> Result<(), Unavailable> {
        let (shared, to, mut offset) = (&self.shared, self.shared.shards.node_id(), 0);
        while offset < size {
            let piece: Vec<u8> =
                shared.ask_peer(node, &Request::Piece { to, part, offset }).await?;
            offset += piece.len().max(1) as u64;
            let draft = draft.to_owned();
            shared.with_store(move |_, _| append(&draft, &piece, offset)).await?;
        }
        let draft = draft.to_owned();
        let adopted = shared.with_store(move |_, store| store.adopt(&draft)).await;
        if adopted.is_err() {
            // Have the peer verify its block, so that it repairs its own copy.
            let _ = shared.ask_peer::<bool>(node, &Request::Doubt { to, part }).await;
        }
        adopted
    }
}

/// Syncs every few MiB, so that the Raft logs never wait behind a whole file.
fn append(draft: &Path, piece: &[u8], size: u64) -> io::Result<()> {
    let mut file = File::options().create(true).append(true).mode(0o600).open(draft)?;
    file.write_all(piece)?;
    if size.is_multiple_of(4 << 20) { file.sync_data() } else { Ok(()) }
}

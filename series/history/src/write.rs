//! Write path: samples are decoded, admitted and proposed to Raft.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use futures_util::{StreamExt, TryStreamExt, stream};
use raft::ProposeError;
use series::{Admission, Batch};
use tokio::{sync::OwnedSemaphorePermit, time::timeout};
use wire::{Decoded, Fault};

use crate::{History, Shared, Unavailable, WriteError};

/// Time that a write waits for a permit, and for a store that is behind.
const PATIENCE: Duration = Duration::from_secs(5);
/// Maximum number of batches of one write that are proposed concurrently.
const AT_ONCE: usize = 4;

impl History {
    /// Acquires a permit to read and store a request body, which bounds the total memory of writes.
    ///
    /// # Errors
    ///
    /// Fails if too many writes are in progress.
    pub async fn turn_to_write(&self) -> Result<OwnedSemaphorePermit, Unavailable> {
        let turn = timeout(PATIENCE, Arc::clone(&self.0.threads.writes).acquire_owned()).await;
        turn.ok()
            .and_then(Result::ok)
            .ok_or_else(|| Unavailable("too many writes are in progress; try again".to_owned()))
    }

    /// Stores the valid samples of a message, and reports the rejected ones. Returns once a majority has them.
    ///
    /// # Errors
    ///
    /// See [`WriteError`].
    pub async fn write(
        &self,
        decode: impl FnOnce() -> Result<Decoded, Fault> + Send + 'static,
    ) -> Result<Admission, WriteError> {
        self.0.write(decode).await
    }

    /// Stores the output of rules, retrying for up to `patience`, for example while there is no leader.
    ///
    /// # Errors
    ///
    /// See [`WriteError`].
    pub async fn record(&self, batch: Batch, patience: Duration) -> Result<Admission, WriteError> {
        self.0.write_own(batch, patience).await
    }
}

impl Shared {
    pub(crate) async fn write(
        self: &Arc<Self>,
        decode: impl FnOnce() -> Result<Decoded, Fault> + Send + 'static,
    ) -> Result<Admission, WriteError> {
        self.has_room().await?;
        let turn = self.threads.decoders.acquire().await;
        let admit = |shared: &Self| {
            let Decoded { batch, mut admission, .. } = decode()?;
            shared.gate.admit(shared.store()?, &batch, shared.now(), &mut admission);
            let packed: Vec<Arc<[u8]>> =
                admission.taken.drain(..).map(|batch| Batch::pack(&batch).into()).collect();
            Ok::<_, WriteError>((admission, packed))
        };
        let (admission, packed) = self.blocking(admit).await??;
        drop(turn);
        let proposals: Vec<_> =
            packed.into_iter().map(|batch| self.shards.append_samples(batch)).collect();
        stream::iter(proposals)
            .buffered(AT_ONCE)
            .try_collect::<Vec<_>>()
            .await
            .map_err(|error| not_stored(&error))?;
        self.counts.taken.fetch_add(admission.samples + admission.histograms, Relaxed);
        self.counts.refused.fetch_add(admission.refused, Relaxed);
        Ok(admission)
    }

    /// Writes samples produced by this node, retrying for up to `patience`.
    pub(crate) async fn write_own(
        self: &Arc<Self>,
        batch: Batch,
        patience: Duration,
    ) -> Result<Admission, WriteError> {
        let until = tokio::time::Instant::now() + patience;
        loop {
            let batch = batch.clone();
            match self.write(|| Ok(batch.into())).await {
                Err(_) if tokio::time::Instant::now() < until => {
                    tokio::time::sleep(Duration::from_millis(250)).await;
                }
                written => return written,
            }
        }
    }

    async fn has_room(&self) -> Result<(), Unavailable> {
        if self.is_short_of_room() {
            return Err(Unavailable(
                "the disk is nearly full, and the remaining space is reserved for health checks: free disk space".to_owned(),
            ));
        }
        // Admission reads the store, so a store that is behind applies backpressure to senders.
        if self.reach(&[self.shards.applied_indexes()[0].max(1)], PATIENCE).await {
            return Ok(());
        }
        self.store()?;
        Err(Unavailable("samples are arriving faster than this node can store them; try again".to_owned()))
    }
}

fn not_stored(error: &ProposeError) -> Unavailable {
    Unavailable(match error {
        ProposeError::DiskFull { .. } | ProposeError::OlderNodes(_) => error.to_string(),
        ProposeError::Overloaded(_) => {
            "the cluster is overloaded; send the samples again".to_owned()
        }
        ProposeError::NotLeader { .. } | ProposeError::Unknown(_) | ProposeError::Stopping(_) => {
            "the samples were not confirmed by a quorum of nodes; it is safe to send them again"
                .to_owned()
        }
    })
}

//! The listener and the store of one run of a source. The checkpoint is a record in `meta`.
//!
//! Invariant: once a run has loaded the checkpoint, no write that began earlier can replace it or change a pause.

use std::{collections::BTreeSet, sync::Arc};

use futures_util::future::BoxFuture;
use kit::source::{Listener, SourceStore};
use model::{ResourceId, WallTime, maintenance::Maintenance, pause};
use raft::{KvFence, KvSwap, Rejection, Shards};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::pending::Pending;
use crate::pauses;

const CONFLICT: &str = "another run of the source has written its checkpoint";

pub(super) struct Run {
    shards: Shards,
    id: ResourceId,
    epoch: u64,
    pending: Arc<Pending>,
    /// The record as this run last wrote it.
    record: Mutex<Value>,
}

/// Returns the key of a source's record.
pub(super) fn key(source: &ResourceId) -> String {
    format!("checkpoint/{source}")
}

impl Run {
    pub(super) fn new(
        shards: Shards,
        (id, epoch): (ResourceId, u64),
        pending: Arc<Pending>,
    ) -> Self {
        Self { shards, id, epoch, pending, record: Mutex::default() }
    }

    /// Writes this run's epoch into the record. The swap also proves that the local replica was current.
    async fn claim(&self) -> Result<Value, String> {
        let source = self.shards.local_resource(&self.id).ok_or("the source was deleted")?;
        let incarnation = source.identity.incarnation.to_string();
        let before = self.shards.active_record(&key(&self.id));
        let stored = before.as_deref().and_then(|bytes| serde_json::from_slice(bytes).ok());
        let stored: Value = stored.unwrap_or_default();
        if stored["epoch"].as_u64() > Some(self.epoch) {
            return Err(CONFLICT.to_owned());
        }
        // A source that was deleted and declared again may have lost its resources.
        let checkpoint = stored.get("checkpoint").filter(|_| stored["incarnation"] == incarnation);
        // The count makes the record differ, in case a write of this run timed out and is still in flight.
        let claims = stored["claims"].as_u64().unwrap_or(0).wrapping_add(1);
        let record = json!({
            "incarnation": incarnation, "epoch": self.epoch, "claims": claims, "checkpoint": checkpoint,
        });
        self.swap(before, &record).await?;
        Ok(record)
    }

    async fn swap(&self, before: Option<Arc<[u8]>>, after: &Value) -> Result<(), String> {
        let swap = KvSwap { key: key(&self.id), before, after: Some(encode(after)) };
        let is_written = self.shards.swap_kv(swap).await.map_err(|error| error.to_string())?;
        is_written.then_some(()).ok_or_else(|| CONFLICT.to_owned())
    }
}

impl Listener for Run {
    fn changed(&self, id: ResourceId) {
        self.pending.changed(id);
    }

    fn feed_changed(&self) {
        self.pending.feed_changed();
    }

    fn store(&self) -> Option<&dyn SourceStore> {
        Some(self)
    }
}

impl SourceStore for Run {
    fn load(&self) -> BoxFuture<'_, Result<(Value, BTreeSet<ResourceId>), String>> {
        Box::pin(async move {
            // After this, the local replicas have all that earlier runs wrote, and reject their batches.
            self.pending.flush().await;
            let mut record = self.record.lock().await;
            *record = self.claim().await?;
            // An earlier run may have removed a resource but not its pause, which would mute the next one with that id.
            pauses::end_orphans(&self.shards).await.map_err(|error| error.to_string())?;
            let of_shard = |shard| self.shards.local_ids_of_source(shard, &self.id);
            Ok((record["checkpoint"].clone(), self.shards.shard_ids().flat_map(of_shard).collect()))
        })
    }

    fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.pending.flush())
    }

    fn set_pause<'a>(
        &'a self,
        id: &'a ResourceId,
        reason: Option<&'a str>,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let name = pause::window_name(id);
            let window = reason.map(|reason| Maintenance {
                name: name.clone(),
                selector: None,
                resource_ids: [id.clone()].into(),
                starts_at: self.shards.now(),
                ends_at: WallTime::MAX,
                reason: reason.to_owned(),
            });
            let fence = KvFence { key: key(&self.id), value: encode(&*self.record.lock().await) };
            match self.shards.set_fenced_maintenance(&name, window, fence).await {
                Ok(Ok(_) | Err(Rejection::NotFound)) => Ok(()),
                Ok(Err(rejection)) => Err(rejection.to_string()),
                Err(error) => Err(error.to_string()),
            }
        })
    }

    fn save(&self, checkpoint: Value) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let mut record = self.record.lock().await;
            let before = encode(&record);
            record["checkpoint"] = checkpoint;
            self.swap(Some(before), &record).await
        })
    }
}

fn encode(record: &Value) -> Arc<[u8]> {
    record.to_string().into_bytes().into()
}

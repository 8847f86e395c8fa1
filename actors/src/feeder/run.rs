//! The listener and the store of one run of a source. The checkpoint is a record in `meta`.
//!
//! Invariant: once a run has loaded the checkpoint, no write that began earlier can replace it or change a pause.

use std::{collections::BTreeSet, sync::Arc};

use changes::Change;
use futures_util::future::BoxFuture;
use kit::source::{Listener, ReportedChange, SourceStore};
use model::{
    Resource, ResourceId, WallTime, change::CHANGE_RULES, lifecycle::LIFECYCLE_RULES,
    maintenance::Maintenance, pause,
};
use raft::{Command, Envelope, Rejection, Shards};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use store::{Collection, Limits, Prefix, Record};
use tokio::sync::Mutex;

use super::pending::Pending;
use crate::pauses;

const CONFLICT: &str = "another run of the source has written its checkpoint";

/// One record for each source.
pub(super) static CHECKPOINTS: Collection<Claim> =
    Collection::json(Prefix::Checkpoint, Limits::NONE);

/// A source's checkpoint, with the run that may change it.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Claim {
    checkpoint: Value,
    /// Makes each claim differ from the last, in case a write of the same run timed out and is still in flight.
    claims: u64,
    epoch: u64,
    incarnation: String,
}

pub(super) struct Run {
    shards: Shards,
    id: ResourceId,
    epoch: u64,
    pending: Arc<Pending>,
    /// The claim as this run last wrote it.
    claim: Mutex<Claim>,
}

impl Run {
    pub(super) fn new(
        shards: Shards,
        (id, epoch): (ResourceId, u64),
        pending: Arc<Pending>,
    ) -> Self {
        Self { shards, id, epoch, pending, claim: Mutex::default() }
    }

    /// Writes this run's epoch into the record. The swap also proves that the local replica was current.
    async fn claim(&self) -> Result<Claim, String> {
        let source = self.shards.local_resource(&self.id).ok_or("the source was deleted")?;
        let incarnation = source.identity.incarnation.to_string();
        let before = CHECKPOINTS.record(&self.shards, self.id.as_str());
        let stored = match &before {
            Some(record) => record.decode().map_err(|error| error.to_string())?,
            None => Claim::default(),
        };
        if stored.epoch > self.epoch {
            return Err(CONFLICT.to_owned());
        }
        // A source that was deleted and declared again may have lost its resources.
        let checkpoint =
            if stored.incarnation == incarnation { stored.checkpoint } else { Value::Null };
        let claims = stored.claims.wrapping_add(1);
        let claim = Claim { checkpoint, claims, epoch: self.epoch, incarnation };
        self.swap(before.as_ref(), &claim).await?;
        Ok(claim)
    }

    async fn swap(&self, before: Option<&Record<Claim>>, after: &Claim) -> Result<(), String> {
        let after = self.encode(after);
        let swapped = CHECKPOINTS.swap(&self.shards, self.id.as_str(), before, Some(&after));
        let is_written = swapped.await.map_err(|error| error.to_string())?;
        is_written.then_some(()).ok_or_else(|| CONFLICT.to_owned())
    }

    /// Infrastructure that is not monitored belongs to the source's team.
    fn to_change(&self, reported: &ReportedChange) -> Change {
        let ReportedChange { resource_id, labels, change, .. } = reported;
        let stored =
            |id: &ResourceId| Some(self.shards.local_resource(id)?.owner_labels().into_owned());
        let labels = labels.clone().or_else(|| stored(resource_id)).or_else(|| stored(&self.id));
        Change::of_resource(change_id(reported), resource_id, labels.unwrap_or_default(), change)
    }

    fn encode(&self, claim: &Claim) -> Record<Claim> {
        CHECKPOINTS.encode(self.id.as_str(), claim)
    }
}

fn change_id(reported: &ReportedChange) -> String {
    changes::derive_id(&["source", reported.resource_id.as_str(), &reported.key])
}

/// Returns the command that publishes a change under this rules version, if there is one.
fn report_command(reported: &ReportedChange, rules: u32) -> Option<Command> {
    let id = reported.resource_id.clone();
    let change = Box::new(reported.change.clone());
    if rules >= LIFECYCLE_RULES {
        return Some(Command::ReportMessage(id, change, Box::new(reported.received.clone())));
    }
    // Sinks then derive the other actions from the declarations and pauses that those cause.
    let is_published = rules >= CHANGE_RULES && reported.received.message.action.is_operation();
    is_published.then_some(Command::ReportChange(id, change))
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
            let mut claim = self.claim.lock().await;
            *claim = self.claim().await?;
            // An earlier run may have removed a resource but not its pause, which would mute the next one with that id.
            pauses::end_orphans(&self.shards).await.map_err(|error| error.to_string())?;
            let of_shard = |shard| self.shards.local_ids_of_source(shard, &self.id);
            Ok((claim.checkpoint.clone(), self.shards.shard_ids().flat_map(of_shard).collect()))
        })
    }

    fn resource(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.shards.local_resource(id)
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
                reach: Default::default(),
            });
            let fence = self.encode(&*self.claim.lock().await).fence();
            match self.shards.set_fenced_maintenance(&name, window, fence).await {
                Ok(Ok(_) | Err(Rejection::NotFound)) => Ok(()),
                Ok(Err(rejection)) => Err(rejection.to_string()),
                Err(error) => Err(error.to_string()),
            }
        })
    }

    fn record<'a>(&'a self, all: &'a [ReportedChange]) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            for batch in all.chunks(changes::BATCH_SIZE) {
                let batch = batch.iter().map(|one| self.to_change(one)).collect();
                changes::record(&self.shards, batch).await.map_err(|error| error.to_string())?;
            }
            Ok(())
        })
    }

    fn publish<'a>(&'a self, reported: &'a ReportedChange) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let id = &reported.resource_id;
            if self.shards.local_resource(id).is_none() {
                return Ok(());
            }
            let Some(command) = report_command(reported, self.shards.rules_version()) else {
                return Ok(());
            };
            let envelope =
                Envelope { request: Some(format!("change:{}", change_id(reported))), command };
            let committed = self.shards.propose(self.shards.shard_of(id), envelope).await;
            committed.map(drop).map_err(|error| error.to_string())
        })
    }

    fn save(&self, checkpoint: Value) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let mut claim = self.claim.lock().await;
            let before = self.encode(&claim);
            claim.checkpoint = checkpoint;
            self.swap(Some(&before), &claim).await
        })
    }
}

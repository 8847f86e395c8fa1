//! The resource actors of a shard and their crash counts.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use model::{Backoff, ResourceId};
use ractor::{Actor, ActorCell, ActorRef, ActorStatus, SpawnErr};

use super::message::ShardMessage;
use crate::{
    declared::ScheduledResource,
    resource::{ResourceActor, ResourceArguments, ResourceContext, ResourceMessage},
    scheduler::{SchedulerMessage, entry},
};

/// An actor that has crashed this often is restarted parked: it reports its slots but does not probe.
const PARKED_AFTER: u32 = 5;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
/// The crash count resets after this long without a crash.
const CRASH_RESET_AFTER: Duration = Duration::from_secs(600);

struct Child {
    resource: Arc<ScheduledResource>,
    /// `None` for push checks, which are not probed.
    actor: Option<ActorRef<ResourceMessage>>,
    /// Boxed, because hardly any child has one.
    crashed: Option<Box<Crashed>>,
}

impl Child {
    fn is_alive(&self) -> bool {
        let status = self.actor.as_ref().map(|actor| actor.get_status());
        status.is_some_and(|s| !matches!(s, ActorStatus::Stopping | ActorStatus::Stopped))
    }
}

struct Crashed {
    times: u32,
    last: Instant,
    reason: String,
}

/// Resource actors by resource id.
pub(super) struct Children {
    tools: Arc<ResourceContext>,
    scheduler: ActorRef<SchedulerMessage>,
    by_id: HashMap<ResourceId, Child>,
}

impl Children {
    pub(super) fn new(
        resource_context: Arc<ResourceContext>,
        scheduler: ActorRef<SchedulerMessage>,
    ) -> Self {
        Self { tools: resource_context, scheduler, by_id: HashMap::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Starts the actor of a resource and schedules its slots.
    pub(super) async fn start(
        &mut self,
        myself: &ActorRef<ShardMessage>,
        resource: Arc<ScheduledResource>,
    ) -> Result<(), SpawnErr> {
        let child = Child { resource, actor: None, crashed: None };
        self.spawn(myself, child).await
    }

    /// Handles a new or updated resource.
    pub(super) async fn declared(
        &mut self,
        myself: &ActorRef<ShardMessage>,
        resource: Arc<ScheduledResource>,
    ) -> Result<(), SpawnErr> {
        let id = resource.id().clone();
        let Some(child) = self.by_id.get_mut(&id) else {
            return self.start(myself, resource).await;
        };
        if resource.generation < child.resource.generation {
            // A duplicate of an older change.
            return Ok(());
        }
        let same_incarnation = child.resource.incarnation == resource.incarnation;
        let same_kind = child.resource.spec.check.is_probed() == resource.spec.check.is_probed();
        if !(same_incarnation && same_kind) {
            self.removed(&id);
            return self.start(myself, resource).await;
        }
        child.resource = Arc::clone(&resource);
        if let Some(actor) = &child.actor {
            // An actor that is down gets the new spec when it restarts.
            let _ = actor.cast(ResourceMessage::Updated(Arc::clone(&resource)));
        }
        let scheduled = SchedulerMessage::Schedule(entry(resource, child.actor.clone()));
        let _ = self.scheduler.cast(scheduled);
        Ok(())
    }

    /// Handles a removed resource.
    pub(super) fn removed(&mut self, id: &ResourceId) {
        let _ = self.scheduler.cast(SchedulerMessage::Unschedule(id.clone()));
        let Some(child) = self.by_id.remove(id) else { return };
        if let Some(actor) = child.actor {
            actor.stop(None);
        }
    }

    #[cfg(test)]
    pub(super) fn crash(&self, id: &ResourceId) {
        let actor = self.by_id.get(id).and_then(|child| child.actor.as_ref());
        actor
            .expect("the resource has an actor")
            .cast(ResourceMessage::Crash)
            .expect("the actor is running");
    }

    /// Records a crash. Returns the actor's resource id and the delay before its restart.
    pub(super) fn crashed(
        &mut self,
        failed_actor: &ActorCell,
        error: &str,
    ) -> Option<(ResourceId, Duration)> {
        // A linear scan, because crashes are rare and a second index would always cost memory.
        let is_it = |child: &Child| {
            child.actor.as_ref().is_some_and(|a| a.get_id() == failed_actor.get_id())
        };
        let (id, child) = self.by_id.iter_mut().find(|(_, child)| is_it(child))?;
        let previous =
            child.crashed.take().filter(|crash| crash.last.elapsed() <= CRASH_RESET_AFTER);
        let times = previous.map_or(0, |crash| crash.times) + 1;
        let crashed = Crashed { times, last: Instant::now(), reason: error.to_owned() };
        child.crashed = Some(Box::new(crashed));
        Some((id.clone(), BACKOFF.delay(times - 1)))
    }

    /// Restarts a crashed actor, unless its resource has been removed.
    pub(super) async fn restart(
        &mut self,
        myself: &ActorRef<ShardMessage>,
        id: &ResourceId,
    ) -> Result<(), SpawnErr> {
        // The resource may have been recreated in the meantime, with a new actor.
        if self.by_id.get(id).is_some_and(Child::is_alive) {
            return Ok(());
        }
        match self.by_id.remove(id) {
            Some(child) => self.spawn(myself, child).await,
            None => Ok(()),
        }
    }

    async fn spawn(
        &mut self,
        myself: &ActorRef<ShardMessage>,
        mut child: Child,
    ) -> Result<(), SpawnErr> {
        let id = child.resource.id().clone();
        if child.resource.spec.check.is_probed() {
            let too_often = child.crashed.as_ref().filter(|crash| crash.times >= PARKED_AFTER);
            let parked = too_often.map(|crash| crash.reason.clone());
            let (resource, resource_context) =
                (Arc::clone(&child.resource), Arc::clone(&self.tools));
            let arguments = ResourceArguments { resource, tools: resource_context, parked };
            let (actor, _) =
                Actor::spawn_linked(None, ResourceActor, arguments, myself.get_cell()).await?;
            child.actor = Some(actor);
        }
        let scheduled = entry(Arc::clone(&child.resource), child.actor.clone());
        let _ = self.scheduler.cast(SchedulerMessage::Schedule(scheduled));
        self.by_id.insert(id, child);
        Ok(())
    }
}

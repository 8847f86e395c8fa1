//! The scheduler of a shard: one timer wheel that notifies resource actors when a slot is due.
//!
//! Slots are due by shard time. Phases are derived from the resource ids, so checks are spread evenly. A late slot
//! still runs, until the next one is due. First and late slots are paced, because a start makes those of all resources
//! due at once.

mod pace;
#[cfg(test)]
mod tests;
mod wheel;

use std::sync::Arc;

use model::ResourceId;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::{sync::mpsc, task::JoinHandle};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::{declared::ScheduledResource, report::Reporter};
pub(crate) use pace::StartPacer;
use raft::Leadership;
pub(crate) use wheel::Entry;
use wheel::{Runner, Wheel, WheelCommand};

/// A message to the scheduler.
pub(crate) enum SchedulerMessage {
    /// Schedules a resource's slots on this actor, replacing any existing entry.
    Schedule(Entry),
    /// Unschedules a resource.
    Unschedule(ResourceId),
    /// The wheel has ended, which is expected only when the shard stops.
    WheelEnded,
}

pub(crate) struct SchedulerArguments {
    pub(crate) leadership: Leadership,
    pub(crate) reporter: Reporter,
    pub(crate) pace: StartPacer,
}

pub(crate) struct Scheduler;

pub(crate) struct SchedulerState {
    orders: mpsc::UnboundedSender<WheelCommand>,
    /// Stops the wheel.
    wheel: Option<DropGuard>,
    /// Completes when the wheel has stopped.
    ended: JoinHandle<()>,
}

impl Actor for Scheduler {
    type Msg = SchedulerMessage;
    type State = SchedulerState;
    type Arguments = SchedulerArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<SchedulerMessage>,
        arguments: SchedulerArguments,
    ) -> Result<SchedulerState, ActorProcessingErr> {
        // Bounded by the number of resources: each has at most a few commands in flight.
        let (commands, received) = mpsc::unbounded_channel();
        let stop = CancellationToken::new();
        let SchedulerArguments { leadership, reporter, pace: start_pacer } = arguments;
        let wheel = Wheel::new(leadership, reporter, start_pacer);
        let turning =
            tokio::spawn(stop.clone().run_until_cancelled_owned(wheel.run_loop(received)));
        let ended = tokio::spawn(async move {
            if !matches!(turning.await, Ok(None)) {
                let _ = myself.cast(SchedulerMessage::WheelEnded);
            }
        });
        Ok(SchedulerState { orders: commands, wheel: Some(stop.drop_guard()), ended })
    }

    async fn handle(
        &self,
        _myself: ActorRef<SchedulerMessage>,
        message: SchedulerMessage,
        state: &mut SchedulerState,
    ) -> Result<(), ActorProcessingErr> {
        let command = match message {
            SchedulerMessage::Schedule(entry) => WheelCommand::Schedule(entry),
            SchedulerMessage::Unschedule(id) => WheelCommand::Unschedule(id),
            SchedulerMessage::WheelEnded => return Err("the timer wheel has stopped".into()),
        };
        state.orders.send(command).map_err(|_| "the timer wheel has stopped".into())
    }

    /// Waits for the wheel to stop. If it kept running on another thread, it would find the resource actors gone and
    /// report them as crashed.
    async fn post_stop(
        &self,
        _myself: ActorRef<SchedulerMessage>,
        state: &mut SchedulerState,
    ) -> Result<(), ActorProcessingErr> {
        drop(state.wheel.take());
        let _ = (&mut state.ended).await;
        Ok(())
    }
}

/// Builds an entry for a resource and its actor; `None` for a push check.
pub(crate) fn entry(resource: Arc<ScheduledResource>, runner: Option<Runner>) -> Entry {
    Entry { resource, runner }
}

//! The timer wheel. A task rather than an actor, because it waits for both timers and commands.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures_util::{
    StreamExt,
    future::{BoxFuture, OptionFuture},
};
use model::{Millis, Miss, ResourceId, ShardTime};
use ractor::ActorRef;
use raft::{Leadership, ReportBody, bug, failpoint};
use tokio::{
    sync::mpsc,
    time::{Instant, interval},
};
use tokio_util::time::{DelayQueue, delay_queue};

use super::pace::StartPacer;
use crate::{
    admission::Permit,
    declared::ScheduledResource,
    report::{BRIEF_DELAY, Reporter},
    resource::ResourceMessage,
};

/// Timers fire at multiples of this many milliseconds of the boot clock. Slots due within one tick run together, so an
/// idle CPU wakes once for all of them.
const TICK_MS: u64 = 4;
/// Interval at which the timer clock is compared with shard time, to detect a suspend.
const SUSPEND_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A delay longer than this means that the node was paused, so all other slots are late, too.
const PAUSE_THRESHOLD: Millis = Millis::from_secs(1);

/// The actor that runs the checks of a resource.
pub(crate) type Runner = ActorRef<ResourceMessage>;

/// A scheduled resource.
pub(crate) struct Entry {
    pub(crate) resource: Arc<ScheduledResource>,
    /// `None` for push checks, whose slots are only closed.
    pub(crate) runner: Option<Runner>,
}

/// A command to the wheel.
pub(super) enum WheelCommand {
    Schedule(Entry),
    Unschedule(ResourceId),
}

struct Armed {
    entry: Entry,
    key: delay_queue::Key,
    slot: u64,
    /// True if the slot has been given a start time by the node's pacer.
    is_paced: bool,
}

/// The timers of one shard.
pub(super) struct Wheel {
    leadership: Leadership,
    reporter: Reporter,
    pace: StartPacer,
    queue: DelayQueue<ResourceId>,
    armed: HashMap<ResourceId, Armed>,
    /// While the node is short of CPU, no slot starts until this resolves.
    paused: Option<BoxFuture<'static, ()>>,
}

impl Wheel {
    pub(super) fn new(leadership: Leadership, reporter: Reporter, start_pacer: StartPacer) -> Self {
        Self {
            leadership,
            reporter,
            pace: start_pacer,
            queue: DelayQueue::new(),
            armed: HashMap::new(),
            paused: None,
        }
    }

    /// Runs until the command channel closes.
    pub(super) async fn run_loop(mut self, mut commands: mpsc::UnboundedReceiver<WheelCommand>) {
        let mut compared = interval(SUSPEND_CHECK_INTERVAL);
        let mut before = (Instant::now(), self.now());
        loop {
            let is_running = self.paused.is_none() && !self.queue.is_empty();
            tokio::select! {
                _ = compared.tick() => before = self.wake(before),
                command = commands.recv() => match command {
                    Some(WheelCommand::Schedule(entry)) => self.schedule(entry),
                    Some(WheelCommand::Unschedule(id)) => self.unschedule(&id),
                    None => return,
                },
                Some(()) = OptionFuture::from(self.paused.as_mut()) => self.paused = None,
                Some(expired) = self.queue.next(), if is_running => {
                    self.due(expired.into_inner());
                }
            }
        }
    }

    /// Runs the slots that became due during a suspend: timers stop while the machine sleeps, but shard time does not.
    fn wake(&mut self, (then, at): (Instant, ShardTime)) -> (Instant, ShardTime) {
        let slept = self.now().since(at).as_duration().saturating_sub(then.elapsed());
        if slept > PAUSE_THRESHOLD.as_duration() {
            let all: Vec<ResourceId> = self.armed.keys().cloned().collect();
            for id in all {
                if let Some(armed) = self.armed.get_mut(&id) {
                    self.queue.remove(&armed.key);
                    armed.is_paced = false;
                }
                self.due(id);
            }
        }
        (Instant::now(), self.now())
    }

    fn now(&self) -> ShardTime {
        self.leadership.shard_time(self.reporter.shards.clock().boot_millis())
    }

    /// Converts a shard time to a timer instant.
    fn instant(&self, at: ShardTime) -> Instant {
        Instant::now() + at.since(self.now()).as_duration()
    }

    /// Returns the tick at or after a shard time.
    fn tick_at(&self, at: ShardTime) -> Instant {
        let boot = self.reporter.shards.clock().boot_millis();
        let left = at.since(self.leadership.shard_time(boot));
        Instant::now() + Duration::from_millis(until_tick(boot, left.0))
    }

    fn schedule(&mut self, entry: Entry) {
        let id = entry.resource.id().clone();
        let previous = self.armed.remove(&id);
        if let Some(previous) = &previous {
            self.queue.remove(&previous.key);
        }
        let slot = self.first_slot(&entry, previous.as_ref());
        let at = self.start_of(&entry, slot);
        let key = self.queue.insert_at(id.clone(), at);
        self.armed.insert(id, Armed { entry, key, slot, is_paced: true });
    }

    /// Returns the slot to run next: the current one, late, unless it has already run.
    fn first_slot(&self, entry: &Entry, previous: Option<&Armed>) -> u64 {
        let ScheduledResource { incarnation, epoch, next, .. } = &*entry.resource;
        let same_epoch = |armed: &&Armed| {
            armed.entry.resource.incarnation == *incarnation && armed.entry.resource.epoch == *epoch
        };
        if let Some(previous) = previous.filter(same_epoch) {
            return previous.slot;
        }
        let current = epoch.current(self.now()).unwrap_or(0);
        current.max(*next) + u64::from(bug!("bug-skip-slot"))
    }

    /// Returns the start time of a slot. A first or late slot, as all are after a takeover, reserves one from the
    /// node's pacer. If none is free within half of the slot's remaining time, the start is derived from its phase.
    fn start_of(&self, entry: &Entry, slot: u64) -> Instant {
        let epoch = &entry.resource.epoch;
        let (now, due) = (self.now(), epoch.due(slot));
        if due > now && slot > 0 {
            return self.tick_at(due);
        }
        let half = epoch.due(slot + 1).since(due.max(now)).as_duration() / 2;
        let share = f64::from(u32::try_from(epoch.phase.0 % 1_000).unwrap_or(0)) / 1_000.0;
        let start = Instant::now();
        let paced_start =
            self.pace.reserve(start, half).unwrap_or_else(|| start + half.mul_f64(share));
        paced_start.max(self.tick_at(due))
    }

    fn unschedule(&mut self, id: &ResourceId) {
        if let Some(armed) = self.armed.remove(id) {
            self.queue.remove(&armed.key);
        }
    }

    fn due(&mut self, id: ResourceId) {
        let Some(mut armed) = self.armed.remove(&id) else { return };
        let now = self.now();
        let epoch = armed.entry.resource.epoch;
        if epoch.due(armed.slot) <= now {
            // Timers may fire late. Only the current slot runs; its report accounts for the earlier ones.
            let slot = epoch.current(now).unwrap_or(armed.slot).max(armed.slot);
            if armed.entry.runner.is_some() {
                self.reporter.count_shed(slot - armed.slot);
            }
            if !armed.is_paced && now.since(epoch.due(slot)) > PAUSE_THRESHOLD {
                // After a pause of this node all slots are due at once, and they may share targets.
                (armed.slot, armed.is_paced) = (slot, true);
                let at = self.start_of(&armed.entry, slot);
                return self.arm(id, armed, at);
            }
            self.run(&armed.entry, slot);
            (armed.slot, armed.is_paced) = (slot + 1, false);
        }
        let at = self.tick_at(epoch.due(armed.slot));
        self.arm(id, armed, at);
    }

    fn arm(&mut self, id: ResourceId, mut armed: Armed, at: Instant) {
        armed.key = self.queue.insert_at(id.clone(), at);
        self.armed.insert(id, armed);
    }

    fn run(&mut self, entry: &Entry, slot: u64) {
        let epoch = &entry.resource.epoch;
        let Some(runner) = &entry.runner else {
            // The earlier slots have passed without a pushed report.
            return self.report(entry, slot, ReportBody::CaughtUp { reason: Miss::NoReport });
        };
        let late = self.now().since(epoch.due(slot)).as_duration();
        let due = Instant::now().checked_sub(late).unwrap_or_else(Instant::now);
        let until = self.instant(epoch.due(slot + 1));
        let message =
            |permit| ResourceMessage::Run { epoch: epoch.number, slot, due, until, permit };
        for _ in 0..failpoint!("mailbox-flood").unwrap_or_default() {
            let _ = runner.cast(message(None));
        }
        if runner.cast(message(self.admit())).is_err() {
            // The actor has crashed and has not been restarted yet.
            self.report(entry, slot, ReportBody::Missed { reason: Miss::Crashed });
        }
    }

    /// While the node is short of CPU, counts a check, and pauses at the limit.
    fn admit(&mut self) -> Option<Permit> {
        let (admission, slowdown) = (&self.pace.admission, self.reporter.shards.cpu_slowdown());
        let permit = admission.enter(slowdown)?;
        if admission.is_full(slowdown) {
            let shards = self.reporter.shards.clone();
            self.paused = Some(admission.ready(move || shards.cpu_slowdown()));
        }
        Some(permit)
    }

    fn report(&self, entry: &Entry, slot: u64, body: ReportBody) {
        let (reporter, resource) = (self.reporter.clone(), Arc::clone(&entry.resource));
        tokio::spawn(async move { reporter.commit(&resource, slot, body, BRIEF_DELAY).await });
    }
}

/// Returns the milliseconds from `boot` to the first tick that is at least `left` away.
fn until_tick(boot: u64, left: u64) -> u64 {
    let at = boot.saturating_add(left);
    let past = at % TICK_MS;
    left.saturating_add(if past == 0 { 0 } else { TICK_MS - past })
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use model::{ShardId, WallTime};
    use proptest::prelude::*;
    use raft::{Clock, SystemClock};

    use super::*;
    use crate::{metrics::Metrics, report::collect, scheduler::tests::shard};

    /// A clock that can jump forward, as it does during a suspend.
    #[derive(Clone)]
    struct JumpingClock(Arc<(SystemClock, AtomicU64)>);

    impl Clock for JumpingClock {
        fn wall(&self) -> WallTime {
            self.0.0.wall()
        }

        fn boot(&self) -> u64 {
            self.0.0.boot()
        }

        fn boot_millis(&self) -> u64 {
            self.0.0.boot_millis() + self.0.1.load(Ordering::Relaxed)
        }
    }

    #[tokio::test]
    async fn slots_are_paced_after_a_suspend() {
        let clock = JumpingClock(Arc::new((SystemClock::new(), AtomicU64::new(0))));
        let (shards, leadership, mut scheduled_resource) = shard(clock.clone()).await;
        let (id, interval) = (scheduled_resource.id().clone(), 10_000);
        scheduled_resource.epoch.interval = Millis(interval);
        let collector = collect(shards.clone(), Metrics::default());
        let of_term = (ShardId(0), leadership.term);
        let reporter = Reporter::new(shards.clone(), Metrics::default(), collector, of_term);
        let mut wheel = Wheel::new(leadership, reporter, StartPacer::for_this_machine());
        wheel.schedule(Entry { resource: Arc::new(scheduled_resource), runner: None });
        let now = |wheel: &Wheel| (wheel.armed[&id].slot, wheel.armed[&id].is_paced);
        let first = now(&wheel).0;
        wheel.due(id.clone());
        // The first slot is not due yet or has run; either way, later slots are not paced.
        wheel.armed.get_mut(&id).unwrap().is_paced = false;
        let (before, waits) = ((Instant::now(), wheel.now()), now(&wheel));
        wheel.wake(before);
        assert_eq!(now(&wheel), waits, "there was no suspend");
        clock.0.1.store(10 * interval + 2_000, Ordering::Relaxed);
        wheel.wake(before);
        let (late, placed) = now(&wheel);
        assert!(placed && late >= first + 9, "slot {late} waits for its paced start");
        wheel.due(id.clone());
        assert_eq!(now(&wheel), (late + 1, false), "the slot has run");
        shards.close().await;
    }

    proptest! {
        #[test]
        fn timer_never_fires_early_and_at_most_one_tick_late(boot: u64, left in 0u64..1 << 40) {
            let waited = until_tick(boot >> 8, left);
            prop_assert!(waited >= left && waited < left + TICK_MS);
            prop_assert!(((boot >> 8) + waited).is_multiple_of(TICK_MS));
        }
    }
}

//! The timer wheel. A task rather than an actor, because it waits for both timers and commands.
//!
//! First and late slots wait in a backlog, which runs at the node's pace, earliest deadline first. Their timers then
//! mark the last safe start, so pacing alone never makes a slot miss.

use std::{
    collections::{BTreeSet, HashMap},
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use futures_util::{
    StreamExt,
    future::{BoxFuture, OptionFuture},
};
use model::{Millis, Miss, ResourceId, ShardTime};
use ractor::ActorRef;
use raft::{Leadership, ReportBody, bug, failpoint};
use tokio::{
    sync::mpsc,
    time::{Instant, Sleep, sleep_until},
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
/// Slots that leave the backlog together, so that their reports share a log entry.
const SLOTS_PER_TURN: usize = 8;
/// A slot leaves the backlog this long before its end at the latest, or after half of its remaining time. Agents
/// accept no check in the last 5 s of a slot.
const DEADLINE_MARGIN: Millis = Millis::from_secs(8);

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
    /// True while the slot is in the backlog.
    is_paced: bool,
}

impl Armed {
    /// Returns the time at which the slot is missed unless it has started.
    fn deadline(&self) -> ShardTime {
        self.entry.resource.epoch.due(self.slot + 1)
    }
}

/// A reservation with the node's pacer.
struct Turn {
    timer: Pin<Box<Sleep>>,
    slots: usize,
}

/// The timers of one shard.
pub(super) struct Wheel {
    leadership: Leadership,
    reporter: Reporter,
    pace: StartPacer,
    queue: DelayQueue<ResourceId>,
    armed: HashMap<ResourceId, Armed>,
    /// The due slots that wait for the pacer, by deadline.
    backlog: BTreeSet<(ShardTime, ResourceId)>,
    turn: Option<Turn>,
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
            backlog: BTreeSet::new(),
            turn: None,
            paused: None,
        }
    }

    /// Runs until the command channel closes.
    pub(super) async fn run_loop(mut self, mut commands: mpsc::UnboundedReceiver<WheelCommand>) {
        let mut compared = pin!(raft::next_poll(SUSPEND_CHECK_INTERVAL));
        let mut before = (Instant::now(), self.now());
        loop {
            let is_running = self.paused.is_none() && !self.queue.is_empty();
            self.reserve_turn();
            let turn = OptionFuture::from(self.turn.as_mut().map(|turn| &mut turn.timer));
            tokio::select! {
                () = &mut compared, if !self.armed.is_empty() => {
                    compared.set(raft::next_poll(SUSPEND_CHECK_INTERVAL));
                    before = self.wake(before);
                }
                Some(()) = turn, if is_running => self.take_turn(),
                command = commands.recv() => match command {
                    Some(WheelCommand::Schedule(entry)) => self.schedule(entry),
                    Some(WheelCommand::Unschedule(id)) => drop(self.unschedule(&id)),
                    None => return,
                },
                Some(()) = OptionFuture::from(self.paused.as_mut()) => self.paused = None,
                Some(expired) = self.queue.next(), if is_running => {
                    self.expired(expired.into_inner());
                }
            }
        }
    }

    fn reserve_turn(&mut self) {
        if self.turn.is_none() && !self.backlog.is_empty() {
            let slots = self.backlog.len().min(SLOTS_PER_TURN);
            let at = self.pace.reserve(Instant::now(), slots as u32);
            self.turn = Some(Turn { timer: Box::pin(sleep_until(at)), slots });
        }
    }

    fn take_turn(&mut self) {
        for _ in 0..self.turn.take().map_or(0, |turn| turn.slots) {
            if self.paused.is_none()
                && let Some((_, id)) = self.backlog.pop_first()
                && let Some(armed) = self.unschedule(&id)
            {
                self.due(id, armed);
            }
        }
    }

    /// Runs the slots that became due during a suspend: timers stop while the machine sleeps, but shard time does not.
    fn wake(&mut self, (then, at): (Instant, ShardTime)) -> (Instant, ShardTime) {
        let slept = self.now().since(at).as_duration().saturating_sub(then.elapsed());
        if slept > PAUSE_THRESHOLD.as_duration() {
            let all: Vec<ResourceId> = self.armed.keys().cloned().collect();
            for id in all {
                if let Some(armed) = self.unschedule(&id) {
                    self.due(id, Armed { is_paced: false, ..armed });
                }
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
        let previous = self.unschedule(&id);
        let slot = self.first_slot(&entry, previous.as_ref());
        let due = entry.resource.epoch.due(slot);
        let key = self.queue.insert_at(id.clone(), self.tick_at(due));
        let armed = Armed { entry, key, slot, is_paced: false };
        if due > self.now() {
            self.armed.insert(id, armed);
        } else {
            self.queue.remove(&key);
            self.add_to_backlog(id, armed);
        }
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

    fn add_to_backlog(&mut self, id: ResourceId, armed: Armed) {
        let deadline = armed.deadline();
        let margin = (deadline.since(self.now()).0 / 2).min(DEADLINE_MARGIN.0);
        let latest = self.tick_at(ShardTime(deadline.0 - margin));
        self.backlog.insert((deadline, id.clone()));
        self.arm(id, Armed { is_paced: true, ..armed }, latest);
    }

    fn unschedule(&mut self, id: &ResourceId) -> Option<Armed> {
        let armed = self.take(id)?;
        self.queue.remove(&armed.key);
        Some(armed)
    }

    /// Removes a resource, except for its timer.
    fn take(&mut self, id: &ResourceId) -> Option<Armed> {
        let armed = self.armed.remove(id)?;
        if armed.is_paced {
            self.backlog.remove(&(armed.deadline(), id.clone()));
        }
        Some(armed)
    }

    fn expired(&mut self, id: ResourceId) {
        let Some(armed) = self.take(&id) else { return };
        if armed.slot > 0 || armed.is_paced {
            self.pace.count_unreserved(Instant::now());
        }
        self.due(id, armed);
    }

    fn due(&mut self, id: ResourceId, mut armed: Armed) {
        let now = self.now();
        let epoch = armed.entry.resource.epoch;
        if epoch.due(armed.slot) <= now {
            // Timers may fire late. Only the current slot runs; its report accounts for the earlier ones.
            let slot = epoch.current(now).unwrap_or(armed.slot).max(armed.slot);
            if armed.entry.runner.is_some() {
                self.reporter.count_shed(slot - armed.slot);
            }
            // After a declaration or a pause of this node many slots are due at once, and they may share targets.
            let needs_pacing = slot == 0 || now.since(epoch.due(slot)) > PAUSE_THRESHOLD;
            let was_paced = armed.is_paced && slot == armed.slot;
            if needs_pacing && !was_paced {
                return self.add_to_backlog(id, Armed { slot, ..armed });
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

    use model::{ResourceSpec, ShardId, WallTime, schedule::Epoch};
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

    /// Returns a wheel with resources of these ids and intervals in seconds, whose first slots are due.
    async fn wheel_with(resources: &[(&str, u64)]) -> (Wheel, JumpingClock) {
        let clock = JumpingClock(Arc::new((SystemClock::new(), AtomicU64::new(0))));
        let (shards, leadership, template) = shard(clock.clone()).await;
        let collector = collect(shards.clone(), Metrics::default());
        let of_term = (ShardId(0), leadership.term);
        let reporter = Reporter::new(shards, Metrics::default(), collector, of_term);
        let mut wheel = Wheel::new(leadership, reporter, StartPacer::for_this_machine());
        for (id, seconds) in resources {
            let interval = Millis::from_secs(*seconds);
            let epoch = Epoch { interval, phase: Millis(0), ..template.epoch };
            let spec = ResourceSpec { id: id.parse().unwrap(), ..(*template.spec).clone() };
            let resource = ScheduledResource { spec: Arc::new(spec), epoch, ..template };
            wheel.schedule(Entry { resource: Arc::new(resource), runner: None });
        }
        (wheel, clock)
    }

    fn waiting(wheel: &Wheel) -> Vec<(&str, u64)> {
        wheel.backlog.iter().map(|(_, id)| (id.as_str(), wheel.armed[id].slot)).collect()
    }

    #[tokio::test]
    async fn slots_are_paced_after_a_suspend() {
        let (mut wheel, clock) = wheel_with(&[("a", 100)]).await;
        wheel.reserve_turn();
        wheel.take_turn();
        let before = (Instant::now(), wheel.now());
        wheel.wake(before);
        assert_eq!(waiting(&wheel), [], "there was no suspend");
        clock.0.1.store(1_002_000, Ordering::Relaxed);
        wheel.wake(before);
        assert_eq!(waiting(&wheel), [("a", 10)]);
        wheel.reporter.shards.close().await;
    }

    #[tokio::test]
    async fn semantics_6_the_backlog_runs_by_deadline_and_no_slot_waits_until_its_end() {
        let (mut wheel, _) = wheel_with(&[("a", 300), ("b", 100), ("c", 200), ("d", 400)]).await;
        wheel.unschedule(&"d".parse().unwrap());
        wheel.turn = Some(Turn { timer: Box::pin(sleep_until(Instant::now())), slots: 1 });
        wheel.take_turn();
        assert_eq!(waiting(&wheel), [("c", 0), ("a", 0)]);

        let id: ResourceId = "c".parse().unwrap();
        let timer = wheel.queue.remove(&wheel.armed[&id].key);
        let end = wheel.instant(wheel.armed[&id].deadline());
        assert!(timer.deadline() + DEADLINE_MARGIN.as_duration() / 2 < end);
        wheel.expired(timer.into_inner());
        assert_eq!(wheel.armed[&id].slot, 1, "the slot has run without a turn");
        assert_eq!(waiting(&wheel), [("a", 0)]);
        wheel.reporter.shards.close().await;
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

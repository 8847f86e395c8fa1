use std::{
    sync::mpsc::{Sender, channel},
    thread,
    time::Duration,
};

use model::{Owner, ShardId, WallTime};
use parking_lot::Mutex;
use raft::{Clock, Command, Options, Precondition, Registration, Role, Shards, SystemClock};
use tokio::{
    runtime::{Builder, Runtime},
    time::timeout,
};

use super::*;
use crate::{metrics::Metrics, report::collect, shard::testing::spec};

const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// Name of the threads that run the wheel.
const WHEEL: &str = "wheel";

/// A clock that blocks callers on the wheel's threads while the gate is locked, and signals when it does.
struct BlockingClock {
    clock: SystemClock,
    blocked: Sender<()>,
    gate: Arc<Mutex<()>>,
}

impl Clock for BlockingClock {
    fn wall(&self) -> WallTime {
        self.clock.wall()
    }

    fn boot(&self) -> u64 {
        self.clock.boot()
    }

    fn boot_millis(&self) -> u64 {
        if thread::current().name() == Some(WHEEL) && self.gate.try_lock().is_none() {
            let _ = self.blocked.send(());
            drop(self.gate.lock());
        }
        self.clock.boot_millis()
    }
}

/// Opens a shard with one resource.
pub(super) async fn shard(clock: impl Clock) -> (Shards, Leadership, ScheduledResource) {
    let options = Options { clock: Arc::new(clock), ..Options::in_memory("t", 1) };
    let shards = Shards::open(options).await.unwrap();
    let (spec, owner) = (spec("a", "127.0.0.1:1"), Owner::Api);
    let registration = Registration { spec, owner, precondition: Precondition::None };
    let command = Command::Register(Box::new(registration));
    shards.propose(ShardId(0), command).await.unwrap();
    let Role::Leader(leadership) = *shards.role(ShardId(0)).borrow() else {
        panic!("this node is the leader")
    };
    let scheduled_resource = ScheduledResource::from(&*shards.resources(ShardId(0))[0]);
    (shards, leadership, scheduled_resource)
}

fn runtime(name: &str) -> Runtime {
    Builder::new_multi_thread().worker_threads(2).thread_name(name).enable_all().build().unwrap()
}

#[test]
fn stop_waits_for_a_running_wheel() {
    let (wheel, others) = (runtime(WHEEL), runtime("others"));
    let (blocked, asking) = channel();
    let gate = Arc::new(Mutex::new(()));
    let clock = BlockingClock { clock: SystemClock::new(), blocked, gate: Arc::clone(&gate) };
    let (shards, leadership, declared) = others.block_on(shard(clock));
    let metrics = Metrics::default();
    let collector = {
        let _entered = others.enter();
        collect(shards.clone(), metrics.clone())
    };
    let of_term = (ShardId(0), leadership.term);
    let reporter = Reporter::new(shards.clone(), metrics, collector, of_term);
    let arguments =
        SchedulerArguments { leadership, reporter, pace: StartPacer::for_this_machine() };
    let spawning = wheel.spawn(Actor::spawn(None, Scheduler, arguments));
    let (scheduler, _) = others.block_on(spawning).unwrap().unwrap();

    let closed = gate.lock();
    scheduler.cast(SchedulerMessage::Schedule(entry(Arc::new(declared), None))).unwrap();
    asking.recv_timeout(WAIT_TIMEOUT).unwrap();
    let mut stopping = wheel.spawn(async move { scheduler.stop_and_wait(None, None).await });
    let early = others.block_on(async { timeout(Duration::from_millis(200), &mut stopping).await });
    assert!(early.is_err(), "the scheduler stopped before its wheel");
    drop(closed);
    others.block_on(async { timeout(WAIT_TIMEOUT, stopping).await }).unwrap().unwrap().unwrap();
    others.block_on(shards.close());
}

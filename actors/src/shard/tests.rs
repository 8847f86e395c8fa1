use std::time::Duration;

use kit::{sink::EventSink, testing::StalledSink};
use model::{Millis, Owner};
use raft::{Command, Consistency, Options, Precondition, Registration, Role, Shards};
use tokio::{net::TcpListener, time::timeout};

use super::{
    testing::{build_probe, spec},
    *,
};
use crate::{
    metrics::Metrics,
    pool::Pool,
    publisher::{PublishMetrics, Sinks},
    report::{BRIEF_DELAY, collect},
    scheduler::StartPacer,
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(20);

struct Fixture {
    shards: Shards,
    supervisor: ActorRef<ShardMessage>,
    metrics: Metrics,
}

/// Starts a supervised shard with two passing resources.
async fn world() -> Fixture {
    world_with(Vec::new()).await
}

/// Like [`world`], with these sinks.
async fn world_with(sinks: Vec<Arc<dyn EventSink>>) -> Fixture {
    let shards = Shards::open(Options::in_memory("t", 1)).await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    for id in ["a", "b"] {
        let (spec, owner) = (spec(id, &address), Owner::Api);
        let registration = Registration { spec, owner, precondition: Precondition::None };
        let command = Command::Register(Box::new(registration));
        shards.propose(ShardId(0), command).await.unwrap();
    }
    let Role::Leader(leadership) = *shards.role(ShardId(0)).borrow() else {
        panic!("this node is the leader")
    };
    let metrics = Metrics::default();
    let common = Common {
        shards: shards.clone(),
        build_probe: build_probe(),
        pool: Pool::new(8, shards.stalls()),
        pace: StartPacer::for_this_machine(),
        collector: collect(shards.clone(), metrics.clone()),
        sinks: Sinks::new(sinks, PublishMetrics::default()),
        metrics: metrics.clone(),
    };
    let arguments = ShardArguments { shard: ShardId(0), leadership, common };
    let (supervisor, _) = Actor::spawn(None, ShardSupervisor, arguments).await.unwrap();
    Fixture { shards, supervisor, metrics }
}

impl Fixture {
    /// Waits until `more` further slots of a resource have ended.
    async fn slots_end(&self, id: &str, more: u64) {
        let next = self.next(id).await;
        let mut applied = self.shards.applied(ShardId(0));
        let ending = async {
            while self.next(id).await < next + more {
                applied.changed().await.unwrap();
            }
        };
        timeout(WAIT_TIMEOUT, ending)
            .await
            .unwrap_or_else(|_| panic!("the slots of {id} do not end"));
    }

    async fn next(&self, id: &str) -> u64 {
        self.resource(id).await.state.ledger.next()
    }

    async fn resource(&self, id: &str) -> Arc<model::Resource> {
        let read = self.shards.get(&id.parse().unwrap(), Consistency::Stale).await.unwrap();
        read.value.unwrap().resource
    }

    /// Returns the number of passed checks, from this node's metrics.
    fn probes(&self) -> u64 {
        let labels = crate::metrics::CheckLabels { check: "tcp".to_owned(), outcome: "ok" };
        self.metrics.checks.get_or_create(&labels).get()
    }

    async fn coverage(&self, id: &str) -> model::coverage::Coverage {
        let id = id.parse().unwrap();
        let read = self.shards.coverage(Millis::from_secs(600), Some(&id)).await.unwrap();
        read.value.unwrap().coverage
    }

    async fn stop(self) {
        self.supervisor.stop_and_wait(None, Some(WAIT_TIMEOUT)).await.unwrap();
        self.shards.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_actor_that_crashes_is_started_again_alone_and_its_slots_are_counted() {
    let fixture = world().await;
    fixture.slots_end("a", 1).await;
    let crash = ShardMessage::Crash("a".parse().unwrap());
    fixture.supervisor.cast(crash).unwrap();
    // The actor restarts after one second of backoff, in which about five slots are due.
    fixture.slots_end("a", 8).await;
    fixture.slots_end("b", 1).await;
    assert_eq!(fixture.metrics.restarts.get(), 1);
    let (crashed, other) = (fixture.coverage("a").await, fixture.coverage("b").await);
    assert!(crashed.adds_up() && other.adds_up(), "{crashed:?} {other:?}");
    let missed = crashed.missed.get(&model::Miss::Crashed).copied().unwrap_or(0);
    assert!(missed >= 1, "{crashed:?}");
    assert_eq!(other.missed.get(&model::Miss::Crashed), None, "{other:?}");
    let healthy = fixture.shards.get(&"a".parse().unwrap(), Consistency::Stale).await.unwrap();
    assert_eq!(healthy.value.unwrap().resource.status(), model::HealthStatus::Healthy);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_resource_is_no_longer_probed() {
    let fixture = world().await;
    fixture.slots_end("b", 1).await;
    let removal = raft::Removal {
        id: "b".parse().unwrap(),
        owner: Owner::Api,
        precondition: Precondition::None,
    };
    fixture.shards.remove(removal, None).await.unwrap();
    fixture.slots_end("a", 3).await;
    let checks = fixture.metrics.stale.get();
    fixture.slots_end("a", 5).await;
    assert_eq!(fixture.metrics.stale.get(), checks, "reports of the removed resource still come");
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn batched_reports_commit_in_order_and_none_is_lost_at_a_stop() {
    let fixture = world().await;
    fixture.slots_end("a", 5).await;
    fixture.supervisor.stop_and_wait(None, Some(WAIT_TIMEOUT)).await.unwrap();
    for id in ["a", "b"] {
        // A report that was reordered, or dropped at the stop, would count as missed.
        let coverage = fixture.coverage(id).await;
        assert!(coverage.adds_up() && coverage.missed.is_empty(), "{coverage:?}");
    }
    let probes: u64 = fixture.probes();
    let ended = fixture.coverage("a").await.ok + fixture.coverage("b").await.ok;
    assert_eq!(probes, ended, "a probe ended and its slot is still open");
    fixture.shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_23_checks_continue_while_a_stop_waits_for_an_unresponsive_sink() {
    let sink = Arc::new(StalledSink::default());
    let fixture = world_with(vec![Arc::clone(&sink) as Arc<dyn EventSink>]).await;
    timeout(WAIT_TIMEOUT, sink.taken.notified()).await.expect("the sink receives events");
    fixture.slots_end("a", 1).await;
    let next = fixture.next("a").await;
    fixture.supervisor.stop_and_wait(None, Some(WAIT_TIMEOUT)).await.unwrap();
    let more = fixture.next("a").await - next;
    assert!(more >= 3, "{more} slots ended within two seconds");
    fixture.shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_of_many_slots_share_an_entry() {
    let fixture = world().await;
    fixture.slots_end("a", 3).await;
    let Role::Leader(leadership) = *fixture.shards.role(ShardId(0)).borrow() else {
        panic!("this node is the leader")
    };
    let (shards, metrics) = (fixture.shards.clone(), fixture.metrics.clone());
    let collector = collect(shards.clone(), metrics.clone());
    let of_term = (ShardId(0), leadership.term);
    let reporter = Reporter::new(shards, metrics, collector, of_term);
    let resource = ScheduledResource::from(&*fixture.resource("a").await);
    let body = raft::ReportBody::Missed { reason: model::Miss::Overload };
    let commits = (0..100).map(|_| reporter.commit(&resource, 0, body.clone(), BRIEF_DELAY));
    let before = *fixture.shards.applied(ShardId(0)).borrow();
    futures_util::future::join_all(commits).await;
    let entries = fixture.shards.applied(ShardId(0)).borrow().0 - before.0;
    // Reports of the two resources add further entries.
    assert!(entries <= 10, "{entries} entries for a hundred reports");
    fixture.stop().await;
}

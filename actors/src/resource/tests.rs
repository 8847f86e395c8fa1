//! Tests of one resource actor, with slots triggered by the test.

use std::time::Duration;

use model::{CheckSpec, Owner, ShardId, check::RunsOn};
use raft::{Command, Options, Precondition, Registration, Role, Shards};
use tokio::{
    net::{TcpListener, TcpStream},
    time::timeout,
};

use super::*;
use crate::{
    metrics::{CheckLabels, Metrics},
    report::collect,
    shard::testing::{build_probe, spec},
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(20);

struct Fixture {
    shards: Shards,
    metrics: Metrics,
    target: TcpListener,
    actor: ActorRef<ResourceMessage>,
}

/// Starts an actor with a TCP check, which optionally expects a response, of a listening target.
async fn bench(expect: Option<&str>) -> Fixture {
    let check = |address| serde_json::json!({"address": address, "expect": expect});
    bench_of(|address| CheckSpec::new("tcp", &check(address), RunsOn::Anywhere)).await
}

/// Starts an actor with this check of a listening target.
async fn bench_of(check: impl FnOnce(String) -> CheckSpec) -> Fixture {
    let shards = Shards::open(Options::in_memory("t", 1)).await.unwrap();
    let target = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = target.local_addr().unwrap().to_string();
    let mut spec = spec("a", &address);
    spec.timeout = Millis::from_secs(60);
    spec.check = check(address);
    // Resources from the configuration file may refer to files on the node.
    let (owner, precondition) = (Owner::Config, Precondition::None);
    let registration = Registration { spec, owner, precondition };
    let command = Command::Register(Box::new(registration));
    shards.propose(ShardId(0), command).await.unwrap();
    let Role::Leader(leadership) = *shards.role(ShardId(0)).borrow() else {
        panic!("this node is the leader")
    };
    let metrics = Metrics::default();
    let collector = collect(shards.clone(), metrics.clone());
    let of_term = (ShardId(0), leadership.term);
    let reporter = Reporter::new(shards.clone(), metrics.clone(), collector, of_term);
    let resource_context = Arc::new(ResourceContext {
        build_probe: build_probe(),
        pool: Pool::new(8, shards.stalls()),
        reporter,
    });
    let resource = Arc::new(declared(&shards));
    let arguments = ResourceArguments { resource, tools: resource_context, parked: None };
    let (actor, _) = Actor::spawn(None, ResourceActor, arguments).await.unwrap();
    Fixture { shards, metrics, target, actor }
}

fn declared(shards: &Shards) -> ScheduledResource {
    ScheduledResource::from(&*shards.resources(ShardId(0))[0])
}

impl Fixture {
    fn run(&self, epoch: u32, slot: u64) {
        let (due, until) = (Instant::now(), Instant::now() + WAIT_TIMEOUT);
        self.actor.cast(ResourceMessage::Run { epoch, slot, due, until, permit: None }).unwrap();
    }

    /// Triggers a slot once it is due; the shard rejects earlier reports.
    async fn run_due(&self, slot: u64) {
        let Role::Leader(leadership) = *self.shards.role(ShardId(0)).borrow() else {
            panic!("this node is the leader");
        };
        let epoch = declared(&self.shards).epoch;
        let now = || leadership.shard_time(self.shards.clock().boot_millis());
        while now() < epoch.due(slot) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        self.run(epoch.number, slot);
    }

    /// Waits until the target is probed.
    async fn probed(&self) -> TcpStream {
        let accepted = timeout(WAIT_TIMEOUT, self.target.accept()).await;
        accepted.expect("the target is probed").unwrap().0
    }

    /// Waits until the resource's health reason satisfies the predicate.
    async fn until(&self, displayed: impl Fn(&str) -> bool) {
        let reason = || self.shards.resources(ShardId(0))[0].state.health.reason();
        let looking = async {
            while !displayed(&reason()) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(WAIT_TIMEOUT, looking)
            .await
            .unwrap_or_else(|_| panic!("the reason is {:?}", reason()));
    }

    fn reported(&self) -> u64 {
        let count = |outcome| {
            self.metrics
                .checks
                .get_or_create(&CheckLabels { check: "tcp".to_owned(), outcome })
                .get()
        };
        ["ok", "failed", "missed"].into_iter().map(count).sum()
    }

    async fn end(self) {
        self.actor.stop_and_wait(None, Some(WAIT_TIMEOUT)).await.unwrap();
        self.shards.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn late_slot_of_the_old_schedule_does_not_block_the_new_one() {
    let fixture = bench(None).await;
    let mut updated = declared(&fixture.shards);
    let previous = updated.epoch.number;
    updated.epoch.number += 1;
    fixture.actor.cast(ResourceMessage::Updated(Arc::new(updated))).unwrap();
    fixture.run(previous, 60_000);
    for slot in 0..3 {
        fixture.run(previous + 1, slot);
        fixture.probed().await;
    }
    fixture.end().await;
}

#[tokio::test]
async fn semantics_23_unresponsive_target_does_not_delay_a_stop_and_its_slot_is_left_to_the_next_leader()
 {
    let fixture = bench(Some("hello")).await;
    fixture.run(declared(&fixture.shards).epoch.number, 0);
    let _silent = fixture.probed().await;
    tokio::time::pause();
    let began = Instant::now();
    fixture.actor.stop_and_wait(None, Some(WAIT_TIMEOUT)).await.unwrap();
    assert!(began.elapsed() < Duration::from_secs(3), "it took {:?}", began.elapsed());
    tokio::time::resume();
    assert_eq!(fixture.reported(), 0);
    fixture.shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resource_that_cannot_be_checked_shows_why_and_is_checked_once_it_can_be() {
    let directory = tempfile::tempdir().unwrap();
    let token = directory.path().join("token");
    let file = token.display().to_string();
    let fixture = bench_of(|address| http(&format!("http://{address}/"), Some(&file))).await;
    fixture.run_due(0).await;
    fixture.until(|reason| reason.starts_with("cannot be checked: cannot read ")).await;
    std::fs::write(&token, "s3cret").unwrap();
    fixture.run_due(1).await;
    drop(fixture.probed().await);
    fixture.until(|reason| reason.starts_with("connection ")).await;
    fixture.end().await;
    let nowhere = |_| http("http://127.0.0.1:99999/", None);
    let fixture = bench_of(nowhere).await;
    fixture.run_due(0).await;
    fixture.until(|reason| reason.contains("invalid port")).await;
    fixture.end().await;
}

fn http(url: &str, token: Option<&str>) -> CheckSpec {
    let mut check = serde_json::json!({"url": url});
    if let Some(file) = token {
        check["bearer_token_file"] = file.into();
    }
    CheckSpec::new("http", &check, RunsOn::Anywhere)
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_steady_result_waits_and_never_until_the_next_check_or_staleness() {
    let fixture = bench(None).await;
    fixture.run_due(0).await;
    fixture.until(|reason| !reason.contains("not checked")).await;
    let mut row = Arc::unwrap_or_clone(fixture.shards.resources(ShardId(0)).remove(0));
    Arc::make_mut(&mut row.spec).policy.stale_after = Millis::from_secs(90);
    let delay = |outcome, age, left| {
        let (metrics, observed_at) = Default::default();
        let body = ReportBody::Result { outcome, metrics, observed_at };
        let now = row.state.heard.plus(Millis::from_secs(age));
        delay::of(&row, &body, now, Duration::from_secs(left)).as_millis()
    };
    let steady = [(30, 30), (30, 2), (87, 30), (95, 30)];
    assert_eq!(
        steady.map(|(age, left)| delay(model::Outcome::passed(), age, left)),
        [1_000, 200, 300, 0]
    );
    assert_eq!(delay(model::Outcome::critical("refused"), 30, 30), 0);
    fixture.end().await;
}

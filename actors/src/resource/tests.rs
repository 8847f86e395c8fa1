//! Tests of one resource actor, with slots triggered by the test.

use std::time::Duration;

use model::{CheckSpec, Owner, ShardId, check::Runs};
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

const LIMIT: Duration = Duration::from_secs(20);

struct Bench {
    shards: Shards,
    metrics: Metrics,
    target: TcpListener,
    actor: ActorRef<ResourceMessage>,
}

/// Starts an actor with a TCP check, which optionally expects a response, of a listening target.
async fn bench(expect: Option<&str>) -> Bench {
    let check = |address| serde_json::json!({"address": address, "expect": expect});
    bench_of(|address| CheckSpec::new("tcp", &check(address), Runs::Anywhere)).await
}

/// Starts an actor with this check of a listening target.
async fn bench_of(check: impl FnOnce(String) -> CheckSpec) -> Bench {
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
    let Role::Leader(leadership) = *shards.role(ShardId(0)).borrow() else { panic!("this node is the leader") };
    let metrics = Metrics::default();
    let collector = collect(shards.clone(), metrics.clone());
    let of_term = (ShardId(0), leadership.term);
    let reporter = Reporter::new(shards.clone(), metrics.clone(), collector, of_term);
    let tools = Arc::new(Tools {
        build_probe: build_probe(),
        pool: Pool::new(8, shards.stalls()),
        reporter,
    });
    let resource = Arc::new(declared(&shards));
    let arguments = ResourceArguments { resource, tools, parked: None };
    let (actor, _) = Actor::spawn(None, ResourceActor, arguments).await.unwrap();
    Bench { shards, metrics, target, actor }
}

fn declared(shards: &Shards) -> Declared {
    Declared::from(&*shards.resources(ShardId(0))[0])
}

impl Bench {
    fn run(&self, epoch: u32, slot: u64) {
        let (due, until) = (Instant::now(), Instant::now() + LIMIT);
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
        let asked = timeout(LIMIT, self.target.accept()).await;
        asked.expect("the target is probed").unwrap().0
    }

    /// Waits until the resource's health reason satisfies the predicate.
    async fn until(&self, shown: impl Fn(&str) -> bool) {
        let reason = || self.shards.resources(ShardId(0))[0].state.health.reason();
        let looking = async {
            while !shown(&reason()) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(LIMIT, looking).await.unwrap_or_else(|_| panic!("the reason is {:?}", reason()));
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
        self.actor.stop_and_wait(None, Some(LIMIT)).await.unwrap();
        self.shards.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_slot_of_the_former_schedule_keeps_none_of_the_new_one_from_running() {
    let bench = bench(None).await;
    let mut anew = declared(&bench.shards);
    let former = anew.epoch.number;
    anew.epoch.number += 1;
    bench.actor.cast(ResourceMessage::Redeclared(Arc::new(anew))).unwrap();
    bench.run(former, 60_000);
    for slot in 0..3 {
        bench.run(former + 1, slot);
        bench.probed().await;
    }
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_23_a_silent_target_holds_up_no_stop_and_its_slot_is_left_to_the_next_leader() {
    let bench = bench(Some("hello")).await;
    bench.run(declared(&bench.shards).epoch.number, 0);
    let _silent = bench.probed().await;
    let began = Instant::now();
    bench.actor.stop_and_wait(None, Some(LIMIT)).await.unwrap();
    assert!(began.elapsed() < Duration::from_secs(3), "it took {:?}", began.elapsed());
    assert_eq!(bench.reported(), 0);
    bench.shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resource_that_cannot_be_checked_shows_why_and_is_checked_once_it_can_be() {
    let directory = tempfile::tempdir().unwrap();
    let token = directory.path().join("token");
    let file = token.display().to_string();
    let bench = bench_of(|address| http(&format!("http://{address}/"), Some(&file))).await;
    bench.run_due(0).await;
    bench.until(|reason| reason.starts_with("cannot be checked: cannot read ")).await;
    std::fs::write(&token, "s3cret").unwrap();
    bench.run_due(1).await;
    drop(bench.probed().await);
    bench.until(|reason| reason.starts_with("connection ")).await;
    bench.end().await;
    let nowhere = |_| http("http://127.0.0.1:99999/", None);
    let bench = bench_of(nowhere).await;
    bench.run_due(0).await;
    bench.until(|reason| reason.contains("invalid port")).await;
    bench.end().await;
}

fn http(url: &str, token: Option<&str>) -> CheckSpec {
    let mut check = serde_json::json!({"url": url});
    if let Some(file) = token {
        check["bearer_token_file"] = file.into();
    }
    CheckSpec::new("http", &check, Runs::Anywhere)
}

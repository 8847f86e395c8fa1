//! Tests that exactly the resources a source discovers reach the shards, across restarts.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use futures_util::future::BoxFuture;
use kit::source::{Feed, Found, Listener, Look, Sight};
use model::{
    HealthStatus, Millis, Owner, ResourceSpec, ResourceType,
    sighting::{Fault, Sighting},
};
use raft::{Command, Options, Precondition, Registration};
use tokio::{sync::Notify, time::timeout};

use super::*;
use crate::shard::testing::spec;

const LIMIT: Duration = Duration::from_secs(20);

/// A mock source whose resources the test controls.
#[derive(Default)]
struct Meadow {
    sheep: Mutex<BTreeMap<ResourceId, Sighting>>,
    sight: Mutex<Option<Sight>>,
    moved: Notify,
}

impl Meadow {
    fn of(count: usize) -> Arc<Self> {
        let meadow = Arc::new(Self::default());
        (0..count).for_each(|n| meadow.put(&format!("pod:{n}"), Sighting::well("grazes")));
        meadow.turn(Sight::Sees);
        meadow
    }

    fn put(&self, id: &str, sighting: Sighting) {
        let mut sheep = self.sheep.lock().unwrap_or_else(PoisonError::into_inner);
        sheep.insert(id.parse().unwrap(), sighting);
        self.moved.notify_one();
    }

    fn take(&self, id: &str) {
        self.sheep.lock().unwrap().remove(&id.parse::<ResourceId>().unwrap());
        self.moved.notify_one();
    }

    fn turn(&self, sight: Sight) {
        *self.sight.lock().unwrap() = Some(sight);
        self.moved.notify_one();
    }
}

impl Source for Meadow {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            loop {
                let ids: Vec<_> = self.sheep.lock().unwrap().keys().cloned().collect();
                ids.into_iter().for_each(|id| listener.changed(id));
                // Also report the ids that the test may remove, as a real watch would.
                (0..10).for_each(|n| listener.changed(format!("pod:{n}").parse().unwrap()));
                listener.turned();
                self.moved.notified().await;
            }
        })
    }

    fn look(&self, id: &ResourceId) -> Look {
        let Some(sighting) = self.sheep.lock().unwrap().get(id).cloned() else { return Look::Gone };
        if id.as_str().starts_with("gate:") {
            return Look::Checked(Box::new(spec(id.as_str(), "127.0.0.1:1")));
        }
        let spec = ResourceSpec::fed(id.clone(), ResourceType::KubernetesPod, id.as_str(), "pods");
        Look::There(Box::new(Found { spec, sighting, again: None, early: None, machine: None }))
    }

    fn feeds(&self) -> Vec<Feed> {
        let sight = self.sight.lock().unwrap().clone().unwrap_or(Sight::Opening);
        vec![Feed { name: "pods".to_owned(), sight }]
    }
}

/// Opens four shards and registers the source.
async fn shards() -> Shards {
    let shards = Shards::open(Options::in_memory("t", 4)).await.unwrap();
    let (spec, owner) = (spec("source:prod", "127.0.0.1:1"), Owner::Config);
    let registration = Registration { spec, owner, precondition: Precondition::None };
    shards.declare(registration, None).await.unwrap();
    shards
}

fn begin_with(shards: &Shards, meadow: &Arc<Meadow>) -> DropGuard {
    begin(shards.clone(), source(), Arc::clone(meadow) as Arc<dyn Source>)
}

fn source() -> ResourceId {
    "source:prod".parse().unwrap()
}

fn fed(shards: &Shards) -> Vec<ResourceId> {
    shards.shard_ids().flat_map(|shard| shards.fed_here(shard, &source())).collect()
}

fn status(shards: &Shards, id: &str) -> Option<HealthStatus> {
    Some(shards.here(&id.parse().unwrap())?.status())
}

async fn until(what: &str, holds: impl Fn() -> bool) {
    let waiting = async {
        while !holds() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(LIMIT, waiting).await.unwrap_or_else(|_| panic!("timed out waiting until: {what}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_source_finds_comes_into_its_shards_and_goes_with_it() {
    let (shards, meadow) = (shards().await, Meadow::of(500));
    let feeding = begin_with(&shards, &meadow);
    until("all are found", || fed(&shards).len() == 500).await;
    let lame = Fault::new("leg", "it is slow").warning(Millis(0));
    meadow.put("pod:7", Sighting::default().with(lame));
    until("the fault is reported", || status(&shards, "pod:7") == Some(HealthStatus::Warning)).await;
    meadow.take("pod:3");
    until("it is gone", || status(&shards, "pod:3").is_none()).await;
    meadow.turn(Sight::Blind("fog".to_owned()));
    until("the feed is unavailable", || status(&shards, "pod:8") == Some(HealthStatus::Unknown)).await;
    drop(feeding);
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_that_begins_again_writes_only_what_is_otherwise() {
    let (shards, meadow) = (shards().await, Meadow::of(300));
    let feeding = begin_with(&shards, &meadow);
    until("all are found", || fed(&shards).len() == 300).await;
    drop(feeding);
    let before = shards.here(&"pod:1".parse().unwrap()).unwrap();
    meadow.take("pod:2");
    meadow.put("pod:new", Sighting::default());
    let _feeding = begin_with(&shards, &meadow);
    let is_level = || status(&shards, "pod:2").is_none() && status(&shards, "pod:new").is_some();
    until("the changes in between are applied", is_level).await;
    let after = shards.here(&"pod:1".parse().unwrap()).unwrap();
    assert_eq!(after.revision(), before.revision(), "an unchanged resource is not rewritten");
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_that_was_given_up_while_nobody_watched_is_removed() {
    let (shards, meadow) = (shards().await, Meadow::of(0));
    meadow.put("gate:north", Sighting::default());
    meadow.put("gate:south", Sighting::default());
    let feeding = begin_with(&shards, &meadow);
    until("both are declared", || fed(&shards).len() == 2).await;
    drop(feeding);
    meadow.take("gate:north");
    let _feeding = begin_with(&shards, &meadow);
    until("one is gone", || status(&shards, "gate:north").is_none()).await;
    assert!(shards.here(&"gate:south".parse().unwrap()).unwrap().spec.check.is_probed());
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_removed_before_a_whole_list_was_seen() {
    let (shards, meadow) = (shards().await, Meadow::of(50));
    let feeding = begin_with(&shards, &meadow);
    until("all are found", || fed(&shards).len() == 50).await;
    drop(feeding);
    let partial = Meadow::of(10);
    partial.turn(Sight::Opening);
    let _feeding = begin_with(&shards, &partial);
    // Nothing is reported while the list is incomplete; the final count shows that this resource was evaluated.
    partial.put("pod:last", Sighting::default());
    sleep(Duration::from_millis(300)).await;
    assert_eq!(fed(&shards).len(), 50);
    partial.turn(Sight::Sees);
    until("the others are gone", || fed(&shards).len() == 11).await;
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_source_found_goes_once_it_is_declared_no_more() {
    let (shards, meadow) = (shards().await, Meadow::of(20));
    let feeding = begin_with(&shards, &meadow);
    until("all are found", || fed(&shards).len() == 20).await;
    drop(feeding);
    let (id, owner) = (source(), Owner::Config);
    let removal = raft::Removal { id, owner, precondition: Precondition::None };
    shards.propose(shards.shard_of(&source()), Command::Remove(removal)).await.unwrap();
    let looking = shards.shard_ids().map(|shard| orphans::remove(shards.clone(), shard));
    let looking = tokio::spawn(futures_util::future::join_all(looking.collect::<Vec<_>>()));
    until("nothing is left", || fed(&shards).is_empty()).await;
    looking.abort();
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_5_a_parent_that_is_down_is_told_across_shards_and_a_circle_never() {
    let shards = shards().await;
    let on = |id: &str, parent: &str| {
        let depends_on = vec![parent.parse().unwrap()];
        let spec = ResourceSpec { depends_on, ..spec(id, "127.0.0.1:1") };
        Registration { spec, owner: Owner::Api, precondition: Precondition::None }
    };
    for (id, parent) in [("child", "root"), ("root", "none"), ("a", "b"), ("b", "a")] {
        shards.declare(on(id, parent), None).await.unwrap();
        let reason = "down".to_owned();
        let command = Command::Troubled { resource: id.parse().unwrap(), reason };
        shards.propose(shards.shard_of(&id.parse().unwrap()), command).await.unwrap();
    }
    let looking = shards.shard_ids().map(|shard| crate::roots::follow(shards.clone(), shard));
    let looking = tokio::spawn(futures_util::future::join_all(looking.collect::<Vec<_>>()));
    let cause = |id: &str| {
        let row = shards.here(&id.parse().unwrap())?;
        row.state.suppressed_by.as_ref().map(|(parent, _)| parent.to_string())
    };
    until("the child is suppressed", || cause("child").as_deref() == Some("root")).await;
    assert_eq!((cause("root"), cause("a"), cause("b")), (None, None, None));
    looking.abort();
    shards.close().await;
}

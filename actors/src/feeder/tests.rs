//! Tests that exactly the resources a source discovers reach the shards, across restarts.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use futures_util::future::BoxFuture;
use kit::source::{DiscoveredResource, Feed, FeedState, Listener, ResourceLookup};
use model::{
    HealthStatus, Millis, Owner, ResourceSpec, ResourceType,
    observation::{Fault, SourceObservation},
};
use raft::{Command, Options, Precondition, Registration};
use tokio::{sync::Notify, time::timeout};

use super::*;
use crate::shard::testing::spec;

const WAIT_TIMEOUT: Duration = Duration::from_secs(20);

/// A mock source whose resources the test controls.
#[derive(Default)]
pub(super) struct MockSource {
    resources: Mutex<BTreeMap<ResourceId, SourceObservation>>,
    sight: Mutex<Option<FeedState>>,
    changed: Notify,
}

impl MockSource {
    pub(super) fn of(count: usize) -> Arc<Self> {
        let mock = Arc::new(Self::default());
        (0..count)
            .for_each(|n| mock.put(&format!("pod:{n}"), SourceObservation::healthy("grazes")));
        mock.set_status(FeedState::Synced);
        mock
    }

    pub(super) fn put(&self, id: &str, source_observation: SourceObservation) {
        let mut resources = self.resources.lock().unwrap_or_else(PoisonError::into_inner);
        resources.insert(id.parse().unwrap(), source_observation);
        self.changed.notify_one();
    }

    pub(super) fn take(&self, id: &str) {
        self.resources.lock().unwrap().remove(&id.parse::<ResourceId>().unwrap());
        self.changed.notify_one();
    }

    fn set_status(&self, feed_state: FeedState) {
        *self.sight.lock().unwrap() = Some(feed_state);
        self.changed.notify_one();
    }
}

impl Source for MockSource {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            loop {
                let ids: Vec<_> = self.resources.lock().unwrap().keys().cloned().collect();
                ids.into_iter().for_each(|id| listener.changed(id));
                // Also report the ids that the test may remove, as a real watch would.
                (0..10).for_each(|n| listener.changed(format!("pod:{n}").parse().unwrap()));
                listener.feed_changed();
                self.changed.notified().await;
            }
        })
    }

    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        let Some(sighting) = self.resources.lock().unwrap().get(id).cloned() else {
            return ResourceLookup::Gone;
        };
        if id.as_str().starts_with("gate:") {
            return ResourceLookup::Checked(Box::new(spec(id.as_str(), "127.0.0.1:1")));
        }
        let mut spec =
            ResourceSpec::fed(id.clone(), ResourceType::KubernetesPod, id.as_str(), "pods");
        if id.as_str().starts_with("gpu:") {
            let count = self.resources.lock().unwrap().len().to_string();
            spec.resource_type = ResourceType::Gpu;
            spec.labels = [("gpu_count", count.into())].into_iter().collect();
        }
        ResourceLookup::Present(Box::new(DiscoveredResource {
            spec,
            sighting,
            recheck_after: None,
            settle_time: None,
            machine: None,
        }))
    }

    fn feeds(&self) -> Vec<Feed> {
        let feed_state = self.sight.lock().unwrap().clone().unwrap_or(FeedState::Syncing);
        vec![Feed { name: "pods".to_owned(), state: feed_state }]
    }
}

/// Opens four shards and registers the source.
pub(super) async fn shards() -> Shards {
    let shards = Shards::open(Options::in_memory("t", 4)).await.unwrap();
    let (spec, owner) = (spec("source:prod", "127.0.0.1:1"), Owner::Config);
    let registration = Registration { spec, owner, precondition: Precondition::None };
    shards.declare(registration, None).await.unwrap();
    shards
}

fn begin_with(shards: &Shards, mock: &Arc<MockSource>) -> DropGuard {
    start(shards.clone(), source(), Arc::clone(mock) as Arc<dyn Source>)
}

pub(super) fn source() -> ResourceId {
    "source:prod".parse().unwrap()
}

fn fed(shards: &Shards) -> Vec<ResourceId> {
    shards.shard_ids().flat_map(|shard| shards.local_ids_of_source(shard, &source())).collect()
}

pub(super) fn status(shards: &Shards, id: &str) -> Option<HealthStatus> {
    Some(shards.local_resource(&id.parse().unwrap())?.status())
}

async fn until(what: &str, holds: impl Fn() -> bool) {
    let waiting = async {
        while !holds() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(WAIT_TIMEOUT, waiting)
        .await
        .unwrap_or_else(|_| panic!("timed out waiting until: {what}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn discovered_resources_are_added_updated_and_removed() {
    let (shards, mock) = (shards().await, MockSource::of(500));
    let feeding = begin_with(&shards, &mock);
    until("all are found", || fed(&shards).len() == 500).await;
    let error = Fault::new("leg", "it is slow").warning(Millis(0));
    mock.put("pod:7", SourceObservation::default().with(error));
    until("the fault is reported", || status(&shards, "pod:7") == Some(HealthStatus::Warning))
        .await;
    mock.take("pod:3");
    until("it is gone", || status(&shards, "pod:3").is_none()).await;
    mock.set_status(FeedState::Failed("fog".to_owned()));
    until("the feed is unavailable", || status(&shards, "pod:8") == Some(HealthStatus::Unknown))
        .await;
    drop(feeding);
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_source_writes_only_differences() {
    let (shards, mock) = (shards().await, MockSource::of(300));
    let feeding = begin_with(&shards, &mock);
    until("all are found", || fed(&shards).len() == 300).await;
    drop(feeding);
    let before = shards.local_resource(&"pod:1".parse().unwrap()).unwrap();
    mock.take("pod:2");
    mock.put("pod:new", SourceObservation::default());
    let _feeding = begin_with(&shards, &mock);
    let is_caught_up =
        || status(&shards, "pod:2").is_none() && status(&shards, "pod:new").is_some();
    until("the changes in between are applied", is_caught_up).await;
    let after = shards.local_resource(&"pod:1".parse().unwrap()).unwrap();
    assert_eq!(after.revision(), before.revision(), "an unchanged resource is not rewritten");
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gpu_that_returns_does_not_replace_one_that_is_missing() {
    let shards = shards().await;
    for (listed, missing) in [("abc", ""), ("ab", "c"), ("ac", "b"), ("acd", "")] {
        let (mock, id) = (MockSource::of(0), |name: char| format!("gpu:{name}"));
        // The note shows that this run has evaluated the resource.
        let observation = SourceObservation::healthy(listed);
        listed.chars().for_each(|name| mock.put(&id(name), observation.clone()));
        let _feeding = begin_with(&shards, &mock);
        let is_current = |name| {
            let row = shards.local_resource(&id(name).parse().unwrap());
            row.is_some_and(|row| row.is_known(&observation, shards.now()))
        };
        let is_missing = |name| {
            matches!(
                status(&shards, &id(name)),
                Some(HealthStatus::Unknown | HealthStatus::Critical)
            )
        };
        until(&format!("{listed} are listed, and {missing:?} is missing"), || {
            listed.chars().all(is_current)
                && missing.chars().all(is_missing)
                && fed(&shards).len() == 3
        })
        .await;
    }
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_deleted_between_runs_is_removed() {
    let (shards, mock) = (shards().await, MockSource::of(0));
    mock.put("gate:north", SourceObservation::default());
    mock.put("gate:south", SourceObservation::default());
    let feeding = begin_with(&shards, &mock);
    until("both are declared", || fed(&shards).len() == 2).await;
    drop(feeding);
    mock.take("gate:north");
    let _feeding = begin_with(&shards, &mock);
    until("one is gone", || status(&shards, "gate:north").is_none()).await;
    assert!(shards.local_resource(&"gate:south".parse().unwrap()).unwrap().spec.check.is_probed());
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_removed_before_a_complete_list() {
    let (shards, mock) = (shards().await, MockSource::of(50));
    let feeding = begin_with(&shards, &mock);
    until("all are found", || fed(&shards).len() == 50).await;
    drop(feeding);
    let partial = MockSource::of(10);
    partial.set_status(FeedState::Syncing);
    let _feeding = begin_with(&shards, &partial);
    // Nothing is reported while the list is incomplete; the final count shows that this resource was evaluated.
    partial.put("pod:last", SourceObservation::default());
    sleep(Duration::from_millis(300)).await;
    assert_eq!(fed(&shards).len(), 50);
    partial.set_status(FeedState::Synced);
    until("the others are gone", || fed(&shards).len() == 11).await;
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resources_of_a_deleted_source_are_removed() {
    let (shards, mock) = (shards().await, MockSource::of(20));
    let feeding = begin_with(&shards, &mock);
    until("all are found", || fed(&shards).len() == 20).await;
    drop(feeding);
    let (id, owner) = (source(), Owner::Config);
    let removal = raft::Removal { id, owner, precondition: Precondition::None };
    shards.propose(shards.shard_of(&source()), Command::Remove(removal)).await.unwrap();
    let tasks = shards.shard_ids().map(|shard| orphans::remove(shards.clone(), shard));
    let tasks = tokio::spawn(futures_util::future::join_all(tasks.collect::<Vec<_>>()));
    until("nothing is left", || fed(&shards).is_empty()).await;
    tasks.abort();
    shards.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_5_parent_outage_propagates_across_shards_but_not_in_a_cycle() {
    let shards = shards().await;
    let on = |id: &str, parent: &str| {
        // A shard with many parents looks up only those that may be down.
        let absent = (0..40).map(|n| format!("absent:{n}").parse().unwrap());
        let depends_on = absent.chain([parent.parse().unwrap()]).collect();
        let spec = ResourceSpec { depends_on, ..spec(id, "127.0.0.1:1") };
        Registration { spec, owner: Owner::Api, precondition: Precondition::None }
    };
    for (id, parent) in [("child", "root"), ("root", "none"), ("a", "b"), ("b", "a")] {
        shards.declare(on(id, parent), None).await.unwrap();
        let reason = "down".to_owned();
        let command = Command::RecordOutage { resource: id.parse().unwrap(), reason };
        shards.propose(shards.shard_of(&id.parse().unwrap()), command).await.unwrap();
    }
    let tasks = shards.shard_ids().map(|shard| crate::parents::follow(shards.clone(), shard));
    let tasks = tokio::spawn(futures_util::future::join_all(tasks.collect::<Vec<_>>()));
    let cause = |id: &str| {
        let row = shards.local_resource(&id.parse().unwrap())?;
        row.state.suppressed_by.as_ref().map(|(parent, _)| parent.to_string())
    };
    until("the child is suppressed", || cause("child").as_deref() == Some("root")).await;
    assert_eq!((cause("root"), cause("a"), cause("b")), (None, None, None));
    tasks.abort();
    shards.close().await;
}

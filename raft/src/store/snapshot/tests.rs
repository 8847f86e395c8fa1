//! A snapshot is installed completely and in its own group, or not at all.

use std::sync::Arc;

use futures_util::stream;
use model::{
    Millis, NodeId, Offset, Outcome, WallTime, delivery::Change, event::ClusterIdentity,
    maintenance::Maintenance,
};
use openraft::storage::RaftStateMachine;

use super::*;
use crate::{
    command::{
        BootstrapParams, Command, Envelope, Proposal, Reply, Report, ReportBody, SinkChange, Stamp,
    },
    fixture::{Stored, register, spec, stored},
    group::{
        applier::Applier,
        machine::{Machine, Replica},
    },
    state::{StoredRequest, check},
    store::{
        disk::{Disk, MemoryDisk, PowerCutDisk},
        record::{format_key, seal},
        types::{Entry, LogEntry, Payload, StoredLogId},
    },
};

struct Node {
    memory: Arc<MemoryDisk>,
    power: Arc<PowerCutDisk>,
    replica: Arc<Replica>,
    machine: Machine,
}

impl Node {
    fn fresh(group: u64) -> Self {
        Self::over(group, Arc::new(MemoryDisk::new()))
    }

    fn over(group: u64, memory: Arc<MemoryDisk>) -> Self {
        let power = PowerCutDisk::over(&memory);
        let disk: Arc<dyn Disk> = Arc::<PowerCutDisk>::clone(&power);
        let replica = Replica::load(group, disk, Arc::new(|_| {})).unwrap();
        let machine = Machine::new(Arc::clone(&replica));
        Self { memory, power, replica, machine }
    }

    async fn apply(&mut self, index: u64, envelopes: Vec<Envelope>) {
        let stamp = Stamp {
            node: NodeId(1),
            first_of_term: index == 1,
            elapsed: if index == 1 { 0 } else { index * 1_000 },
            boot: 1,
            boot_millis: 0,
            wall: WallTime(1_000),
        };
        let payload = Payload::Proposal(Proposal { stamp, envelopes: envelopes.into() });
        let entry: Entry = LogEntry { id: StoredLogId { term: 1, index }, payload }.into();
        self.machine.apply(stream::iter([Ok((entry, None))])).await.unwrap();
    }

    async fn snapshot(&mut self) -> Snapshot {
        self.machine.get_current_snapshot().await.unwrap().unwrap()
    }

    async fn install(&mut self, snapshot: &Snapshot) -> io::Result<()> {
        self.machine.install_snapshot(&snapshot.meta, snapshot.snapshot.clone()).await
    }

    /// Returns the in-memory and the on-disk state.
    fn content(&self) -> (String, Stored) {
        let mut state = self.replica.write_back().unwrap().clone();
        // Each replica has its own point at which it was loaded.
        state.kv.loaded = model::Revision(0);
        state.views_changed = model::Revision(0);
        state.recent = Default::default();
        (format!("{state:#?}"), stored(self.memory.as_ref(), Space::State, self.replica.keys))
    }

    fn restarted(&self) -> Self {
        Self::over(self.replica.keys.group(), Arc::clone(&self.memory))
    }
}

fn with_request_id(request: &str, command: Command) -> Envelope {
    Envelope { request: Some(request.to_owned()), command }
}

fn window() -> Command {
    let window = Maintenance {
        name: "m".to_owned(),
        selector: None,
        resource_ids: ["b".parse().unwrap()].into(),
        starts_at: WallTime(1_000),
        ends_at: WallTime(1_000).plus(Millis::from_secs(60)),
        reason: String::new(),
        reach: Default::default(),
    };
    Command::AdoptMaintenance { name: "m".to_owned(), version: 3, window: Some(window) }
}

/// Creates a group with records of many kinds.
async fn populated(group: u64) -> Node {
    let mut node = Node::fresh(group);
    let cluster =
        ClusterIdentity { id: uuid::Uuid::from_u128(1), incarnation: 1, name: "t".to_owned() };
    let bootstrap_params = Command::Bootstrap(BootstrapParams { cluster, shards: 1 });
    node.apply(1, vec![Command::TermStarted.into()]).await;
    node.apply(2, vec![bootstrap_params.into()]).await;
    let declared =
        ["z", "a", "b"].map(|id| with_request_id(&format!("key-{id}"), register(spec(id))));
    node.apply(3, declared.to_vec()).await;
    for index in 4..9 {
        let report = report(&node, index);
        node.apply(index, vec![Command::Observe(vec![report]).into()]).await;
    }
    let begins = Change::Take { after: 0 };
    let cursor = SinkChange { sink: "file".to_owned(), from: Offset(2), change: begins };
    node.apply(9, vec![Command::ChangeSink(cursor).into(), window().into()]).await;
    node
}

fn report(node: &Node, index: u64) -> Report {
    let state = node.replica.state.read();
    let resource = &state.resources["a"];
    let epoch = resource.state.ledger.epoch();
    let now = state.head.term_began.plus(Millis(index * 1_000));
    let outcome =
        if index.is_multiple_of(2) { Outcome::passed() } else { Outcome::critical("refused") };
    let metrics = Default::default();
    Report {
        resource: resource.id().clone(),
        incarnation: resource.identity.incarnation,
        generation: resource.identity.generation.0,
        term: 1,
        epoch: epoch.number,
        slot: epoch.current(now).unwrap(),
        body: ReportBody::Result { outcome, metrics, observed_at: WallTime(1_000) },
    }
}

#[tokio::test]
async fn an_installed_snapshot_equals_the_source_state() {
    let mut node = populated(1).await;
    let snapshot = node.snapshot().await;
    let mut other = Node::fresh(1);
    // The previous state must be replaced completely.
    other.apply(1, vec![Command::TermStarted.into()]).await;
    other.install(&snapshot).await.unwrap();
    assert_eq!(other.content(), node.content());
    let state = other.replica.state.read().clone();
    assert_eq!((state.resources.len(), state.sinks.len(), state.maintenance.len()), (3, 1, 1));
    let requested = |node: &Node| {
        let key = node.replica.keys.text(Kind::Request, "key-z");
        assert!(node.replica.state.read().requests.stored_id("key-z").is_some());
        let stored = node.replica.store.get(Space::State, &key).unwrap();
        stored.map(|bytes| decode::<StoredRequest>(&key, &bytes).unwrap().reply)
    };
    let Some(Reply::Declared { resource, .. }) = requested(&node) else {
        panic!("expected the reply to a declaration")
    };
    assert_eq!(resource.id().as_str(), "z");
    assert_eq!(requested(&other), requested(&node));
    assert_eq!(other.replica.revision().0, 9);
    assert_eq!(
        state.kv.version("alert/").0,
        9,
        "readers must notice that the records may have changed"
    );
    assert_eq!(other.snapshot().await.meta, snapshot.meta);
    let restarted = other.restarted();
    assert_eq!(restarted.content(), node.content());
    assert_eq!(requested(&restarted), requested(&node));
}

#[tokio::test]
async fn a_snapshot_of_another_group_is_rejected() {
    let snapshot = populated(2).await.snapshot().await;
    let mut node = populated(1).await;
    let before = node.content();
    let error = node.install(&snapshot).await.unwrap_err().to_string();
    assert!(error.contains("group 1"), "{error}");
    assert_eq!(node.content(), before);
}

#[tokio::test]
async fn a_metadata_only_snapshot_cannot_be_installed() {
    let mut source = populated(1).await;
    let (mut machine, starting) =
        Machine::starting(Arc::clone(&source.replica), Applier::start().unwrap());
    assert!(machine.get_current_snapshot().await.unwrap().is_none(), "nothing may be purged yet");
    drop(source.replica.write_back().unwrap());
    let described = machine.get_current_snapshot().await.unwrap().unwrap();
    starting.finish();
    let whole = machine.get_current_snapshot().await.unwrap().unwrap();
    assert!(described.snapshot.is_empty() && !whole.snapshot.is_empty());
    assert_eq!(described.meta, source.snapshot().await.meta);
    let mut node = Node::fresh(1);
    node.apply(1, vec![Command::TermStarted.into()]).await;
    let before = node.content();
    assert!(node.install(&described).await.is_err());
    assert_eq!(node.content(), before);
}

#[tokio::test]
async fn a_damaged_snapshot_is_rejected_and_the_state_is_unchanged() {
    let good = populated(1).await.snapshot().await;
    let mut node = Node::fresh(1);
    node.apply(1, vec![Command::TermStarted.into()]).await;
    let before = node.content();
    let (size, plain) = (good.snapshot.len(), unpack(&good.snapshot, MAX_UNPACKED_BYTES).unwrap());
    for at in (0..size).step_by(size / 60 + 1) {
        let mut flipped = good.clone();
        flipped.snapshot[at] ^= 1 << (at % 8);
        let mut cut = good.clone();
        cut.snapshot.truncate(at);
        for (what, damaged) in [("flipped", flipped), ("cut", cut)] {
            if unpack(&damaged.snapshot, MAX_UNPACKED_BYTES).is_ok_and(|same| same == plain) {
                // This bit of the frame does not affect the data.
                continue;
            }
            assert!(node.install(&damaged).await.is_err(), "{what} at {at} of {size}");
            assert_eq!(node.content(), before, "{what} at {at}");
        }
    }
    node.install(&good).await.unwrap();
}

#[tokio::test]
async fn undecodable_records_are_detected_before_installation() {
    let mut node = populated(1).await;
    let keys = node.replica.keys;
    check(keys, &node.snapshot().await.snapshot, MAX_UNPACKED_BYTES).unwrap();
    // The checksum is valid, as from a newer or faulty leader.
    let key = keys.text(Kind::Sink, "file");
    let mut other = Batch::default();
    other.put(Space::State, key.clone(), seal(&key, vec![1, 0xff]));
    node.memory.write(&other).unwrap();
    let error =
        check(keys, &node.snapshot().await.snapshot, MAX_UNPACKED_BYTES).unwrap_err().to_string();
    assert!(error.contains(&format_key(&key)), "{error}");
}

#[tokio::test]
async fn a_damaged_record_fails_the_snapshot() {
    let mut node = populated(1).await;
    drop(node.replica.write_back().unwrap());
    let key = node.replica.keys.number(Kind::Outbox, 1);
    assert!(node.memory.flip_bit(Space::State, &key, 77));
    let error = node.machine.get_current_snapshot().await.err().unwrap().to_string();
    assert!(error.contains(&format_key(&key)), "{error}");
}

#[tokio::test]
async fn a_power_cut_during_installation_leaves_the_old_or_the_new_state() {
    let mut source = populated(1).await;
    let snapshot = source.snapshot().await;
    for operations in 1..=3 {
        let mut node = Node::fresh(1);
        node.apply(1, vec![Command::TermStarted.into()]).await;
        drop(node.replica.write_back().unwrap());
        node.memory.flush_applied().unwrap();
        let before = node.restarted().content();
        // The batch is the first operation, its fsync the second.
        node.power.cut_after(operations);
        let installed = node.install(&snapshot).await.is_ok();
        node.power.cut();
        let after = if installed { source.content() } else { before };
        assert_eq!(node.restarted().content(), after, "cut before operation {operations}");
        assert_eq!(installed, operations == 3);
    }
}

#[tokio::test]
async fn a_snapshot_adds_the_valid_keyframes_to_those_of_the_receiver() {
    let (keys, mut leader, mut follower) = (Keys::new(0), Node::fresh(0), Node::fresh(0));
    let cluster =
        ClusterIdentity { id: uuid::Uuid::from_u128(1), incarnation: 1, name: "test".to_owned() };
    let bootstrap = Command::Bootstrap(BootstrapParams { cluster, shards: 1 });
    let keyframe = || Envelope::from(Command::Keyframe(7, Arc::from(*b"series")));
    for node in [&mut leader, &mut follower] {
        node.apply(1, vec![bootstrap.clone().into(), keyframe()]).await;
    }
    for index in [2, 4, 3 + KEYFRAME_LIFETIME] {
        leader.apply(index, vec![keyframe()]).await;
    }
    follower.install(&leader.snapshot().await).await.unwrap();
    let has =
        |index| follower.memory.get(Space::State, &keys.keyframe((index, 7))).unwrap().is_some();
    assert_eq!([1, 2, 4].map(has), [true, false, true]);
    let backup = build_backup(leader.memory.as_ref(), keys).unwrap().snapshot;
    assert!(
        unpacked(keys, &backup).unwrap().iter().all(|(key, _)| *key < keys.single(Kind::Keyframe))
    );
}

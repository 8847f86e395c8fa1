//! Every acknowledged write survives a power cut in the middle of writing.

use std::{collections::BTreeMap, time::Duration};

use model::{Generation, Sequence};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::task::JoinSet;

use super::*;
use crate::{command::DeclareOutcome, groups::query::Consistency, store::disk::PowerCutDisk};

const ROUNDS: u32 = 50;
const WRITERS: u32 = 4;

/// The writes that were acknowledged to callers.
#[derive(Clone, Default)]
struct AckedWrites {
    declared: BTreeMap<ResourceId, Generation>,
    /// The last accepted slot, and whether it passed.
    observed: BTreeMap<ResourceId, (u64, bool)>,
    revision: BTreeMap<ShardId, u64>,
}

type Acknowledged = Arc<Mutex<AckedWrites>>;

/// Declares resources and reports results until a write fails.
async fn write(shards: Shards, clock: Arc<ManualClock>, acked: Acknowledged, name: String) {
    for number in 0.. {
        let id: ResourceId = format!("{name}-{number}").parse().unwrap();
        let Ok(response) = declare(&shards, id.as_str()).await else { return };
        let Reply::Declared { outcome, resource } = response.reply else { panic!("{response:?}") };
        assert_eq!(outcome, DeclareOutcome::Created);
        {
            let mut acked = acked.lock();
            let newest = acked.revision.entry(response.shard).or_default();
            *newest = response.revision.0.max(*newest);
            acked.declared.insert(id.clone(), resource.identity.generation);
        }
        for passed in [true, false, number % 2 == 0] {
            clock.pass(1_000);
            let Ok(slot) = observe(&shards, &id, passed).await else { return };
            acked.lock().observed.insert(id.clone(), (slot, passed));
        }
    }
}

async fn check(shards: &Shards, acked: &AckedWrites) {
    for (shard, revision) in &acked.revision {
        assert!(shards.applied(*shard).borrow().0 >= *revision, "shard {shard}");
    }
    for (id, generation) in &acked.declared {
        let row = shards.get(id, Consistency::Stale).await.unwrap().value;
        let resource = row.unwrap_or_else(|| panic!("{id} is lost")).resource;
        assert_eq!(resource.identity.generation, *generation, "{id}");
        if let Some((slot, passed)) = acked.observed.get(id) {
            assert!(resource.state.ledger.next() > *slot, "slot {slot} of {id} is lost");
            // A result after the last acknowledged one may have been written too.
            let exact = resource.state.ledger.next() == slot + 1;
            let healthy = resource.status() == model::HealthStatus::Healthy;
            assert!(!exact || healthy == *passed, "{id} ended {passed}: {:?}", resource.status());
        }
        let events = shards.events(id, Sequence(0), 100, Consistency::Stale).await.unwrap();
        let sequences: Vec<u64> =
            events.value.unwrap().iter().map(|e| e.event.sequence.0).collect();
        assert_eq!(sequences, (1..=resource.state.sequence.0).collect::<Vec<_>>(), "{id}");
    }
    let coverage = shards.coverage(Millis::from_secs(86_400), None).await.unwrap();
    assert!(coverage.value.unwrap().coverage.adds_up());
}

/// Runs the node once and cuts the power after `operations` disk operations.
async fn round(
    (memory, clock): (&Arc<MemoryDisk>, &Arc<ManualClock>),
    acked: &Acknowledged,
    n: u32,
    operations: u64,
) {
    let power = PowerCutDisk::over(memory);
    let disk: Arc<dyn Disk> = Arc::<PowerCutDisk>::clone(&power);
    let options = Options { fatal: Arc::new(|_| {}), ..in_memory(2, disk, clock) };
    let shards = Shards::open(options).await.unwrap();
    let so_far = acked.lock().clone();
    check(&shards, &so_far).await;
    power.cut_after(operations);
    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        let (shards, clock, acked) = (shards.clone(), Arc::clone(clock), Arc::clone(acked));
        writers.spawn(write(shards, clock, acked, format!("n{n}-w{writer}")));
    }
    // Waiting writers would block forever; a real process would be dead.
    tokio::time::timeout(Duration::from_secs(20), power.is_off())
        .await
        .expect("the writers reach the power cut");
    writers.abort_all();
    while let Some(ended) = writers.join_next().await {
        assert!(!ended.is_err_and(|error| error.is_panic()), "a writer got an unexpected reply");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[expect(clippy::print_stderr, reason = "the seed reproduces a failure")]
async fn everything_acknowledged_survives_power_cuts_at_any_moment() {
    let seed = mutate::seed();
    eprintln!("BELLWETHER_SEED={seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let (memory, clock) = (Arc::new(MemoryDisk::new()), Arc::new(ManualClock::default()));
    let acked = Acknowledged::default();
    for n in 0..ROUNDS {
        round((&memory, &clock), &acked, n, random.random_range(1..100)).await;
    }
    assert!(acked.lock().observed.len() > ROUNDS as usize);
}

//! Tests of a disk that fills up and then has space again.

use std::{
    sync::atomic::{AtomicU64, Ordering::SeqCst},
    time::Duration,
};

use model::{CheckSpec, HealthStatus, Miss, ResourceSpec, check::RunsOn};
use serde_json::json;

use super::*;
use crate::{
    groups::query::{Consistency, ListQuery},
    state::Filter,
    store::disk_space::FsSpace,
};

/// Simulates a file system of 1,000 MiB with `free` MiB available.
fn gauged(free: &Arc<AtomicU64>, clock: &Arc<ManualClock>) -> Options {
    let free = Arc::clone(free);
    let measured = move || Ok(FsSpace { free: free.load(SeqCst) << 20, total: 1_000 << 20 });
    let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    Options { disk_gauge: Some(Arc::new(measured)), ..in_memory(1, disk, clock) }
}

async fn until(shards: &Shards, full: bool) {
    for _ in 0..500 {
        if shards.disk_usage().unwrap().full == full {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("the monitor did not detect that the disk is {}full", if full { "" } else { "not " });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_rejects_writes_serves_reads_and_recovers() {
    let (free, clock) = (Arc::new(AtomicU64::new(500)), Arc::default());
    let shards = Shards::open(gauged(&free, &clock)).await.unwrap();
    declare(&shards, "a").await.unwrap();
    free.store(49, SeqCst);
    until(&shards, true).await;
    let rejected = declare(&shards, "b").await.unwrap_err();
    assert!(matches!(rejected, ProposeError::DiskFull { free, .. } if free == 49 << 20));
    let read = shards.get(&"a".parse().unwrap(), Consistency::Linearizable).await.unwrap();
    assert!(read.value.is_some(), "reads still work");
    free.store(63, SeqCst);
    until(&shards, false).await;
    declare(&shards, "b").await.unwrap();
    shards.close().await;
}

/// The status shown while the node cannot write becomes an event afterwards.
#[tokio::test(flavor = "multi_thread")]
async fn every_read_reports_a_full_disk() {
    let (free, clock) = (Arc::new(AtomicU64::new(500)), Arc::default());
    let shards = Shards::open(gauged(&free, &clock)).await.unwrap();
    declare(&shards, "a").await.unwrap();
    let check = CheckSpec::new("host", &json!({"node": "n1"}), RunsOn::On("n1".to_owned()));
    let host = ResourceSpec { check, ..spec("h") };
    shards.declare(registration(host), None).await.unwrap();
    let shown =
        async || shards.list(&ListQuery { limit: 9, ..ListQuery::default() }).await.unwrap();
    let page = shown().await;
    assert!(page.served.stale_since.is_none());
    assert!(page.value.rows.iter().all(|row| row.stale_since.is_none()));

    let recorder = tokio::spawn({
        let shards = shards.clone();
        async move { shards.record_disk_full_periods().await }
    });
    free.store(1, SeqCst);
    until(&shards, true).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let page = shown().await;
    assert!(page.served.stale_since.is_some());
    let [one, host] = &page.value.rows[..] else { panic!("{page:?}") };
    assert!(one.stale_since.is_some() && one.resource.status() == HealthStatus::Unknown);
    assert_eq!(host.resource.status(), HealthStatus::Critical);
    let critical = Filter { health_status: [HealthStatus::Critical].into(), ..Filter::default() };
    let query = ListQuery { filter: critical, limit: 9, ..ListQuery::default() };
    assert_eq!(
        shards.list(&query).await.unwrap().value.rows.len(),
        1,
        "a filter for CRITICAL finds the host"
    );

    free.store(500, SeqCst);
    until(&shards, false).await;
    let applied =
        async || shards.get(&"h".parse().unwrap(), Consistency::Linearizable).await.unwrap();
    for _ in 0..500 {
        let row = applied().await.value.unwrap();
        if row.resource.status() == HealthStatus::Critical {
            assert!(row.resource.state.health.reason().contains("no check results were recorded"));
            recorder.abort();
            return shards.close().await;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("the disk-full period produced no event");
}

#[tokio::test(flavor = "multi_thread")]
async fn slots_that_could_not_be_recorded_are_missed_for_overload() {
    let (free, clock) = (Arc::new(AtomicU64::new(500)), Arc::<ManualClock>::default());
    let shards = Shards::open(gauged(&free, &clock)).await.unwrap();
    let id: ResourceId = "a".parse().unwrap();
    declare(&shards, "a").await.unwrap();
    clock.pass(1_000);
    let first = observe(&shards, &id, true).await.unwrap();
    free.store(1, SeqCst);
    until(&shards, true).await;
    clock.pass(1_000);
    observe(&shards, &id, true).await.unwrap_err();
    free.store(500, SeqCst);
    until(&shards, false).await;
    clock.pass(1_000);
    assert_eq!(observe(&shards, &id, true).await, Ok(first + 2));
    let report = shards.coverage(Millis::from_secs(3_600), Some(&id)).await.unwrap();
    let coverage = report.value.unwrap().coverage;
    assert!(coverage.adds_up(), "{coverage:?}");
    assert_eq!(coverage.missed.get(&Miss::Overload), Some(&1), "{coverage:?}");

    declare(&shards, "b").await.unwrap();
    let hour = Millis::from_secs(3_600);
    let mut filter = crate::Filter::default();
    assert_eq!(shards.missed_checks(hour, &filter).await.unwrap().value, [(id, coverage)]);
    filter.name_prefix = Some("b".to_owned());
    assert!(shards.missed_checks(hour, &filter).await.unwrap().value.is_empty());
    shards.close().await;
}

#[tokio::test]
async fn a_node_does_not_start_on_a_full_disk() {
    let (free, clock) = (Arc::new(AtomicU64::new(1)), Arc::default());
    let rejected = Shards::open(gauged(&free, &clock)).await.err().unwrap();
    assert!(matches!(rejected, OpenError::DiskFull { .. }), "{rejected}");
}

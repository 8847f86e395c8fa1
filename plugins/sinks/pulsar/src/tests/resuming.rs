//! A new session neither loses nor repeats events, whatever has happened to the partition.

use std::time::Duration;

use futures_util::FutureExt;
use pulsar::message::Payload;

use super::*;
use crate::admin;

const PROPERTY: &str = "f3c1a9d2-77b0-4e65-8a41-0c5d92be6f18";

/// Returns a URL whose second host is an admin API. It reports that the first three entries were trimmed.
async fn admin_url(fixture: &Fixture) -> String {
    let body = json!({"partitions": 1, "bellwether-life": PROPERTY, "lastConfirmedEntry": "7:2"});
    let (url, _) = admin::tests::serve("200 OK".to_owned(), body.to_string()).await;
    url.replace("://", &format!("://{},", fixture.closed.address()))
}

#[tokio::test]
async fn events_beyond_the_cursor_are_not_repeated() {
    // Another producer prevents the topic epoch from being set.
    for has_other_producer in [false, true] {
        for trimmed in 0..=2 {
            let fixture = Fixture::new().await;
            fixture.partition.lock().has_other_producer = has_other_producer;
            let stale = fixture.publish(2).await.unwrap();
            fixture.resume(&stale, 5).await.unwrap();
            fixture.partition.lock().trimmed = trimmed;
            fixture.resume(&stale, 6).await.unwrap();
            assert_eq!(fixture.offsets(), [1, 2, 3, 4, 5, 6], "{has_other_producer} {trimmed}");
        }
    }
}

#[tokio::test]
async fn a_partition_that_was_trimmed_to_nothing_gets_no_event_again() {
    let fixture = Fixture::new().await;
    // The session that sets the epoch stores no position.
    fixture.publish(0).await.unwrap();
    let cursor = fixture.publish(3).await.unwrap();
    fixture.partition.lock().trimmed = 3;
    fixture.resume(&cursor, 4).await.unwrap();
    assert_eq!(fixture.offsets(), [1, 2, 3, 4]);
}

#[tokio::test]
async fn a_recreated_partition_gets_all_events_again() {
    let foreign = Some(Payload { metadata: Default::default(), data: b"other".to_vec() });
    // It is empty, reuses the cursor's position, or starts after it.
    for (length, trimmed) in [(0, 0), (5, 0), (5, 4)] {
        let fixture = Fixture::new().await;
        let cursor = fixture.publish(3).await.unwrap();
        let entries = vec![foreign.clone(); length];
        *fixture.partition.lock() = Partition { entries, trimmed, ..Partition::default() };
        // This session ends before it can correct the cursor.
        fixture.resume(&cursor, 0).await.unwrap();
        fixture.resume(&cursor, 4).await.unwrap();
        assert_eq!(fixture.offsets(), [1, 2, 3, 4], "{length} {trimmed}");
    }
}

#[tokio::test]
async fn another_producers_epoch_does_not_hide_a_recreation() {
    for epoch in [0, 12] {
        let fixture = Fixture::new().await;
        fixture.partition.lock().topic_epoch = Some(epoch);
        let cursor = fixture.publish(3).await.unwrap();
        *fixture.partition.lock() = Partition { topic_epoch: Some(epoch), ..Partition::default() };
        fixture.resume(&cursor, 4).await.unwrap();
        assert_eq!(fixture.offsets(), [1, 2, 3, 4], "{epoch}");
    }
}

#[tokio::test]
async fn an_incremented_epoch_still_identifies_a_trimmed_partition() {
    let fixture = Fixture::new().await;
    let cursor = fixture.publish(3).await.unwrap();
    *fixture.partition.lock().topic_epoch.as_mut().unwrap() += 5;
    fixture.partition.lock().trimmed = 3;
    fixture.resume(&cursor, 4).await.unwrap();
    assert_eq!(fixture.offsets(), [1, 2, 3, 4]);
}

#[tokio::test]
async fn a_property_that_outlives_the_partition_does_not_restore_its_epoch() {
    let mut fixture = Fixture::new().await;
    // Without the admin API, the cursor's incarnation has only the epoch in common with the property.
    fixture.partition.lock().topic_epoch = crate::incarnation::topic_epoch(PROPERTY);
    let cursor = fixture.publish(3).await.unwrap();
    *fixture.partition.lock() = Partition::default();
    fixture.target.admin_url = Some(admin_url(&fixture).await);
    // This session ends before it can correct the cursor.
    fixture.resume(&cursor, 0).await.unwrap();
    fixture.resume(&cursor, 4).await.unwrap();
    assert_eq!(fixture.offsets(), [1, 2, 3, 4]);
}

#[tokio::test]
async fn a_replica_with_other_positions_gets_the_events_that_it_is_missing() {
    for shift in [1, 9] {
        let fixture = Fixture::new().await;
        let cursor = fixture.publish(3).await.unwrap();
        let mut entries = vec![None; shift];
        entries.extend_from_slice(&fixture.partition.lock().entries[..2]);
        *fixture.partition.lock() = Partition { entries, trimmed: shift, ..Partition::default() };
        fixture.resume(&cursor, 4).await.unwrap();
        assert_eq!(fixture.offsets(), [1, 2, 3, 4], "{shift}");
    }
}

#[tokio::test]
async fn cursors_are_compatible_with_version_0_3_0() {
    for is_trimmed in [false, true] {
        let mut fixture = Fixture::new().await;
        let unavailable = fixture.target.admin_url.clone();
        fixture.target.admin_url = Some(admin_url(&fixture).await);
        let cursor = fixture.publish(3).await.unwrap();
        assert_eq!(cursor.position, Some(format!("{PROPERTY}:7:2")));

        // That version sets no epoch. Either the admin API or the last event confirms its cursor.
        fixture.partition.lock().topic_epoch = None;
        if is_trimmed {
            fixture.partition.lock().trimmed = 3;
        } else {
            fixture.target.admin_url = unavailable;
        }
        let cursor = fixture.resume(&cursor, 4).await.unwrap();
        assert_eq!(cursor.position, Some(format!("{PROPERTY}:7:3")));
        assert_eq!(fixture.offsets(), [1, 2, 3, 4]);
    }
}

#[tokio::test]
async fn the_error_for_a_last_message_that_never_arrives_names_geo_replication() {
    let fixture = Fixture::new().await;
    fixture.partition.lock().entries.push(None);
    let sink = fixture.sink();
    let mut wire = sink.service.owner_of("events").await.unwrap();
    let mut consumer = crate::tail::Consumer::open(&mut wire, "events", None, 1).await.unwrap();
    let mut next = Box::pin(consumer.next(&mut wire));
    assert!((&mut next).now_or_never().is_none());
    // Skip only the wait for the message: a paused clock would also expire the request that follows it.
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(31)).await;
    tokio::time::resume();
    let error = next.await.unwrap_err().to_string();
    assert!(error.contains("geo-replication") && error.contains("3.0.5"), "{error}");
}

#[tokio::test]
async fn batches_beyond_the_cursor_are_not_repeated_even_if_batching_is_turned_off() {
    let mut fixture = Fixture::new().await;
    fixture.target.batching = true;
    let stale = fixture.publish(2).await.unwrap();
    fixture.resume(&stale, 5).await.unwrap();
    fixture.target.batching = false;
    fixture.resume(&stale, 7).await.unwrap();
    assert_eq!(fixture.offsets(), [1, 2, 3, 4, 5, 6, 7]);
    assert_eq!(fixture.partition.lock().entries.len(), 4);
}

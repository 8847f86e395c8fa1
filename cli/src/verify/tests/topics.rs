//! Tests of duplicates and reordering, which occur in topics but never in files.

use super::*;
use crate::verify::runs::Runs;

/// Verifies a topic with one partition that holds the given events of shard 0 (offsets 1 to 4) of the valid history. A
/// 0 is a foreign message.
fn verdict(offsets: &[usize]) -> (Report, Vec<String>) {
    let mut history = History::valid();
    history.events.retain(|event| event["shard"] == 0);
    let mut runs = Runs::new().unwrap();
    runs.begin("p".to_owned());
    for offset in offsets {
        runs.add_message(offset.checked_sub(1).map(|at| &history.events[at])).unwrap();
    }
    let report = verify(&runs.files().unwrap()).unwrap();
    let report = runs.map_to_topic(report);
    let displayed = shown(&report);
    (report, displayed)
}

#[test]
fn resent_events_are_counted() {
    let (report, shown) = verdict(&[1, 2, 3, 2, 3, 4, 4]);
    assert_eq!(shown, [""; 0]);
    assert_eq!((report.events, report.totals.resent), (4, 3));
    assert!(report.to_text().contains(", 3 sent again"), "{}", report.to_text());
}

#[test]
fn semantics_9_a_sink_that_started_late_may_receive_earlier_events() {
    let (report, shown) = verdict(&[3, 4, 1, 2, 3, 4]);
    assert_eq!(shown, [""; 0]);
    assert_eq!((report.events, report.totals.resent), (4, 2));
}

#[test]
fn missing_offset_is_reported_with_the_message_number() {
    assert_eq!(
        verdict(&[0, 1, 0, 1, 2, 4]).1,
        [
            "0:6: offset 3 of shard 0 is missing before this line",
            "0:6: a: begins incarnation 5.0, but incarnation 1.0 was not removed"
        ]
    );
}

#[test]
fn semantics_8_resent_event_must_be_identical() {
    let history = History::valid();
    let mut other = history.events[0].clone();
    other["data"]["infrastructure_status"]["reason"] = "another".into();
    let mut runs = Runs::new().unwrap();
    runs.begin("p".to_owned());
    for event in [&history.events[0], &history.events[2], &history.events[0], &other] {
        runs.add_message(Some(event)).unwrap();
    }
    let report = verify(&runs.files().unwrap()).unwrap();
    assert_eq!(
        shown(&runs.map_to_topic(report)),
        ["0:4: differs from the earlier event at offset 1 of shard 0"]
    );
}

#[test]
fn out_of_order_event_that_is_not_resent_is_reported() {
    assert_eq!(
        verdict(&[1, 3, 2, 4]).1,
        ["0:3: offset 3 of shard 0 came before offset 2, and not again after it"]
    );
    // After a broker loses a message, the events that follow it are resent.
    assert_eq!(verdict(&[1, 3, 2, 3, 4]).1, [""; 0]);
}

#[test]
fn reversed_topic_stays_within_the_file_limit() {
    use EventKind::{Declared, StatusUpdated};
    use HealthStatus::Healthy;
    let mut history = History::default();
    history.push(0, "a", (1, 1), Declared, (None, Healthy));
    for sequence in 2..=40 {
        history.push(0, "a", (1, sequence), StatusUpdated, (Some(Healthy), Healthy));
    }
    let mut runs = Runs::new().unwrap();
    runs.begin("p".to_owned());
    history.events.iter().rev().for_each(|event| runs.add_message(Some(event)).unwrap());
    let files = runs.files().unwrap();
    assert_eq!(files.len(), 16);
    assert!(!runs.map_to_topic(verify(&files).unwrap()).findings.is_clean());
}

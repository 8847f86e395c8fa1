//! Tests of the states that a real server cannot be put in quickly, and of peers that misbehave.

mod peers;

use std::time::Duration;

use tokio::time::Instant;

use super::{
    rules::{REPLICA_DISCONNECTED, REPLICA_LAG, RULES},
    run::series,
    standby::{self, Replay},
    transactions,
};
use crate::{
    collection::Collection,
    rows::Rows,
    rules::{Limits, Rule},
};

fn standby_at(values: &str, replay: &mut Replay, now: Instant) -> Collection {
    let rows =
        Rows::parse(&format!("status|pending_bytes|replay_age|delay|should_stream\n{values}"));
    standby::collect(rows.first().unwrap(), replay, now)
}

fn findings(collection: &Collection) -> Vec<(Rule, Option<f64>, bool)> {
    collection.findings.iter().map(|one| (one.rule, one.value, one.follows_upstream)).collect()
}

#[test]
fn the_default_limits_are_valid() {
    Limits::new(RULES, &serde_json::Map::new()).unwrap();
}

#[test]
fn the_idle_time_of_a_primary_is_not_lag() {
    let (mut replay, start) = (Replay::default(), Instant::now());
    for (second, values, lag) in [
        (0, "streaming|0|3600|0|t", 0.0),
        (10, "streaming|512|3610|0|t", 0.0),
        (50, "streaming|512|3650|0|t", 40.0),
        (60, "streaming|512|2|0|t", 2.0),
    ] {
        let collection = standby_at(values, &mut replay, start + Duration::from_secs(second));
        assert_eq!(findings(&collection), [(REPLICA_LAG, Some(lag), false)], "{values}");
    }
}

#[test]
fn the_first_check_reports_existing_lag_beyond_the_configured_delay() {
    let collection =
        standby_at("streaming|512|3700|3600|t", &mut Replay::default(), Instant::now());
    assert_eq!(findings(&collection), [(REPLICA_LAG, Some(100.0), false)]);
    assert_eq!(collection.metrics, [("replication_lag_seconds".to_owned(), 3_700.0)]);
}

#[test]
fn a_disconnected_standby_has_no_lag_and_an_archive_fed_one_no_problem() {
    let check = |values| standby_at(values, &mut Replay::default(), Instant::now());
    let disconnected = check("NULL|0|500|0|t");
    assert_eq!(findings(&disconnected), [(REPLICA_DISCONNECTED, None, true)]);
    assert_eq!(disconnected.metrics, []);
    assert_eq!(findings(&check("NULL|40|500|0|t"))[1], (REPLICA_LAG, Some(500.0), true));
    assert_eq!(findings(&check("NULL|NULL|500|0|f")), []);
}

#[test]
fn blocking_names_the_head_of_a_chain_and_ends_in_a_deadlock() {
    let reason = |waits: &str| {
        let rows = Rows::parse(&format!("pid|seconds|blocker|is_blocker_waiting\n{waits}"));
        transactions::blocking(&rows).findings.remove(0).reason
    };
    assert!(reason("1|90|2|t\n2|80|3|f").ends_with("pg_terminate_backend(3);"));
    assert!(reason("1|90|2|t\n2|80|1|t").starts_with("session 1 has waited 90s"));
    assert!(reason("1|90|0|NULL").contains("a prepared transaction"));
}

#[test]
fn wraparound_blames_only_a_holder_that_explains_the_age() {
    let reason = |values: &str| {
        let rows =
            Rows::parse(&format!("datname|xid_age|multixact_age|holder|holder_age\n{values}"));
        transactions::wraparound(&rows).findings.remove(0).reason
    };
    assert!(reason("shop|1200000000|5|session 7|1100000000").contains("remove session 7"));
    assert!(reason("shop|1200000000|5|session 7|3").ends_with("run VACUUM there"));
    assert!(reason("shop|5|1200000000|NULL|NULL").contains("multixact ID in database shop"));
}

#[test]
fn unknown_columns_become_series_only_if_they_are_numbers_with_valid_names() {
    let rows = Rows::parse("datname|new_in_19|reset|bad name|absent\n7|3|2026-01-01|1|NULL");
    let collection = series("pg_stat_database", &["datname"], &rows);
    assert_eq!(collection.samples.text, "pg_stat_database_new_in_19{datname=\"7\"} 3\n");
}

//! Tests of the retention, ordering and scope of maintenance windows.

use model::{WallTime, maintenance::Maintenance};

use super::*;
use crate::{
    apply::maintenance::MAX_WINDOWS,
    command::{KvChange, KvFence},
};

fn window(name: &str, ends_at: i64) -> Maintenance {
    Maintenance {
        name: name.to_owned(),
        selector: None,
        resource_ids: ["a".parse().unwrap()].into(),
        starts_at: WallTime(0),
        ends_at: WallTime(ends_at),
        reason: String::new(),
    }
}

fn set(meta: &mut Harness, name: &str, window: Option<Maintenance>) -> Reply {
    meta.apply(Command::SetMaintenance { name: name.to_owned(), window })
}

#[test]
fn semantics_18_only_ended_or_deleted_windows_are_evicted() {
    const LONG: i64 = i64::MAX / 2;
    let mut meta = Harness::meta();
    set(&mut meta, "deleted", Some(window("deleted", LONG)));
    set(&mut meta, "deleted", None);
    set(&mut meta, "over", Some(window("over", 1)));
    for number in 2..MAX_WINDOWS {
        let name = format!("w{number}");
        assert!(matches!(set(&mut meta, &name, Some(window(&name, LONG))), Reply::Version(_)));
    }
    for name in ["one", "two"] {
        assert!(matches!(set(&mut meta, name, Some(window(name, LONG))), Reply::Version(_)));
    }
    let full = set(&mut meta, "three", Some(window("three", LONG)));
    assert!(matches!(full, Reply::Rejected(Rejection::LimitReached(_))), "{full:?}");
    meta.reload();
    let held = &meta.state.meta_maintenance;
    assert_eq!(held.len(), MAX_WINDOWS);
    assert!(!held.contains_key("deleted") && !held.contains_key("over"));
}

fn adopt(log: &mut Harness, name: &str, version: u64, (covers, starts_at): (&[&str], i64)) {
    let resource_ids = covers.iter().map(|id| id.parse().unwrap()).collect();
    let starts_at = WallTime(starts_at);
    let window = Some(Maintenance { resource_ids, starts_at, ..window(name, 100_000) });
    log.apply(Command::AdoptMaintenance { name: name.to_owned(), version, window });
}

#[test]
fn semantics_18_a_restarted_replica_evaluates_in_the_same_order() {
    let decided = |restarted: bool| {
        let mut log = Harness::bootstrapped();
        for id in ["a", "b"] {
            log.declare(id);
        }
        adopt(&mut log, "postponed", 1, (&["b"], 9_000));
        adopt(&mut log, "postponed", 2, (&["b"], 50_000));
        adopt(&mut log, "both", 3, (&["a", "b"], 10_000));
        if restarted {
            log.reload();
        }
        // Both deadlines fire in one entry, as after a leaderless gap.
        log.at(20_000).apply(Command::Tick);
        let events = log.events();
        let began = |event: &&model::event::Event| event.status == HealthStatus::Maintenance;
        assert_eq!(events.iter().filter(began).count(), 2);
        log.bytes()
    };
    assert_eq!(decided(false), decided(true));
}

#[test]
fn semantics_18_a_window_covers_resources_only_while_they_are_in_its_scope() {
    let mut log = Harness::bootstrapped();
    let belongs = |log: &mut Harness, team: &str| {
        log.redeclare("a", |spec| spec.labels = [("team", Box::from(team))].into_iter().collect());
        log.resource("a").status() == HealthStatus::Maintenance
    };
    log.declare("a");
    assert!(!belongs(&mut log, "shop"));
    let (name, window) = ("w".to_owned(), Box::new(window("w", i64::MAX / 2)));
    let within = "team=shop".parse().unwrap();
    log.apply(Command::AdoptScopedMaintenance { name, version: 1, window, within });
    assert_eq!(log.resource("a").status(), HealthStatus::Maintenance);
    log.reload();
    assert!(!belongs(&mut log, "web"));
    assert!(belongs(&mut log, "shop"));
}

#[test]
fn a_fenced_window_changes_only_while_the_record_has_the_writers_value() {
    let mut meta = Harness::meta();
    let claim = |meta: &mut Harness, run: u8| {
        let active = vec![("run".to_owned(), Some([run].into()))];
        meta.apply(Command::Kv(Box::new(KvChange { active, ..KvChange::default() })));
    };
    let is_set_after = |meta: &mut Harness, run: u8, set: bool| {
        let fence = KvFence { key: "run".to_owned(), value: [run].into() };
        let window = set.then(|| Box::new(window("pause", i64::MAX)));
        meta.apply(Command::SetFencedMaintenance { name: "pause".to_owned(), window, fence });
        meta.state.meta_maintenance.get("pause").is_some_and(|held| held.window.is_some())
    };
    assert!(!is_set_after(&mut meta, 1, true), "there is no record");
    claim(&mut meta, 1);
    assert!(is_set_after(&mut meta, 1, true));
    claim(&mut meta, 2);
    assert!(is_set_after(&mut meta, 1, false), "a late resume");
    assert!(!is_set_after(&mut meta, 2, false));
    assert!(!is_set_after(&mut meta, 1, true), "a late pause");
}

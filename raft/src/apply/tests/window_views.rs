//! Tests of the views that a window covers through their machines.

use model::{
    HealthStatus, ResourceId, WallTime,
    health::RULES,
    machine::MACHINE_RULES,
    maintenance::{Maintenance, Reach},
};

use super::harness::Harness;
use crate::command::{Command, Rejection, Reply, ViewChange};

pub(super) fn cover(name: &str, version: u64, added: &[&str], removed: &[&str]) -> Command {
    let ids = |texts: &[&str]| -> Vec<ResourceId> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    };
    let change =
        ViewChange { name: name.to_owned(), version, added: ids(added), removed: ids(removed) };
    Command::CoverViews(Box::new(change))
}

fn window(id: &str, starts_at: i64, ends_at: i64) -> Maintenance {
    Maintenance {
        name: "w".to_owned(),
        selector: None,
        resource_ids: [id.parse().unwrap()].into(),
        starts_at: WallTime(starts_at),
        ends_at: WallTime(ends_at),
        reason: String::new(),
        reach: Reach::default(),
    }
}

fn adopt(log: &mut Harness, version: u64, window: Maintenance) {
    log.apply(Command::AdoptMaintenance { name: "w".to_owned(), version, window: Some(window) });
}

/// Returns a shard in which a window for `host`, in another shard, covers `agent` from 10 s to 20 s.
fn planned() -> Harness {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(RULES));
    log.declare("agent");
    adopt(&mut log, 1, window("host", 10_000, 20_000));
    assert_eq!(log.apply(cover("w", 1, &["agent", "unknown"], &[])), Reply::Done);
    log
}

fn is_covered(log: &Harness) -> bool {
    log.resource("agent").state.health.maintenance() == Some("w")
}

#[test]
fn semantics_18_a_view_is_covered_from_the_start_of_its_window_to_the_end() {
    let mut log = planned();
    log.reload();
    assert_eq!(log.state.maintenance["w"].views.len(), 1);
    assert!(!is_covered(&log));
    log.at(15_000).apply(Command::Tick);
    assert!(is_covered(&log));
    assert_eq!(log.status("agent"), HealthStatus::Maintenance);
    log.at(25_000).apply(Command::Tick);
    assert!(!is_covered(&log));
}

#[test]
fn a_view_leaves_and_joins_only_with_the_current_version() {
    let mut log = planned();
    log.at(15_000).apply(Command::Tick);
    assert_eq!(log.apply(cover("w", 2, &[], &["agent"])), Reply::Rejected(Rejection::NotFound));
    assert!(is_covered(&log));
    log.apply(cover("w", 1, &[], &["agent"]));
    assert!(!is_covered(&log));
    log.apply(cover("w", 1, &["agent"], &[]));
    assert!(is_covered(&log));
}

#[test]
fn views_survive_an_edit_and_the_next_occurrence_but_not_an_opt_out_or_a_reused_name() {
    let alone = Reach { skips_views: true, ..Reach::default() };
    for (at, next, stays_covered) in [
        (15_000, window("other", 0, 90_000), true),
        (25_000, window("host", 0, 90_000), true),
        (15_000, Maintenance { reach: alone, ..window("host", 0, 90_000) }, false),
        (25_000, window("other", 0, 90_000), false),
    ] {
        let mut log = planned();
        log.at(at).apply(Command::Tick);
        adopt(&mut log, 2, next.clone());
        log.reload();
        assert_eq!(is_covered(&log), stays_covered, "{next:?} at {at}");
    }
}

#[test]
fn a_view_outside_the_authors_scope_is_not_covered() {
    let mut log = planned();
    log.at(15_000).apply(Command::Tick);
    log.apply(Command::AdoptScopedMaintenance {
        name: "w".to_owned(),
        version: 2,
        window: Box::new(window("host", 0, 90_000)),
        within: "team=bank".parse().unwrap(),
    });
    assert!(!is_covered(&log));
}

#[test]
fn an_upgrade_limits_the_existing_windows_to_their_resources_and_keeps_their_versions() {
    let set = |meta: &mut Harness, name: &str| {
        let window = Maintenance { name: name.to_owned(), ..window("host", 0, 90_000) };
        meta.apply(Command::SetMaintenance { name: name.to_owned(), window: Some(window) })
    };
    let mut meta = Harness::meta();
    meta.apply(Command::RaiseRules(MACHINE_RULES - 1));
    let version = set(&mut meta, "old");
    set(&mut meta, "paused:host");
    meta.apply(Command::RaiseRules(RULES));
    set(&mut meta, "new");
    meta.apply(Command::RaiseRules(RULES));
    meta.reload();

    let stored = |name: &str| meta.state.meta_maintenance[name].window.as_ref().unwrap();
    assert_eq!(stored("old").reach.written_keys(), [("machine", false)]);
    assert_eq!(Reply::Version(meta.state.meta_maintenance["old"].version), version);
    assert!(stored("paused:host").reach.is_default());
    assert!(stored("new").covers_machines());
}

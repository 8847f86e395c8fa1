//! Tests of the key-value store and the uptime records.

use model::{HealthStatus, NodeId, Term, WallTime, uptime::Mark};

use super::*;
use crate::{
    command::{KvChange, Proposal, Stamp},
    state::ALERTING_RULES,
    store::keys::Kind,
};

const DAY: u64 = 86_400_000;

#[test]
fn the_kv_store_rejects_a_deposed_leader_and_survives_a_restart() {
    let mut log = Harness::meta();
    let write = |term: Option<u64>, key: &str| {
        let active = vec![(key.to_owned(), Some([1].into()))];
        Command::Kv(Box::new(KvChange { term: term.map(Term), active, ..KvChange::default() }))
    };
    log.apply(write(Some(1), "early"));
    log.new_term(0);
    assert!(matches!(log.apply(write(Some(1), "late")), Reply::Rejected(_)));
    log.apply(write(None, "note"));
    log.reload();
    assert_eq!(log.state.kv.records.keys().collect::<Vec<_>>(), ["early", "note"]);
}

#[test]
fn uptime_starts_with_the_upgrade_and_retention_spares_the_current_status() {
    let mut log = Harness::bootstrapped();
    let marks = |log: &Harness| -> Vec<_> {
        log.records::<Mark>(log.keys.all(Kind::Mark)).into_iter().map(|mark| mark.status).collect()
    };
    let pass = |log: &mut Harness, elapsed: u64| {
        let wall = WallTime(elapsed.cast_signed());
        let stamp =
            Stamp { node: NodeId(1), first_of_term: false, elapsed, boot: 1, boot_millis: 0, wall };
        log.at(elapsed).entry(&Proposal { stamp, envelopes: [Command::Tick.into()].into() });
    };
    log.declare_push("a");
    log.push("a", 3);
    assert_eq!(marks(&log), []);
    log.apply(Command::RaiseRules(ALERTING_RULES));
    // The resource becomes stale.
    pass(&mut log, DAY);
    assert_eq!(marks(&log), [HealthStatus::Healthy, HealthStatus::Unknown]);
    // Retention uses the time of the previous entry.
    for day in [99, 102, 103] {
        pass(&mut log, day * DAY);
        assert_eq!(marks(&log).len(), if day < 103 { 2 } else { 1 });
    }
    assert_eq!(marks(&log), [HealthStatus::Unknown]);
    log.remove("a");
    assert_eq!(marks(&log), []);
}

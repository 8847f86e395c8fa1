//! Tests of the journal entries for the TSDB.

use model::{HealthStatus, NodeId, WallTime};

use super::*;
use crate::{
    command::{Proposal, Stamp},
    state::{JournalEntry, ResourceUpdate},
    store::keys::Keys,
};

fn readings(log: &Harness) -> Vec<ResourceUpdate> {
    let entries: Vec<JournalEntry> = log.records((Keys::journal(1, 0), Keys::journal(2, 0)));
    entries.into_iter().flat_map(|entry| entry.readings).collect()
}

#[test]
fn an_idle_unknown_resource_is_journaled_again_without_metrics() {
    let mut log = Harness::bootstrapped();
    log.state.journal_enabled = true;
    log.declare_push("a");
    log.push("a", 3);
    let observed = readings(&log).pop().unwrap();
    assert_eq!(
        (observed.now.unwrap().status, observed.measured),
        (HealthStatus::Healthy, Some(WallTime(3)))
    );
    let mut pass = |elapsed: u64| {
        let wall = WallTime(elapsed.cast_signed());
        let stamp =
            Stamp { node: NodeId(1), first_of_term: false, elapsed, boot: 1, boot_millis: 0, wall };
        let before = readings(&log).len();
        log.entry(&Proposal { stamp, envelopes: [Command::Tick.into()].into() });
        readings(&log).split_off(before)
    };
    assert!(
        pass(60_000)[0].before.is_some(),
        "becoming stale ends the series of the previous status"
    );
    assert_eq!(pass(80_000), []);
    let [ResourceUpdate { before: None, now: Some(again), measured: None }] = &pass(100_000)[..]
    else {
        panic!("the resource was not journaled again")
    };
    assert_eq!(again.status, HealthStatus::Unknown);
}

#[test]
fn the_journal_does_not_affect_replicated_state() {
    let shared = [false, true].map(|journal_enabled| {
        let mut log = Harness::bootstrapped();
        log.state.journal_enabled = journal_enabled;
        log.declare_push("a");
        log.push("a", 3);
        log.remove("a");
        assert_eq!(readings(&log).last().is_some_and(|last| last.now.is_none()), journal_enabled);
        let (from, to) = log.keys.everything();
        log.bytes().into_iter().filter(|(key, _)| (&from..&to).contains(&key)).collect::<Vec<_>>()
    });
    assert_eq!(shared[0], shared[1]);
}

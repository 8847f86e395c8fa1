//! Warnings beside and after a CRITICAL fault of their resource.

use super::{db, pages_with};
use crate::{
    check,
    operation::{
        Event::{Fault, Recovery, Silence},
        Operation::{self, Wait},
    },
    run::History,
    world::{
        Inbox, Paging,
        Part::{DataMount, PodMount, Raid, Unit, VarMount},
        Routes,
        Severity::{Critical, Warning},
        Team,
    },
};

/// Returns the summaries of the resolved alerts that an inbox gets before the history's last operation is over.
fn resolved(routes: Routes, inbox: Inbox, operations: Vec<Operation>) -> Vec<String> {
    let waits = operations.iter().map(|one| if let Wait(seconds) = one { *seconds } else { 0 });
    let end = waits.sum();
    let (transcript, _) = check("the example", History { routes, is_upgraded: true, operations });
    let messages = transcript.messages().filter(|(at, one)| *at <= end && one.inbox == inbox);
    let lines: Vec<_> = messages.flat_map(|(_, one)| &one.lines).collect();
    assert!(lines.iter().any(|line| line.is_firing), "{transcript}");
    lines.iter().filter(|line| !line.is_firing).map(|line| line.summary.clone()).collect()
}

#[test]
fn the_end_of_a_critical_fault_closes_no_key_of_a_warning() {
    let routes = Routes { paging: Paging::Everything, group_by: Some("team"), ..Routes::default() };
    let beside = vec![
        db(Fault(Unit, Critical)),
        Wait(210),
        db(Fault(PodMount, Warning)),
        Wait(10),
        db(Recovery(Unit)),
        Wait(900),
    ];
    let after = vec![
        db(Silence(900)),
        Wait(550),
        db(Fault(Unit, Critical)),
        Wait(200),
        db(Recovery(Unit)),
        Wait(10),
        db(Fault(DataMount, Warning)),
        Wait(420),
        db(Fault(PodMount, Warning)),
        Wait(700),
    ];
    for operations in [beside, after] {
        assert_eq!(resolved(routes, Inbox::Pager(Team::Shop, 0), operations), [""; 0]);
    }
}

#[test]
fn the_late_end_of_one_warning_does_not_resolve_the_next_at_a_webhook() {
    let operations = vec![
        db(Fault(Unit, Critical)),
        Wait(200),
        db(Fault(VarMount, Warning)),
        Wait(20),
        db(Recovery(Unit)),
        db(Recovery(VarMount)),
        db(Fault(Raid, Warning)),
        Wait(700),
    ];
    let routes = Routes { group_by: Some("..."), ..Routes::default() };
    assert_eq!(resolved(routes, Inbox::Chat(Team::Shop), operations), [""; 0]);
}

#[test]
fn a_warning_that_returns_beside_a_critical_fault_is_resolved_in_the_end() {
    let operations = vec![
        db(Fault(DataMount, Critical)),
        Wait(20),
        db(Fault(PodMount, Warning)),
        Wait(10),
        db(Recovery(DataMount)),
        db(Recovery(PodMount)),
        Wait(10),
        db(Fault(PodMount, Warning)),
        Wait(20),
        db(Recovery(PodMount)),
        Wait(10),
        db(Fault(VarMount, Critical)),
        Wait(10),
        db(Fault(PodMount, Warning)),
        Wait(10),
        db(Recovery(VarMount)),
        db(Recovery(PodMount)),
        Wait(400),
    ];
    assert_eq!(resolved(Routes::default(), Inbox::Chat(Team::Shop), operations).len(), 1);
}

#[test]
fn a_fault_that_returns_as_a_warning_pages_when_it_is_critical_long_after_its_end() {
    let steps = [
        db(Fault(Raid, Critical)),
        Wait(30),
        db(Recovery(Raid)),
        Wait(170),
        db(Fault(Unit, Critical)),
        Wait(10),
        db(Fault(Raid, Warning)),
        Wait(240),
        db(Fault(Raid, Critical)),
    ];
    assert_eq!(pages_with(Routes::default(), true, &steps), 3);
}

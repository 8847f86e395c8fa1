//! The paging simulation: seeded histories of a small world on a virtual clock, without sockets or consensus.
//!
//! [`operation`]s change the [`world`]. The [`monitor`] checks it, and runs the product's own code for blame, health,
//! alerts and dispatch. The [`judge`] compares the messages that arrive with the world.
//!
//! Invariant: only the monitor uses the product's crates.

#![cfg(test)]

mod generate;
mod judge;
mod monitor;
mod operation;
mod run;
mod shrink;
mod world;

use judge::{Counts, Rule};
use operation::{Event, Operation};
use run::History;
use world::{Id, Inbox, Name, Part, Routes, Severity, Team};

/// Checks a history. If it breaks a rule, panics with the shortest history found that breaks the same rule.
fn check(name: &str, history: History) -> (run::Transcript, Counts) {
    let rule = match history.check() {
        Ok(passed) => return passed,
        Err(failure) => failure.violation.rule,
    };
    let breaks = |one: &History| one.check().is_err_and(|failure| failure.violation.rule == rule);
    let shrunk = shrink::shrink(history, breaks);
    let failure = shrunk.check().expect_err("histories are deterministic");
    let History { routes, is_upgraded, .. } = shrunk;
    panic!(
        "{name} breaks the rule {rule:?}: {}\n{routes:?}, upgraded: {is_upgraded}\n{}",
        failure.violation.text, failure.transcript
    );
}

#[test]
fn random_histories_keep_the_rules_of_paging() {
    let mut counts = Counts::default();
    let mut histories = 0;
    for seed in mutate::seeds(300) {
        let (_, of_history) = check(&format!("seed {seed}"), generate::troubled(seed));
        counts.merge(&of_history);
        histories += 1;
    }
    // A few histories, as when one seed is repeated, need not meet every rule.
    if histories >= 100 {
        for rule in Rule::ALL {
            assert!(counts.of(rule) > 0, "no history has tested the rule {rule:?}");
        }
    }
}

#[test]
fn a_healthy_estate_that_changes_is_quiet() {
    for seed in mutate::seeds(60) {
        let (transcript, _) = check(&format!("seed {seed}"), generate::healthy(seed));
        assert_eq!(transcript.messages().count(), 0, "seed {seed}:\n{transcript}");
    }
}

#[test]
fn an_upgrade_repeats_no_acknowledged_page_and_a_later_fault_pages_under_a_new_key() {
    let db = Id(Name::Db, Team::Shop);
    let breaks = |part| Operation::On(db, Event::Fault(part, Severity::Critical));
    let operations = vec![
        breaks(Part::Raid),
        breaks(Part::VarMount),
        Operation::Wait(60),
        Operation::On(db, Event::Acknowledge),
        Operation::Restart,
        Operation::Upgrade,
        Operation::Wait(600),
        breaks(Part::DataMount),
        Operation::Wait(110),
    ];
    let history = History { routes: Routes::default(), is_upgraded: false, operations };
    let (transcript, _) = check("the upgrade", history);

    let mut keys: Vec<_> = transcript
        .messages()
        .filter(|(_, message)| message.inbox == Inbox::Pager(Team::Shop, 0))
        .filter(|(_, message)| message.lines.iter().any(|line| line.is_firing))
        .map(|(_, message)| &message.key)
        .collect();
    keys.dedup();
    assert_eq!(keys.len(), 2, "{transcript}");
}

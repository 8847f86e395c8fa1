//! The paging simulation: seeded histories of a small world on a virtual clock, without sockets or consensus.
//!
//! `operation`s change the `world`. The `monitor` checks it, and runs the product's own code for blame, health,
//! alerts and dispatch. The `judge` compares the messages that arrive with the world.
//!
//! Invariant: only the monitor uses the product's crates.

#![cfg(test)]

mod examples;
mod generate;
mod judge;
mod monitor;
mod operation;
mod run;
mod shrink;
mod world;

use std::collections::BTreeSet;

use judge::{Counts, Rule, shifts::Situation};
use run::History;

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
    for seed in mutate::seeds(200) {
        let (_, of_history) = check(&format!("seed {seed}"), generate::troubled(seed));
        counts.merge(&of_history);
        histories += 1;
    }
    // A few histories, as when one seed is repeated, need not meet every rule.
    if histories >= 100 {
        for rule in Rule::BASIC {
            assert!(counts.of(rule) > 0, "no history has tested the rule {rule:?}");
        }
    }
}

#[test]
fn random_histories_keep_the_rules_without_a_quorum() {
    let mut histories = 0;
    let mut unconfirmed = 0;
    for seed in mutate::seeds(60) {
        let (transcript, _) = check(&format!("seed {seed}"), generate::without_quorum(seed));
        unconfirmed += transcript.messages().filter(|(_, one)| one.is_from_survivor).count();
        histories += 1;
    }
    assert!(unconfirmed > 0 || histories < 20, "no history has had an unconfirmed page");
}

#[test]
fn random_histories_keep_the_rules_while_the_configuration_changes() {
    let mut counts = Counts::default();
    let mut histories = 0;
    for seed in mutate::seeds(40) {
        let (_, of_history) = check(&format!("seed {seed}"), generate::with_changes(seed));
        counts.merge(&of_history);
        histories += 1;
    }
    for rule in [Rule::Plan, Rule::Restore] {
        assert!(counts.of(rule) > 0 || histories < 20, "no history has tested the rule {rule:?}");
    }
}

#[test]
fn a_machine_pages_once_unless_it_is_muted_or_adjusted() {
    let mut paged = 0;
    let mut histories = 0;
    for seed in mutate::seeds(20) {
        let episodes = generate::with_machines(seed);
        let verdict = judge::machines::check(&episodes, &monitor::machines::run(&episodes));
        paged += verdict.unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        histories += 1;
    }
    assert!(paged > 0 || histories < 10, "no machine has paged");
}

#[test]
fn a_mute_or_adjustment_of_one_view_covers_its_machine_until_it_ends() {
    for episodes in generate::each_measure() {
        let verdict = judge::machines::check(&episodes, &monitor::machines::run(&episodes));
        assert_eq!(verdict.unwrap_or_else(|violation| panic!("{violation}")), 1);
    }
}

#[test]
fn months_of_shifts_page_whoever_is_on_call_and_move_on_after_a_failed_call() {
    let mut met = BTreeSet::new();
    let mut histories = 0;
    for seed in mutate::seeds(12) {
        let season = generate::with_shifts(seed);
        let verdict = judge::shifts::check(&season, &monitor::shifts::run(&season));
        met.extend(verdict.unwrap_or_else(|violation| panic!("seed {seed}: {violation}")));
        histories += 1;
    }
    for situation in Situation::ALL {
        assert!(met.contains(&situation) || histories < 12, "no history has had {situation:?}");
    }
}

#[test]
fn a_healthy_estate_that_changes_is_quiet() {
    for seed in mutate::seeds(40) {
        let (transcript, _) = check(&format!("seed {seed}"), generate::healthy(seed));
        assert_eq!(transcript.messages().count(), 0, "seed {seed}:\n{transcript}");
    }
}

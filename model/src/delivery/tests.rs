//! A randomized simulation of publishing without I/O: an outbox, publishers of several terms, connections that deliver
//! late or never, a sink that loses its end, and a consumer.
//!
//! The invariants hold in 100,000 schedules, and each seeded bug is caught by at least one.

mod consumer;
mod examples;
mod invariants;
mod publisher;
mod schedule;
mod sink;
mod world;

use super::*;
use crate::Offset;

use schedule::{Scenario, SinkFaults, run};

/// A seeded publisher bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Bug {
    /// An event is sent before it is committed.
    PublishBeforeCommit,
    /// The cursor advances on send instead of on receipt.
    CursorBeforeReceipt,
    /// Resumes after the sink's last offset, ignoring holes before it.
    ResumeAfterTheLast,
    /// Resumes at the cursor without reading the sink.
    NoTailRead,
    /// A broken connection is replaced in the middle of a session.
    Reconnect,
    /// Reads the sink before connecting.
    ReadBeforeOpen,
    /// Counts messages that were sent before a reset.
    CountEveryEpoch,
    /// The cursor is not moved back although the sink holds less.
    KeepTheCursor,
    /// Starts from its cached cursor without taking the session.
    StaleCursor,
    /// The cursor accepts proposals of earlier sessions.
    NoFence,
}

const SCHEDULES: u64 = 100_000;

fn caught(bug: Bug, faults: SinkFaults) -> Option<(u64, String)> {
    let seeds = mutate::seed()..mutate::seed() + SCHEDULES;
    let mut violations = seeds.filter_map(|seed| {
        let violation = run(&Scenario { seed, faults, bug: Some(bug) }).err()?;
        Some((seed, violation))
    });
    violations.next()
}

#[expect(clippy::print_stderr, reason = "the seed and the violation are useful output")]
fn is_caught(bug: Bug, faults: SinkFaults) {
    let (seed, violation) = caught(bug, faults).unwrap_or_else(|| panic!("{bug:?} goes unnoticed"));
    eprintln!("{bug:?}: caught by the schedule of seed {seed}: {violation}");
}

/// Runs all schedules, and returns how often losses and fenced sessions occurred.
fn all_hold(faults: SinkFaults) -> [u64; 2] {
    let (mut lost, mut outdated) = (0, 0);
    for seed in mutate::seed()..mutate::seed() + SCHEDULES {
        match run(&Scenario { seed, faults, bug: None }) {
            Ok(met) => (lost, outdated) = (lost + met.lost, outdated + met.outdated),
            Err(violation) => panic!("{violation}: BELLWETHER_SEED={seed}"),
        }
    }
    [lost, outdated]
}

#[test]
fn semantics_10_a_consumer_sees_every_event_once_and_in_order() {
    let [lost, outdated] = all_hold(SinkFaults::Usual);
    let often = SCHEDULES / 20;
    assert!(lost > often && outdated > often, "{lost} losses noticed, {outdated} sessions fenced");
}

/// A sink that accepts a message after rejecting the previous one breaks the order, but nothing is lost or duplicated.
#[test]
fn semantics_10_nothing_is_lost_at_a_sink_that_rejects_one_in_the_middle() {
    let [_, outdated] = all_hold(SinkFaults::RejectsOne);
    assert!(outdated > SCHEDULES / 10, "{outdated} sessions fenced");
}

#[test]
fn publishing_before_the_commit_is_caught() {
    is_caught(Bug::PublishBeforeCommit, SinkFaults::Usual);
}

#[test]
fn a_cursor_that_moves_before_the_receipt_is_caught() {
    is_caught(Bug::CursorBeforeReceipt, SinkFaults::Usual);
}

#[test]
fn resuming_after_the_last_offset_is_caught() {
    is_caught(Bug::ResumeAfterTheLast, SinkFaults::RejectsOne);
}

#[test]
fn resuming_without_reading_the_sink_is_caught() {
    is_caught(Bug::NoTailRead, SinkFaults::Usual);
}

#[test]
fn a_connection_that_replaces_another_is_caught() {
    is_caught(Bug::Reconnect, SinkFaults::Usual);
}

#[test]
fn reading_the_sink_before_connecting_is_caught() {
    is_caught(Bug::ReadBeforeOpen, SinkFaults::Usual);
}

#[test]
fn counting_what_was_sent_before_a_reset_is_caught() {
    is_caught(Bug::CountEveryEpoch, SinkFaults::Usual);
}

#[test]
fn a_proposal_of_a_session_that_is_over_is_caught() {
    is_caught(Bug::NoFence, SinkFaults::Usual);
}

#[test]
fn a_session_of_a_deposed_leader_is_caught() {
    is_caught(Bug::StaleCursor, SinkFaults::Usual);
}

#[test]
fn a_cursor_that_stays_ahead_of_the_sink_is_caught() {
    is_caught(Bug::KeepTheCursor, SinkFaults::Usual);
}

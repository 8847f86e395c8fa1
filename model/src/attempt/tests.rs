//! The side of single attempts, and the blame for series of them.

use super::*;

const WITNESS: NodeId = NodeId(2);

fn timed(cause: Cause, extension: u64, took: u64, stalled: u64) -> Attempt {
    let timing = Timing {
        timeout: Millis(1_000),
        extension: Millis(extension),
        took: Millis(took),
        stalled: Millis(stalled),
    };
    Attempt { timing: Some(timing), ..Attempt::new(Phase::Waiting, cause) }
}

/// `x` and `o` are a reset and a response of this node, `X` and `O` those of the witness, `t` is a timeout and `m`
/// a miss.
fn history(letters: &str) -> Vec<Attempt> {
    let mut recent = Vec::new();
    for letter in letters.chars() {
        let cause = match letter.to_ascii_lowercase() {
            'x' => Cause::Closed,
            'o' => Cause::Passed,
            't' => Cause::TimedOut,
            _ => Cause::Missed(Miss::Resources),
        };
        let attempt = Attempt::new(Phase::Waiting, cause);
        remember(&mut recent, if letter.is_uppercase() { attempt.by(WITNESS) } else { attempt });
    }
    recent
}

#[test]
fn semantics_21_a_network_is_at_fault_only_while_another_node_succeeds_steadily() {
    let network = Blame::Network { witness: WITNESS };
    let unconfirmed = Blame::Unconfirmed { witness: WITNESS };
    for (letters, expected, story) in [
        ("x", Blame::Target, "no other node has tried"),
        ("xX", Blame::Target, "both fail"),
        ("xO", unconfirmed, "one success"),
        ("xOX", Blame::Target, "the success was luck"),
        ("xOOO", network, "a route is lost"),
        ("xOOOxO", network, "it stays lost"),
        ("xOOOxX", Blame::Target, "then the target fails"),
        ("xOOOxXxOOO", unconfirmed, "and recovers"),
        ("xOOOxXxOOOOO", network, "for good"),
        ("xOOOoxO", unconfirmed, "an uplink flaps"),
        ("xOOOoxOOO", network, "and the witness never fails"),
        ("xOXoxOOOOO", Blame::Target, "both fail now and then"),
        ("xOXotOOOOO", network, "and then a route is lost"),
        ("xOXotTtOOOOO", network, "also after a timeout everywhere"),
        ("xOXotOOX", Blame::Target, "or the target fails in another way"),
        ("xXxXooxOOOOO", network, "a route is lost after an outage"),
        ("xo", Blame::Target, "the target responds again"),
        ("mO", Blame::OwnSide, "the node has no free port"),
    ] {
        assert_eq!(blame(None, &history(letters)), expected, "{story}");
    }
}

#[test]
fn the_evidence_is_bounded_and_expires_once_the_target_responds_steadily() {
    assert_eq!(history(&"xO".repeat(100)).len(), 32);
    assert_ne!(history(&format!("xOX{}", "o".repeat(15))), []);
    assert_eq!(history(&format!("xOX{}", "o".repeat(16))), []);
}

#[test]
fn semantics_4_a_failure_during_a_stall_is_our_own() {
    for (attempt, side) in [
        (timed(Cause::TimedOut, 0, 980, 101), Side::Own),
        (timed(Cause::TimedOut, 0, 980, 100), Side::Either),
        (timed(Cause::Lost, 0, 400, 300), Side::Own),
        (timed(Cause::Lost, 1_000, 400, 300), Side::Either),
        (timed(Cause::Refused, 0, 980, 900), Side::Either),
        (timed(Cause::BadResponse, 0, 300, 200), Side::Target),
        (timed(Cause::Passed, 0, 980, 900), Side::Target),
        (timed(Cause::TimedOut, 1_000, 1_980, 1_000), Side::Either),
        (timed(Cause::TimedOut, 1_000, 1_980, 1_100), Side::Own),
        (timed(Cause::TimedOut, 1_000, 9_000, 8_000), Side::Own),
    ] {
        assert_eq!(attempt.side(), side, "{attempt:?}");
    }
}

#[test]
fn only_a_failure_that_may_differ_elsewhere_needs_another_node() {
    let refused = Attempt::new(Phase::Connecting, Cause::Refused);
    for (attempt, expected) in [
        (refused, true),
        (Attempt { is_node_local: true, ..refused }, false),
        (Attempt::missed(Miss::Resources), true),
        (Attempt::missed(Miss::Secret), false),
        (timed(Cause::TimedOut, 0, 980, 500), true),
        (Attempt::of_status(403), true),
        (Attempt::of_status(503), false),
    ] {
        assert_eq!(attempt.may_depend_on_node(), expected, "{attempt:?}");
    }
}

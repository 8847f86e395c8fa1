//! Applies entries with extreme values to replicas.

use super::*;

/// Applies a log on two replicas, one of which restarts occasionally.
fn history(seed: u64) {
    let mut any = Any(StdRng::seed_from_u64(seed));
    let new = if seed.is_multiple_of(4) { Harness::meta } else { Harness::bootstrapped };
    let (mut one, mut other) = (new(), new());
    for _ in 0..60 {
        let entry = any.entry(&one);
        let replies = one.entry(&entry);
        assert_eq!(format!("{replies:?}"), format!("{:?}", other.entry(&entry)));
        if any.below(8) == 0 {
            other.reload();
        }
    }
    assert!(one.bytes() == other.bytes(), "the replicas differ");
}

#[test]
fn no_command_in_the_log_crashes_a_replica() {
    for seed in mutate::seeds(400) {
        let held = std::panic::catch_unwind(|| history(seed));
        assert!(held.is_ok(), "reproduce with BELLWETHER_SEED={seed}");
    }
}

#[test]
fn a_leader_whose_clocks_are_far_ahead_does_not_stop_time_or_pushes() {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(model::health::RULES));
    log.declare_push("a");
    let stamp = |elapsed, wall| Stamp {
        node: NodeId(2),
        first_of_term: true,
        elapsed,
        boot: 1,
        boot_millis: 0,
        wall: WallTime(wall),
    };
    let push = |observed_at| {
        let (resource, observed_at) = ("a".parse().unwrap(), WallTime(observed_at));
        let (outcome, metrics) = (Outcome::passed(), Metrics::default());
        Command::Push(Box::new(Push { resource, outcome, metrics, observed_at }))
    };
    let year = 365 * 86_400_000;
    for (elapsed, wall) in [(u64::MAX, 70 * year), (5, year), (5, year + 1)] {
        let before = log.state.head.time;
        let (stamp, envelopes) = (stamp(elapsed, wall), [push(wall).into()].into());
        let replies = log.entry(&Proposal { stamp, envelopes });
        assert!(matches!(replies[0], Reply::Pushed { .. }), "{replies:?}");
        assert!(log.state.head.time > before);
    }
}

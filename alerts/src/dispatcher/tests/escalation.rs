//! Escalation policies that are edited while an alert escalates.

use super::*;

fn policy(steps: &[(&str, &str)]) -> Harness {
    let steps: Vec<_> =
        steps.iter().map(|(after, to)| json!({"after": after, "notify": to})).collect();
    Harness::new(json!({"escalations": [{"receiver": "team", "steps": steps}]}))
}

#[test]
fn the_steps_of_an_edited_policy_run_at_their_own_times() {
    let (first, last) = (("30s", "ann"), ("5m", "bob"));
    for (edited, expected) in [
        (&[last][..], &["261 bob +a"][..]),
        (&[("2m", "spare"), last], &["81 spare +a", "261 bob +a"]),
        (&[("10s", "spare"), first, last], &["1 spare +a", "261 bob +a"]),
    ] {
        let mut harness = policy(&[first, last]);
        harness.raise(&["a"]);
        assert_eq!(harness.run_for(50), ["11 team +a", "41 ann +a"]);
        harness.plan = policy(edited).plan;
        harness.fail_over();
        assert_eq!(harness.run_for(300), expected);
        harness.raise(&[]);
        assert!(harness.run_for(60).iter().any(|line| line.ends_with("ann -a")));
    }
}

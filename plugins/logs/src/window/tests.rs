//! Windows of checks that read several senders.

use serde_json::{Value, json};
use tail::{Matcher, Origin};

use super::*;

struct Fixture {
    check: LogCheck,
    window: Window,
    now: u64,
}

impl Fixture {
    fn new(min_matches: u64, stored: Value) -> Self {
        let keys =
            json!({"syslog": ["*"], "window": Millis::from_secs(600), "min_matches": min_matches});
        Self {
            check: serde_json::from_value(keys).unwrap(),
            window: serde_json::from_value(stored).unwrap(),
            now: 0,
        }
    }

    /// Reads lines, each with its sender. Returns the subjects of the faults, and the outcome.
    fn run(&mut self, lines: &[(&str, &str)]) -> (Vec<String>, Outcome) {
        let matcher = Matcher {
            alert: tail::compile("down").ok(),
            recover: tail::compile("up").ok(),
            ..Matcher::default()
        };
        self.now += 1_000;
        let mut scan = Scan::new(&matcher);
        for (sender, line) in lines {
            scan.line(line, Origin { source: sender, sender, at: self.now });
        }
        let run = Run {
            check: &self.check,
            now: self.now,
            interval: Millis::from_secs(1),
            failures: 1,
            is_attended: true,
        };
        let redactor = Redactor::new(None).unwrap();
        self.window.add(&run, &scan, &redactor);
        let faults = self.window.faults(&run, &scan, &redactor);
        let subjects = faults.iter().map(|fault| fault.subject().unwrap_or("").to_owned());
        (subjects.collect(), self.window.outcome(&run, &scan).unwrap())
    }
}

#[test]
fn a_recovery_line_ends_only_the_fault_of_its_sender() {
    let mut check = Fixture::new(1, json!({}));
    assert_eq!(check.run(&[("sw1", "down")]).0, ["sw1"]);
    assert_eq!(check.run(&[("sw2", "up")]).0, ["sw1"]);
    assert_eq!(check.run(&[("sw2", "down")]).0, ["sw1", "sw2"]);
    let outcome = Outcome::critical("1 matching line in the last 10m; last match from sw1");
    assert_eq!(check.run(&[("sw2", "up")]), (vec!["sw1".to_owned()], outcome));
    assert_eq!(check.run(&[("sw1", "up")]), (Vec::new(), Outcome::passed()));
}

#[test]
fn the_matches_of_all_senders_count_towards_the_minimum() {
    let mut check = Fixture::new(2, json!({}));
    assert_eq!(check.run(&[("sw1", "down")]), (Vec::new(), Outcome::passed()));
    assert_eq!(check.run(&[("sw2", "down")]).0, ["sw1", "sw2"]);
}

#[test]
fn stored_matches_without_a_sender_fail_the_check_until_a_recovery_line() {
    let stored =
        json!({"buckets": [{"at": 0, "matches": 1}], "since_recovery": 1, "undelivered": null});
    let mut check = Fixture::new(1, stored);
    assert_eq!(check.run(&[]).0, [""]);
    assert!(check.run(&[("sw1", "up")]).1.is_passed());
}

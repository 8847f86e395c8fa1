//! Tests of the faults that a resource gets while its alert fires.

use model::{
    Severity::{self, Critical, Warning},
    fault::{EndedFault, Ending, OpenFault},
};

use super::*;
use crate::{AlertSource, Level, Outage, resource_subject};

const PAGE_IS_OVER: &str = "team -db1 still has a WARNING, but its CRITICAL fault recovered";

/// `team` gets CRITICAL and opens incidents; `bob` gets WARNING.
fn harness() -> Harness {
    let warnings = json!({"receiver": "bob", "matchers": ["severity=\"warning\""]});
    let mut harness = Harness::new(json!({"route": {"routes": [warnings]}}));
    harness.plan.receivers.get_mut("team").unwrap()[0].opens_incidents = true;
    harness
}

fn labels_at(severity: Severity) -> crate::Labels {
    let name = if severity == Critical { "critical" } else { "warning" };
    labels([("alertname", "health"), ("resource_id", "db1"), ("severity", name)])
}

fn fault((code, severity): (&str, Severity)) -> OpenFault {
    OpenFault::new(code, severity, code, WallTime(0))
}

impl Harness {
    fn raise_faults(&mut self, open: &[(&str, Severity)], ended: &[(&str, Ending)]) {
        let worst = open.iter().map(|(_, severity)| *severity).max().unwrap();
        let level = if worst == Critical { Level::CRITICAL } else { Level::WARNING };
        let at = self.now.wall;
        let end = |&(code, how)| EndedFault { fault: fault((code, Warning)), how, at };
        let desired = DesiredAlert {
            labels: labels_at(worst),
            annotations: labels([("summary", "db1 is unhealthy")]),
            subject: Some(resource_subject("db1", true)),
            outage: Some(Outage { level, since: at }),
            faults: Some(OutageFaults {
                open: open.iter().copied().map(fault).collect(),
                ended: ended.iter().map(end).collect(),
                resource_name: "db1".to_owned(),
                warning_labels: labels_at(Warning),
            }),
            ..DesiredAlert::default()
        };
        self.dispatcher.raise_one("health/0", desired, self.now).unwrap();
    }

    fn take_incident(&mut self) {
        let ack = Acknowledgement { by: "ann".to_owned(), comment: String::new(), lasts: None };
        self.submit(&LeaderRequest::TakeIncident(1, ack));
        assert_eq!(self.dispatcher.incidents()[&1].state(), "acknowledged");
    }

    fn recover(&mut self) {
        let (id, _) = self.dispatcher.firing_about(resource_subject("db1", true)).unwrap();
        self.dispatcher.resolve(id, labels([("summary", "db1 is back up")]), false, self.now);
    }

    /// Runs for 10 minutes. Returns each message as `RECEIVER ±SUMMARY`, and its key.
    fn messages(&mut self) -> (Vec<String>, Vec<String>) {
        let mut sent = Vec::new();
        for _ in 0..600 {
            for notification in self.tick() {
                let alert = &notification.alerts[0].1;
                let sign = if alert.is_firing() { '+' } else { '-' };
                let text = format!("{} {sign}{}", notification.receiver, alert.summary());
                sent.push((text, notification.group_id));
                let receipt = notification.receipt.with_outcome(Outcome::Sent);
                self.dispatcher.record_outcome(&receipt, self.now);
            }
        }
        self.store();
        sent.sort();
        sent.into_iter().unzip()
    }
}

#[test]
fn new_faults_page_once_under_a_new_key_and_every_key_is_resolved() {
    let mut harness = harness();
    harness.raise_faults(&[("raid", Critical)], &[]);
    let (_, first) = harness.messages();
    harness.take_incident();
    let all = [("raid", Critical), ("disk", Critical), ("inodes", Critical)];
    harness.raise_faults(&all, &[]);
    let (texts, second) = harness.messages();
    assert_eq!(texts, ["team +db1 is unhealthy"]);
    assert_ne!(first, second);
    assert_eq!(harness.dispatcher.incidents()[&1].state(), "open");

    harness.fail_over();
    harness.raise_faults(&all, &[]);
    assert_eq!(harness.messages().0, [""; 0]);
    harness.recover();
    let mut keys = [first, second].concat();
    keys.sort();
    assert_eq!(harness.messages(), (vec!["team -db1 is back up".to_owned(); 2], keys));
}

#[test]
fn a_page_counts_for_the_faults_that_it_is_about() {
    let mut harness = harness();
    harness.raise_faults(&[("raid", Critical)], &[]);
    harness.messages();
    harness.raise_faults(&[("raid", Critical), ("disk", Warning)], &[]);
    harness.messages();
    harness.fail_over();
    let paged_once = |code: &str| {
        let resource = "db1".to_owned();
        (AlertSource::Fault { resource, code: code.to_owned(), subject: None }, 1)
    };
    let sources = &harness.dispatcher.incidents()[&1].sources;
    assert_eq!(*sources, [paged_once("raid"), paged_once("disk")]);
}

#[test]
fn a_fault_that_returns_at_once_is_not_new() {
    let mut harness = harness();
    let both = [("raid", Critical), ("disk", Critical)];
    harness.raise_faults(&both, &[]);
    harness.messages();
    harness.raise_faults(&both[..1], &[("disk", Ending::Recovered)]);
    harness.run_for(60);
    harness.raise_faults(&both, &[]);
    assert_eq!(harness.messages().0, [""; 0]);

    harness.raise_faults(&both[..1], &[("disk", Ending::Recovered)]);
    harness.messages();
    harness.raise_faults(&both, &[]);
    assert_eq!(harness.messages().0, ["team +db1 is unhealthy"]);
}

#[test]
fn a_second_fault_that_returns_is_new_only_if_the_recovery_has_been_sent() {
    for (is_recovery_sent, pages) in [(true, 1), (false, 0)] {
        let mut harness = harness();
        let both = [("raid", Critical), ("disk", Critical)];
        harness.raise_faults(&both, &[]);
        harness.messages();
        harness.recover();
        if is_recovery_sent {
            assert_eq!(harness.run_for(60).len(), 1);
        }
        harness.raise_faults(&both[..1], &[]);
        assert_eq!(harness.run_for(60).len(), pages);
        harness.raise_faults(&both, &[]);
        assert_eq!(harness.messages().0.len(), pages);
    }
}

#[test]
fn a_warning_on_a_critical_resource_takes_the_routes_of_warnings_and_says_how_it_ended() {
    let mut harness = harness();
    harness.raise_faults(&[("raid", Critical)], &[]);
    harness.messages();
    harness.take_incident();
    harness.raise_faults(&[("raid", Critical), ("swap", Warning)], &[]);
    assert_eq!(harness.messages().0, ["bob +db1 also has a WARNING: swap"]);
    harness.fail_over();
    harness.raise_faults(&[("raid", Critical)], &[("swap", Ending::Removed)]);
    let ended =
        "bob -db1 was still CRITICAL when its WARNING was removed, and did not recover: swap";
    assert_eq!(harness.messages().0, [ended]);
}

#[test]
fn a_warning_that_outlasts_the_critical_fault_is_not_sent_again() {
    let mut harness = harness();
    harness.raise_faults(&[("raid", Critical)], &[]);
    harness.messages();
    harness.raise_faults(&[("raid", Critical), ("swap", Warning)], &[]);
    harness.messages();
    harness.raise_faults(&[("swap", Warning)], &[("raid", Ending::Recovered)]);
    assert_eq!(harness.messages().0, [PAGE_IS_OVER]);
    assert_eq!(harness.dispatcher.alerts().count(), 1);
    harness.recover();
    assert_eq!(harness.messages().0, ["bob -db1 is back up"]);
    assert_eq!(harness.dispatcher.incidents()[&1].state(), "resolved");
}

#[test]
fn a_page_is_resolved_when_its_fault_ends_but_not_when_that_only_improves() {
    let mut harness = harness();
    harness.raise_faults(&[("certificate", Warning)], &[]);
    harness.messages();
    harness.raise_faults(&[("certificate", Warning), ("disk", Critical)], &[]);
    let (_, key) = harness.messages();
    harness.raise_faults(&[("certificate", Warning), ("disk", Warning)], &[]);
    assert!(!harness.messages().0.iter().any(|text| text.starts_with("team")));
    harness.raise_faults(&[("certificate", Warning)], &[("disk", Ending::Recovered)]);
    harness.store();
    harness.fail_over();
    assert_eq!(harness.messages(), (vec![PAGE_IS_OVER.to_owned()], key));
    harness.recover();
    assert_eq!(harness.messages().0, ["bob -db1 is back up"]);
}

#[test]
fn a_worse_outage_does_not_return_to_a_key_that_was_once_acknowledged() {
    let mut harness = harness();
    harness.raise_faults(&[("disk", Critical)], &[]);
    let (_, first) = harness.messages();
    harness.take_incident();
    harness.raise_faults(&[("disk", Warning)], &[]);
    harness.messages();
    harness.raise_faults(&[("disk", Warning), ("swap", Warning)], &[]);
    harness.messages();
    harness.raise_faults(&[("disk", Critical), ("swap", Warning)], &[]);
    let (texts, second) = harness.messages();
    assert_eq!(texts, ["team +db1 is unhealthy"]);
    assert_ne!(first, second);
}

#[test]
fn a_new_warning_is_sent_if_an_outage_returns_with_it_before_its_recovery_was_sent() {
    let mut harness = harness();
    harness.raise_faults(&[("raid", Critical)], &[]);
    harness.messages();
    harness.recover();
    harness.raise_faults(&[("raid", Critical), ("swap", Warning)], &[]);
    assert_eq!(harness.messages().0, ["bob +db1 also has a WARNING: swap"]);
}

#[test]
fn a_fault_pages_if_the_recovery_that_an_older_version_saw_has_not_been_sent() {
    let mut harness = harness();
    harness.raise_faults(&[("check", Critical)], &[]);
    let (_, first) = harness.messages();
    harness.recover();
    harness.dispatcher.alerts.values_mut().for_each(|alert| alert.faults = None);
    harness.raise_faults(&[("raid", Critical)], &[]);
    let (texts, second) = harness.messages();
    assert_eq!(texts, ["team +db1 is unhealthy"]);
    assert_ne!(first, second);
}

#[test]
fn the_faults_of_an_alert_from_an_older_version_are_known() {
    let mut harness = harness();
    harness.raise_faults(&[("check", Critical)], &[]);
    harness.messages();
    harness.take_incident();
    harness.dispatcher.alerts.values_mut().for_each(|alert| alert.faults = None);
    harness.raise_faults(&[("raid", Critical), ("swap", Warning)], &[]);
    assert_eq!(harness.messages().0, [""; 0]);
    assert_eq!(harness.dispatcher.incidents()[&1].state(), "acknowledged");
}

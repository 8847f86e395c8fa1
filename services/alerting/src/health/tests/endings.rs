//! Tests of the messages that say how an outage ended.

use HealthStatus::{Critical, Healthy, Unknown};

use super::{examples::one_chat, *};

fn dismissal() -> Input {
    Input::Dismissed("state".to_owned(), None, Metrics::default())
}

/// Returns the summaries of the outages that these notifications resolve.
fn endings(notifications: &[Notification]) -> Vec<&str> {
    let alerts = notifications.iter().flat_map(|one| &one.alerts).map(|(_, alert)| alert);
    let ended = alerts.filter(|alert| alert.is_outage() && !alert.is_firing());
    ended.map(alerts::Alert::summary).collect()
}

#[test]
fn dismissing_the_last_fault_of_a_blind_resource_ends_its_outage_without_a_recovery() {
    let mut sim = one_chat();
    sim.set("db", Critical);
    sim.run(60);
    sim.set("db", Unknown);
    assert_eq!(endings(&sim.run(400)), [""; 0]);
    sim.input("db", &dismissal());
    let sent = sim.run(400);
    let [ending] = endings(&sent)[..] else { panic!("{sent:?}") };
    assert!(ending.contains("was dismissed, and no recovery was measured"), "{ending}");
}

#[test]
fn a_dismissed_fault_that_returns_and_recovers_has_recovered() {
    let mut sim = one_chat();
    sim.set("db", Critical);
    sim.run(60);
    sim.set("db", Unknown);
    sim.input("db", &dismissal());
    sim.set("db", Critical);
    sim.run(60);
    sim.set("db", Healthy);
    let sent = sim.run(400);
    let [ending] = endings(&sent)[..] else { panic!("{sent:?}") };
    assert!(ending.starts_with("db is back up"), "{ending}");
}

//! Dependencies that are CRITICAL, but still respond.

use model::{
    HealthStatus::{Critical, Unknown},
    threshold::Threshold,
};

use super::{examples::one_chat, *};

const NONE: [&str; 0] = [];

/// Reports the usage of the disk of `db`, which is WARNING from 80 and CRITICAL from 95.
fn report(sim: &mut Simulation, used: f64, outcome: model::Outcome) {
    let metrics = Metrics::default().with("used", used);
    let limit = Threshold { warning: Some(80.0), critical: Some(95.0), ..Threshold::default() };
    sim.edit("db", |row| {
        let policy = &mut Arc::make_mut(&mut row.spec).policy;
        policy.thresholds = [("used".to_owned(), limit)].into();
        policy.failures = 1;
        policy.successes = 1;
        row.state.metrics = metrics.clone();
    });
    sim.input("db", &Input::Observed(outcome, metrics));
}

/// Returns a simulation in which the disk of `db` has been full for this many seconds.
fn full_disk(seconds: u64) -> Simulation {
    let mut sim = one_chat();
    report(&mut sim, 99.0, model::Outcome::passed());
    assert_eq!(sim.lines(seconds), ["chat +db:critical"]);
    sim
}

fn fail_web(sim: &mut Simulation) {
    sim.set("web", Critical);
    sim.suppress("web", "db");
}

#[test]
fn an_outage_long_after_the_threshold_of_its_dependency_pages_once() {
    let mut sim = full_disk(600);
    fail_web(&mut sim);
    assert_eq!(sim.lines(30), ["chat +web:critical"]);
    sim.fail_over();
    assert_eq!(sim.lines(400), NONE);
}

#[test]
fn an_acknowledged_threshold_hides_no_later_outage() {
    let mut sim = full_disk(20);
    sim.acknowledge("db");
    sim.run(5);
    fail_web(&mut sim);
    assert_eq!(sim.lines(30), ["chat +web:critical"]);
}

#[test]
fn an_outage_that_begins_when_a_threshold_becomes_critical_stays_suppressed() {
    let mut sim = one_chat();
    report(&mut sim, 90.0, model::Outcome::passed());
    sim.run(600);
    report(&mut sim, 99.0, model::Outcome::passed());
    assert_eq!(sim.lines(30), ["chat +db:critical"]);
    fail_web(&mut sim);
    assert_eq!(sim.lines(30), NONE);
    sim.acknowledge("db");
    assert_eq!(sim.lines(600), NONE);

    sim.set("db", Unknown);
    sim.set("web", Unknown);
    assert_eq!(sim.lines(10), NONE);
    report(&mut sim, 99.0, model::Outcome::passed());
    fail_web(&mut sim);
    assert_eq!(sim.lines(400), NONE);
}

#[test]
fn a_dependency_that_is_down_suppresses_any_outage_until_it_responds_again() {
    let mut sim = full_disk(600);
    report(&mut sim, 99.0, model::Outcome::critical("refused"));
    sim.run(600);
    fail_web(&mut sim);
    assert_eq!(sim.lines(400), NONE);
    report(&mut sim, 99.0, model::Outcome::passed());
    assert_eq!(sim.lines(50), NONE);
    assert_eq!(sim.lines(30), ["chat +web:critical"]);
}

#[test]
fn a_dependency_that_responds_does_not_hide_a_second_one_that_is_down() {
    let mut sim = full_disk(600);
    sim.set("router", Critical);
    sim.edit("web", |row| Arc::make_mut(&mut row.spec).depends_on = vec![id("db"), id("router")]);
    fail_web(&mut sim);
    assert_eq!(sim.lines(400), ["chat +router:critical"]);
}

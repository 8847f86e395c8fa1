//! Runs that apply a recommendation.

use analyzer::recommend::{QuantityChange, Recommendation};

use super::*;
use crate::recommendation::Bounds;

/// An action that may set 200 to 2,000 millicores, and a recommendation for its target.
fn world(field: &str, from: Option<u64>, to: u64) -> World {
    let mut world = World::new(1, Mode::Approve);
    world.action.bounds = Some(Bounds { cpu: Some(200..=2_000), memory: None });
    let change = QuantityChange {
        container: String::new(),
        field: field.to_owned(),
        current: None,
        recommended: String::new(),
        from,
        to,
    };
    world.scan.computed_at = Some(world.now.wall);
    world.scan.items = vec![Recommendation {
        resource_id: Some(id(0)),
        changes: vec![change],
        ..Recommendation::default()
    }];
    world
}

#[test]
fn the_values_of_the_request_outlast_a_new_recommendation_and_a_leader_that_has_none() {
    let mut world = world("limits.cpu", Some(1_000), 500);
    world.request(&[0]).unwrap();
    world.scan.items[0].changes[0].to = 300;
    world.wait(1);
    world.scan = Recommendations::default();
    world.submit(Request::Approve(1, author("bob"))).unwrap();
    assert_eq!(world.calls[0].call.changes[0].to, 500);
}

#[test]
fn bounds_shorten_a_change_but_never_reverse_it_or_cut_below_the_need() {
    for (field, from, to, expected) in [
        ("limits.cpu", Some(1_000), 50, Some(200)),
        ("limits.cpu", Some(1_000), 3_000, Some(2_000)),
        ("requests.cpu", None, 3_000, Some(2_000)),
        ("limits.cpu", None, 3_000, None),
        ("limits.cpu", Some(8_000), 3_000, None),
        ("limits.cpu", Some(3_000), 4_000, None),
        ("limits.cpu", Some(200), 50, None),
        ("limits.memory", Some(1_000), 500, None),
    ] {
        let runs = world(field, from, to).request(&[0]).ok();
        assert_eq!(runs.map(|runs| runs[0].call.changes[0].to), expected, "{field} {from:?} {to}");
    }
}

#[test]
fn an_old_incomplete_or_missing_recommendation_starts_no_run() {
    let cases: [fn(&mut World); 3] = [
        |world| world.wait(86_400),
        |world| world.scan.warning = Some(String::new()),
        |world| world.scan.items[0].resource_id = Some(id(1)),
    ];
    for change in cases {
        let mut world = world("limits.cpu", Some(1_000), 500);
        change(&mut world);
        assert!(world.request(&[0]).unwrap_err().to_string().contains("report recommend"));
    }
}

#[test]
fn a_plan_that_omits_the_values_is_not_offered_for_approval() {
    let mut world = world("limits.cpu", Some(1_000), 500);
    let request = RunRequest {
        action: world.action.name.clone(),
        resources: vec![id(0)],
        ..RunRequest::default()
    };
    world.submit(Request::Run(request)).unwrap();
    world.step(|ledger, inputs| ledger.prepared(1, Ok(StepOutput::Plan(Plan::default())), inputs));
    assert_eq!(world.ledger.runs[&1].state, State::Failed);
}

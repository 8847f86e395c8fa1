//! Products that are down: those that serve their own metrics, and those whose exporter has no profile.

use std::sync::Arc;

use model::{
    HealthStatus::{Critical, Healthy, Unknown},
    Millis, ShardTime,
    fault::Ending,
    health::Input,
    observation::{Fault, SourceObservation},
};
use serde_json::{Value, json};
use series::STALE;

use super::{SERVER, World, profile};

const REFUSED: &str = "scrape_failure cause=refused";
const NO_ROUTE: &str = "scrape_failure cause=no_route";
const FALLBACK: &str = "auto:service:j:a";

/// The product, and a runtime that the same target shows.
fn serving() -> World {
    let mut product = profile();
    product["resources"][0]["serves_metrics"] = true.into();
    let runtime = json!({"name": "vm", "match": ["mq_disk"], "resources": [
        {"kind": "process", "discover": "mq_disk", "serves_metrics": true},
    ]});
    let mut world = World::with_entries(&[product, runtime], "");
    world.run(5, &[]);
    world
}

fn unrecognized(entries: &[Value], page: &[(&'static str, f64)]) -> World {
    let mut world = World::with_entries(entries, "");
    world.page = [("up", 1.0)].into();
    world.run(6, page);
    world
}

#[test]
fn a_refused_connection_is_one_outage_until_a_scrape_succeeds() {
    let mut world = serving();
    world.run(3, &[("up", 0.0), (REFUSED, 1.0)]);
    assert!(world.paging().is_empty(), "a restart pages no one");
    world.run(2, &[]);
    assert_eq!(world.statuses(), [Some(Critical), Some(Unknown), Some(Unknown)]);
    assert_eq!(world.paging(), [SERVER]);

    world.change_leader();
    world.run(5, &[(REFUSED, STALE), ("scrape_failure cause=timed_out", 1.0)]);
    assert_eq!(world.faults(SERVER), ["refused?"]);
    assert_eq!(world.paging(), [SERVER]);

    world.run(2, &[("up", 1.0)]);
    assert_eq!(world.statuses(), [Some(Healthy); 3]);
    assert_eq!(world.endings(SERVER), [Ending::Recovered]);
}

#[test]
fn our_own_failure_and_a_separate_exporter_stay_unknown() {
    for (mut world, cause) in [(serving(), NO_ROUTE), (World::healthy(), REFUSED)] {
        world.run(10, &[("up", 0.0), (cause, 1.0)]);
        assert_eq!(world.statuses(), [Some(Unknown); 3], "{cause}");
        assert_eq!(world.paging(), [SERVER]);
    }
}

#[test]
fn a_gap_turns_into_an_outage_unless_the_previous_version_has_paged_for_it() {
    for (is_legacy, expected) in [(false, Critical), (true, Unknown)] {
        let mut world = serving();
        world.run(5, &[("up", 0.0)]);
        if is_legacy {
            let gap = Fault::new("no-data", "it is down").then(Millis(0), Unknown);
            let seen = Input::Seen(SourceObservation::default().with(gap));
            let now = world.now;
            for row in world.rows.0.values_mut() {
                Arc::make_mut(&mut row.stored).observe(
                    ShardTime(now.0.cast_unsigned()),
                    now,
                    &seen,
                );
            }
        }
        for _ in 0..2 {
            world.change_leader();
            world.run(6, &[(REFUSED, 1.0)]);
            assert_eq!(world.row(SERVER).health().status(), expected);
        }
        world.run(5, &[("up", 1.0)]);
        world.run(6, &[("up", 0.0)]);
        assert_eq!(world.row(SERVER).health().status(), Critical);
    }
}

#[test]
fn an_exporter_without_a_profile_has_the_health_that_it_reports() {
    for metric in ["cache_up", "probe_success"] {
        let mut world = unrecognized(&[], &[(metric, 1.0), ("port_up port=eth1", 0.0)]);
        assert_eq!(world.row(FALLBACK).health().status(), Healthy);
        world.run(5, &[(metric, 0.0)]);
        assert_eq!(world.faults(FALLBACK), [format!("down {metric}")]);
        assert!(world.row(FALLBACK).health().reason().contains(&format!("{metric} is 0")));
        assert_eq!(
            world.row(FALLBACK).report.spec.labels.get("team").map(|team| &**team),
            Some("shop")
        );

        world.run(3, &[("up", 0.0)]);
        assert_eq!(world.paging(), [FALLBACK]);
    }
}

#[test]
fn a_verdict_with_labels_of_its_own_makes_no_resource() {
    let world = unrecognized(&[], &[("port_up port=eth1", 0.0)]);
    assert!(world.rows.0.is_empty());
}

#[test]
fn a_profile_or_an_override_replaces_the_fallback() {
    let own = json!({"name": "cache", "match": ["cache_info"], "resources": [
        {"kind": "server", "discover": "cache_info"},
    ]});
    let mut world = unrecognized(std::slice::from_ref(&own), &[("cache_up", 0.0)]);
    assert_eq!(world.paging(), [FALLBACK]);
    world.run(5, &[("cache_info", 1.0)]);
    assert_eq!(Vec::from_iter(world.rows.0.keys().map(|id| id.as_str())), ["cache:server:j:a"]);

    let mut of_team = own;
    of_team["scope"] = "team=shop".into();
    let ignore = json!({"name": "quiet", "adjusts": "auto", "overrides": [{"ignore": true}]});
    for entry in [of_team, ignore] {
        let world = unrecognized(&[entry], &[("cache_up", 0.0), ("cache_info", 1.0)]);
        assert!(world.rows.0.is_empty());
    }
}

//! Behaviour while a cluster has nodes of version 0.2.0.

use super::*;

#[test]
fn outages_are_grouped_as_in_version_0_2_until_all_nodes_are_upgraded() {
    let fail = |harness: &mut Harness, name: &str| {
        let desired = DesiredAlert {
            labels: labels([("alertname", name)]),
            outage: Some(crate::Outage { level: crate::Level::CRITICAL, since: harness.now.wall }),
            ..DesiredAlert::default()
        };
        harness.dispatcher.raise_one("test", desired, harness.now);
    };
    let mut harness = Harness::new(json!({}));
    harness.dispatcher.set_mixed_versions(true);
    fail(&mut harness, "a");
    assert!(harness.run_for(5).is_empty());
    // A failover during `group_wait` assigns the outage again.
    let stored: Vec<_> = harness.records.clone().into_iter().collect();
    harness.dispatcher = Dispatcher::load_for_cluster(&stored, &harness.plan, harness.now, true).0;
    assert_eq!(harness.run_for(20), ["6 team +a"]);
    fail(&mut harness, "b");
    assert_eq!(harness.run_for(60), ["46 team +a+b"]);
    assert!(harness.dispatcher.groups.iter().all(|(slot, group)| *slot == group.base));

    harness.dispatcher.set_mixed_versions(false);
    fail(&mut harness, "c");
    assert_eq!(harness.run_for(120), ["11 team +c"]);
}

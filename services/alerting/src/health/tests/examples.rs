//! Example-based tests, one scenario each.

use std::collections::BTreeSet;

use model::{
    HealthStatus::{Critical, Healthy, Maintenance, Unknown, Warning},
    agent::agent_id,
};

use super::*;

const NONE: [&str; 0] = [];

pub(super) fn one_chat() -> Simulation {
    Simulation::new(json!({"receivers": [chat("chat")]}))
}

fn by_severity() -> Simulation {
    Simulation::new(json!({
        "route": {"routes": [{"matchers": ["severity=critical"], "receiver": "pager"}]},
        "receivers": [chat("chat"), pagerduty("pager", "a"), chat("boss")],
        "escalations": [{"receiver": "pager", "steps": [{"after": "1m", "notify": "boss"}]}],
    }))
}

fn keys(notifications: &[Notification]) -> BTreeSet<String> {
    notifications.iter().map(|notification| notification.group_id.clone()).collect()
}

#[test]
fn worsening_pages_immediately_and_resolved_is_sent_only_on_recovery() {
    let mut sim = by_severity();
    sim.set("db", Warning);
    assert_eq!(sim.lines(20), ["chat +db:warning"]);
    sim.set("db", Critical);
    assert_eq!(sim.lines(1), ["pager +db:critical"]);
    sim.acknowledge("db");
    for status in [Warning, Critical, Unknown, Warning, Critical] {
        sim.set("db", status);
        assert_eq!(sim.lines(50), NONE, "{status}");
        sim.fail_over();
    }
    assert_eq!(sim.incident("db").unwrap().state(), "acknowledged");
    sim.set("db", Healthy);
    assert_eq!(sim.lines(300), ["chat -db", "pager -db"]);
}

#[test]
fn a_relapse_after_a_lasting_improvement_pages_and_escalates_again_under_a_new_key() {
    let mut sim = by_severity();
    sim.set("db", Critical);
    let first = sim.run(20);
    sim.acknowledge("db");
    sim.set("db", Warning);
    assert_eq!(sim.lines(290), NONE);
    assert_eq!(sim.lines(20), ["chat +db:warning"]);
    sim.set("db", Critical);
    let second = sim.run(2);
    assert_eq!(second.iter().map(line).collect::<Vec<_>>(), ["pager +db:critical"]);
    assert!(keys(&first).is_disjoint(&keys(&second)), "the pager ignores a key that is open");
    assert_eq!(sim.lines(60), ["boss +db:critical"]);
}

#[test]
fn peak_that_ends_before_its_notification_does_not_page() {
    let mut sim = by_severity();
    sim.set("db", Critical);
    assert_eq!(sim.lines(5), NONE);
    sim.set("db", Warning);
    assert_eq!(sim.lines(100), ["chat +db:warning"]);
}

#[test]
fn a_later_outage_has_its_own_wait_key_and_escalation() {
    let mut sim = by_severity();
    sim.set("db", Critical);
    let first = sim.run(80);
    sim.acknowledge("db");
    sim.set("web", Critical);
    let second = sim.run(60);
    assert_eq!(
        second.iter().map(|one| (&*one.receiver, one.alerts.len())).collect::<Vec<_>>(),
        [("pager", 1)]
    );
    assert!(keys(&first).is_disjoint(&keys(&second)) && first[0].group_key != second[0].group_key);
    assert_eq!(sim.lines(20), ["boss +web:critical"]);
}

#[test]
fn outages_that_begin_together_share_a_chat_message_but_a_pager_key_only_in_a_mass_failure() {
    let mut sim = by_severity();
    ["a", "b", "c"].into_iter().for_each(|name| sim.set(name, Warning));
    assert_eq!(sim.lines(20), ["chat +a:warning +b:warning +c:warning"]);
    (0..300).for_each(|number| sim.set(&format!("n{number}"), Critical));
    let mut sizes: Vec<_> =
        sim.run(30).iter().map(|notification| notification.alerts.len()).collect();
    sizes.sort_unstable();
    assert_eq!((sizes.iter().sum::<usize>(), sizes.len(), sizes[8], sizes[10]), (300, 11, 1, 250));
}

#[test]
fn bytes_written_per_failure_do_not_grow_with_open_incidents() {
    let [few, many] = [10, 1_000].map(|open| {
        let mut sim = one_chat();
        (0..open).for_each(|number| sim.set(&format!("n{number}"), Critical));
        sim.run(12);
        sim.bytes_written = 0;
        sim.set("last", Critical);
        assert_eq!(sim.lines(12), ["chat +last:critical"]);
        sim.bytes_written
    });
    assert!(many < few + few / 10, "{few} and {many} bytes");
}

#[test]
fn edits_of_labels_routes_and_receivers_neither_page_again_nor_leave_an_incident_open() {
    let config = |name: &str, key: &str, group_by: &str| json!({"route": {"group_by": [group_by]}, "receivers": [pagerduty(name, key)]});
    let mut sim = Simulation::new(config("pager", "a", "team"));
    sim.set("db", Critical);
    let first = sim.run(20);
    sim.label("db", "team", "shop");
    assert_eq!(sim.lines(5), NONE);
    for (name, group_by) in [("pager", "..."), ("renamed", "alertname")] {
        sim.reload(config(name, "a", group_by));
        assert_eq!(sim.lines(400), NONE);
    }
    sim.reload(config("renamed", "b", "alertname"));
    assert_eq!(sim.lines(5), ["renamed +db:critical"], "the new service has not been notified yet");
    sim.reload(json!({"receivers": [{"name": "nobody"}]}));
    sim.set("db", Healthy);
    let ends = sim.run(300);
    let destinations: BTreeSet<_> = ends
        .iter()
        .map(|one| &sim.settings.integrations[&one.receipt.channel].channel.destination)
        .collect();
    assert!(ends.iter().all(|one| !one.is_open) && destinations.len() == 2, "{ends:?}");
    assert_eq!(keys(&ends), keys(&first));
}

#[test]
fn outage_notified_by_version_0_2_is_not_sent_again_after_an_upgrade() {
    let mut sim = one_chat();
    sim.set("db", Critical);
    let first = sim.run(20);
    for page in sim.store.values_mut() {
        let mut text: Value = serde_json::from_slice(page).unwrap();
        let record = text.as_object_mut().unwrap();
        record.retain(|key, _| {
            !["subject", "level", "outage_since", "base", "is_batch"].contains(&&**key)
        });
        record
            .get_mut("labels")
            .and_then(Value::as_object_mut)
            .map(|labels| labels.remove("instance"));
        let deliveries =
            record.get_mut("outlets").and_then(Value::as_object_mut).into_iter().flatten();
        deliveries.for_each(|(_, delivery)| delivery["destination"] = json!(""));
        *page = text.to_string().into_bytes().into();
    }
    sim.fail_over();
    assert_eq!(sim.lines(400), NONE);
    sim.set("db", Healthy);
    assert_eq!(keys(&sim.run(300)), keys(&first));
}

#[test]
fn a_silenced_outage_is_not_listed_and_is_sent_again_when_the_silence_ends() {
    let mut sim = one_chat();
    ["db", "web"].into_iter().for_each(|name| sim.set(name, Critical));
    sim.run(20);
    sim.silence("db", 600);
    sim.set("web", Healthy);
    let end = sim.run(590);
    assert_eq!((end.len(), end[0].alerts.len(), end[0].is_open), (1, 1, true));
    assert_eq!(sim.lines(11), ["chat +db:critical"]);
}

#[test]
fn an_outage_that_outlasts_its_maintenance_is_sent_again_at_once() {
    let mut sim = one_chat();
    sim.set("db", Critical);
    sim.run(20);
    sim.input("db", &Input::MaintenanceBegan("work".to_owned()));
    assert_eq!(sim.lines(400), NONE);
    sim.input("db", &Input::MaintenanceEnded);
    assert_eq!(sim.lines(1), ["chat +db:critical"]);
}

#[test]
fn a_job_pages_its_owner_with_the_owners_labels_once_its_ttl_has_passed() {
    let mut sim = one_chat();
    sim.edit("backup", check("push", json!({}), RunsOn::Reported(Millis::from_secs(90_000))));
    for (key, value) in [("team", "dba"), ("severity", "page"), ("namespace", "night")] {
        sim.label("backup", key, value);
    }
    assert_eq!(sim.lines(200), NONE);
    sim.input("backup", &Input::Silent("no report for 25h".to_owned()));
    let (_, alert) = &sim.run(12)[0].alerts[0];
    assert_eq!(
        ["team", "severity", "namespace"].map(|name| alert.label(name)),
        ["dba", "page", "night"]
    );
    sim.set("backup", Healthy);
    assert!(sim.run(300)[0].alerts[0].1.summary().starts_with("backup is reporting again after "));
}

#[test]
fn semantics_30_a_resource_behind_an_agent_alerts_as_unchecked_only_after_the_agent_could_have() {
    let mut sim = one_chat();
    sim.edit("db", |row| Arc::make_mut(&mut row.spec).depends_on = vec![agent_id("web1")]);
    sim.set("db", Unknown);
    assert_eq!(sim.lines(170), NONE);
    assert_eq!(sim.run(30)[0].alerts[0].1.label("team"), "monitoring");
}

#[test]
fn a_source_that_is_starting_has_time_for_its_first_listings() {
    let mut sim = one_chat();
    let mut row = declared("aws", sim.now);
    Arc::make_mut(&mut row.spec).id = ResourceId::of_source("aws");
    row.state.missed = Some(model::Miss::Takeover);
    sim.rows.insert(row.id().clone(), Arc::new(row));
    assert_eq!(sim.lines(170), NONE);
    assert_eq!(sim.lines(30), ["chat +source:aws:unknown"]);
}

/// Checks a parent with an interval of 10 s that is CRITICAL after three failures, so the full wait is 45 s.
fn check_parent(sim: &mut Simulation, parent: &str, outcome: model::Outcome) {
    let (now, id) = (sim.now, ResourceId::from_natural(parent));
    let row = sim.rows.entry(id.clone()).or_insert_with(|| Arc::new(declared("parent", now)));
    let row = Arc::make_mut(row);
    let spec = Arc::make_mut(&mut row.spec);
    (spec.id, spec.check) = (id, CheckSpec::new("agent", &json!({}), RunsOn::Anywhere));
    (spec.interval, spec.timeout) = (Millis::from_secs(10), Millis::from_secs(5));
    spec.policy.failures = 3;
    spec.probe_agent = (!parent.starts_with("agent:")).then(|| "web1".to_owned());
    row.state.health.observe(&spec.policy, now.time, &Input::Observed(outcome, Metrics::default()));
}

#[test]
fn semantics_30_a_result_from_an_agent_waits_for_one_check_of_it_unless_that_fails() {
    let parents = ["agent:web1", "host:web1", "source:local"];
    let on_agent: fn(&mut Resource) = |row| {
        Arc::make_mut(&mut row.spec).probe_agent = Some("web1".to_owned());
        Arc::make_mut(&mut row.spec).depends_on.truncate(2);
    };
    let discovered: fn(&mut Resource) =
        |row| row.identity.owner = Owner::Source("source:local".into());
    let on_node: fn(&mut Resource) = |_| {};
    for (place, failing, wait) in [
        (on_agent, None, 15),
        (discovered, None, 15),
        (on_node, None, 45),
        (on_agent, Some("agent:web1"), 45),
        (discovered, Some("source:local"), 45),
    ] {
        let mut sim = one_chat();
        for parent in parents {
            check_parent(&mut sim, parent, model::Outcome::passed());
        }
        sim.edit("db", |row| {
            Arc::make_mut(&mut row.spec).depends_on = parents.map(ResourceId::from_natural).into();
            place(row);
        });
        sim.set("db", Critical);
        assert_eq!(sim.lines(10), NONE);
        if let Some(parent) = failing {
            check_parent(&mut sim, parent, model::Outcome::critical("no response"));
        }
        // `group_wait` adds the 10 s that have passed.
        assert_eq!(sim.lines(wait - 3), NONE, "{failing:?}");
        assert_eq!(sim.lines(6), ["chat +db:critical"], "{failing:?}");
    }
}

#[test]
fn a_device_with_its_own_check_is_not_polled_by_its_source() {
    let mut row = declared("switch", one_chat().now);
    row.identity.owner = Owner::Source("source:netbox".into());
    let spec = Arc::make_mut(&mut row.spec);
    spec.resource_type = ResourceType::NetworkDevice;
    spec.check = CheckSpec::new("icmp", &json!({}), RunsOn::Anywhere);
    assert_eq!(crate::health::poller(&row), None);
}

#[test]
fn device_does_not_wait_for_its_source_but_a_host_behind_it_waits_for_one_poll() {
    let polled = |row: &mut Resource, resource_type| {
        row.identity.owner = Owner::Source(id("snmp").as_str().into());
        Arc::make_mut(&mut row.spec).resource_type = resource_type;
    };
    for (resource_type, parents, wait) in [
        (ResourceType::NetworkDevice, ["snmp", "switch"], 15),
        (ResourceType::NetworkInterface, ["switch", "snmp"], 15),
        (ResourceType::NetworkDevice, ["snmp", "router"], 45),
        (ResourceType::Host, ["switch", "router"], 105),
    ] {
        let mut sim = one_chat();
        for parent in ["host:snmp", "host:router"] {
            check_parent(&mut sim, parent, model::Outcome::passed());
        }
        sim.edit("snmp", |row| Arc::make_mut(&mut row.spec).interval = Millis::from_secs(60));
        sim.edit("switch", |row| polled(row, ResourceType::NetworkDevice));
        sim.set("switch", Healthy);
        sim.edit("db", |row| {
            Arc::make_mut(&mut row.spec).depends_on = parents.map(id).into();
            if resource_type != ResourceType::Host {
                polled(row, resource_type);
            }
        });
        sim.set("db", Critical);
        // `group_wait` adds 10 s.
        assert_eq!(sim.lines(wait + 7), NONE, "{parents:?}");
        assert_eq!(sim.lines(6), ["chat +db:critical"], "{parents:?}");
    }
}

#[test]
fn critical_dependent_is_suppressed_only_by_an_equally_urgent_cause_or_announced_maintenance() {
    let announced = Fault::new(Fault::ANNOUNCED, "until noon").then(Millis(0), Maintenance);
    type Cause<'a> = &'a dyn Fn(&mut Simulation);
    let causes: [(Cause<'_>, &[&str]); 6] = [
        (&|sim| sim.set("node", Warning), &["pager +node:critical"]),
        (&|sim| sim.set("node", Maintenance), &["pager +db:critical"]),
        (&|sim| sim.input("node", &Input::MaintenanceBegan("work".to_owned())), &[]),
        (
            &|sim| {
                sim.input(
                    "node",
                    &Input::Seen(SourceObservation::healthy("").with(announced.clone())),
                );
            },
            &[],
        ),
        (&|sim| sim.set("node", Unknown), &["pager +db:critical"]),
        (
            &|sim| {
                sim.set("node", Critical);
                sim.label("node", "severity", "warning");
            },
            &["chat +node:warning", "pager +db:critical"],
        ),
    ];
    for (number, (cause, expected)) in causes.into_iter().enumerate() {
        let mut sim = by_severity();
        cause(&mut sim);
        for (name, status, parent) in
            [("pod", Warning, "node"), ("db", Critical, "node"), ("api", Critical, "db")]
        {
            sim.set(name, status);
            sim.suppress(name, parent);
        }
        assert_eq!(sim.lines(30), expected, "cause {number}");
    }
}

#[test]
fn dependent_has_time_to_recover_after_a_cause_that_recovers_through_unknown() {
    let mut sim = one_chat();
    for name in ["switch", "db", "web"] {
        sim.set(name, Critical);
    }
    sim.suppress("db", "switch");
    sim.suppress("web", "switch");
    assert_eq!(sim.lines(30), ["chat +switch:critical"]);
    // The dependents' rows name the cause until their shard has noticed.
    sim.set("switch", Unknown);
    assert_eq!(sim.lines(1), NONE);
    for name in ["db", "web"] {
        sim.edit(name, |row| row.state.suppressed_by = None);
    }
    assert_eq!(sim.lines(50), NONE);
    sim.set("web", Healthy);
    let later = sim.lines(400).join(" ");
    assert!(later.contains("+db:critical") && !later.contains("web"), "{later}");
}

#[test]
fn an_alert_names_its_target_without_secrets_and_ends_as_a_recovery_or_a_removal() {
    let mut sim = one_chat();
    for name in ["shop", "old"] {
        sim.edit(
            name,
            check("http", json!({"url": "https://shop.example/?token=abc"}), RunsOn::Anywhere),
        );
        sim.set(name, Critical);
    }
    let (_, alert) = &sim.run(240)[0].alerts[0];
    assert_eq!(alert.annotations["target"], "https://shop.example/?token=***");
    assert!(alert.link.starts_with("/ui/resources/host:"), "{}", alert.link);
    sim.set("shop", Healthy);
    sim.rows.remove(&id("old"));
    let ends: BTreeSet<_> = sim.run(300)[0]
        .alerts
        .iter()
        .map(|(_, one)| (one.is_removed, one.summary().to_owned()))
        .collect();
    let expected = [
        (false, "shop is back up after 4 min"),
        (true, "old was removed from monitoring, still failing after 4 min"),
    ];
    assert_eq!(ends, expected.map(|(is_removed, text)| (is_removed, text.to_owned())).into());
}

/// Returns a host whose switch port has just lost its link.
fn host_on_a_dead_port() -> Simulation {
    let mut sim = one_chat();
    sim.edit("port", |row| {
        Arc::make_mut(&mut row.spec).resource_type = ResourceType::NetworkInterface;
    });
    sim.edit("printer", |row| Arc::make_mut(&mut row.spec).depends_on = vec![id("port")]);
    sim.set("printer", Healthy);
    let down = Fault::new(Fault::DOWN, "the link is down").warning(Millis(0));
    sim.input("port", &Input::Seen(SourceObservation::healthy("").with(down)));
    sim
}

#[test]
fn a_host_that_loses_power_pages_without_its_switch_port() {
    let mut sim = host_on_a_dead_port();
    assert_eq!(sim.lines(30), NONE);
    sim.set("printer", Critical);
    assert_eq!(sim.lines(400), ["chat +printer:critical"]);
    // The port recovers only with the next poll of its switch.
    sim.set("printer", Healthy);
    let mut lines = sim.lines(50);
    sim.set("port", Healthy);
    lines.extend(sim.lines(400));
    assert_eq!(lines, ["chat -printer"]);
}

#[test]
fn a_switch_port_waits_for_its_host_again_after_a_loss_of_quorum() {
    let mut sim = host_on_a_dead_port();
    assert_eq!(sim.lines(5), NONE);
    sim.now = sim.now.after(Millis::from_secs(120));
    sim.own_outage = Some(ShardTime(0)..sim.now.time);
    sim.fail_over();
    assert_eq!(sim.lines(55), NONE);
    assert_eq!(sim.lines(25), ["chat +port:warning"]);
}

#[test]
fn a_switch_port_pages_if_its_host_has_another_link() {
    assert_eq!(host_on_a_dead_port().lines(80), ["chat +port:warning"]);
}

#[test]
fn the_summary_names_a_device_whose_id_does_not() {
    let mut sim = one_chat();
    sim.set("192.0.2.2", Critical);
    sim.edit("192.0.2.2", |row| {
        let spec = Arc::make_mut(&mut row.spec);
        (spec.resource_type, spec.name) = (ResourceType::NetworkDevice, "floor".into());
        row.identity.owner = model::Owner::Source("source:office".to_owned());
    });
    let effect = crate::health::DependencyEffect::default();
    let all = crate::health::text::annotations(&sim.rows[&id("192.0.2.2")], &effect);
    assert_eq!(all["summary"], "floor (host:192.0.2.2) is CRITICAL: as the test says");
}

/// Returns a volume that becomes UNKNOWN this many seconds after its source has become WARNING.
fn failed_feed_after(seconds: u64) -> Simulation {
    let mut sim = one_chat();
    sim.edit("volume", |row| row.identity.owner = Owner::Source(id("aws").to_string()));
    sim.set("volume", Healthy);
    sim.set("aws", Warning);
    assert_eq!(sim.lines(seconds), ["chat +aws:warning"]);
    sim.set("volume", Unknown);
    sim
}

#[test]
fn a_source_pages_for_its_unreadable_resources_until_it_has_recovered() {
    let mut sim = failed_feed_after(120);
    assert_eq!(sim.lines(900), NONE);
    sim.set("aws", Healthy);
    assert!(!sim.lines(50).concat().contains("volume"));
    assert!(sim.lines(400).concat().contains("+volume:unknown"));
}

#[test]
fn an_older_problem_of_a_source_hides_no_unreadable_resource() {
    assert_eq!(failed_feed_after(900).lines(100), ["chat +volume:unknown"]);
}

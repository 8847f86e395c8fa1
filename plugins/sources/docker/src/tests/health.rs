//! The health rules, and the metrics from statistics.

use model::{
    HealthStatus::{Critical, Healthy, Maintenance, Warning},
    facts::RunState,
};

use super::*;

pub(super) fn exited(code: i64) -> Value {
    let mut web = container("a1", "web");
    web["State"]["Status"] = json!("exited");
    web["State"]["ExitCode"] = json!(code);
    web["State"]["FinishedAt"] = json!(START.plus(Millis::from_secs(60)).to_string());
    web
}

#[test]
fn events_tell_a_stop_from_a_kill() {
    for (actions, code, expected) in [
        (&["kill", "die", "stop"][..], 137, (Maintenance, "stopped")),
        (&["kill", "die"], 137, (Critical, "exited with code 137 (SIGKILL)")),
        (&["die"], 3, (Critical, "exited with code 3")),
        (&["die"], 0, (Healthy, "exited with code 0")),
    ] {
        let mut scene = Scene::new();
        scene.wait(60);
        actions.iter().for_each(|action| scene.event("a1", action, code));
        scene.list(&[&exited(code)]);
        assert_eq!(scene.health("web"), expected, "{actions:?}");
    }
}

#[test]
fn a_crash_does_not_end_the_fault_of_a_health_check() {
    for (health, expected) in [("unhealthy", vec!["unhealthy"]), ("healthy", vec![])] {
        let mut scene = Scene::new();
        scene.wait(60);
        scene.event("a1", &format!("health_status: {health}"), 0);
        scene.event("a1", "die", 3);
        scene.list(&[&exited(3)]);
        let faults = scene.resource("web").sighting.faults.iter();
        let unmeasured = faults.filter(|fault| fault.is_unmeasured()).map(|fault| fault.id().0);
        assert_eq!(unmeasured.collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_container_reports_its_run_state() {
    for (web, expected) in
        [(container("a1", "web"), RunState::Running), (exited(0), RunState::Stopped)]
    {
        let mut scene = Scene::new();
        scene.wait(60);
        scene.list(&[&web]);
        assert_eq!(scene.resource("web").sighting.metrics.facts().run_state, Some(expected));
    }
}

#[test]
fn the_stop_of_an_earlier_run_does_not_excuse_a_crash() {
    let (mut scene, mut web) = (Scene::new(), exited(1));
    scene.event("a1", "stop", 0);
    web["State"]["StartedAt"] = json!(START.plus(Millis::from_secs(30)).to_string());
    scene.wait(60);
    scene.list(&[&web]);
    assert_eq!(scene.health("web"), (Critical, "exited with code 1"));
}

#[test]
fn a_signal_before_the_subscription_is_a_stop_unless_memory_ran_out() {
    let (mut scene, mut web) = (Scene::new(), exited(137));
    scene.wait(600);
    scene.inventory.subscribed_at = Some(scene.now);
    scene.list(&[&web]);
    assert_eq!(scene.health("web"), (Maintenance, "stopped"));
    web["State"]["OOMKilled"] = json!(true);
    scene.list(&[&web]);
    assert_eq!(scene.health("web"), (Critical, "exited with code 137: out of memory"));
}

#[test]
fn without_events_the_earlier_status_or_the_restart_policy_tells_a_stop_from_a_crash() {
    for (code, policy, inherited, expected) in [
        (2, "no", None, Critical),
        (2, "unless-stopped", None, Maintenance),
        (2, "no", Some((65, "inactive")), Maintenance),
        (2, "no", Some((-5, "inactive")), Critical),
        (137, "always", Some((65, "exit")), Critical),
    ] {
        let (mut scene, mut web) = (Scene::new(), exited(code));
        web["HostConfig"] = json!({"RestartPolicy": {"Name": policy}});
        scene.wait(600);
        scene.inventory.subscribed_at = Some(scene.now);
        let id = scene.settings.local.id("container", "web");
        if let Some((seconds, fault)) = inherited {
            let spec = ResourceSpec::fed(id, model::ResourceType::Container, "web", "");
            let at = WallTime(START.0 + seconds * 1_000);
            scene.inventory.inherited.insert(&scene.settings, spec.into(), at, [fault].into_iter());
        }
        scene.list(&[&web]);
        assert_eq!(scene.health("web").0, expected, "{code} {policy} {inherited:?}");
    }
}

#[test]
fn an_exit_after_podmans_stopping_state_is_a_stop() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    web["State"]["Status"] = json!("stopping");
    scene.wait(50);
    scene.list(&[&web]);
    scene.wait(10);
    scene.event("a1", "die", 137);
    scene.list(&[&exited(137)]);
    assert_eq!(scene.health("web"), (Maintenance, "stopped"));
}

#[test]
fn a_container_is_unhealthy_only_if_a_check_has_failed() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    for (streak, expected) in [(0, Healthy), (3, Critical)] {
        web["State"]["Health"] = json!({"Status": "unhealthy", "FailingStreak": streak});
        scene.list(&[&web]);
        assert_eq!(scene.health("web").0, expected);
    }
}

#[test]
fn the_cores_are_the_lowest_of_the_limit_the_cpuset_and_the_machine() {
    for (cpuset, limit, cores) in
        [("0-2,5", 0.0, 4.0), ("3", 2e9, 1.0), ("0-3", 2e9, 2.0), ("3-1", 0.0, 8.0)]
    {
        let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
        web["HostConfig"] = json!({"CpusetCpus": cpuset, "NanoCpus": limit});
        scene.list(&[&web]);
        measure(&mut scene, &web, 10);
        assert_eq!(scene.resource("web").sighting.metrics.get("cpu_cores"), Some(cores));
    }
}

#[test]
fn a_usage_that_may_be_page_cache_is_no_warning() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    web["HostConfig"] = json!({"Memory": 100});
    scene.list(&[&web]);
    let stats = json!({"read": START.to_string(), "memory_stats": {"usage": 99, "limit": 100}});
    scene.inventory.update_usage(&[], [("a1".to_owned(), from_value(stats).unwrap())].into());
    scene.list(&[&web]);
    assert_eq!(scene.resource("web").sighting.metrics.memory_usage_percent, Some(99.0));
    assert_eq!(scene.health("web").0, Healthy);
}

#[test]
fn a_crash_loop_is_reported_while_the_container_runs_and_ends_by_itself() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    for restarts in 0..=10 {
        web["RestartCount"] = json!(restarts);
        scene.wait(30);
        scene.list(&[&web]);
        let expected = match restarts {
            0..3 => Healthy,
            3..10 => Warning,
            _ => Critical,
        };
        assert_eq!(scene.health("web").0, expected, "{restarts}");
    }
    scene.wait(900);
    scene.list(&[&web]);
    assert_eq!(scene.health("web").0, Healthy);
}

#[test]
fn old_restarts_of_a_newly_seen_container_are_not_a_crash_loop() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    web["RestartCount"] = json!(50);
    scene.wait(86_400);
    scene.list(&[&web]);
    assert_eq!(scene.health("web").0, Healthy);
}

#[test]
fn the_oom_kill_of_a_child_is_a_warning_for_an_hour() {
    let (mut scene, web) = (Scene::new(), container("a1", "web"));
    scene.event("a1", "oom", 0);
    for (seconds, expected) in [(3_599, Warning), (1, Healthy)] {
        scene.wait(seconds);
        scene.list(&[&web]);
        assert_eq!(scene.health("web").0, expected);
    }
}

/// Applies a reading in the format of cgroup v2, whose counters have grown for this many seconds.
fn measure(scene: &mut Scene, web: &Value, seconds: u64) {
    scene.wait(10);
    let stats = json!({
        "read": scene.now.to_string(),
        "cpu_stats": {
            "online_cpus": 8, "cpu_usage": {"total_usage": seconds * 400_000_000},
            "throttling_data": {"periods": seconds * 10, "throttled_periods": seconds * 3},
        },
        "memory_stats": {"usage": 1_000, "limit": 1_000, "stats": {"inactive_file": 50, "anon": 900}},
        "blkio_stats": {"io_service_bytes_recursive": [
            {"op": "read", "value": 5}, {"op": "read", "value": 2}, {"op": "write", "value": 9},
        ]},
        "networks": {"eth0": {"rx_bytes": seconds * 100, "tx_bytes": seconds * 20}},
    });
    scene.inventory.update_usage(&[], [("a1".to_owned(), from_value(stats).unwrap())].into());
    scene.list(&[web]);
}

#[test]
fn usage_is_relative_to_the_limits_and_a_reset_counter_gives_no_rate() {
    let (mut scene, mut web) = (Scene::new(), container("a1", "web"));
    web["HostConfig"] = json!({"Memory": 1_000, "NanoCpus": 500_000_000});
    scene.list(&[&web]);
    measure(&mut scene, &web, 10);
    measure(&mut scene, &web, 20);
    let observation = &scene.resource("web").sighting;
    for (name, value) in [
        ("cpu_usage_percent", 80.0),
        ("cpu_cores", 0.5),
        ("cpu_throttled_percent", 30.0),
        ("memory_usage_percent", 95.0),
        ("network_io_bytes_per_sec", 120.0),
        ("disk_read_bytes", 7.0),
        ("disk_write_bytes", 9.0),
    ] {
        assert_eq!(observation.metrics.get(name), Some(value), "{name}");
    }
    let holds = observation
        .faults
        .iter()
        .filter_map(|fault| Some((&*fault.name, fault.steps.first()?.after.0 / 60_000)));
    assert_eq!(Vec::from_iter(holds), [("memory_usage_percent", 1), ("cpu_throttled_percent", 15)]);
    measure(&mut scene, &web, 1);
    assert_eq!(scene.resource("web").sighting.metrics.cpu_usage_percent, None);
}

#[test]
fn nearing_the_limit_of_processes_is_a_warning() {
    let web = container("a1", "web");
    let mut scene = Scene::new();
    scene.list(&[&web]);
    for (limit, expected) in [(50, Warning), (60, Healthy), (0, Healthy), (u64::MAX, Healthy)] {
        let stats =
            json!({"read": START.to_string(), "pids_stats": {"current": 48, "limit": limit}});
        scene.inventory.update_usage(&[], [("a1".to_owned(), from_value(stats).unwrap())].into());
        scene.list(&[&web]);
        assert_eq!(scene.health("web").0, expected, "{limit}");
    }
}

#[test]
fn having_no_network_is_a_warning_unless_it_is_intended_or_the_rule_is_off() {
    for (mode, is_on, expected) in
        [("shop", true, Warning), ("none", true, Healthy), ("shop", false, Healthy)]
    {
        let mut web = container("a1", "web");
        web["HostConfig"] = json!({"NetworkMode": mode});
        web["NetworkSettings"] = json!({"Networks": {}});
        let mut scene = Scene::new();
        scene.settings.policy = from_value(json!({"rules": {"network": is_on}})).unwrap();
        scene.list(&[&web]);
        assert_eq!(scene.health("web").0, expected, "{mode}");
    }
}

#[test]
fn a_shared_network_is_lost_when_its_owner_restarts() {
    let id = "b".repeat(64);
    let mut vpn = container(&id, "vpn");
    let mut web = container("a1", "web");
    web["HostConfig"] = json!({"NetworkMode": format!("container:{id}")});
    let mut scene = Scene::new();
    for (later, expected) in [(0, Healthy), (9, Warning)] {
        vpn["State"]["StartedAt"] = json!(START.plus(Millis::from_secs(later)).to_string());
        scene.list(&[&web, &vpn]);
        assert_eq!(scene.health("web").0, expected);
    }
}

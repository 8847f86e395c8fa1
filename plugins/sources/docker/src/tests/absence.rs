//! Containers and statistics that should be there, but are not.

use model::{
    HealthStatus::{Critical, Healthy, Warning},
    Resource, ShardTime,
    health::Input,
};

use super::{health::exited, *};

fn running() -> Scene {
    let mut scene = Scene::new();
    scene.list(&[&container("a1", "web")]);
    scene
}

/// Starts the source again two days later. As on an agent, the stored row arrives after the first list.
fn reboot(scene: &mut Scene, containers: &[&Value]) {
    let found = scene.resource("web").clone();
    let mut row = Resource::detached(found.spec.into());
    row.state.last_updated = scene.now;
    for input in [Input::Seen(found.sighting), Input::Silent("no agent".to_owned())] {
        row.state.health.observe(&row.spec.policy, ShardTime(0), &input);
    }
    scene.wait(2 * 86_400);
    scene.inventory = Inventory::default();
    scene.inventory.subscribed_at = Some(scene.now);
    scene.list(containers);
    scene.inventory.inherit(&scene.settings, &[row.into()], scene.now);
}

#[test]
fn a_container_that_is_down_or_gone_after_a_reboot_is_a_warning_until_it_runs() {
    for after in [&[&exited(0)][..], &[&exited(143)], &[]] {
        let mut scene = running();
        for _ in 0..2 {
            reboot(&mut scene, after);
            assert_eq!(scene.health("web").0, Warning, "{after:?}");
        }
        scene.list(&[&container("b2", "web")]);
        assert_eq!(scene.health("web").0, Healthy);
    }
}

#[test]
fn a_container_that_its_restart_policy_has_not_started_is_a_problem() {
    for (code, error, expected) in
        [(0, "", Warning), (1, "", Warning), (255, "", Warning), (0, "no such network", Critical)]
    {
        let mut web = exited(code);
        web["HostConfig"] = json!({"RestartPolicy": {"Name": "unless-stopped"}});
        web["State"]["Error"] = json!(error);
        let mut scene = running();
        reboot(&mut scene, &[&web]);
        assert_eq!(scene.health("web").0, expected, "{code} {error}");
    }
}

#[test]
fn a_stop_by_the_daemon_at_its_shutdown_or_after_its_crash_is_not_on_purpose() {
    for has_crashed in [false, true] {
        let mut scene = running();
        scene.wait(60);
        if !has_crashed {
            scene.event("a1", "stop", 0);
        }
        scene.inventory.begin_gap(&scene.settings, scene.now);
        if has_crashed {
            scene.event("a1", "stop", 0);
        }
        scene.list(&[&exited(0)]);
        assert_eq!(scene.health("web").0, Warning);
    }
}

#[test]
fn a_stop_while_only_the_monitor_was_down_is_on_purpose() {
    let mut scene = running();
    reboot(&mut scene, &[&exited(0)]);
    scene.event("a1", "stop", 0);
    scene.list(&[&exited(0)]);
    assert_eq!(scene.ids(), [""; 0], "a stopped container is dropped after a day");
}

#[test]
fn only_a_removal_after_the_last_known_state_explains_a_missing_container() {
    let mut scene = running();
    reboot(&mut scene, &[]);
    for (at, resources) in [(START.minus(Millis::from_secs(60)), 1), (scene.now, 0)] {
        let actor = json!({"ID": "a1", "Attributes": {"name": "web"}});
        let event = json!({"Action": "destroy", "Actor": actor, "timeNano": at.0 * 1_000_000});
        scene.inventory.record(&from_value(event).unwrap());
        scene.list(&[]);
        assert_eq!(scene.ids().len(), resources);
    }
}

#[test]
fn a_loss_can_be_accepted_and_the_rule_turned_off() {
    for policy in [json!({"optional": ["web"]}), json!({"rules": {"not_back": false}})] {
        let mut scene = running();
        reboot(&mut scene, &[]);
        scene.settings.policy = from_value(policy).unwrap();
        reboot(&mut scene, &[]);
        assert_eq!(scene.ids(), [""; 0]);
    }
}

#[test]
fn an_orchestrators_container_need_not_come_back() {
    let mut task = container("a1", "web");
    task["Labels"] = json!({"com.hashicorp.nomad.alloc_id": "x"});
    let mut scene = Scene::new();
    scene.list(&[&task]);
    reboot(&mut scene, &[]);
    assert_eq!(scene.ids(), [""; 0]);
}

#[test]
fn a_required_container_is_a_warning_unless_it_runs() {
    let mut scene = Scene::new();
    scene.settings.policy.required = vec!["web".to_owned()];
    let web = container("a1", "web");
    for (list, expected) in [(&[][..], Warning), (&[&web], Healthy), (&[&exited(0)], Warning)] {
        scene.list(list);
        assert_eq!(scene.health("web").0, expected);
    }
}

#[test]
fn unreadable_statistics_are_named_and_never_zero() {
    let all = [&container("a1", "web"), &container("b2", "db")];
    let mut scene = Scene::new();
    scene.list(&all);
    for _ in 0..2 {
        scene.wait(10);
        let empty =
            from_value(json!({"read": scene.now.to_string(), "cpu_stats": {"online_cpus": 2}}));
        let readings = [("a1".to_owned(), empty.unwrap())].into();
        scene.inventory.update_usage(&["a1", "b2"].map(String::from), readings);
    }
    scene.list(&all);
    for (name, status, parts) in [("web", Healthy, 2), ("db", Warning, 1)] {
        let observation = &scene.resource(name).sighting;
        assert_eq!(scene.health(name).0, status);
        assert_eq!(observation.faults.iter().filter(|one| one.is_not_monitored()).count(), parts);
        assert_eq!(observation.metrics.cpu_usage_percent, None);
        assert_eq!(observation.metrics.get("disk_read_bytes"), None);
    }
}

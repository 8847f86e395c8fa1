//! Tests of containers that do not start or do not stay up.

use model::WallTime;

use super::*;

const MAIN: &str = "/status/containerStatuses/0";
const LOOPING: &str = "back-off 5m0s restarting failed container=main pod=shop-1_web(5f0e)";

fn waits(reason: &str, message: &str) -> Value {
    json!({"name": "main", "ready": false, "started": false, "restartCount": 0, "image": "shop:1",
        "state": {"waiting": {"reason": reason, "message": message}}, "lastState": {}})
}

fn ended(exit: i32, reason: &str, from: WallTime, to: WallTime) -> Value {
    json!({"terminated": {"exitCode": exit, "reason": reason, "startedAt": from, "finishedAt": to,
        "containerID": "containerd://1"}})
}

fn at(minute: u64) -> WallTime {
    now().minus(hours(1)).plus(minutes(minute))
}

/// A pod whose container has this restart count, state and last state.
fn restarted(count: u32, state: &Value, last: &Value) -> Value {
    let is_up = state["running"].is_object();
    let status = json!({"name": "main", "ready": is_up, "restartCount": count, "state": state, "lastState": last});
    let mut manifest = pod(&[(MAIN, status)]);
    manifest["metadata"]["resourceVersion"] = json!(format!("{count}{state}"));
    manifest
}

fn runs(since: WallTime) -> Value {
    json!({"running": {"startedAt": since}})
}

fn backing_off(message: &str) -> Value {
    json!({"waiting": {"reason": "CrashLoopBackOff", "message": message}})
}

fn name() -> Name {
    Name::new("pod", Some("web"), "shop-1")
}

fn evaluated_at(cluster_state: &ClusterState, at: WallTime) -> Evaluation {
    Pod::evaluate(cluster_state.get::<Pod>(&name()).unwrap(), cluster_state, at)
}

/// Returns the fault names of a pod in an otherwise empty cluster.
fn names(manifest: &Value) -> Vec<Box<str>> {
    faults::<Pod>(manifest).into_iter().map(|fault| fault.name).collect()
}

#[test]
fn image_pull_error_is_one_fault_across_back_offs() {
    let why = "rpc error: code = NotFound desc = failed to pull and unpack image \"docker.io/library/shop:1\": failed to resolve reference \"docker.io/library/shop:1\": docker.io/library/shop:1: not found";
    let fault = Fault::new("image", "cannot pull image shop:1: not found").about("main");
    let fault = fault.warning(minutes(5)).lasting(minutes(7));
    let manifest = |reason: &str, message: &str| {
        let phase = ("/status/phase", json!("Pending"));
        let mut manifest = pod(&[
            phase,
            (MAIN, waits(reason, message)),
            ("/status/conditions", unready(minutes(7))),
        ]);
        manifest["metadata"]["resourceVersion"] = json!(reason);
        manifest
    };
    let attempt = manifest("ErrImagePull", why);
    let expected = [fault];
    assert_eq!(faults::<Pod>(&attempt), expected);
    let pause = format!("Back-off pulling image \"shop:1\": ErrImagePull: {why}");
    assert_eq!(faults::<Pod>(&manifest("ImagePullBackOff", &pause)), expected);
    // Kubelets before 1.32 do not repeat the cause.
    let short = manifest("ImagePullBackOff", "Back-off pulling image \"shop:1\"");
    let cluster_state = ClusterState::new("prod").with::<Pod>(&attempt).with::<Pod>(&short);
    assert_eq!(cluster_state.evaluated::<Pod>(&name()).0.faults, expected);
    assert_eq!(faults::<Pod>(&short)[0].reason, "cannot pull image shop:1");
}

#[test]
fn missing_secret_is_reported_for_app_and_init_containers() {
    let missing = waits("CreateContainerConfigError", "secret \"db\" not found");
    let fault = |reason: &str| Fault::new("config", reason).warning(minutes(2)).lasting(minutes(1));
    let conditions = ("/status/conditions", unready(minutes(1)));
    assert_eq!(
        found(&[(MAIN, missing.clone()), conditions.clone()]),
        [fault("secret \"db\" not found").about("main")]
    );
    let mut first = missing;
    first["name"] = json!("migrate");
    let found = found(&[
        ("/spec/initContainers", json!([{"name": "migrate", "image": "shop:1"}])),
        ("/status/initContainerStatuses", json!([first])),
        (MAIN, waits("PodInitializing", "")),
        conditions,
    ]);
    assert_eq!(found, [fault("init container migrate: secret \"db\" not found").about("migrate")]);
}

#[test]
fn each_container_has_its_own_fault() {
    let names = ["main", "log"];
    let declared = names.map(|name| json!({"name": name, "image": "shop:1"}));
    let statuses = names.map(|name| {
        let mut status = waits("CreateContainerConfigError", "no secret");
        status["name"] = json!(name);
        status
    });
    let found = found(&[
        ("/spec/containers", json!(declared)),
        ("/status/containerStatuses", json!(statuses)),
    ]);
    assert_eq!(found.iter().map(Fault::subject).collect::<Vec<_>>(), names.map(Some));
}

#[test]
fn three_restarts_in_fifteen_minutes_are_a_crash_loop_until_recovery() {
    let crash = |from, to| ended(1, "Error", at(from), at(to));
    let mut cluster_state =
        ClusterState::new("prod").with::<Pod>(&restarted(0, &runs(at(0)), &json!({})));
    for (count, from) in [(1, 4), (2, 8), (3, 12)] {
        assert_eq!(
            evaluated_at(&cluster_state, at(from)).0.faults,
            [],
            "after {} restarts",
            count - 1
        );
        let last = crash(from - 4, from);
        // The container backs off briefly and then runs again.
        cluster_state = cluster_state.with::<Pod>(&restarted(
            count - 1,
            &backing_off("back-off 10s restarting"),
            &last,
        ));
        cluster_state = cluster_state.with::<Pod>(&restarted(count, &runs(at(from)), &last));
    }
    let fault = |reason: &str| Fault::new("crash", reason).about("main").warning(Millis(0));
    let (observation, recheck_after) = evaluated_at(&cluster_state, at(13));
    assert_eq!(
        observation.faults,
        [fault("CrashLoopBackOff: exit code 1, 3 restarts")],
        "even though the container is ready"
    );
    assert_eq!(recheck_after, Some(minutes(9).as_duration()));
    // With a long back-off, restarts are less frequent, but that is not a recovery.
    let last = crash(12, 18);
    cluster_state = cluster_state.with::<Pod>(&restarted(3, &backing_off(LOOPING), &last));
    assert_eq!(
        evaluated_at(&cluster_state, at(22)).0.faults,
        [fault("CrashLoopBackOff: exit code 1, 3 restarts")]
    );
    cluster_state = cluster_state.with::<Pod>(&restarted(4, &runs(at(23)), &last));
    assert_eq!(
        evaluated_at(&cluster_state, at(32)).0.faults,
        [fault("CrashLoopBackOff: exit code 1, 4 restarts")]
    );
    let mut recovered = SourceObservation::healthy(NOTE);
    recovered.metrics.facts_mut().run_state = Some(RunState::Running);
    assert_eq!(evaluated_at(&cluster_state, at(33)), (recovered, None));
    // A crash after recovery counts as the first again.
    cluster_state = cluster_state.with::<Pod>(&restarted(5, &runs(at(40)), &crash(23, 40)));
    assert_eq!(evaluated_at(&cluster_state, at(41)).0.faults, []);
}

const NOTE: &str = "Running, 1 of 1 ready, 4 restarts, on node n1";

#[test]
fn infrequent_restarts_are_not_a_crash_loop() {
    let mut cluster_state =
        ClusterState::new("prod").with::<Pod>(&restarted(50, &runs(at(0)), &json!({})));
    for (count, from) in [(51, 8), (52, 16), (53, 24), (54, 32)] {
        let last = ended(1, "Error", at(from - 8), at(from));
        cluster_state = cluster_state.with::<Pod>(&restarted(count, &runs(at(from)), &last));
    }
    assert_eq!(evaluated_at(&cluster_state, at(33)).0.faults, []);
}

#[test]
fn new_watcher_detects_an_existing_crash_loop() {
    let last = ended(1, "Error", at(50), at(51));
    assert_eq!(names(&restarted(7, &backing_off(LOOPING), &last)), ["crash".into()]);
    let short = "back-off 10s restarting failed container=main pod=shop-1_web(5f0e)";
    assert!(
        names(&restarted(7, &backing_off(short), &last)).is_empty(),
        "a short back-off is not a crash loop yet"
    );
    // Running after a back-off of five minutes.
    assert_eq!(names(&restarted(7, &runs(at(56)), &last)), ["crash".into()]);
    // The same gap, but caused by a node reboot.
    let boot = ended(255, "Unknown", at(0), at(51));
    assert!(names(&restarted(7, &runs(at(56)), &boot)).is_empty());
}

#[test]
fn long_crash_loop_does_not_change_with_each_restart() {
    let turn = |count, state: &Value, from| {
        let last = ended(1, "Error", at(from), at(from + 1));
        evaluated::<Pod>(&restarted(count, state, &last)).0
    };
    let first = turn(41, &backing_off(LOOPING), 50);
    assert_eq!(first.faults[0].reason, "CrashLoopBackOff: exit code 1, 40+ restarts");
    assert_eq!(turn(42, &runs(at(56)), 50), first);
    assert_eq!(turn(42, &backing_off(LOOPING), 56), first);
}

#[test]
fn a_failing_probe_explains_a_crash_loop() {
    let killed = ended(137, "Error", at(50), at(51));
    let cluster_state =
        ClusterState::new("prod").with::<Pod>(&restarted(7, &backing_off(LOOPING), &killed));
    let message = "Liveness probe failed: HTTP probe failed with statuscode: 500";
    let cluster_state = cluster_state.with_event("Pod", &name(), "Unhealthy", message);
    let reason = &evaluated_at(&cluster_state, now()).0.faults[0].reason;
    assert_eq!(*reason, format!("CrashLoopBackOff: exit code 137, 7 restarts: {message}"));
}

#[test]
fn start_error_is_reported() {
    let message = "failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: \"serve\": executable file not found in $PATH: unknown";
    let mut last = ended(128, "StartError", at(51), at(51));
    last["terminated"]["message"] = json!(message);
    let found = faults::<Pod>(&restarted(5, &backing_off(LOOPING), &last));
    let reason = "CrashLoopBackOff: exec: \"serve\": executable file not found in $PATH: unknown, 5 restarts";
    assert_eq!(found, [Fault::new("crash", reason).about("main").warning(Millis(0))]);
}

#[test]
fn second_oom_kill_is_a_fault() {
    let killed = |from, to| ended(137, "OOMKilled", at(from), at(to));
    let fault = Fault::new("memory", "repeatedly OOMKilled (memory limit 512Mi)")
        .about("main")
        .warning(Millis(0));
    let first = restarted(1, &runs(at(5)), &killed(0, 5));
    assert_eq!(faults::<Pod>(&first), []);
    let second = restarted(2, &runs(at(45)), &killed(5, 45));
    let cluster_state = ClusterState::new("prod").with::<Pod>(&first).with::<Pod>(&second);
    let (observation, recheck_after) = evaluated_at(&cluster_state, at(50));
    assert_eq!(
        (observation.faults, recheck_after),
        (vec![fault.clone()], Some(minutes(55).as_duration()))
    );
    assert_eq!(evaluated_at(&cluster_state, at(105)).0.faults, []);
    assert_eq!(faults::<Pod>(&second), [fault], "a new watcher assumes an earlier OOM kill");
    let late = restarted(2, &runs(at(70)), &killed(5, 70));
    assert_eq!(
        evaluated_at(&ClusterState::new("prod").with::<Pod>(&first).with::<Pod>(&late), at(71))
            .0
            .faults,
        []
    );
}

#[test]
fn incomplete_init_container_is_named() {
    let status = |state: Value, last: Value| {
        json!([{"name": "migrate", "ready": false, "restartCount": 1,
        "state": state, "lastState": last}])
    };
    let found = |declared: Value, status: Value| {
        found(&[
            ("/spec/initContainers", json!([declared])),
            ("/status/initContainerStatuses", status),
            ("/status/phase", json!("Pending")),
            (MAIN, waits("PodInitializing", "")),
            ("/status/conditions", unready(minutes(12))),
        ])
    };
    let fault = |reason: &str| Fault::new("init", reason).warning(minutes(10)).lasting(minutes(12));
    let migrate = json!({"name": "migrate", "image": "shop:1"});
    let crash = ended(1, "Error", at(50), at(51));
    let failed = [fault("init container migrate: exit code 1")];
    assert_eq!(found(migrate.clone(), status(crash.clone(), json!({}))), failed);
    assert_eq!(
        found(migrate.clone(), status(runs(at(52)), crash)),
        failed,
        "also while it runs again"
    );
    let slow = found(migrate, status(runs(at(48)), json!({})));
    assert_eq!(slow, [fault("init container migrate: has not completed")]);
}

#[test]
fn a_sidecar_runs_and_is_killed_at_the_end() {
    let declared = json!([{"name": "proxy", "image": "proxy:1", "restartPolicy": "Always"}]);
    let status = |state: Value| json!([{"name": "proxy", "ready": true, "restartCount": 0, "state": state, "lastState": {}}]);
    let sidecar = ("/spec/initContainers", declared);
    let up = [sidecar.clone(), ("/status/initContainerStatuses", status(runs(at(0))))];
    assert_eq!(
        (found(&up), note(&up)),
        (vec![], "Running, 2 of 2 ready, 0 restarts, on node n1".to_owned())
    );
    let killed = status(ended(137, "Error", at(0), at(50)));
    let done =
        [sidecar, ("/status/initContainerStatuses", killed), ("/status/phase", json!("Succeeded"))];
    assert_eq!(found(&done), []);
}

#[test]
fn container_that_has_not_started_reports_the_event_message() {
    let creating = pod(&[
        ("/status/phase", json!("Pending")),
        (MAIN, waits("ContainerCreating", "")),
        ("/status/conditions", unready(minutes(3))),
    ]);
    let message = "MountVolume.SetUp failed for volume \"data\" : rpc error: code = Internal desc = no such device";
    let cluster_state = ClusterState::new("prod").with::<Pod>(&creating);
    let fault = |reason: &str| Fault::new("ready", reason).warning(minutes(10)).lasting(minutes(3));
    assert_eq!(
        cluster_state.evaluated::<Pod>(&name()).0.faults,
        [fault("container main has not started")]
    );
    let mut cluster_state = cluster_state.with_event("Pod", &name(), "FailedMount", message);
    let explained = fault(&format!("container main has not started: {message}"));
    assert_eq!(cluster_state.evaluated::<Pod>(&name()).0.faults, [explained]);
    cluster_state.remove::<Pod>(&name());
    let next = cluster_state.with::<Pod>(&creating);
    assert_eq!(
        next.evaluated::<Pod>(&name()).0.faults,
        [fault("container main has not started")],
        "Events do not carry over to a recreated pod"
    );
}

#[test]
fn pod_with_a_completed_container_need_not_be_ready() {
    let containers =
        json!([{"name": "main", "image": "shop:1"}, {"name": "log", "image": "log:1"}]);
    let mut manifest =
        pod(&[("/spec/restartPolicy", json!("Never")), ("/spec/containers", containers)]);
    let up = manifest["status"]["containerStatuses"][0].clone();
    let mut log = up.clone();
    log["name"] = json!("log");
    let mut done = up;
    done["ready"] = json!(false);
    done["state"] = ended(0, "Completed", at(0), at(5));
    manifest["status"]["containerStatuses"] = json!([done, log]);
    manifest["status"]["conditions"] = unready(minutes(55));
    assert_eq!(faults::<Pod>(&manifest), []);
    manifest["status"]["containerStatuses"][0]["state"] = ended(2, "Error", at(0), at(5));
    assert_eq!(faults::<Pod>(&manifest)[0].reason, "main: exit code 2");
}

#[test]
fn crash_loop_is_detected_whatever_the_timestamps() {
    let never_started = |to| ended(128, "StartError", WallTime(0), to);
    let unknown = ended(137, "ContainerStatusUnknown", WallTime(0), WallTime(0));
    let stale_start = ended(1, "Error", at(0), at(55));
    for last in [never_started(at(55)), unknown, stale_start] {
        assert_eq!(names(&restarted(6, &backing_off(LOOPING), &last)), ["crash".into()], "{last}");
    }
    let between = restarted(6, &never_started(at(58)), &never_started(at(55)));
    assert_eq!(names(&between), ["crash".into()]);
}

#[test]
fn container_without_a_start_time_recovers() {
    let last = ended(1, "Error", at(0), at(1));
    let cluster_state = ClusterState::new("prod")
        .with::<Pod>(&restarted(6, &backing_off(LOOPING), &last))
        .with::<Pod>(&restarted(7, &runs(WallTime(0)), &last));
    assert_eq!(evaluated_at(&cluster_state, at(7)).0.faults.len(), 1);
    assert_eq!(evaluated_at(&cluster_state, at(20)).0.faults, []);
}

//! Tests of pod health with objects in the API server's format.

mod containers;

use model::HealthStatus;
use serde_json::{Value, json};

use super::*;
use crate::{
    testing::{ago, evaluated, faults, now, object},
    times::{hours, minutes},
};

/// A pod that has been healthy for a day, with the given changes applied by JSON pointer.
fn pod(changes: &[(&str, Value)]) -> Value {
    let holds = |about: &str| {
        json!({"type": about, "status": "True", "lastProbeTime": null,
        "lastTransitionTime": ago(hours(24))})
    };
    let mut manifest = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": "shop-1", "generateName": "shop-", "namespace": "web", "uid": "5f0e",
            "resourceVersion": "7", "creationTimestamp": ago(hours(24)), "labels": {"app": "shop"},
            "annotations": {},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "shop-7d9f",
                "uid": "11aa", "controller": true, "blockOwnerDeletion": true}],
        },
        "spec": {
            "nodeName": "n1", "restartPolicy": "Always", "schedulerName": "default-scheduler",
            "containers": [{"name": "main", "image": "shop:1", "imagePullPolicy": "IfNotPresent",
                "resources": {"limits": {"cpu": "1", "memory": "512Mi"}}}],
            "volumes": [{"name": "token", "projected": {"sources": []}}],
        },
        "status": {
            "phase": "Running", "startTime": ago(hours(24)), "podIP": "10.1.0.7", "qosClass": "Burstable",
            "conditions": [holds("PodScheduled"), holds("Initialized"), holds("ContainersReady"), holds("Ready")],
            "containerStatuses": [{"name": "main", "ready": true, "started": true, "restartCount": 0,
                "image": "shop:1", "state": {"running": {"startedAt": ago(hours(24))}}, "lastState": {}}],
        },
    });
    for (pointer, value) in changes {
        let (parent, key) = pointer.rsplit_once('/').expect("the pointer is valid");
        match (manifest.pointer_mut(parent).expect("the parent exists"), key.parse::<usize>()) {
            (list, Ok(place)) => list[place] = value.clone(),
            (object, Err(_)) => object[key] = value.clone(),
        }
    }
    manifest
}

/// Conditions of a pod that has not been ready for this long.
fn unready(lasted: Millis) -> Value {
    let not = |about: &str| {
        json!({"type": about, "status": "False", "reason": "ContainersNotReady",
        "message": "containers with unready status: [main]", "lastTransitionTime": ago(lasted)})
    };
    json!([not("Ready"), not("ContainersReady"), {"type": "PodScheduled", "status": "True"}])
}

/// Conditions of a pod that is unscheduled for this reason.
fn unscheduled(reason: &str, message: &str) -> Value {
    json!([{"type": "PodScheduled", "status": "False", "reason": reason, "message": message,
        "lastTransitionTime": ago(hours(3))}])
}

fn found(changes: &[(&str, Value)]) -> Vec<Fault> {
    faults::<Pod>(&pod(changes))
}

fn note(changes: &[(&str, Value)]) -> String {
    evaluated::<Pod>(&pod(changes)).0.note
}

#[test]
fn healthy_pod_reports_phase_readiness_restarts_and_node() {
    assert_eq!(found(&[]), []);
    assert_eq!(note(&[]), "Running, 1 of 1 ready, 0 restarts, on node n1");
    for (count, expected) in
        [(1, "1 restart"), (9, "9 restarts"), (57, "50+ restarts"), (312, "300+ restarts")]
    {
        let note = note(&[("/status/containerStatuses/0/restartCount", json!(count))]);
        assert_eq!(note, format!("Running, 1 of 1 ready, {expected}, on node n1"));
    }
}

#[test]
fn a_pod_depends_on_its_node_and_its_claims() {
    let volumes = json!([
        {"name": "data", "persistentVolumeClaim": {"claimName": "orders"}},
        {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": {}}}},
        {"name": "tmp", "emptyDir": {}},
    ]);
    let labels = json!({"pod-template-hash": "7d9f"});
    let pod = object::<Pod>(&pod(&[("/spec/volumes", volumes), ("/metadata/labels", labels)]));
    let names = |names: Vec<Name>| names.iter().map(ToString::to_string).collect::<Vec<_>>();
    let parents = ["node:n1", "pvc:web:orders", "pvc:web:shop-1-scratch"];
    assert_eq!(names(Pod::parents(&pod, &ClusterState::new("prod"))), parents);
    assert!(names(Pod::references(&pod)).contains(&"deployment:web:shop".to_owned()));
}

#[test]
fn unschedulable_pod_reports_the_scheduler_message() {
    let full = "0/3 nodes are available: 3 Insufficient cpu. preemption: 0/3 nodes are available: 3 No preemption victims found for incoming pod.";
    let changes = |reason: &str| {
        [
            ("/spec/nodeName", Value::Null),
            ("/spec/initContainers", json!([{"name": "migrate", "image": "shop:1"}])),
            ("/status/phase", json!("Pending")),
            ("/status/conditions", unscheduled(reason, full)),
        ]
    };
    let expected = Fault::new("scheduling", "0/3 nodes are available: 3 Insufficient cpu.");
    let expected = expected.warning(minutes(10));
    assert_eq!(found(&changes("Unschedulable")), [expected.clone().lasting(hours(3))]);
    assert_eq!(found(&changes("SchedulingGated")), [], "a scheduling gate is intentional");
    assert_eq!(note(&changes("SchedulingGated")), "Pending, blocked by a scheduling gate");
    // The condition was also False while the gate was present, which must not count.
    let mut freed = pod(&changes("Unschedulable"));
    freed["metadata"]["resourceVersion"] = json!("8");
    let cluster_state = ClusterState::new("prod")
        .with::<Pod>(&pod(&changes("SchedulingGated")))
        .with::<Pod>(&freed);
    let (observation, _) = cluster_state.evaluated::<Pod>(&Name::new("pod", Some("web"), "shop-1"));
    assert_eq!(observation.faults, [expected]);
}

#[test]
fn unscheduled_daemon_set_pod_names_its_node() {
    let terms =
        json!([{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n7"]}]}]);
    let affinity = json!({"nodeAffinity":
        {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}});
    let conditions = unscheduled("Unschedulable", "0/9 nodes are available: 1 Too many pods.");
    let found = found(&[
        ("/spec/nodeName", Value::Null),
        ("/spec/affinity", affinity),
        ("/status/conditions", conditions),
    ]);
    assert_eq!(
        found[0].reason,
        "cannot be scheduled on node n7: 0/9 nodes are available: 1 Too many pods."
    );
}

#[test]
fn unsatisfied_readiness_gate_is_reported() {
    let not = json!({"type": "Ready", "status": "False", "reason": "ReadinessGatesNotReady",
        "lastTransitionTime": ago(minutes(4))});
    let changes = [
        ("/spec/readinessGates", json!([{"conditionType": "target-health.elbv2.k8s.aws/web"}])),
        ("/status/conditions/3", not),
    ];
    let fault = |reason: &str| Fault::new("ready", reason).warning(minutes(10)).lasting(minutes(4));
    assert_eq!(
        found(&changes),
        [fault("readiness gate target-health.elbv2.k8s.aws/web is not satisfied")]
    );
    assert_eq!(found(&changes[1..]), [fault("pod is not Ready although all its containers are")]);
}

#[test]
fn pod_stuck_in_terminating_reports_what_blocks_it() {
    let deleted = |at: String| ("/metadata/deletionTimestamp", json!(at));
    let held = [deleted(ago(minutes(2))), ("/metadata/finalizers", json!(["example.com/backup"]))];
    let fault =
        |reason: &str| Fault::new("deletion", reason).warning(minutes(10)).lasting(minutes(2));
    assert_eq!(
        found(&held),
        [fault("stuck in Terminating: blocked by finalizer example.com/backup")]
    );
    assert_eq!(
        found(&held[..1]),
        [fault("stuck in Terminating: the kubelet on node n1 has not stopped the pod")]
    );
    // During the grace period, containers are terminating and not ready.
    let due = deleted(now().plus(minutes(5)).to_string());
    let (observation, recheck_after) =
        evaluated::<Pod>(&pod(&[due, ("/status/conditions", unready(hours(1)))]));
    assert_eq!((observation.faults, recheck_after), (Vec::new(), Some(minutes(5).as_duration())));
}

#[test]
fn evicted_pod_is_a_fault_only_without_a_controller() {
    let message = "The node was low on resource: ephemeral-storage. Threshold quantity: 1Gi, available: 900Mi. ";
    let evicted = [
        ("/status/phase", json!("Failed")),
        ("/status/reason", json!("Evicted")),
        ("/status/message", json!(message)),
        ("/status/containerStatuses", Value::Null),
    ];
    assert_eq!(found(&evicted), []);
    assert_eq!(note(&evicted), "evicted: ephemeral-storage, on node n1");
    let alone = [&evicted[..], &[("/metadata/ownerReferences", Value::Null)]].concat();
    let fault = |reason: &str| Fault::new("failed", reason).warning(Millis(0));
    assert_eq!(found(&alone), [fault("evicted: ephemeral-storage")]);
    let ended = json!({"terminated": {"exitCode": 3, "reason": "Error", "startedAt": null, "finishedAt": null}});
    let failed = [
        ("/status/phase", json!("Failed")),
        ("/status/containerStatuses/0/state", ended),
        ("/metadata/ownerReferences", Value::Null),
    ];
    assert_eq!(found(&failed), [fault("failed: exit code 3")]);
}

#[test]
fn disruption_target_is_reported_as_evicted() {
    let target = json!({"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler",
        "message": "default-scheduler: preempting to accommodate a higher priority pod"});
    let changes = [
        ("/status/phase", json!("Failed")),
        ("/status/conditions/0", target),
        ("/metadata/ownerReferences", json!([])),
    ];
    let reason = "evicted: default-scheduler: preempting to accommodate a higher priority pod";
    assert_eq!(found(&changes), [Fault::new("failed", reason).warning(Millis(0))]);
}

#[test]
fn succeeded_pod_is_healthy() {
    let completed = json!({"type": "Ready", "status": "False", "reason": "PodCompleted",
        "lastTransitionTime": ago(hours(2))});
    let changes = [("/status/phase", json!("Succeeded")), ("/status/conditions/3", completed)];
    assert_eq!((found(&changes), note(&changes)), (vec![], "Succeeded, on node n1".to_owned()));
}

#[test]
fn pending_mirror_pod_is_healthy() {
    let changes = [
        ("/status/phase", json!("Pending")),
        ("/status/conditions", json!([])),
        ("/status/containerStatuses", Value::Null),
        ("/spec/initContainers", json!([{"name": "prepare", "image": "etcd:1"}])),
        ("/metadata/annotations", json!({"kubernetes.io/config.mirror": "a1b2"})),
    ];
    assert_eq!(found(&changes), []);
    assert_eq!(
        found(&changes[..4])[0].reason,
        "init container prepare: not started",
        "only mirror pods are exempt"
    );
}

#[test]
fn pod_on_an_unreachable_node_is_unknown() {
    let node = |status: &str| {
        json!({"metadata": {"name": "n1", "resourceVersion": status,
        "labels": {"topology.kubernetes.io/region": "eu-1"}}, "status": {"conditions": [
            {"type": "Ready", "status": status, "reason": "NodeStatusUnknown",
             "lastTransitionTime": ago(minutes(118))}]}})
    };
    let name = Name::new("pod", Some("web"), "shop-1");
    // The node controller marks the node's pods as not ready, and later evicts them.
    let left = pod(&[
        ("/status/conditions", unready(minutes(118))),
        ("/metadata/deletionTimestamp", json!(ago(minutes(110)))),
    ]);
    let cluster_state = ClusterState::new("prod").with::<Node>(&node("Unknown")).with::<Pod>(&left);
    let fault = Fault::new("node", "node n1 unreachable since 2026-12-22 10:02 UTC");
    let fault =
        fault.then(Millis(0), HealthStatus::Unknown).because("node:prod:n1".parse().unwrap());
    assert_eq!(cluster_state.evaluated::<Pod>(&name).0.faults, [fault]);
    assert_eq!(Pod::region(cluster_state.get::<Pod>(&name).unwrap(), &cluster_state), Some("eu-1"));
    let done = ClusterState::new("prod")
        .with::<Node>(&node("Unknown"))
        .with::<Pod>(&pod(&[("/status/phase", json!("Succeeded"))]));
    assert_eq!(done.evaluated::<Pod>(&name).0.faults, [], "a completed pod stays healthy");
    let received = ClusterState::new("prod").with::<Node>(&node("True")).with::<Pod>(&pod(&[]));
    assert_eq!(received.evaluated::<Pod>(&name).0.faults, []);
}

#[test]
fn job_pods_have_a_longer_minimum_age() {
    let owner = json!([{"kind": "Job", "name": "sum", "controller": true}]);
    let of_job = pod(&[("/metadata/ownerReferences", owner)]);
    assert_eq!(Pod::min_age(&object(&of_job)), MIN_AGE_OF_JOB_POD);
    assert_eq!(Pod::min_age(&object(&pod(&[]))), MIN_AGE);
}

#[test]
fn the_run_state_follows_the_phase_and_the_readiness() {
    for (pointer, value, expected) in [
        ("/status/phase", json!("Running"), RunState::Running),
        ("/status/phase", json!("Pending"), RunState::NotReady),
        ("/status/containerStatuses/0/ready", json!(false), RunState::NotReady),
        ("/status/phase", json!("Succeeded"), RunState::Stopped),
    ] {
        let changed = object::<Pod>(&pod(&[(pointer, value)]));
        assert_eq!(changed.run_state(now()), expected, "{pointer}");
    }
}

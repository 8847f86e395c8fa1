//! Health rules for PVCs.

use model::{Millis, WallTime, observation::Fault};

use super::{
    AccessMode, Claim, HealthCondition, PROVISIONER, Phase, StorageClass, class::BindingMode,
};
use crate::{
    ClusterState, Name, Object,
    times::{elapsed_since, hours, minutes},
    volumes::VolumeUsage,
};

/// PVCs with this label set to `disabled` are full by design, such as VM disk images. Their operators set it to disable
/// the kubernetes-mixin alert of this name.
const FULL_BY_DESIGN: &str = "alerts.k8s.io/KubePersistentVolumeFillingUp";
/// Usage in percent above which a volume is filling up.
const FILLING_PERCENT: u64 = 85;
/// Usage in percent above which a volume counts as full.
const FULL_PERCENT: u64 = 97;
/// Conditions that report a failed expansion, or a failed change of the VolumeAttributesClass.
const RESIZE_ERRORS: [&str; 3] = ["ControllerResizeError", "NodeResizeError", "ModifyVolumeError"];

/// The PVC is Pending.
pub(super) fn pending(
    claim: &Object<Claim>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> Option<Fault> {
    if claim.status.phase != Phase::Pending {
        return None;
    }
    let class = claim.class().map(|name| Name::of::<StorageClass>(None, name));
    let known = class.as_ref().and_then(|name| cluster_state.get::<StorageClass>(name));
    let binding_mode = known.map(|class| class.volume_binding_mode);
    let fallback =
        pending_reason(claim, class.as_ref().map(Name::short), binding_mode, cluster_state)?;
    // An Event from the provisioner or the binder has the most precise reason.
    let message =
        cluster_state.event_message(&claim.name, &["ProvisioningFailed", "FailedBinding"]);
    let reason = message.map_or(fallback, str::to_owned);
    // With `WaitForFirstConsumer`, it is unknown since when the volume has been needed.
    let since = claim.created.filter(|_| binding_mode == Some(BindingMode::Immediate));
    Some(Fault::new("pending", reason).warning(minutes(10)).lasting(elapsed_since(since, now)))
}

/// Describes what a PVC is waiting for; `None` if it is waiting for its first consumer.
fn pending_reason(
    claim: &Object<Claim>,
    class: Option<&str>,
    binding_mode: Option<BindingMode>,
    cluster_state: &ClusterState,
) -> Option<String> {
    if let Some(provisioner) = claim.annotations.get(PROVISIONER) {
        return Some(format!("Pending: waiting for {provisioner} to provision a volume"));
    }
    if !claim.spec.volume_name.is_empty() {
        return Some(format!("Pending: waiting for PersistentVolume {}", claim.spec.volume_name));
    }
    let Some(class) = class else {
        return Some(
            "Pending: no matching PersistentVolume, and no storage class is set".to_owned(),
        );
    };
    match binding_mode {
        Some(BindingMode::WaitForFirstConsumer) => None,
        Some(BindingMode::Immediate) => {
            Some(format!("Pending: no matching PersistentVolume in storage class {class}"))
        }
        None => cluster_state
            .is_synced::<StorageClass>()
            .then(|| format!("Pending: storage class {class} does not exist")),
    }
}

/// The PVC's PersistentVolume was deleted.
pub(super) fn lost(claim: &Object<Claim>) -> Option<Fault> {
    let is_lost = claim.status.phase == Phase::Lost;
    let reason = || format!("Lost: PersistentVolume {} no longer exists", claim.spec.volume_name);
    is_lost.then(|| Fault::new("lost", reason()).critical(Millis(0)))
}

/// A change to the volume fails or does not finish. `FileSystemResizePending` is no fault: it waits for a pod to start.
pub(super) fn resize(
    claim: &Object<Claim>,
    cluster_state: &ClusterState,
    now: WallTime,
) -> Option<Fault> {
    let conditions = &claim.status.conditions;
    if let Some(error) = RESIZE_ERRORS.iter().find_map(|name| conditions.get_true(name)) {
        let reason = format!("{}: {}", error.condition_type, error.text());
        return Some(
            Fault::new("resize", reason).warning(minutes(10)).lasting(error.duration(now)),
        );
    }
    // Older resizers report errors only as Events.
    let resizing = conditions.get_true("Resizing")?;
    let message = cluster_state.event_message(&claim.name, &["VolumeResizeFailed"]);
    let reason = message.unwrap_or("volume expansion has not finished");
    Some(Fault::new("resize", reason).warning(hours(1)).lasting(resizing.duration(now)))
}

/// The volume is running out of space or inodes. The faults have separate timers, so a volume that has been filling for days does
/// not become CRITICAL the moment it is full.
pub(super) fn full(
    claim: &Object<Claim>,
    cluster_state: &ClusterState,
) -> impl Iterator<Item = Fault> {
    let modes = &claim.spec.access_modes;
    let is_read = !modes.is_empty() && modes.iter().all(|mode| *mode == AccessMode::ReadOnly);
    let by_design = claim.labels.get(FULL_BY_DESIGN).is_some_and(|label| &**label == "disabled");
    let usage = cluster_state.volume_usage.of(&claim.name).filter(|_| !is_read && !by_design);
    // Shared file systems that allocate inodes on demand report none as free.
    let is_shared = modes.contains(&AccessMode::Shared);
    let inodes = usage.and_then(|usage| usage.inodes).filter(|it| !(is_shared && it.is_none_free));
    let faults = |rule: &str, default_threshold| {
        let threshold = cluster_state.limits.percent(claim, rule).unwrap_or(default_threshold);
        let space = usage.map(VolumeUsage::percent_used).filter(|full| *full > threshold);
        let inodes = inodes.map(|inodes| inodes.percent_used).filter(|used| *used > threshold);
        let fault = |part: &str, percent: u64, what: &str| {
            Fault::new(&format!("{rule}{part}"), format!("{percent} % {what}"))
                .with_code(&format!("full{part}"))
                .measuring(percent as f64, Some(threshold as f64))
        };
        let space = space.map(|full| fault("", full, "full"));
        let inodes = inodes.map(|used| fault("/inodes", used, "of inodes used"));
        [space, inodes].into_iter().flatten()
    };
    let filling = faults("filling", FILLING_PERCENT).map(|fault| fault.warning(hours(1)));
    faults("full", FULL_PERCENT).map(|fault| fault.critical(minutes(5))).chain(filling)
}

/// The CSI driver on the node reports a problem with the mounted volume.
pub(super) fn abnormal(claim: &Object<Claim>, cluster_state: &ClusterState) -> Option<Fault> {
    let is_abnormal = cluster_state.volume_usage.of(&claim.name)?.is_abnormal;
    let reason = "the CSI driver reports the volume as abnormal";
    is_abnormal.then(|| Fault::new("health/abnormal", reason).warning(minutes(2)))
}

/// The CSI driver reports a volume health problem. Most drivers report none, whatever the volume's state.
pub(super) fn unhealthy(claim: &Object<Claim>, now: WallTime) -> impl Iterator<Item = Fault> {
    claim.status.health_status.iter().flat_map(move |health| {
        let lasted = elapsed_since(health.last_transition_time, now);
        health.health_conditions.iter().map(move |condition| fault(condition).lasting(lasted))
    })
}

fn fault(HealthCondition { status, reason, message }: &HealthCondition) -> Fault {
    let text = if message.is_empty() { reason } else { message };
    let fault = Fault::new(&format!("health/{status}/{reason}"), &**text)
        .with_code(&format!("health/{reason}"));
    if &**status == "Degraded" { fault.warning(Millis(0)) } else { fault.critical(Millis(0)) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{ago, evaluated, faults};

    fn claim(spec: &Value, status: &Value) -> Value {
        json!({"metadata": {"name": "data", "namespace": "web", "creationTimestamp": ago(minutes(60))},
            "spec": spec, "status": status})
    }

    /// Returns the faults of an unbound PVC in a cluster with the storage classes `now` and `late`.
    fn unbound(class: &str, provisioner: Option<&str>) -> Vec<Fault> {
        let mut manifest = claim(&json!({"storageClassName": class}), &json!({"phase": "Pending"}));
        manifest["metadata"]["annotations"] =
            provisioner.map(|name| json!({PROVISIONER: name})).into();
        let class = |name, mode| {
            json!({"metadata": {"name": name}, "provisioner": "ebs.csi.aws.com",
                "reclaimPolicy": "Delete", "volumeBindingMode": mode})
        };
        let mut cluster_state = ClusterState::new("prod")
            .with::<StorageClass>(&class("now", "Immediate"))
            .with::<StorageClass>(&class("late", "WaitForFirstConsumer"))
            .with::<Claim>(&manifest);
        cluster_state.watches.set("storageclasses", None, kit::source::FeedState::Synced);
        cluster_state.evaluated::<Claim>(&Name::new("pvc", Some("web"), "data")).0.faults
    }

    #[test]
    fn pending_claim_reports_what_it_is_waiting_for() {
        let pending = |reason: &str| Fault::new("pending", reason).warning(minutes(10));
        let requested = pending("Pending: waiting for ebs.csi.aws.com to provision a volume");
        assert_eq!(
            unbound("now", Some("ebs.csi.aws.com")),
            [requested.clone().lasting(minutes(60))]
        );
        assert_eq!(unbound("late", Some("ebs.csi.aws.com")), [requested]);
        assert_eq!(unbound("fast", None), [pending("Pending: storage class fast does not exist")]);
        let none = pending("Pending: no matching PersistentVolume, and no storage class is set");
        assert_eq!(unbound("", None), [none]);
        let fixed = json!({"storageClassName": "manual", "volumeName": "nfs-1"});
        let found = faults::<Claim>(&claim(&fixed, &json!({"phase": "Pending"})));
        assert_eq!(found, [pending("Pending: waiting for PersistentVolume nfs-1")]);
    }

    #[test]
    fn claim_waiting_for_first_consumer_is_healthy() {
        assert_eq!(unbound("late", None), []);
        let unseen = claim(&json!({"storageClassName": "late"}), &json!({"phase": "Pending"}));
        let (observation, recheck_after) = evaluated::<Claim>(&unseen);
        assert_eq!(
            (observation.faults, &*observation.note),
            (vec![], "Pending, waiting for first consumer")
        );
        assert!(recheck_after.is_some(), "StorageClasses are not synced yet");
    }

    #[test]
    fn a_claim_without_its_volume_is_lost() {
        let spec = json!({"volumeName": "pvc-1", "storageClassName": "now"});
        let found = faults::<Claim>(&claim(&spec, &json!({"phase": "Lost"})));
        assert_eq!(
            found,
            [Fault::new("lost", "Lost: PersistentVolume pvc-1 no longer exists")
                .critical(Millis(0))]
        );
        let bound = claim(&spec, &json!({"phase": "Bound", "capacity": {"storage": "10Gi"}}));
        let (observation, _) = evaluated::<Claim>(&bound);
        assert_eq!((observation.faults, &*observation.note), (vec![], "10Gi now"));
    }

    #[test]
    fn failed_or_stuck_resize_is_a_fault() {
        let found = |types: &[&str]| {
            let since = ago(hours(3));
            let condition = |name: &&str| {
                json!({"type": name, "status": "True", "message": "over quota",
                    "lastTransitionTime": since})
            };
            let conditions: Vec<Value> = types.iter().map(condition).collect();
            let status = json!({"phase": "Bound", "conditions": conditions});
            faults::<Claim>(&claim(&json!({}), &status))
        };
        for error in RESIZE_ERRORS {
            let failed = Fault::new("resize", format!("{error}: over quota"));
            let expected = failed.warning(minutes(10)).lasting(hours(3));
            assert_eq!(found(&["Resizing", error]), [expected]);
        }
        let stuck = Fault::new("resize", "volume expansion has not finished");
        assert_eq!(found(&["Resizing"]), [stuck.warning(hours(1)).lasting(hours(3))]);
        assert_eq!(found(&["FileSystemResizePending"]), []);
    }

    #[test]
    fn volume_health_conditions_become_faults() {
        let status = json!({"phase": "Bound", "capacity": {"storage": "10Gi"}, "healthStatus": {
        "lastTransitionTime": ago(minutes(3)),
        "healthConditions": [
            {"status": "Degraded", "reason": "ReplicaRebuilding", "message": "1 of 3 copies is being rebuilt"},
            {"status": "Inaccessible", "reason": "BackendDown"},
        ]}});
        let degraded =
            Fault::new("health/Degraded/ReplicaRebuilding", "1 of 3 copies is being rebuilt")
                .with_code("health/ReplicaRebuilding");
        let down = Fault::new("health/Inaccessible/BackendDown", "BackendDown")
            .with_code("health/BackendDown")
            .critical(Millis(0));
        assert_eq!(
            faults::<Claim>(&claim(&json!({}), &status)),
            [degraded.warning(Millis(0)).lasting(minutes(3)), down.lasting(minutes(3))]
        );
    }
}

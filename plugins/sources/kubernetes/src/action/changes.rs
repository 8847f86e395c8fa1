//! Builds the plan and the request of each operation from the current object.

use kit::action::{
    Call, Plan,
    ownership::{CALL_LABEL, CLUSTER_LABEL},
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    api::{Api, Request, Verb},
    declared::{Action, Operation},
    reference::Reference,
    resize,
};
use crate::{
    Name, Object, clock,
    pods::Pod,
    workloads::{CustomWorkload, workload_of},
};

/// A plan, and the request that performs it.
pub(super) struct Change {
    pub(super) plan: Plan,
    pub(super) request: Request,
}

impl Change {
    fn new(operation: &str, reference: &Reference, request: Request) -> Self {
        let state = json!({"operation": operation, "name": reference.name, "uid": reference.uid});
        let summary = format!("{operation} {reference}");
        Self { plan: Plan { summary, state, ..Plan::default() }, request }
    }

    /// The UID is immutable, so a patch that contains it fails on any other object.
    fn patch(operation: &str, reference: &Reference, spec: &Value) -> Self {
        let body = json!({"metadata": {"uid": reference.uid}, "spec": spec});
        Self::new(operation, reference, Request::object(Verb::Patch, reference, "", body))
    }
}

impl Action {
    pub(super) async fn change(
        &self,
        api: &Api,
        reference: &Reference,
        call: &Call,
    ) -> Result<Change, String> {
        let current = api.get(reference);
        match self.operation {
            Operation::Create => Ok(create(reference, self.template.clone(), call)),
            Operation::Restart => restart(reference, &current.await?, call),
            Operation::Scale => self.scale.change(api, reference, &current.await?).await,
            Operation::Resize => resize::change(reference, current.await?, call),
            Operation::Cordon => current
                .await
                .map(|_| Change::patch("cordon", reference, &json!({"unschedulable": true}))),
            Operation::Evict => evict(reference, &current.await?, call),
            Operation::Delete => delete(reference, &current.await?, call),
        }
    }
}

/// Returns the reason why a new pod template would not replace all pods.
pub(super) fn rollout_blocker(workload: &Value) -> Option<&'static str> {
    let (spec, count) = (&workload["spec"], |value: &Value| value.as_u64().unwrap_or_default());
    let has_unready_pod = count(&workload["status"]["readyReplicas"]) < count(&spec["replicas"]);
    if spec["paused"] == true {
        Some("is paused; run `kubectl rollout resume` first")
    } else if spec["updateStrategy"]["type"] == "OnDelete" {
        Some("has the update strategy OnDelete; evict its pods instead")
    } else if count(&spec["updateStrategy"]["rollingUpdate"]["partition"]) > 0 {
        Some("has a `partition`, below which no pod would restart; evict its pods instead")
    } else if spec["podManagementPolicy"] == "OrderedReady" && has_unready_pod {
        Some("has the policy OrderedReady, so an unready pod blocks a restart; evict that pod")
    } else {
        None
    }
}

/// Changes the pod template, as `kubectl rollout restart` does.
fn restart(reference: &Reference, workload: &Value, call: &Call) -> Result<Change, String> {
    if let Some(reason) = rollout_blocker(workload) {
        return Err(format!("{reference} {reason}"));
    }
    let annotations =
        json!({"kubectl.kubernetes.io/restartedAt": clock::now(), CALL_LABEL: call.id});
    Ok(Change::patch(
        "restart",
        reference,
        &json!({"template": {"metadata": {"annotations": annotations}}}),
    ))
}

fn evict(reference: &Reference, pod: &Value, call: &Call) -> Result<Change, String> {
    let pod = Object::<Pod>::deserialize(pod)
        .map_err(|error| format!("cannot decode {reference}: {error}"))?;
    // A Node owns the mirror of a static pod, whose eviction stops nothing.
    let owner = pod.owner.as_ref().filter(|owner| &*owner.kind != "Node").ok_or_else(|| {
        format!("{reference} has no controller that would replace it, so it is not evicted")
    })?;
    let workload = workload_of(&pod).or_else(|| CustomWorkload::name_of(&pod));
    let workload = workload
        .unwrap_or_else(|| Name::from_reference(&owner.kind, pod.name.namespace(), &owner.name));
    let body = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": reference.name},
        "deleteOptions": {"preconditions": {"uid": reference.uid}},
    });
    let mut change = Change::new(
        "evict",
        reference,
        Request::object(Verb::Create, reference, "/eviction", body),
    );
    // The replacement has another name, so a cooldown per pod would never apply.
    let cluster = call.discovered_target()?.id.as_str().split(':').nth(1).unwrap_or_default();
    change.plan.cooldown_key = Some(workload.id(cluster).to_string());
    Ok(change)
}

fn create(reference: &Reference, mut manifest: Value, call: &Call) -> Change {
    manifest["metadata"]["name"] = json!(reference.name);
    for (key, value) in call.labels() {
        manifest["metadata"]["labels"][key] = json!(value);
    }
    Change::new(
        "create",
        reference,
        Request::collection(Verb::Create, &reference.resource, reference, manifest),
    )
}

fn delete(reference: &Reference, object: &Value, call: &Call) -> Result<Change, String> {
    call.check_created(
        &reference.to_string(),
        object["metadata"]["labels"][CLUSTER_LABEL].as_str(),
    )?;
    // By default, a Job's pods would be orphaned.
    let options =
        json!({"preconditions": {"uid": reference.uid}, "propagationPolicy": "Background"});
    Ok(Change::new("delete", reference, Request::object(Verb::Delete, reference, "", options)))
}

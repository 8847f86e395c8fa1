//! Sets the requests and limits in a workload's pod template to the recommended values.
//!
//! Invariant: a value that someone has changed since the recommendation is never overwritten.

use kit::action::{Call, Plan, Resize};
use serde_json::{Value, json};

use super::{
    api::{Request, Verb},
    changes::{Change, rollout_blocker},
    reference::Reference,
};
use crate::usage::quantity;

pub(super) fn change(
    reference: &Reference,
    mut workload: Value,
    call: &Call,
) -> Result<Change, String> {
    if let Some(reason) = rollout_blocker(&workload) {
        return Err(format!("{reference} {reason}"));
    }
    let mut previous = Vec::new();
    for change in &call.changes {
        let value = setting(&mut workload, change).ok_or_else(|| {
            format!("the pod template of {reference} has no container {}", change.container)
        })?;
        let current = amount(value, change);
        // Pods get a value that their template omits from its limit, or from a LimitRange.
        change.check_current(current.or(change.from))?;
        previous.push(current);
        *value = change.quantity(change.to).into();
    }
    // A merge patch replaces the whole list of containers, so a concurrent change must cause a conflict.
    let metadata =
        json!({"uid": reference.uid, "resourceVersion": workload["metadata"]["resourceVersion"]});
    let body = json!({"metadata": metadata, "spec": workload["spec"]});
    let plan = Plan {
        summary: format!("resize {reference}"),
        state: json!({"uid": reference.uid, "from": previous}),
        ..Plan::default()
    };
    Ok(Change { plan, request: Request::object(Verb::Patch, reference, "", body) })
}

pub(super) fn is_applied(mut workload: Value, call: &Call) -> bool {
    call.changes.iter().all(|change| {
        setting(&mut workload, change).and_then(|value| amount(value, change)) == Some(change.to)
    })
}

/// Kubernetes treats zero as unset.
fn amount(value: &Value, change: &Resize) -> Option<u64> {
    Some(change.amount(quantity(value.as_str()?)?)).filter(|amount| *amount > 0)
}

/// Returns the place of a setting in the pod template, and creates it if the container exists.
fn setting<'a>(workload: &'a mut Value, change: &Resize) -> Option<&'a mut Value> {
    let job = if workload["kind"] == "CronJob" { "/spec/jobTemplate" } else { "" };
    let pod = workload.pointer_mut(&format!("{job}/spec/template/spec"))?.as_object_mut()?;
    let lists =
        pod.iter_mut().filter(|(key, _)| ["containers", "initContainers"].contains(&key.as_str()));
    let mut containers = lists.filter_map(|(_, list)| list.as_array_mut()).flatten();
    let mut value = containers.find(|container| container["name"] == change.container)?;
    for key in ["resources"].into_iter().chain(change.field.split('.')) {
        value = value.as_object_mut()?.entry(key).or_insert_with(|| json!({}));
    }
    Some(value)
}

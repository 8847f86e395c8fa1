//! Sets the limits of a running container to the recommended values.

use hyper::Method;
use kit::action::{ActionError, Call, Resize};
use serde_json::json;

use super::client::Client;
use crate::wire::HostConfig;

fn current(change: &Resize, limits: &HostConfig) -> Option<u64> {
    let limit = if change.is_cpu() { limits.cpu_limit()? } else { limits.memory };
    (limit > 0.0).then(|| change.amount(limit))
}

/// Checks that the limits are still those for which the recommendation was made.
pub(super) fn check(call: &Call, limits: &HostConfig) -> Result<(), String> {
    call.changes.iter().try_for_each(|change| change.check_current(current(change, limits)))
}

pub(super) fn is_applied(call: &Call, limits: &HostConfig) -> bool {
    call.changes.iter().all(|change| current(change, limits) == Some(change.to))
}

pub(super) async fn apply(
    client: &Client,
    call: &Call,
    id: &str,
    limits: &HostConfig,
) -> Result<(), ActionError> {
    let mut body = json!({});
    for change in &call.changes {
        let to = change.to as f64;
        if !change.is_cpu() {
            body["Memory"] = json!(change.to);
            // This is the sum of memory and swap, or -1 for unlimited swap. The amount of swap stays the same.
            let total = if limits.memory_swap > 0.0 {
                limits.memory_swap - limits.memory + to
            } else {
                -1.0
            };
            body["MemorySwap"] = json!(total as i64);
        } else if limits.nano_cpus > 0.0 {
            body["NanoCpus"] = json!((to * 1e6) as i64);
        } else if let Some(cores) = limits.cpu_limit() {
            // The daemon rejects `NanoCpus` for a container that has a quota.
            body["CpuQuota"] = json!((limits.cpu_quota / cores * to / 1e3).round() as i64);
        }
    }
    client.send(Method::POST, &format!("/containers/{id}/update"), body.to_string()).await?;
    // The daemon discards a limit that the kernel does not support, and still reports a success.
    match client.container(id).await.map_err(ActionError::Unknown)? {
        Some(found) if is_applied(call, &found.host_config) => Ok(()),
        _ => Err(ActionError::Failed(
            "the daemon accepted the limits, but the container does not have them".to_owned(),
        )),
    }
}

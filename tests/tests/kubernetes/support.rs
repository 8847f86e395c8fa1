//! The shared control plane of these tests, and helpers that wait for its objects.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    control::skip,
    eventually,
    kubernetes::{ControlPlane, Part, objects::node},
};
use serde_json::Value;
use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard};

/// Wait timeout, with headroom for a busy machine.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// Exclusive access to the shared control plane. Each test must leave all components running.
pub(crate) type Plane = MappedMutexGuard<'static, ControlPlane>;

/// Locks and clears the control plane, starting it on first use. Returns `None` if it is not available.
pub(crate) async fn plane() -> Result<Option<Plane>> {
    static PLANE: Mutex<Option<ControlPlane>> = Mutex::const_new(None);
    let mut plane = PLANE.lock().await;
    if plane.is_none() {
        let programs = match ControlPlane::available().await {
            Ok(programs) => programs,
            Err(reason) => {
                skip("kubernetes", &reason.to_string());
                return Ok(None);
            }
        };
        *plane = Some(ControlPlane::start(programs, &Part::ALL).await?);
    }
    let Ok(plane) = MutexGuard::try_map(plane, Option::as_mut) else { return Ok(None) };
    clear(&plane)?;
    Ok(Some(plane))
}

/// Deletes the objects of earlier tests, which the next test's node would otherwise discover.
fn clear(plane: &ControlPlane) -> Result<()> {
    let at_once = ["--grace-period=0", "--force"];
    let all =
        ["deployments,statefulsets,jobs,pods,persistentvolumeclaims", "--all", "--all-namespaces"];
    plane.kubectl(&[&["delete"], &all[..], &at_once].concat())?;
    plane.kubectl(&["delete", "nodes", "--all"])?;
    Ok(())
}

/// Adds nodes, and waits until they are ready.
pub(crate) async fn add_nodes(plane: &ControlPlane, names: &[&str]) -> Result<()> {
    for name in names {
        plane.api().apply(&node(name)).await?;
    }
    for name in names {
        until(plane, &format!("/api/v1/nodes/{name}"), |node| is(node, "Ready", "True")).await?;
    }
    Ok(())
}

/// Returns true if an object's condition has this status.
pub(crate) fn is(object: &Value, name: &str, status: &str) -> bool {
    bellwether_tests::kubernetes::objects::condition(object, name)["status"] == status
}

/// Waits until an object satisfies the predicate.
pub(crate) async fn until(
    plane: &ControlPlane,
    path: &str,
    predicate: impl Fn(&Value) -> bool,
) -> Result<()> {
    eventually(path, WAIT_TIMEOUT, async || {
        let object = plane.api().get(path).await?;
        ensure!(predicate(&object), "{}", object["status"]);
        Ok::<_, anyhow::Error>(())
    })
    .await
}

//! The requests of an action to a daemon.
//!
//! Invariant: a request is sent once, on its own connection.

use std::{path::Path, time::Duration};

use http_body_util::{BodyExt, Limited};
use hyper::{Method, StatusCode};
use kit::action::{ActionError, MAX_OUTPUT_BYTES, lifecycle::Operation};
use model::Labels;
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::Value;

use crate::{
    api::{ApiError, Daemon, MAX_ITEM_BYTES},
    orchestrator::Orchestrator,
    wire::{HostConfig, State, nullable},
};

/// The timeout of a read. Only the action's `timeout` limits a change.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
const DEFAULT_STOP_SECONDS: i64 = 10;

/// The fields of `/containers/ID/json` that actions use.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Details {
    pub(super) state: State,
    pub(super) restart_count: u64,
    pub(super) host_config: HostConfig,
    config: Config,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Config {
    #[serde(deserialize_with = "nullable")]
    labels: Labels,
    stop_timeout: Option<i64>,
}

impl Details {
    /// Returns the seconds between the stop signal and SIGKILL. A negative setting means no limit.
    pub(super) fn stop_timeout(&self) -> u64 {
        self.config.stop_timeout.unwrap_or(DEFAULT_STOP_SECONDS).try_into().unwrap_or(u64::MAX)
    }

    /// An orchestrator replaces a container that exits, and would no longer manage one that is started again.
    pub(super) fn check_orchestrator(&self, operation: Operation) -> Result<(), String> {
        match (operation, Orchestrator::of(&self.config.labels)) {
            (Operation::Start | Operation::Restart, Some(Orchestrator { name, restart, .. })) => {
                Err(format!("is managed by {name}; use {restart} instead"))
            }
            (Operation::Resize, Some(Orchestrator { name, .. })) => {
                Err(format!("is managed by {name}; change its limits there"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn label(&self, key: &str) -> Option<&str> {
        self.config.labels.get(key).map(AsRef::as_ref)
    }
}

/// A client of the action's own socket.
pub(super) struct Client(Daemon);

impl Client {
    pub(super) async fn connect(socket: &Path) -> Result<Self, String> {
        let daemon = Daemon::connect(socket.to_owned(), READ_TIMEOUT).await;
        daemon.map(Self).map_err(|error| format!("cannot connect to {}: {error}", socket.display()))
    }

    pub(super) async fn container(&self, id: &str) -> Result<Option<Details>, String> {
        self.read(&format!("/containers/{id}/json")).await
    }

    pub(super) async fn has_image(&self, name: &str) -> Result<bool, String> {
        Ok(self.read::<IgnoredAny>(&format!("/images/{name}/json")).await?.is_some())
    }

    async fn read<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, String> {
        match self.0.json(path, MAX_ITEM_BYTES).await {
            Err(ApiError::NotFound) => Ok(None),
            read => read.map(Some).map_err(|error| format!("GET {path} failed: {error}")),
        }
    }

    /// Sends a request that changes a container.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: String,
    ) -> Result<(), ActionError> {
        let request = format!("{method} {path}");
        let unsent = |error| ActionError::Failed(format!("cannot send {request}: {error}"));
        let lost = |error| ActionError::Unknown(format!("no response to {request}: {error}"));
        let stream = self.0.dial().await.map_err(unsent)?;
        let mut exchange = self.0.exchange(stream, method, path, body).await.map_err(lost)?;
        let status = exchange.response.status();
        // 304 means that the container is already started or stopped.
        if status.is_success() || status == StatusCode::NOT_MODIFIED {
            return Ok(());
        }
        let body =
            Limited::new(exchange.response.body_mut(), MAX_OUTPUT_BYTES).collect().await.ok();
        let body = body.and_then(|body| serde_json::from_slice::<Value>(&body.to_bytes()).ok());
        let message = body.as_ref().and_then(|body| body["message"].as_str());
        let text = format!("{request} returned {status}: {}", message.unwrap_or("no message"));
        Err(match status.as_u16() {
            403 => ActionError::Failed(format!(
                "permission denied: {text}; allow it in the socket's proxy or authorization plugin"
            )),
            // A proxy has lost the daemon's response.
            502 | 504 => ActionError::Unknown(text),
            _ => ActionError::Failed(text),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn an_orchestrators_container_can_be_stopped_but_not_started() {
        for (label, value, is_managed) in [
            ("com.docker.swarm.task.id", "x", true),
            ("io.kubernetes.pod.uid", "x", true),
            ("com.hashicorp.nomad.alloc_id", "x", true),
            ("com.amazonaws.ecs.task-arn", "x", true),
            ("PODMAN_SYSTEMD_UNIT", "cart.service", true),
            ("PODMAN_SYSTEMD_UNIT", "podman-compose@shop.service", false),
            ("com.docker.compose.project", "shop", false),
        ] {
            let found: Details = from_value(json!({"Config": {"Labels": {label: value}}})).unwrap();
            let rejected = [Operation::Start, Operation::Restart, Operation::Stop]
                .map(|operation| found.check_orchestrator(operation).is_err());
            assert_eq!(rejected, [is_managed, is_managed, false], "{label}={value}");
        }
    }
}

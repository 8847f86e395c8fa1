//! The `docker` action: starts, stops, restarts, resizes, creates and deletes containers.
//!
//! Invariant: an existing container is addressed by the full id that its source saw, never by its name.

mod client;
mod declared;
mod resize;
pub(crate) mod sources;

use std::time::Duration;

use futures_util::future::BoxFuture;
use hyper::Method;
use kit::action::{
    ActionError, ActionKind, Call, Executor, Plan,
    lifecycle::Operation,
    ownership::{CALL_LABEL, CLUSTER_LABEL},
};
use serde_json::json;

use self::{
    client::{Client, Details},
    declared::Action,
};
use crate::wire::Status;

/// The `docker` action kind.
pub const ACTION: ActionKind = ActionKind::of::<Action>();

impl Executor for Action {
    fn prepare<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, Result<Plan, String>> {
        Box::pin(async move {
            // The node cannot validate this for an entry in an agent's file.
            if (self.operation == Operation::Resize) == call.changes.is_empty() {
                return Err(
                    "`operation: resize` and the action's `recommendation` require each other"
                        .to_owned(),
                );
            }
            match self.operation {
                Operation::Create => self.plan_creation(call).await,
                _ => self.plan_change(call).await,
            }
        })
    }

    fn execute<'a>(
        &'a self,
        call: &'a Call,
        plan: &'a Plan,
    ) -> BoxFuture<'a, Result<String, ActionError>> {
        Box::pin(async move {
            let client = Client::connect(&self.socket).await.map_err(ActionError::Failed)?;
            match self.operation {
                Operation::Create => self.create(&client, call, container(plan)).await?,
                _ => self.change(&client, call, plan).await?,
            }
            Ok(format!("the daemon completed the request to {}", plan.summary))
        })
    }

    fn inspect<'a>(&'a self, call: &'a Call, plan: &'a Plan) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let client = Client::connect(&self.socket).await.ok()?;
            let mut seconds = 0;
            loop {
                let Some(found) = client.container(container(plan)).await.ok()? else {
                    return (self.operation == Operation::Delete)
                        .then(|| "the container is gone".to_owned());
                };
                let evidence = self.evidence(call, plan, &found);
                // The daemon may still be waiting for the container to exit.
                if evidence.is_some() || !self.is_stopping() || seconds > found.stop_timeout() {
                    return evidence;
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
                seconds += 1;
            }
        })
    }
}

/// Returns the id of the planned container, or the name of a new one.
fn container(plan: &Plan) -> &str {
    plan.state["container"].as_str().unwrap_or_default()
}

impl Action {
    fn is_stopping(&self) -> bool {
        matches!(self.operation, Operation::Stop | Operation::Restart)
    }

    async fn plan_change(&self, call: &Call) -> Result<Plan, String> {
        let target = call.discovered_target()?;
        let id = sources::container_id(target)?;
        let found = self.get(&Client::connect(&self.socket).await?, call, &id).await?;
        Ok(Plan {
            summary: format!("{} container {} ({id:.12})", self.operation.name(), target.name),
            state: json!({"container": id, "started_at": found.state.started_at}),
            ..Plan::default()
        })
    }

    async fn plan_creation(&self, call: &Call) -> Result<Plan, String> {
        let image = self.template["Image"].as_str().unwrap_or_default();
        if !Client::connect(&self.socket).await?.has_image(image).await? {
            return Err(format!("the daemon does not have the image {image}; pull it first"));
        }
        let prefix = call.action.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        let name = call.object_name(&format!("{prefix}-"));
        Ok(Plan {
            summary: format!("create container {name} from {image}"),
            state: json!({"container": name}),
            ..Plan::default()
        })
    }

    /// Reads a container, and checks that the operation may change it.
    async fn get(&self, client: &Client, call: &Call, id: &str) -> Result<Details, String> {
        let target = call.discovered_target()?;
        let name = format!("container {} ({id:.12})", target.name);
        // A deployment may rename the old container instead of removing it.
        if sources::container_id(target)? != id {
            return Err(format!("{name} was replaced; request a new run"));
        }
        let found = client.container(id).await?.ok_or_else(|| {
            format!(
                "{name} is gone or was replaced, or {} is not the source's daemon",
                self.socket.display()
            )
        })?;
        if self.operation == Operation::Delete {
            call.check_created(&name, found.label(CLUSTER_LABEL))?;
        }
        found.check_orchestrator(self.operation).map_err(|reason| format!("{name} {reason}"))?;
        resize::check(call, &found.host_config)?;
        // In Docker 20.10 and Podman 4.3, a restart races with the removal that follows the exit.
        if self.is_stopping() && found.host_config.auto_remove {
            return Err(format!(
                "{name} runs with --rm, so a {} can delete it; run it without --rm",
                self.operation.name()
            ));
        }
        Ok(found)
    }

    async fn change(&self, client: &Client, call: &Call, plan: &Plan) -> Result<(), ActionError> {
        let id = container(plan);
        let found = self.get(client, call, id).await.map_err(ActionError::Failed)?;
        // Someone may have restarted it while the run awaited its approval.
        if self.operation == Operation::Restart
            && found.state.status == Status::Running
            && let Some(started) = self.evidence(call, plan, &found)
        {
            return Err(ActionError::Failed(format!(
                "{started}, after the plan; request a new run"
            )));
        }
        let (method, path) = match self.operation {
            Operation::Resize => return resize::apply(client, call, id, &found.host_config).await,
            Operation::Delete => (Method::DELETE, format!("/containers/{id}?force=true")),
            operation => (Method::POST, format!("/containers/{id}/{}", operation.name())),
        };
        client.send(method, &path, String::new()).await
    }

    async fn create(&self, client: &Client, call: &Call, name: &str) -> Result<(), ActionError> {
        let mut body = self.template.clone();
        for (key, value) in call.labels() {
            body["Labels"][key] = json!(value);
        }
        client
            .send(Method::POST, &format!("/containers/create?name={name}"), body.to_string())
            .await?;
        match client.send(Method::POST, &format!("/containers/{name}/start"), String::new()).await {
            Err(ActionError::Failed(reason)) => Err(ActionError::Failed(format!(
                "container {name} was created, but did not start: {reason}"
            ))),
            started => started,
        }
    }

    fn evidence(&self, call: &Call, plan: &Plan, found: &Details) -> Option<String> {
        let started_at = found.state.started_at.filter(|at| json!(at) != plan.state["started_at"]);
        let started =
            started_at.map(|at| format!("the container was started at {}", at.readable()));
        match self.operation {
            // A start through the API resets the count, whereas a restart policy increases it.
            Operation::Start | Operation::Restart => started.filter(|_| found.restart_count == 0),
            Operation::Create => started.filter(|_| found.label(CALL_LABEL) == Some(&call.id)),
            Operation::Stop => (found.state.status == Status::Exited)
                .then(|| "the container has exited".to_owned()),
            Operation::Resize => resize::is_applied(call, &found.host_config)
                .then(|| "the container has the planned limits".to_owned()),
            Operation::Delete => None,
        }
    }
}

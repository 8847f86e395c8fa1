//! The `kubernetes` action: restarts, scales, resizes, cordons, evicts, creates and deletes objects.
//!
//! Invariant: a request that changes an existing object contains the discovered UID, so the API server rejects it for
//! a replacement and in any other cluster.

mod api;
mod changes;
mod declared;
mod reference;
mod resize;
mod scale;

use std::time::Duration;

use futures_util::future::BoxFuture;
use hyper::StatusCode;
use kit::action::{ActionError, ActionKind, Call, Executor, Plan, ownership::CALL_LABEL};
use model::Backoff;

use self::{
    api::Api,
    changes::Change,
    declared::{Action, Operation},
    reference::Reference,
};
use crate::access::Access;

/// The `kubernetes` action kind.
pub const ACTION: ActionKind = ActionKind::of::<Action>();

/// A request that ends in 409 Conflict has changed nothing, so it is planned and sent again.
///
/// A controller updates a workload's status several times after each change, and each update is a conflict. The delays
/// outlast such a burst: seven attempts take 3 s of an action's default timeout of 30 s.
const CONFLICT_BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));

impl Executor for Action {
    fn prepare<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, Result<Plan, String>> {
        Box::pin(async move { self.submit(call, None).await.map_err(|error| error.to_string()) })
    }

    fn execute<'a>(
        &'a self,
        call: &'a Call,
        plan: &'a Plan,
    ) -> BoxFuture<'a, Result<String, ActionError>> {
        Box::pin(async move {
            self.submit(call, Some(plan)).await?;
            Ok(format!("the API server accepted the request to {}", plan.summary))
        })
    }

    fn inspect<'a>(&'a self, call: &'a Call, plan: &'a Plan) -> BoxFuture<'a, Option<String>> {
        Box::pin(self.evidence(call, plan))
    }

    fn is_remote(&self) -> bool {
        true
    }
}

impl Action {
    async fn connect(&self, call: &Call) -> Result<(Api, Reference), String> {
        let reference = match self.operation {
            Operation::Create => Reference::of_template(&self.template, call)?,
            operation => Reference::of_target(call.discovered_target()?, operation)?,
        };
        let (path, context) = (Some(self.kubeconfig_file.clone()), self.context.clone());
        Ok((Api::new(Access::File { path, context }).await?, reference))
    }

    /// Plans the change from the current object, and sends it. Without a stored plan, this is a server-side dry run.
    async fn submit(&self, call: &Call, stored: Option<&Plan>) -> Result<Plan, ActionError> {
        let (api, reference) = self.connect(call).await.map_err(ActionError::Failed)?;
        let mut backoff = CONFLICT_BACKOFF;
        loop {
            let Change { plan, request } =
                self.change(&api, &reference, call).await.map_err(ActionError::Failed)?;
            if let Some(stored) = stored.filter(|stored| stored.state != plan.state) {
                return Err(ActionError::Failed(format!(
                    "{reference} has changed since the plan to {}; request a new run",
                    stored.summary
                )));
            }
            let request = if stored.is_some() { request } else { request.dry_run() };
            let (status, body) = api.send(&request).await?;
            if status.is_success() {
                return Ok(plan);
            }
            if status != StatusCode::CONFLICT || backoff.is_at_max() {
                return Err(request.error(status, &body));
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }

    async fn evidence(&self, call: &Call, plan: &Plan) -> Option<String> {
        let (api, reference) = self.connect(call).await.ok()?;
        let object = api.find(&reference).await.ok()?.unwrap_or_default();
        let (metadata, spec) = (&object["metadata"], &object["spec"]);
        let is_same = metadata["uid"] == reference.uid;
        let (is_done, evidence) = match self.operation {
            Operation::Create => {
                (metadata["labels"][CALL_LABEL] == call.id, "has this run's label")
            }
            Operation::Restart => (
                spec["template"]["metadata"]["annotations"][CALL_LABEL] == call.id,
                "has this run's annotation",
            ),
            Operation::Scale => {
                (is_same && spec["replicas"] == plan.state["to"], "has the planned replicas")
            }
            Operation::Resize => {
                (is_same && resize::is_applied(object.clone(), call), "has the planned values")
            }
            Operation::Cordon => (is_same && spec["unschedulable"] == true, "is cordoned"),
            Operation::Evict | Operation::Delete => {
                (!is_same || metadata["deletionTimestamp"].is_string(), "is gone or terminating")
            }
        };
        is_done.then(|| format!("{reference} {evidence}"))
    }
}

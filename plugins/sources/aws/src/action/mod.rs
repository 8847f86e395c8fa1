//! The `ec2` action: starts, stops, reboots, launches and terminates instances.
//!
//! Invariant: an instance is addressed by its discovered account and id, never by its name.

mod client;
mod declared;
mod template;

use aws_sdk_ec2::types::Instance;
use futures_util::future::BoxFuture;
use kit::action::{
    ActionError, ActionKind, Call, Executor, Plan,
    lifecycle::Operation,
    ownership::{CALL_LABEL, CLUSTER_LABEL},
};
use serde_json::json;

use self::{client::Ec2, declared::Action};
use crate::instances::phase;

/// The `ec2` action kind.
pub const ACTION: ActionKind = ActionKind::of::<Action>();

impl Executor for Action {
    fn prepare<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, Result<Plan, String>> {
        Box::pin(async move {
            let (ec2, plan) = self.plan(call).await?;
            self.send(&ec2, call, &plan, true).await.map_err(|error| error.to_string())?;
            Ok(plan)
        })
    }

    fn execute<'a>(
        &'a self,
        call: &'a Call,
        plan: &'a Plan,
    ) -> BoxFuture<'a, Result<String, ActionError>> {
        Box::pin(async move {
            // The instance's state and tags may have changed since the plan.
            let (ec2, _) = self.plan(call).await.map_err(ActionError::Failed)?;
            let id = self.send(&ec2, call, plan, false).await?;
            Ok(format!("EC2 accepted the request to {} instance {id}", self.operation.name()))
        })
    }

    fn inspect<'a>(&'a self, call: &'a Call, plan: &'a Plan) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let ec2 = Ec2::connect(self).await.ok()?;
            let found = match self.operation {
                Operation::Create => ec2.find(&format!("tag:{CALL_LABEL}"), &call.id).await,
                _ => ec2.find("instance-id", plan.state["instance"].as_str()?).await,
            };
            self.evidence(&found.ok()??.0)
        })
    }

    fn is_remote(&self) -> bool {
        true
    }
}

impl Action {
    async fn plan(&self, call: &Call) -> Result<(Ec2, Plan), String> {
        let region = &self.region;
        if self.operation == Operation::Create {
            let summary = format!("create an instance ({}) in {region}", self.template.summary());
            return Ok((Ec2::connect(self).await?, Plan { summary, ..Plan::default() }));
        }
        let target = call.discovered_target()?;
        let (account, id) = match target.id.as_str().split(':').collect::<Vec<_>>()[..] {
            ["instance", account, id] if id.starts_with("i-") => (account, id),
            _ => {
                return Err(format!(
                    "{} is not an EC2 instance; narrow the action's selector",
                    target.id
                ));
            }
        };
        let ec2 = Ec2::connect(self).await?;
        let found = ec2.find("instance-id", id).await?.filter(|(_, owner)| owner == account);
        let (instance, _) = found.ok_or_else(|| {
            format!("instance {id} is gone, or is not in {region} and the account of the action's credentials")
        })?;
        self.check(call, &format!("instance {id}"), &instance)?;
        let summary = format!(
            "{} instance {id} ({}) in {account}/{region}",
            self.operation.name(),
            target.name
        );
        Ok((ec2, Plan { summary, state: json!({"instance": id}), ..Plan::default() }))
    }

    fn check(&self, call: &Call, name: &str, instance: &Instance) -> Result<(), String> {
        let tag = |key| instance.tags().iter().find(|tag| tag.key() == Some(key))?.value();
        match (self.operation, phase(instance)) {
            (_, "shutting-down" | "terminated") => {
                Err(format!("{name} is gone: it was terminated"))
            }
            (Operation::Restart, state) if state != "running" => {
                Err(format!("{name} is {state}, so it cannot reboot; use `operation: start`"))
            }
            (Operation::Stop, _) => tag("aws:autoscaling:groupName").map_or(Ok(()), |group| {
                Err(format!(
                    "the Auto Scaling group {group} would terminate {name} once it is stopped; \
                     scale the group, or detach the instance"
                ))
            }),
            (Operation::Delete, _) => call.check_created(name, tag(CLUSTER_LABEL)),
            _ => Ok(()),
        }
    }

    /// Sends the request, and returns the id of the instance.
    async fn send(
        &self,
        ec2: &Ec2,
        call: &Call,
        plan: &Plan,
        dry_run: bool,
    ) -> Result<String, ActionError> {
        let id = plan.state["instance"].as_str().unwrap_or_default();
        // The SDK's request builders have no common trait.
        macro_rules! change {
            ($name:literal, $builder:ident) => {{
                let request = ec2.client.$builder().instance_ids(id).dry_run(dry_run);
                ec2.send($name, Box::pin(request.send())).await.map(|_| id.to_owned())
            }};
        }
        match self.operation {
            Operation::Start => change!("StartInstances", start_instances),
            Operation::Stop => change!("StopInstances", stop_instances),
            Operation::Restart => change!("RebootInstances", reboot_instances),
            Operation::Delete => change!("TerminateInstances", terminate_instances),
            Operation::Resize => unreachable!("`Operation::KEY` does not accept it"),
            Operation::Create => {
                let token = (!dry_run).then(|| call.id.clone());
                let request = self.template.request(&ec2.client, call).set_client_token(token);
                let output =
                    ec2.send("RunInstances", Box::pin(request.dry_run(dry_run).send())).await?;
                Ok(output
                    .and_then(|output| output.instances?.pop()?.instance_id)
                    .unwrap_or_default())
            }
        }
    }

    /// A reboot leaves no trace in an instance's description.
    fn evidence(&self, instance: &Instance) -> Option<String> {
        let (id, state) = (instance.instance_id()?, phase(instance));
        match (self.operation, state) {
            (Operation::Create, _) => {
                Some(format!("instance {id} has this run's tag, and is {state}"))
            }
            (Operation::Start, "pending" | "running")
            | (Operation::Stop, "stopping" | "stopped")
            | (Operation::Delete, "shutting-down" | "terminated") => {
                Some(format!("instance {id} is {state}"))
            }
            _ => None,
        }
    }
}

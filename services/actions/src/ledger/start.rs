//! The life of a run before its call: its plan, its cancellation, and its turn.

use alerts::{Now, Obstacle};
use kit::action::{ActionError, StepOutput};
use model::{HealthStatus, Millis, legacy_text::plans};

use super::{Inputs, Ledger, guards::check_fresh, triggers::is_triggered};
use crate::{Cause, Mode, Run, State};

/// Time beyond the timeout for a former leader to report the result of its call.
const HANDOVER: Millis = Millis::from_secs(5);

impl Ledger {
    /// Records the result of preparing a run.
    pub(crate) fn prepared(
        &mut self,
        id: u64,
        result: Result<StepOutput, ActionError>,
        inputs: &Inputs<'_>,
    ) {
        let run = self.runs.get(&id).filter(|run| run.state == State::Preparing);
        let Some(action) = run.and_then(|run| inputs.action(&run.call.action)) else { return };
        let changes = self.runs[&id].call.summary_of_changes();
        match result {
            Ok(StepOutput::Plan(plan)) if !plans::includes_changes(&plan.summary, &changes) => {
                let detail =
                    "nothing was changed: the plan omits the recommended values; upgrade the agent";
                return self.finish(id, State::Failed, detail, inputs);
            }
            Ok(StepOutput::Plan(plan)) => self.edit(id).plan = Some(plan),
            Ok(StepOutput::Text(error))
            | Err(
                ActionError::Failed(error)
                | ActionError::Unknown(error)
                | ActionError::NotSent(error),
            ) => {
                return self.finish(
                    id,
                    State::Failed,
                    &format!("nothing was changed: {error}"),
                    inputs,
                );
            }
        }
        let run = &self.runs[&id];
        if let Err(reason) = self.usage(action, run, inputs).check_cooldown(run) {
            return self.defer(id, State::Rejected, reason.into(), inputs);
        }
        let run = self.edit(id);
        let state = match action.mode {
            Mode::Auto if !run.is_dry_run => State::Queued,
            Mode::Approve if !run.is_dry_run => State::AwaitingApproval,
            _ => State::DryRun,
        };
        // Automatic dry runs count towards the limits, to show what `auto` would do.
        run.started = (state == State::DryRun && run.cause != Cause::Manual).then_some(inputs.now);
        run.transition(state, &run.summary(), None, inputs.now);
    }

    /// Ends the pending runs whose calls must no longer be made.
    pub(super) fn cancel_obsolete(&mut self, inputs: &Inputs<'_>) {
        let now = inputs.now;
        for id in self.ids(|run| run.state.is_pending()) {
            let run = &self.runs[&id];
            if run.cluster_incarnation != inputs.cluster.incarnation {
                let reason =
                    "the cluster was restored, and the call may have been made after the backup";
                self.finish(id, State::Unknown, reason, inputs);
            } else if has_expired(run, now) {
                let step =
                    if run.state == State::AwaitingApproval { "approved" } else { "started" };
                let reason = format!("it was not {step} within `approval_timeout`");
                self.edit(id).transition(State::Expired, &reason, None, now);
            } else if let Err(reason) = self.check_still_valid(run, inputs) {
                self.defer(id, State::Cancelled, reason, inputs);
            }
        }
    }

    fn check_still_valid(&self, run: &Run, inputs: &Inputs<'_>) -> Result<(), Obstacle> {
        let action = inputs.action(&run.call.action).filter(|action| action.digest == run.digest);
        let action = action.ok_or("the action was changed or removed")?;
        match inputs.target_of(run).map(|target| target.incarnation) {
            current if current == run.target_incarnation => {}
            Some(_) => return Err("the target was replaced".into()),
            None => return Err("the target is gone".into()),
        }
        self.check_guards(action, run, inputs)?;
        let is_firing =
            inputs.alert_of(run).is_some_and(|alert| is_triggered(action, alert, inputs));
        if matches!(run.cause, Cause::Alert(_)) && !is_firing {
            return Err("the alert has resolved or improved".into());
        }
        Ok(())
    }

    /// Records the intent of each queued run whose turn it is.
    pub(super) fn start_queued(&mut self, inputs: &Inputs<'_>) -> Vec<Run> {
        let mut busy = self.ids(|run| matches!(run.state, State::Running | State::Verifying));
        let mut started = Vec::new();
        for id in self.ids(|run| run.state == State::Queued) {
            let run = &self.runs[&id];
            let Some(action) = inputs.action(&run.call.action) else { continue };
            if let Err(reason) = check_fresh(run, inputs) {
                let detail = format!("waiting, because {reason}");
                if run.detail != detail {
                    self.edit(id).detail = detail;
                }
                continue;
            }
            let current = inputs.target_of(run);
            let is_healthy =
                current.as_ref().is_some_and(|target| target.status == HealthStatus::Healthy);
            if busy.iter().any(|other| waits_for(run, is_healthy, &self.runs[other])) {
                continue;
            }
            let run = self.edit(id);
            // Scripts and webhooks decide by these, and an approval can take hours.
            if let Some((sent, current)) = run.call.target.as_mut().zip(current) {
                sent.status = current.target.status;
                sent.reason = current.target.reason;
            }
            (run.started, run.saw_unhealthy) = (Some(inputs.now), !is_healthy);
            run.deadline = inputs.now.after(action.timeout).after(HANDOVER);
            run.transition(State::Running, &run.summary(), None, inputs.now);
            started.push(run.clone());
            busy.push(id);
        }
        started
    }
}

/// The run of an alert that needs no approval stays valid while the alert fires.
fn has_expired(run: &Run, now: Now) -> bool {
    let can_expire = !matches!(run.cause, Cause::Alert(_)) || run.involves_approver();
    // The cluster's own clock may stand still while all nodes are down.
    can_expire && (now.time >= run.deadline.time || now.wall >= run.deadline.wall)
}

/// An action makes one call at a time, and a target gets one. A healthy target also waits until the previous one has
/// recovered, as in a rolling restart.
fn waits_for(run: &Run, is_healthy: bool, other: &Run) -> bool {
    let is_same_action = run.call.action == other.call.action;
    let is_same_target = run.resource().is_some() && run.resource() == other.resource();
    match other.state {
        State::Running => is_same_action || is_same_target,
        _ => is_same_action && is_healthy,
    }
}

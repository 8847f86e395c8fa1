//! The JSON of actions and their runs.

use actions::{Action, Cause, Run, Stop};
use api_types::actions::{ActionRunListView, ActionRunView, ActionStopView, ActionView};

use super::redact::redact_run;
use crate::state::ApiState;

pub(super) fn action_stop_view(api: &ApiState, stop: Stop) -> ActionStopView {
    // The reason for a stop may be an incident of any team.
    let comment = if api.caller().scope().is_all() { stop.author.comment } else { String::new() };
    ActionStopView { by: stop.author.name, at: stop.at, comment }
}

pub(super) fn action_view(action: &Action, targets: usize) -> ActionView {
    ActionView {
        name: action.name.clone(),
        description: action.description.clone(),
        kind: action.kind().to_owned(),
        mode: action.mode.as_str().to_owned(),
        trigger: action.trigger.to_string(),
        needs_target: action.needs_target(),
        applies_recommendation: action.applies_recommendation(),
        targets,
        cooldown: action.cooldown.to_string(),
        max_per_hour: action.max_per_hour,
    }
}

pub(super) fn action_run_list_view<I: IntoIterator<Item = Run>>(
    api: &ApiState,
    runs: I,
) -> ActionRunListView {
    ActionRunListView { items: runs.into_iter().map(|run| action_run_view(api, run)).collect() }
}

pub(super) fn action_run_view(api: &ApiState, mut run: Run) -> ActionRunView {
    use actions::State::{AwaitingApproval, DryRun};
    redact_run(api, &mut run);
    let trigger = match run.cause {
        Cause::Manual => "manual",
        Cause::Alert(_) => "alert",
        Cause::Schedule => "schedule",
    };
    ActionRunView {
        id: run.call.run,
        resource: run.resource().map(ToString::to_string),
        action: run.call.action,
        state: run.state.as_str().to_owned(),
        finished: run.state.is_finished(),
        trigger: trigger.to_owned(),
        requested_by: run.call.requested_by,
        requested_at: run.requested.wall,
        comment: run.comment,
        plan: run.plan.map(|plan| plan.summary),
        approved_by: run.approved_by,
        expires_at: (run.state == AwaitingApproval).then_some(run.deadline.wall),
        started_at: run.started.filter(|_| run.state != DryRun).map(|started| started.wall),
        finished_at: run.state.is_finished().then_some(run.changed.wall),
        detail: run.detail,
        output: run.output,
        incident: run.incident,
    }
}

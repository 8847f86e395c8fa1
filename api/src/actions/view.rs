//! The JSON of actions and their runs.

use actions::{Action, Cause, Run, Stop};
use api_types::actions::{ActionRunListView, ActionRunView, ActionStopView, ActionView};

pub(super) fn action_stop_view(stop: Stop) -> ActionStopView {
    ActionStopView { by: stop.author.name, at: stop.at, comment: stop.author.comment }
}

pub(super) fn action_view(action: &Action, targets: usize) -> ActionView {
    ActionView {
        name: action.name.clone(),
        description: action.description.clone(),
        kind: action.kind().to_owned(),
        mode: action.mode.as_str().to_owned(),
        trigger: action.trigger.to_string(),
        needs_target: action.needs_target(),
        targets,
        cooldown: action.cooldown.to_string(),
        max_per_hour: action.max_per_hour,
    }
}

pub(super) fn action_run_list_view<I: IntoIterator<Item = Run>>(runs: I) -> ActionRunListView {
    ActionRunListView { items: runs.into_iter().map(action_run_view).collect() }
}

pub(super) fn action_run_view(run: Run) -> ActionRunView {
    use actions::State::{AwaitingApproval, DryRun};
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

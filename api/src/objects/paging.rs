//! Warns if a saved receiver, schedule or team does not page whom its author may expect.

use std::collections::BTreeSet;

use alerts::DispatchConfig;
use configuration::kind::{self, Kind};
use model::WallTime;
use series::Scope;

use crate::{alerting::pager, error::ApiError, state::ApiState};

/// Returns the warnings about an object that was just saved. Most kinds have none.
pub(crate) async fn paging_warnings(
    api: &ApiState,
    kind: &'static Kind,
    name: &str,
) -> Result<Vec<String>, ApiError> {
    if kind != kind::SCHEDULES && kind != kind::TEAMS && kind != kind::RECEIVERS {
        return Ok(Vec::new());
    }
    let settings = pager(api)?.latest_settings().await?;
    let now = api.shards().now();
    let mut twice = settings.dispatch.notified_twice();
    twice.retain(|(team, target)| name == if kind == kind::TEAMS { *team } else { *target });
    let twice = twice.into_iter().map(|(team, target)| {
        format!(
            "{target} is notified twice of one alert, by a step of the team {team} and by a route or its own `matchers`; remove one of them"
        )
    });
    if kind == kind::RECEIVERS {
        return Ok(twice.collect());
    }
    let reader = api.caller().scope().team();
    if kind == kind::SCHEDULES {
        pager(api)?.wait_for_schedule_history(name).await;
        let own = of_schedule(&settings.dispatch, name, &reader, now);
        return Ok(own.into_iter().chain(twice).collect());
    }
    let teams = api.shards().teams();
    let Some(team) = teams.named(name) else { return Ok(Vec::new()) };
    let scope = Scope::new(&team.scope);
    let found = settings.dispatch.team_on_call((name, &scope), &reader, now);
    let steps = found.steps.into_iter().chain(found.warning_steps.unwrap_or_default());
    let problems: BTreeSet<String> = steps.filter_map(|step| step.now.err()).collect();
    Ok(problems.into_iter().chain(twice).collect())
}

fn of_schedule(
    dispatch: &DispatchConfig,
    name: &str,
    reader: &Scope,
    now: WallTime,
) -> Vec<String> {
    let Some(schedule) = dispatch.escalation.schedules.get(name) else { return Vec::new() };
    let members: BTreeSet<&str> =
        schedule.rotation().iter().map(|member| schedule.receiver_of(member)).collect();
    let mut all: Vec<String> =
        members.into_iter().filter_map(|member| dispatch.reach(member, reader).err()).collect();
    if let Some(from) = schedule.pending_edit(now) {
        all.push(format!(
            "the new rotation starts with the next shift, on {}; to start it now, set `edits_apply: now`",
            schedule.local(from)
        ));
    }
    all
}

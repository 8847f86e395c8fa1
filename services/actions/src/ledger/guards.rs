//! Conditions under which no call is made. They are checked when a run is requested, and until its call begins.

use alerts::Obstacle;
use model::{HealthStatus, Millis, WallTime, cron::Calendar};

use super::{Inputs, Ledger, Monitored, Share};
use crate::{Action, Cause, Run};

/// Fewer failing resources are never a mass failure, so that an action with one or two targets can run.
const MIN_MASS_FAILURE: usize = 5;

impl Ledger {
    /// A person may act on a resource in any health, so most guards apply only to alerts and schedules.
    pub(super) fn check_guards(
        &self,
        action: &Action,
        run: &Run,
        inputs: &Inputs<'_>,
    ) -> Result<(), Obstacle> {
        if let Some(stop) = &self.head.stop {
            return Err(format!(
                "{} has stopped all actions; see `bellwether action resume`",
                stop.author.name
            )
            .into());
        }
        let target = inputs.target_of(run);
        match &target {
            None if action.needs_target() => return Err("there is no target".into()),
            Some(target) if !action.selects(&target.spec) => {
                return Err(format!("the action does not select {}", target.spec.id).into());
            }
            _ => {}
        }
        if let Some(bounds) = action.bounds.as_ref().filter(|_| run.call.changes.is_empty()) {
            bounds.changes(run.resource(), inputs.recommendations, inputs.now.wall)?;
        }
        match &target {
            _ if run.cause == Cause::Manual => return Ok(()),
            Some(target) if action.is_forgeable_through(&target.spec) => {
                return Err(
                    "syslog can be forged; list the target in the action's `resources`".into()
                );
            }
            Some(target) => check_health(target)?,
            None => {}
        }
        if let Some(during) =
            action.during.as_ref().filter(|during| !includes(during, inputs.now.wall))
        {
            return Err(format!(
                "it runs only during `{}` ({})",
                during.schedule, during.time_zone
            )
            .into());
        }
        // An approver usually acknowledges the incident first.
        let muted = inputs.alert_of(run).and_then(|alert| alert.muted.as_ref());
        if let Some(muted) = muted.filter(|_| !run.involves_approver()) {
            return Err(muted.clone());
        }
        check_share(action, inputs.inventory.selected(action).1, "selected resources")?;
        check_share(action, inputs.inventory.overall(), "monitored resources")
    }
}

/// Unlike a guard, this only delays a pending run, so that a failover does not discard an approval.
pub(super) fn check_fresh(run: &Run, inputs: &Inputs<'_>) -> Result<(), &'static str> {
    let alert = inputs.alert_of(run);
    match inputs.target_of(run) {
        _ if run.cause == Cause::Manual => Ok(()),
        _ if alert.is_some_and(|alert| alert.is_stale) => {
            Err("the rule has not confirmed the alert")
        }
        Some(target) if target.is_stale => Err("the target has no recent result"),
        Some(target) if target.is_recovering && alert.is_some() => {
            Err("the target's last check has passed")
        }
        _ => Ok(()),
    }
}

fn includes(minutes: &Calendar, time: WallTime) -> bool {
    minutes.after(time.minus(Millis::from_secs(60))).is_some_and(|start| start <= time)
}

fn check_health(target: &Monitored) -> Result<(), Obstacle> {
    Err(match (target.status, &target.suppressed_by) {
        (HealthStatus::Unknown, _) => "the target's health is UNKNOWN".into(),
        _ if target.is_in_maintenance => "the target is in maintenance".into(),
        (_, Some(cause)) => Obstacle::CausedBy(cause.to_string()),
        _ if target.is_flapping => "the target is flapping".into(),
        _ => return Ok(()),
    })
}

fn check_share(action: &Action, Share { failing, total }: Share, of: &str) -> Result<(), Obstacle> {
    let percent = action.max_unhealthy_percent;
    if failing >= MIN_MASS_FAILURE && failing * 100 > total * percent {
        return Err(Obstacle::MassFailure(format!(
            "{failing} of the {total} {of} are CRITICAL or UNKNOWN, and `max_unhealthy` is {percent}%"
        )));
    }
    Ok(())
}

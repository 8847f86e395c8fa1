//! Starts runs for alerts and schedules.
//!
//! Invariant: while an alert keeps firing, it gets another run only if the last one failed or was deferred.

use std::collections::{BTreeMap, BTreeSet};

use alerts::Obstacle;
use model::{HealthStatus, Millis, cron::Calendar};

use super::{Firing, Inputs, Ledger, MAX_RUNS, Monitored, draft, guards::check_fresh};
use crate::{Action, Cause, MAX_TARGETS, Run, State, Trigger};

/// Minimum time between the end of a failed run and the next for the same alert, even without a cooldown.
const RETRY_DELAY: Millis = Millis::from_secs(5);
/// A scheduled time is skipped if the cluster was down for longer than this after it.
const MAX_LATENESS: Millis = Millis::from_secs(300);
/// Beyond this many stored runs, automatic rejections are not stored, so that they leave capacity for calls.
const MAX_RUNS_WITH_REJECTIONS: usize = MAX_RUNS - 1_000;
const DAY: Millis = Millis::from_secs(86_400);

impl Ledger {
    pub(super) fn trigger(&mut self, inputs: &Inputs<'_>) {
        for action in inputs.actions {
            match &action.trigger {
                Trigger::Manual => {}
                Trigger::Health(_) | Trigger::Alert(_) => self.trigger_alerts(action, inputs),
                Trigger::Schedule(calendar) => self.trigger_schedule(action, calendar, inputs),
            }
        }
        let is_scheduled = |name: &String| {
            inputs.action(name).is_some_and(|action| matches!(action.trigger, Trigger::Schedule(_)))
        };
        if !self.head.due.keys().all(is_scheduled) {
            self.edit_head().due.retain(|name, _| is_scheduled(name));
        }
    }

    fn trigger_alerts(&mut self, action: &Action, inputs: &Inputs<'_>) {
        let own = |run: &&Run| run.call.action == action.name;
        let latest = self.runs().filter(own).filter_map(|run| match &run.cause {
            Cause::Alert(key) => Some((key.clone(), run.call.run)),
            _ => None,
        });
        let latest: BTreeMap<String, u64> = latest.collect();
        let escalated = self.escalated().into_iter().filter(own);
        let escalated: BTreeSet<_> = escalated.map(|run| run.resource().cloned()).collect();
        let mut usage = None;
        for (key, alert) in inputs.alerts {
            let previous = latest.get(key).map(|id| &self.runs[id]);
            if alert.is_stale || previous.is_some_and(|run| !allows_another(run, action, inputs)) {
                continue;
            }
            let Some(target) = target_of_alert(action, alert, inputs) else { continue };
            let by = format!("alert {}", alert.labels.get(alerts::NAME).map_or("", String::as_str));
            let found = target.as_ref().ok().and_then(Option::as_ref);
            let run = draft(action, found, Cause::Alert(key.clone()), &by, inputs);
            let mut run = Run { incident: Some(alert.incident), ..run };
            let used = usage.get_or_insert_with(|| self.usage(action, &run, inputs));
            let checked = target.map_err(Obstacle::Other).and_then(|_| {
                self.check_guards(action, &run, inputs)?;
                check_fresh(&run, inputs)?;
                if escalated.contains(&run.resource().cloned()) {
                    return Err(
                        "earlier runs did not help, and the target has not recovered since".into(),
                    );
                }
                // Only the previous plan knows the target's workload.
                previous.map_or(Ok(()), |previous| used.check_cooldown(previous))?;
                used.check(action, &run, inputs)
            });
            if checked.is_ok() {
                (usage, run.call.alert) = (None, alert.labels.clone());
            } else if previous.is_some() {
                continue;
            }
            self.record(run, checked, inputs);
        }
    }

    fn trigger_schedule(&mut self, action: &Action, calendar: &Calendar, inputs: &Inputs<'_>) {
        let now = inputs.now.wall;
        let Some(next) = calendar.after(now) else { return };
        let stored = self.head.due.get(&action.name).filter(|(known, _)| known == calendar);
        let due = stored.map(|(_, due)| *due);
        // A clock that is set back repeats no time, unless it had been ahead by more than a day.
        let latest = calendar.after(now.plus(DAY)).unwrap_or(next);
        if due.is_some_and(|due| now < due && due <= latest) {
            return;
        }
        self.edit_head().due.insert(action.name.clone(), (calendar.clone(), next));
        let Some(due) = due.filter(|due| *due <= now) else { return };
        let build = |target: Option<&_>| draft(action, target, Cause::Schedule, "schedule", inputs);
        let (ids, _) = inputs.inventory.selected(action);
        if now.since(due) > MAX_LATENESS {
            let reason = format!(
                "the run of {} was missed by more than {MAX_LATENESS}",
                calendar.format(due)
            );
            return self.record(build(None), Err(reason.into()), inputs);
        }
        if ids.len() > MAX_TARGETS {
            let reason =
                format!("it selects {} resources, but a schedule allows {MAX_TARGETS}", ids.len());
            return self.record(build(None), Err(reason.into()), inputs);
        }
        let mut runs: Vec<Run> =
            ids.iter().map(|id| build(inputs.inventory.get(id).as_ref())).collect();
        runs.extend(ids.is_empty().then(|| build(None)));
        // If the limits allow only some targets, they take turns.
        runs.sort_by_cached_key(|run| {
            let last =
                self.runs().rfind(|other| other.started.is_some() && other.has_same_subject(run));
            last.map(|last| last.call.run)
        });
        for run in runs {
            let checked = self.check_guards(action, &run, inputs);
            let checked =
                checked.and_then(|()| self.usage(action, &run, inputs).check(action, &run, inputs));
            self.record(Run { incident: inputs.incident_of(&run), ..run }, checked, inputs);
        }
    }

    fn record(&mut self, run: Run, checked: Result<(), Obstacle>, inputs: &Inputs<'_>) {
        if self.runs.len() >= if checked.is_ok() { MAX_RUNS } else { MAX_RUNS_WITH_REJECTIONS } {
            return;
        }
        let id = self.insert(run, inputs);
        if let Err(reason) = checked {
            self.defer(id, State::Rejected, reason, inputs);
        }
    }
}

fn allows_another(run: &Run, action: &Action, inputs: &Inputs<'_>) -> bool {
    match run.state {
        _ if run.is_deferred => true,
        // The action may have left `dry_run` since.
        state if run.is_dry_run => state.is_finished() && run.digest != action.digest,
        State::Failed => inputs.now.time.since(run.changed.time) >= RETRY_DELAY,
        _ => false,
    }
}

/// Returns true if an alert meets the action's trigger. The target's health is newer than the alert's labels.
pub(super) fn is_triggered(action: &Action, alert: &Firing, inputs: &Inputs<'_>) -> bool {
    match &action.trigger {
        Trigger::Alert(matchers) => matchers.matches(&alert.labels),
        Trigger::Health(minimum) if alert.is_outage => {
            let target = alert.resource.as_ref().and_then(|id| inputs.inventory.get(id));
            target.is_some_and(|target| [*minimum, HealthStatus::Critical].contains(&target.status))
        }
        _ => false,
    }
}

/// Returns `None` if the alert does not concern the action, and an error if its target is ambiguous.
fn target_of_alert(
    action: &Action,
    alert: &Firing,
    inputs: &Inputs<'_>,
) -> Option<Result<Option<Monitored>, String>> {
    if !is_triggered(action, alert, inputs) {
        return None;
    }
    if !action.needs_target() {
        return Some(Ok(None));
    }
    if let Some(id) = &alert.resource {
        let target = inputs.inventory.get(id).filter(|target| action.selects(&target.spec));
        return target.map(|target| Ok(Some(target)));
    }
    Some(match &*inputs.inventory.selected(action).0 {
        [only] => Ok(inputs.inventory.get(only)),
        all => Err(format!(
            "the alert has no label `resource_id`, so the action must select one resource, but it selects {}",
            all.len()
        )),
    })
}

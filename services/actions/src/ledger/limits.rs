//! The cooldown and the hourly limits of an action, computed from its stored runs.
//!
//! Invariant: a run reserves its share of the limits from its request, and uses it from its intent.

use std::collections::BTreeMap;

use alerts::Obstacle;
use model::{Millis, ResourceId, ResourceType};

use super::{Inputs, Ledger};
use crate::{Action, Cause, Run};

const MINUTE: Millis = Millis::from_secs(60);
const HOUR: Millis = Millis::from_secs(3_600);

/// Returns true if deleting the run would relax a limit.
pub(super) fn still_counts(run: &Run, inputs: &Inputs<'_>) -> bool {
    let window = inputs.action(&run.call.action).map_or(HOUR, |action| action.cooldown.max(HOUR));
    run.started.is_some_and(|started| inputs.now.time.since(started.time) < window)
}

/// The part of an action's limits that is reserved or used.
#[derive(Default)]
pub(super) struct Usage {
    is_for_schedule: bool,
    calls: usize,
    targets: BTreeMap<ResourceId, ResourceType>,
    /// The reason why each cooldown key is unavailable.
    blocked: BTreeMap<String, String>,
}

impl Ledger {
    /// Returns the usage by the other runs that `run` competes with. Dry runs limit only each other.
    pub(super) fn usage(&self, action: &Action, run: &Run, inputs: &Inputs<'_>) -> Usage {
        let mut usage = Usage { is_for_schedule: run.cause == Cause::Schedule, ..Usage::default() };
        for other in self.runs() {
            let is_other = other.call.action == action.name && other.call.run != run.call.run;
            let is_simulated = other.is_dry_run && run.is_dry_run && other.cause != Cause::Manual;
            if is_other && (!other.is_dry_run || is_simulated) {
                usage.add(action, other, inputs);
            }
        }
        usage
    }
}

impl Usage {
    pub(super) fn add(&mut self, action: &Action, run: &Run, inputs: &Inputs<'_>) {
        let (id, is_active) = (run.call.run, !run.state.is_finished());
        let age = run.started.map(|started| {
            if self.is_for_schedule && run.cause == Cause::Schedule {
                // Compares the scheduled minutes. Otherwise a limit that equals the period would skip every other run.
                Millis(
                    (inputs.now.time.since(run.requested.time).0 + MINUTE.0 / 2) / MINUTE.0
                        * MINUTE.0,
                )
            } else {
                inputs.now.time.since(started.time)
            }
        });
        if run.state.is_pending() || age.is_some_and(|age| age < HOUR) {
            self.calls += 1;
            self.targets.extend(run.call.target.iter().map(|it| (it.id.clone(), it.resource_type)));
        }
        let reason = match age {
            _ if is_active => format!("run {id} is still in progress"),
            Some(age) if age < action.cooldown => {
                let left = Millis::from_secs((action.cooldown.0 - age.0).div_ceil(1_000));
                format!("the cooldown of {} after run {id} ends in {left}", action.cooldown)
            }
            _ => return,
        };
        self.blocked.extend(run.cooldown_keys().map(|key| (key.to_owned(), reason.clone())));
    }

    pub(super) fn check_cooldown(&self, run: &Run) -> Result<(), String> {
        run.cooldown_keys().find_map(|key| self.blocked.get(key)).cloned().map_or(Ok(()), Err)
    }

    /// Checks that one more run is within all limits.
    pub(super) fn check(
        &self,
        action: &Action,
        run: &Run,
        inputs: &Inputs<'_>,
    ) -> Result<(), Obstacle> {
        self.check_cooldown(run)?;
        if self.calls >= action.max_per_hour {
            return Err(format!(
                "it would exceed `max_per_hour`, which is {}",
                action.max_per_hour
            )
            .into());
        }
        let percent = action.max_share_percent;
        let new = run.call.target.as_ref().filter(|target| !self.targets.contains_key(&target.id));
        let Some(target) = new.filter(|_| percent < 100) else { return Ok(()) };
        // A selector for Deployments usually matches their pods too, which must not raise the limit.
        let total = inputs.inventory.count_selected(action, target.resource_type);
        let max = (total * percent).div_ceil(100);
        if self.targets.values().filter(|other| **other == target.resource_type).count() >= max {
            return Err(Obstacle::ShareExceeded(format!(
                "{percent}% allows {max} of the {total} selected resources per hour"
            )));
        }
        Ok(())
    }
}

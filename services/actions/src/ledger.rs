//! The state machine that decides every run. It uses no clock and no I/O.
//!
//! Invariant: [`Ledger::advance`] returns a run's call once, when the run becomes [`State::Running`]. The caller stores
//! [`Ledger::take_changes`] before it makes that call.

mod guards;
mod inputs;
mod limits;
mod outcomes;
mod requests;
mod start;
#[cfg(test)]
mod tests;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};

use alerts::Obstacle;
pub(crate) use inputs::{Firing, Inputs, Inventory, Monitored, Share};
use kit::action::Call;
use model::{WallTime, cron::Calendar};
use serde::{Deserialize, Serialize};
use store::{Change, Collection, Limits, Prefix};
use uuid::Uuid;

use crate::{Action, Cause, Mode, Run, State, Stop, action::Runner};

pub(crate) static HEAD: Collection<Head> = Collection::json(Prefix::ActionHead, Limits::NONE);
pub(crate) static RUNS: Collection<Run> =
    Collection::json(Prefix::ActionRun, Limits::records(MAX_RUNS));
/// Number of runs that are retained, besides older ones on which a decision still depends.
const HISTORY: usize = 1_000;
/// Maximum number of stored runs. At this number, no run starts.
const MAX_RUNS: usize = 5_000;

pub(crate) fn run_name(id: u64) -> String {
    format!("{id:020}")
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    head: Head,
    runs: BTreeMap<u64, Run>,
    is_head_changed: bool,
    changed: BTreeSet<u64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Head {
    last_run: u64,
    pub(crate) stop: Option<Stop>,
    /// The next scheduled time of each action, and the schedule that it was computed from.
    due: BTreeMap<String, (Calendar, WallTime)>,
}

impl Ledger {
    /// Starts from the stored records.
    pub(crate) fn new(head: Head, runs: Vec<Run>) -> Self {
        let runs = runs.into_iter().map(|run| (run.call.run, run)).collect();
        Self { head, runs, ..Self::default() }
    }

    /// Returns the records to store. The head is first, so that a partial write reuses no number or scheduled time.
    pub(crate) fn take_changes(&mut self) -> Vec<Change> {
        let mut changes = Vec::new();
        if std::mem::take(&mut self.is_head_changed) {
            changes.push(HEAD.put("", &self.head));
        }
        for id in std::mem::take(&mut self.changed) {
            changes.push(match self.runs.get(&id) {
                Some(run) => RUNS.put(&run_name(id), run),
                None => RUNS.delete(&run_name(id)),
            });
        }
        changes
    }

    /// Returns all runs, oldest first.
    pub(crate) fn runs(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.runs.values()
    }

    /// Applies triggers, timeouts and health. Returns the runs whose calls are to be made.
    pub(crate) fn advance(&mut self, inputs: &Inputs<'_>) -> Vec<Run> {
        self.verify(inputs);
        self.close_failures(inputs);
        self.cancel_obsolete(inputs);
        self.trigger(inputs);
        self.prune(inputs);
        self.start_queued(inputs)
    }

    /// Records that the oldest `count` updates of a run are published.
    pub(crate) fn mark_published(&mut self, id: u64, count: usize) {
        let run = self.edit(id);
        run.published += run.unpublished.drain(..count).count() as u64;
    }

    fn ids(&self, wanted: impl Fn(&Run) -> bool) -> Vec<u64> {
        self.runs().filter(|run| wanted(run)).map(|run| run.call.run).collect()
    }

    fn edit(&mut self, id: u64) -> &mut Run {
        self.changed.insert(id);
        self.runs.get_mut(&id).expect("only finished and published runs are deleted")
    }

    fn edit_head(&mut self) -> &mut Head {
        self.is_head_changed = true;
        &mut self.head
    }

    /// Numbers and stores a new run.
    fn insert(&mut self, mut run: Run, inputs: &Inputs<'_>) -> u64 {
        self.edit_head().last_run += 1;
        let (id, cluster) = (self.head.last_run, inputs.cluster);
        let name = format!("action/{}/{id}", cluster.incarnation);
        (run.call.run, run.call.id) = (id, Uuid::new_v5(&cluster.id, name.as_bytes()).to_string());
        self.runs.insert(id, run);
        self.changed.insert(id);
        id
    }

    /// Ends a run without a call, for a reason that may pass.
    fn defer(&mut self, id: u64, state: State, obstacle: Obstacle, inputs: &Inputs<'_>) {
        let run = self.edit(id);
        run.is_deferred = true;
        run.transition(state, &obstacle.to_string(), None, inputs.now);
        run.obstacle = Some(obstacle);
    }

    fn prune(&mut self, inputs: &Inputs<'_>) {
        let is_needed = |run: &Run| {
            !run.state.is_finished()
                || run.is_open_failure
                || !run.unpublished.is_empty()
                || inputs.alert_of(run).is_some()
                || limits::still_counts(run, inputs)
        };
        let old = self.runs().rev().skip(HISTORY).filter(|run| !is_needed(run));
        for id in old.map(|run| run.call.run).collect::<Vec<_>>() {
            self.runs.remove(&id);
            self.changed.insert(id);
        }
    }
}

/// Builds a run that has no number yet.
fn draft(
    action: &Action,
    target: Option<&Monitored>,
    cause: Cause,
    by: &str,
    inputs: &Inputs<'_>,
) -> Run {
    let location = match &action.runner {
        Runner::Node { name, .. } => name.clone().or_else(|| target?.node.clone()),
        Runner::Agent { name, .. } => name.clone().or_else(|| target?.agent.clone()),
    };
    // The guards reject a run that needs changes and has none.
    let changes = action.bounds.as_ref().and_then(|bounds| {
        let id = target.map(|target| &target.spec.id);
        bounds.changes(id, inputs.recommendations, inputs.now.wall).ok()
    });
    Run {
        call: Call {
            cluster: inputs.cluster.id.to_string(),
            action: action.name.clone(),
            requested_by: by.to_owned(),
            target: target.map(|resource| resource.target.clone()),
            timeout: Some(action.timeout),
            changes: changes.unwrap_or_default(),
            ..Call::default()
        },
        cause,
        requested: inputs.now,
        changed: inputs.now,
        deadline: inputs.now.after(action.approval_timeout),
        is_dry_run: action.mode == Mode::DryRun,
        digest: action.digest.clone(),
        cluster_incarnation: inputs.cluster.incarnation,
        target_incarnation: target.map(|resource| resource.incarnation),
        location,
        ..Run::default()
    }
}

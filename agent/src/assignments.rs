//! The checks and sources that the cluster has assigned.

use std::{collections::BTreeMap, sync::Arc};

use kit::ProbeResult;
use link::protocol::Assignment;
use model::{Miss, ResourceId, ResourceSpec};
use parking_lot::Mutex;

use crate::{
    actions::Actions,
    check::{Check, Context},
};

/// The running checks.
pub(crate) struct Assignments {
    context: Mutex<Arc<Context>>,
    checks: Mutex<BTreeMap<ResourceId, Arc<Check>>>,
}

impl Assignments {
    pub(crate) fn new(context: Context) -> Self {
        Self { context: Mutex::new(Arc::new(context)), checks: Mutex::default() }
    }

    /// Starts and stops checks so that exactly these run. An unchanged one retains its state and its connections.
    pub(crate) fn replace(&self, assignments: &[Assignment], is_connected: bool) {
        let wanted: BTreeMap<_, _> = assignments.iter().map(|one| (&one.spec.id, one)).collect();
        let (context, mut checks) = (self.context.lock(), self.checks.lock());
        checks.retain(|id, check| {
            let is_unchanged = wanted.get(id).is_some_and(|one| one.spec == *check.spec);
            if !is_unchanged {
                check.stop();
            }
            is_unchanged
        });
        for (id, Assignment { spec, diagnosis, .. }) in &wanted {
            context.diagnoses.inherit(spec, diagnosis.as_deref());
            let start = || Arc::new(Check::start(&context, spec.clone(), is_connected));
            checks.entry((*id).clone()).or_insert_with(start);
        }
        context.diagnoses.retain(|id| wanted.contains_key(id));
    }

    /// Cancels all checks and sources, and starts them again with other settings.
    pub(crate) fn restart(&self, new: Context) {
        let (mut context, mut checks) = (self.context.lock(), self.checks.lock());
        *context = Arc::new(new);
        for check in checks.values_mut() {
            check.stop();
            // A leader sends no early request for a check that it already knows.
            *check = Arc::new(Check::start(&context, ResourceSpec::clone(&check.spec), false));
        }
    }

    /// Returns the settings in effect.
    pub(crate) fn context(&self) -> Arc<Context> {
        Arc::clone(&self.context.lock())
    }

    /// Returns the actions of the settings in effect.
    pub(crate) fn actions(&self) -> Arc<Actions> {
        Arc::clone(&self.context.lock().actions)
    }

    pub(crate) fn get(&self, id: &ResourceId) -> Option<Arc<Check>> {
        self.checks.lock().get(id).cloned()
    }
}

/// The result of a check that has been removed or changed, or that is not assigned yet.
pub(crate) fn reassigned() -> ProbeResult {
    let detail = "the agent's assignments were changing".to_owned();
    ProbeResult::Missed { reason: Miss::Changed, detail }
}

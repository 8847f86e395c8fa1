//! The latest diagnoses of this agent's checks, through which a database replica finds its primary.

use std::{collections::BTreeMap, sync::Arc};

use kit::{ProbeResult, diagnoses::DiagnosisStore};
use model::{
    Metrics, Resource, ResourceId, ResourceSpec, ShardTime, diagnosis::Diagnosis, health::Input,
};
use parking_lot::Mutex;

/// A [`DiagnosisStore`] in memory. Each row has only what checks read: the spec, the health and the diagnosis.
#[derive(Default)]
pub(crate) struct Diagnoses(Mutex<BTreeMap<ResourceId, Arc<Resource>>>);

impl DiagnosisStore for Diagnoses {
    fn diagnosed(&self) -> Arc<[Arc<Resource>]> {
        self.0.lock().values().cloned().collect()
    }
}

impl Diagnoses {
    pub(crate) fn observe(&self, spec: &Arc<ResourceSpec>, result: &ProbeResult) {
        let mut rows = self.0.lock();
        let last = rows.get(&spec.id).and_then(|row| row.state.diagnosis.as_deref());
        let (outcome, diagnosis) = match (result, last) {
            (ProbeResult::Diagnosed { outcome, diagnosis, .. }, _) => {
                (outcome, Arc::clone(diagnosis))
            }
            (ProbeResult::Concluded { outcome, .. }, Some(last)) => {
                (outcome, Arc::new(Diagnosis { is_reachable: false, ..last.clone() }))
            }
            _ => return,
        };
        let mut row = Resource::detached(Arc::clone(spec));
        let input = Input::Observed(outcome.clone(), Metrics::default());
        row.state.health.observe(&spec.policy, ShardTime(0), &input);
        row.state.diagnosis = Some(diagnosis);
        rows.insert(spec.id.clone(), Arc::new(row));
    }

    pub(crate) fn retain(&self, is_assigned: impl Fn(&ResourceId) -> bool) {
        self.0.lock().retain(|id, _| is_assigned(id));
    }
}

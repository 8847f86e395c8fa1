//! Holds the latest assessments until the node collects them.
//!
//! Invariant: nothing is assessed or held without a connection, so the node never takes an old result for a new one.

use std::collections::BTreeMap;

use kit::findings::{Assessment, FindingStore};
use model::ResourceId;
use parking_lot::Mutex;

/// The assessments by reporter and part; `None` while findings are disabled.
#[derive(Default)]
pub(crate) struct Assessments(Mutex<Option<BTreeMap<(ResourceId, String), Assessment>>>);

impl Assessments {
    /// Removes all assessments, and sets whether checks make further ones.
    pub(crate) fn take(&self, is_enabled: bool) -> Vec<(ResourceId, Assessment)> {
        let held = std::mem::replace(&mut *self.0.lock(), is_enabled.then(BTreeMap::new));
        held.into_iter().flatten().map(|((id, _), assessment)| (id, assessment)).collect()
    }
}

impl FindingStore for Assessments {
    fn is_enabled(&self) -> bool {
        self.0.lock().is_some()
    }

    fn report(&self, reporter: &ResourceId, assessment: Assessment) {
        if let Some(held) = &mut *self.0.lock() {
            held.insert((reporter.clone(), assessment.part.clone()), assessment);
        }
    }
}

//! Replaces resources, for one pass, with copies that have another cause or other faults than their shards store.

use std::{collections::BTreeMap, sync::Arc};

use model::{Resource, ResourceId};

use super::ResourceView;

/// Copies of resources, by id.
pub(super) type Copies = BTreeMap<ResourceId, Arc<Resource>>;

/// Returns a copy of a resource that names another cause, or none.
pub(super) fn with_cause(row: &Resource, cause: Option<&Resource>) -> Arc<Resource> {
    let mut copy = row.clone();
    copy.state.suppressed_by = cause.map(|cause| (cause.id().clone(), cause.revision()));
    Arc::new(copy)
}

impl ResourceView<'_> {
    /// Looks up a resource, or its copy.
    pub(super) fn find(&self, id: &ResourceId, copies: &Copies) -> Option<Arc<Resource>> {
        copies.get(id).cloned().or_else(|| (self.lookup)(id))
    }

    /// Returns the same view with copies. `lookup` must call [`Self::find`] with them.
    pub(super) fn with_copies<'b>(
        &self,
        copies: &Copies,
        lookup: &'b dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
    ) -> ResourceView<'b> {
        let mut unhealthy = self.unhealthy.clone();
        for row in unhealthy.iter_mut().flat_map(|(_, rows)| rows) {
            if let Some(copy) = copies.get(row.id()) {
                *row = Arc::clone(copy);
            }
        }
        ResourceView {
            unhealthy,
            is_complete: self.is_complete,
            lookup,
            is_upgraded: self.is_upgraded,
            own_outage: self.own_outage.clone(),
            machines: Arc::clone(&self.machines),
        }
    }
}

//! The faults of a resource, as REST and GraphQL return them.

use api_types::resources::faults::{EndedFaultView, FaultView};
use model::Resource;

/// Returns the open faults, worst first.
pub(crate) fn open_faults(resource: &Resource) -> Vec<FaultView> {
    resource.faults().iter().map(FaultView::from).collect()
}

/// Returns the faults that ended recently, latest first.
pub(crate) fn ended_faults(resource: &Resource) -> Vec<EndedFaultView> {
    resource.ended_faults().iter().rev().map(EndedFaultView::from).collect()
}

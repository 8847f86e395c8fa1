//! Endpoints to list, read, declare and delete resources, and to push observations.

mod as_read;
mod declaration;
mod declare;
mod declare_many;
mod kept;
mod list;
mod metrics;
mod observation;
mod observe;
mod observe_by_time;
mod observe_many;
pub(crate) mod policy;
mod read;
mod remove;
mod series;
mod write;

pub(crate) use declaration::check_regions;
pub(crate) use declare::*;
pub(crate) use declare_many::*;
pub(crate) use list::*;
pub(crate) use metrics::*;
pub(crate) use observe::*;
pub(crate) use observe_by_time::*;
pub(crate) use observe_many::*;
pub(crate) use policy::*;
pub(crate) use read::*;
pub(crate) use remove::*;
pub(crate) use series::*;

use model::ResourceId;

use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Path of the resource collection.
pub(crate) const RESOURCES: &str = "/api/v1/infrastructure/resources";

/// Fails with 404 if the resource is outside the caller's scope.
fn is_there(api: &ApiState, id: &ResourceId) -> Result<(), ApiError> {
    let reach = api.caller().reach();
    let is_there = || {
        let row = api.shards().here(id);
        row.is_some_and(|row| reach.includes(&row.spec.labels))
    };
    if reach.is_all() || is_there() { Ok(()) } else { Err(not_found(id)) }
}

/// Builds the 404 error for a resource.
pub(crate) fn not_found(id: &ResourceId) -> ApiError {
    ApiError::new(Kind::NotFound, format!("there is no resource {id}; {RESOURCES} lists them"))
}

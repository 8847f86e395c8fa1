//! Endpoints to list and read machines, and to join and separate their views.
//!
//! Invariant: a view outside the caller's scope appears not to exist, and so does a machine that has no other.

mod link;
mod list;
mod runs;
mod view;

use api_types::machines::MachineView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{
    ResourceId,
    access::AccessRight::{Read, Write},
    machine::{MACHINE_RULES, Machine, Machines, View},
};
use raft::{Consistency, ListQuery};
use utoipa_axum::routes;

use crate::{
    access::{Call, RequestContext},
    error::{ApiError, Kind},
    headers::Stamp,
    path::NamePath,
    query::Query,
    routes::{
        Class::{LargeRead, Standard},
        Routes,
    },
    state::ApiState,
};

const LIST_MACHINES: Call = Call::scoped("ListMachines", Read);
const GET_MACHINE: Call = Call::scoped("GetMachine", Read);
const JOIN_MACHINE: Call = Call::scoped("JoinMachine", Write);
const SEPARATE_VIEW: Call = Call::scoped("SeparateView", Write);
/// The number of machines that an error lists.
const MAX_LISTED: usize = 10;

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, LIST_MACHINES, routes!(list::list_machines));
    routes.add(Standard, GET_MACHINE, routes!(get_machine));
    routes.add(Standard, JOIN_MACHINE, routes!(link::join_machine));
    routes.add(Standard, SEPARATE_VIEW, routes!(link::separate_view));
}

/// Reads one machine, with the resources that run on it.
#[utoipa::path(
    get, path = "/api/v1/machines/{name}", tag = "resources", operation_id = "getMachine",
    params(
        ("name" = String, Path, description = "The machine's name, or the id of one of its views", min_length = 1, max_length = 200, pattern = "^[^\\x00-\\x1F\\x7F-\\x9F]+$"),
        ("consistency" = Option<String>, Query, description = "`linearizable` (the default) or `stale`", pattern = "^(linearizable|stale)$"),
    ),
    responses((status = 200, description = "The machine", body = MachineView))
)]
pub(crate) async fn get_machine(
    RequestContext(api): RequestContext,
    NamePath(name): NamePath,
    mut query: Query,
) -> Result<Response, ApiError> {
    let consistency = query.consistency();
    query.finish()?;
    let stamp = catch_up(&api, consistency).await?;
    let machine = find(&api, &api.shards().machines(), &name)?;
    Ok((stamp, Json(view::with_runs(&api, &machine))).into_response())
}

/// Returns the name of the machine of which the caller sees this resource and further views.
pub(crate) fn name_of(api: &ApiState, id: &ResourceId) -> Option<String> {
    // Clients write a resource back, and a node of version 0.4.0 would reject the key.
    if api.shards().rules_version() < MACHINE_RULES {
        return None;
    }
    let machines = api.shards().machines();
    let machine = machines.shown(machines.of(id)?, &|view| is_visible(api, view))?;
    (machine.views.len() > 1).then(|| machine.name.clone())
}

/// Waits until this node's replicas have the consistency. A machine's views can be in any shard.
async fn catch_up(api: &ApiState, consistency: Consistency) -> Result<Stamp, ApiError> {
    if consistency == Consistency::Linearizable {
        api.shards().meta_barrier().await?;
    }
    let any_row = ListQuery { limit: 1, consistency, ..ListQuery::default() };
    Ok(Stamp::of(&api.shards().list(&any_row).await?))
}

/// Reads the row, because the labels of a view can be some seconds old.
fn is_visible(api: &ApiState, view: &View) -> bool {
    let row = api.shards().local_resource(&view.id);
    row.is_some_and(|row| api.caller().scope().contains(&row.spec))
}

/// Returns the one machine that the caller means, as the caller sees it.
fn find(api: &ApiState, machines: &Machines, name: &str) -> Result<Machine, ApiError> {
    match &machines.find(name, &|view| is_visible(api, view))[..] {
        [only] => Ok(Machine::clone(only)),
        [] => {
            let detail = format!("there is no machine {name}; /api/v1/machines lists them");
            Err(ApiError::new(Kind::NotFound, detail))
        }
        several => {
            let ids: Vec<&str> =
                several.iter().take(MAX_LISTED).map(|machine| machine.position().1).collect();
            let detail = format!(
                "{} machines are named {name}; use the id of a view, such as {}",
                several.len(),
                ids.join(" or ")
            );
            Err(ApiError::new(Kind::Conflict, detail))
        }
    }
}

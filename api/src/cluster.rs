//! Endpoints for the cluster's state and membership, and for the health of monitored clusters.

mod fault_tolerance;
mod health;
mod members;
pub(crate) mod restart_lock;
pub(crate) mod state;
mod voters;

use model::access::AccessRight::{Manage, Read};
use utoipa_axum::routes;

pub(crate) use health::*;
pub(crate) use members::*;
pub(crate) use restart_lock::*;
pub(crate) use state::*;

use crate::{
    access::Call,
    routes::{
        Class::{LargeRead, Standard},
        Routes,
    },
};

pub(crate) const GET_CLUSTER_HEALTH: Call = Call::scoped("GetClusterHealth", Read);
pub(crate) const GET_CLUSTER: Call = Call::unscoped("GetCluster", Read);
const INIT_CLUSTER: Call = Call::unscoped("InitCluster", Manage);
pub(crate) const DRAIN_NODE: Call = Call::unscoped("DrainNode", Manage);
pub(crate) const RESUME_NODE: Call = Call::unscoped("ResumeNode", Manage);
pub(crate) const REMOVE_NODE: Call = Call::unscoped("RemoveNode", Manage);
pub(crate) const ALLOW_NODE: Call = Call::unscoped("AllowNode", Manage);
pub(crate) const REPLACE_NODE: Call = Call::unscoped("ReplaceNode", Manage);
pub(crate) const TAKE_TURN: Call = Call::unscoped("TakeTurn", Manage);
pub(crate) const END_TURN: Call = Call::unscoped("EndTurn", Manage);
const GET_VOTERS: Call = Call::unscoped("GetVoters", Read);
const SET_VOTERS: Call = Call::unscoped("SetVoters", Manage);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, GET_CLUSTER, routes!(get_cluster));
    routes.add(Standard, INIT_CLUSTER, routes!(init_cluster));
    routes.add(Standard, DRAIN_NODE, routes!(drain_node));
    routes.add(Standard, RESUME_NODE, routes!(resume_node));
    routes.add(Standard, REMOVE_NODE, routes!(remove_node));
    routes.add(Standard, ALLOW_NODE, routes!(allow_node));
    routes.add(Standard, REPLACE_NODE, routes!(replace_node));
    routes.add(Standard, TAKE_TURN, routes!(take_turn));
    routes.add(Standard, END_TURN, routes!(end_turn));
    routes.add(Standard, GET_VOTERS, routes!(voters::get_voters));
    routes.add(Standard, SET_VOTERS, routes!(voters::set_voters));
    routes.add(LargeRead, GET_CLUSTER_HEALTH, routes!(get_cluster_health));
}

//! Public status pages, with their feeds and badges, and the incidents that operators publish on them.

pub(crate) mod manage;
pub(crate) mod public;

use axum::routing::get;
use model::access::AccessRight::{Read, Write};
use utoipa_axum::routes;

pub use public::serve_status;
pub use status::{StatusPage, StatusPages};

use crate::{
    access::Call,
    pages::GET_PAGES,
    routes::{
        Class::{Probe, Standard},
        Routes,
    },
};

const LIST_STATUS_PAGES: Call = Call::scoped("ListStatusPages", Read);
const POST_STATUS_UPDATE: Call = Call::scoped("PostStatusUpdate", Write);
const DELETE_STATUS_INCIDENT: Call = Call::scoped("DeleteStatusIncident", Write);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, LIST_STATUS_PAGES, routes!(manage::list_status_pages));
    routes.add(Standard, POST_STATUS_UPDATE, routes!(manage::create_status_incident));
    routes.add(Standard, POST_STATUS_UPDATE, routes!(manage::update_status_incident));
    routes.add(Standard, DELETE_STATUS_INCIDENT, routes!(manage::delete_status_incident));
    routes.add_without_openapi(Probe, GET_PAGES, public::ROUTE, get(public::respond));
}

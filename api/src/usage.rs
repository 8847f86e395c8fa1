//! API usage by caller and route, for admins. `/metrics` has no caller label, because every viewer can read it and
//! the number of callers has no limit.

mod table;
pub(crate) mod view;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use axum::http::Extensions;
use model::access::AccessRight::Manage;
use parking_lot::Mutex;
use raft::{PeerCall, Shards};
use tokio::time::Instant;
use utoipa_axum::routes;

use crate::{
    access::{Call, Caller, Principal},
    routes::{Class::LargeRead, Routes},
};
use table::{CallerKind, Counts, Key, UsageTable};

const GET_API_USAGE: Call = Call::unscoped("GetApiUsage", Manage);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, GET_API_USAGE, routes!(view::get_usage));
}

/// The call that returns a node's rows.
static CALL: PeerCall<(), Vec<(Key, Counts)>> = PeerCall::json_response("api-usage");
const MAX_NAME_CHARS: usize = 100;

/// The usage counters of this node. Clones share them.
#[derive(Clone)]
pub(crate) struct Usage {
    table: Arc<Mutex<UsageTable>>,
    started: Instant,
}

/// Carries the caller from authentication back to the outer middleware, also if the call is then rejected.
#[derive(Clone, Default)]
pub(crate) struct CallerSlot(Arc<OnceLock<Caller>>);

/// Marks a response as failed despite its status 200, as GraphQL errors have.
#[derive(Clone, Copy)]
pub(crate) struct Failed;

impl Usage {
    /// Creates the counters, and serves them to the other nodes.
    pub(crate) fn start(shards: &Shards) -> Self {
        let usage = Self { table: Arc::default(), started: Instant::now() };
        CALL.register(shards, usage.clone(), |usage, (), _| async move { Ok(usage.rows()) });
        usage
    }

    /// Counts one call. `route` must come from a fixed set, and `took` is `None` for a stream.
    pub(crate) fn record(
        &self,
        caller: Option<&Caller>,
        route: String,
        is_error: bool,
        took: Option<Duration>,
    ) {
        let (kind, caller) = identify(caller);
        let (key, counts) = (Key { kind, caller, route }, Counts::of_call(is_error, took));
        self.table.lock().record(key, &counts, self.started.elapsed());
    }

    fn rows(&self) -> Vec<(Key, Counts)> {
        self.table.lock().rows(self.started.elapsed())
    }
}

fn identify(caller: Option<&Caller>) -> (CallerKind, String) {
    let kind = match caller.and_then(Caller::principal) {
        None | Some(Principal::Anonymous) => return (CallerKind::Anonymous, String::new()),
        Some(Principal::Token { is_session: false, .. }) => CallerKind::Token,
        Some(
            Principal::Token { .. }
            | Principal::OidcUser { .. }
            | Principal::User { .. }
            | Principal::ProxyUser { .. },
        ) => CallerKind::User,
        Some(Principal::Local(_)) => CallerKind::Local,
    };
    let mut name = caller.map(Caller::name).unwrap_or_default();
    name.truncate(name.char_indices().nth(MAX_NAME_CHARS).map_or(name.len(), |(end, _)| end));
    (kind, name)
}

impl CallerSlot {
    /// Adds an empty slot to a request, and returns it.
    pub(crate) fn attach(extensions: &mut Extensions) -> Self {
        let slot = Self::default();
        extensions.insert(slot.clone());
        slot
    }

    pub(crate) fn fill(&self, caller: &Caller) {
        self.0.get_or_init(|| caller.clone());
    }

    pub(crate) fn get(&self) -> Option<&Caller> {
        self.0.get()
    }
}

//! `/api/v1/actions` and `/api/v1/action-runs`: queries.

mod redact;
mod requests;
mod view;

use std::sync::Arc;

use actions::{Actions, RequestError, Run, State};
use api_types::{
    actions::{ActionListView, ActionRunListView, ActionRunView},
    problem::ProblemView,
};
use axum::Json;
use model::{
    Resource, ResourceId,
    access::AccessRight::{Manage, Read, Write},
};
use utoipa_axum::routes;
use view::{action_run_list_view, action_run_view, action_stop_view, action_view};

use crate::{
    access::{Call, RequestContext},
    error::{ApiError, Kind},
    path::NamePath,
    query::{NoQuery, Query, number, text},
    routes::{Class::Standard, Routes},
    state::ApiState,
};

const LIST_ACTIONS: Call = Call::scoped("ListActions", Read);
const RUN_ACTION: Call = Call::scoped("RunAction", Write).audit_rejections();
const APPROVE_ACTION_RUN: Call = Call::scoped("ApproveActionRun", Write).audit_rejections();
const REJECT_ACTION_RUN: Call = Call::scoped("RejectActionRun", Write).audit_rejections();
// Any operator can stop all actions, but only an administrator can undo that.
const STOP_ACTIONS: Call = Call::unscoped("StopActions", Write).audit_rejections();
const RESUME_ACTIONS: Call = Call::unscoped("ResumeActions", Manage).audit_rejections();

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, LIST_ACTIONS, routes!(list_actions));
    routes.add(Standard, LIST_ACTIONS, routes!(list_runs));
    routes.add(Standard, LIST_ACTIONS, routes!(get_run));
    routes.add(Standard, RUN_ACTION, routes!(requests::run_action));
    routes.add(Standard, APPROVE_ACTION_RUN, routes!(requests::approve_run));
    routes.add(Standard, REJECT_ACTION_RUN, routes!(requests::reject_run));
    routes.add(Standard, STOP_ACTIONS, routes!(requests::stop_actions));
    routes.add(Standard, RESUME_ACTIONS, routes!(requests::resume_actions));
}

const MAX_ID: u64 = i64::MAX.cast_unsigned();

/// Lists the configured actions. A caller with a selector gets those that select one of its resources.
#[utoipa::path(
    get, path = "/api/v1/actions", tag = "actions", operation_id = "listActions",
    params(("resource" = Option<String>, Query, description = "Return only the actions that select this resource", pattern = "^[A-Za-z0-9._:@-]{1,200}$")),
    responses((status = 200, description = "The actions", body = ActionListView))
)]
pub(crate) async fn list_actions(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<ActionListView>, ApiError> {
    let resource = query.take("resource", str::parse::<ResourceId>);
    query.finish()?;
    let service = service(&api)?;
    let configured = service.configured();
    let rows = if configured.is_empty() { Vec::new() } else { visible_resources(&api) };
    let items = configured.iter().filter_map(|action| {
        let targets: Vec<_> = rows.iter().filter(|row| action.selects(&row.spec)).collect();
        let is_wanted = match &resource {
            Some(id) => targets.iter().any(|row| row.id() == id),
            None => api.caller().scope().is_all() || !targets.is_empty(),
        };
        is_wanted.then(|| action_view(action, targets.len()))
    });
    let items = items.collect();
    catch_up(&api).await;
    Ok(Json(ActionListView {
        items,
        stopped: service.stopped().map(|stop| action_stop_view(&api, stop)),
    }))
}

/// Lists the retained runs, newest first.
#[utoipa::path(
    get, path = "/api/v1/action-runs", tag = "actions", operation_id = "listActionRuns",
    params(
        ("action" = Option<String>, Query, description = "Name of the action", pattern = "^[A-Za-z0-9._-]{1,253}$"),
        ("resource" = Option<String>, Query, description = "Id of the target", pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("incident" = Option<i64>, Query, description = "Incident number", minimum = 1),
        ("state" = Option<String>, Query, description = "A state, such as `awaiting_approval`",
            pattern = "^(preparing|awaiting_approval|queued|running|verifying|succeeded|failed|unknown|dry_run|rejected|expired|cancelled)$"),
        ("limit" = Option<u64>, Query, description = "Maximum number of runs. Default: 100", minimum = 1, maximum = 1_000),
    ),
    responses((status = 200, description = "The runs", body = ActionRunListView))
)]
pub(crate) async fn list_runs(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<ActionRunListView>, ApiError> {
    let action = query.take("action", |name| {
        let is_valid =
            name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if is_valid { text(253)(name) } else { Err("expected the name of an action".to_owned()) }
    });
    let resource = query.take("resource", str::parse::<ResourceId>);
    let incident = query.take("incident", number(1, MAX_ID));
    let state = query.take("state", |name| {
        let known = State::NAMES.into_iter().find(|known| *known == name);
        known.ok_or_else(|| format!("expected one of {}", State::NAMES.join(", ")))
    });
    let limit = query.take("limit", number(1, 1_000)).unwrap_or(100) as usize;
    query.finish()?;
    catch_up(&api).await;
    let runs = service(&api)?.runs().filter(|run| {
        action.as_ref().is_none_or(|name| *name == run.call.action)
            && (resource.is_none() || resource.as_ref() == run.resource())
            && (incident.is_none() || incident == run.incident)
            && state.is_none_or(|state| state == run.state.as_str())
            && is_visible(&api, run)
    });
    Ok(Json(action_run_list_view(&api, runs.take(limit))))
}

/// Returns a run with its output.
#[utoipa::path(
    get, path = "/api/v1/action-runs/{id}", tag = "actions", operation_id = "getActionRun",
    params(("id" = i64, Path, description = "Run number", minimum = 1)),
    responses(
        (status = 200, description = "The run", body = ActionRunView),
        (status = 404, description = "There is no such run", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_run(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    _: NoQuery,
) -> Result<Json<ActionRunView>, ApiError> {
    Ok(Json(action_run_view(&api, find_run(&api, &id).await?)))
}

async fn find_run(api: &ApiState, id: &str) -> Result<Run, ApiError> {
    let id = number(1, MAX_ID)(id).map_err(|reason| ApiError::invalid_at("{id}", reason))?;
    catch_up(api).await;
    let run = service(api)?.run(id).filter(|run| is_visible(api, run));
    Ok(run.ok_or_else(|| RequestError::no_run(id))?)
}

/// Waits briefly for the local replica. Runs must stay readable while there is no leader.
async fn catch_up(api: &ApiState) {
    let _ =
        tokio::time::timeout(std::time::Duration::from_secs(1), api.shards().meta_barrier()).await;
}

/// Uses the labels at the time of the run, so that a resource's new owner cannot read earlier output.
/// Returns the retained runs within the caller's scope that have applied a recommendation.
pub(crate) fn applied_runs(api: &ApiState) -> Vec<Run> {
    let runs = api.hooks().actions.iter().flat_map(Actions::runs);
    let applied = runs.filter(|run| run.state == State::Succeeded && !run.call.changes.is_empty());
    applied.filter(|run| is_visible(api, run)).collect()
}

fn is_visible(api: &ApiState, run: &Run) -> bool {
    let scope = api.caller().scope();
    scope.is_all()
        || run.call.target.as_ref().is_some_and(|target| {
            let mut labels = model::Labels::default();
            target.labels.iter().for_each(|(key, value)| labels.insert(key, value.as_str().into()));
            scope.includes(&labels)
        })
}

fn visible_resources(api: &ApiState) -> Vec<Arc<Resource>> {
    let all = api.shards().shard_ids().flat_map(|shard| api.shards().resources(shard));
    all.filter(|row| may_act_on(api, row)).collect()
}

/// A run records only its target's own labels, so a team could not follow one on a resource that it merely inherits.
fn may_act_on(api: &ApiState, row: &Resource) -> bool {
    let scope = api.caller().scope();
    scope.contains(&row.spec) && scope.includes(&row.spec.labels)
}

fn service(api: &ApiState) -> Result<&Actions, ApiError> {
    let service = api.hooks().actions.as_ref();
    service.ok_or_else(|| ApiError::new(Kind::NotFound, "this node does not serve actions"))
}

impl From<RequestError> for ApiError {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::NotFound(detail) => Self::new(Kind::NotFound, detail),
            RequestError::Rejected(detail) => Self::new(Kind::Conflict, detail),
            RequestError::Blocked { .. } | RequestError::NotRun { .. } => {
                Self::new(Kind::Conflict, error.to_string())
            }
            RequestError::Unavailable(detail) => Self::new(Kind::Unavailable, detail),
        }
    }
}

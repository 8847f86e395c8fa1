//! `/api/v1/KIND`: the routes that all kinds of object in the configuration share.
//!
//! Receivers, status pages and dashboards have lists of their own, which show more than their settings.

mod approval;
mod batch;
mod paging;
pub(crate) mod precondition;

use std::collections::BTreeMap;

use api_types::{
    config::{ChangedObjectsView, NodeView, ObjectView, ObjectsView, Ownership},
    problem::ProblemView,
};
use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use configuration::{
    Editor, Error, ObjectEdit, ObjectEdits, Owner,
    kind::{self, Kind},
};
use model::access::AccessRight::{Manage, Read, Write};
use serde_json::Value;
use series::Scope;
use utoipa_axum::routes;

use crate::{
    access::{Call, Object, RequestContext},
    approvals,
    body::JsonBody,
    config::service,
    error::ApiError,
    path::NamePath,
    query::NoQuery,
    routes::{
        Class::{SelfLimited, Standard},
        Routes,
    },
    state::ApiState,
};
pub(crate) use paging::paging_warnings;
use precondition::Expected;

// Readers see these objects at work anyway, in rules, on-call shifts and reports.
const GET_OBJECTS: Call = Call::scoped("GetObjects", Read);
const GET_OWN_SENSITIVE_OBJECTS: Call = Call::scoped("GetOwnSensitiveObjects", Write);
const GET_SENSITIVE_OBJECTS: Call = Call::unscoped("GetSensitiveObjects", Manage);

macro_rules! list {
    ($handler:ident, $kind:expr, $path:literal, $id:literal) => {
        /// Lists the objects of this kind, with their owners.
        #[utoipa::path(get, path = $path, tag = "configuration", operation_id = $id,
                    responses((status = 200, description = "The objects", body = ObjectsView)))]
        async fn $handler(
            RequestContext(api): RequestContext,
            _: NoQuery,
        ) -> Result<Json<ObjectsView>, ApiError> {
            let mut all = service(&api)?.list(&api.caller().scope().team(), $kind).await?;
            all.retain(|object| is_readable(&api, object));
            let mut warnings = standing_warnings(&api, $kind).await?;
            let with_warnings = |object: &configuration::Object| ObjectView {
                warnings: Vec::from_iter(warnings.remove(&object.name)),
                ..view(object)
            };
            Ok(Json(ObjectsView { items: all.iter().map(with_warnings).collect() }))
        }
    };
}

macro_rules! get {
    ($handler:ident, $kind:expr, $path:literal, $id:literal) => {
        /// Returns an object as a configuration file has it, with its owner. Credentials are hidden.
        #[utoipa::path(get, path = $path, tag = "configuration", operation_id = $id,
            params(("name" = String, Path, description = "Name of the object", pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,200}$")),
            responses((status = 200, description = "The object", body = ObjectView,
                headers(("ETag" = String, description = "For `If-Match`, if the API owns the object")))))]
        async fn $handler(RequestContext(api): RequestContext, NamePath(name): NamePath, _: NoQuery) -> Result<Response, ApiError> {
            let warning = standing_warnings(&api, $kind).await?.remove(name.as_str());
            read(&api, $kind, &name, Vec::new(), Vec::from_iter(warning)).await
        }
    };
}

macro_rules! put {
    ($handler:ident, $kind:expr, $path:literal, $id:literal) => {
        /// Creates or replaces an object. The body is the object as a configuration file has it, and names no files. A
        /// secret is `{"value": …, "origins": […]}`. Returns once every reachable node runs it.
        #[utoipa::path(put, path = $path, tag = "configuration", operation_id = $id,
            params(("name" = String, Path, description = "Name of the object", pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,200}$"), Expected),
            request_body = Object,
            responses(
                (status = 200, description = "The object", body = ObjectView),
                (status = 409, description = "The version does not match, the configuration owns the name, the change would break another object, or there are too many",
                    body = ProblemView, content_type = "application/problem+json"),
                (status = 412, description = "`If-Match` does not match", body = ProblemView, content_type = "application/problem+json"),
                (status = 422, description = "A reachable node cannot run the object", body = ProblemView, content_type = "application/problem+json"),
            ))]
        async fn $handler(
            RequestContext(api): RequestContext,
            NamePath(name): NamePath,
            expected: Expected,
            JsonBody(body): JsonBody,
        ) -> Result<Response, ApiError> {
            let agent_problem = check_agent(&api, &body)?;
            let ChangedObjectsView { nodes, mut warnings, plan, .. } = write(&api, $kind, &name, expected, Some(body)).await?;
            warnings.extend(paging_warnings(&api, $kind, &name).await?);
            warnings.extend(agent_problem.filter(|_| plan.broken_references.is_empty()));
            read(&api, $kind, &name, nodes, warnings).await
        }
    };
}

macro_rules! delete {
    ($handler:ident, $kind:expr, $path:literal, $id:literal) => {
        /// Deletes an object that the API owns.
        #[utoipa::path(delete, path = $path, tag = "configuration", operation_id = $id,
            params(("name" = String, Path, description = "Name of the object", pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,200}$"), Expected),
            responses(
                (status = 204, description = "The object is deleted"),
                (status = 409, description = "The version does not match, the configuration owns the object, or another object refers to it",
                    body = ProblemView, content_type = "application/problem+json"),
                (status = 412, description = "`If-Match` does not match", body = ProblemView, content_type = "application/problem+json"),
            ))]
        async fn $handler(RequestContext(api): RequestContext, NamePath(name): NamePath, expected: Expected) -> Result<StatusCode, ApiError> {
            write(&api, $kind, &name, expected, None).await.map(|_| StatusCode::NO_CONTENT)
        }
    };
}

list!(list_rule_groups, kind::RULE_GROUPS, "/api/v1/rule-groups", "listRuleGroups");
get!(get_rule_group, kind::RULE_GROUPS, "/api/v1/rule-groups/{name}", "getRuleGroup");
put!(put_rule_group, kind::RULE_GROUPS, "/api/v1/rule-groups/{name}", "putRuleGroup");
delete!(delete_rule_group, kind::RULE_GROUPS, "/api/v1/rule-groups/{name}", "deleteRuleGroup");

list!(list_schedules, kind::SCHEDULES, "/api/v1/schedules", "listSchedules");
get!(get_schedule, kind::SCHEDULES, "/api/v1/schedules/{name}", "getSchedule");
put!(put_schedule, kind::SCHEDULES, "/api/v1/schedules/{name}", "putSchedule");
delete!(delete_schedule, kind::SCHEDULES, "/api/v1/schedules/{name}", "deleteSchedule");

list!(list_objectives, kind::OBJECTIVES, "/api/v1/objectives", "listObjectives");
get!(get_objective, kind::OBJECTIVES, "/api/v1/objectives/{name}", "getObjective");
put!(put_objective, kind::OBJECTIVES, "/api/v1/objectives/{name}", "putObjective");
delete!(delete_objective, kind::OBJECTIVES, "/api/v1/objectives/{name}", "deleteObjective");

list!(list_scrape_jobs, kind::SCRAPE_JOBS, "/api/v1/scrape-jobs", "listScrapeJobs");
get!(get_scrape_job, kind::SCRAPE_JOBS, "/api/v1/scrape-jobs/{name}", "getScrapeJob");
put!(put_scrape_job, kind::SCRAPE_JOBS, "/api/v1/scrape-jobs/{name}", "putScrapeJob");
delete!(delete_scrape_job, kind::SCRAPE_JOBS, "/api/v1/scrape-jobs/{name}", "deleteScrapeJob");

list!(list_profiles, kind::PROFILES, "/api/v1/profiles", "listProfiles");
get!(get_profile, kind::PROFILES, "/api/v1/profiles/{name}", "getProfile");
put!(put_profile, kind::PROFILES, "/api/v1/profiles/{name}", "putProfile");
delete!(delete_profile, kind::PROFILES, "/api/v1/profiles/{name}", "deleteProfile");

list!(list_adjustments, kind::ADJUSTMENTS, "/api/v1/adjustments", "listAdjustments");
get!(get_adjustment, kind::ADJUSTMENTS, "/api/v1/adjustments/{name}", "getAdjustment");
put!(put_adjustment, kind::ADJUSTMENTS, "/api/v1/adjustments/{name}", "putAdjustment");
delete!(delete_adjustment, kind::ADJUSTMENTS, "/api/v1/adjustments/{name}", "deleteAdjustment");

list!(list_exceptions, kind::EXCEPTIONS, "/api/v1/exceptions", "listExceptions");
get!(get_exception, kind::EXCEPTIONS, "/api/v1/exceptions/{name}", "getException");
put!(put_exception, kind::EXCEPTIONS, "/api/v1/exceptions/{name}", "putException");
delete!(delete_exception, kind::EXCEPTIONS, "/api/v1/exceptions/{name}", "deleteException");

list!(list_teams, kind::TEAMS, "/api/v1/teams", "listTeams");
get!(get_team, kind::TEAMS, "/api/v1/teams/{name}", "getTeam");
put!(put_team, kind::TEAMS, "/api/v1/teams/{name}", "putTeam");
delete!(delete_team, kind::TEAMS, "/api/v1/teams/{name}", "deleteTeam");

get!(get_status_page, kind::STATUS_PAGES, "/api/v1/status-pages/{name}", "getStatusPage");
put!(put_status_page, kind::STATUS_PAGES, "/api/v1/status-pages/{name}", "putStatusPage");
delete!(delete_status_page, kind::STATUS_PAGES, "/api/v1/status-pages/{name}", "deleteStatusPage");

list!(list_secrets, kind::SECRETS, "/api/v1/secrets", "listSecrets");
get!(get_secret, kind::SECRETS, "/api/v1/secrets/{name}", "getSecret");
put!(put_secret, kind::SECRETS, "/api/v1/secrets/{name}", "putSecret");
delete!(delete_secret, kind::SECRETS, "/api/v1/secrets/{name}", "deleteSecret");

get!(get_receiver, kind::RECEIVERS, "/api/v1/receivers/{name}", "getReceiver");

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, GET_OBJECTS, routes!(list_rule_groups));
    routes.add(Standard, GET_OBJECTS, routes!(get_rule_group));
    routes.add(Standard, GET_OBJECTS, routes!(list_schedules));
    routes.add(Standard, GET_OBJECTS, routes!(get_schedule));
    routes.add(Standard, GET_OBJECTS, routes!(list_objectives));
    routes.add(Standard, GET_OBJECTS, routes!(get_objective));
    routes.add(Standard, GET_OBJECTS, routes!(list_profiles));
    routes.add(Standard, GET_OBJECTS, routes!(get_profile));
    routes.add(Standard, GET_OBJECTS, routes!(list_adjustments));
    routes.add(Standard, GET_OBJECTS, routes!(get_adjustment));
    routes.add(Standard, GET_OBJECTS, routes!(list_exceptions));
    routes.add(Standard, GET_OBJECTS, routes!(get_exception));
    routes.add(Standard, GET_OBJECTS, routes!(list_teams));
    routes.add(Standard, GET_OBJECTS, routes!(get_team));
    routes.add(Standard, GET_OWN_SENSITIVE_OBJECTS, routes!(list_scrape_jobs));
    routes.add(Standard, GET_OWN_SENSITIVE_OBJECTS, routes!(get_scrape_job));
    routes.add(Standard, GET_OBJECTS, routes!(get_status_page));
    routes.add(Standard, GET_OWN_SENSITIVE_OBJECTS, routes!(list_secrets));
    routes.add(Standard, GET_OWN_SENSITIVE_OBJECTS, routes!(get_secret));
    routes.add(Standard, GET_OWN_SENSITIVE_OBJECTS, routes!(get_receiver));

    // A write waits for every node, with timeouts of its own.
    let mut add = |call, handler| routes.add(SelfLimited, Call::scoped(call, Write), handler);
    add("ChangeObjects", routes!(batch::change_objects));
    add("PutRuleGroup", routes!(put_rule_group));
    add("DeleteRuleGroup", routes!(delete_rule_group));
    add("PutSchedule", routes!(put_schedule));
    add("DeleteSchedule", routes!(delete_schedule));
    add("PutObjective", routes!(put_objective));
    add("DeleteObjective", routes!(delete_objective));
    add("PutProfile", routes!(put_profile));
    add("DeleteProfile", routes!(delete_profile));
    add("PutAdjustment", routes!(put_adjustment));
    add("DeleteAdjustment", routes!(delete_adjustment));
    add("PutException", routes!(put_exception));
    add("DeleteException", routes!(delete_exception));
    add("PutTeam", routes!(put_team));
    add("DeleteTeam", routes!(delete_team));

    add("PutScrapeJob", routes!(put_scrape_job));
    add("DeleteScrapeJob", routes!(delete_scrape_job));
    add("PutStatusPage", routes!(put_status_page));
    add("DeleteStatusPage", routes!(delete_status_page));
    add("PutSecret", routes!(put_secret));
    add("DeleteSecret", routes!(delete_secret));
}

/// Returns the caller's rights on objects.
pub(crate) fn editor(api: &ApiState) -> Editor {
    let is_admin = api.caller().authorize(GET_SENSITIVE_OBJECTS).is_ok();
    Editor { scope: api.caller().scope().team(), is_admin }
}

/// Returns the caller's rights on one kind. An operator without a selector may change every dashboard, and the limits
/// of every resource.
pub(crate) fn editor_of(api: &ApiState, kind: &Kind) -> Editor {
    let mut editor = editor(api);
    let is_open = kind == kind::DASHBOARDS || kind == kind::ADJUSTMENTS;
    editor.is_admin |= is_open && editor.scope.is_all();
    editor
}

/// The settings of these kinds name internal servers, so only those who may change them can read them.
fn is_readable(api: &ApiState, object: &configuration::Object) -> bool {
    ![kind::RECEIVERS, kind::SCRAPE_JOBS, kind::SECRETS].contains(&object.kind)
        || editor(api).manages(&object.scope())
}

/// Returns the warnings that can arise long after an object was saved, by its name.
async fn standing_warnings(
    api: &ApiState,
    kind: &Kind,
) -> Result<BTreeMap<String, String>, ApiError> {
    if kind != kind::ADJUSTMENTS {
        return Ok(BTreeMap::new());
    }
    let with_warning = |name: String| {
        let warning = format!("the adjustment {name} applies to no resource now");
        (name, warning)
    };
    Ok(service(api)?.unused_adjustments().await?.into_iter().map(with_warning).collect())
}

/// Rejects a scrape job for another team's agent. Returns a warning if its agent cannot scrape now.
fn check_agent(api: &ApiState, object: &Value) -> Result<Option<String>, ApiError> {
    let Some(agent) = object["probe_agent"].as_str() else { return Ok(None) };
    crate::resources::admission::require_own_agent(api, &model::agent::agent_id(agent))
        .map_err(|detail| ApiError::new(crate::error::Kind::Forbidden, detail))?;
    Ok(api.hooks().agents.as_ref().and_then(|hub| hub.why_no_scrapes(agent)))
}

/// Formats the scope of an object for a response.
pub(crate) fn scope_text(scope: &Scope) -> Option<String> {
    (!scope.is_all()).then(|| scope.to_string())
}

pub(crate) fn ownership(owner: &Owner) -> Ownership {
    Ownership {
        managed_by: owner.managed_by().to_owned(),
        declared_in: owner.declared_in().map(str::to_owned),
        version: owner.version().map(str::to_owned),
    }
}

/// Returns the owner and the scope of each object of a kind that the caller can see, by name.
pub(crate) async fn owners(
    api: &ApiState,
    kind: &'static Kind,
) -> Result<BTreeMap<String, (Ownership, Option<String>)>, ApiError> {
    let Some(configuration) = &api.hooks().configuration else { return Ok(BTreeMap::new()) };
    let all = configuration.list(&api.caller().scope().team(), kind).await?;
    let facts =
        |object: &configuration::Object| (ownership(&object.owner), scope_text(&object.scope()));
    Ok(all.iter().map(|object| (object.name.clone(), facts(object))).collect())
}

pub(crate) fn view(object: &configuration::Object) -> ObjectView {
    let settings = object.settings().into_iter().collect();
    ObjectView {
        name: object.name.clone(),
        owner: ownership(&object.owner),
        nodes: Vec::new(),
        warnings: Vec::new(),
        settings,
    }
}

async fn read(
    api: &ApiState,
    kind: &'static Kind,
    name: &str,
    nodes: Vec<NodeView>,
    warnings: Vec<String>,
) -> Result<Response, ApiError> {
    let object = service(api)?.get(&api.caller().scope().team(), kind, name).await?;
    if !is_readable(api, &object) {
        api.caller().authorize(GET_SENSITIVE_OBJECTS)?;
    }
    let etag = object.owner.version().map(precondition::etag);
    Ok((etag, Json(ObjectView { nodes, warnings, ..view(&object) })).into_response())
}

/// Saves an object, or deletes it for `None`.
pub(crate) async fn write(
    api: &ApiState,
    kind: &'static Kind,
    name: &str,
    expected: Expected,
    body: Option<Value>,
) -> Result<ChangedObjectsView, ApiError> {
    let precondition = expected.precondition(body.as_ref())?;
    let edits = vec![ObjectEdit { name: name.to_owned(), body, precondition }];
    let outcome = commit(api, ObjectEdits { kind, edits, dry_run: false }).await?;
    outcome.map_err(|error| expected.error(error))
}

/// Makes the edits, once they are approved if their kind needs that.
pub(crate) async fn commit(
    api: &ApiState,
    edits: ObjectEdits,
) -> Result<Result<ChangedObjectsView, Error>, ApiError> {
    if !edits.dry_run && approvals::covers(api, edits.kind) {
        // No one is asked to approve a change that is invalid, or that the caller may not make.
        let trial = ObjectEdits { dry_run: true, ..edits.clone() };
        match execute(api, trial).await? {
            Ok(tried) => Box::pin(approval::require(api, &edits, &tried.plan)).await?,
            Err(error) => return Ok(Err(error)),
        }
    }
    execute(api, edits).await
}

async fn execute(
    api: &ApiState,
    edits: ObjectEdits,
) -> Result<Result<ChangedObjectsView, Error>, ApiError> {
    let audit =
        |name: &str, [before, after]: [Value; 2]| api.audit_record(Object { name, before, after });
    let editor = editor_of(api, edits.kind);
    let written = Box::pin(service(api)?.write(&editor, edits, audit)).await;
    Ok(written.map_err(|mut error| {
        // These can name the checks that use a secret.
        let redact = |text: &mut String| api.caller().scope().redact_text(api.shards(), text);
        match &mut error {
            Error::Conflict(detail) => redact(detail),
            Error::Rejected(_, problems) => problems.iter_mut().for_each(redact),
            _ => {}
        }
        error
    }))
}

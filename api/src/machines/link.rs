//! `…/machines/{name}/views/{id}`: joins a resource to a machine, or separates a view from it.
//!
//! Invariant: no declaration changes, so this works whether a file, a source or the API owns the resource.

use std::{collections::BTreeMap, sync::Arc};

use api_types::{machines::MachineView, problem::ProblemView};
use axum::{Json, response::Response};
use model::{
    Resource, ResourceId,
    machine::{
        Link, Links, MACHINE_RULES, Machine, Machines, Match, Membership, is_view, owner_of,
    },
};
use raft::Consistency;
use serde_json::json;
use store::{EditError, machines::LINKS};

use super::{catch_up, find, view::with_runs};
use crate::{
    access::{Object, RequestContext},
    error::{ApiError, Kind},
    headers::no_content,
    path::TwoNames,
    query::NoQuery,
    resources::not_found,
    state::ApiState,
};

/// Bounds the links that one change rewrites.
const MAX_VIEWS: usize = 100;
/// The number of stale links that one change deletes, which is far more than it adds.
const MAX_SWEPT: usize = 100;

/// The state in which a resource is joined or separated.
struct Situation {
    links: Links,
    machines: Arc<Machines>,
    /// The machine in the path, as the caller sees it.
    machine: Machine,
    resource: Arc<Resource>,
}

/// Joins a resource to a machine. It leaves the machine that it was a view of.
#[utoipa::path(
    put, path = "/api/v1/machines/{name}/views/{id}", tag = "resources", operation_id = "joinMachine",
    params(
        ("name" = String, Path, description = "The machine's name, or the id of one of its views", min_length = 1, max_length = 200, pattern = "^[^\\x00-\\x1F\\x7F-\\x9F]+$"),
        ("id" = String, Path, description = "Resource id", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
    ),
    responses(
        (status = 200, description = "The machine after the change", body = MachineView),
        (status = 409, description = "The resource declares its `machine`, or belongs to another team", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn join_machine(
    RequestContext(api): RequestContext,
    TwoNames(name, id): TwoNames,
    _: NoQuery,
) -> Result<Json<MachineView>, ApiError> {
    let situation = Situation::read(&api, &name, &id).await?;
    if situation.machine.view(situation.resource.id()).is_some() {
        return Ok(Json(with_runs(&api, &situation.machine)));
    }
    let anchor = situation.anchor(&api)?;
    let link = Link::new(&situation.resource, Some(anchor.clone()));
    let machines = situation.move_to(&api, Some(link)).await?;
    let machine = find(&api, &machines, anchor.as_str())?;
    if machine.view(situation.resource.id()).is_none() {
        return Err(conflict(format!(
            "{id} is tied to a view of another team, and has not joined"
        )));
    }
    Ok(Json(with_runs(&api, &machine)))
}

/// Separates a view from its machine. It is not matched to any machine until it is joined to one.
#[utoipa::path(
    delete, path = "/api/v1/machines/{name}/views/{id}", tag = "resources", operation_id = "separateView",
    params(
        ("name" = String, Path, description = "The machine's name, or the id of one of its views", min_length = 1, max_length = 200, pattern = "^[^\\x00-\\x1F\\x7F-\\x9F]+$"),
        ("id" = String, Path, description = "Resource id", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
    ),
    responses(
        (status = 204, description = "The view is separated"),
        (status = 409, description = "The resource declares its `machine`", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn separate_view(
    RequestContext(api): RequestContext,
    TwoNames(name, id): TwoNames,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let situation = Situation::read(&api, &name, &id).await?;
    let resource = &situation.resource;
    let Some(view) = situation.machine.view(resource.id()) else {
        return Err(ApiError::new(Kind::NotFound, format!("{id} is not a view of {name}")));
    };
    let is_paired = matches!(view.matched_by, Match::Paired(_));
    require_undeclared(resource)?;
    // Without its link, a resource such as a service is no view at all.
    let link = (is_view(resource) || is_paired).then(|| Link::new(resource, None));
    situation.move_to(&api, link).await?;
    Ok(no_content(&api))
}

impl Situation {
    async fn read(api: &ApiState, name: &str, id: &str) -> Result<Self, ApiError> {
        let id =
            ResourceId::new(id).map_err(|error| ApiError::invalid_at("{id}", error.to_string()))?;
        let shards = api.shards();
        shards.meta_barrier().await?;
        if shards.rules_version() < MACHINE_RULES {
            let detail = "a node runs an older version, which knows no machines; upgrade all nodes";
            return Err(conflict(detail.to_owned()));
        }
        // The links come before the rows, so that none looks stale because this node has not seen its resource yet.
        let links = shards.machine_links();
        catch_up(api, Consistency::Linearizable).await?;
        let machines = current_machines(api).await?;
        let machine = find(api, &machines, name)?;
        let resource = shards.local_resource(&id);
        let resource = resource.filter(|row| api.caller().scope().contains(&row.spec));
        Ok(Self { links, machines, machine, resource: resource.ok_or_else(|| not_found(&id))? })
    }

    /// Returns the view to which the resource is linked when it joins, or the reason why it cannot.
    fn anchor(&self, api: &ApiState) -> Result<ResourceId, ApiError> {
        require_undeclared(&self.resource)?;
        let id = self.resource.id();
        let Machine { name, views } = &self.machine;
        let first = views.first().and_then(|view| api.shards().local_resource(&view.id));
        let first = first.ok_or_else(modified)?;
        if first.spec.machine == Some(Membership::Alone) {
            let other = first.id();
            return Err(conflict(format!("{other} declares `machine: false`; remove that first")));
        }
        let all = self.machines.of(first.id()).map_or(views, |whole| &whole.views);
        let team = owner_of(&self.resource, &api.shards().teams());
        if !team.is_empty()
            && all.iter().any(|view| !["", team.as_str()].contains(&view.owner.as_str()))
        {
            return Err(conflict(format!("{id} and the machine {name} belong to different teams")));
        }
        if all.len() >= MAX_VIEWS {
            let detail =
                format!("{name} has {MAX_VIEWS} views; use `depends_on` for what runs on it");
            return Err(ApiError::new(Kind::Unprocessable, detail));
        }
        Ok(first.id().clone())
    }

    /// Stores the resource's link, or deletes it for `None`. Returns the machines after that.
    async fn move_to(&self, api: &ApiState, link: Option<Link>) -> Result<Arc<Machines>, ApiError> {
        if link.is_some() {
            self.check_share(api)?;
        }
        let id = self.resource.id();
        let former = find(api, &self.machines, id.as_str()).ok().filter(|it| it.view(id).is_some());
        let is_joining = link.as_ref().is_some_and(|link| link.with.is_some());
        let audit = api.audit_record(Object {
            name: id.as_str(),
            before: json!({"machine": former.as_ref().map(|machine| &machine.name)}),
            after: json!({"machine": is_joining.then_some(&self.machine.name)}),
        });
        let mut changes: BTreeMap<ResourceId, Option<Link>> = self.stale_links(api).collect();
        if let Some(former) = former {
            let relinked = former.relink_without(id, &self.links);
            changes.extend(relinked.into_iter().map(|(other, link)| (other, Some(link))));
        }
        changes.insert(id.clone(), link);

        let names = changes.keys().map(ToString::to_string).collect();
        let batch = LINKS.edit_all(api.shards(), names).await?;
        for (record, id) in batch.before().zip(changes.keys()) {
            if record.and_then(|record| record.decode().ok()).as_ref() != self.links.get(id) {
                return Err(modified());
            }
        }
        let after: Vec<Option<Link>> = changes.into_values().collect();
        batch.swap(&after, Vec::from_iter(audit)).await.map_err(edit_error)?;
        current_machines(api).await
    }

    /// Fails if the caller's team has used its quarter of the links on other resources.
    fn check_share(&self, api: &ApiState) -> Result<(), ApiError> {
        let shards = api.shards();
        let team = shards.teams().account_of(api.caller().scope().selector());
        let max = LINKS.limits.records / 4;
        let others = self.links.keys().filter(|id| *id != self.resource.id());
        let rows = others.filter_map(|id| shards.local_resource(id));
        if team.is_empty() || rows.filter(|row| team.matches(&row.owner_labels())).count() < max {
            return Ok(());
        }
        let detail = format!(
            "{max} resources of {team} are joined or separated by hand; declare `machine` instead"
        );
        Err(ApiError::new(Kind::LimitReached, detail))
    }

    /// Iterates over the deletions of links that can have no effect, whoever has made them.
    fn stale_links(&self, api: &ApiState) -> impl Iterator<Item = (ResourceId, Option<Link>)> {
        let shards = api.shards();
        let teams = shards.teams();
        let stale = self.links.iter().filter(move |(id, link)| {
            let other = link.with.as_ref().and_then(|other| shards.local_resource(other));
            shards
                .local_resource(id)
                .is_none_or(|row| !link.applies(&row, other.as_deref(), &teams))
        });
        stale.take(MAX_SWEPT).map(|(id, _)| (id.clone(), None))
    }
}

async fn current_machines(api: &ApiState) -> Result<Arc<Machines>, ApiError> {
    let shards = api.shards().clone();
    let grouped = tokio::task::spawn_blocking(move || shards.current_machines()).await;
    grouped.map_err(|error| ApiError::new(Kind::Internal, error.to_string()))
}

fn require_undeclared(resource: &Resource) -> Result<(), ApiError> {
    let Some(declared) = &resource.spec.machine else { return Ok(()) };
    let id = resource.id();
    let value = declared.name().unwrap_or("false");
    Err(conflict(format!(
        "{id} declares `machine: {value}`, which takes precedence; change it where the resource is declared"
    )))
}

fn conflict(detail: String) -> ApiError {
    ApiError::new(Kind::Conflict, detail)
}

fn modified() -> ApiError {
    conflict("the machine was changed at the same time; retry the request".to_owned())
}

fn edit_error(error: EditError) -> ApiError {
    match error {
        EditError::Modified => modified(),
        EditError::Limit(_) => ApiError::new(
            Kind::LimitReached,
            format!(
                "{} resources are joined or separated by hand; declare `machine` instead",
                LINKS.limits.records
            ),
        ),
        EditError::Audit(error) => error.into(),
        EditError::Propose(error) => error.into(),
    }
}

//! `GET /api/v1/analysis/impact`: the consequences if a resource, a node or a zone were down.
//!
//! Invariant: the outage is simulated on all resources, but the response names and counts only those in the caller's
//! scope, and does not depend on the health or maintenance of the others.

mod reason;

use std::{collections::BTreeSet, time::Duration};

use analysis::impact::{Affected, Effect, assume_down, simulate};
use api_types::{
    impact::{AffectedResourceView, ImpactView},
    problem::ProblemView,
};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{HealthStatus, Resource, ResourceId, ResourceType, WallTime, selector::Selector};
use raft::MaintenanceView;
use tokio::{task::spawn_blocking, time::timeout};

use super::topology::Topology;
use crate::{
    access::{AccessScope, RequestContext},
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, number, text},
    resources::not_found,
};

const DEFAULT_LIMIT: u64 = 100;
const MAX_LIMIT: u64 = 1_000;
const MAX_SELECTED_IDS: usize = 20;
/// 253 characters of up to four bytes.
const MAX_NAME_BYTES: usize = 4 * 253;
/// Reading the maintenance windows may need a quorum, which an outage may have taken away.
const WINDOWS_TIMEOUT: Duration = Duration::from_secs(1);
const ZONE_LABELS: [&str; 2] = ["zone", "topology.kubernetes.io/zone"];

/// Lists what would be down, degraded or unmonitored if the selected resources were down. The selections add up, as in
/// a maintenance window.
#[utoipa::path(
    get, path = "/api/v1/analysis/impact", tag = "analysis", operation_id = "getImpact",
    params(
        ("resource_id" = Option<String>, Query, description = "Resource id. Separate several with commas", pattern = "^[A-Za-z0-9._:@-]{1,200}(,[A-Za-z0-9._:@-]{1,200})*$"),
        ("node" = Option<String>, Query, description = "Name or id of a Kubernetes node or a host", min_length = 1, max_length = 253),
        ("zone" = Option<String>, Query, description = "Value of the label `zone` or `topology.kubernetes.io/zone`", min_length = 1, max_length = 253),
        ("selector" = Option<String>, Query, description = "Label selector, such as `team=shop`", format = "label-selector", max_length = 8192),
        ("from" = Option<String>, Query, description = "Start of the outage. Resources in a maintenance window that overlaps the outage count as down already. Default: now", format = DateTime),
        ("to" = Option<String>, Query, description = "End of the outage. Default: its start", format = DateTime),
        ("limit" = Option<u64>, Query, description = "Maximum number of listed resources. Default: 100", minimum = 1, maximum = 1_000),
    ),
    responses(
        (status = 200, description = "The impact", body = ImpactView),
        (status = 404, description = "There is no such resource, node or zone", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "No parameter selects resources", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_impact(
    RequestContext(api): RequestContext,
    query: Query,
) -> Result<Response, ApiError> {
    let request = Request::read(query)?;
    let stamp = Stamp::replicated(api.local_revision(), api.shards());
    let windows = timeout(WINDOWS_TIMEOUT, api.shards().maintenance()).await;
    let mut windows = windows.ok().and_then(Result::ok).map(|all| all.value).unwrap_or_default();
    let from = request.from.unwrap_or(api.shards().now());
    let to = request.to.unwrap_or(from).max(WallTime(from.0.saturating_add(1)));
    windows.retain(|one| one.window.starts_at < to && from < one.window.ends_at);
    let run = move || {
        let mut topology = Topology::read(api.shards());
        mark_unavailable(&mut topology, &windows, api.caller().scope());
        request.run(&topology, api.caller().scope())
    };
    let failed = |_| ApiError::new(Kind::Internal, "cannot compute the impact");
    Ok((stamp, Json(spawn_blocking(run).await.map_err(failed)??)).into_response())
}

/// Takes the resources in maintenance, and those that need them, out of the redundancy. Resources outside the scope count
/// as working, because the result would otherwise reveal their state.
fn mark_unavailable(topology: &mut Topology, windows: &[MaintenanceView], scope: &AccessScope) {
    let mut planned = Vec::new();
    for (at, (row, component)) in topology.rows.iter().zip(&mut topology.components).enumerate() {
        let labels = &row.spec.labels;
        let covers = |one: &MaintenanceView| {
            one.window.covers(row.id(), labels)
                && one.within.matches(labels)
                && one.window.name != model::pause::window_name(row.id())
        };
        let is_in_maintenance = component.is_down && row.status() == HealthStatus::Maintenance;
        if !scope.includes(labels) {
            component.is_down = false;
        } else if is_in_maintenance || windows.iter().any(covers) {
            planned.push(at);
        }
    }
    assume_down(&mut topology.components, &planned);
}

struct Request {
    ids: BTreeSet<ResourceId>,
    node: Option<String>,
    zone: Option<String>,
    selector: Option<Selector>,
    from: Option<WallTime>,
    to: Option<WallTime>,
    limit: usize,
}

impl Request {
    fn read(mut query: Query) -> Result<Self, ApiError> {
        let ids = |list: &str| list.split(',').map(ResourceId::new).collect::<Result<Vec<_>, _>>();
        let time = |text: &str| {
            WallTime::parse_rfc3339(text)
                .ok_or("expected an RFC 3339 time such as 2027-01-31T22:00:00Z")
        };
        let request = Self {
            ids: query.take_all("resource_id", ids),
            node: query.take("node", text(MAX_NAME_BYTES)),
            zone: query.take("zone", text(MAX_NAME_BYTES)),
            selector: query.take("selector", str::parse),
            from: query.take("from", time),
            to: query.take("to", time),
            limit: query.take("limit", number(1, MAX_LIMIT)).unwrap_or(DEFAULT_LIMIT) as usize,
        };
        query.finish()?;
        let Self { ids, node, zone, selector, .. } = &request;
        if ids.is_empty() && node.is_none() && zone.is_none() && selector.is_none() {
            let detail = "nothing is selected; set `resource_id`, `node`, `zone` or `selector`";
            return Err(ApiError::new(Kind::Unprocessable, detail));
        }
        Ok(request)
    }

    fn run(&self, topology: &Topology, scope: &AccessScope) -> Result<ImpactView, ApiError> {
        let selected = self.select(topology, scope)?;
        let mut all = simulate(&topology.components, &selected);
        all.retain(|one| scope.includes(&topology.rows[one.component].spec.labels));
        // The pods of a node would push the workloads and services, which matter more, off the list.
        all.sort_by_key(|one| {
            topology.rows[one.component].spec.resource_type == ResourceType::KubernetesPod
        });
        let count = |effect| all.iter().filter(|one| one.effect == effect).count();
        let id = |at: &usize| topology.rows[*at].id().to_string();
        Ok(ImpactView {
            selected: selected.len(),
            selected_ids: selected.iter().take(MAX_SELECTED_IDS).map(id).collect(),
            down: count(Effect::Down),
            degraded: count(Effect::Degraded),
            unmonitored: count(Effect::Unmonitored),
            affected: all.iter().take(self.limit).map(|one| view(one, topology, scope)).collect(),
        })
    }

    /// Returns the positions of the resources that are assumed to be down.
    fn select(&self, topology: &Topology, scope: &AccessScope) -> Result<Vec<usize>, ApiError> {
        let is_visible = |at: &usize| scope.includes(&topology.rows[*at].spec.labels);
        let matching = |matches: &dyn Fn(&Resource) -> bool| -> Vec<usize> {
            (0..topology.rows.len())
                .filter(|at| matches(&topology.rows[*at]) && is_visible(at))
                .collect()
        };
        let require = |found: Vec<usize>, detail: String| {
            if found.is_empty() { Err(ApiError::new(Kind::NotFound, detail)) } else { Ok(found) }
        };
        let mut all = BTreeSet::new();
        for id in &self.ids {
            all.insert(
                topology.position(id.as_str()).filter(is_visible).ok_or_else(|| not_found(id))?,
            );
        }
        if let Some(name) = &self.node {
            let detail = format!("there is no Kubernetes node or host named {name:?}");
            all.extend(require(matching(&|row| is_node(row, name)), detail)?);
        }
        if let Some(zone) = &self.zone {
            let detail =
                format!("no resource has {zone:?} in its label {}", ZONE_LABELS.join(" or "));
            all.extend(require(matching(&|row| is_in_zone(row, zone)), detail)?);
        }
        if let Some(selector) = &self.selector {
            all.extend(matching(&|row| selector.matches(&row.spec.labels)));
        }
        Ok(all.into_iter().collect())
    }
}

fn is_node(row: &Resource, name: &str) -> bool {
    matches!(row.spec.resource_type, ResourceType::KubernetesNode | ResourceType::Host)
        && (row.spec.name == name || row.id().as_str() == name)
}

fn is_in_zone(row: &Resource, zone: &str) -> bool {
    ZONE_LABELS.iter().any(|key| row.spec.labels.get(key).is_some_and(|value| &**value == zone))
}

fn view(affected: &Affected, topology: &Topology, scope: &AccessScope) -> AffectedResourceView {
    let (row, through) = (&topology.rows[affected.component], &topology.rows[affected.through.on]);
    let through = scope.includes(&through.spec.labels).then(|| through.id().to_string());
    let effect = match affected.effect {
        Effect::Down => "down",
        Effect::Degraded => "degraded",
        Effect::Unmonitored => "unmonitored",
    };
    AffectedResourceView {
        resource_id: row.id().to_string(),
        resource_type: row.spec.resource_type.as_str().to_owned(),
        effect: effect.to_owned(),
        reason: reason::describe(affected, through.as_deref(), topology, scope),
        through,
    }
}

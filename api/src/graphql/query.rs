//! The GraphQL query root.

use api_types::{
    alerting::IncidentView, coverage::CoverageView, maintenance::WindowView, schema::Health,
    situation::SituationView,
};
use async_graphql::{Context, InputObject, Object, Result, SimpleObject};
use model::HealthStatus;
use raft::Consistency;

use super::{
    authorized,
    limits::{READ, SCAN, list, report},
    resource::Resource,
};
use crate::{
    alerting::{self, LIST_ALERTS},
    coverage::{GET_COVERAGE, compute_report, coverage_view},
    error::Kind,
    maintenance::{self, LIST_MAINTENANCE, view::window_view},
    query::Query as Parameters,
    resources::{GET_RESOURCE, LIST_RESOURCES, find, read_page},
    situation::{self, GET_SITUATION},
};

/// Selects resources. All conditions must match; a list matches if any of its values does.
#[derive(Default, InputObject)]
pub(super) struct ResourceFilter {
    /// Resource types, such as `HOST`.
    resource_type: Option<Vec<String>>,
    health_status: Option<Vec<Health>>,
    namespace: Option<Vec<String>>,
    region: Option<Vec<String>>,
    cluster_id: Option<Vec<String>>,
    /// `config`, `api` or a source's id.
    managed_by: Option<Vec<String>>,
    /// A selector in Kubernetes syntax, such as `team=shop,!test`.
    labels: Option<String>,
    /// Name prefix.
    name: Option<String>,
}

impl ResourceFilter {
    /// Converts the filter to REST query parameters.
    pub(super) fn pairs(self) -> impl Iterator<Item = (&'static str, String)> {
        let name = |health: Health| HealthStatus::from(health).as_str().to_owned();
        let all = [
            ("resource_type", self.resource_type),
            ("health_status", self.health_status.map(|all| all.into_iter().map(name).collect())),
            ("namespace", self.namespace),
            ("region", self.region),
            ("cluster_id", self.cluster_id),
            ("managed_by", self.managed_by),
            ("labels", self.labels.map(|one| vec![one])),
            ("name", self.name.map(|one| vec![one])),
        ];
        all.into_iter()
            .flat_map(|(name, all)| all.into_iter().flatten().map(move |one| (name, one)))
    }
}

/// A page of resources, sorted by id.
#[derive(SimpleObject)]
struct ResourcePage {
    nodes: Vec<Resource>,
    /// Value of `after` for the next page; null on the last page. A short page is not necessarily the last.
    next: Option<String>,
    /// Cursor from which to watch for changes after the list. Use the one from the last page.
    cursor: String,
}

pub(super) struct Query;

#[Object]
impl Query {
    /// The resource with this id; null if it does not exist.
    #[graphql(complexity = "READ + child_complexity")]
    async fn resource(
        &self,
        context: &Context<'_>,
        id: String,
        #[graphql(
            default,
            desc = "Read from this node's replica, which also works without a quorum."
        )]
        stale: bool,
    ) -> Result<Option<Resource>> {
        let api = authorized(context, GET_RESOURCE)?;
        let consistency = if stale { Consistency::Stale } else { Consistency::Linearizable };
        match find(api, &id.parse()?, consistency).await {
            Ok((_, row)) => Ok(Some(Resource(row))),
            Err(error) if error.kind() == Kind::NotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// A page of resources.
    #[graphql(complexity = "10 * READ + list(first, child_complexity)")]
    async fn resources(
        &self,
        context: &Context<'_>,
        filter: Option<ResourceFilter>,
        #[graphql(default = 100, validator(minimum = 1, maximum = 5_000))] first: i32,
        after: Option<String>,
        #[graphql(
            default,
            desc = "Read from this node's replica, which also works without a quorum."
        )]
        stale: bool,
    ) -> Result<ResourcePage> {
        let page = [
            ("limit", first.to_string()),
            ("continue", after.unwrap_or_default()),
            ("consistency", if stale { "stale" } else { "" }.to_owned()),
        ];
        let question = Parameters::of(filter.unwrap_or_default().pairs().chain(page));
        let found = read_page(authorized(context, LIST_RESOURCES)?, question).await?;
        Ok(ResourcePage {
            nodes: found.rows.into_iter().map(Resource).collect(),
            next: found.position.next.map(|next| next.token()),
            cursor: found.position.cursor.to_string(),
        })
    }

    /// Current problems, grouped by root cause.
    #[graphql(complexity = "report(SCAN, 100, child_complexity)")]
    async fn situation(&self, context: &Context<'_>) -> Result<SituationView> {
        Ok(situation::current(authorized(context, GET_SITUATION)?).await?)
    }

    /// Outcomes of the scheduled checks of all resources.
    #[graphql(complexity = "SCAN")]
    async fn coverage(
        &self,
        context: &Context<'_>,
        #[graphql(default = "1h")] since: String,
    ) -> Result<Option<CoverageView>> {
        let question = Parameters::of([("since", since)]);
        Ok(Some(coverage_view(
            compute_report(authorized(context, GET_COVERAGE)?, question).await?.1,
        )))
    }

    /// The maintenance windows.
    #[graphql(complexity = "report(SCAN, 100, child_complexity)")]
    async fn maintenance(&self, context: &Context<'_>) -> Result<Option<Vec<WindowView>>> {
        let api = authorized(context, LIST_MAINTENANCE)?;
        let (_, all) = maintenance::all(api).await?;
        Ok(Some(all.into_iter().map(|window| window_view(api, window)).collect()))
    }

    /// Incidents, newest first.
    #[graphql(complexity = "SCAN + list(first, child_complexity)")]
    async fn incidents(
        &self,
        context: &Context<'_>,
        #[graphql(default, desc = "Return only unresolved incidents.")] open: bool,
        #[graphql(default = 100, validator(minimum = 1, maximum = 1_000))] first: i32,
    ) -> Result<Option<Vec<IncidentView>>> {
        let api = authorized(context, LIST_ALERTS)?;
        Ok(Some(alerting::incidents(api, open, usize::try_from(first)?).await?))
    }

    /// An incident with its timeline.
    #[graphql(complexity = "report(SCAN, 100, child_complexity)")]
    async fn incident(&self, context: &Context<'_>, id: u64) -> Result<Option<IncidentView>> {
        let api = authorized(context, LIST_ALERTS)?;
        let found = alerting::pager(api)?.incident(&api.caller().scope().team(), id).await;
        let found = found.map_err(crate::error::ApiError::from)?;
        Ok(found.map(|(incident, similar)| IncidentView::detailed(incident, &similar)))
    }
}

//! `GET /api/v1/analysis/recommendations`: the leader's latest recommendations, and the waste that cloud sources report.
//!
//! Invariant: a caller with a selector sees only recommendations for its own resources.

mod savings;
mod view;
mod waste;

use std::collections::BTreeSet;

use api_types::recommendations::{RecommendationListView, RecommendationView};
use axum::Json;
use model::ResourceId;

use crate::{
    access::RequestContext,
    actions::applied_runs,
    error::ApiError,
    query::{Query, number, text},
    state::ApiState,
};
use savings::Prices;
use view::recommendation_view;

const KINDS: [&str; 4] = ["failure", "requests", "size", "waste"];
const DEFAULT_LIMIT: u64 = 100;
const MAX_LIMIT: u64 = 5_000;
const MAX_NAME_BYTES: usize = 256;

/// Lists signs of coming failure, better sizes for workloads, hosts and containers, and idle or oversized cloud resources.
#[utoipa::path(
    get, path = "/api/v1/analysis/recommendations", tag = "analysis", operation_id = "listRecommendations",
    params(
        ("kind" = Option<String>, Query, description = "Only these kinds, separated by commas", pattern = "^(failure|requests|size|waste)(,(failure|requests|size|waste))*$"),
        ("cluster" = Option<String>, Query, description = "Only this Kubernetes cluster", pattern = "^[!-~]{1,256}$"),
        ("namespace" = Option<String>, Query, description = "Only this namespace", pattern = "^[!-~]{1,256}$"),
        ("resource_id" = Option<String>, Query, description = "Only this resource", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("limit" = Option<u64>, Query, description = "Maximum number of recommendations. Default: 100", minimum = 1, maximum = 5_000),
    ),
    responses((status = 200, description = "The recommendations", body = RecommendationListView))
)]
pub(crate) async fn list_recommendations(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Json<RecommendationListView>, ApiError> {
    let filter = Filter::read(&mut query);
    let limit = query.take("limit", number(1, MAX_LIMIT)).unwrap_or(DEFAULT_LIMIT);
    query.finish()?;
    let latest = super::analyzer(&api)?.recommendations().await?;
    let (waste, mut warnings) =
        if filter.has_kind("waste") { waste::list(&api).await } else { Default::default() };
    warnings.extend(latest.warning);
    let mut prices = Prices::default();
    if filter.has_kind("requests") && !latest.footprints.is_empty() {
        match Prices::read(&api).await {
            Ok(found) => prices = found,
            Err(error) => warnings.push(format!("requests have no prices: {}", error.detail())),
        }
    }
    let applied = filter.is_empty().then(|| applied_runs(&api));
    let applied = applied.and_then(|runs| prices.of_runs(&runs, &latest.footprints));
    let all = latest.items.into_iter().map(|one| recommendation_view(one, &prices)).chain(waste);
    let mut all: Vec<_> = all.filter(|one| filter.matches(one) && is_visible(&api, one)).collect();
    all.sort_by_key(|one| (one.severity != "warning", one.finding == "not_enough_data"));
    let (computed_at, total) = (latest.computed_at.map(|time| time.to_string()), all.len());
    all.truncate(limit as usize);
    Ok(Json(RecommendationListView { computed_at, recommendations: all, total, warnings, applied }))
}

fn is_visible(api: &ApiState, one: &RecommendationView) -> bool {
    let (scope, id) = (api.caller().scope(), one.resource_id.as_ref());
    let id = id.and_then(|id| id.parse().ok());
    id.map_or(scope.is_all(), |id| scope.contains_id(api.shards(), &id))
}

struct Filter {
    kinds: Option<BTreeSet<&'static str>>,
    cluster: Option<String>,
    namespace: Option<String>,
    resource_id: Option<String>,
}

impl Filter {
    fn read(query: &mut Query) -> Self {
        let kind = |text: &str| KINDS.into_iter().find(|kind| *kind == text);
        let kinds = |list: &str| {
            let all: Option<BTreeSet<_>> = list.split(',').map(kind).collect();
            all.ok_or("expected failure, requests, size or waste, separated by commas")
        };
        let name = |name: &str| match name.bytes().all(|byte| byte.is_ascii_graphic()) {
            true => text(MAX_NAME_BYTES)(name),
            false => Err("expected ASCII characters without spaces".to_owned()),
        };
        Self {
            kinds: query.take("kind", kinds),
            cluster: query.take("cluster", name),
            namespace: query.take("namespace", name),
            resource_id: query.take("resource_id", str::parse::<ResourceId>).map(String::from),
        }
    }

    fn is_empty(&self) -> bool {
        self.kinds.is_none()
            && self.cluster.is_none()
            && self.namespace.is_none()
            && self.resource_id.is_none()
    }

    fn has_kind(&self, kind: &str) -> bool {
        self.kinds.as_ref().is_none_or(|kinds| kinds.contains(kind))
    }

    fn matches(&self, one: &RecommendationView) -> bool {
        let allows = |wanted: &Option<String>, found| wanted.is_none() || wanted == found;
        self.has_kind(&one.kind)
            && allows(&self.cluster, &one.cluster)
            && allows(&self.namespace, &one.namespace)
            && allows(&self.resource_id, &one.resource_id)
    }
}

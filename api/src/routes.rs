//! All routes and their middleware.
//!
//! Invariants: a route is registered through its handler, so the OpenAPI document always matches the API. It is also
//! registered with its call, so that [`crate::access`] authorizes it.

mod guarded;

use axum::{Extension, Router, middleware, routing::MethodRouter};
use tower_http::{CompressionLevel, compression::CompressionLayer};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    access::{self, Call},
    alerting, backup, cluster, config, cost, coverage, dashboards, docs, events, graphql, health,
    layer, maintenance, metrics, pages, prometheus, recent, resources, sinks, situation, sources,
    state::ApiState,
    uptime, watch,
};
use guarded::Guarded;

/// Builds the complete API as a service, for [`crate::serve`] or for tests.
pub fn router(state: ApiState) -> Router {
    let shed = middleware::from_fn_with_state(state.clone(), layer::shed);
    let routes = questions(&state)
        .merge(large_questions(&state).layer(shed.clone()))
        .layer(middleware::from_fn_with_state(state.clone(), layer::admit))
        .merge(under_any_load(&state))
        .layer(middleware::from_fn_with_state(state.clone(), layer::deadline))
        .merge(streams(&state).layer(shed.clone()))
        .merge(situation_stream(&state))
        .merge(large_writes(&state).layer(shed))
        .merge(unhurried(&state))
        .merge(samples(&state));
    let (routes, description) = routes.split_for_parts();
    let hosts = state.hooks().hosts.clone();
    let routes = routes
        .layer(Extension(docs::document(description, &state.kinds().schema())))
        .layer(middleware::from_fn(layer::catch_panics))
        .layer(middleware::from_fn_with_state(hosts.clone(), layer::refuse_foreign_pages))
        .layer(middleware::from_fn_with_state(hosts.clone(), layer::refuse_unknown_hosts))
        .layer(middleware::from_fn_with_state(state.clone(), layer::accompany))
        .layer(middleware::from_fn_with_state(state.clone(), layer::count))
        // The best compression level would use several MiB per response.
        .layer(CompressionLayer::new().quality(CompressionLevel::Fastest))
        .with_state(state);
    layer::with_external_prefix(routes, &hosts)
}

/// Routes subject to the request timeout and the concurrency limit.
fn questions(api: &ApiState) -> OpenApiRouter<ApiState> {
    undescribed(api, [alerting::routes(), graphql::routes()].concat())
        .add(Call::GetDashboards, routes!(dashboards::list_dashboards))
        .add(Call::GetDashboards, routes!(dashboards::get_dashboard))
        .add(Call::PutDashboard, routes!(dashboards::put_dashboard))
        .add(Call::DeleteDashboard, routes!(dashboards::delete_dashboard))
        .add(Call::GetSituation, routes!(situation::get_situation))
        .add(Call::ListAlerts, routes!(alerting::get_incident))
        .add(Call::ListAlerts, routes!(alerting::get_incident_report))
        .add(Call::ListAlerts, routes!(alerting::why_not))
        .add(Call::ListAlerts, routes!(alerting::list_on_call))
        .add(Call::AcknowledgeIncident, routes!(alerting::acknowledge_incident))
        .add(Call::ReleaseIncident, routes!(alerting::release_incident))
        .add(Call::GetResource, routes!(resources::get_resource))
        .add(Call::PutResource, routes!(resources::put_resource))
        .add(Call::DeleteResource, routes!(resources::delete_resource))
        .add(Call::GetResourcePolicy, routes!(resources::get_resource_policy))
        .add(Call::PushObservation, routes!(resources::push_observation))
        .add(Call::PushObservations, routes!(resources::push_observations))
        .add(Call::GetNodeMetrics, routes!(resources::get_node_metrics))
        .add(Call::GetResourceSeries, routes!(resources::get_resource_series))
        .add(Call::ListMaintenance, routes!(maintenance::list_maintenance))
        .add(Call::GetMaintenance, routes!(maintenance::get_maintenance))
        .add(Call::PutMaintenance, routes!(maintenance::put_maintenance))
        .add(Call::DeleteMaintenance, routes!(maintenance::delete_maintenance))
        .add(Call::GetCluster, routes!(cluster::get_cluster))
        .add(Call::InitCluster, routes!(cluster::init_cluster))
        .add(Call::DrainNode, routes!(cluster::drain_node))
        .add(Call::ResumeNode, routes!(cluster::resume_node))
        .add(Call::RemoveNode, routes!(cluster::remove_node))
        .add(Call::AllowNode, routes!(cluster::allow_node))
        .add(Call::ReplaceNode, routes!(cluster::replace_node))
        .add(Call::TakeTurn, routes!(cluster::take_turn))
        .add(Call::EndTurn, routes!(cluster::end_turn))
        .add(Call::ListSinks, routes!(sinks::list_sinks))
        .add(Call::ResetSink, routes!(sinks::reset_sink))
        .add(Call::ListSubscriptions, routes!(sinks::list_subscriptions))
        .add(Call::CreateSubscription, routes!(sinks::create_subscription))
        .add(Call::DeleteSubscription, routes!(sinks::delete_subscription))
        .add(Call::ResetSubscription, routes!(sinks::reset_subscription))
        .add(Call::CreateToken, routes!(access::create_token))
        .add(Call::ListTokens, routes!(access::list_tokens))
        .add(Call::RevokeToken, routes!(access::revoke_token))
        .add(Call::GetCaller, routes!(access::get_caller))
        .add(Call::SignIn, routes!(access::sign_in))
        .add(Call::SignIn, routes!(access::signed_in))
        .add(Call::SignIn, routes!(access::sign_in_methods))
        .add(Call::KeepToken, routes!(access::keep_token))
        .add(Call::SignOut, routes!(access::sign_out))
        .add(Call::GetOpenApi, routes!(docs::openapi))
        .add(Call::GetDocs, routes!(docs::page))
        .done()
}

/// Routes whose memory use grows with the number of resources. They are also shed under memory pressure.
fn large_questions(api: &ApiState) -> OpenApiRouter<ApiState> {
    Guarded::new(api)
        .add(Call::ListResources, routes!(resources::list_resources))
        .add(Call::ListAlerts, routes!(alerting::list_incidents))
        .add(Call::GetUptime, routes!(uptime::get_uptime_summary))
        .add(Call::GetUptime, routes!(uptime::get_uptime_report))
        .add(Call::GetUptime, routes!(uptime::get_uptime_timeline))
        .add(Call::GetUptime, routes!(uptime::get_overview))
        .add(Call::ListSources, routes!(sources::list_sources))
        .add(Call::GetCost, routes!(cost::get_cost))
        .add(Call::GetCost, routes!(cost::list_waste))
        .add(Call::ListEvents, routes!(events::list_events))
        .add(Call::ListRecentEvents, routes!(recent::list_recent_events))
        .add(Call::GetClusterHealth, routes!(cluster::get_cluster_health))
        .add(Call::GetCoverage, routes!(coverage::get_coverage))
        .add(Call::ListMissedChecks, routes!(coverage::list_missed))
        .add(Call::GetConfiguration, routes!(config::get_config))
        .add(Call::GetConfiguration, routes!(config::list_configs))
        .add(Call::ListAudit, routes!(access::list_audit))
        .add(Call::ExportAudit, routes!(access::export_audit))
        .done()
}

/// Health probes, metrics and the UI. They bypass the concurrency limit, so that they work under overload.
fn under_any_load(api: &ApiState) -> OpenApiRouter<ApiState> {
    undescribed(api, pages::routes())
        .add(Call::GetMetrics, routes!(metrics::get_metrics))
        .add(Call::Health, routes!(health::livez))
        .add(Call::Health, routes!(health::healthy))
        .add(Call::Health, routes!(health::readyz))
        .add(Call::Health, routes!(health::ready))
        .add(Call::Health, routes!(health::startupz))
        .done()
}

/// Streaming routes, which have no timeout. New streams are shed under memory pressure.
fn streams(api: &ApiState) -> OpenApiRouter<ApiState> {
    Guarded::new(api)
        .add(Call::WatchResources, routes!(watch::watch_resources))
        .add(Call::GetResourceMetrics, routes!(metrics::get_resource_metrics))
        .add(Call::GetBackup, routes!(backup::get_backup))
        .done()
}

/// The situation stream. Its data is shared between clients, so it is not shed under memory pressure.
fn situation_stream(api: &ApiState) -> OpenApiRouter<ApiState> {
    Guarded::new(api).add(Call::GetSituation, routes!(situation::watch_situation)).done()
}

/// Bulk writes, which have their own concurrency limit and timeout. They are shed under memory pressure.
fn large_writes(api: &ApiState) -> OpenApiRouter<ApiState> {
    Guarded::new(api).add(Call::PutResources, routes!(resources::put_resources)).done()
}

/// Configuration changes, which have their own, longer timeouts.
fn unhurried(api: &ApiState) -> OpenApiRouter<ApiState> {
    Guarded::new(api)
        .add(Call::Reload, routes!(health::reload))
        .add(Call::ApplyConfiguration, routes!(config::put_config))
        .add(Call::ApplyConfiguration, routes!(config::roll_back))
        .done()
}

/// Prometheus and OpenTelemetry protocols. The history service limits their time and memory.
fn samples(api: &ApiState) -> OpenApiRouter<ApiState> {
    undescribed(api, prometheus::routes()).done()
}

fn undescribed(api: &ApiState, all: Vec<(Call, &str, MethodRouter<ApiState>)>) -> Guarded {
    let add = |routes: Guarded, (call, path, route)| routes.add_undescribed(call, path, route);
    all.into_iter().fold(Guarded::new(api), add)
}

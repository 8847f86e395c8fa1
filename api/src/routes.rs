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
    actions, agents, alerting, analysis, backup, cluster, config, cost, coverage, dashboards,
    dependencies, docs, events, graphql, health, layer, links, maintenance, metrics, pages, ping,
    prometheus, recent, resources, sinks, situation, sources,
    state::ApiState,
    status, uptime, usage, watch,
};
use guarded::AuthorizedRoutes;

/// Builds the complete API as a service, for [`crate::serve`] or for tests.
pub fn router(state: ApiState) -> Router {
    let shed = middleware::from_fn_with_state(state.clone(), layer::shed);
    let routes = standard_routes(&state)
        .merge(large_read_routes(&state).layer(shed.clone()))
        .layer(middleware::from_fn_with_state(state.clone(), layer::limit_concurrency))
        .merge(probe_routes(&state))
        .layer(middleware::from_fn_with_state(state.clone(), layer::deadline))
        .merge(stream_routes(&state).layer(shed.clone()))
        .merge(situation_stream(&state))
        .merge(bulk_write_routes(&state).layer(shed))
        .merge(config_routes(&state))
        .merge(prometheus_routes(&state));
    let (routes, description) = routes.split_for_parts();
    let hosts = state.hooks().hosts.clone();
    let routes = routes
        .layer(Extension(docs::document(description, &state.kinds().schema())))
        .layer(middleware::from_fn(layer::catch_panics))
        .layer(middleware::from_fn_with_state(hosts.clone(), layer::reject_cross_site))
        .layer(middleware::from_fn_with_state(hosts.clone(), layer::reject_unknown_hosts))
        .layer(middleware::from_fn_with_state(state.clone(), layer::finalize_response))
        .layer(middleware::from_fn_with_state(state.clone(), layer::record_metrics))
        // The best compression level would use several MiB per response.
        .layer(CompressionLayer::new().quality(CompressionLevel::Fastest))
        .with_state(state);
    layer::with_external_prefix(routes, &hosts)
}

/// Routes subject to the request timeout and the concurrency limit.
fn standard_routes(api: &ApiState) -> OpenApiRouter<ApiState> {
    let undocumented =
        [alerting::routes(), ping::routes(), graphql::routes(), agents::connect::routes()].concat();
    without_openapi(api, undocumented)
        .add(Call::GetDashboards, routes!(dashboards::list_dashboards))
        .add(Call::GetDashboards, routes!(dashboards::get_dashboard))
        .add(Call::PutDashboard, routes!(dashboards::put_dashboard))
        .add(Call::DeleteDashboard, routes!(dashboards::delete_dashboard))
        .add(Call::ListStatusPages, routes!(status::manage::list_status_pages))
        .add(Call::PostStatusUpdate, routes!(status::manage::create_status_incident))
        .add(Call::PostStatusUpdate, routes!(status::manage::update_status_incident))
        .add(Call::DeleteStatusIncident, routes!(status::manage::delete_status_incident))
        .add(Call::GetSituation, routes!(situation::get_situation))
        .add(Call::ListAlerts, routes!(alerting::get_incident))
        .add(Call::ListAlerts, routes!(alerting::get_incident_report))
        .add(Call::ListAlerts, routes!(alerting::why_not))
        .add(Call::ListAlerts, routes!(alerting::list_on_call))
        .add(Call::ListAlerts, routes!(alerting::receivers::list_receivers))
        .add(Call::ListAlerts, routes!(alerting::receivers::list_receiver_kinds))
        .add(Call::PutReceiver, routes!(alerting::receivers::put_receiver))
        .add(Call::DeleteReceiver, routes!(alerting::receivers::delete_receiver))
        .add(Call::AcknowledgeIncident, routes!(alerting::acknowledge_incident))
        .add(Call::ReleaseIncident, routes!(alerting::release_incident))
        .add(Call::GetResource, routes!(resources::get_resource))
        .add(Call::PutResource, routes!(resources::put_resource))
        .add(Call::DeleteResource, routes!(resources::delete_resource))
        .add(Call::GetResource, routes!(resources::editor::export::get_declaration))
        .add(Call::DraftCheck, routes!(resources::editor::forms::get_forms))
        .add(Call::DraftCheck, routes!(resources::editor::guess::guess_check))
        .add(Call::DraftCheck, routes!(resources::editor::export::validate_check))
        .add(Call::TestCheck, routes!(resources::editor::test_run::test_check))
        .add(Call::GetResourcePolicy, routes!(resources::get_resource_policy))
        .add(Call::GetResourceDetails, routes!(resources::get_resource_details))
        .add(Call::GetResource, routes!(links::list_resource_links))
        .add(Call::ListPorts, routes!(resources::list_ports))
        .add(Call::AcceptPorts, routes!(resources::accept_ports))
        .add(Call::PushObservation, routes!(resources::push_observation))
        .add(Call::PushObservations, routes!(resources::push_observations))
        .add(Call::GetPing, routes!(ping::url::get_ping))
        .add(Call::RotatePing, routes!(ping::url::rotate_ping))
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
        .add(Call::ListActions, routes!(actions::list_actions))
        .add(Call::ListActions, routes!(actions::list_runs))
        .add(Call::ListActions, routes!(actions::get_run))
        .add(Call::RunAction, routes!(actions::requests::run_action))
        .add(Call::ApproveActionRun, routes!(actions::requests::approve_run))
        .add(Call::RejectActionRun, routes!(actions::requests::reject_run))
        .add(Call::StopActions, routes!(actions::requests::stop_actions))
        .add(Call::ResumeActions, routes!(actions::requests::resume_actions))
        .add(Call::ListAgents, routes!(agents::list_agents))
        .add(Call::RevokeAgent, routes!(agents::revoke_agent))
        .add(Call::CreateAgentToken, routes!(agents::tokens::create_token))
        .add(Call::ListAgentTokens, routes!(agents::tokens::list_tokens))
        .add(Call::RevokeAgentToken, routes!(agents::tokens::revoke_token))
        .add(Call::GetCaller, routes!(access::get_caller))
        .add(Call::SignIn, routes!(access::sign_in))
        .add(Call::SignIn, routes!(access::signed_in))
        .add(Call::SignIn, routes!(access::sign_in_methods))
        .add(Call::KeepToken, routes!(access::keep_token))
        .add(Call::SignOut, routes!(access::sign_out))
        .add(Call::GetOpenApi, routes!(docs::openapi))
        .add(Call::GetDocs, routes!(docs::page))
        .into_router()
}

/// Routes whose memory use grows with the number of resources. They are also shed under memory pressure.
fn large_read_routes(api: &ApiState) -> OpenApiRouter<ApiState> {
    AuthorizedRoutes::new(api)
        .add(Call::ListResources, routes!(resources::list_resources))
        .add(Call::ListAlerts, routes!(alerting::list_incidents))
        .add(Call::GetUptime, routes!(uptime::get_uptime_summary))
        .add(Call::GetUptime, routes!(uptime::get_uptime_report))
        .add(Call::GetUptime, routes!(uptime::get_uptime_timeline))
        .add(Call::GetUptime, routes!(uptime::get_overview))
        .add(Call::ListSources, routes!(sources::list_sources))
        .add(Call::ListDependencies, routes!(dependencies::list_dependencies))
        .add(Call::GetCauses, routes!(analysis::causes::get_causes))
        .add(Call::GetImpact, routes!(analysis::impact::get_impact))
        .add(Call::GetCost, routes!(cost::get_cost))
        .add(Call::GetCost, routes!(cost::list_waste))
        .add(Call::GetDoctorReport, routes!(analysis::doctor::get_doctor_report))
        .add(Call::ListForecasts, routes!(analysis::results::list_forecasts))
        .add(Call::ListAnomalies, routes!(analysis::results::list_anomalies))
        .add(Call::GetScorecard, routes!(analysis::results::get_scorecard))
        .add(Call::GetBaseline, routes!(analysis::baseline::get_baseline))
        .add(Call::ListRecommendations, routes!(analysis::recommendations::list_recommendations))
        .add(Call::ListEvents, routes!(events::list_events))
        .add(Call::ListRecentEvents, routes!(recent::list_recent_events))
        .add(Call::GetApiUsage, routes!(usage::view::get_usage))
        .add(Call::GetClusterHealth, routes!(cluster::get_cluster_health))
        .add(Call::GetCoverage, routes!(coverage::get_coverage))
        .add(Call::ListMissedChecks, routes!(coverage::list_missed))
        .add(Call::GetConfiguration, routes!(config::get_config))
        .add(Call::GetConfiguration, routes!(config::list_configs))
        .add(Call::ListAudit, routes!(access::list_audit))
        .add(Call::ExportAudit, routes!(access::export_audit))
        .into_router()
}

/// Health probes, metrics, the UI and status pages. They bypass the concurrency limit, so that they work under overload.
fn probe_routes(api: &ApiState) -> OpenApiRouter<ApiState> {
    without_openapi(api, [pages::routes(), status::public::routes()].concat())
        .add(Call::GetMetrics, routes!(metrics::get_metrics))
        .add(Call::Health, routes!(health::livez))
        .add(Call::Health, routes!(health::healthy))
        .add(Call::Health, routes!(health::readyz))
        .add(Call::Health, routes!(health::ready))
        .add(Call::Health, routes!(health::startupz))
        .into_router()
}

/// Streaming routes, which have no timeout. New streams are shed under memory pressure.
fn stream_routes(api: &ApiState) -> OpenApiRouter<ApiState> {
    AuthorizedRoutes::new(api)
        .add(Call::WatchResources, routes!(watch::watch_resources))
        .add(Call::GetResourceMetrics, routes!(metrics::get_resource_metrics))
        .add(Call::GetBackup, routes!(backup::get_backup))
        .into_router()
}

/// The situation stream. Its data is shared between clients, so it is not shed under memory pressure.
fn situation_stream(api: &ApiState) -> OpenApiRouter<ApiState> {
    AuthorizedRoutes::new(api)
        .add(Call::GetSituation, routes!(situation::watch_situation))
        .into_router()
}

/// Bulk writes, which have their own concurrency limit and timeout. They are shed under memory pressure.
fn bulk_write_routes(api: &ApiState) -> OpenApiRouter<ApiState> {
    AuthorizedRoutes::new(api)
        .add(Call::PutResources, routes!(resources::put_resources))
        .into_router()
}

/// Configuration changes and tests, which have their own, longer timeouts.
fn config_routes(api: &ApiState) -> OpenApiRouter<ApiState> {
    AuthorizedRoutes::new(api)
        .add(Call::TestReceiver, routes!(alerting::receivers::test_receiver))
        .add(Call::Reload, routes!(health::reload))
        .add(Call::ApplyConfiguration, routes!(config::put_config))
        .add(Call::ApplyConfiguration, routes!(config::roll_back))
        .into_router()
}

/// Prometheus and OpenTelemetry protocols. The history service limits their time and memory.
fn prometheus_routes(api: &ApiState) -> OpenApiRouter<ApiState> {
    without_openapi(api, prometheus::routes()).into_router()
}

fn without_openapi(
    api: &ApiState,
    all: Vec<(Call, &str, MethodRouter<ApiState>)>,
) -> AuthorizedRoutes {
    let add = |routes: AuthorizedRoutes, (call, path, route)| {
        routes.add_without_openapi(call, path, route)
    };
    all.into_iter().fold(AuthorizedRoutes::new(api), add)
}

//! Serves gRPC on a dedicated listener.

use std::{io, sync::Arc};

use api_types::v1::{
    self, cluster_service_server::ClusterServiceServer,
    coverage_service_server::CoverageServiceServer,
    maintenance_service_server::MaintenanceServiceServer,
    resource_service_server::ResourceServiceServer, source_service_server::SourceServiceServer,
};
use axum::{Router, middleware};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::{codec::CompressionEncoding, server::NamedService, service::Routes};
use tonic_health::{pb::health_server::HealthServer, server::HealthReporter};
use wire::otlp::MetricsServiceServer;

use super::{
    cluster::Clusters,
    coverage::Coverage,
    health::{ReadinessPublisher, WatchableHealth},
    instrument::record_metrics,
    interceptor::intercept,
    maintenance::Windows,
    otlp::Otlp,
    resources::Resources,
    sources::Sources,
};
use crate::{
    layer::finalize_response,
    serve::{ListenerOptions, forward_shutdown, serve_router},
    state::ApiState,
};

/// Builds a server with the node's message size limit and compression.
macro_rules! limited {
    ($server:ident, $service:expr, $limits:expr) => {
        $server::new($service)
            .max_decoding_message_size($limits.body_bytes)
            .accept_compressed(CompressionEncoding::Gzip)
            .accept_compressed(CompressionEncoding::Zstd)
            .send_compressed(CompressionEncoding::Gzip)
            .send_compressed(CompressionEncoding::Zstd)
    };
}

/// Full names of the services. The empty name stands for the node.
const SERVICES: [&str; 6] = [
    "",
    ResourceServiceServer::<Resources>::NAME,
    SourceServiceServer::<Sources>::NAME,
    ClusterServiceServer::<Clusters>::NAME,
    CoverageServiceServer::<Coverage>::NAME,
    MaintenanceServiceServer::<Windows>::NAME,
];

/// Serves gRPC on a listener until `shutdown` is cancelled, as [`crate::serve`] does for REST.
///
/// # Errors
///
/// Fails if the listener breaks or the service descriptors are invalid.
pub async fn serve_grpc(
    listener: TcpListener,
    state: ApiState,
    shutdown: CancellationToken,
) -> io::Result<()> {
    let reporter = HealthReporter::new();
    let mut routes = Routes::builder();
    let health = WatchableHealth::new(reporter.clone(), state.shutdown().clone());
    routes.add_service(HealthServer::new(health));
    let router = add_services(routes, &state)?;
    let router = router
        .layer(middleware::from_fn_with_state(state.clone(), intercept))
        .layer(middleware::from_fn_with_state(state.clone(), record_metrics))
        .layer(middleware::from_fn_with_state(state.clone(), finalize_response));
    let readiness = ReadinessPublisher { api: &state, reporter, services: &SERVICES };
    let is_ready = readiness.publish().await;
    let connection_permits = Arc::clone(state.connections());
    let tls = state.hooks().tls.clone();
    let rate_limits = state.hooks().access.is_some().then(|| state.rate_limits());
    let listener_options = ListenerOptions {
        limits: state.limits(),
        connection_permits,
        rate_limits,
        http2_only: true,
        tls,
    };
    let stops = shutdown.clone();
    tokio::select! {
        outcome = serve_router(listener, router, listener_options, shutdown) => outcome,
        never = readiness.run(is_ready) => match never {},
        never = forward_shutdown(&state, stops) => match never {},
    }
}

fn add_services(mut routes: tonic::service::RoutesBuilder, state: &ApiState) -> io::Result<Router> {
    let (limits, state) = (state.limits(), || state.clone());
    routes.add_service(limited!(ResourceServiceServer, Resources(state()), limits));
    routes.add_service(limited!(SourceServiceServer, Sources(state()), limits));
    routes.add_service(limited!(ClusterServiceServer, Clusters(state()), limits));
    routes.add_service(limited!(CoverageServiceServer, Coverage(state()), limits));
    routes.add_service(limited!(MaintenanceServiceServer, Windows(state()), limits));
    let otlp = limited!(MetricsServiceServer, Otlp(state()), limits);
    routes.add_service(otlp.max_decoding_message_size(wire::otlp::MAX_BODY_BYTES));
    let described = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(v1::DESCRIPTION)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
            // So that tools can show the details of errors.
            .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
    };
    // Tools use either version of the reflection protocol.
    let (latest, previous) = (described().build_v1(), described().build_v1alpha());
    let max = limits.body_bytes;
    routes.add_service(latest.map_err(io::Error::other)?.max_decoding_message_size(max));
    routes.add_service(previous.map_err(io::Error::other)?.max_decoding_message_size(max));
    Ok(routes.routes().prepare().into_axum_router())
}

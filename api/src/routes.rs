//! The features that have routes, and the middleware of each class of route.
//!
//! A feature declares its calls, and registers each of its handlers with a call and a class in its own `routes`.

mod registry;

use std::sync::Arc;

use axum::{Extension, Router, middleware};
use tower_http::{CompressionLevel, compression::CompressionLayer};
use utoipa_axum::router::OpenApiRouter;

use crate::{docs, layer, mcp, state::ApiState};
pub(crate) use registry::Routes;
pub use registry::undocumented_routes;

const FEATURES: &[fn(&mut Routes)] = &[
    crate::access::routes,
    crate::actions::routes,
    crate::adjustments::routes,
    crate::agents::routes,
    crate::alerting::routes,
    crate::analysis::routes,
    crate::approvals::routes,
    crate::backup::routes,
    crate::changes::routes,
    crate::cluster::routes,
    crate::config::routes,
    crate::cost::routes,
    crate::coverage::routes,
    crate::dashboards::routes,
    crate::dependencies::routes,
    crate::docs::routes,
    crate::events::routes,
    crate::findings::routes,
    crate::evidence::routes,
    crate::graphql::routes,
    crate::health::routes,
    crate::incidents::routes,
    crate::links::routes,
    crate::logs::routes,
    crate::machines::routes,
    crate::maintenance::routes,
    crate::mcp::routes,
    crate::metrics::routes,
    crate::objects::routes,
    crate::service_profiles::routes,
    crate::on_call::routes,
    crate::pages::routes,
    crate::ping::routes,
    crate::prometheus::routes,
    crate::recent::routes,
    crate::resources::routes,
    crate::sinks::routes,
    crate::situation::routes,
    crate::sources::routes,
    crate::status::routes,
    crate::uptime::routes,
    crate::usage::routes,
    crate::watch::routes,
];

/// The limits that middleware applies to a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    /// Subject to the request timeout and the concurrency limit.
    Standard,
    /// Like `Standard`, and shed under memory pressure, because its memory use grows with the number of resources.
    LargeRead,
    /// Bypasses the concurrency limit, so that it works under overload: health probes, metrics, the UI and status pages.
    Probe,
    /// Has no timeout. New streams are shed under memory pressure.
    Stream,
    /// Has its own concurrency limit and timeout, and is shed under memory pressure.
    BulkWrite,
    /// Has none of these limits, because the handler or the service behind it applies its own.
    SelfLimited,
}

/// Wraps each route in the middleware of its class.
fn with_limits(mut registered: Routes, state: &ApiState) -> OpenApiRouter<ApiState> {
    let mut routes_of = |class| registered.take(class, state);
    let shed = middleware::from_fn_with_state(state.clone(), layer::shed);
    // A layer wraps only the routes that were merged before it.
    let routes = routes_of(Class::Standard)
        .merge(routes_of(Class::LargeRead).layer(shed.clone()))
        .layer(middleware::from_fn_with_state(state.clone(), layer::limit_concurrency))
        .merge(routes_of(Class::Probe))
        .layer(middleware::from_fn_with_state(state.clone(), layer::deadline))
        .merge(routes_of(Class::Stream).layer(shed.clone()))
        .merge(routes_of(Class::BulkWrite).layer(shed))
        .merge(routes_of(Class::SelfLimited));
    debug_assert_eq!(registered.calls().next(), None, "the class of this call is not served");
    routes
}

fn document(state: ApiState) -> docs::Document {
    docs::Document::on_demand(move || {
        let (_, description) =
            with_limits(Routes::with_schemas(FEATURES), &state).split_for_parts();
        docs::document(description, &state.kinds().schema())
    })
}

/// Builds the complete API as a service, for [`crate::serve`] or for tests.
pub fn router(state: ApiState) -> Router {
    let registered = Routes::of(FEATURES);
    let error_formats = Arc::new(registered.error_formats());
    let (routes, _) = with_limits(registered, &state).split_for_parts();
    let hosts = state.hooks().hosts.clone();
    let dispatcher = mcp::Dispatcher::new(routes.clone().with_state(state.clone()));
    let routes = routes
        .layer(Extension(dispatcher))
        .layer(Extension(document(state.clone())))
        .layer(middleware::from_fn(layer::catch_panics))
        .layer(middleware::from_fn_with_state(hosts.clone(), layer::reject_cross_site))
        .layer(middleware::from_fn_with_state(hosts.clone(), layer::reject_unknown_hosts))
        .layer(middleware::from_fn_with_state(error_formats, layer::mark_error_format))
        .layer(middleware::from_fn_with_state(state.clone(), layer::finalize_response))
        .layer(middleware::from_fn_with_state(state.clone(), layer::record_metrics))
        // The best compression level would use several MiB per response.
        .layer(CompressionLayer::new().quality(CompressionLevel::Fastest))
        .with_state(state);
    layer::with_external_prefix(routes, &hosts)
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::{
        access::{Call, Requirement},
        grpc,
    };

    fn all_calls() -> Vec<Call> {
        Routes::of(FEATURES).calls().chain(grpc::calls::all()).collect()
    }

    #[test]
    fn only_health_docs_and_sign_in_calls_are_public() {
        let public = all_calls().into_iter().filter(|call| call.needs() == Requirement::Public);
        let expected = [
            "Ping",
            "FollowLink",
            "SignIn",
            "GetOpenApi",
            "GetDocs",
            "GetPages",
            "OpenGraphql",
            "ConnectAgent",
            "DownloadAgent",
            "Health",
        ];
        assert_eq!(public.map(Call::name).collect::<BTreeSet<_>>(), BTreeSet::from(expected));
    }

    /// Audit entries identify a call only by its name.
    #[test]
    fn calls_with_the_same_name_have_the_same_permission() {
        let mut by_name = BTreeMap::new();
        for call in all_calls() {
            assert_eq!(*by_name.entry(call.name()).or_insert(call), call);
        }
    }
}

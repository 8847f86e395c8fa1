//! Collects the routes of all features.
//!
//! Invariants: a route is registered through its handler, so the OpenAPI document always matches the API. It cannot be
//! registered without a call, so [`crate::access`] authorizes it.

use std::collections::BTreeMap;

use axum::{middleware, routing::MethodRouter};
use model::access::Role;
use serde_json::json;
use utoipa::openapi::{extensions::ExtensionsBuilder, path::Operation};
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};

use super::Class;
use crate::{
    access::{Call, Requirement, audited_guard},
    docs::operations,
    error::ErrorFormat,
    state::ApiState,
};

/// OpenAPI extension with an operation's permissions: the allowed `roles`, and whether a token with a `selector` may
/// call it. With `manager`, a team's manager may call it too. Absent for public operations.
const ACCESS: &str = "x-access";

/// The routes that features have registered.
pub(crate) struct Routes {
    all: Vec<Route>,
    keeps_schemas: bool,
    error_formats: BTreeMap<&'static str, ErrorFormat>,
}

struct Route {
    class: Class,
    call: Call,
    endpoint: Endpoint,
}

enum Endpoint {
    Documented(UtoipaMethodRouter<ApiState>),
    Undocumented { path: &'static str, methods: MethodRouter<ApiState> },
}

impl Routes {
    /// Collects routes without their schemas. Each has its own copy of all that it refers to, which adds up to megabytes.
    pub(super) fn of(features: &[fn(&mut Self)]) -> Self {
        Self { all: Vec::new(), keeps_schemas: false, error_formats: BTreeMap::new() }
            .register(features)
    }

    /// Collects routes for the OpenAPI document.
    pub(super) fn with_schemas(features: &[fn(&mut Self)]) -> Self {
        Self { all: Vec::new(), keeps_schemas: true, error_formats: BTreeMap::new() }
            .register(features)
    }

    fn register(mut self, features: &[fn(&mut Self)]) -> Self {
        for register in features {
            register(&mut self);
        }
        self
    }

    /// Adds a handler, given as `routes!(handler)`. Its method and path are those of its `#[utoipa::path]`.
    pub(crate) fn add(&mut self, class: Class, call: Call, handler: UtoipaMethodRouter<ApiState>) {
        let (schemas, paths, methods) = handler;
        let schemas = if self.keeps_schemas { schemas } else { Vec::new() };
        let endpoint = Endpoint::Documented((schemas, paths, methods));
        self.all.push(Route { class, call, endpoint });
    }

    /// Adds a route that is not part of the OpenAPI document.
    pub(crate) fn add_without_openapi(
        &mut self,
        class: Class,
        call: Call,
        path: &'static str,
        methods: MethodRouter<ApiState>,
    ) {
        self.all.push(Route { class, call, endpoint: Endpoint::Undocumented { path, methods } });
    }

    /// Adds a route of an API that another project defines, with its own format for errors.
    pub(crate) fn add_foreign(
        &mut self,
        format: ErrorFormat,
        class: Class,
        call: Call,
        path: &'static str,
        methods: MethodRouter<ApiState>,
    ) {
        self.error_formats.insert(path, format);
        self.add_without_openapi(class, call, path, methods);
    }

    /// Returns the paths whose errors are not problem details.
    pub(super) fn error_formats(&self) -> BTreeMap<&'static str, ErrorFormat> {
        self.error_formats.clone()
    }

    pub(super) fn calls(&self) -> impl Iterator<Item = Call> {
        self.all.iter().map(|route| route.call)
    }

    /// Moves the routes of one class into a router, each wrapped in the authorization of its call.
    pub(super) fn take(&mut self, class: Class, api: &ApiState) -> OpenApiRouter<ApiState> {
        let mut router = OpenApiRouter::default();
        for Route { call, endpoint, .. } in self.all.extract_if(.., |route| route.class == class) {
            let guard = middleware::from_fn_with_state((api.clone(), call), audited_guard);
            router = match endpoint {
                Endpoint::Documented((schemas, mut paths, methods)) => {
                    for operation in paths.paths.values_mut().flat_map(operations) {
                        describe(operation, call);
                    }
                    router.routes((schemas, paths, methods.route_layer(guard)))
                }
                Endpoint::Undocumented { path, methods } => {
                    router.route(path, methods.route_layer(guard))
                }
            };
        }
        router
    }
}

/// Lists the path of each route that the OpenAPI document omits, and whether a caller with a selector may call it.
/// Tests use it to cover every route.
#[must_use]
pub fn undocumented_routes() -> Vec<(&'static str, bool)> {
    let describe = |route: Route| match route.endpoint {
        Endpoint::Documented(_) => None,
        Endpoint::Undocumented { path, .. } => {
            Some((path, route.call.roles().is_none_or(|(_, selector)| selector)))
        }
    };
    Routes::of(super::FEATURES).all.into_iter().filter_map(describe).collect()
}

fn describe(operation: &mut Operation, call: Call) {
    let Some((roles, selector)) = call.roles() else { return };
    let roles: Vec<&str> = roles.into_iter().map(Role::as_str).collect();
    let mut access = json!({ "roles": roles, "selector": selector });
    if call.needs() == Requirement::Manager {
        access["manager"] = json!(true);
    }
    operation.extensions = Some(ExtensionsBuilder::new().add(ACCESS, access).build());
}

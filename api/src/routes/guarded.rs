//! Router builder that wraps every route in authorization.

use axum::{middleware, routing::MethodRouter};
use model::access::Role;
use serde_json::json;
use utoipa::openapi::{extensions::ExtensionsBuilder, path::Operation};
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};

use crate::{
    access::{Call, guard},
    docs::operations,
    state::ApiState,
};

/// OpenAPI extension with an operation's permissions: the allowed `roles`, and whether a token with a `selector` may
/// call it. Absent for public operations.
const ACCESS: &str = "x-access";

/// A set of routes. A route cannot be added without naming its call.
pub(super) struct AuthorizedRoutes {
    api: ApiState,
    routes: OpenApiRouter<ApiState>,
}

impl AuthorizedRoutes {
    pub(super) fn new(api: &ApiState) -> Self {
        Self { api: api.clone(), routes: OpenApiRouter::default() }
    }

    pub(super) fn add(
        self,
        call: Call,
        (schemas, mut paths, methods): UtoipaMethodRouter<ApiState>,
    ) -> Self {
        let operations = paths.paths.values_mut().flat_map(operations);
        operations.for_each(|operation| describe(operation, call));
        let guard = middleware::from_fn_with_state((self.api.clone(), call), guard);
        let routes = self.routes.routes((schemas, paths, methods.route_layer(guard)));
        Self { routes, ..self }
    }

    /// Adds a route that is not part of the OpenAPI document.
    pub(super) fn add_without_openapi(
        self,
        call: Call,
        path: &str,
        methods: MethodRouter<ApiState>,
    ) -> Self {
        let guard = middleware::from_fn_with_state((self.api.clone(), call), guard);
        Self { routes: self.routes.route(path, methods.route_layer(guard)), ..self }
    }

    pub(super) fn into_router(self) -> OpenApiRouter<ApiState> {
        self.routes
    }
}

fn describe(operation: &mut Operation, call: Call) {
    let Some((roles, selector)) = call.roles() else { return };
    let roles: Vec<&str> = roles.into_iter().map(Role::as_str).collect();
    let access = json!({ "roles": roles, "selector": selector });
    operation.extensions = Some(ExtensionsBuilder::new().add(ACCESS, access).build());
}

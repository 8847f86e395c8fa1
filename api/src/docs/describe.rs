//! Adds the parts of the OpenAPI document that are common to all handlers.

use api_types::problem::{FieldView, ProblemView};
use axum::body::Bytes;
use serde_json::Value;
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{
        Components, Content, Info, License, OpenApi, OpenApiBuilder, PathItem, Ref, RefOr,
        Response, ResponseBuilder,
        path::{Operation, Parameter},
        schema::{Schema, SchemaType, Type},
        security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme},
        tag::{Tag, TagBuilder},
    },
};

use crate::view::check_schemas;

const TAGS: [(&str, &str); 14] = [
    ("resources", "Monitored resources and their health"),
    ("events", "Live and historical events"),
    ("maintenance", "Planned maintenance windows"),
    ("coverage", "Scheduled checks that ran or were missed"),
    ("alerts", "Incidents, acknowledgements, on-call shifts and notification diagnostics"),
    ("analysis", "Forecasts, anomalies, likely causes, impact and recommendations"),
    ("uptime", "Uptime reports and status pages"),
    ("dashboards", "Overview of current problems, and saved dashboards"),
    ("configuration", "Rule groups, schedules, scrape jobs, secrets and other named objects"),
    ("cluster", "Bellwether's own nodes, shards and configuration"),
    ("actions", "Actions, their runs and approvals"),
    ("agents", "Agents, and the tokens with which they enrol"),
    ("access", "Tokens, sign-in and the audit log"),
    ("operations", "Health checks, metrics and node operations"),
];

/// Name of the bearer token security scheme.
const TOKEN: &str = "token";

/// URL of the API's license.
const LICENSE: &str = "https://www.apache.org/licenses/LICENSE-2.0";

/// Builds the complete document from the handlers' descriptions and the schema of checks.
pub(crate) fn document(handlers: OpenApi, checks: &Value) -> Bytes {
    let tags = TAGS.map(|(name, meaning)| tag(name, meaning));
    let mut description = OpenApiBuilder::new().info(info()).tags(Some(tags)).build();
    description.merge(handlers);
    let components = description.components.get_or_insert_default();
    add_problem(components);
    components.add_security_scheme(TOKEN, bearer());
    // Credentials are optional, because a node without `auth:` requires none.
    description.security =
        Some(vec![SecurityRequirement::default(), SecurityRequirement::new(TOKEN, [""; 0])]);
    for operation in description.paths.paths.values_mut().flat_map(operations) {
        operation.parameters.iter_mut().flatten().for_each(never_null);
        add_error(operation);
    }
    let mut written = serde_json::to_value(&description).expect("a description is plain data");
    if let Some(schemas) = written["components"]["schemas"].as_object_mut() {
        schemas.extend(check_schemas(checks));
    }
    written.to_string().into()
}

fn info() -> Info {
    let mut info = Info::new("Bellwether", env!("CARGO_PKG_VERSION"));
    let about = "Infrastructure monitoring: resources, their health and their events. Every response has the headers \
     `X-Request-Id`, `Bellwether-Revision` and `Bellwether-Consistency`. Errors are returned as problem details \
     (RFC 9457).";
    info.description = Some(about.to_owned());
    let mut license = License::new("Apache-2.0");
    license.url = Some(LICENSE.to_owned());
    info.license = Some(license);
    info
}

fn tag(name: &str, meaning: &str) -> Tag {
    TagBuilder::new().name(name).description(Some(meaning)).build()
}

fn bearer() -> SecurityScheme {
    let about =
        "A token from `bellwether token create`, or an ID token from the OpenID Connect provider";
    SecurityScheme::Http(
        HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(about)).build(),
    )
}

fn add_problem(components: &mut Components) {
    let mut schemas = vec![
        (ProblemView::name().into_owned(), ProblemView::schema()),
        (FieldView::name().into_owned(), FieldView::schema()),
    ];
    ProblemView::schemas(&mut schemas);
    components.schemas.extend::<Vec<(String, RefOr<Schema>)>>(schemas);
}

/// Returns the operations of a path.
pub(crate) fn operations(item: &mut PathItem) -> impl Iterator<Item = &mut Operation> {
    [&mut item.get, &mut item.put, &mut item.post, &mut item.delete]
        .into_iter()
        .filter_map(Option::as_mut)
}

/// Removes `null` from a parameter's type: an optional parameter can be absent, but not null.
fn never_null(parameter: &mut RefOr<Parameter>) {
    if let RefOr::T(Parameter { schema: Some(RefOr::T(Schema::Object(schema))), .. }) = parameter
        && let SchemaType::Array(types) = &mut schema.schema_type
    {
        types.retain(|allowed| *allowed != Type::Null);
        if let [only] = &types[..] {
            schema.schema_type = SchemaType::Type(only.clone());
        }
    }
}

fn add_error(operation: &mut Operation) {
    let problem = Content::new(Some(Ref::from_schema_name(ProblemView::name())));
    let response: Response = ResponseBuilder::new()
        .description("An error, with its cause and how to fix it")
        .content("application/problem+json", problem)
        .build();
    operation.responses.responses.insert("default".to_owned(), RefOr::T(response));
}

//! `PUT …/resources/{id}`: declares a resource.

use api_types::{
    problem::FieldView,
    resources::{ResourceView, declaration::Declaration},
};
use axum::{
    Json,
    http::{
        HeaderMap, HeaderValue, StatusCode,
        header::{ETAG, LOCATION},
    },
    response::{IntoResponse, Response},
};
use model::ResourceId;
use raft::{DeclareOutcome, Registration, Reply, Row};
use serde_json::{Value, json};

use super::{
    RESOURCES,
    admission::admit,
    declaration,
    preserve::{copy_secrets, restore_hidden_dependencies, restore_secrets, seal},
    quota, references,
    write::{ADJUSTMENT_HINT, OWNER, Written, audited, unexpected},
};
use crate::{
    access::RequestContext,
    body::JsonBody,
    error::{ApiError, Kind},
    headers::{EntityTag, Expected, ForwardedPrefix, IdempotencyKey, WriteCondition},
    path::ResourcePath,
    ping::url::BaseUrl,
    query::Query,
    state::ApiState,
    view::{resource_view, with_change},
};

/// Creates or replaces a resource. Returns once the change is durable on a majority of replicas.
#[utoipa::path(
    put, path = "/api/v1/infrastructure/resources/{id}", tag = "resources",
    operation_id = "putResource", request_body = Declaration,
    params(
        ("id" = String, Path, description = "Resource id", max_length = 200,
            pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("clone_of" = Option<String>, Query, description = "Id of a resource that the caller may edit. Each `***` in the check takes its value from there, if the server and the agent are the same", max_length = 200,
            pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("If-Match" = Option<String>, Header, description = "An ETag: write only if the resource still has that generation. `*`: write only if it exists", format = "entity-tag"),
        ("If-None-Match" = Option<String>, Header, description = "`*`: write only if the resource does not exist", format = "asterisk"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key within 10 minutes returns the original response", pattern = "^[!-~]{1,200}$"),
    ),
    responses(
        (status = 201, description = "The resource was created", body = ResourceView<'static>,
            headers(("ETag" = String), ("Location" = String), ("Idempotency-Key" = String))),
        (status = 200, description = "The resource was replaced, or was already identical", body = ResourceView<'static>,
            headers(("ETag" = String), ("Idempotency-Key" = String))),
    )
)]
pub(crate) async fn put_resource(
    RequestContext(api): RequestContext,
    ResourcePath(id): ResourcePath,
    WriteCondition(expected): WriteCondition,
    key: IdempotencyKey,
    (proxy_prefix, base): (ForwardedPrefix, BaseUrl),
    mut query: Query,
    JsonBody(body): JsonBody,
) -> Result<Response, ApiError> {
    let clone_of = query.take("clone_of", str::parse::<ResourceId>);
    query.finish()?;
    let Declared { outcome, row, mut headers } =
        declare(&api, &id, expected, &key, &body, clone_of.as_ref()).await?;
    headers.insert(ETAG, EntityTag::of(&row.resource).value());
    let status = if outcome == DeclareOutcome::Created {
        headers.insert(LOCATION, location_header(&proxy_prefix, &id));
        StatusCode::CREATED
    } else {
        StatusCode::OK
    };
    let ping_url = base.visible_ping_url(&api, &row.resource).await;
    let view = with_change(resource_view(&row, api.kinds()), outcome);
    let mut view = ResourceView { ping_url, ..view };
    view.problems.extend(references::problems(&api, &row.resource));
    if status == StatusCode::CREATED {
        view.problems.extend(references::similar_id(&api, &id));
    }
    if let Some(configuration) = &api.hooks().configuration {
        let unmet = Box::pin(configuration.unmet_needs(&row.resource.spec)).await;
        view.problems.extend(unmet.into_iter().map(|detail| FieldView {
            pointer: "/check".to_owned(),
            detail,
            code: None,
        }));
    }
    Ok((status, headers, Json(view)).into_response())
}

/// The result of declaring a resource.
pub(crate) struct Declared {
    pub(crate) outcome: DeclareOutcome,
    pub(crate) row: Row,
    pub(crate) headers: HeaderMap,
}

/// Declares a resource from a JSON document. Its hidden values are those of `clone_of`, or else its own.
pub(crate) async fn declare(
    api: &ApiState,
    id: &ResourceId,
    expected: Expected,
    key: &IdempotencyKey,
    body: &Value,
    clone_of: Option<&ResourceId>,
) -> Result<Declared, ApiError> {
    let precondition = expected.precondition(api, id).await?;
    let mut spec = declaration::read(api, id, body)?;
    references::resolve_parents(api, &mut spec).await;
    restore_hidden_dependencies(api, &mut spec)?;
    admit(api, &spec)?;
    quota::check(api, &[&spec], 0)?;
    if let Some(original) = clone_of {
        Box::pin(copy_secrets(api, &mut spec, original)).await?;
    }
    let precondition = restore_secrets(api, &mut spec, precondition).await?;
    seal(api, vec![&mut spec]).await?;
    let audit_record = audited(api, id, Some(&spec));
    let registration = Registration { spec, owner: OWNER, precondition };
    let write = api
        .shards()
        .with_audit(audit_record)
        .declare(registration, key.request("put", id.as_str(), &json!([expected, body])));
    let written = Written::of(api, key, id, write).await.map_err(|error| match error.kind() {
        Kind::Owned => error.with_hint(ADJUSTMENT_HINT),
        _ => error,
    });
    let Written { applied: response, headers } = written?;
    let Reply::Declared { outcome, resource } = response.reply else {
        return Err(unexpected(&response.reply).with_headers(headers));
    };
    let row = Row {
        resource: (*resource).into(),
        shard: response.shard,
        term: response.term,
        stale_since: None,
    };
    let row = api.for_caller(api.caller().scope().redact_row(api.shards(), row));
    Ok(Declared { outcome, row, headers })
}

fn location_header(proxy_prefix: &ForwardedPrefix, id: &ResourceId) -> HeaderValue {
    let location = proxy_prefix.path(&format!("{RESOURCES}/{id}"));
    HeaderValue::from_str(&location).expect("the characters of ids and paths are visible ASCII")
}

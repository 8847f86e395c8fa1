//! Remote write, OTLP and Pushgateway's API. Senders retry on 503 and drop data on 4xx, so transient errors are never
//! 4xx.

use axum::{
    body::Bytes,
    extract::Request,
    http::{
        HeaderMap, HeaderName, Method, StatusCode,
        header::{CONTENT_ENCODING, CONTENT_TYPE},
    },
    response::{IntoResponse, Response},
};
use history::{History, Permit, PushMethod};
use wire::{exposition::Format, otlp, push, remote_write};

use super::{failure::keep_body, history};
use crate::{
    access::RequestContext,
    body,
    error::{ApiError, Kind},
    state::ApiState,
};

/// Maximum compressed size of a remote-write body. It expands to several times as much.
pub(super) const MAX_COMPRESSED_BYTES: usize = 8 << 20;

fn header(headers: &HeaderMap, name: HeaderName) -> String {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().trim().to_owned()
}

/// Reads a body. The permit bounds the memory of writes, and must be held until the body is stored.
pub(super) async fn receive(
    api: &ApiState,
    request: Request,
    max: usize,
) -> Result<(&History, Bytes, Permit), ApiError> {
    let history = history(api)?;
    let permit = history.write_permit(&api.caller().scope().team()).await?;
    let body =
        body::read_limited(request, max, api.limits().request_timeout).await.map_err(|error| {
            match error.kind() {
                Kind::TooLarge => error,
                _ => ApiError::new(Kind::Unavailable, error.detail()),
            }
        })?;
    Ok((history, body, permit))
}

pub(super) async fn remote(
    RequestContext(api): RequestContext,
    request: Request,
) -> Result<Response, ApiError> {
    let encoding = header(request.headers(), CONTENT_ENCODING);
    let version = remote_write::Version::of(&header(request.headers(), CONTENT_TYPE));
    let Some(version) =
        version.filter(|_| encoding.is_empty() || encoding.eq_ignore_ascii_case("snappy"))
    else {
        return Err(ApiError::new(
            Kind::MediaType,
            "expected remote write 1.0 or 2.0: application/x-protobuf, compressed with snappy",
        ));
    };
    let (history, body, _permit) = receive(&api, request, MAX_COMPRESSED_BYTES).await?;
    let scope = api.caller().scope().team();
    let admission = history.write(&scope, move || remote_write::decode(version, &body)).await?;
    let written = [
        ("x-prometheus-remote-write-samples-written", admission.samples.to_string()),
        ("x-prometheus-remote-write-histograms-written", admission.histograms.to_string()),
        ("x-prometheus-remote-write-exemplars-written", admission.exemplars.to_string()),
    ];
    Ok(match admission.rejection_message() {
        None => (StatusCode::NO_CONTENT, written).into_response(),
        Some(complaint) => keep_body((StatusCode::BAD_REQUEST, written, complaint + "\n")),
    })
}

pub(super) async fn otlp(
    RequestContext(api): RequestContext,
    request: Request,
) -> Result<Response, ApiError> {
    let [kind, encoding] = [CONTENT_TYPE, CONTENT_ENCODING]
        .map(|name| header(request.headers(), name).to_ascii_lowercase());
    let kind = ["application/json", "application/x-protobuf"]
        .into_iter()
        .find(|known| kind.starts_with(known));
    let Some(kind) = kind.filter(|_| ["", "identity", "gzip"].contains(&&*encoding)) else {
        return Err(ApiError::new(
            Kind::MediaType,
            "expected application/x-protobuf or application/json, plain or with gzip",
        ));
    };
    let is_json = kind.ends_with("json");
    let (history, body, _permit) = receive(&api, request, otlp::MAX_BODY_BYTES).await?;
    let parse = move || {
        let unpacked =
            (encoding == "gzip").then(|| wire::gunzip(&body, otlp::MAX_BODY_BYTES)).transpose()?;
        otlp::parse(unpacked.as_deref().unwrap_or(&body), is_json)
    };
    let admission = history.write_otlp(&api.caller().scope().team(), parse).await?;
    Ok(([(CONTENT_TYPE, kind)], otlp::response_body(&admission, is_json)).into_response())
}

pub(super) async fn push(
    RequestContext(api): RequestContext,
    request: Request,
) -> Result<StatusCode, ApiError> {
    let path = request.uri().path();
    let path = path.strip_prefix('/').filter(|rest| rest.starts_with('/')).unwrap_or(path);
    let key = push::grouping_key(path).map_err(history::WriteError::from)?;
    let (method, status) = match *request.method() {
        Method::PUT => (PushMethod::Replace, StatusCode::OK),
        Method::POST => (PushMethod::Merge, StatusCode::OK),
        _ => (PushMethod::Delete, StatusCode::ACCEPTED),
    };
    let [kind, encoding] = [CONTENT_TYPE, CONTENT_ENCODING]
        .map(|name| header(request.headers(), name).to_ascii_lowercase());
    if !["", "identity", "gzip", "snappy"].contains(&&*encoding) {
        return Err(ApiError::new(
            Kind::MediaType,
            "expected a body that is plain, gzip or snappy",
        ));
    }
    // curl labels text as a form.
    let (format, group) = (Format::of(&kind).unwrap_or(Format::Text), key.clone());
    let (history, body, _permit) = receive(&api, request, push::MAX_BODY_BYTES).await?;
    let decode = move || {
        let unpacked = match &*encoding {
            "gzip" => Some(wire::gunzip(&body, push::MAX_BODY_BYTES)?),
            "snappy" => Some(push::decompress_snappy(&body)?),
            _ => None,
        };
        push::decode(unpacked.as_deref().unwrap_or(&body), format, &group)
    };
    history.push(&api.caller().scope().team(), &key, method, decode).await?;
    Ok(status)
}

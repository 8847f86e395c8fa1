//! Sends a tool's request to the node's own routes, within the process.
//!
//! Invariant: the request is a `GET` with the caller's credentials, and is authorized like any other. So a tool changes
//! nothing, and returns nothing that the caller could not read through REST.

use axum::{
    Router,
    body::Body,
    extract::Request,
    http::{
        Uri,
        header::{ACCEPT, CONTENT_LENGTH, CONTENT_TYPE, IF_NONE_MATCH, LINK},
        request::Parts,
    },
};
use http_body_util::BodyExt;
use tower::ServiceExt;

use crate::{access::Peer, error::ApiError, usage::CallerSlot};

/// Maximum size of a result. It is roughly 16,000 tokens, a small part of a model's context.
const MAX_RESULT_BYTES: usize = 48 << 10;
const TRUNCATED: &str = "The result is truncated at 48 KiB. Narrow the request, or lower `limit`.";
const NEXT_PAGE: &str = "There are more results. Narrow the request, or raise `limit`.";

/// The API's routes, with their authorization and limits.
#[derive(Clone)]
pub(crate) struct Dispatcher(Router);

impl Dispatcher {
    pub(crate) fn new(routes: Router) -> Self {
        Self(routes)
    }

    /// Returns the body, followed by a note if it is incomplete. The error is a message for the model.
    pub(super) async fn get(&self, uri: Uri, outer: &Parts) -> Result<Vec<String>, String> {
        let Ok(response) = self.0.clone().oneshot(request(uri, outer)).await;
        let (head, body) = response.into_parts();
        if let Some(error) = head.extensions.get::<ApiError>() {
            return Err(describe(error));
        }
        let mut bytes = read_beyond_limit(body).await?;
        let is_truncated = bytes.len() > MAX_RESULT_BYTES;
        bytes.truncate(MAX_RESULT_BYTES);
        let text = String::from_utf8_lossy(&bytes).into_owned();
        if !head.status.is_success() {
            return Err(format!("{}: {text}", head.status));
        }
        let mut texts = vec![text];
        if is_truncated {
            texts.push(TRUNCATED.to_owned());
        } else if head.headers.contains_key(LINK) {
            texts.push(NEXT_PAGE.to_owned());
        }
        Ok(texts)
    }
}

fn request(uri: Uri, outer: &Parts) -> Request {
    let mut request = Request::new(Body::empty());
    *request.uri_mut() = uri;
    // Credentials and the team can be in any header, because a proxy's are configurable.
    *request.headers_mut() = outer.headers.clone();
    for name in [ACCEPT, CONTENT_LENGTH, CONTENT_TYPE, IF_NONE_MATCH] {
        request.headers_mut().remove(name);
    }
    if let Some(peer) = outer.extensions.get::<Peer>() {
        request.extensions_mut().insert(*peer);
    }
    // The access log reads the caller's name from it.
    CallerSlot::attach(request.extensions_mut());
    request
}

/// Reads a body until it ends or exceeds the limit.
async fn read_beyond_limit(mut body: Body) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    while bytes.len() <= MAX_RESULT_BYTES {
        let Some(frame) = body.frame().await else { break };
        let frame = frame.map_err(|reason| format!("the response is incomplete: {reason}"))?;
        if let Some(data) = frame.data_ref() {
            bytes.extend(data.iter().take(MAX_RESULT_BYTES + 1));
        }
    }
    Ok(bytes)
}

fn describe(error: &ApiError) -> String {
    let mut lines = vec![format!("{}: {}", error.status(), error.detail())];
    // A single field error is already part of the detail.
    if error.errors().len() > 1 {
        lines.extend(error.errors().iter().map(|one| format!("{}: {}", one.pointer, one.detail)));
    }
    let mut text = lines.join("\n");
    text.truncate(text.floor_char_boundary(MAX_RESULT_BYTES));
    text
}

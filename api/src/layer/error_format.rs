//! Selects the format of a route's errors. It wraps the other middleware, so that their errors have it too.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    extract::{Request, State},
    http::header::CONTENT_TYPE,
    middleware::Next,
    response::Response,
};

use super::instrument::Route;
use crate::error::ErrorFormat;

/// Marks the response if its route is one of `formats`.
pub(crate) async fn mark_error_format(
    State(formats): State<Arc<BTreeMap<&'static str, ErrorFormat>>>,
    request: Request,
    next: Next,
) -> Response {
    let content_type = request.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let format = formats.get(Route::of(&request).name()).copied();
    let format = format.map(|format| format.for_content_type(content_type.unwrap_or_default()));
    let mut response = next.run(request).await;
    if let Some(format) = format {
        response.extensions_mut().insert(format);
    }
    response
}

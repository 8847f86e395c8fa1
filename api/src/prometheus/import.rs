//! Receives the batches of `bellwether history import`, in the format of remote write 1.0.

use api_types::history_import::ImportedView;
use axum::{Json, extract::Request};
use history::{Imported, ReadBack};
use serde_json::{Value, json};
use wire::remote_write::{self, Version};

use super::{
    Params,
    write::{MAX_COMPRESSED_BYTES, receive},
};
use crate::{
    access::{Object, RequestContext},
    error::ApiError,
};

pub(super) async fn batch(
    RequestContext(api): RequestContext,
    request: Request,
) -> Result<Json<ImportedView>, ApiError> {
    let query = request.uri().query().unwrap_or_default().as_bytes();
    let params = Params::new(api.shards().now().0, [&[], query]);
    let read_back = match params.text("verify") {
        Some("false") => ReadBack::Nothing,
        _ => ReadBack::Oldest,
    };
    let (history, body, _permit) = receive(&api, request, MAX_COMPRESSED_BYTES).await?;
    // Only the first batch names the source, because an entry for each would displace the rest of the audit log.
    if let Some(source) = params.text("source") {
        let after = json!({"source": format!("{source:.200}")});
        api.write_audit_record(Object { name: "series", before: Value::Null, after }).await?;
    }
    let scope = api.caller().scope().team();
    let destination = history.import_destination(&scope);
    let decode = move || remote_write::decode(Version::V1, &body);
    let Imported { admission, warning } = history.import(&scope, read_back, decode).await?;
    let reasons = admission.reasons.iter().map(|(reason, example)| format!("{reason} ({example})"));
    Ok(Json(ImportedView {
        destination,
        rejected: admission.rejected,
        reasons: reasons.collect(),
        warning: warning.map(str::to_owned),
    }))
}

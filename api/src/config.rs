//! `GET /api/v1/config`: the active configuration and the version that each shard has adopted (SEMANTICS 19).

pub(crate) mod apply;
mod changes;
mod facts;
pub(crate) mod history;

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{Kinds, ShardId, WallTime, redact::redact_configuration};
use raft::ConfigStatus;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

pub use apply::AppliedConfig;
pub(crate) use apply::*;
pub use changes::ConfigSnapshot;
pub use facts::{ConfigChanges, ConfigDrift, ConfigFacts, ConfigRefusal, ResourceIds};

pub(crate) use history::*;

use crate::{access::RequestContext, error::ApiError, headers::Stamp, query::NoQuery};

/// The active configuration.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterConfiguration)]
pub struct ConfigView {
    /// Version number; 0 if no configuration has been loaded.
    pub version: u64,
    /// SHA-256 of the document and of the files that it includes, in hexadecimal.
    pub digest: String,
    /// Time at which the configuration was loaded; null if there is none.
    #[schema(required, value_type = Option<String>, format = DateTime)]
    pub loaded_at: Option<WallTime>,
    /// The file that it was loaded from.
    pub file: String,
    /// The caller who applied it; empty if authentication is disabled. Null if it was loaded from a node's file.
    #[schema(required)]
    pub applied_by: Option<String>,
    /// The document without `secrets`. Values that look like secrets are replaced by `***`.
    #[schema(value_type = Value)]
    pub document: Value,
    /// The version that each shard has adopted.
    pub shards: Vec<ConfigShardView>,
    /// Keys, such as `node.name`, that are overridden by this node's environment or command line.
    pub overridden: Vec<String>,
    /// Changes made by this node's last load; null if no load has changed anything since the node started.
    #[schema(required)]
    pub last_change: Option<ConfigChanges>,
    /// The reason why this node's last load was rejected; null if it succeeded.
    #[schema(required)]
    pub last_refusal: Option<ConfigRefusal>,
}

/// The version that a shard has adopted.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterConfigurationShard)]
pub struct ConfigShardView {
    /// Shard number.
    #[schema(value_type = u32)]
    pub shard: ShardId,
    /// Configuration version.
    pub version: u64,
}

impl ConfigView {
    fn of(status: ConfigStatus, facts: ConfigFacts, kinds: Kinds) -> Self {
        let shard = |(shard, version)| ConfigShardView { shard, version };
        // Version 0 means that no configuration is stored, so its document and load time are meaningless.
        let loaded = status.version > 0;
        let text = if loaded { status.document } else { String::new() };
        Self {
            version: status.version,
            digest: status.digest,
            loaded_at: loaded.then_some(status.loaded_at),
            file: status.origin,
            applied_by: status.applied_by,
            document: match serde_json::from_str(&text) {
                Ok(mut document) => {
                    redact_configuration(&mut document, kinds);
                    document
                }
                Err(_) if text.is_empty() => Value::Null,
                Err(_) => Value::String(text),
            },
            shards: status.shards.into_iter().map(shard).collect(),
            overridden: facts.overridden,
            last_change: facts.changes,
            last_refusal: facts.rejection,
        }
    }
}

/// Returns the active configuration.
#[utoipa::path(
    get, path = "/api/v1/config", tag = "cluster", operation_id = "getConfiguration",
    responses((status = 200, description = "The configuration", body = ConfigView))
)]
pub(crate) async fn get_config(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let read = api.shards().config().await?;
    let facts = (api.hooks().config)();
    Ok((Stamp::of(&read), Json(ConfigView::of(read.value, facts, api.kinds()))).into_response())
}

//! Events of a watch stream.

use utoipa::ToSchema;

/// The fields of a server-sent event in a watch.
#[derive(ToSchema)]
#[schema(as = WatchEvent)]
pub struct WatchEvent {
    /// Event type.
    #[schema(
        pattern = "^(snapshot|synced|declared|updated|transition|removed|bookmark|overflow)$"
    )]
    pub event: String,
    /// Cursor for the position after this event; absent on `snapshot` events.
    #[schema(format = "bellwether-cursor", nullable = false)]
    pub id: Option<String>,
    /// JSON payload. For changes it is a resource, with `previous_status` for a `transition`. For `synced` and
    /// `bookmark` it has `cursor` and `age_ms`: how stale the stream may be, that is, the time since the node was last
    /// up to date with a majority of every shard. While the age exceeds 15 s, it is also sent every 15 s.
    pub data: String,
}

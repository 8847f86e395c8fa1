//! The known columns of a monitor. Every monitor has those of all types, often with values left from an earlier type.
//!
//! Invariant: an unknown column or a malformed value is reported, and never taken for a default.

use std::{collections::HashMap, sync::LazyLock};

use super::row::{Row, normalize};
use crate::draft::Draft;

#[derive(Clone, Copy)]
enum Shape {
    Number,
    Flag,
    Text,
    /// Validated where it is converted, or without an effect on the result of a check.
    Any,
}

/// Names are separated by spaces.
const COLUMNS: [(Shape, &str); 5] = [
    (
        Shape::Number,
        "id parent interval retry_interval resend_interval timeout maxretries maxredirects port proxy_id docker_host \
         packet_size ping_count ping_per_request_timeout ntp_stratum_threshold ntp_time_offset_threshold \
         ntp_root_dispersion_threshold",
    ),
    (
        Shape::Flag,
        "active upside_down invert_keyword ignore_tls expiry_notification domain_expiry_notification cache_bust \
         grpc_enable_tls retry_only_on_status_code_failure ws_ignore_sec_websocket_accept_header",
    ),
    (
        Shape::Text,
        "name description type url hostname method body http_body_encoding keyword json_path json_path_operator \
         expected_value auth_method basic_auth_user basic_auth_pass bearer_token tls_ca tls_cert tls_key ip_family \
         dns_resolve_type dns_resolve_server docker_container database_connection_string database_query \
         smtp_security expected_tls_alert system_service_name ws_subprotocol",
    ),
    (
        Shape::Any,
        "accepted_statuscodes accepted_statuscodes_json headers conditions tags notificationIDList",
    ),
    (
        Shape::Any,
        "user_id created_date weight path pathName childrenIDs forceInactive maintenance includeSensitiveData \
         dns_last_result push_token ping_numeric save_response save_error_response response_max_length auth_domain \
         auth_workstation remote_browser manual_status subtype location protocol",
    ),
];

/// The prefixes of columns that belong to a single type of monitor or authentication.
const PREFIXES: &str =
    "elasticsearch game grpc kafka mqtt oauth rabbitmq radius screenshot sftp snmp ssh";

static SHAPES: LazyLock<HashMap<String, Shape>> = LazyLock::new(|| {
    let mut shapes = HashMap::new();
    for (shape, names) in COLUMNS {
        shapes.extend(names.split(' ').map(|name| (normalize(name), shape)));
    }
    shapes
});

/// Must run after the conversion, because it also finds the columns that were not read.
pub(super) fn validate(draft: &mut Draft, row: &Row) {
    draft.unused = row.unread_columns();
    for column in row.columns_in_use() {
        let expected = match SHAPES.get(&normalize(column)) {
            Some(Shape::Number) if row.number(column).is_none() => "a number from 0 to 4294967295",
            Some(Shape::Flag) if !row.is_on(column) => "true or false",
            Some(Shape::Text) if row.text(column).is_none() => "text",
            None if !PREFIXES.split(' ').any(|prefix| column.starts_with(prefix)) => {
                draft.lost.push(format!("the unknown setting `{column}`"));
                draft.unused.retain(|unused| unused != column);
                continue;
            }
            _ => continue,
        };
        draft.blockers.push(format!("`{column}` is not {expected}"));
    }
}

//! Converts the monitors that send an HTTP request.

use serde_json::{Value, json};

use super::{credentials, monitor::Monitor, row::Row};
use crate::{
    draft::Draft,
    input::{items, text},
};

/// The default of Uptime Kuma.
const REDIRECTS: u64 = 10;
/// The limit of `follow_redirects`.
const MAX_REDIRECTS: u64 = 20;
/// Rows of a column and the key of the check.
const CERTIFICATES: [(&str, &str); 3] =
    [("tls_ca", "ca_secret"), ("tls_cert", "client_cert_secret"), ("tls_key", "client_key_secret")];

pub(super) fn request(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    let url = row.trimmed("url");
    draft.kind = "http";
    credentials::url(draft, &url);
    draft.method(row.text("method").map(String::from));
    let redirects = row.integer("maxredirects").unwrap_or(REDIRECTS);
    draft.check["follow_redirects"] = redirects.min(MAX_REDIRECTS).into();
    if redirects > MAX_REDIRECTS {
        draft.notes.push(format!("at most {MAX_REDIRECTS} redirects are followed"));
    }
    statuses(draft, row);
    headers_and_authentication(draft, row);
    body(draft, row);
    proxy(draft, monitor);
    // Versions without the column always report an expiry. None does while it ignores TLS errors.
    if row.is_on("ignore_tls") {
        draft.check["verify"] = false.into();
    } else if !row.is_off("expiry_notification") && (redirects > 0 || !url.starts_with("http:")) {
        draft.check["min_days"] = monitor.kuma.certificate_days.into();
    }
    if row.is_on("cache_bust") {
        draft.lost.push("the cache buster; a cached response can hide an outage".to_owned());
    }
    if let Some(family) = row.text("ip_family") {
        draft.lost.push(format!("the restriction to {family}; either IP version passes"));
    }
}

pub(super) fn keyword(draft: &mut Draft, monitor: &Monitor<'_>) {
    request(draft, monitor);
    let Some(keyword) = monitor.row.text("keyword") else {
        draft.lost.push("the keyword, which is empty".to_owned());
        return;
    };
    if keyword.contains("\":") {
        draft.notes.push(
            "the keyword must have the server's spacing; Uptime Kuma removed that from JSON"
                .to_owned(),
        );
    }
    if monitor.row.is_on("invert_keyword") {
        draft.check["assert"] = json!([{"body": {"not_contains": keyword}}]);
    } else {
        draft.check["body_contains"] = keyword.into();
    }
}

pub(super) fn browser(draft: &mut Draft, monitor: &Monitor<'_>) {
    draft.kind = "http";
    draft.check["follow_redirects"] = MAX_REDIRECTS.into();
    credentials::url(draft, &monitor.row.trimmed("url"));
    draft.lost.push("the browser; the page is requested without its scripts and images".to_owned());
}

pub(super) fn websocket(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    draft.kind = "websocket";
    credentials::url(draft, &row.trimmed("url"));
    headers_and_authentication(draft, row);
    if let Some(protocols) = row.text("ws_subprotocol") {
        credentials::header(draft, "Sec-WebSocket-Protocol", protocols.into_owned());
    }
    if row.is_on("ws_ignore_sec_websocket_accept_header") {
        draft.blockers.push("it accepts an invalid handshake, which the check rejects".to_owned());
    }
    draft.lost.push("the accepted close codes; a completed handshake passes".to_owned());
}

pub(super) fn rabbitmq(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    let nodes = row.json("rabbitmq_nodes").unwrap_or_default();
    let first = nodes[0].as_str().unwrap_or_default().trim_end_matches('/');
    draft.kind = "http";
    draft.check["status"] = json!([200]);
    credentials::url(draft, &format!("{first}/api/health/checks/alarms/"));
    login(draft, "basic_auth", row, "rabbitmq_username", "rabbitmq_password");
    if items(&nodes).len() > 1 {
        draft.notes.push("only the first node is queried, without a fallback".to_owned());
    }
}

fn statuses(draft: &mut Draft, row: &Row) {
    let columns = ["accepted_statuscodes_json", "accepted_statuscodes"];
    let Some(column) = columns.into_iter().find(|column| row.has(column)) else { return };
    let accepted = row.json(column).unwrap_or_default();
    let code = |value: &Value| text(value).and_then(|code| code.parse::<u16>().ok());
    draft.check["status"] = items(&accepted)
        .iter()
        .map(|one| code(one).map_or_else(|| one.clone(), Value::from))
        .collect();
    if items(&accepted).is_empty() {
        draft.blockers.push(format!("`{column}` is not a list of status codes"));
    }
}

/// Reads a JSON object of headers. The error does not quote it, because it may have a token.
pub(super) fn headers(draft: &mut Draft, row: &Row, column: &str) -> Vec<(String, String)> {
    if !row.has(column) {
        return Vec::new();
    }
    let object = row.json(column).unwrap_or_default();
    let pairs: Option<Vec<_>> = object.as_object().and_then(|all| {
        all.iter().map(|(name, value)| Some((name.clone(), text(value)?))).collect()
    });
    pairs.unwrap_or_else(|| {
        draft.blockers.push(format!("`{column}` is not a JSON object of headers"));
        Vec::new()
    })
}

fn has_header(draft: &Draft, name: &str) -> bool {
    draft.check["headers"]
        .as_object()
        .is_some_and(|all| all.keys().any(|key| key.eq_ignore_ascii_case(name)))
}

fn headers_and_authentication(draft: &mut Draft, row: &Row) {
    for (name, value) in headers(draft, row, "headers") {
        credentials::header(draft, &name, value);
    }
    // Versions before the choice of a method send Basic credentials whenever there is a user.
    let is_basic = !row.has_column("auth_method") && row.has("basic_auth_user");
    let method = if is_basic { "basic".to_owned() } else { row.trimmed("auth_method") };
    // The URL's credentials and an explicit header take precedence in Uptime Kuma.
    let is_overridden =
        has_header(draft, "authorization") || draft.check.get("basic_auth").is_some();
    match method.as_str() {
        "" | "null" => {}
        "basic" | "bearer" | "oauth2-cc" if is_overridden => {}
        "basic" => login(draft, "basic_auth", row, "basic_auth_user", "basic_auth_pass"),
        "bearer" => draft.secret("bearer_token_secret", row.trimmed("bearer_token")),
        "oauth2-cc" => oauth2(draft, row),
        "mtls" => {
            for (column, key) in CERTIFICATES {
                if row.has(column) && !(column == "tls_ca" && row.is_on("ignore_tls")) {
                    draft.secret(key, row.trimmed(column));
                }
            }
        }
        other => draft
            .blockers
            .push(format!("it needs the authentication `{other}`, which is not supported")),
    }
}

/// `oauth_auth_method` is not needed, because a check tries both methods.
fn oauth2(draft: &mut Draft, row: &Row) {
    let scopes: Vec<_> = row.trimmed("oauth_scopes").split_whitespace().map(String::from).collect();
    draft.oauth2(&row.trimmed("oauth_token_url"), &row.trimmed("oauth_client_id"), &scopes);
    draft.secret("oauth2/client_secret_secret", row.trimmed("oauth_client_secret"));
    if row.has("oauth_audience") {
        draft.check["oauth2"]["endpoint_params"]["audience"] = row.trimmed("oauth_audience").into();
    }
}

fn login(draft: &mut Draft, key: &str, row: &Row, user: &str, password: &str) {
    draft.login(key, &row.trimmed(user), row.text(password).unwrap_or_default().into_owned());
}

fn body(draft: &mut Draft, row: &Row) {
    let Some(body) = row.text("body").filter(|body| !body.trim().is_empty()) else { return };
    credentials::body(draft, &body);
    let content_type = match row.trimmed("http_body_encoding").as_str() {
        "form" => "application/x-www-form-urlencoded",
        "xml" => "text/xml; charset=utf-8",
        _ => "application/json",
    };
    if !has_header(draft, "content-type") {
        draft.header("Content-Type", content_type.to_owned());
    }
}

fn proxy(draft: &mut Draft, monitor: &Monitor<'_>) {
    if monitor.row.positive("proxy_id").is_none() {
        return;
    }
    match monitor.kuma.referenced("proxy", monitor.row, "proxy_id") {
        None => {
            draft.blockers.push("its proxy is missing from the file; set `proxy_url`".to_owned());
        }
        Some(proxy) if proxy.is_off("active") => {}
        Some(proxy) if proxy.is("protocol", "http") => {
            draft.url(
                "proxy_url",
                "proxy_auth",
                &format!("http://{}", proxy.address("host", "port", 80)),
            );
            if proxy.is_on("auth") {
                login(draft, "proxy_auth", proxy, "username", "password");
            }
            draft.notes.push("a failure of the proxy makes it UNKNOWN, not CRITICAL".to_owned());
        }
        Some(proxy) => draft.blockers.push(format!(
            "its proxy uses {}, but only HTTP proxies are supported",
            proxy.trimmed("protocol")
        )),
    }
}

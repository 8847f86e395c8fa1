//! Converts the target of a Gatus endpoint, and the request to it.

use serde_json::json;

use crate::{
    draft::{Draft, MAX_REDIRECTS, absolute, with_port},
    input::Settings,
};

pub(super) fn convert(draft: &mut Draft, settings: &mut Settings) {
    let url = settings.text("url").unwrap_or_default();
    let url = url.trim();
    let (scheme, address) = url.split_once("://").unwrap_or(("", url));
    let (scheme, address) = (scheme.to_ascii_lowercase(), address.trim_end_matches('/'));
    match scheme.as_str() {
        _ if settings.0["dns"].is_object() => {
            draft.target("dns", "server", address);
            draft.set("name", settings.text("dns.query-name"));
            draft.set("type", settings.text("dns.query-type"));
        }
        "http" | "https" => http(draft, settings, url),
        "tcp" => draft.target("tcp", "address", address),
        "tls" | "starttls" => {
            draft.target("tls", "address", address);
            draft.set("starttls", (scheme == "starttls").then_some("smtp"));
        }
        "icmp" => {
            draft.target("icmp", "host", address);
            draft.check["count"] = 1.into();
        }
        "ssh" => {
            draft.target("tcp", "address", &with_port(address, 22));
            draft.check["expect"] = "SSH-".into();
            if settings.remove("ssh") {
                draft.lost.push(
                    "the SSH login and command; only the server's banner is checked".to_owned(),
                );
            } else if let Some(conditions) = settings.0["conditions"].as_array_mut() {
                // Without a login, this status means that the banner arrived.
                conditions.retain(|condition| condition != "[STATUS] == 0");
            }
        }
        "ws" | "wss" => {
            draft.kind = "websocket";
            draft.url("url", "basic_auth", url);
            settings
                .pairs("headers")
                .into_iter()
                .for_each(|(name, value)| draft.header(&name, value));
        }
        "grpc" | "grpcs" => {
            draft.target("grpc", "address", address);
            draft.check["tls"] = (scheme == "grpcs").into();
        }
        "" => {
            draft.blockers.push("`url` does not start with a scheme, such as https://".to_owned());
        }
        other => draft.blockers.push(format!("there is no check for {other}://")),
    }
    if matches!(scheme.as_str(), "tcp" | "ws" | "wss") {
        let body = body(draft, settings);
        draft.set("send", body);
    }
    client(draft, settings, &scheme);
}

fn http(draft: &mut Draft, settings: &mut Settings, url: &str) {
    draft.kind = "http";
    draft.url("url", "basic_auth", url);
    draft.method(settings.text("method"));
    let (mut headers, mut body) = (settings.pairs("headers"), body(draft, settings));
    if settings.flag("graphql") == Some(true) {
        body = Some(json!({"query": body.unwrap_or_default()}).to_string());
        if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-type")) {
            headers.push(("Content-Type".to_owned(), "application/json".to_owned()));
        }
    }
    draft.set("body", body);
    headers.into_iter().for_each(|(name, value)| draft.header(&name, value));
    draft.set(
        "follow_redirects",
        (settings.flag("client.ignore-redirect") != Some(true)).then_some(MAX_REDIRECTS),
    );
    if let Some(proxy) = settings.text("client.proxy-url") {
        draft.url("proxy_url", "proxy_auth", &proxy);
    }
}

fn body(draft: &mut Draft, settings: &mut Settings) -> Option<String> {
    let body = settings.text("body")?.replace("[ENDPOINT_NAME]", &draft.name);
    let body = body.replace(
        "[ENDPOINT_GROUP]",
        draft.resource["labels"]["group"].as_str().unwrap_or_default(),
    );
    let body =
        body.replace("[ENDPOINT_URL]", draft.check["url"].as_str().unwrap_or("[ENDPOINT_URL]"));
    if ["[LOCAL_ADDRESS]", "[RANDOM_STRING_", "[ENDPOINT_URL]"]
        .iter()
        .any(|name| body.contains(name))
    {
        draft.blockers.push("`body` has a placeholder that is not supported".to_owned());
    }
    Some(body)
}

fn client(draft: &mut Draft, settings: &mut Settings, scheme: &str) {
    let is_insecure = settings.flag("client.insecure").or(settings.flag("insecure")) == Some(true);
    if matches!(scheme, "http" | "https" | "tls" | "starttls" | "wss" | "grpcs") {
        draft.set("verify", is_insecure.then_some(false));
        draft.set("client_cert_file", settings.text("client.tls.certificate-file").map(absolute));
        draft.set("client_key_file", settings.text("client.tls.private-key-file").map(absolute));
    } else if is_insecure {
        draft.unused.push("client.insecure".to_owned());
    }
    // Shared anchors often give HTTP settings to other types of endpoint, for which Gatus ignores them.
    if draft.kind != "http" {
        draft.ignore(settings, &["client.ignore-redirect", "method"]);
    }
    settings.remove_if("client.network", "ip");
    settings.remove_if("client.tls.renegotiation", "never");
    if let Some(token_url) = settings.text("client.oauth2.token-url") {
        let client_id = settings.text("client.oauth2.client-id").unwrap_or_default();
        draft.oauth2(&token_url, &client_id, &settings.texts("client.oauth2.scopes"));
        let secret = settings.text("client.oauth2.client-secret").unwrap_or_default();
        draft.secret("oauth2/client_secret_secret", secret);
    }
    draft.block_on(settings, &["client.oauth2", "client.identity-aware-proxy", "client.tunnel"]);
}

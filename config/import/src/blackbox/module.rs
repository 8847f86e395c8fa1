//! Converts one module of blackbox exporter for one target.

use serde_json::{Value, json};

use super::{Target, assertions, tcp};
use crate::{
    draft::{Draft, MAX_REDIRECTS, Role, absolute, with_port},
    input::Settings,
};

const PROBERS: [&str; 5] = ["http", "tcp", "dns", "icmp", "grpc"];

/// Returns the key that holds the target of a module's check, and an example.
pub(super) fn example(module: &Value) -> (&'static str, &'static str) {
    match module["prober"].as_str() {
        Some("http") => ("url", "https://shop.example/"),
        Some("websocket") => ("url", "wss://shop.example/"),
        Some("dns") => ("server", "192.0.2.53"),
        Some("icmp") => ("host", "shop.example"),
        _ => ("address", "shop.example:443"),
    }
}

pub(super) fn convert(mut draft: Draft, mut settings: Settings, target: &Target) -> Draft {
    let timeout = settings.duration("timeout").unwrap_or(target.timeout);
    let is_template = draft.role != Role::Resource;
    draft.timing(target.interval, if is_template { timeout } else { timeout.min(target.timeout) });
    draft.resource["labels"] = json!(target.labels);
    draft.resource["labels"]["module"] = target.module.as_str().into();
    let prober = settings.text("prober").unwrap_or_default();
    match prober.as_str() {
        "http" => http(&mut draft, &mut settings, target),
        "tcp" => tcp::convert(&mut draft, &mut settings, &target.address),
        "dns" => dns(&mut draft, &mut settings, &target.address),
        "grpc" => grpc(&mut draft, &mut settings, &target.address),
        "websocket" => {
            draft.kind = "websocket";
            draft.url("url", "basic_auth", &target.address);
        }
        "icmp" => {
            draft.target("icmp", "host", &target.address);
            draft.check["count"] = 1.into();
            settings.remove_if("icmp.dont_fragment", "false");
        }
        other => {
            draft.blockers.push(format!(
                "`prober` is {other:?}; expected {} or websocket",
                PROBERS.join(", ")
            ));
            return draft;
        }
    }
    tls(&mut draft, &mut settings, &prober, target);
    ip_protocol(&mut draft, &mut settings, &prober);
    // The exporter ignores the sections of other probers.
    for other in PROBERS.into_iter().filter(|other| *other != prober) {
        draft.ignore(&mut settings, &[other]);
    }
    draft.report_rest(&settings);
    draft
}

fn http(draft: &mut Draft, settings: &mut Settings, target: &Target) {
    let scheme = if target.address.contains("://") { "" } else { "http://" };
    draft.kind = "http";
    draft.url("url", "basic_auth", &format!("{scheme}{}", target.address));
    draft.method(settings.text("http.method"));
    draft.set("body", settings.text("http.body"));
    let host = target.hostname.clone().map(|name| ("Host".to_owned(), name));
    for (name, value) in settings.pairs("http.headers").into_iter().chain(host) {
        draft.header(&name, value);
    }
    let follows = settings
        .flag("http.no_follow_redirects")
        .map(|no| !no)
        .or(settings.flag("http.follow_redirects"));
    draft.set("follow_redirects", (follows != Some(false)).then_some(MAX_REDIRECTS));
    if let Some(proxy) = settings.text("http.proxy_url") {
        draft.url("proxy_url", "proxy_auth", &proxy);
    }
    credentials(draft, settings);
    http_response(draft, settings);
    settings.remove_if("http.enable_http2", "true");
    settings.remove_if("http.enable_http3", "false");
}

fn http_response(draft: &mut Draft, settings: &mut Settings) {
    draft
        .set("status", settings.take("http.valid_status_codes", |codes| codes.as_array().cloned()));
    assertions::convert(draft, settings);
    let versions = settings.texts("http.valid_http_versions").join(", ");
    if !versions.is_empty() {
        let is_usual = versions.contains("HTTP/1.1") && versions.contains("HTTP/2");
        let list = if is_usual { &mut draft.notes } else { &mut draft.lost };
        list.push(format!("`http.valid_http_versions`: any version passes, not only {versions}"));
    }
    for (key, scheme) in [("http.fail_if_not_ssl", "https://"), ("http.fail_if_ssl", "http://")] {
        let has_scheme = draft.check["url"].as_str().is_some_and(|url| url.starts_with(scheme));
        let is_certain = has_scheme
            && draft.role == Role::Resource
            && draft.check.get("follow_redirects").is_none();
        if settings.flag(key) == Some(true) && !is_certain {
            draft.lost.push(format!(
                "`{key}`; to enforce it, use an {scheme} URL without `follow_redirects`"
            ));
        }
    }
}

fn credentials(draft: &mut Draft, settings: &mut Settings) {
    if let Some(user) = settings.text("http.basic_auth.username") {
        match settings.text("http.basic_auth.password_file") {
            Some(file) => {
                draft.check["basic_auth"] =
                    json!({"username": user, "password_file": absolute(file)});
            }
            None => draft.login(
                "basic_auth",
                &user,
                settings.text("http.basic_auth.password").unwrap_or_default(),
            ),
        }
    }
    let scheme = settings.text("http.authorization.type").unwrap_or_else(|| "Bearer".to_owned());
    if let Some(token) = settings
        .text("http.bearer_token")
        .or_else(|| settings.text("http.authorization.credentials"))
    {
        draft.header("Authorization", format!("{scheme} {token}"));
    }
    if scheme.eq_ignore_ascii_case("bearer") {
        let file = settings
            .text("http.bearer_token_file")
            .or_else(|| settings.text("http.authorization.credentials_file"));
        draft.set("bearer_token_file", file.map(absolute));
    }
    oauth2(draft, settings);
    draft.block_on(
        settings,
        &[
            "http.oauth2",
            "http.basic_auth.username_file",
            "http.authorization.credentials_file",
            "http.body_file",
        ],
    );
}

/// Leaves the keys that a check does not have, such as a proxy for the token endpoint, which then block it.
fn oauth2(draft: &mut Draft, settings: &mut Settings) {
    let Some(token_url) = settings.text("http.oauth2.token_url") else { return };
    let client_id = settings.text("http.oauth2.client_id").unwrap_or_default();
    draft.oauth2(&token_url, &client_id, &settings.texts("http.oauth2.scopes"));
    match settings.text("http.oauth2.client_secret_file") {
        Some(file) => draft.check["oauth2"]["client_secret_file"] = absolute(file).into(),
        None => draft.secret(
            "oauth2/client_secret_secret",
            settings.text("http.oauth2.client_secret").unwrap_or_default(),
        ),
    }
    for (name, value) in settings.pairs("http.oauth2.endpoint_params") {
        if model::redact::is_secret(&name) {
            draft
                .blockers
                .push(format!("`{name}` in `http.oauth2.endpoint_params` is a credential"));
        } else {
            draft.check["oauth2"]["endpoint_params"][name] = value.into();
        }
    }
    if let Some(file) = settings.text("http.oauth2.tls_config.ca_file") {
        draft.check["oauth2"]["ca_file"] = absolute(file).into();
    }
    settings.remove_if("http.oauth2.tls_config.insecure_skip_verify", "false");
    settings.remove_if("http.oauth2.grant_type", "client_credentials");
}

fn dns(draft: &mut Draft, settings: &mut Settings, server: &str) {
    draft.target("dns", "server", server);
    draft.set("name", settings.text("dns.query_name"));
    match settings.text("dns.query_type").filter(|name| name != "ANY") {
        Some(name) => draft.check["type"] = name.into(),
        None => draft.notes.push("the query is for A records instead of ANY".to_owned()),
    }
    let codes = settings.texts("dns.valid_rcodes");
    if codes.iter().any(|code| code != "NOERROR") {
        let list = if codes.iter().any(|code| code == "NOERROR") {
            &mut draft.notes
        } else {
            &mut draft.blockers
        };
        list.push("`dns.valid_rcodes`: only NOERROR can pass".to_owned());
    }
    settings.remove_if("dns.transport_protocol", "udp");
    settings.remove_if("dns.query_class", "IN");
    settings.remove_if("dns.recursion_desired", "true");
    settings.remove_if("dns.dns_over_tls", "false");
    draft.block_on(settings, &["dns.dns_over_tls", "dns.query_class"]);
}

fn grpc(draft: &mut Draft, settings: &mut Settings, target: &str) {
    let uses_tls = settings.flag("grpc.tls") == Some(true);
    let address = target.split_once("://").map_or(target, |(_, address)| address);
    draft.target("grpc", "address", &with_port(address, if uses_tls { 443 } else { 80 }));
    draft.check["tls"] = uses_tls.into();
    draft.set("service", settings.text("grpc.service"));
}

fn tls(draft: &mut Draft, settings: &mut Settings, prober: &str, target: &Target) {
    let is_https = draft.check["url"].as_str().is_some_and(|url| !url.starts_with("http:"));
    if !(is_https
        || draft.kind == "tls"
        || draft.check["tls"] == true
        || draft.check.get("follow_redirects").is_some())
    {
        draft.ignore(settings, &[format!("{prober}.tls_config").as_str()]);
        return;
    }
    let path = |key: &str| format!("{prober}.tls_config.{key}");
    let is_insecure = settings.flag(&path("insecure_skip_verify")) == Some(true);
    draft.set("verify", is_insecure.then_some(false));
    if is_insecure {
        draft.ignore(settings, &[path("ca_file").as_str()]);
    }
    draft.set("ca_file", settings.text(&path("ca_file")).map(absolute));
    draft.set("client_cert_file", settings.text(&path("cert_file")).map(absolute));
    draft.set("client_key_file", settings.text(&path("key_file")).map(absolute));
    draft.set(
        "server_name",
        settings.text(&path("server_name")).or_else(|| target.hostname.clone()),
    );
    settings.remove_if(&path("min_version"), "TLS12");
}

fn ip_protocol(draft: &mut Draft, settings: &mut Settings, prober: &str) {
    let preferred = settings.text(&format!("{prober}.preferred_ip_protocol"));
    if settings.flag(&format!("{prober}.ip_protocol_fallback")) == Some(false) {
        draft.lost.push(format!("`{prober}.ip_protocol_fallback`: both IPv4 and IPv6 may be used"));
    } else if preferred.is_some() {
        draft
            .notes
            .push(format!("`{prober}.preferred_ip_protocol`: both IPv4 and IPv6 may be used"));
    }
}

//! Decodes an entry of `consul_sd_configs`.

use std::collections::BTreeSet;

use model::{
    kind::{Key, SCALAR, SCALARS, Table, ValueType},
    redact::Secrecy,
};
use url::Url;

use super::{INTERVAL, LABELS, SettingsContext, access, labels};
use crate::{
    Endpoint,
    scrape::discovery::{Discovery, consul::Consul},
};

pub(super) const KEYS: &[Key] = access::with_http_keys![
    Key::new("server", ValueType::Text(2_048), "Host and port of a Consul agent.")
        .holding(Secrecy::Urls)
        .defaults_to("localhost:8500"),
    Key::new("scheme", ValueType::OneOf("scheme", &["http", "https"]), "URL scheme of `server`.")
        .defaults_to("http"),
    Key::new("path_prefix", ValueType::Text(2_048), "URL path before /v1."),
    Key::new("datacenter", SCALAR, "Datacenter. Defaults to that of `server`."),
    Key::new("namespace", SCALAR, "Namespace in Consul Enterprise."),
    Key::new("partition", SCALAR, "Admin partition in Consul Enterprise."),
    Key::new("services", SCALARS, "Names of the services. Defaults to all."),
    Key::new("tags", SCALARS, "Tags that an instance must all have."),
    Key::new("node_meta", LABELS, "Metadata that an instance's node must have."),
    Key::new("filter", SCALAR, "Filter expression for the catalog of services."),
    Key::new("health_filter", SCALAR, "Filter expression for the instances of a service."),
    Key::new("tag_separator", SCALAR, "Separator in `__meta_consul_tags`.").defaults_to(","),
    Key::new("allow_stale", ValueType::Bool, "Let any Consul server respond, not only the leader.")
        .defaults_to("true"),
    Key::new("refresh_interval", INTERVAL, "Time between lookups.").defaults_to("30s"),
    Key::new("token", SCALAR, "ACL token. Only in `prometheus_config_file`.").secret(),
    Key::new("username", SCALAR, "User name. Only in `prometheus_config_file`."),
    Key::new("password", SCALAR, "Password. Only in `prometheus_config_file`.").secret()
];

/// The keys that have no variant for files and named secrets, each with its replacement.
const INLINE_CREDENTIALS: [(&str, &str); 3] =
    [("token", "authorization"), ("username", "basic_auth"), ("password", "basic_auth")];

pub(super) fn decode(table: &Table<'_>, context: &SettingsContext<'_>) -> Option<Discovery> {
    for (key, replacement) in INLINE_CREDENTIALS {
        if table.raw(key).is_some() && !context.is_prometheus_file {
            table.problem(key, format!("only a prometheus.yml can set this; use `{replacement}`"));
        }
    }
    let access = access::access(table, context);
    let services: BTreeSet<String> = table.value("services");
    let password: String = table.value("password");
    Some(Discovery::Consul(Box::new(Consul {
        server: Endpoint { url: url(table)?, access },
        token: text(table, "token").map(Into::into),
        login: text(table, "username").map(|user| (user, password.into())),
        parameters: parameters(table),
        services: services.into_iter().collect(),
        tags: table.value("tags"),
        tag_separator: table.value("tag_separator"),
        catalog_filter: text(table, "filter"),
        health_filter: text(table, "health_filter"),
    })))
}

fn text(table: &Table<'_>, key: &str) -> Option<String> {
    table.get::<String>(key).filter(|text| !text.is_empty())
}

/// As in Prometheus, `server` may have a scheme of its own.
fn url(table: &Table<'_>) -> Option<Url> {
    let mut server: String = table.get("server")?;
    if !server.contains("://") {
        server = format!("{}://{server}", table.get::<String>("scheme")?);
    }
    let is_plain = |url: &Url| {
        let has_login = !url.username().is_empty() || url.password().is_some();
        matches!(url.scheme(), "http" | "https") && !has_login && url.query().is_none()
    };
    let Some(mut url) = Url::parse(&server).ok().filter(is_plain) else {
        table.problem("server", "expected a host and port, such as consul.example:8500");
        return None;
    };
    if let Some(prefix) = text(table, "path_prefix") {
        url.set_path(&prefix);
    }
    Some(url)
}

fn parameters(table: &Table<'_>) -> Vec<(&'static str, String)> {
    let mut all = Vec::new();
    for (name, key) in [("dc", "datacenter"), ("ns", "namespace"), ("partition", "partition")] {
        all.extend(text(table, key).map(|value| (name, value)));
    }
    let metadata = table.parse("node_meta", labels).unwrap_or_default();
    all.extend(metadata.iter().map(|(key, value)| ("node-meta", format!("{key}:{value}"))));
    if table.value::<bool>("allow_stale") {
        all.push(("stale", String::new()));
    }
    all
}

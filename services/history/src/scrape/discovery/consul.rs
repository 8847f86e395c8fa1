//! Consul service discovery, with the `__meta_consul_…` labels of Prometheus.
//!
//! Invariant: a lookup returns the instances of all selected services, or an error.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use client::SecretString;
use futures_util::future::try_join_all;
use reqwest::{
    Method,
    header::{HeaderMap, HeaderValue},
};
use serde::{Deserialize, de::DeserializeOwned};
use series::Labels;
use tokio::time::timeout;

use super::{ADDRESS, MAX_RESPONSE_BYTES, REQUEST_TIMEOUT};
use crate::{Endpoint, endpoint};

const MAX_CONCURRENT_REQUESTS: usize = 16;
const MAX_INSTANCES: usize = 100_000;
const FILTERED_BY_ACLS: &str = "x-consul-results-filtered-by-acls";
const HIDDEN_BY_ACLS: &str =
    "ACLs hide all results; the token needs `service:read` and `node:read`";

/// An entry of `consul_sd_configs`.
#[derive(Debug, Clone)]
pub(crate) struct Consul {
    /// Its URL ends with `path_prefix`.
    pub(crate) server: Endpoint,
    pub(crate) token: Option<SecretString>,
    /// A user name and a password.
    pub(crate) login: Option<(String, SecretString)>,
    /// The query parameters of every request.
    pub(crate) parameters: Vec<(&'static str, String)>,
    /// Empty means all services.
    pub(crate) services: Vec<String>,
    pub(crate) tags: Vec<String>,
    pub(crate) tag_separator: String,
    pub(crate) catalog_filter: Option<String>,
    pub(crate) health_filter: Option<String>,
}

/// The tags of each service. Consul writes an empty list or map as `null`.
type Catalog = BTreeMap<String, Option<Vec<String>>>;
type Metadata = Option<BTreeMap<String, String>>;

/// An item of `/v1/health/service/NAME`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Instance {
    node: Node,
    service: Service,
    checks: Option<Vec<Check>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Node {
    #[serde(rename = "Node")]
    name: String,
    address: String,
    #[serde(default)]
    datacenter: String,
    meta: Metadata,
    tagged_addresses: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Service {
    #[serde(rename = "ID")]
    id: String,
    address: String,
    port: u32,
    namespace: String,
    partition: String,
    tags: Option<Vec<String>>,
    meta: Metadata,
}

#[derive(Deserialize)]
struct Check {
    #[serde(rename = "CheckID")]
    id: String,
    #[serde(rename = "Status")]
    status: String,
}

impl Consul {
    pub(super) async fn find(&self) -> Result<Vec<Labels>, String> {
        let limit = 2 * REQUEST_TIMEOUT;
        timeout(limit, self.all_instances()).await.map_err(|_| {
            format!("the Consul lookup took over {}s; set `services` or `tags`", limit.as_secs())
        })?
    }

    async fn all_instances(&self) -> Result<Vec<Labels>, String> {
        let names = self.service_names().await?;
        let mut all = Vec::new();
        for batch in names.chunks(MAX_CONCURRENT_REQUESTS) {
            let requests: Vec<_> = batch.iter().map(|name| self.instances(name)).collect();
            all.extend(try_join_all(requests).await?.into_iter().flatten());
            if all.len() > MAX_INSTANCES {
                return Err(format!(
                    "Consul has over {MAX_INSTANCES} instances; set `services` or `tags`"
                ));
            }
        }
        if all.is_empty() {
            self.verify_visibility().await?;
        }
        Ok(all)
    }

    /// Fails if ACLs hide the whole catalog. Consul does not say so to anonymous clients, nor in older versions, but an
    /// unfiltered catalog always has the service `consul`.
    async fn verify_visibility(&self) -> Result<(), String> {
        let is_filter = |name: &str| matches!(name, "node-meta" | "ns" | "partition");
        if self.parameters.iter().any(|(name, _)| is_filter(name)) {
            return Ok(());
        }
        let failed = |reason: &str| format!("cannot list Consul's services: {reason}");
        let response = self.get::<Catalog>(&["catalog", "services"], &[]).await;
        let (catalog, headers) = response.map_err(|reason| failed(&reason))?;
        // A server that reports its filtering would have reported it for the selected services too.
        if catalog.is_empty() && !headers.contains_key(FILTERED_BY_ACLS) {
            return Err(failed(HIDDEN_BY_ACLS));
        }
        Ok(())
    }

    async fn service_names(&self) -> Result<Vec<String>, String> {
        if !self.services.is_empty() && self.catalog_filter.is_none() {
            return Ok(self.services.clone());
        }
        let failed = |reason: &str| format!("cannot list Consul's services: {reason}");
        let query: Vec<_> = self.catalog_filter.iter().map(|text| ("filter", text)).collect();
        let response = self.get::<Catalog>(&["catalog", "services"], &query).await;
        let (catalog, headers) = response.map_err(|reason| failed(&reason))?;
        if catalog.is_empty()
            && let Some(reason) = incompleteness(&headers)
        {
            return Err(failed(reason));
        }
        let selected = catalog.into_iter().filter(|(name, tags)| {
            let tags = tags.as_deref().unwrap_or_default();
            let is_named = self.services.is_empty() || self.services.contains(name);
            is_named && self.tags.iter().all(|tag| tags.contains(tag))
        });
        Ok(selected.map(|(name, _)| name).collect())
    }

    async fn instances(&self, name: &str) -> Result<Vec<Labels>, String> {
        let failed = |reason: &str| format!("cannot read the Consul service {name:.100}: {reason}");
        let mut query: Vec<_> = self.tags.iter().map(|tag| ("tag", tag)).collect();
        query.extend(self.health_filter.iter().map(|text| ("filter", text)));
        let response = self.get::<Vec<Instance>>(&["health", "service", name], &query).await;
        let (instances, headers) = response.map_err(|reason| failed(&reason))?;
        if instances.is_empty()
            && let Some(reason) = incompleteness(&headers)
        {
            return Err(failed(reason));
        }
        Ok(instances.iter().map(|instance| self.target(name, instance)).collect())
    }

    async fn get<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &[(&str, &String)],
    ) -> Result<(T, HeaderMap), String> {
        let mut url = self.server.url.clone();
        url.path_segments_mut()
            .map_err(|()| "`server` is not an HTTP address".to_owned())?
            .pop_if_empty()
            .push("v1")
            .extend(path);
        url.query_pairs_mut().extend_pairs(&self.parameters).extend_pairs(query);
        let mut request = self.server.request(Method::GET, url).await?.timeout(REQUEST_TIMEOUT);
        if let Some(token) = &self.token {
            let mut value = HeaderValue::from_str(token.expose().trim())
                .map_err(|_| "`token` has a control character".to_owned())?;
            value.set_sensitive(true);
            request = request.header("X-Consul-Token", value);
        }
        if let Some((user, password)) = &self.login {
            request = request.basic_auth(user, Some(password.expose()));
        }
        let response = self.server.send(request).await?;
        let headers = response.headers().clone();
        let body = endpoint::body(response, MAX_RESPONSE_BYTES).await?;
        let decoded = serde_json::from_slice(&body)
            .map_err(|error| format!("unexpected response: {:.200}", error.to_string()))?;
        Ok((decoded, headers))
    }

    fn target(&self, name: &str, Instance { node, service, checks }: &Instance) -> Labels {
        let host = if service.address.is_empty() { &node.address } else { &service.address };
        let port = service.port.to_string();
        let address =
            if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        // The outer separators let a regular expression match a tag at any position.
        let separator = self.tag_separator.as_str();
        let tags = service.tags.as_deref().unwrap_or_default().join(separator);
        let tags = format!("{separator}{tags}{separator}");
        let fixed: [(&str, &str); 11] = [
            ("address", &node.address),
            ("dc", &node.datacenter),
            ("health", health(checks.as_deref().unwrap_or_default())),
            ("namespace", &service.namespace),
            ("node", &node.name),
            ("partition", &service.partition),
            ("service", name),
            ("service_address", &service.address),
            ("service_id", &service.id),
            ("service_port", &port),
            ("tags", &tags),
        ];
        let mut pairs = vec![(ADDRESS.to_owned(), address.as_str())];
        pairs.extend(fixed.map(|(key, value)| (format!("__meta_consul_{key}"), value)));
        for (prefix, map) in [
            ("metadata", &node.meta),
            ("service_metadata", &service.meta),
            ("tagged_address", &node.tagged_addresses),
        ] {
            for (key, value) in map.iter().flatten() {
                let key = key.replace(|found: char| !found.is_ascii_alphanumeric(), "_");
                pairs.push((format!("__meta_consul_{prefix}_{key}"), value.as_str()));
            }
        }
        Labels::of(pairs.iter().map(|(key, value)| (key.as_str(), *value)))
    }
}

/// Returns why an empty result is no evidence that nothing is registered. Consul sends it with status 200.
fn incompleteness(headers: &HeaderMap) -> Option<&'static str> {
    let has = |name: &str, value: &str| headers.get(name).is_some_and(|found| found == value);
    if has(FILTERED_BY_ACLS, "true") {
        Some(HIDDEN_BY_ACLS)
    } else if has("x-consul-knownleader", "false") {
        Some("the result is empty, and the Consul server has no leader")
    } else {
        None
    }
}

/// Returns the worst status of the checks.
fn health(checks: &[Check]) -> &'static str {
    let is_maintenance = |check: &Check| {
        check.id == "_node_maintenance" || check.id.starts_with("_service_maintenance:")
    };
    if checks.iter().any(is_maintenance) {
        return "maintenance";
    }
    let mut failures = ["critical", "warning"].into_iter();
    failures.find(|status| checks.iter().any(|check| check.status == *status)).unwrap_or("passing")
}

//! An API server client that addresses objects by path, such as `/api/v1/namespaces/shop/pods/web-1`.

use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use model::WallTime;
use reqwest::{Certificate, Client, Method, RequestBuilder};
use serde_json::{Value, json};

use super::objects::condition;

/// Request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// An API server client for one user.
#[derive(Debug, Clone)]
pub struct Api {
    url: String,
    token: String,
    http: Client,
}

impl Api {
    pub(super) fn new(url: String, token: &str, certificate: &str) -> Result<Self> {
        let certificate = Certificate::from_pem(certificate.as_bytes())?;
        let http =
            Client::builder().tls_certs_only([certificate]).timeout(REQUEST_TIMEOUT).build()?;
        Ok(Self { url, token: token.to_owned(), http })
    }

    /// Returns true if an unauthenticated request to a component's health URL succeeds.
    pub(super) async fn is_healthy(&self, health: &str) -> bool {
        let response = self.http.get(health).send().await;
        response.is_ok_and(|response| response.status().is_success())
    }

    /// Reads an object or a list.
    ///
    /// # Errors
    ///
    /// Fails with the server's status and message.
    pub async fn get(&self, path: &str) -> Result<Value> {
        send(self.request(Method::GET, path)).await
    }

    /// Creates or updates an object with server-side apply. A namespaced object must specify its namespace.
    ///
    /// # Errors
    ///
    /// Same as [`Api::get`].
    pub async fn apply(&self, object: &Value) -> Result<Value> {
        let path = path(object).context("the object needs apiVersion, kind and a name")?;
        let request = self.request(Method::PATCH, &format!("{path}?fieldManager=test&force=true"));
        let request = request.header("content-type", "application/apply-patch+yaml");
        send(request.body(object.to_string())).await
    }

    /// Applies a JSON merge patch (RFC 7396) to an object, or to its status if the path ends in `/status`.
    ///
    /// # Errors
    ///
    /// Same as [`Api::get`].
    pub async fn patch(&self, path: &str, change: &Value) -> Result<Value> {
        self.change(path, "merge-patch", change).await
    }

    /// Backdates a condition's `lastTransitionTime` to `lasted` ago. The object's controller preserves that time until
    /// the condition changes.
    ///
    /// # Errors
    ///
    /// Same as [`Api::get`]; also fails if the object has no such condition.
    pub async fn age(&self, path: &str, name: &str, lasted: Duration) -> Result<()> {
        let status = condition(&self.get(path).await?, name)["status"].clone();
        ensure!(status.is_string(), "{path} has no condition {name}");
        let since = SystemTime::UNIX_EPOCH.elapsed()?.saturating_sub(lasted);
        let since = WallTime(i64::try_from(since.as_millis())?);
        let aged = json!({"type": name, "status": status, "lastTransitionTime": since});
        // A strategic merge patch matches conditions by type.
        let change = json!({"status": {"conditions": [aged]}});
        self.change(&format!("{path}/status"), "strategic-merge-patch", &change).await?;
        Ok(())
    }

    async fn change(&self, path: &str, patch_type: &str, change: &Value) -> Result<Value> {
        let request = self.request(Method::PATCH, path);
        let request = request.header("content-type", format!("application/{patch_type}+json"));
        send(request.body(change.to_string())).await
    }

    /// Requests the deletion of an object.
    ///
    /// # Errors
    ///
    /// Same as [`Api::get`].
    pub async fn delete(&self, path: &str) -> Result<Value> {
        send(self.request(Method::DELETE, path)).await
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, format!("{}{path}", self.url)).bearer_auth(&self.token)
    }
}

async fn send(request: RequestBuilder) -> Result<Value> {
    let response = request.send().await?;
    let status = response.status();
    let response: Value = response.json().await?;
    ensure!(status.is_success(), "{status}: {}", response["message"]);
    Ok(response)
}

/// Returns an object's API path, or `None` if `apiVersion`, `kind` or the name is missing.
#[must_use]
pub fn path(object: &Value) -> Option<String> {
    let version = object["apiVersion"].as_str()?;
    let root = if version.contains('/') { "apis" } else { "api" };
    let (kind, name) = (plural(object["kind"].as_str()?), object["metadata"]["name"].as_str()?);
    Some(match object["metadata"]["namespace"].as_str() {
        Some(namespace) => format!("/{root}/{version}/namespaces/{namespace}/{kind}/{name}"),
        None => format!("/{root}/{version}/{kind}/{name}"),
    })
}

fn plural(kind: &str) -> String {
    let kind = kind.to_lowercase();
    match kind.strip_suffix('y') {
        Some(stem) => format!("{stem}ies"),
        None if kind.ends_with("ss") => format!("{kind}es"),
        None => format!("{kind}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_paths_are_derived_from_version_and_kind() {
        let object = |version: &str, kind: &str, namespace: Option<&str>| {
            let metadata = json!({"name": "x", "namespace": namespace});
            path(&json!({"apiVersion": version, "kind": kind, "metadata": metadata}))
        };
        for (version, kind, namespace, expected) in [
            ("v1", "Node", None, "/api/v1/nodes/x"),
            ("apps/v1", "Deployment", Some("s"), "/apis/apps/v1/namespaces/s/deployments/x"),
            ("storage.k8s.io/v1", "StorageClass", None, "/apis/storage.k8s.io/v1/storageclasses/x"),
            ("policy/v1", "Policy", Some("s"), "/apis/policy/v1/namespaces/s/policies/x"),
        ] {
            assert_eq!(object(version, kind, namespace).as_deref(), Some(expected));
        }
        assert_eq!(path(&json!({"kind": "Node"})), None);
    }
}

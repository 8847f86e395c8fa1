//! Lists Kubernetes objects. A typical configuration has several jobs that need all pods, so recent lists are shared.
//!
//! Invariant: a list is complete, or it is an error.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, LazyLock},
    time::Duration,
};

use parking_lot::Mutex;
use reqwest::Method;
use serde_json::Value;
use tokio::time::Instant;
use url::Url;

use super::{super::get_json, Kubernetes, text};

const PAGE_SIZE: &str = "200";
const MAX_PAGES: usize = 1_000;
/// Time for which a list is reused.
const MAX_AGE: Duration = Duration::from_secs(5);
/// Large fields from which no label is derived.
const UNUSED_FIELDS: [&str; 12] = [
    "managedFields",
    "affinity",
    "args",
    "command",
    "env",
    "images",
    "livenessProbe",
    "readinessProbe",
    "resources",
    "tolerations",
    "volumeMounts",
    "volumes",
];

type CacheEntry = Arc<tokio::sync::Mutex<Option<(Instant, Objects)>>>;

/// Recent lists, by connection and URL.
static CACHE: LazyLock<Mutex<HashMap<(u64, Url), CacheEntry>>> = LazyLock::new(Mutex::default);

/// Objects by `namespace/name`. They are stored as JSON text, which takes a fraction of the memory.
#[derive(Clone, Default)]
pub(super) struct Objects(Arc<BTreeMap<String, String>>);

impl Objects {
    /// Returns `null` if there is no such object.
    pub(super) fn get(&self, namespace: &str, name: &str) -> Value {
        let json = self.0.get(&format!("{namespace}/{name}"));
        json.and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Value> {
        self.0.values().filter_map(|json| serde_json::from_str(json).ok())
    }
}

impl Kubernetes {
    /// Lists the objects of a role in one namespace, or in all if it is empty.
    pub(super) async fn list(&self, role: &str, namespace: &str) -> Result<Objects, String> {
        let url = self.url(role, namespace);
        let entry = cache_entry((self.connection, url.clone()));
        let mut cached = entry.lock().await;
        if let Some((_, objects)) = cached.as_ref().filter(|(at, _)| at.elapsed() < MAX_AGE) {
            return Ok(objects.clone());
        }
        let objects = self.fetch(&url).await;
        let objects = objects.map_err(|reason| format!("cannot list {}: {reason}", url.path()))?;
        *cached = Some((Instant::now(), objects.clone()));
        Ok(objects)
    }

    fn url(&self, role: &str, namespace: &str) -> Url {
        let (group, resource) = match role {
            "endpointslice" => ("apis/discovery.k8s.io", "endpointslices".to_owned()),
            "ingress" => ("apis/networking.k8s.io", "ingresses".to_owned()),
            "endpoints" => ("api", role.to_owned()),
            _ => ("api", format!("{role}s")),
        };
        let scope =
            if namespace.is_empty() { String::new() } else { format!("namespaces/{namespace}/") };
        let (mut url, base) = (self.server.url.clone(), self.server.url.path());
        url.set_path(&format!("{}/{group}/v1/{scope}{resource}", base.trim_end_matches('/')));
        let (label, field) = self.selectors.get(role).cloned().unwrap_or_default();
        let query = [("limit", PAGE_SIZE), ("labelSelector", &label), ("fieldSelector", &field)];
        url.query_pairs_mut().extend_pairs(query.into_iter().filter(|pair| !pair.1.is_empty()));
        url
    }

    async fn fetch(&self, url: &Url) -> Result<Objects, String> {
        let (mut all, mut next) = (BTreeMap::new(), url.clone());
        for _ in 0..MAX_PAGES {
            let mut page = match &self.api {
                Some(api) => api.get(&next[url::Position::BeforePath..]).await?,
                None => {
                    let request = self.server.request(Method::GET, next).await?;
                    get_json(&self.server, request).await?
                }
            };
            if !text(&page["kind"]).ends_with("List") {
                return Err("the response is not a list of Kubernetes objects".to_owned());
            }
            for object in page["items"].as_array_mut().into_iter().flatten() {
                prune(object);
                let [namespace, name] =
                    ["namespace", "name"].map(|key| text(&object["metadata"][key]));
                all.insert(format!("{namespace}/{name}"), object.to_string());
            }
            let token = text(&page["metadata"]["continue"]);
            if token.is_empty() {
                return Ok(Objects(Arc::new(all)));
            }
            next = url.clone();
            next.query_pairs_mut().append_pair("continue", token);
        }
        Err(format!("there are more than {MAX_PAGES} pages; set `namespaces` or `selectors`"))
    }
}

fn cache_entry(key: (u64, Url)) -> CacheEntry {
    let mut cache = CACHE.lock();
    cache.retain(|_, entry| {
        Arc::strong_count(entry) > 1
            || entry
                .try_lock()
                .is_ok_and(|cached| cached.as_ref().is_some_and(|(at, _)| at.elapsed() < MAX_AGE))
    });
    Arc::clone(cache.entry(key).or_default())
}

fn prune(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(prune),
        Value::Object(fields) => {
            // A label or annotation may have any name, but its value is a string.
            fields.retain(|name, field| field.is_string() || !UNUSED_FIELDS.contains(&&**name));
            fields.values_mut().for_each(prune);
        }
        _ => {}
    }
}

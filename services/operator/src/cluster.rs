//! A node's connections to the clusters of `kubernetes` sources.

use std::{collections::HashMap, fmt, sync::Arc};

use futures_util::future::BoxFuture;
use history::KubernetesApi;
use kit::{CheckContext, Shared};
use model::{Owner, ResourceId, ResourceSpec, spec::Origin};
use parking_lot::Mutex;
use raft::Shards;
use serde::Deserialize;
use serde_json::Value;
use source_kubernetes::{ApiClient, RequestError};
use url::form_urlencoded::byte_serialize;

use crate::{
    object::{Kind, items, text},
    secrets::SecretCache,
};

pub(crate) const SOURCE_KIND: &str = "kubernetes";
const PAGE_SIZE: usize = 100;
const MAX_PAGES: usize = 200;
const MAX_LIST_BYTES: usize = 64 << 20;

/// The keys of a source that concern custom resources.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Settings {
    pub(crate) custom_resources: bool,
    pub(crate) prometheus_operator: bool,
    pub(crate) write_status: bool,
    pub(crate) namespaces: Vec<String>,
    pub(crate) exclude: Option<String>,
}

impl Settings {
    pub(crate) fn of(source: &ResourceSpec) -> Self {
        serde_json::from_value(source.check.document()).unwrap_or_default()
    }

    pub(crate) fn reads(&self, kind: Kind) -> bool {
        if kind.is_own() { self.custom_resources } else { self.prometheus_operator }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.custom_resources || self.prometheus_operator
    }
}

pub(crate) struct Cluster {
    spec: Arc<ResourceSpec>,
    pub(crate) settings: Settings,
    pub(crate) api: ApiClient,
    pub(crate) secrets: SecretCache,
}

pub(crate) struct Clusters {
    pub(crate) shards: Shards,
    pub(crate) shared: Shared,
    open: Mutex<HashMap<ResourceId, Arc<Cluster>>>,
}

impl Clusters {
    pub(crate) fn new(shards: Shards, shared: Shared) -> Self {
        Self { shards, shared, open: Mutex::default() }
    }

    pub(crate) fn handle(self: &Arc<Self>, source: &ResourceId) -> ClusterHandle {
        ClusterHandle(Arc::clone(self), source.clone())
    }

    /// Returns the connection for the current declaration of a source.
    pub(crate) fn get(&self, source: &ResourceId) -> Result<Arc<Cluster>, String> {
        let row = self.shards.local_resource(source);
        let row = row.ok_or_else(|| format!("{source} is not declared"))?;
        let origin = match row.identity.owner {
            Owner::Config => Origin::Config,
            Owner::Applied => Origin::Api,
            // A user who may only declare resources would gain rules, scrape jobs and `monitor_files`.
            Owner::Api | Owner::Source(_) => {
                return Err(
                    "custom resources need a source from a configuration file or `config apply`"
                        .to_owned(),
                );
            }
        };
        let mut open = self.open.lock();
        if let Some(cluster) = open.get(source).filter(|cluster| cluster.spec == row.spec) {
            return Ok(Arc::clone(cluster));
        }
        let cluster = Arc::new(Cluster {
            api: ApiClient::new(&self.shared, CheckContext { spec: &row.spec, origin })?,
            settings: Settings::of(&row.spec),
            spec: Arc::clone(&row.spec),
            secrets: SecretCache::default(),
        });
        open.retain(|id, _| self.shards.local_resource(id).is_some());
        open.insert(source.clone(), Arc::clone(&cluster));
        Ok(cluster)
    }
}

impl Cluster {
    /// True if the API server says that it does not have the kind. This needs no permission.
    pub(crate) async fn is_uninstalled(&self, kind: Kind) -> bool {
        match self.api.get(&kind.api_path()).await {
            Ok(api) => items(&api["resources"]).iter().all(|one| one["name"] != kind.plural()),
            Err(error) => error == RequestError::NotFound,
        }
    }

    /// Lists the objects of a kind in all watched namespaces. The list is complete, or it is an error.
    pub(crate) async fn list(&self, kind: Kind) -> Result<Vec<Value>, RequestError> {
        let named = &self.settings.namespaces;
        let mut paths: Vec<_> = named.iter().map(|name| kind.path(Some(name))).collect();
        paths.extend(named.is_empty().then(|| kind.path(None)));
        let (mut all, mut bytes, mut token) = (Vec::new(), 0, String::new());
        for _ in 0..MAX_PAGES + paths.len() {
            let Some(path) = paths.last() else { return Ok(all) };
            let page = self.api.get(&format!("{path}?limit={PAGE_SIZE}&continue={token}")).await?;
            let no_list = || RequestError::Unavailable("the response is not a list".to_owned());
            for item in page["items"].as_array().ok_or_else(no_list)? {
                let mut item = item.clone();
                if let Some(Value::Object(metadata)) = item.get_mut("metadata") {
                    metadata.retain(|key, _| key != "managedFields" && key != "annotations");
                }
                bytes += item.to_string().len();
                all.push(item);
            }
            token = byte_serialize(text(&page["metadata"]["continue"]).as_bytes()).collect();
            if bytes > MAX_LIST_BYTES {
                break;
            } else if token.is_empty() {
                paths.pop();
            }
        }
        Err(RequestError::Unavailable(
            "there are too many; set the source's `namespaces`".to_owned(),
        ))
    }
}

/// Refers to the cluster of a source across changes of its declaration.
pub(crate) struct ClusterHandle(Arc<Clusters>, ResourceId);

impl ClusterHandle {
    pub(crate) fn cluster(&self) -> Result<Arc<Cluster>, String> {
        self.0.get(&self.1)
    }
}

impl fmt::Debug for ClusterHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.1.as_str())
    }
}

impl KubernetesApi for ClusterHandle {
    fn get<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(async move {
            self.cluster()?.api.get(path).await.map_err(|error| match error {
                RequestError::NotFound => "the API server does not have this kind".to_owned(),
                RequestError::Forbidden(user) => {
                    format!("{user} needs the permission to list them")
                }
                RequestError::Unavailable(reason) => reason,
            })
        })
    }
}

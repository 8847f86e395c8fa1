//! Reads usage from `metrics.k8s.io`, an aggregated API that may be missing or down.
//!
//! Invariant: no resource's health depends on it.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::BoxFuture;
use hyper::Request;
use serde::Deserialize;
use tokio::time::sleep;

use super::Amount;
use crate::{
    Name, Served,
    kind::Scope,
    kinds::Listed,
    reasons::Trouble,
    session::{self, Session},
    source::Cluster,
    watch::Round,
};

/// Poll interval, unless the source's interval is longer.
const EVERY: Duration = Duration::from_secs(30);
const ANSWER: Duration = Duration::from_secs(20);
/// The last values are dropped after this many consecutive failures.
const PATIENCE: u32 = 3;

#[derive(Deserialize)]
struct List {
    items: Vec<Measured>,
}

/// Usage of a node, or of the containers of a pod.
#[derive(Deserialize)]
struct Measured {
    metadata: Metadata,
    usage: Option<Amount>,
    #[serde(default)]
    containers: Vec<Container>,
}

#[derive(Deserialize)]
struct Metadata {
    name: Box<str>,
    namespace: Option<Box<str>>,
}

#[derive(Deserialize)]
struct Container {
    usage: Amount,
}

impl<'a> Round<'a> {
    /// Returns the usage polling task of a kind, if it has usage metrics.
    pub(crate) fn measures<K: Listed>(&self) -> Option<BoxFuture<'a, ()>> {
        K::IS_MEASURED.then(|| Box::pin(run::<K>(*self)) as _)
    }
}

async fn run<K: Listed>(round: Round<'_>) {
    let cluster = round.cluster;
    let mut sessions = cluster.sessions.subscribe();
    let mut failures = 0;
    loop {
        let session = session::answering(&mut sessions).await;
        match read::<K>(cluster, &session).await {
            Ok(measured) => {
                failures = 0;
                cluster.world.write().unmeasured.remove(K::SERVED.plural);
                take::<K>(round, &measured);
            }
            Err(trouble) => {
                failures += 1;
                if failures >= PATIENCE || !matches!(trouble, Trouble::Theirs(_)) {
                    cluster.world.write().unmeasured.insert(K::SERVED.plural, trouble);
                    take::<K>(round, &BTreeMap::new());
                }
            }
        }
        sleep(cluster.settings.interval.max(EVERY) / cluster.haste).await;
    }
}

fn take<K: Listed>(round: Round<'_>, measured: &BTreeMap<Name, Amount>) {
    let changed = round.cluster.world.write().measure::<K>(measured);
    round.cluster.tell(round.listener, &changed);
}

async fn read<K: Listed>(
    cluster: &Cluster,
    session: &Session,
) -> Result<BTreeMap<Name, Amount>, Trouble> {
    let served = Served { group: "metrics.k8s.io", version: "v1beta1", ..K::SERVED };
    let namespaces = &cluster.settings.namespaces;
    if served.scope != Scope::Namespaced || namespaces.is_empty() {
        return list::<K>(cluster, session, &served.path(None)).await;
    }
    let mut measured = BTreeMap::new();
    for namespace in namespaces {
        measured.extend(list::<K>(cluster, session, &served.path(Some(namespace))).await?);
    }
    Ok(measured)
}

async fn list<K: Listed>(
    cluster: &Cluster,
    session: &Session,
    path: &str,
) -> Result<BTreeMap<Name, Amount>, Trouble> {
    let request = Request::get(path).body(Vec::new()).expect("the path is valid");
    let text = session.ask(request, ANSWER / cluster.haste).await?;
    let list: List = serde_json::from_str(&text)
        .map_err(|error| Trouble::Theirs(format!("the response cannot be read: {error}")))?;
    let named = list.items.into_iter().map(|one| {
        let name = Name::of::<K>(one.metadata.namespace.as_deref(), &one.metadata.name);
        let sum = || one.containers.iter().map(|container| container.usage).sum();
        (name, one.usage.unwrap_or_else(sum))
    });
    Ok(named.collect())
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    };

    use kit::source::{Look, Source};
    use model::{Outcome, Severity};
    use serde_json::json;

    use crate::{
        source::Cluster,
        testing::server::{Answer, Watched},
    };

    /// Responses for a cluster with one node that uses half of its four cores while the metrics API is up.
    fn answer(path: &str, is_down: bool) -> Answer {
        let metadata = json!({"name": "n1", "resourceVersion": "2"});
        match path {
            "/apis/metrics.k8s.io/v1beta1/nodes" if is_down => {
                Answer::Whole(503, "service unavailable".to_owned())
            }
            "/apis/metrics.k8s.io/v1beta1/nodes" => {
                let usage = json!({"cpu": "2010m", "memory": "4Gi"});
                Answer::json(&json!({"items": [{"metadata": metadata, "usage": usage}]}))
            }
            watch if watch.contains("watch=true") => Answer::Watch(Vec::new()),
            nodes if nodes.starts_with("/api/v1/nodes?") => {
                let allocatable = json!({"cpu": "4", "memory": "16Gi"});
                let node = json!({"metadata": metadata, "status": {"allocatable": allocatable}});
                Answer::json(&json!({"metadata": {"resourceVersion": "5"}, "items": [node]}))
            }
            _ => Answer::json(&json!({"metadata": {"resourceVersion": "5"}, "items": []})),
        }
    }

    fn cpu(cluster: &Cluster) -> Option<f64> {
        match cluster.look(&"node:prod:n1".parse().unwrap()) {
            Look::There(found) => found.sighting.metrics.cpu_usage_percent,
            Look::Checked(_) | Look::Gone | Look::Unsure => None,
        }
    }

    #[tokio::test]
    async fn a_node_shows_its_share_and_nothing_once_nobody_measures_it() {
        let down = Arc::new(AtomicBool::new(false));
        let is_down = Arc::clone(&down);
        let watched = Watched::at(move |path| answer(path, is_down.load(SeqCst))).await;
        watched.until("measured", |cluster| cpu(cluster) == Some(50.0)).await;
        down.store(true, SeqCst);
        watched.until("unmeasured", |cluster| cpu(cluster).is_none()).await;
        let Outcome::Failed { severity: Severity::Warning, reason } = watched.outcome().await
        else {
            panic!("expected a warning");
        };
        assert!(reason.contains("metrics.k8s.io") && reason.contains("503"), "{reason}");
    }
}

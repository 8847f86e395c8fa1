//! Checks that another node runs on behalf of a resource's leader: `host` checks of that node, and checks from its
//! region.

mod region;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use actors::{BuildProbe, Pool};
use checks::host::HostCheck;
use futures_util::future::{BoxFuture, FutureExt};
use kit::{Finding, Probe, Probes};
use model::{
    CheckSpec, Miss, ResourceId, ResourceSpec, ResourceType, check::Runs, kind::Check,
    outcome::clean, spec::Origin,
};
use raft::{
    Shards,
    legacy_calls::{HOST_CHECK, REGION_CHECK},
};
use serde_json::Value;
use tokio::time::Instant;

use super::cost::Sources;
use crate::config::{Config, Node};
use region::{InRegion, Lent};

/// The identity of this node, for deciding which checks it can run.
#[derive(Debug, Clone)]
pub(super) struct Own {
    /// The node's name.
    pub(super) name: String,
    /// Its region, if it has one.
    pub(super) region: Option<String>,
    /// The names in its `secrets:` map.
    pub(super) secrets: BTreeSet<String>,
}

impl Own {
    pub(super) fn of(config: &Config) -> Self {
        let Node { name, region, .. } = config.node.clone();
        Self { name, region, secrets: config.secrets.keys().cloned().collect() }
    }
}

/// Returns the probe factory, which delegates checks that belong on other nodes. Also registers the handlers that run
/// checks for other nodes, with at most `places` concurrent region checks.
pub(super) fn build_probe(
    probes: Probes,
    own: Own,
    places: usize,
    (shards, sources): (&Shards, &Sources),
) -> BuildProbe {
    let probes = Arc::new(probes);
    let lent =
        Arc::new(Lent::new(Arc::clone(&probes), own.clone(), Pool::new(places, shards.stalls())));
    shards.register_call(REGION_CHECK, lent, |lent, body, deadline| async move {
        encode(&lent.examine(&decode(&body)?, deadline).await)
    });
    let host = (Arc::clone(&probes), own.name.clone());
    shards.register_call(HOST_CHECK, host, |(probes, name), body, deadline| async move {
        let probe = probes.build(&wanted(&name, &decode(&body)?)?, Origin::Api);
        encode(&probe.run(deadline).await)
    });
    let (shards, sources) = (shards.clone(), sources.clone());
    Arc::new(move |spec, origin| {
        if let Some(node) = spec.check.node().filter(|node| **node != *own.name) {
            let what = spec.check.to_json().to_string().into_bytes();
            return Arc::new(Elsewhere { shards: shards.clone(), node: node.to_owned(), what });
        }
        let region = spec.probe_region.as_ref();
        match region.filter(|region| own.region.as_ref() != Some(*region)) {
            Some(region) => Arc::new(InRegion::new(&shards, region, spec)),
            None => sources.noted(&spec.id, probes.build(spec, origin)),
        }
    })
}

fn decode(body: &[u8]) -> Result<Value, String> {
    serde_json::from_slice(body).map_err(|error| error.to_string())
}

fn encode(finding: &Finding) -> Result<Vec<u8>, String> {
    serde_json::to_vec(finding).map_err(|error| error.to_string())
}

/// Accepts only a check of this node's own host, so that a compromised node cannot run anything else here.
fn wanted(own: &str, document: &Value) -> Result<ResourceSpec, String> {
    let check = document.get(HostCheck::NAME).filter(|check| check["node"] == own);
    let check = check.ok_or("this node only runs checks of its own host for other nodes")?;
    let id = ResourceId::from_natural(own);
    let mut spec = ResourceSpec::fed(id, ResourceType::Host, own, "");
    spec.check = CheckSpec::new(HostCheck::NAME, check, Runs::On(own.to_owned()));
    Ok(spec)
}

/// A probe that delegates a `host` check to the node that it names.
struct Elsewhere {
    shards: Shards,
    node: String,
    what: Vec<u8>,
}

impl Elsewhere {
    async fn ask(&self, within: Duration) -> Result<Finding, String> {
        let node = self.shards.node_named(&self.node).ok_or("the cluster has no such node")?;
        // A tenth of the time is left for the response to arrive.
        let limits = (within * 9 / 10, within);
        let found = self.shards.call_node(node, HOST_CHECK, self.what.clone(), limits).await?;
        serde_json::from_slice(&found).map_err(|error| error.to_string())
    }
}

impl Probe for Elsewhere {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding> {
        async move {
            let asked = self.ask(deadline.saturating_duration_since(Instant::now()));
            asked.await.unwrap_or_else(|why| {
                let why = format!("cannot request a host check from node {}: {why}", self.node);
                Finding::Missed { reason: Miss::NoProber, detail: clean(&why) }
            })
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn others_have_nothing_examined_here_but_this_host() {
        let spec = wanted("n1", &json!({"host": {"node": "n1"}})).unwrap();
        assert_eq!((spec.check.kind(), spec.check.node()), ("host", Some("n1")));
        for other in [
            json!({"host": {"node": "n2"}}),
            json!({"exec": {"command": "rm", "node": "n1"}}),
            json!({"host": {}}),
            json!(null),
        ] {
            assert!(wanted("n1", &other).is_err(), "{other}");
        }
    }
}

//! Checks from a region (SEMANTICS 21): the shard's leader delegates them to a node in that region.
//!
//! Invariant: a node runs nothing for a peer that it would not run for an API client, and never executes commands.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use actors::Pool;
use futures_util::future::{BoxFuture, FutureExt};
use kit::{Finding, Probe, Probes};
use model::{
    Miss, NodeId, ResourceSpec,
    decode::Problems,
    outcome::clean,
    spec::{Defaults, Origin, SpecDecoder},
};
use raft::{Shards, legacy_calls::REGION_CHECK};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Own;
use crate::kinds::KINDS;

/// The only key of a request, by which version 0.2.0 recognises the call.
const DECLARED: &str = "declared";
/// The time allowed for a response in transit. It is less than the pool's grace period after a probe's deadline.
const WAY: Duration = Duration::from_millis(500);

/// A probe that delegates each check to one node of a region.
pub(super) struct InRegion {
    shards: Shards,
    region: String,
    what: Vec<u8>,
    /// The index of the node to try first. Resources are spread over the nodes, and move on when their node fails to
    /// respond.
    first: AtomicUsize,
}

impl InRegion {
    pub(super) fn new(shards: &Shards, region: &str, spec: &ResourceSpec) -> Self {
        let what = json!({ DECLARED: spec.to_json() }).to_string().into_bytes();
        let first = spec
            .id
            .as_str()
            .bytes()
            .fold(0_usize, |sum, byte| sum.wrapping_mul(31).wrapping_add(usize::from(byte)));
        let (region, first) = (region.to_owned(), AtomicUsize::new(first));
        Self { shards: shards.clone(), region, what, first }
    }

    async fn ask(&self, deadline: Instant) -> Result<Finding, String> {
        let nodes = self.shards.region(&self.region)?;
        // A second node only gets the rest of the timeout. With much less than the full timeout, a healthy target could
        // fail.
        let latest = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 10;
        for _ in &nodes {
            let place = self.first.load(Relaxed);
            let within = deadline.saturating_duration_since(Instant::now());
            match self.ask_one(nodes[place % nodes.len()], within).await {
                Some(finding) => return Ok(finding),
                None => self.first.store(place.wrapping_add(1), Relaxed),
            }
            if Instant::now() >= latest {
                break;
            }
        }
        // Omit the individual errors: they change with every check, and each change would notify users.
        Err(format!("no node of region {} is reachable", self.region))
    }

    async fn ask_one(&self, node: NodeId, within: Duration) -> Option<Finding> {
        let call =
            self.shards.call_node(node, REGION_CHECK, self.what.clone(), (within, within + WAY));
        serde_json::from_slice(&call.await.ok()?).ok()
    }
}

impl Probe for InRegion {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding> {
        async move {
            self.ask(deadline).await.unwrap_or_else(|why| Finding::Missed {
                reason: Miss::NoProber,
                detail: clean(&why),
            })
        }
        .boxed()
    }
}

/// Runs checks on behalf of nodes in other regions.
pub(super) struct Lent {
    probes: Arc<Probes>,
    own: Own,
    pool: Pool,
}

impl Lent {
    pub(super) fn new(probes: Arc<Probes>, own: Own, pool: Pool) -> Self {
        Self { probes, own, pool }
    }

    /// Runs a check for another node, if its `probe_region` is this node's region.
    pub(super) async fn examine(&self, document: &Value, deadline: Instant) -> Finding {
        let spec = match self.wanted(document) {
            Ok(spec) => spec,
            Err(why) => return Finding::Missed { reason: Miss::NoProber, detail: clean(&why) },
        };
        // The pool distinguishes a stall of this node from a slow target.
        let (probe, now) = (self.probes.build(&spec, Origin::Api), Instant::now());
        self.pool.run(probe, deadline.saturating_duration_since(now), now + WAY / 5).await
    }

    /// Decodes the declaration with the restrictions of the API, regardless of its original owner.
    fn wanted(&self, document: &Value) -> Result<ResourceSpec, String> {
        let defaults = Defaults::default();
        let decoder = SpecDecoder {
            kinds: KINDS,
            defaults: &defaults,
            origin: Origin::Api,
            node: &self.own.name,
            region: None,
            secrets: &self.own.secrets,
        };
        let problems = Problems::default();
        let spec = decoder.decode(&document[DECLARED], "", None, &problems);
        if let Some(problem) = problems.into_vec().into_iter().next() {
            return Err(format!("node {}: {}: {}", self.own.name, problem.pointer, problem.detail));
        }
        let spec =
            spec.filter(|spec| spec.probe_region.is_some() && spec.probe_region == self.own.region);
        spec.ok_or_else(|| format!("node {} is in another region", self.own.name))
    }
}

#[cfg(test)]
mod tests {
    use client::Client;
    use kit::{Probes, Shared};

    use super::*;
    use crate::kinds::CHECKS;

    fn lent() -> Lent {
        let probes = Probes::new(Shared::new(Client::unrestricted().unwrap()), CHECKS);
        let own = Own {
            name: "n1".to_owned(),
            region: Some("us-1".to_owned()),
            secrets: ["key".to_owned()].into(),
        };
        Lent::new(Arc::new(probes), own, Pool::new(1, raft::Stalls::watch()))
    }

    fn wanted(region: &str, check: &Value) -> Result<ResourceSpec, String> {
        let declared =
            json!({"type": "ENDPOINT", "name": "a", "probe_region": region, "check": check});
        lent().wanted(&json!({ DECLARED: declared }))
    }

    #[tokio::test]
    async fn semantics_21_a_node_makes_checks_of_its_region_that_a_client_could_declare() {
        let http = |more: &Value| {
            let mut check = json!({"url": "http://127.0.0.1:1/"});
            check.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            json!({ "http": check })
        };
        let plain = wanted("us-1", &http(&json!({}))).unwrap();
        assert_eq!(plain.check.kind(), "http");
        // The request contains the stored declaration, with all defaults filled in.
        assert_eq!(lent().wanted(&json!({ DECLARED: plain.to_json() })), Ok(plain));
        assert!(wanted("us-1", &http(&json!({"bearer_token_secret": "key"}))).is_ok());
        for (region, check, why) in [
            ("eu-1", http(&json!({})), "another region"),
            ("us-1", http(&json!({"bearer_token_secret": "other"})), "other"),
            ("us-1", http(&json!({"ca_file": "/etc/passwd"})), "ca_file"),
            ("us-1", json!({"exec": {"command": "rm"}}), "`exec` checks cannot run from another region"),
            ("us-1", json!({"host": {"node": "n1"}}), "`host` checks cannot run from another region"),
            ("us-1", json!({"push": {"ttl": "1m"}}), "`push` checks cannot run from another region"),
        ] {
            let refused = wanted(region, &check).unwrap_err();
            assert!(refused.contains(why), "{refused}");
        }
    }
}

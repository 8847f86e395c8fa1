//! Builds the probe of a resource on its leader: a local one, or one that delegates to other nodes.

use std::sync::Arc;

use actors::{BuildProbe, Pool};
use kit::{Probe, Probes};
use model::{ResourceId, ResourceSpec};

use crate::{
    Probing,
    accepted_ports::reviewed,
    cache::ProbeCache,
    confirm::ConfirmedProbe,
    has_details,
    missing_metrics::require_metrics,
    moving_source::MovingSource,
    peers::{Members, PeerCheckRunner, is_movable},
    pinned::{self, PinnedProbe},
    region::{RegionCheckRunner, RegionProbe},
    source_targets,
};

/// Wraps or replaces a probe that runs on this node.
pub type ExtendProbe = Box<dyn Fn(&ResourceSpec, Arc<dyn Probe>) -> Arc<dyn Probe> + Send + Sync>;

impl Probing {
    /// Returns the probe factory, which delegates checks that belong on other nodes. Also registers the handlers that
    /// run checks for other nodes, with at most `max_concurrent` at a time.
    pub fn probe_factory(
        &self,
        probes: Probes,
        extend: ExtendProbe,
        max_concurrent: usize,
    ) -> BuildProbe {
        let Self { own, shards, .. } = self;
        let probes = Arc::new(probes);
        let pool = Pool::new(max_concurrent, shards.stalls());
        let region =
            RegionCheckRunner::new(Arc::clone(&probes), own.clone(), pool.clone()).serve(shards);
        pinned::register_calls(shards, &probes, &own.name);
        if !own.is_standalone {
            source_targets::register_call(shards, &probes, own.kinds);
        }
        let build_local = self.local_factory(probes, extend);
        let cache = ProbeCache::start();
        let peer_checks = PeerCheckRunner {
            shards: shards.clone(),
            kinds: own.kinds,
            build: Arc::clone(&build_local),
            pool,
            cache: Arc::clone(&cache),
        };
        peer_checks.register();
        let probing = self.clone();
        let build: BuildProbe = Arc::new(move |spec, origin| {
            let probe = probing.route(spec, || {
                // This node may have run the check for its previous leader.
                region.release(&spec.id);
                cache.remove(&spec.id);
                build_local(spec, origin)
            });
            probing.warn_when_full(spec, probe)
        });
        require_metrics(build, shards.clone(), own.kinds)
    }

    /// Returns a probe that delegates to the agent, node or region that the resource names, or else the local one.
    fn route(
        &self,
        spec: &ResourceSpec,
        build_local: impl FnOnce() -> Arc<dyn Probe>,
    ) -> Arc<dyn Probe> {
        let Self { own, shards, hub, running, .. } = self;
        if let Some(probe) = hub.probe(spec) {
            return reviewed(shards, spec, probe);
        }
        if let Some(node) = spec.check.node().filter(|node| **node != *own.name) {
            let probe = Arc::new(PinnedProbe::new(shards, node, spec));
            running.pinned.insert(&spec.id, &probe);
            return reviewed(shards, spec, probe);
        }
        let region = spec.probe_region.as_ref();
        let probe = match region.filter(|region| own.region.as_ref() != Some(*region)) {
            Some(region) => {
                let probe = Arc::new(RegionProbe::new(shards, region, spec));
                if has_details(own.kinds, &spec.check) {
                    running.delegated.insert(&spec.id, &probe);
                }
                reviewed(shards, spec, probe)
            }
            None => build_local(),
        };
        if own.is_standalone || !is_movable(own.kinds, spec) {
            return probe;
        }
        self.with_failover(probe, &spec.id)
    }

    /// Returns the factory of probes that run on this node, for its own actors or for a peer.
    fn local_factory(&self, probes: Arc<Probes>, extend: ExtendProbe) -> BuildProbe {
        let kinds = self.own.kinds;
        let shards = self.shards.clone();
        let running = self.running.clone();
        Arc::new(move |spec, origin| {
            let probe = extend(spec, probes.build(spec, origin));
            if let Some(source) = probe.source().filter(|_| is_movable(kinds, spec)) {
                source.confirm_with(Arc::new(Members {
                    shards: shards.clone(),
                    id: spec.id.clone(),
                }));
            }
            if has_details(kinds, &spec.check) || probe.source().is_some() {
                running.local.insert(&spec.id, &probe);
            }
            reviewed(&shards, spec, probe)
        })
    }

    /// Lets other nodes take over when a probe cannot reach its target.
    fn with_failover(&self, probe: Arc<dyn Probe>, id: &ResourceId) -> Arc<dyn Probe> {
        let Self { shards, running, .. } = self;
        let members = Members { shards: shards.clone(), id: id.clone() };
        let Some(source) = probe.source() else {
            let probe = Arc::new(ConfirmedProbe::new(probe, members));
            running.confirmed.insert(id, &probe);
            return probe;
        };
        let shards = shards.clone();
        let source_id = id.clone();
        let start =
            move || actors::start_feeding(shards.clone(), source_id.clone(), Arc::clone(&source));
        let probe = Arc::new(MovingSource::start(probe, Box::new(start), members));
        running.sources.insert(id, &probe);
        tokio::spawn(tasks::supervised(
            "source-failover",
            Arc::downgrade(&probe),
            MovingSource::poll_api,
        ));
        probe
    }
}

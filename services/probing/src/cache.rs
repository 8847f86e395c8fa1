//! The probes that this node runs for other nodes and that carry state between runs, such as a connection.
//!
//! Invariant: a resource has at most one cached probe. No message says that a leader has stopped using it, so it
//! expires.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use kit::Probe;
use model::{ResourceId, ResourceSpec};
use parking_lot::Mutex;
use tokio::time::Instant;

/// Beyond this number, a probe is built for each run.
const MAX_PROBES: usize = 10_000;
/// A probe outlives two intervals by this long, which covers the election of a new leader.
const EXPIRY_GRACE: Duration = Duration::from_secs(15);
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);

struct Entry {
    spec: ResourceSpec,
    probe: Arc<dyn Probe>,
    expires_at: Instant,
}

/// Probes by resource.
#[derive(Default)]
pub(crate) struct ProbeCache(Mutex<HashMap<ResourceId, Entry>>);

impl ProbeCache {
    /// Creates a cache, and a task that drops its expired probes for as long as it exists.
    pub(crate) fn start() -> Arc<Self> {
        let cache = Arc::default();
        tokio::spawn(tasks::supervised("probe-cache", Arc::downgrade(&cache), Self::sweep));
        cache
    }

    async fn sweep(cache: Weak<Self>) {
        while cache.upgrade().map(|cache| cache.expire(Instant::now())).is_some() {
            raft::next_poll(SWEEP_INTERVAL).await;
        }
    }

    fn expire(&self, now: Instant) {
        self.0.lock().retain(|_, entry| entry.expires_at > now);
    }

    /// Returns the probe of the previous run if the declaration is unchanged, and otherwise builds one.
    pub(crate) fn get_or_build(
        &self,
        spec: &ResourceSpec,
        now: Instant,
        build: impl FnOnce() -> Arc<dyn Probe>,
    ) -> Arc<dyn Probe> {
        let expires_at = now + 2 * Duration::from_millis(spec.interval.0) + EXPIRY_GRACE;
        let mut all = self.0.lock();
        let cached = all.remove(&spec.id).filter(|entry| entry.spec == *spec);
        let entry =
            cached.unwrap_or_else(|| Entry { spec: spec.clone(), probe: build(), expires_at });
        let probe = Arc::clone(&entry.probe);
        if all.len() < MAX_PROBES {
            all.insert(spec.id.clone(), Entry { expires_at, ..entry });
        }
        probe
    }

    pub(crate) fn get(&self, id: &ResourceId) -> Option<Arc<dyn Probe>> {
        self.0.lock().get(id).map(|entry| Arc::clone(&entry.probe))
    }

    pub(crate) fn remove(&self, id: &ResourceId) {
        self.0.lock().remove(id);
    }
}

#[cfg(test)]
mod tests {
    use model::{Millis, Miss, ResourceType};

    use super::*;

    fn spec(name: &str) -> ResourceSpec {
        let spec =
            ResourceSpec::fed(ResourceId::from_natural(name), ResourceType::Database, "", "");
        ResourceSpec { interval: Millis::from_secs(60), ..spec }
    }

    fn build() -> Arc<dyn Probe> {
        Arc::new(kit::Idle { reason: Miss::NoProber, detail: String::new() })
    }

    #[test]
    fn a_probe_is_reused_until_its_declaration_changes() {
        let (cache, now) = (ProbeCache::default(), Instant::now());
        let first = cache.get_or_build(&spec("a"), now, build);
        assert!(Arc::ptr_eq(&first, &cache.get_or_build(&spec("a"), now, build)));
        assert!(!Arc::ptr_eq(&first, &cache.get_or_build(&spec("b"), now, build)));
        let changed = ResourceSpec { timeout: Millis(123), ..spec("a") };
        assert!(!Arc::ptr_eq(&first, &cache.get_or_build(&changed, now, build)));
        assert_eq!(Arc::strong_count(&first), 1, "the replaced probe is released");
    }

    #[test]
    fn only_an_unused_probe_expires() {
        let (cache, start) = (ProbeCache::default(), Instant::now());
        let after = |seconds| start + Duration::from_secs(seconds);
        for (name, seconds) in [("unused", 0), ("used", 0), ("used", 60)] {
            cache.get_or_build(&spec(name), after(seconds), build);
        }
        cache.expire(after(180));
        assert!(cache.get(&spec("unused").id).is_none() && cache.get(&spec("used").id).is_some());
    }

    #[test]
    fn a_full_cache_retains_its_probes_and_accepts_no_more() {
        let (cache, now) = (ProbeCache::default(), Instant::now());
        for n in (0..=MAX_PROBES).chain([0]) {
            cache.get_or_build(&spec(&n.to_string()), now, build);
        }
        assert_eq!(cache.0.lock().len(), MAX_PROBES);
        assert!(cache.get(&spec("0").id).is_some());
    }
}

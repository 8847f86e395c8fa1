//! Per-key concurrency quotas, so that no caller can use all of a limited resource.

use std::{collections::HashMap, hash::Hash, sync::Arc};

use parking_lot::Mutex;

/// Counts the permits that each key holds, up to a maximum.
pub(crate) struct KeyedQuota<K> {
    held: Held<K>,
    max_per_key: usize,
}

type Held<K> = Arc<Mutex<HashMap<K, usize>>>;

/// A permit, released on drop.
#[derive(Debug)]
pub(crate) struct QuotaPermit<K: Eq + Hash>(Option<(K, Held<K>)>);

impl<K: Clone + Eq + Hash> KeyedQuota<K> {
    pub(crate) fn new(max: usize) -> Self {
        Self { held: Arc::default(), max_per_key: max.max(1) }
    }

    /// Acquires a permit for `by`. Returns `None` if it already holds the maximum.
    pub(crate) fn try_acquire(&self, by: K) -> Option<QuotaPermit<K>> {
        let mut held = self.held.lock();
        let has = held.entry(by.clone()).or_default();
        if *has >= self.max_per_key {
            return None;
        }
        *has += 1;
        Some(QuotaPermit(Some((by, Arc::clone(&self.held)))))
    }
}

impl<K: Eq + Hash> QuotaPermit<K> {
    /// A permit that is not counted.
    pub(crate) const UNCOUNTED: Self = Self(None);
}

impl<K: Eq + Hash> Drop for QuotaPermit<K> {
    fn drop(&mut self) {
        let Some((by, held)) = self.0.take() else { return };
        let mut held = held.lock();
        let left = held.get_mut(&by).map(|has| {
            *has -= 1;
            *has
        });
        if left == Some(0) {
            held.remove(&by);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_permits_can_be_acquired_again() {
        let keyed_quota = KeyedQuota::new(2);
        let held = [keyed_quota.try_acquire('a'), keyed_quota.try_acquire('a')];
        assert!(held.iter().all(Option::is_some) && keyed_quota.try_acquire('a').is_none());
        assert!(keyed_quota.try_acquire('b').is_some());
        drop(held);
        assert!(keyed_quota.try_acquire('a').is_some());
        assert_eq!(keyed_quota.held.lock().len(), 0, "keys without permits are removed");
    }
}

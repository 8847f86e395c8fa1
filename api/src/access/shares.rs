//! Per-key concurrency quotas, so that no caller can use all of a limited resource.

use std::{collections::HashMap, hash::Hash, sync::Arc};

use parking_lot::Mutex;

/// Counts the permits that each key holds, up to a maximum.
pub(crate) struct Shares<K> {
    held: Held<K>,
    most: usize,
}

type Held<K> = Arc<Mutex<HashMap<K, usize>>>;

/// A permit, released on drop.
#[derive(Debug)]
pub(crate) struct Share<K: Eq + Hash>(Option<(K, Held<K>)>);

impl<K: Clone + Eq + Hash> Shares<K> {
    pub(crate) fn new(most: usize) -> Self {
        Self { held: Arc::default(), most: most.max(1) }
    }

    /// Acquires a permit for `by`. Returns `None` if it already holds the maximum.
    pub(crate) fn take(&self, by: K) -> Option<Share<K>> {
        let mut held = self.held.lock();
        let has = held.entry(by.clone()).or_default();
        if *has >= self.most {
            return None;
        }
        *has += 1;
        Some(Share(Some((by, Arc::clone(&self.held)))))
    }
}

impl<K: Eq + Hash> Share<K> {
    /// A permit that is not counted.
    pub(crate) const FREE: Self = Self(None);
}

impl<K: Eq + Hash> Drop for Share<K> {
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
    fn who_has_all_that_it_may_gets_more_once_it_gives_some_back() {
        let shares = Shares::new(2);
        let held = [shares.take('a'), shares.take('a')];
        assert!(held.iter().all(Option::is_some) && shares.take('a').is_none());
        assert!(shares.take('b').is_some());
        drop(held);
        assert!(shares.take('a').is_some());
        assert_eq!(shares.held.lock().len(), 0, "keys without permits are removed");
    }
}

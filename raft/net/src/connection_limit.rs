//! Limits inbound connections per certificate, so that no certificate holder, not even a removed node, can exhaust this
//! node's resources.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use raft::KeyDigest;

/// Maximum connections per certificate. A node needs one or two, but nodes may share a certificate.
const MAX_CONNECTIONS_PER_KEY: usize = 64;

/// Connection counts by certificate key. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub(crate) struct ConnectionLimiter(Arc<Mutex<BTreeMap<KeyDigest, usize>>>);

/// Counts one connection until dropped.
#[derive(Debug)]
pub(crate) struct ConnectionPermit {
    limiter: ConnectionLimiter,
    key: KeyDigest,
}

impl ConnectionLimiter {
    /// Counts a new connection. Returns `None` if the limit is reached.
    pub(crate) fn try_acquire(&self, key: KeyDigest) -> Option<ConnectionPermit> {
        let mut connection_limiter = self.0.lock();
        let count = connection_limiter.entry(key).or_default();
        if *count >= MAX_CONNECTIONS_PER_KEY {
            return None;
        }
        *count += 1;
        Some(ConnectionPermit { limiter: self.clone(), key })
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut connection_limiter = self.limiter.0.lock();
        if let Some(count) = connection_limiter.get_mut(&self.key) {
            *count -= 1;
            if *count == 0 {
                connection_limiter.remove(&self.key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_limited_per_certificate() {
        let (connection_limiter, [one, other]) =
            (ConnectionLimiter::default(), [1, 2].map(|n| KeyDigest([n; 32])));
        let mut held: Vec<_> = (0..MAX_CONNECTIONS_PER_KEY)
            .map(|_| connection_limiter.try_acquire(one).unwrap())
            .collect();
        assert!(connection_limiter.try_acquire(one).is_none());
        assert!(connection_limiter.try_acquire(other).is_some());
        held.pop();
        assert!(
            connection_limiter.try_acquire(one).is_some(),
            "a closed connection frees its slot"
        );
        drop(held);
        assert!(connection_limiter.0.lock().is_empty());
    }
}

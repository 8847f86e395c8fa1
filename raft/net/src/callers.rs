//! Limits inbound connections per certificate, so that no certificate holder, not even a removed node, can exhaust this
//! node's resources.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use raft::KeyDigest;

/// Maximum connections per certificate. A node needs one or two, but nodes may share a certificate.
const MOST: usize = 64;

/// Connection counts by certificate key. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Callers(Arc<Mutex<BTreeMap<KeyDigest, usize>>>);

/// Counts one connection until dropped.
#[derive(Debug)]
pub(crate) struct Counted {
    callers: Callers,
    key: KeyDigest,
}

impl Callers {
    /// Counts a new connection. Returns `None` if the limit is reached.
    pub(crate) fn count(&self, key: KeyDigest) -> Option<Counted> {
        let mut callers = self.0.lock();
        let count = callers.entry(key).or_default();
        if *count >= MOST {
            return None;
        }
        *count += 1;
        Some(Counted { callers: self.clone(), key })
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let mut callers = self.callers.0.lock();
        if let Some(count) = callers.get_mut(&self.key) {
            *count -= 1;
            if *count == 0 {
                callers.remove(&self.key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_holds_so_many_connections_and_keeps_nobody_else_out() {
        let (callers, [one, other]) = (Callers::default(), [1, 2].map(|n| KeyDigest([n; 32])));
        let mut held: Vec<_> = (0..MOST).map(|_| callers.count(one).unwrap()).collect();
        assert!(callers.count(one).is_none());
        assert!(callers.count(other).is_some());
        held.pop();
        assert!(callers.count(one).is_some(), "a closed connection frees its slot");
        drop(held);
        assert!(callers.0.lock().is_empty());
    }
}

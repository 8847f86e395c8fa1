//! Limits the connections that have not finished their TLS handshake.
//!
//! Invariant: a new connection always gets a slot. If none is free, the oldest connection that has sent nothing is
//! evicted, or else the oldest of all. A handshake takes milliseconds, so a member's completes before that many others
//! arrive.

use std::{
    net::{IpAddr, Ipv6Addr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// Number of slots for unknown hosts. Members' hosts have as many again.
const MAX_PENDING: usize = 64;
/// Number of slots per address.
const MAX_PENDING_PER_ADDRESS: usize = 16;

/// The set of pending handshakes. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct PendingHandshakes(Arc<Mutex<PendingList>>);

#[derive(Default)]
struct PendingList {
    last: u64,
    /// In arrival order.
    waiting: Vec<PendingConnection>,
}

struct PendingConnection {
    number: u64,
    from: IpAddr,
    is_known: bool,
    has_sent_data: Arc<AtomicBool>,
    evicted: CancellationToken,
}

/// A connection's slot. Released when dropped.
pub(crate) struct HandshakeSlot {
    handshakes: PendingHandshakes,
    number: u64,
    has_sent_data: Arc<AtomicBool>,
    eviction: CancellationToken,
}

impl PendingHandshakes {
    /// Assigns a slot to a connection from `from`. `is_known` is true if a member uses that address.
    pub(crate) fn enter(&self, from: IpAddr, is_known: bool) -> HandshakeSlot {
        let (from, mut pending) = (address_key(from), self.0.lock());
        if pending.count(|connection| connection.from == from) >= MAX_PENDING_PER_ADDRESS {
            pending.evict(|connection| connection.from == from);
        } else if pending.count(|connection| connection.is_known == is_known) >= MAX_PENDING {
            pending.evict(|connection| connection.is_known == is_known);
        }
        pending.last += 1;
        let (number, has_sent_data, evicted) =
            (pending.last, Arc::default(), CancellationToken::new());
        let slot =
            HandshakeSlot { handshakes: self.clone(), number, has_sent_data, eviction: evicted };
        let (has_sent_data, evicted) = (Arc::clone(&slot.has_sent_data), slot.eviction.clone());
        pending.waiting.push(PendingConnection { number, from, is_known, has_sent_data, evicted });
        slot
    }
}

impl PendingList {
    fn count(&self, among: impl Fn(&PendingConnection) -> bool) -> usize {
        self.waiting.iter().filter(|connection| among(connection)).count()
    }

    fn evict(&mut self, among: impl Fn(&PendingConnection) -> bool) {
        let all = self.waiting.iter().enumerate().filter(|(_, connection)| among(connection));
        let first = all.min_by_key(|(_, connection)| {
            (connection.has_sent_data.load(Ordering::Relaxed), connection.number)
        });
        if let Some(at) = first.map(|(at, _)| at) {
            self.waiting.remove(at).evicted.cancel();
        }
    }
}

impl HandshakeSlot {
    /// Records that the connection has sent data.
    pub(crate) fn mark_active(&self) {
        self.has_sent_data.store(true, Ordering::Relaxed);
    }

    /// Completes when the connection is evicted.
    pub(crate) async fn evicted(&self) {
        self.eviction.cancelled().await;
    }
}

impl Drop for HandshakeSlot {
    fn drop(&mut self) {
        self.handshakes.0.lock().waiting.retain(|connection| connection.number != self.number);
    }
}

/// Returns the key for the per-address limit. An IPv6 host has a whole /64 (RFC 4291, section 2.5.4).
fn address_key(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    fn has_slot(slot: &HandshakeSlot) -> bool {
        slot.evicted().now_or_never().is_none()
    }

    #[test]
    fn idle_connections_are_evicted_for_new_ones_from_the_same_address() {
        let handshakes = PendingHandshakes::default();
        let active = handshakes.enter(address(1), false);
        active.mark_active();
        let silent: Vec<_> = (0..200).map(|_| handshakes.enter(address(1), false)).collect();
        assert!(has_slot(&active), "idle connections are evicted first");
        assert_eq!(
            silent.iter().filter(|slot| has_slot(slot)).count(),
            MAX_PENDING_PER_ADDRESS - 1
        );
        assert!(silent.last().is_some_and(has_slot));
        let other = handshakes.enter(address(2), false);
        assert!(has_slot(&other) && has_slot(&active));
    }

    #[test]
    fn unknown_hosts_cannot_take_the_slots_of_members() {
        let handshakes = PendingHandshakes::default();
        let member = handshakes.enter(address(1), true);
        let unknown: Vec<_> = (2..=250).map(|n| handshakes.enter(address(n), false)).collect();
        assert!(has_slot(&member));
        assert_eq!(unknown.iter().filter(|slot| has_slot(slot)).count(), MAX_PENDING);
        drop(unknown);
        assert_eq!(handshakes.0.lock().waiting.len(), 1, "dropped connections free their slots");
    }

    #[test]
    fn ipv6_addresses_of_one_host_share_a_limit() {
        let of = |text: &str| address_key(text.parse().unwrap());
        assert_eq!(of("2001:db8::1"), of("2001:db8::ffff:1"));
        assert_ne!(of("2001:db8::1"), of("2001:db8:0:1::1"));
        assert_eq!(of("::ffff:10.0.0.1"), of("10.0.0.1"));
    }
}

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
const PLACES: usize = 64;
/// Number of slots per address.
const SHARE: usize = 16;

/// The set of pending handshakes. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Doorway(Arc<Mutex<Guests>>);

#[derive(Default)]
struct Guests {
    last: u64,
    /// In arrival order.
    waiting: Vec<Guest>,
}

struct Guest {
    number: u64,
    from: IpAddr,
    is_known: bool,
    has_spoken: Arc<AtomicBool>,
    dismissed: CancellationToken,
}

/// A connection's slot. Released when dropped.
pub(crate) struct Admission {
    doorway: Doorway,
    number: u64,
    has_spoken: Arc<AtomicBool>,
    dismissed: CancellationToken,
}

impl Doorway {
    /// Assigns a slot to a connection from `from`. `is_known` is true if a member uses that address.
    pub(crate) fn enter(&self, from: IpAddr, is_known: bool) -> Admission {
        let (from, mut guests) = (neighbourhood(from), self.0.lock());
        if guests.count(|guest| guest.from == from) >= SHARE {
            guests.dismiss(|guest| guest.from == from);
        } else if guests.count(|guest| guest.is_known == is_known) >= PLACES {
            guests.dismiss(|guest| guest.is_known == is_known);
        }
        guests.last += 1;
        let (number, has_spoken, dismissed) =
            (guests.last, Arc::default(), CancellationToken::new());
        let place = Admission { doorway: self.clone(), number, has_spoken, dismissed };
        let (has_spoken, dismissed) = (Arc::clone(&place.has_spoken), place.dismissed.clone());
        guests.waiting.push(Guest { number, from, is_known, has_spoken, dismissed });
        place
    }
}

impl Guests {
    fn count(&self, among: impl Fn(&Guest) -> bool) -> usize {
        self.waiting.iter().filter(|guest| among(guest)).count()
    }

    fn dismiss(&mut self, among: impl Fn(&Guest) -> bool) {
        let all = self.waiting.iter().enumerate().filter(|(_, guest)| among(guest));
        let first =
            all.min_by_key(|(_, guest)| (guest.has_spoken.load(Ordering::Relaxed), guest.number));
        if let Some(at) = first.map(|(at, _)| at) {
            self.waiting.remove(at).dismissed.cancel();
        }
    }
}

impl Admission {
    /// Records that the connection has sent data.
    pub(crate) fn spoke(&self) {
        self.has_spoken.store(true, Ordering::Relaxed);
    }

    /// Completes when the connection is evicted.
    pub(crate) async fn lost(&self) {
        self.dismissed.cancelled().await;
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        self.doorway.0.lock().waiting.retain(|guest| guest.number != self.number);
    }
}

/// Returns the key for the per-address limit. An IPv6 host has a whole /64 (RFC 4291, section 2.5.4).
fn neighbourhood(address: IpAddr) -> IpAddr {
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

    fn is_there(place: &Admission) -> bool {
        place.lost().now_or_never().is_none()
    }

    #[test]
    fn silent_ones_make_room_for_whoever_comes_from_the_same_address() {
        let doorway = Doorway::default();
        let speaks = doorway.enter(address(1), false);
        speaks.spoke();
        let silent: Vec<_> = (0..200).map(|_| doorway.enter(address(1), false)).collect();
        assert!(is_there(&speaks), "idle connections are evicted first");
        assert_eq!(silent.iter().filter(|place| is_there(place)).count(), SHARE - 1);
        assert!(silent.last().is_some_and(is_there));
        let other = doorway.enter(address(2), false);
        assert!(is_there(&other) && is_there(&speaks));
    }

    #[test]
    fn members_have_places_that_no_stranger_takes() {
        let doorway = Doorway::default();
        let member = doorway.enter(address(1), true);
        let strangers: Vec<_> = (2..=250).map(|n| doorway.enter(address(n), false)).collect();
        assert!(is_there(&member));
        assert_eq!(strangers.iter().filter(|place| is_there(place)).count(), PLACES);
        drop(strangers);
        assert_eq!(doorway.0.lock().waiting.len(), 1, "dropped connections free their slots");
    }

    #[test]
    fn a_host_with_many_ipv6_addresses_has_one_share() {
        let of = |text: &str| neighbourhood(text.parse().unwrap());
        assert_eq!(of("2001:db8::1"), of("2001:db8::ffff:1"));
        assert_ne!(of("2001:db8::1"), of("2001:db8:0:1::1"));
        assert_eq!(of("::ffff:10.0.0.1"), of("10.0.0.1"));
    }
}

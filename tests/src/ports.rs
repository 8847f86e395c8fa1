//! Allocates ports for programs that are started later.
//!
//! Invariant: no port comes from the kernel's ephemeral range (`ip_local_port_range`, ip(7)), because an outgoing
//! connection could take such a port before the program binds it.

use std::{
    collections::VecDeque,
    hash::{BuildHasher, RandomState},
    net::{Ipv4Addr, TcpListener, UdpSocket},
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
};

use anyhow::{Result, bail};
use parking_lot::Mutex;

/// Lower ports are left to system services.
const MIN_PORT: u32 = 10_240;
/// Start of the ephemeral range if the kernel does not report it.
const DEFAULT_EPHEMERAL_START: u32 = 32_768;
/// More ports than a test uses, and few enough for a low limit on open files.
const MAX_RESERVATIONS: usize = 64;

/// The next port to try. It starts at a random position so that concurrent processes choose different ports, and
/// advances round-robin so that a port need not be bound immediately.
static NEXT: LazyLock<AtomicU32> = LazyLock::new(|| {
    let random = RandomState::new().hash_one(std::process::id());
    AtomicU32::new((random >> 40) as u32)
});

/// The latest ports of this process. Holding the UDP port of the same number keeps tests in other processes from taking
/// a port while its program is starting or has been killed.
static RESERVATIONS: Mutex<VecDeque<UdpSocket>> = Mutex::new(VecDeque::new());

/// Returns a free loopback TCP port outside the ephemeral range.
///
/// # Errors
///
/// Fails if no port is free.
pub fn free_port() -> Result<u16> {
    let range = range();
    for _ in 0..range.len() {
        let n = NEXT.fetch_add(1, Ordering::Relaxed) % (range.end - range.start);
        let port = u16::try_from(range.start + n)?;
        if reserve(port).is_ok() {
            return Ok(port);
        }
    }
    bail!("all ports from {} to {} are in use", range.start, range.end - 1)
}

/// Returns a free port for a program that also binds it for UDP, so it is not reserved.
///
/// # Errors
///
/// Fails if no port is free.
pub fn free_udp_port() -> Result<u16> {
    let port = free_port()?;
    let is_other = |socket: &UdpSocket| !socket.local_addr().is_ok_and(|own| own.port() == port);
    RESERVATIONS.lock().retain(is_other);
    Ok(port)
}

/// Fails if the port is in use, or reserved by any process.
fn reserve(port: u16) -> std::io::Result<()> {
    let reservation = UdpSocket::bind((Ipv4Addr::LOCALHOST, port))?;
    TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
    let mut reservations = RESERVATIONS.lock();
    reservations.push_front(reservation);
    reservations.truncate(MAX_RESERVATIONS);
    Ok(())
}

fn range() -> std::ops::Range<u32> {
    let setting = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range");
    let setting = setting.unwrap_or_default();
    let mut bounds = setting.split_whitespace().map_while(|bound| bound.parse::<u32>().ok());
    match (bounds.next(), bounds.next()) {
        (Some(first), _) if first > MIN_PORT => MIN_PORT..first,
        // The ephemeral range starts at the bottom, so use the ports above it.
        (Some(_), Some(last)) if last < 65_000 => last + 1..65_536,
        _ => MIN_PORT..DEFAULT_EPHEMERAL_START,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_distinct_and_outside_the_ephemeral_range() {
        let (one, other) = (free_port().unwrap(), free_port().unwrap());
        assert_ne!(one, other);
        assert!(range().contains(&one.into()) && range().contains(&other.into()));
    }

    #[test]
    fn a_port_in_use_cannot_be_reserved() {
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        assert!(reserve(taken.local_addr().unwrap().port()).is_err());
    }

    #[test]
    fn a_reserved_port_is_skipped_although_nothing_listens_on_it() {
        let port = free_port().unwrap();
        NEXT.store(u32::from(port) - range().start, Ordering::Relaxed);
        assert_ne!(free_port().unwrap(), port);
    }
}

//! Allocates ports for programs that are started later.
//!
//! Invariant: no port comes from the kernel's ephemeral range (`ip_local_port_range`, ip(7)), because an outgoing
//! connection could take such a port before the program binds it.

use std::{
    hash::{BuildHasher, RandomState},
    net::{Ipv4Addr, TcpListener},
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
};

use anyhow::{Result, bail};

/// Lower ports are left to system services.
const MIN_PORT: u32 = 10_240;
/// Start of the ephemeral range if the kernel does not report it.
const DEFAULT_EPHEMERAL_START: u32 = 32_768;

/// The next port to try. It starts at a random position so that concurrent processes choose different ports, and
/// advances round-robin so that a port need not be bound immediately.
static NEXT: LazyLock<AtomicU32> = LazyLock::new(|| {
    let random = RandomState::new().hash_one(std::process::id());
    AtomicU32::new((random >> 40) as u32)
});

/// Returns a free loopback port outside the ephemeral range.
///
/// # Errors
///
/// Fails if no port is free.
pub fn free_port() -> Result<u16> {
    let range = range();
    for _ in 0..range.len() {
        let n = NEXT.fetch_add(1, Ordering::Relaxed) % (range.end - range.start);
        let port = u16::try_from(range.start + n)?;
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return Ok(port);
        }
    }
    bail!("all ports from {} to {} are in use", range.start, range.end - 1)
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
    fn a_port_in_use_is_skipped() {
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, free_port().unwrap())).unwrap();
        let port = taken.local_addr().unwrap().port();
        NEXT.store(u32::from(port) - range().start, Ordering::Relaxed);
        assert_ne!(free_port().unwrap(), port);
    }
}

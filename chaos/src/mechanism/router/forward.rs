//! The router's child process: reads packets from a TUN device and writes them back when they are due.
//!
//! Invariant: the queue is bounded. As in any router, excess packets are dropped.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, HashMap},
    io::{BufRead, Write},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use parking_lot::{Condvar, Mutex};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tun_rs::{DeviceBuilder, SyncDevice};

use super::{Impairments, RouterStats};

/// Maximum packet size.
const MAX_PACKET_BYTES: usize = 1 << 16;
const MAX_QUEUED_PACKETS: usize = 50_000;
/// Maximum extra delay of a reordered packet, in milliseconds.
const MAX_REORDER_DELAY_MS: u64 = 30;
/// Maximum delay of a duplicate after the original, in milliseconds.
const MAX_DUPLICATE_DELAY_MS: u64 = 10;

/// Source and destination.
type Flow = [u8; 8];

/// The queue of delayed packets, and the current impairments.
struct DelayQueue {
    impairments: Impairments,
    stats: RouterStats,
    random: StdRng,
    /// Ordered by release time, then by arrival order.
    held: BinaryHeap<Reverse<(Instant, u64, Vec<u8>)>>,
    arrivals: u64,
    /// Release time of the last packet of each flow.
    last: HashMap<Flow, Instant>,
}

impl DelayQueue {
    fn new(seed: u64) -> Self {
        Self {
            impairments: Impairments::default(),
            stats: RouterStats::default(),
            random: StdRng::seed_from_u64(seed),
            held: BinaryHeap::new(),
            arrivals: 0,
            last: HashMap::new(),
        }
    }

    fn receive(&mut self, packet: &[u8], now: Instant) {
        self.stats.packets += 1;
        let Impairments { delay, jitter, twice, overtaken } = self.impairments;
        let jitter = self.random.random_range(0..=2 * jitter.min(delay));
        let mut at = now + millis(delay - self.impairments.jitter.min(delay)) + millis(jitter);
        if self.random.random_range(0..100) < overtaken {
            self.stats.overtaken += 1;
            at += millis(self.random.random_range(1..=MAX_REORDER_DELAY_MS));
        } else if let Some(flow) = flow(packet) {
            at = at.max(self.last.get(&flow).copied().unwrap_or(at));
            self.last.insert(flow, at);
        }
        self.hold(packet, at);
        if self.random.random_range(0..100) < twice {
            self.stats.twice += 1;
            let later = millis(self.random.random_range(0..=MAX_DUPLICATE_DELAY_MS));
            self.hold(packet, at + later);
        }
    }

    fn hold(&mut self, packet: &[u8], at: Instant) {
        if self.held.len() >= MAX_QUEUED_PACKETS {
            self.stats.lost += 1;
            return;
        }
        self.arrivals += 1;
        self.held.push(Reverse((at, self.arrivals, packet.to_vec())));
    }

    /// Returns the packets that are due, and the next release time.
    fn due(&mut self, now: Instant) -> (Vec<Vec<u8>>, Option<Instant>) {
        let mut due = Vec::new();
        while let Some(Reverse((at, ..))) = self.held.peek() {
            if *at > now {
                return (due, Some(*at));
            }
            due.extend(self.held.pop().map(|Reverse((.., packet))| packet));
        }
        (due, None)
    }
}

/// Forwards packets until standard input closes. Each input line is a [`Impairments`] in JSON, and the response is a
/// [`RouterStats`].
///
/// # Errors
///
/// Fails if the device cannot be created or a line is invalid.
pub(crate) fn forward(device: &str, seed: u64) -> Result<()> {
    let device = DeviceBuilder::new().name(device).build_sync();
    let device = Arc::new(device.context("cannot create a TUN device")?);
    let queue = Arc::new((Mutex::new(DelayQueue::new(seed)), Condvar::new()));
    let (from, to) = (Arc::clone(&device), Arc::clone(&queue));
    thread::spawn(move || receive_loop(&from, &to));
    let from = Arc::clone(&queue);
    thread::spawn(move || send_loop(&device, &from));
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        let impairments =
            serde_json::from_str(&line).with_context(|| format!("invalid impairments: {line}"))?;
        let router_stats = {
            let mut queue = queue.0.lock();
            queue.impairments = impairments;
            queue.stats
        };
        let mut stdout = std::io::stdout().lock();
        writeln!(stdout, "{}", serde_json::to_string(&router_stats)?)?;
        stdout.flush()?;
    }
    Ok(())
}

fn receive_loop(device: &SyncDevice, queue: &(Mutex<DelayQueue>, Condvar)) {
    let mut packet = vec![0; MAX_PACKET_BYTES];
    loop {
        // The device starts out down, and cannot be read until it is up.
        let Ok(len) = device.recv(&mut packet) else {
            thread::sleep(millis(1));
            continue;
        };
        queue.0.lock().receive(&packet[..len], Instant::now());
        queue.1.notify_one();
    }
}

fn send_loop(device: &SyncDevice, queue: &(Mutex<DelayQueue>, Condvar)) {
    loop {
        let due = {
            let mut held = queue.0.lock();
            let (due, next) = held.due(Instant::now());
            if due.is_empty() {
                match next {
                    Some(next) => {
                        let _ = queue.1.wait_until(&mut held, next);
                    }
                    None => queue.1.wait(&mut held),
                }
            }
            due
        };
        for packet in due {
            // Sending fails if the route is gone. The packet is then lost, as on a real network.
            let _ = device.send(&packet);
        }
    }
}

/// The addresses of an IPv4 packet (RFC 791, section 3.1).
fn flow(packet: &[u8]) -> Option<Flow> {
    (packet.first()? >> 4 == 4).then(|| packet.get(12..20)?.try_into().ok()).flatten()
}

fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(flow: u8, number: u8) -> Vec<u8> {
        let mut packet = vec![0; 21];
        (packet[0], packet[12], packet[20]) = (0x45, flow, number);
        packet
    }

    /// Returns the packet numbers in release order, each with its delay.
    fn passed(queue: &mut DelayQueue, now: Instant) -> Vec<(u8, Duration)> {
        let mut passed = Vec::new();
        let mut next = Some(now);
        while let Some(at) = next {
            let (due, later) = queue.due(at);
            passed.extend(due.iter().map(|packet| (packet[20], at - now)));
            next = later;
        }
        passed
    }

    #[test]
    fn packets_are_delayed_within_the_jitter_and_stay_in_order() {
        let (mut queue, now) = (DelayQueue::new(7), Instant::now());
        queue.impairments = Impairments { delay: 80, jitter: 20, ..Impairments::default() };
        (0..100).for_each(|n| queue.receive(&packet(1, n), now));
        let passed = passed(&mut queue, now);
        assert_eq!(
            passed.iter().map(|(n, _)| *n).collect::<Vec<_>>(),
            (0..100).collect::<Vec<_>>()
        );
        assert!(passed.iter().all(|(_, took)| (millis(60)..=millis(100)).contains(took)));
        assert_ne!(passed[0].1, passed[99].1);
    }

    #[test]
    fn packets_are_duplicated_and_reordered() {
        let (mut queue, now) = (DelayQueue::new(7), Instant::now());
        queue.impairments = Impairments { twice: 20, overtaken: 20, ..Impairments::default() };
        (0..100).for_each(|n| queue.receive(&packet(1, n), now));
        let numbers: Vec<u8> = passed(&mut queue, now).iter().map(|(n, _)| *n).collect();
        let RouterStats { packets, twice, overtaken, lost } = queue.stats;
        assert_eq!((packets, lost, numbers.len() as u64), (100, 0, 100 + twice));
        assert!(twice > 5 && overtaken > 5 && !numbers.is_sorted());
    }

    #[test]
    fn packets_beyond_the_queue_limit_are_dropped() {
        let (mut queue, now) = (DelayQueue::new(7), Instant::now());
        (0..=MAX_QUEUED_PACKETS).for_each(|_| queue.receive(&packet(1, 0), now));
        assert_eq!((queue.held.len(), queue.stats.lost), (MAX_QUEUED_PACKETS, 1));
    }
}

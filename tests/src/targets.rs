//! Mock check targets that log every probe they receive.
//!
//! Invariant: a probe is logged before the response is sent, so that the node's counts can be checked against the
//! targets' logs (SEMANTICS 7).

mod serve;

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::Result;
use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};
use tokio::{net::TcpListener, task::JoinHandle};

/// One probe, as logged by its target.
#[derive(Debug, Clone, Copy)]
pub struct Probe {
    /// The arrival time.
    pub at: Instant,
    /// True if the target responded as up.
    pub up: bool,
}

/// One target that can be switched up or down.
#[derive(Debug)]
pub struct Target {
    up: AtomicBool,
    log: Mutex<Vec<Probe>>,
}

impl Target {
    fn new() -> Self {
        Self { up: AtomicBool::new(true), log: Mutex::default() }
    }

    /// Logs a probe, and returns true if the target is up.
    fn record_probe(&self) -> bool {
        let up = self.is_up();
        self.locked().push(Probe { at: Instant::now(), up });
        up
    }

    /// Returns true if the target responds as healthy.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.up.load(Ordering::SeqCst)
    }

    /// Switches the target up or down.
    pub fn set_up(&self, up: bool) {
        self.up.store(up, Ordering::SeqCst);
    }

    /// Every probe so far, oldest first.
    #[must_use]
    pub fn log(&self) -> Vec<Probe> {
        self.locked().clone()
    }

    fn locked(&self) -> std::sync::MutexGuard<'_, Vec<Probe>> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The protocol that targets serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// `GET /t/N` on one port: 200 and "ok", or 503.
    Http,
    /// One port per target, which sends "ok" or "down" on connect.
    Tcp,
}

/// A set of targets with one protocol. They stop listening on drop.
#[derive(Debug)]
pub struct Targets {
    protocol: Protocol,
    targets: Vec<Arc<Target>>,
    addresses: Vec<SocketAddr>,
    servers: Vec<JoinHandle<()>>,
}

impl Targets {
    /// Starts `count` targets on loopback, all up.
    ///
    /// # Errors
    ///
    /// Fails if no port is free.
    pub async fn start(protocol: Protocol, count: usize) -> Result<Self> {
        Self::start_at(Ipv4Addr::LOCALHOST.into(), protocol, count).await
    }

    /// Like [`Targets::start`], on the given address.
    ///
    /// # Errors
    ///
    /// Same as [`Targets::start`].
    pub async fn start_at(ip: IpAddr, protocol: Protocol, count: usize) -> Result<Self> {
        let targets: Vec<_> = (0..count).map(|_| Arc::new(Target::new())).collect();
        let ports = if protocol == Protocol::Http { 1 } else { count };
        let addresses = vec![SocketAddr::new(ip, 0); ports];
        let mut this = Self { protocol, targets, addresses, servers: Vec::new() };
        this.listen().await?;
        Ok(this)
    }

    /// Starts listening; after [`Targets::stop`], on the same ports as before.
    ///
    /// # Errors
    ///
    /// Fails if another process has taken a port in the meantime.
    pub async fn listen(&mut self) -> Result<()> {
        for (n, address) in self.addresses.iter_mut().enumerate() {
            let listener = TcpListener::bind(*address).await?;
            *address = listener.local_addr()?;
            let server = match self.protocol {
                Protocol::Http => tokio::spawn(serve::http(listener, self.targets.clone())),
                Protocol::Tcp => tokio::spawn(serve::tcp(listener, self.targets[n].clone())),
            };
            self.servers.push(server);
        }
        Ok(())
    }

    /// Closes all listeners and connections, so that new connections are refused.
    pub async fn stop(&mut self) {
        for server in self.servers.drain(..) {
            server.abort();
            let _ = server.await;
        }
    }

    /// The URL of an HTTP target.
    #[must_use]
    pub fn url(&self, n: usize) -> String {
        format!("http://{}/t/{n}", self.addresses[0])
    }

    /// The address of a TCP target.
    #[must_use]
    pub fn address(&self, n: usize) -> SocketAddr {
        self.addresses[n]
    }

    /// The number of targets.
    #[must_use]
    pub fn len(&self) -> usize {
        self.targets.len()
    }

    /// Returns true if there are no targets.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.targets.is_empty()
    }

    /// The target at index `n`.
    #[must_use]
    pub fn target(&self, n: usize) -> &Arc<Target> {
        &self.targets[n]
    }

    /// The `check` of a declaration that probes target `n`.
    #[must_use]
    pub fn check(&self, n: usize) -> serde_json::Value {
        match self.protocol {
            Protocol::Http => serde_json::json!({"http": {"url": self.url(n)}}),
            Protocol::Tcp => {
                serde_json::json!({"tcp": {"address": self.address(n).to_string(), "expect": "ok"}})
            }
        }
    }
}

impl Drop for Targets {
    fn drop(&mut self) {
        for server in &self.servers {
            server.abort();
        }
    }
}

/// Flips random targets at random times until dropped.
#[derive(Debug)]
pub struct Flipper(JoinHandle<()>);

impl Flipper {
    /// Flips one of `targets` every `pause` on average.
    #[must_use]
    pub fn start(targets: Vec<Arc<Target>>, pause: Duration, seed: u64) -> Self {
        Self(tokio::spawn(async move {
            let mut random = StdRng::seed_from_u64(seed);
            loop {
                let target = &targets[random.random_range(0..targets.len())];
                target.set_up(!target.is_up());
                tokio::time::sleep(jittered(pause, &mut random)).await;
            }
        }))
    }

    /// Stops flipping. No target changes after this returns.
    pub async fn stop(self) {
        self.0.abort();
        while !self.0.is_finished() {
            tokio::task::yield_now().await;
        }
    }
}

impl Drop for Flipper {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Returns a random duration between 0.5 and 1.5 times `span`.
fn jittered(span: Duration, random: &mut impl Rng) -> Duration {
    span.mul_f64(random.random_range(0.5..1.5))
}

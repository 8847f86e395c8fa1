//! A mock DNS server that can work, fail, be slow or send spoofed responses. It is the node's only resolver, through a
//! private `/etc/resolv.conf` in a mount namespace.
//!
//! Invariant: an answer is recorded before it is sent.

mod message;

use std::{
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    path::Path,
    process,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use harness::Launcher;
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use self::message::Question;
use super::{Mechanism, lacking, tool};

/// A mock DNS server on port 53.
pub(crate) const RESOLVER: Mechanism = Mechanism { name: "mock resolver", probe };

const PORT: u16 = 53;
/// The address in spoofed responses. Nothing listens on it.
const NOWHERE: Ipv4Addr = Ipv4Addr::new(127, 66, 66, 66);

/// Behaviour of the DNS server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Resolves every name to localhost.
    Well,
    /// Resolves every name to localhost after this delay.
    Slow(Duration),
    /// Returns SERVFAIL.
    Failing,
    /// Returns REFUSED.
    Refusing,
    /// Does not respond.
    Silent,
    /// Sends only spoofed responses that do not match the query.
    Poisoned,
    /// Returns NXDOMAIN.
    NoSuchName,
}

/// A recorded answer on whether a name exists.
#[derive(Debug, Clone)]
pub(crate) struct Said {
    /// When it was sent.
    pub(crate) at: Instant,
    /// The queried name, in lower case.
    pub(crate) name: String,
    /// True if the name exists.
    pub(crate) exists: bool,
}

/// A running DNS server. Stops when dropped.
#[derive(Debug)]
pub(crate) struct Resolver {
    address: SocketAddr,
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

#[derive(Debug)]
struct Shared {
    mode: Mutex<Mode>,
    said: Mutex<Vec<Said>>,
}

impl Resolver {
    /// Starts a server on a unique loopback address. `number` distinguishes the servers of one run.
    ///
    /// # Errors
    ///
    /// Fails if this process may not listen on port 53.
    pub(crate) fn start(number: u8) -> Result<Self> {
        let socket = listen(number)?;
        socket.set_nonblocking(true)?;
        let address = socket.local_addr()?;
        let shared = Arc::new(Shared { mode: Mutex::new(Mode::Well), said: Mutex::default() });
        let socket = tokio::net::UdpSocket::from_std(socket)?;
        let task = tokio::spawn(serve(Arc::new(socket), Arc::clone(&shared)));
        Ok(Self { address, shared, task })
    }

    /// Returns the listen address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets the behaviour.
    pub(crate) fn behave(&self, mode: Mode) {
        *self.shared.mode.lock() = mode;
    }

    /// Returns the current behaviour.
    pub(crate) fn mode(&self) -> Mode {
        *self.shared.mode.lock()
    }

    /// Returns the recorded answers to A queries for a name.
    pub(crate) fn said(&self, name: &str) -> Vec<Said> {
        self.shared.said.lock().iter().filter(|said| said.name == name).cloned().collect()
    }

    /// Makes this the node's only resolver. The node's `/etc/resolv.conf` is stored in `dir`.
    ///
    /// # Errors
    ///
    /// Fails if that file cannot be written.
    pub(crate) fn alone(&self, launcher: &mut Launcher, dir: &Path) -> Result<()> {
        let file = dir.join("resolv.conf");
        let ip = self.address.ip();
        std::fs::write(&file, format!("nameserver {ip}\noptions timeout:1 attempts:1\n"))?;
        let script = "mount --bind \"$0\" /etc/resolv.conf && exec \"$@\"";
        let file = file.display().to_string();
        launcher.wrap(["unshare", "-m", "--propagation", "private", "sh", "-c", script, &file]);
        Ok(())
    }
}

impl Drop for Resolver {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn listen(number: u8) -> Result<UdpSocket> {
    let [.., high, low] = process::id().to_be_bytes();
    let ip = Ipv4Addr::new(127, 84_u8.wrapping_add(number), high, low.clamp(1, 254));
    UdpSocket::bind((ip, PORT)).with_context(|| format!("cannot listen on {ip}:{PORT}"))
}

async fn serve(socket: Arc<tokio::net::UdpSocket>, shared: Arc<Shared>) {
    let mut buffer = [0; 1_024];
    loop {
        let Ok((length, from)) = socket.recv_from(&mut buffer).await else { continue };
        let Some(question) = Question::read(&buffer[..length]) else { continue };
        let (socket, shared) = (Arc::clone(&socket), Arc::clone(&shared));
        tokio::spawn(async move {
            for answer in answers(&question, &shared).await {
                let _ = socket.send_to(&answer, from).await;
            }
        });
    }
}

async fn answers(question: &Question, shared: &Shared) -> Vec<Vec<u8>> {
    let mode = *shared.mode.lock();
    match mode {
        Mode::Silent => Vec::new(),
        Mode::Failing => vec![question.refused(message::SERVFAIL)],
        Mode::Refusing => vec![question.refused(message::REFUSED)],
        Mode::Poisoned => question.lies(NOWHERE),
        Mode::NoSuchName => {
            note(question, shared, false);
            vec![question.refused(message::NXDOMAIN)]
        }
        Mode::Slow(pause) => {
            tokio::time::sleep(pause).await;
            note(question, shared, true);
            vec![question.answered(Ipv4Addr::LOCALHOST)]
        }
        Mode::Well => {
            note(question, shared, true);
            vec![question.answered(Ipv4Addr::LOCALHOST)]
        }
    }
}

/// Records an answer. A probe queries both A and AAAA, so only A is counted.
fn note(question: &Question, shared: &Shared, exists: bool) {
    if question.is_for_ipv4() {
        let name = question.name.clone();
        shared.said.lock().push(Said { at: Instant::now(), name, exists });
    }
}

fn probe() -> Result<(), String> {
    let needs = "port 53 of a loopback address, and mount namespaces";
    listen(200).map_err(|why| lacking(&why, needs))?;
    let script = "mount --bind /etc/hosts /etc/resolv.conf";
    tool("unshare", &["-m", "--propagation", "private", "sh", "-c", script])
        .map_err(|why| lacking(&why, needs))
}

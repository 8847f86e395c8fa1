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
use super::{Mechanism, run_tool, unavailable_reason};

/// A mock DNS server on port 53.
pub(crate) const RESOLVER: Mechanism = Mechanism { name: "mock resolver", probe };

const PORT: u16 = 53;
/// The address in spoofed responses. Nothing listens on it.
const SPOOFED_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 66, 66, 66);

/// Behaviour of the DNS server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Resolves every name to localhost.
    Healthy,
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
pub(crate) struct RecordedAnswer {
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
    answers: Mutex<Vec<RecordedAnswer>>,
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
        let shared =
            Arc::new(Shared { mode: Mutex::new(Mode::Healthy), answers: Mutex::default() });
        let socket = tokio::net::UdpSocket::from_std(socket)?;
        let task = tokio::spawn(serve(Arc::new(socket), Arc::clone(&shared)));
        Ok(Self { address, shared, task })
    }

    /// Returns the listen address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets the behaviour.
    pub(crate) fn set_mode(&self, mode: Mode) {
        *self.shared.mode.lock() = mode;
    }

    /// Returns the current behaviour.
    pub(crate) fn mode(&self) -> Mode {
        *self.shared.mode.lock()
    }

    /// Returns the recorded answers to A queries for a name.
    pub(crate) fn answers_for(&self, name: &str) -> Vec<RecordedAnswer> {
        self.shared
            .answers
            .lock()
            .iter()
            .filter(|recorded| recorded.name == name)
            .cloned()
            .collect()
    }

    /// Makes this the node's only resolver. The node's `/etc/resolv.conf` is stored in `dir`.
    ///
    /// # Errors
    ///
    /// Fails if that file cannot be written.
    pub(crate) fn make_only_resolver(&self, launcher: &mut Launcher, dir: &Path) -> Result<()> {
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
            for response in responses(&question, &shared).await {
                let _ = socket.send_to(&response, from).await;
            }
        });
    }
}

async fn responses(question: &Question, shared: &Shared) -> Vec<Vec<u8>> {
    let mode = *shared.mode.lock();
    match mode {
        Mode::Silent => Vec::new(),
        Mode::Failing => vec![question.error_response(message::SERVFAIL)],
        Mode::Refusing => vec![question.error_response(message::REFUSED)],
        Mode::Poisoned => question.spoofed_responses(SPOOFED_ADDRESS),
        Mode::NoSuchName => {
            record_answer(question, shared, false);
            vec![question.error_response(message::NXDOMAIN)]
        }
        Mode::Slow(pause) => {
            tokio::time::sleep(pause).await;
            record_answer(question, shared, true);
            vec![question.address_response(Ipv4Addr::LOCALHOST)]
        }
        Mode::Healthy => {
            record_answer(question, shared, true);
            vec![question.address_response(Ipv4Addr::LOCALHOST)]
        }
    }
}

/// Records an answer. A probe queries both A and AAAA, so only A is counted.
fn record_answer(question: &Question, shared: &Shared, exists: bool) {
    if question.is_for_ipv4() {
        let name = question.name.clone();
        shared.answers.lock().push(RecordedAnswer { at: Instant::now(), name, exists });
    }
}

fn probe() -> Result<(), String> {
    let needs = "port 53 of a loopback address, and mount namespaces";
    listen(200).map_err(|reason| unavailable_reason(&reason, needs))?;
    let script = "mount --bind /etc/hosts /etc/resolv.conf";
    run_tool("unshare", &["-m", "--propagation", "private", "sh", "-c", script])
        .map_err(|reason| unavailable_reason(&reason, needs))
}

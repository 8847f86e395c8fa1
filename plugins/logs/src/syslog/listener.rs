//! The UDP and TCP sockets for syslog.
//!
//! Invariant: they have a thread of their own, so that neither a flood nor a slow disk delays checks or heartbeats.

use std::{
    collections::HashMap,
    fs, io,
    net::{IpAddr, SocketAddr},
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use nix::sys::socket::{setsockopt, sockopt};
use parking_lot::Mutex;
use tail::MAX_LINE_BYTES;
use tokio::{
    io::AsyncReadExt,
    net::{TcpListener, TcpStream, UdpSocket},
    sync::oneshot,
    task::{JoinSet, yield_now},
};

use super::{
    intake::Intake,
    wire::{Frame, Framer},
};

/// rsyslog's default is 200.
const MAX_CONNECTIONS: usize = 256;
/// One sender cannot take the connections of the others.
const MAX_CONNECTIONS_PER_SENDER: usize = MAX_CONNECTIONS / 8;
/// Holds a sender's whole burst. The kernel limits it to `net.core.rmem_max`.
const RECEIVE_BUFFER_BYTES: usize = 8 << 20;
/// The amount that a connection reads before the other sockets have their turn.
const READ_BYTES: usize = 8 << 10;
/// The pause after an error of a socket, such as a shortage of file descriptors.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A running listener. Dropping it closes the sockets.
pub(super) struct Listener {
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<io::Result<()>>>,
    /// The kernel's table of UDP sockets, and the inode of this one.
    table: &'static str,
    inode: Option<String>,
    overflows: u64,
}

impl Listener {
    pub(super) fn start(address: SocketAddr, intake: Arc<Mutex<Intake>>) -> io::Result<Self> {
        let udp = std::net::UdpSocket::bind(address)?;
        let tcp = std::net::TcpListener::bind(address)?;
        udp.set_nonblocking(true)?;
        tcp.set_nonblocking(true)?;
        setsockopt(&udp, sockopt::RcvBuf, &RECEIVE_BUFFER_BYTES)?;
        // Connections inherit this, so that those of a restarted device are closed.
        setsockopt(&tcp, sockopt::KeepAlive, &true)?;
        let socket = fs::metadata(format!("/proc/self/fd/{}", udp.as_raw_fd())).ok();
        let inode = socket.map(|socket| socket.ino().to_string());
        let (stop, stopped) = oneshot::channel();
        let serve = async move {
            let udp = UdpSocket::from_std(udp)?;
            let tcp = TcpListener::from_std(tcp)?;
            tokio::select! {
                () = receive_datagrams(udp, &intake) => {}
                () = accept(tcp, &intake) => {}
                _ = stopped => {}
            }
            intake.lock().flush()
        };
        let thread = thread::Builder::new().name("syslog".to_owned()).spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(serve)
        })?;
        let table = if address.is_ipv4() { "/proc/net/udp" } else { "/proc/net/udp6" };
        Ok(Self { stop: Some(stop), thread: Some(thread), table, inode, overflows: 0 })
    }

    pub(super) fn has_stopped(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Returns the datagrams that the kernel has dropped since the previous call: the last column of the socket's row.
    pub(super) fn new_overflows(&mut self) -> u64 {
        const INODE_COLUMN: usize = 9;
        let table = fs::read_to_string(self.table).unwrap_or_default();
        let is_own = |row: &&str| row.split_whitespace().nth(INODE_COLUMN) == self.inode.as_deref();
        let drops = table.lines().find(is_own).and_then(|row| row.split_whitespace().next_back());
        let total: u64 = drops.and_then(|drops| drops.parse().ok()).unwrap_or(self.overflows);
        total.saturating_sub(std::mem::replace(&mut self.overflows, total))
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.stop = None;
        // A successor may need the same port, and is the spool's only writer.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

async fn receive_datagrams(socket: UdpSocket, intake: &Mutex<Intake>) {
    let mut buffer = vec![0; MAX_LINE_BYTES];
    loop {
        match socket.recv_from(&mut buffer).await {
            Ok((length, from)) => {
                intake.lock().receive(
                    from.ip().to_canonical(),
                    &buffer[..length],
                    0,
                    Instant::now(),
                );
            }
            Err(_) => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}

async fn accept(listener: TcpListener, intake: &Arc<Mutex<Intake>>) {
    let mut connections = JoinSet::new();
    let mut senders = HashMap::new();
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        };
        // Lets short connections finish before they are counted.
        yield_now().await;
        while let Some(ended) = connections.try_join_next_with_id() {
            senders.remove(&ended.map_or_else(|panic| panic.id(), |(id, ())| id));
        }
        let from = from.ip().to_canonical();
        if !intake.lock().admits(from) {
            continue;
        }
        let own = senders.values().filter(|sender| **sender == from).count();
        if own >= MAX_CONNECTIONS_PER_SENDER || senders.len() >= MAX_CONNECTIONS {
            intake.lock().unattributed_drops += 1;
            continue;
        }
        senders
            .insert(connections.spawn(receive_stream(stream, from, Arc::clone(intake))).id(), from);
    }
}

async fn receive_stream(mut stream: TcpStream, from: IpAddr, intake: Arc<Mutex<Intake>>) {
    let receive =
        |frame: Frame| intake.lock().receive(from, &frame.bytes, frame.cut_bytes, Instant::now());
    let mut framer = Framer::default();
    let mut buffer = vec![0; READ_BYTES];
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        buffer[..length].iter().filter_map(|byte| framer.push(*byte)).for_each(receive);
        yield_now().await;
    }
    framer.finish().into_iter().for_each(receive);
}

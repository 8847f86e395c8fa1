//! A TCP proxy that can stall connections without closing them, or cut them.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
};

use anyhow::Result;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch::{Receiver, Sender},
    task::{JoinHandle, JoinSet},
};

const CHUNK: usize = 16 * 1024;

/// A running proxy. It stops on drop, closing all connections.
#[derive(Debug)]
pub struct Proxy {
    address: SocketAddr,
    state: Sender<State>,
    task: JoinHandle<()>,
}

#[derive(Debug, Clone, Copy, Default)]
struct State {
    stalls: bool,
    /// The number of calls to [`Proxy::cut`].
    cuts: u64,
}

impl Proxy {
    /// Starts a proxy on loopback in front of `server`.
    ///
    /// # Errors
    ///
    /// Fails if no port is free.
    pub async fn start(server: SocketAddr) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let state = Sender::new(State::default());
        let task = tokio::spawn(serve(listener, server, state.subscribe()));
        Ok(Self { address, state, task })
    }

    /// The address that clients connect to.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops forwarding until [`Proxy::resume`] is called. Connections stay open, and new ones are accepted.
    pub fn stall(&self) {
        self.state.send_modify(|state| state.stalls = true);
    }

    /// Resumes forwarding, starting with the buffered data.
    pub fn resume(&self) {
        self.state.send_modify(|state| state.stalls = false);
    }

    /// Closes all connections. New ones are still accepted.
    pub fn cut(&self) {
        self.state.send_modify(|state| state.cuts += 1);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(listener: TcpListener, server: SocketAddr, state: Receiver<State>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(connection(client, server, state.clone()));
        while connections.try_join_next().is_some() {}
    }
}

async fn connection(client: TcpStream, server: SocketAddr, mut state: Receiver<State>) {
    let (cuts, own) = (state.borrow().cuts, state.clone());
    tokio::select! {
        // I/O errors are ignored: the side that closed the connection knows the reason.
        _ = forward(client, server, own) => {}
        _ = state.wait_for(|state| state.cuts != cuts) => {}
    }
}

async fn forward(
    client: TcpStream,
    server: SocketAddr,
    mut state: Receiver<State>,
) -> io::Result<()> {
    wait_while_stalled(&mut state).await;
    let server = TcpStream::connect(server).await?;
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    let up = copy(from_client, to_server, state.clone());
    tokio::try_join!(up, copy(from_server, to_client, state))?;
    Ok(())
}

async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut state: Receiver<State>,
) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK];
    loop {
        let length = from.read(&mut chunk).await?;
        wait_while_stalled(&mut state).await;
        if length == 0 {
            return to.shutdown().await;
        }
        to.write_all(&chunk[..length]).await?;
    }
}

/// Waits until forwarding is enabled. An error means that the proxy is shutting down, which also ends this task.
async fn wait_while_stalled(state: &mut Receiver<State>) {
    let _ = state.wait_for(|state| !state.stalls).await;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    /// Starts an echo server.
    async fn echo() -> SocketAddr {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (mut from, mut to) = stream.into_split();
                tokio::spawn(async move { tokio::io::copy(&mut from, &mut to).await });
            }
        });
        address
    }

    async fn read_some(stream: &mut TcpStream) -> io::Result<usize> {
        stream.read(&mut [0; 8]).await
    }

    #[tokio::test]
    async fn a_connection_stalls_resumes_and_is_cut() {
        let proxy = Proxy::start(echo().await).await.unwrap();
        let mut stream = TcpStream::connect(proxy.address()).await.unwrap();
        stream.write_all(b"one").await.unwrap();
        assert_eq!(read_some(&mut stream).await.unwrap(), 3);
        proxy.stall();
        stream.write_all(b"four").await.unwrap();
        let silent = timeout(Duration::from_millis(100), read_some(&mut stream)).await;
        assert!(silent.is_err(), "{silent:?}");
        proxy.resume();
        assert_eq!(read_some(&mut stream).await.unwrap(), 4);
        proxy.cut();
        assert_eq!(read_some(&mut stream).await.unwrap(), 0, "the connection is closed");
        let mut next = TcpStream::connect(proxy.address()).await.unwrap();
        next.write_all(b"again").await.unwrap();
        assert_eq!(read_some(&mut next).await.unwrap(), 5);
    }
}

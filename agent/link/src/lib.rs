//! The connection between an agent and a node: TLS inside a WebSocket, which carries the messages of [`protocol`].
//!
//! The layers, from the outside: TCP, optionally through a proxy; optionally https; the WebSocket; TLS 1.3 to the key
//! that the token pins; compressed frames. Proxies and load balancers may terminate the outer three.

#[doc(hidden)]
pub mod fuzzing;
pub mod protocol;
pub mod spool;

mod channel;
mod dial;
mod error;
mod frame;
mod proxy;
#[cfg(test)]
mod tests;
mod tls;
mod token;
mod websocket;

pub use client::http::Proxy;

pub use self::{
    channel::{Receiver, Sender},
    dial::{connect, parse_server},
    error::Error,
    proxy::parse_proxy,
    tls::{ServerIdentity, accept, handshake},
    token::{InvalidToken, KeyPin, Token},
    websocket::{MAX_WEBSOCKET_MESSAGE_BYTES, WEBSOCKET_BUFFER_BYTES, byte_stream},
};

/// Removes the quotes and whitespace around a setting, which environment files may leave there.
#[must_use]
pub fn unquote(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '"' | '\''))
}

/// A byte stream of any type.
type Transport = Box<dyn Duplex>;

trait Duplex: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin {}

impl<T: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin> Duplex for T {}

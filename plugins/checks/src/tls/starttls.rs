//! Upgrades a plain-text connection to TLS.
//!
//! Invariant: nothing is read beyond the response that accepts the upgrade. Plain text after it is not part of the
//! session and fails the handshake.

mod binary;
mod lines;
#[cfg(test)]
mod tests;

use std::{io, net::SocketAddr};

use client::{
    Budget, Phase, ProbeError,
    graceful_close::{self, Stream},
};
use serde::Deserialize;
use tokio::{io::AsyncWriteExt, net::TcpStream};

use crate::mysql;

/// Protocols that start in plain text and can be upgraded to TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum StartTls {
    /// RFC 3207.
    Smtp,
    /// RFC 9051, section 6.2.1.
    Imap,
    /// RFC 2595, section 4.
    Pop3,
    /// RFC 4511, section 4.14.
    Ldap,
    /// `SSLRequest` of PostgreSQL's protocol.
    Postgresql,
    /// The SSL request of MySQL's and MariaDB's protocol.
    Mysql,
}

/// The reason that the upgrade failed.
enum UpgradeError {
    /// The connection broke.
    Io(io::Error),
    /// The server rejected the upgrade or violated the protocol.
    Protocol(String),
}

impl From<io::Error> for UpgradeError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// Runs the protocol up to the start of the TLS handshake.
pub(super) async fn negotiate(
    protocol: StartTls,
    stream: &mut TcpStream,
    peer: SocketAddr,
    budget: Budget,
) -> Result<(), ProbeError> {
    let name = name(protocol);
    let negotiation = async {
        let result = match protocol {
            StartTls::Smtp => lines::smtp(stream).await,
            StartTls::Imap => lines::imap(stream).await,
            StartTls::Pop3 => lines::pop3(stream).await,
            StartTls::Ldap => binary::ldap(stream).await,
            StartTls::Postgresql => binary::postgresql(stream).await,
            StartTls::Mysql => binary::mysql(stream).await,
        };
        result.map_err(|failure| match failure {
            UpgradeError::Io(error) => ProbeError::io(&error, Phase::Waiting, peer),
            UpgradeError::Protocol(reason) => ProbeError::failed(format!("STARTTLS: {reason}")),
        })
    };
    let late = || {
        let reason = format!(
            "timed out before TLS: no response in {name}; if the port starts with TLS, leave out starttls ({peer})"
        );
        ProbeError::timed_out(Phase::Waiting, peer).map_reason(|_| reason)
    };
    budget.run(negotiation, late).await
}

/// Ends the protocol as a client is expected to, so that the server logs no lost connection.
pub(super) async fn log_out(
    protocol: StartTls,
    stream: &mut impl Stream,
    over_tls: bool,
) -> io::Result<()> {
    let request: &[u8] = match protocol {
        StartTls::Smtp | StartTls::Pop3 => b"QUIT\r\n",
        StartTls::Imap => b"a2 LOGOUT\r\n",
        // An unbind request as message 2 (RFC 4511, section 4.3).
        StartTls::Ldap => b"\x30\x05\x02\x01\x02\x42\x00",
        // The server logs nothing if the connection ends before the startup message.
        StartTls::Postgresql => b"",
        StartTls::Mysql => return mysql::log_in(stream, over_tls).await,
    };
    stream.write_all(request).await?;
    stream.flush().await
}

/// Logs out and closes the connection in the background.
pub(super) fn close(protocol: StartTls, mut stream: impl Stream, over_tls: bool) {
    graceful_close::in_background(async move {
        log_out(protocol, &mut stream, over_tls).await.ok();
        graceful_close::shut_down(&mut stream).await;
    });
}

fn name(protocol: StartTls) -> &'static str {
    match protocol {
        StartTls::Smtp => "SMTP",
        StartTls::Imap => "IMAP",
        StartTls::Pop3 => "POP3",
        StartTls::Ldap => "LDAP",
        StartTls::Postgresql => "PostgreSQL's protocol",
        StartTls::Mysql => "MySQL's protocol",
    }
}

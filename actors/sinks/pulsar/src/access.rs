//! TLS settings and credentials of the sink. Both are reloaded for each connection.

use std::{
    fmt::Display,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    sync::Arc,
};

use client::file_threads::OF_SINKS;
use kit::sink::SinkError;

use rustls::ClientConfig;

use super::{
    PulsarTls,
    oauth2::{PulsarOAuth2, TokenSource},
};

/// Maximum size of a token, in bytes.
const MOST_TOKEN: u64 = 64 << 10;

/// The sink's authentication method.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum PulsarAuth {
    /// No authentication, or the client certificate of [`PulsarTls`].
    #[default]
    None,
    /// A token from a file.
    TokenFile(PathBuf),
    /// A token from an OAuth 2.0 issuer.
    OAuth2(PulsarOAuth2),
}

/// Provides the TLS configuration and credentials for connections.
pub(super) struct Access {
    tls: PulsarTls,
    who: Who,
    subscribes_as: String,
}

enum Who {
    Nobody,
    Certificate,
    File(PathBuf),
    Issued(TokenSource),
}

/// The credentials to present to a broker.
pub(super) enum Shown {
    Nothing,
    /// The client certificate, already presented in the TLS handshake.
    Certificate,
    Token(String),
}

impl Access {
    pub(super) fn new(tls: PulsarTls, auth: PulsarAuth) -> Self {
        let who = match auth {
            PulsarAuth::None if tls.cert_file.is_some() => Who::Certificate,
            PulsarAuth::None => Who::Nobody,
            PulsarAuth::TokenFile(path) => Who::File(path),
            PulsarAuth::OAuth2(settings) => Who::Issued(TokenSource::new(settings)),
        };
        Self { tls, who, subscribes_as: String::new() }
    }

    /// Sets the prefix of subscription names.
    pub(super) fn subscribing_as(self, prefix: &str) -> Self {
        Self { subscribes_as: prefix.to_owned(), ..self }
    }

    pub(super) fn subscribes_as(&self) -> &str {
        &self.subscribes_as
    }

    pub(super) async fn tls(&self) -> Result<Arc<ClientConfig>, SinkError> {
        Ok(self.tls.load().await?)
    }

    /// Returns the current credentials. A token may be rotated while the node runs.
    pub(super) async fn shown(&self) -> Result<Shown, SinkError> {
        Ok(match &self.who {
            Who::Nobody => Shown::Nothing,
            Who::Certificate => Shown::Certificate,
            Who::File(path) => Shown::Token(token_in(path).await?),
            Who::Issued(source) => Shown::Token(source.token().await?),
        })
    }

    /// Reports that the broker rejected the credentials, so that a cached token may be dropped.
    pub(super) fn refused(&self) {
        if let Who::Issued(source) = &self.who {
            source.forget();
        }
    }
}

impl Shown {
    /// Returns the name of the authentication method in the Pulsar protocol.
    pub(super) fn method(&self) -> Option<&'static str> {
        match self {
            Self::Nothing => None,
            Self::Certificate => Some("tls"),
            Self::Token(_) => Some("token"),
        }
    }

    pub(super) fn token(&self) -> Option<&str> {
        match self {
            Self::Token(token) => Some(token),
            Self::Nothing | Self::Certificate => None,
        }
    }
}

async fn token_in(path: &Path) -> Result<String, SinkError> {
    let (name, file) = (path.display().to_string(), path.to_owned());
    let read = OF_SINKS.run(&name, move || token(&file)).await;
    read.unwrap_or_else(|panic| Err(unreadable(path, &panic)))
}

fn unreadable(path: &Path, error: &dyn Display) -> SinkError {
    SinkError::Unfit {
        place: path.display().to_string(),
        problem: format!("cannot read the token: {error}"),
        remedy: "make token_file readable by the node's user",
    }
}

fn token(path: &Path) -> Result<String, SinkError> {
    let mut text = String::new();
    let read = File::open(path).and_then(|file| file.take(MOST_TOKEN).read_to_string(&mut text));
    read.map_err(|error| unreadable(path, &error))?;
    Ok(text.trim().to_owned())
}

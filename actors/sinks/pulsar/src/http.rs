//! HTTP settings for the admin API and the OAuth 2.0 issuer.

use std::{sync::Arc, time::Duration};

use client::http::{Builder, read_body, root_cause};
use reqwest::{Client, Response};
use rustls::ClientConfig;

/// How long an answer may take.
const ANSWER: Duration = Duration::from_secs(20);
/// How long a host may take to let us in, all its addresses together.
const CONNECT: Duration = Duration::from_secs(10);
/// The most bytes of a usual answer that are read.
pub(super) const MOST: usize = 64 << 10;

/// One that trusts whom the sink trusts; whom this system trusts where nothing is said.
pub(super) fn client(tls: Option<&Arc<ClientConfig>>) -> Result<Client, String> {
    let builder = Builder {
        timeout: Some(ANSWER),
        connect_timeout: Some(CONNECT),
        user_agent: None,
        tls: tls.cloned(),
        ..Builder::default()
    };
    builder.build().map_err(|error| root_cause(&error))
}

/// The text of an answer; none where it is longer than any that is meant for us.
pub(super) async fn text(mut answer: Response, most: usize) -> Result<Option<String>, String> {
    let body = read_body(&mut answer, most).await.map_err(|error| root_cause(&error))?;
    Ok(body.map(|body| String::from_utf8_lossy(&body).into_owned()))
}

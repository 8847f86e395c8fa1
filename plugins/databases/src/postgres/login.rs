//! Negotiates TLS and logs in.
//!
//! Invariant: a rejection of our account or configuration is a miss; a server that is full, starting or stopping fails.

use std::error::Error as _;

use client::{
    Budget, Phase, ProbeError,
    error::cause,
    login::{TlsMode, rejected},
    timings::Timings,
    tls::Peer,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use tokio_postgres::{
    Config, Error, NoTls,
    config::SslMode,
    error::{DbError, SqlState},
};

use super::{
    bounded::{Bounded, Oversized},
    session::{Session, classify, not_postgres},
};
use crate::target::Target;

pub(super) const DEFAULT_DATABASE: &str = "postgres";
/// The SSLRequest message: its length and the code 80877103.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
const ADMIN_CONSOLE: &str = "this is PgBouncer's admin console, which runs no SQL; set `database` to a database that it forwards to PostgreSQL";
/// PgBouncer has one SQLSTATE for all errors. These texts mark the ones that concern our account or configuration.
const POOLER_REJECTIONS: [&str; 8] = [
    "authentication failed",
    "no such user",
    "no such database",
    "login rejected",
    "SSL required",
    "wrong password type",
    "max_user_",
    "for role",
];

pub(super) async fn log_in(
    target: &Target,
    budget: Budget,
    timings: &mut Timings,
) -> Result<Session, ProbeError> {
    // PgBouncer rejects most other startup parameters, so timeouts are set per transaction.
    let mut config = Config::new();
    config.user(target.server.user.as_deref().unwrap_or_default()).dbname(database(target));
    config.application_name("bellwether").ssl_mode(SslMode::Disable);
    if let Some(password) = target.server.password(budget).await? {
        config.password(password);
    }
    let (stream, peer) = open(target, budget, timings).await?;
    let login = async {
        let result = Box::pin(config.connect_raw(stream, NoTls)).await;
        result.map_err(|error| login_error(&error, target, &peer))
    };
    let (client, connection) = budget.run(login, || no_response(&peer)).await?;
    let is_console =
        connection.parameter("server_version").is_some_and(|version| version.ends_with("bouncer"));
    if is_console && !(target.is_check && target.queries.is_empty()) {
        return Err(rejected(ADMIN_CONSOLE));
    }
    Ok(Session::new(client, Box::pin(connection), peer, is_console))
}

fn database(target: &Target) -> &str {
    target.database.as_deref().unwrap_or(DEFAULT_DATABASE)
}

async fn open(
    target: &Target,
    budget: Budget,
    timings: &mut Timings,
) -> Result<(Bounded, Peer), ProbeError> {
    let (mut stream, address) = target.server.dial(budget, timings).await?;
    let peer = Peer::plain(address);
    if target.server.tls != TlsMode::Disabled
        && budget.run(offers_tls(&mut stream, &peer), || no_response(&peer)).await?
    {
        let (stream, peer) =
            Box::pin(target.server.start_tls((stream, address), budget, timings)).await?;
        return Ok((Bounded::new(stream), peer));
    }
    if target.server.tls == TlsMode::Required {
        return Err(ProbeError::failed(format!(
            "{address} does not offer TLS; set `ssl = on` on the server, or `tls: false` in the {}",
            if target.is_check { "check" } else { "sink" }
        )));
    }
    Ok((Bounded::new(stream), peer))
}

async fn offers_tls(stream: &mut TcpStream, peer: &Peer) -> Result<bool, ProbeError> {
    let broken = |error| peer.classify_error(&error, Phase::Waiting);
    stream.write_all(&SSL_REQUEST).await.map_err(broken)?;
    // The response is a single byte. Reading more distinguishes it from a greeting such as `SSH-2.0`.
    let mut response = [0; 64];
    let length = stream.read(&mut response).await.map_err(broken)?;
    match &response[..length] {
        b"S" => Ok(true),
        b"N" => Ok(false),
        [] => Err(ProbeError::closed(Phase::Waiting, peer.address())),
        text if text.starts_with(b"Ecould not fork") => Err(ProbeError::failed(
            "the server cannot start a process for a new connection; check its memory and process limits",
        )),
        _ => Err(not_postgres(peer)),
    }
}

fn no_response(peer: &Peer) -> ProbeError {
    let address = peer.address();
    let reason = format!(
        "timed out while logging in to {address}; the server is frozen or overloaded, or is not PostgreSQL"
    );
    ProbeError::timed_out(Phase::Waiting, address).map_reason(|_| reason)
}

fn login_error(error: &Error, target: &Target, peer: &Peer) -> ProbeError {
    if let Some(error) = error.as_db_error() {
        return rejection(error, target);
    }
    // The driver exposes the kind of an error only as text.
    match (error.to_string().as_str(), error.source()) {
        ("invalid configuration", _) if !target.is_check => {
            rejected("the server requires a password; set `password_file`")
        }
        ("invalid configuration", _) => {
            rejected("the server requires a password; set `password_file` or `password_secret`")
        }
        ("authentication error", Some(detail)) => rejected(format!("cannot log in: {detail}")),
        // The text of another protocol reads as a huge length.
        _ if cause::<Oversized>(error).is_some() => not_postgres(peer),
        _ => classify(error, peer),
    }
}

fn rejection(error: &DbError, target: &Target) -> ProbeError {
    let (message, user) =
        (error.message(), quote(target.server.user.as_deref().unwrap_or_default()));
    // Messages are translated, but the name of the server's function is not.
    let is_our_limit = error.routine() == Some("InitializeSessionUserId");
    match *error.code() {
        SqlState::INVALID_PASSWORD if !target.is_check => {
            rejected(format!("{message}; correct `user` or the password in `password_file`"))
        }
        SqlState::INVALID_PASSWORD => rejected(format!(
            "{message}; correct the password, or run: CREATE ROLE {user} LOGIN PASSWORD '…' CONNECTION LIMIT 3 IN ROLE pg_monitor;"
        )),
        SqlState::INVALID_AUTHORIZATION_SPECIFICATION => {
            rejected(format!("{message}; check `user`, `tls` and the server's pg_hba.conf"))
        }
        SqlState::INVALID_CATALOG_NAME => {
            rejected(format!("{message}; set `database` to one that exists"))
        }
        SqlState::INSUFFICIENT_PRIVILEGE => rejected(format!(
            "{message}; run: GRANT CONNECT ON DATABASE {} TO {user};",
            quote(database(target))
        )),
        SqlState::TOO_MANY_CONNECTIONS if is_our_limit => rejected(format!(
            "{message}; close its other sessions, or raise the role's CONNECTION LIMIT"
        )),
        SqlState::TOO_MANY_CONNECTIONS => ProbeError::failed(format!(
            "the server is full: {message}; close idle sessions, or raise the limit"
        )),
        SqlState::PROTOCOL_VIOLATION if database(target) == "pgbouncer" && target.is_check => {
            rejected(format!(
                "PgBouncer's admin console rejected the login: {message}; check the password, and add {user} to stats_users"
            ))
        }
        SqlState::PROTOCOL_VIOLATION if database(target) == "pgbouncer" => rejected(ADMIN_CONSOLE),
        SqlState::PROTOCOL_VIOLATION
            if POOLER_REJECTIONS.iter().any(|text| message.contains(text)) =>
        {
            rejected(format!(
                "the connection pooler rejected the login: {message}; check `user`, `database`, `tls` and the password"
            ))
        }
        _ => ProbeError::failed(format!("the server accepts no connections: {message}")),
    }
}

/// Quotes an identifier for a statement that the user is to run, unless it is a plain lower-case word.
fn quote(name: &str) -> String {
    let is_plain = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    if is_plain && !name.starts_with(|c: char| c.is_ascii_digit()) {
        return name.to_owned();
    }
    format!("\"{}\"", name.replace('"', "\"\""))
}

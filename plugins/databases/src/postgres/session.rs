//! Runs statements on one connection.
//!
//! Invariant: a statement and its timeouts travel in one Query message, which the server runs as one implicit read-only
//! transaction. No error leaves a transaction open, and no setting outlives it, so a pooler may reuse the backend.

use std::{io, pin::pin, time::Duration};

use client::{Budget, Phase, ProbeError, error::cause, tls::Peer};
use futures_util::{FutureExt, TryStreamExt, future::BoxFuture};
use tokio::time::timeout_at;
use tokio_postgres::{
    Client, Error, SimpleQueryMessage,
    error::{DbError, Severity, SqlState},
};

use super::bounded::Oversized;
use crate::rows::Rows;

/// A query that waits for a lock delays all the sessions that queue behind it.
const LOCK_TIMEOUT_MS: u32 = 250;
/// An `SQL_ASCII` database stores any bytes, and would fail a whole query for one value that is not UTF-8.
const KEEP_BYTES: &str = "CASE pg_catalog.getdatabaseencoding() \
    WHEN 'SQL_ASCII' THEN pg_catalog.set_config('client_encoding', 'SQL_ASCII', true) END";

/// An authenticated connection.
pub(super) struct Session {
    client: Client,
    /// Owns the socket. It is polled only during a query, so an idle connection needs no task.
    socket: BoxFuture<'static, Result<(), Error>>,
    peer: Peer,
    is_usable: bool,
    /// True if the peer is PgBouncer's admin console, which runs no SQL.
    pub(super) is_console: bool,
}

/// A statement to run.
#[derive(Debug, Clone, Copy)]
pub(super) enum Statement<'a> {
    /// Resolves names only in `pg_catalog`, so that no user's function can replace a built-in one.
    BuiltIn(&'a str),
    /// Uses the role's `search_path`.
    User(&'a str),
    /// A command of PgBouncer's admin console, which has no transactions.
    Console(&'a str),
}

/// The reason that a query has no result.
#[derive(Debug)]
pub(super) enum QueryError {
    /// The server does not have the function or view. A retry would fail too.
    Unsupported(String),
    /// A privilege is missing.
    Denied(String),
    /// The server could not complete the statement.
    Failed(String),
    /// The connection is no longer usable.
    Broken(ProbeError),
}

impl QueryError {
    pub(super) fn into_message(self) -> String {
        match self {
            Self::Unsupported(message) | Self::Denied(message) | Self::Failed(message) => message,
            Self::Broken(error) => error.into_detail(),
        }
    }
}

impl Session {
    pub(super) fn new(
        client: Client,
        socket: BoxFuture<'static, Result<(), Error>>,
        peer: Peer,
        is_console: bool,
    ) -> Self {
        Self { client, socket, peer, is_usable: true, is_console }
    }

    /// Returns the client and the future that drives its socket.
    pub(super) fn into_parts(self) -> (Client, BoxFuture<'static, Result<(), Error>>) {
        (self.client, self.socket)
    }

    pub(super) fn is_usable(&self) -> bool {
        self.is_usable
    }

    /// Runs a statement. The server cancels it after `limit`; at the end of the budget the connection is abandoned.
    pub(super) async fn query(
        &mut self,
        statement: Statement<'_>,
        limit: Duration,
        budget: Budget,
    ) -> Result<Rows, QueryError> {
        self.is_usable = false;
        let result = timeout_at(budget.end(), self.exchange(&transaction(statement, limit))).await;
        let result = result.unwrap_or_else(|_| {
            let address = self.peer.address();
            let reason = format!(
                "timed out while waiting for a query; {address} is frozen, overloaded or unreachable"
            );
            Err(QueryError::Broken(
                ProbeError::timed_out(Phase::Waiting, address).map_reason(|_| reason),
            ))
        });
        self.is_usable = !matches!(result, Err(QueryError::Broken(_))) && !self.client.is_closed();
        result
    }

    async fn exchange(&mut self, sql: &str) -> Result<Rows, QueryError> {
        let mut response = pin!(read(&self.client, sql, &self.peer));
        let ended = tokio::select! {
            biased;
            result = &mut response => return result,
            ended = &mut self.socket => ended,
        };
        // The server's last response, if it sent one, says more than the closed socket.
        let closed = || ProbeError::closed(Phase::Waiting, self.peer.address());
        match response.now_or_never() {
            Some(result) if !matches!(&result, Err(QueryError::Broken(error)) if *error == closed()) => {
                result
            }
            _ => Err(QueryError::Broken(
                ended.err().map_or_else(closed, |error| classify(&error, &self.peer)),
            )),
        }
    }

    /// Sends Terminate.
    pub(super) async fn close(self) {
        drop(self.client);
        let _ = self.socket.await;
    }
}

/// Uses `set_config` rather than `SET LOCAL`, of which `pg_stat_statements` would store one entry per value.
fn transaction(statement: Statement<'_>, limit: Duration) -> String {
    let (sql, search_path) = match statement {
        Statement::BuiltIn(sql) => {
            (sql, ", pg_catalog.set_config('search_path', 'pg_catalog', true)")
        }
        Statement::User(sql) => (sql, ""),
        Statement::Console(command) => return command.to_owned(),
    };
    // A timeout of 0 would mean none.
    let limit = limit.as_millis().max(1);
    format!(
        "SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY; \
         SELECT pg_catalog.set_config('statement_timeout', '{limit}', true), \
         pg_catalog.set_config('lock_timeout', '{LOCK_TIMEOUT_MS}', true), \
         pg_catalog.set_config('jit', 'off', true), {KEEP_BYTES}{search_path}; {sql}"
    )
}

/// Returns the rows of the last statement.
async fn read(client: &Client, sql: &str, peer: &Peer) -> Result<Rows, QueryError> {
    let failed = |error| query_error(&error, peer);
    let mut messages = pin!(client.simple_query_raw(sql).await.map_err(failed)?);
    let mut rows = Rows::default();
    while let Some(message) = messages.try_next().await.map_err(failed)? {
        match message {
            SimpleQueryMessage::RowDescription(columns) => {
                rows = Rows::new(columns.iter().map(|column| column.name()));
            }
            SimpleQueryMessage::Row(row) => {
                // Text from a database with another encoding may not be UTF-8.
                let value = |index| row.try_get(index).ok().flatten().map(str::to_owned);
                let pushed = rows.push((0..row.len()).map(value).collect());
                pushed.map_err(|detail| QueryError::Broken(ProbeError::failed(detail)))?;
            }
            _ => {}
        }
    }
    Ok(rows)
}

fn query_error(error: &Error, peer: &Peer) -> QueryError {
    // Poolers send only the severity that PostgreSQL would translate.
    let is_fatal = |error: &DbError| {
        error
            .parsed_severity()
            .map_or(error.severity() != "ERROR", |level| level != Severity::Error)
    };
    let Some(error) = error.as_db_error().filter(|error| !is_fatal(error)) else {
        return QueryError::Broken(classify(error, peer));
    };
    if *error.code() == SqlState::INSUFFICIENT_PRIVILEGE {
        return QueryError::Denied(error.message().to_owned());
    }
    // Class 42 has the undefined functions, tables and columns.
    if error.code().code().starts_with("42") || *error.code() == SqlState::FEATURE_NOT_SUPPORTED {
        return QueryError::Unsupported(error.message().to_owned());
    }
    QueryError::Failed(error.message().to_owned())
}

/// Explains an error that ends a connection.
pub(super) fn classify(error: &Error, peer: &Peer) -> ProbeError {
    if let Some(error) = error.as_db_error() {
        return ProbeError::failed(format!("the server ended the session: {}", error.message()));
    }
    if let Some(oversized) = cause::<Oversized>(error) {
        return ProbeError::failed(oversized.to_string());
    }
    match cause::<io::Error>(error) {
        Some(error) if error.kind() != io::ErrorKind::InvalidInput => {
            peer.classify_error(error, Phase::Waiting)
        }
        None if error.is_closed() => ProbeError::closed(Phase::Waiting, peer.address()),
        _ => not_postgres(peer),
    }
}

pub(super) fn not_postgres(peer: &Peer) -> ProbeError {
    let address = peer.address();
    ProbeError::failed(format!("{address} does not speak the PostgreSQL protocol; check the port"))
}

//! The node's connections to the server, which all shards share.
//!
//! Invariant: each statement has its own transaction, and no setting or prepared statement outlives it, so PgBouncer
//! may reuse the backend. A connection returns to the pool only after a success.

use std::{collections::VecDeque, error::Error as _, time::Duration};

use client::Budget;
use databases::postgres::{Connection, Connector};
use kit::sink::SinkError;
use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};
use tokio_postgres::{
    Error, Row,
    error::DbError,
    types::{FromSqlOwned, ToSql, Type},
};

const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than `statement_timeout`, so that the server's explanation arrives first.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(25);
/// The timeouts are the server's, because a backend that waits for a lock does not notice that its client has left.
/// Every statement needs only index lookups, but with stale statistics the planner would scan whole tables.
const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = '20s'; \
    SET LOCAL lock_timeout = '5s'; SET LOCAL idle_in_transaction_session_timeout = '20s'; \
    SET LOCAL enable_seqscan = off; SET LOCAL enable_hashjoin = off; SET LOCAL enable_mergejoin = off; \
    SET LOCAL jit = off";
/// The remedy for an error that needs no operator.
pub(crate) const RETRYING: &str = "retrying automatically";

/// The value and type of a statement's parameter.
pub(crate) type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

pub(crate) struct Pool {
    pub(crate) location: String,
    connector: Connector,
    begin: String,
    permits: Semaphore,
    /// Used in turn, so that a firewall drops none as idle.
    idle: Mutex<VecDeque<Connection>>,
}

impl Pool {
    pub(crate) fn new(connector: Connector, location: String, schema: &str, size: usize) -> Self {
        let begin = format!("{BEGIN}; SET LOCAL search_path = \"{}\"", schema.replace('"', "\"\""));
        Self { location, connector, begin, permits: Semaphore::new(size), idle: Mutex::default() }
    }

    /// Runs a statement that returns at most one row, in one round trip.
    pub(crate) async fn query(
        &self,
        sql: &str,
        parameters: &[Parameter<'_>],
    ) -> Result<Option<Row>, SinkError> {
        let _permit = self.permits.acquire().await.expect("the semaphore is never closed");
        let connection = self.checkout().await?;
        let client = &connection.client;
        // The driver sends requests in the order in which they are first polled.
        let transaction = futures_util::future::join3(
            client.batch_execute(&self.begin),
            client.query_typed_opt(sql, parameters),
            client.batch_execute("COMMIT"),
        );
        let (begun, row, committed) =
            timeout(RESPONSE_TIMEOUT, transaction).await.map_err(|_| {
                self.unavailable(
                    "timed out; the server is frozen, overloaded or unreachable",
                    RETRYING,
                )
            })?;
        let row = begun.and(row).and_then(|row| committed.map(|()| row));
        let row = row.map_err(|error| self.explain(&error))?;
        self.idle.lock().push_back(connection);
        Ok(row)
    }

    /// Returns a column of a row.
    pub(crate) fn get<T: FromSqlOwned>(&self, row: &Row, column: &str) -> Result<T, SinkError> {
        row.try_get(column).map_err(|error| self.explain(&error))
    }

    pub(crate) fn unavailable(
        &self,
        problem: impl Into<String>,
        remedy: &'static str,
    ) -> SinkError {
        SinkError::Unavailable { location: self.location.clone(), problem: problem.into(), remedy }
    }

    pub(crate) fn misconfigured(&self, problem: String, remedy: &'static str) -> SinkError {
        SinkError::Misconfigured { location: self.location.clone(), problem, remedy }
    }

    async fn checkout(&self) -> Result<Connection, SinkError> {
        let mut idle = std::iter::from_fn(|| self.idle.lock().pop_front());
        if let Some(connection) = idle.find(|connection| !connection.client.is_closed()) {
            return Ok(connection);
        }
        let connected = self.connector.connect(Budget::until(Instant::now() + LOGIN_TIMEOUT)).await;
        connected.map_err(|error| {
            SinkError::of(error.attempt(), self.location.clone(), error.into_detail(), RETRYING)
        })
    }

    fn explain(&self, error: &Error) -> SinkError {
        match (error.as_db_error(), error.source()) {
            (Some(error), _) => self.unavailable(error.message(), remedy(error)),
            (None, Some(cause)) => self.unavailable(format!("{error}: {cause}"), RETRYING),
            (None, None) => self.unavailable(error.to_string(), RETRYING),
        }
    }
}

/// Chooses the remedy by SQLSTATE (PostgreSQL manual, appendix A).
fn remedy(error: &DbError) -> &'static str {
    match error.code().code() {
        "08P01" if error.message().contains("statement pooling") => {
            "set PgBouncer's pool_mode to transaction or session"
        }
        "25006" => "set `address` to the primary, or make the database writable",
        "3F000" => "create the schema, and grant USAGE and CREATE on it to the sink's user",
        "42501" if error.message().contains("row-level security") => {
            "add a policy for the sink's user, or give it BYPASSRLS"
        }
        "42501" => {
            "grant the sink's user CREATE on the schema, or SELECT, INSERT, UPDATE and DELETE on existing tables"
        }
        "42P01" => "creating the table again",
        "53100" => "free disk space on the server, or shorten `retention`",
        "55P03" => "end the transaction that locks the sink's tables",
        "57014" => "check the server's load and the triggers on the sink's tables",
        code if matches!(code.get(..2), Some("22" | "23" | "42" | "P0")) => {
            "a column, constraint or trigger differs from the sink's definition; correct it, or set another `schema`"
        }
        _ => RETRYING,
    }
}

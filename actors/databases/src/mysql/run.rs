//! One run of the check: its queries, in the order of their importance.
//!
//! Invariant: only the status and the settings are essential. Any other query that fails loses only its own data.

use std::time::Duration;

use client::{Budget, ProbeError};
use tokio::time::timeout_at;

use super::{
    activity,
    connection::Connection,
    digests::Digests,
    errors::{ACCOUNT_LIMIT, Error},
    replication,
    server::{self, Server},
    storage::Storage,
};
use crate::{
    collection::{Collection, Sections},
    literals::{Dialect, redact},
    queries::Query,
    rows::Rows,
};

const REPLICATION: &str = "replication";
const ACTIVITY: &str = "sessions";
const STATEMENTS: &str = "top statements";
const STORAGE: &str = "sizes";
/// The first words of statements that only read. A read-only transaction would still permit `SET GLOBAL` or `KILL`.
const READING: [&str; 5] = ["SELECT", "WITH", "SHOW", "TABLE", "VALUES"];

/// The state of the expensive queries, which outlives a run.
#[derive(Default)]
pub(super) struct Details {
    digests: Digests,
    storage: Storage,
}

/// The state of one run.
pub(super) struct Run<'a> {
    connection: &'a mut Connection,
    sections: &'a mut Sections,
    budget: Budget,
    is_grant_missing: bool,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        connection: &'a mut Connection,
        sections: &'a mut Sections,
        budget: Budget,
    ) -> Self {
        Self { connection, sections, budget, is_grant_missing: false }
    }

    pub(super) async fn collect(
        &mut self,
        details: &mut Details,
        queries: &[Query],
    ) -> Result<(), ProbeError> {
        let variables = self.essential(server::VARIABLES).await?;
        let status = self.essential(server::STATUS).await?;
        let server = Server::new(&variables);
        self.sections.store("status", Ok(server.collect(&status)));
        let replication = self.replication(&server).await;
        self.store_health(REPLICATION, &server, replication);
        let activity = activity::read(self.connection, &server, self.budget).await;
        self.store_health(ACTIVITY, &server, activity);
        for query in queries {
            if self.is_due(&query.section(), query.interval()) {
                let result = self.user_query(query).await;
                self.sections.store(&query.section(), result);
            }
        }
        self.collect_details(&server, details).await;
        // New global privileges apply only to new sessions.
        if self.is_grant_missing {
            self.log_out().await;
        }
        Ok(())
    }

    async fn collect_details(&mut self, server: &Server<'_>, details: &mut Details) {
        let Details { digests, storage } = details;
        if self.is_due(STATEMENTS, digests.interval) {
            let result = digests.read(self.connection, server, self.budget).await;
            let grant = self.connection.account.grant_performance_schema();
            let explain = |error: Error| {
                if error.is_denied() { format!("run {grant}") } else { error.to_string() }
            };
            self.sections.store(STATEMENTS, result.map_err(explain));
        }
        if self.is_due(STORAGE, storage.interval()) {
            let result = storage.read(self.connection, server, self.budget).await;
            self.sections.store(STORAGE, result.map_err(|error| error.to_string()));
        }
    }

    async fn essential(&mut self, sql: &str) -> Result<Rows, ProbeError> {
        match self.connection.query(sql, self.budget).await {
            Ok(rows) => Ok(rows),
            Err(error) => {
                self.log_out().await;
                Err(self.connection.classify(error))
            }
        }
    }

    async fn log_out(&mut self) {
        let _ = timeout_at(self.budget.share(10).end(), self.connection.close()).await;
    }

    /// A query for which no time remains stays due.
    fn is_due(&self, name: &str, interval: Duration) -> bool {
        self.connection.has_time(self.budget) && self.sections.is_due(name, interval)
    }

    async fn replication(&mut self, server: &Server<'_>) -> Result<Collection, Error> {
        let rows = self.connection.query_any(&replication::statements(server), self.budget).await?;
        let mut collection = replication::collect(server, &rows);
        if self.connection.is_proxy {
            // The server behind a proxy changes without any failover.
            collection.replication = None;
            let note = "this is ProxySQL, which chooses the server that responds; also monitor each server";
            collection.notes.push(note.to_owned());
        }
        Ok(collection)
    }

    /// Stores the result of a query that rules depend on, so that a missing grant or a quota makes the health unknown.
    fn store_health(&mut self, name: &str, server: &Server<'_>, result: Result<Collection, Error>) {
        let result = match result {
            Err(error) if error.is_denied() => {
                let needs_slave_monitor = server.is_mariadb && server.version >= [10, 5, 9];
                let grant = self.connection.account.grant(needs_slave_monitor);
                let missing_grant = Some(format!("a privilege is missing; run {grant}"));
                self.is_grant_missing = true;
                Ok(Collection { missing_grant, ..Collection::default() })
            }
            Err(error) if error.code() == Some(ACCOUNT_LIMIT) => {
                let missing_grant = Some(self.connection.classify(error).into_detail());
                Ok(Collection { missing_grant, ..Collection::default() })
            }
            other => other.map_err(|error| error.to_string()),
        };
        self.sections.store(name, result);
    }

    async fn user_query(&mut self, query: &Query) -> Result<Collection, String> {
        if !is_reading(&query.sql) {
            return Err(format!("it must start with one of {}", READING.join(", ")));
        }
        let describe = |error: Error| error.to_string();
        let read_only = self.connection.query("SET SESSION TRANSACTION READ ONLY", self.budget);
        read_only.await.map_err(describe)?;
        query.collect(&self.connection.query(&query.sql, self.budget).await.map_err(describe)?)
    }
}

pub(super) fn is_reading(sql: &str) -> bool {
    let code = redact(sql, Dialect::Mysql);
    let first = code.trim_start_matches(['(', ' ']).split(|c: char| !c.is_alphabetic()).next();
    READING.iter().any(|word| first.is_some_and(|first| word.eq_ignore_ascii_case(first)))
}

//! Queries of log stores. Nothing is stored or cached here.
//!
//! Invariants:
//! - all text from a store is redacted: lines, labels and errors;
//! - each store has its own slots, for rules and for users, so a slow store delays nothing else.

mod request;
mod store;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::FutureExt;
use logquery::{Count, Error, Line, Operation, Search, Selection};
use model::{Millis, WallTime};
use series::{Labels, Scope};
use tokio::time::{Instant, timeout};

use crate::{History, failover::Outbound};
pub(crate) use request::LogRequest;
pub use store::LogStore;

/// Shorter than the 30 s for which the dashboard and the command line wait, so that they show the reason.
const MAX_USER_TIMEOUT: Millis = Millis::from_secs(25);
/// A successful check of a store's settings is repeated after this time, because its indices change.
const CHECK_INTERVAL: Duration = Duration::from_secs(300);

/// A query of one store.
#[derive(Debug, Clone)]
pub struct LogQuery {
    /// The store.
    pub store: Arc<LogStore>,
    /// The query.
    pub selection: Selection,
    /// The scope of the rule that the query comes from.
    pub scope: Scope,
    /// The scope of the user who waits for the result; `None` for the evaluation of a rule.
    pub user: Option<Scope>,
    /// The start of the time range.
    pub from: WallTime,
    /// The end of the time range.
    pub to: WallTime,
}

impl LogQuery {
    fn search(&self) -> Result<Search<'_>, Error> {
        let mut scope = self.store.filters(&self.scope)?;
        if let Some(user) = self.user.as_ref().filter(|user| **user != self.scope) {
            scope.extend(self.store.filters(user)?);
        }
        Ok(Search {
            dialect: self.store.dialect,
            index: &self.store.index,
            selection: &self.selection,
            scope,
            from: self.from,
            to: self.to,
        })
    }
}

impl History {
    /// Returns the log stores that a team may query.
    #[must_use]
    pub fn log_stores(&self, scope: &Scope) -> Vec<Arc<LogStore>> {
        let settings = self.0.current_settings();
        settings.log_stores.iter().filter(|store| store.is_open_to(scope)).cloned().collect()
    }

    /// Runs the query of a rule.
    ///
    /// # Errors
    ///
    /// Fails unless the store returns a complete result in time.
    pub async fn log_counts(&self, query: LogQuery) -> Result<Vec<Count>, Error> {
        self.query_logs(query, Operation::Counts, |query, body| {
            // Groups that differed only in a secret become one.
            let mut merged = BTreeMap::<Labels, f64>::new();
            for Count { labels, value } in query.search()?.counts(body)? {
                *merged.entry(query.store.clean_labels(&labels)).or_default() += value;
            }
            Ok(merged.into_iter().map(|(labels, value)| Count { labels, value }).collect())
        })
        .await
    }

    /// Returns the newest lines, newest first.
    ///
    /// # Errors
    ///
    /// Fails unless the store returns a complete result in time.
    pub async fn log_lines(&self, query: LogQuery, limit: usize) -> Result<Vec<Line>, Error> {
        self.query_logs(query, Operation::Lines(limit), move |query, body| {
            let mut lines = query.search()?.lines(body)?;
            lines.truncate(limit);
            for line in &mut lines {
                line.text = query.store.redactor.clean(&line.text);
                line.fields = query.store.redactor.clean(&line.fields);
            }
            Ok(lines)
        })
        .await
    }

    /// Returns the number of lines in each step; see [`Operation::Volume`].
    ///
    /// # Errors
    ///
    /// Fails unless the store returns a complete result in time.
    pub async fn log_volume(&self, query: LogQuery, step: Millis) -> Result<Vec<f64>, Error> {
        self.query_logs(query, Operation::Volume(step), move |query, body| {
            query.search()?.volume(body, step)
        })
        .await
    }

    async fn query_logs<T: Send + 'static>(
        &self,
        query: LogQuery,
        operation: Operation,
        decode: impl FnOnce(&LogQuery, &[u8]) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let store = Arc::clone(&query.store);
        let _slot = match &query.user {
            Some(user) => {
                let slot = store.traffic.users.acquire(&self.0.account(user)).now_or_never();
                slot.ok_or_else(|| {
                    Error::Store("too many queries are running; retry later".to_owned())
                })?
            }
            None => store.traffic.rules.acquire(&self.0.account(&query.scope)).await,
        };
        let body = Box::pin(self.fetch_logs(&query, operation)).await;
        let decoded = self.0.threads.blocking(move || {
            body.and_then(|body| decode(&query, &body)).map_err(|error| match error {
                Error::Query(reason) => Error::Query(store.redactor.clean(&reason)),
                Error::Store(reason) => Error::Store(store.redactor.clean(&reason)),
            })
        });
        decoded.await.map_err(|reason| Error::Store(reason.0))?
    }

    async fn fetch_logs(&self, query: &LogQuery, operation: Operation) -> Result<Vec<u8>, Error> {
        let store = &query.store;
        let request = LogRequest::new(store, Some(query.search()?.request(operation)?));
        let route = &store.traffic.route;
        let limit =
            if query.user.is_some() { store.timeout.min(MAX_USER_TIMEOUT) } else { store.timeout };
        let exchange = async {
            Box::pin(self.check_log_settings(query)).await?;
            self.send_to_log_store(store, &request).await
        };
        if let Ok(response) = timeout(limit.as_duration(), exchange).await {
            return response;
        }
        // A team's expensive rule must not page those who run the store.
        let is_team_rule = query.user.is_none() && !query.scope.is_all();
        if is_team_rule && route.send(&self.0, &request.probe()).await.is_ok() {
            return Err(Error::Query(format!("the query takes longer than {limit}")));
        }
        Err(Error::Store(format!("no response within {limit}")))
    }

    async fn check_log_settings(&self, query: &LogQuery) -> Result<(), Error> {
        let store = &query.store;
        let checked_at = *store.traffic.checked_at.lock();
        if checked_at.is_some_and(|at| at.elapsed() < CHECK_INTERVAL) {
            return Ok(());
        }
        let Some(check) = query.search()?.settings_check() else { return Ok(()) };
        self.send_to_log_store(store, &LogRequest::new(store, Some(check))).await?;
        *store.traffic.checked_at.lock() = Some(Instant::now());
        Ok(())
    }

    async fn send_to_log_store(
        &self,
        store: &LogStore,
        request: &LogRequest,
    ) -> Result<Vec<u8>, Error> {
        let response = store.traffic.route.send(&self.0, request).await;
        response.map_err(|error| Error::Store(error.to_string()))?
    }
}

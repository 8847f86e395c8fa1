//! Tokens and audit logs.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::WallTime;
use serde_json::Value;

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::{AuditRecord, AuditedAction, Command, Envelope, Token},
    groups::query::{AuditLog, AuditPage},
    state::{AuditLine, CONFIG_RULES, EXPIRE_AUDIT_CALL},
};

/// The reason why old audit entries were not deleted. A retry is safe.
#[derive(Debug, thiserror::Error)]
pub enum ExpireAuditError {
    /// The log could not be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The deletion was not confirmed.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}

impl Shards {
    /// Returns a token by its id, from the local replica of `meta`.
    #[must_use]
    pub fn token(&self, id: &str) -> Option<Arc<Token>> {
        self.groups().meta().replica.state.read().tokens.get(id).cloned()
    }

    /// Returns the different selectors of the tokens and sessions in the local replica of `meta`.
    #[must_use]
    pub fn local_token_selectors(&self) -> Vec<model::selector::Selector> {
        let state = self.groups().meta().replica.state.read();
        let all = state.tokens.values().map(|token| (token.within.to_string(), &token.within));
        let different: std::collections::BTreeMap<_, _> = all.collect();
        different.into_values().cloned().collect()
    }

    /// Returns the number of tokens in the local replica of `meta`.
    #[must_use]
    pub fn local_token_count(&self) -> usize {
        self.groups().meta().replica.state.read().tokens.len()
    }

    /// Returns all tokens, ordered by id.
    ///
    /// # Errors
    /// `meta` is unavailable.
    pub fn tokens(&self) -> BoxFuture<'_, Result<Vec<Arc<Token>>, ReadError>> {
        Box::pin(async move {
            let meta = self.groups().meta();
            meta.barrier().await?;
            Ok(meta.replica.state.read().tokens.values().cloned().collect())
        })
    }

    /// Returns all audit logs.
    pub fn audit_logs(&self) -> impl Iterator<Item = AuditLog> + use<> {
        let shards = self.shard_ids().map(AuditLog::Shard);
        [AuditLog::Meta, AuditLog::Attempts].into_iter().chain(shards)
    }

    /// Returns the audit entries after a number.
    ///
    /// # Errors
    /// The group is unavailable, or an entry is damaged.
    pub fn audit_log(
        &self,
        log: AuditLog,
        after: u64,
        limit: usize,
    ) -> BoxFuture<'_, Result<AuditPage, ReadError>> {
        Box::pin(self.groups().audit_log(log, after, limit))
    }

    /// Appends a single-line JSON object to [`AuditLog::Attempts`], or to [`AuditLog::Meta`] while some nodes run 0.3.0.
    ///
    /// # Errors
    /// See [`ProposeError`]. A retry with the same `request` id adds no second entry.
    pub fn record_attempt(
        &self,
        request: String,
        text: String,
    ) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let groups = self.groups();
            let command = if self.rules_version() >= CONFIG_RULES {
                Command::RecordAttempt(text)
            } else {
                let record = AuditRecord { text, ..AuditRecord::default() };
                groups.command_for(groups.meta(), AuditedAction::External, Some(record))?
            };
            let envelope = Envelope { request: Some(request), command };
            groups.meta().propose_or_forward(envelope).await.map(drop)
        })
    }

    /// Deletes the entries of a log that were written before a time, and records that in the log.
    ///
    /// # Errors
    /// The group is unavailable, or some of its nodes run 0.3.0.
    pub fn expire_audit_entries(
        &self,
        log: AuditLog,
        before: WallTime,
    ) -> BoxFuture<'_, Result<(), ExpireAuditError>> {
        Box::pin(async move {
            let Some(through) = self.last_expired(log, before).await? else { return Ok(()) };
            let group = self.groups().audit_group(log);
            group.require_rules(CONFIG_RULES)?;
            let of_attempts = log == AuditLog::Attempts;
            let command = Command::ExpireAudit { of_attempts, through, before };
            group.propose_or_forward(command.into()).await?;
            Ok(())
        })
    }

    /// Returns the number of the last entry written before a time, unless there is nothing to delete.
    async fn last_expired(
        &self,
        log: AuditLog,
        before: WallTime,
    ) -> Result<Option<u64>, ReadError> {
        let is_expired = |line: &AuditLine| {
            let at = WallTime::parse_rfc3339(&text_at(line, "/at"));
            at.is_some_and(|at| at < before)
        };
        let page = self.audit_log(log, 0, 1).await?;
        let Some((first, oldest)) = page.lines.first().filter(|(_, line)| is_expired(line)) else {
            return Ok(None);
        };
        // A binary search: the numbers have no gaps, and the times never decrease.
        let mut expired = *first;
        let mut retained = page.last.saturating_add(1);
        while expired + 1 < retained {
            let middle = expired.midpoint(retained);
            let found = self.audit_log(log, middle - 1, 1).await?;
            if found.lines.first().is_some_and(|(_, line)| is_expired(line)) {
                expired = middle;
            } else {
                retained = middle;
            }
        }
        // The record of a deletion has no personal data, and deleting it alone would only add another.
        let is_own_record = expired == *first && text_at(oldest, "/deed/call") == EXPIRE_AUDIT_CALL;
        Ok((!is_own_record).then_some(expired))
    }
}

/// Returns the string at a JSON pointer into an entry, or an empty one.
fn text_at(line: &AuditLine, pointer: &str) -> String {
    let entry: Value = serde_json::from_str(&line.entry).unwrap_or_default();
    entry.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned()
}

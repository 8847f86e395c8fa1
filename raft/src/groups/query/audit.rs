//! Queries of the audit logs.

use std::ops::ControlFlow;

use model::ShardId;

use super::events::corrupt;
use crate::{
    base::error::ReadError,
    group::Group,
    groups::Groups,
    state::AuditLine,
    store::{
        disk::{Space, View},
        keys::Kind,
        record::decode,
    },
};

/// One hash chain of audit entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditLog {
    /// Cluster-wide changes.
    Meta,
    /// Sign-ins and rejected calls.
    Attempts,
    /// Changes of a shard's resources and sinks.
    Shard(ShardId),
}

/// A page of an audit log, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditPage {
    /// The entries with their numbers.
    pub lines: Vec<(u64, AuditLine)>,
    /// The number of the log's last entry.
    pub last: u64,
}

impl Groups {
    /// Returns the group that stores a log.
    pub(crate) fn audit_group(&self, log: AuditLog) -> &Group {
        match log {
            AuditLog::Meta | AuditLog::Attempts => self.meta(),
            AuditLog::Shard(shard) => self.group(shard),
        }
    }

    /// Returns the entries after a number.
    pub(crate) async fn audit_log(
        &self,
        log: AuditLog,
        after: u64,
        limit: usize,
    ) -> Result<AuditPage, ReadError> {
        let group = self.audit_group(log);
        group.barrier().await?;
        let replica = &group.replica;
        let (kind, last) = match log {
            AuditLog::Attempts => (Kind::Attempt, replica.state.read().attempts.number),
            AuditLog::Meta | AuditLog::Shard(_) => (Kind::Audit, replica.state.read().audit.number),
        };
        let from = replica.keys.number(kind, after.saturating_add(1));
        let to = replica.keys.number(kind, last.saturating_add(1));
        let (mut lines, mut outcome) = (Vec::new(), Ok(()));
        if after < last {
            let scanned = replica.store.scan(Space::State, &from, &to, &mut |key, bytes| {
                let number = key.last_chunk::<8>().map_or(0, |number| u64::from_be_bytes(*number));
                match decode::<AuditLine>(key, bytes) {
                    Ok(line) if lines.len() < limit => lines.push((number, line)),
                    Ok(_) => return ControlFlow::Break(()),
                    Err(damaged) => {
                        outcome = Err(damaged);
                        return ControlFlow::Break(());
                    }
                }
                ControlFlow::Continue(())
            });
            scanned.and(outcome.map_err(Into::into)).map_err(corrupt)?;
        }
        Ok(AuditPage { lines, last })
    }
}

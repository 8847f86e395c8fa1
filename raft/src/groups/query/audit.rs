//! Queries of the audit logs.

use std::ops::ControlFlow;

use model::ShardId;

use super::events::corrupt;
use crate::{
    base::error::ReadError,
    groups::Groups,
    state::AuditLine,
    store::{disk::Space, keys::Kind, record::decode},
};

/// A page of an audit log, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditPage {
    /// The entries with their numbers.
    pub lines: Vec<(u64, AuditLine)>,
    /// The number of the log's last entry.
    pub last: u64,
}

impl Groups {
    /// Returns the entries after a number, from a shard or (for `None`) from `meta`.
    pub(crate) async fn audit_log(
        &self,
        shard: Option<ShardId>,
        after: u64,
        limit: usize,
    ) -> Result<AuditPage, ReadError> {
        let group = shard.map_or_else(|| self.meta(), |shard| self.group(shard));
        group.barrier().await?;
        let replica = &group.replica;
        let last = replica.state.read().audit.number;
        let from = replica.keys.number(Kind::Audit, after.saturating_add(1));
        let to = replica.keys.number(Kind::Audit, last.saturating_add(1));
        let (mut lines, mut outcome) = (Vec::new(), Ok(()));
        if after < last {
            let scanned = replica.disk.scan(Space::State, &from, &to, &mut |key, bytes| {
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

//! Reading and trimming of the journal, for this node's TSDB.

use std::{io, ops::ControlFlow, sync::Arc};

use serde::{Deserialize, Serialize};

use super::Groups;
use crate::{
    base::error::ProposeError,
    command::Command,
    state::{Forwarded, Gap, JournalEntry, Keyframe},
    store::{
        disk::{Batch, Disk, Space},
        keys::{Keys, Kind},
        record::{decode, encode},
        snapshot::KEYFRAME_LIFETIME,
    },
};

/// First rules version that supports samples.
const SAMPLES_RULES: u32 = 5;
/// First rules version that supports the deletion of series.
const DELETION_RULES: u32 = 7;
/// First rules version that supports keyframes.
pub(crate) const KEYFRAME_RULES: u32 = 7;

/// A page of one group's journal.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct JournalPage {
    /// The entries, with their log indexes.
    pub entries: Vec<(u64, JournalEntry)>,
    /// The page is complete up to this index.
    pub upto: u64,
    /// The stored size of the entries.
    pub bytes: usize,
    /// True if a corrupt entry was skipped.
    pub is_damaged: bool,
}

impl Groups {
    fn disk(&self) -> &Arc<dyn Disk> {
        self.meta().replica.store.disk()
    }

    pub(crate) fn supports_samples(&self) -> bool {
        self.meta().replica.state.read().head.rules_version >= SAMPLES_RULES
    }

    /// Proposes a TSDB command to `meta`, where it cannot delay health evaluation.
    pub(crate) async fn propose_history(&self, command: Command) -> Result<u64, ProposeError> {
        let meta = self.meta();
        let needed = match command {
            Command::DeleteSeries(_) => DELETION_RULES,
            Command::Keyframe(..) => KEYFRAME_RULES,
            _ => SAMPLES_RULES,
        };
        meta.require_rules(needed)?;
        let response = match command {
            // Not forwarded, so that a deposed leader cannot move the cursor back.
            Command::Forwarded { .. } => meta.propose(command.into()).await,
            _ => meta.propose_or_forward(command.into()).await,
        };
        response.map(|response| response.revision.0)
    }

    pub(crate) fn journal(
        &self,
        group: usize,
        after: u64,
        max_bytes: usize,
    ) -> io::Result<JournalPage> {
        let applied = self.all[group].replica.revision().0;
        let mut page = JournalPage { upto: applied.max(after), ..JournalPage::default() };
        if applied <= after {
            return Ok(page);
        }
        let [from, to] = [after, applied].map(|index| Keys::journal(group as u64, index + 1));
        self.disk().scan(Space::State, &from, &to, &mut |key, bytes| {
            let index = key.last_chunk().map_or(applied, |index| u64::from_be_bytes(*index));
            match decode(key, bytes) {
                Ok(entry) => page.entries.push((index, entry)),
                Err(_) => page.is_damaged = true,
            }
            page.bytes += bytes.len();
            if page.bytes < max_bytes {
                return ControlFlow::Continue(());
            }
            page.upto = index;
            ControlFlow::Break(())
        })?;
        Ok(page)
    }

    pub(crate) fn trim_journal(&self, spans: &[(u64, u64)]) -> io::Result<()> {
        let mut batch = Batch::default();
        for (group, (after, upto)) in (0..).zip(spans).filter(|(_, (after, upto))| after < upto) {
            batch.delete_range(
                Space::State,
                Keys::journal(group, after + 1),
                Keys::journal(group, upto + 1),
            );
        }
        if let Some((_, upto)) =
            spans.first().filter(|(after, upto)| after < upto && *upto > KEYFRAME_LIFETIME)
        {
            let [from, to] =
                [0, upto - KEYFRAME_LIFETIME].map(|index| self.keyframe_key((index, 0)));
            batch.delete_range(Space::State, from, to);
        }
        if batch.is_empty() { Ok(()) } else { self.disk().write_applied(&batch) }
    }

    pub(crate) fn journal_bytes(&self, spans: &[(u64, u64)]) -> u64 {
        let keyframes =
            spans.first().filter(|(after, upto)| after < upto).map_or(0, |(after, upto)| {
                let [from, to] = [after, upto]
                    .map(|index| self.keyframe_key((index.saturating_sub(KEYFRAME_LIFETIME), 0)));
                self.disk().size(Space::State, &from, &to)
            });
        let spans = (0..).zip(spans).filter(|(_, (after, upto))| after < upto);
        let size = |(group, (after, upto)): (u64, &(u64, u64))| {
            self.disk().size(
                Space::State,
                &Keys::journal(group, after + 1),
                &Keys::journal(group, upto + 1),
            )
        };
        spans.map(size).sum::<u64>() + keyframes
    }

    fn keyframe_key(&self, id: (u64, u64)) -> Vec<u8> {
        self.meta().replica.keys.keyframe(id)
    }

    pub(crate) fn keyframe(&self, id: (u64, u64)) -> io::Result<Option<Arc<[u8]>>> {
        let key = self.keyframe_key(id);
        let found = self.disk().get(Space::State, &key)?;
        Ok(found.and_then(|bytes| decode(&key, &bytes).ok()).map(|Keyframe(bytes)| bytes))
    }

    pub(crate) fn import_keyframe(&self, id: (u64, u64), bytes: Arc<[u8]>) -> io::Result<()> {
        let (mut batch, key) = (Batch::default(), self.keyframe_key(id));
        let value = encode(&key, &Keyframe(bytes));
        batch.put(Space::State, key, value);
        self.disk().write_applied(&batch)
    }

    pub(crate) fn gap(&self, group: usize) -> io::Result<Option<Gap>> {
        let key = Keys::gap(group as u64);
        Ok(self.disk().get(Space::State, &key)?.map(|bytes| decode(&key, &bytes)).transpose()?)
    }

    pub(crate) fn close_gap(&self, group: usize, gap: Gap) -> io::Result<()> {
        // The lock prevents a concurrent snapshot installation.
        let _state = self.all[group].replica.state.read();
        if self.gap(group)?.as_ref() != Some(&gap) {
            return Ok(());
        }
        let (mut batch, key) = (Batch::default(), Keys::gap(group as u64));
        let value = encode(&key, &Gap { since: None, ..gap });
        batch.put(Space::State, key, value);
        self.disk().write_applied(&batch)
    }

    pub(crate) fn forwarded(&self, receiver: &str) -> io::Result<Vec<u64>> {
        let key = self.meta().replica.keys.text(Kind::Forwarded, receiver);
        let found =
            self.disk().get(Space::State, &key)?.map(|bytes| decode(&key, &bytes)).transpose()?;
        let Forwarded(mut upto) = found.unwrap_or_default();
        upto.resize(self.all.len(), 0);
        Ok(upto)
    }
}

//! Turns missed slots into checked ones.
//!
//! Invariant: the runs still cover every ended slot exactly once.

use std::{io, ops::Range};

use model::{
    Resource,
    slots::{Run, SlotResult},
};

use super::window::{self, Window};
use crate::apply::Context;

/// The runs of one epoch around a range of slots.
pub(super) struct Runs {
    stored: Window<Run>,
    /// In order. The ledger's open run is last, if it is of this epoch.
    runs: Vec<Run>,
    has_open: bool,
}

impl Runs {
    pub(super) fn load(
        context: &Context<'_>,
        row: &Resource,
        epoch: u32,
        slots: Range<u64>,
    ) -> io::Result<Self> {
        let key = |to| context.keys.run(row.id(), epoch, to);
        let stored: Window<Run> =
            window::read(context, &key(slots.start), &key(u64::MAX), Some(&key(slots.end)))?;
        let open = row.state.ledger.open().filter(|open| open.epoch == epoch);
        let runs = stored.values().chain(open).copied().collect();
        Ok(Self { stored, runs, has_open: open.is_some() })
    }

    /// Returns the run of a missed slot, and its index.
    pub(super) fn find_missed(&self, slot: u64) -> Option<(usize, Run)> {
        let index = self.runs.partition_point(|run| run.to <= slot);
        let is_missed = |run: &Run| run.from <= slot && matches!(run.ended, SlotResult::Missed(_));
        Some((index, self.runs.get(index).copied().filter(is_missed)?))
    }

    /// Gives a missed slot a result. Returns false if the slot was not missed.
    pub(super) fn fill(&mut self, slot: u64, ended: SlotResult) -> bool {
        let Some((index, run)) = self.find_missed(slot) else { return false };
        let parts = [
            Run { to: slot, ..run },
            Run { from: slot, to: slot + 1, ended, ..run },
            Run { from: slot + 1, ..run },
        ];
        self.runs.splice(index..=index, parts.into_iter().filter(|part| part.from < part.to));
        self.runs.dedup_by(|next, run| {
            let continues = run.to == next.from && run.ended == next.ended;
            if continues {
                run.to = next.to;
            }
            continues
        });
        true
    }

    pub(super) fn save(mut self, context: &mut Context<'_>, row: &mut Resource) {
        if let Some(open) = self.runs.pop_if(|_| self.has_open) {
            row.state.ledger.replace_open(open);
        }
        let keys = context.keys;
        let keyed = self.runs.into_iter().map(|run| (keys.run(row.id(), run.epoch, run.to), run));
        window::write(context, &self.stored, keyed.collect());
    }
}

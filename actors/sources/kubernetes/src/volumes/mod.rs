//! Volume usage, as reported by the kubelets that mount the volumes.
//!
//! Invariant: a kubelet that does not respond changes no health.

mod follow;
mod kubelets;
mod room;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub(crate) use self::{follow::follow, room::Room};
use crate::{Name, World, claims::Claim, reasons::Trouble};

/// A feed that PVCs require: otherwise a new watcher would report a full volume as healthy.
pub(crate) const FEED: &str = "volumes";
/// A value expires after this many rounds without an update. One round may not cover a large cluster.
const PATIENCE: u32 = 5;

/// The reported usage of all volumes.
#[derive(Debug, Default)]
pub(crate) struct Rooms {
    /// Usage by PVC, with the number of rounds since it was measured.
    told: BTreeMap<Name, (Room, u32)>,
    /// The error if no kubelet has responded, and the number of such rounds.
    silence: Option<(Trouble, u32)>,
}

impl Rooms {
    pub(crate) fn of(&self, claim: &Name) -> Option<Room> {
        self.told.get(claim).map(|(room, _)| *room)
    }

    pub(crate) fn forget(&mut self, claim: &Name) {
        self.told.remove(claim);
    }

    /// Returns the error if volume usage is unavailable.
    pub(crate) fn unknown(&self) -> Option<&Trouble> {
        let (trouble, rounds) = self.silence.as_ref()?;
        let may_pass = matches!(trouble, Trouble::Theirs(_)) && *rounds < PATIENCE;
        (!may_pass).then_some(trouble)
    }

    /// Applies new measurements. Returns the PVCs whose reported usage has changed.
    fn measure(&mut self, measured: &BTreeMap<Name, Room>) -> Vec<Name> {
        let mut changed = Vec::new();
        self.told.retain(|claim, (_, rounds)| {
            *rounds += 1;
            let counts = *rounds < PATIENCE || measured.contains_key(claim);
            if !counts {
                changed.push(claim.clone());
            }
            counts
        });
        for (claim, room) in measured {
            let former = self.of(claim);
            let told = room.told(former);
            self.told.insert(claim.clone(), (told, 0));
            if former != Some(told) {
                changed.push(claim.clone());
            }
        }
        changed
    }

    fn fail(&mut self, trouble: Option<Trouble>) {
        let rounds = self.silence.take().map_or(1, |(_, rounds)| rounds + 1);
        self.silence = trouble.map(|trouble| (trouble, rounds));
    }
}

impl World {
    /// Applies the result of a round. Returns the PVCs whose reported usage has changed.
    fn fill(&mut self, mut found: BTreeMap<Name, Room>, trouble: Option<Trouble>) -> Vec<Name> {
        // A kubelet reports the PVCs of all namespaces, including unwatched ones.
        found.retain(|claim, _| self.get::<Claim>(claim).is_some());
        self.rooms.fail(trouble);
        self.rooms.measure(&found)
    }
}

//! Relates the faults of a poll to those of the previous one.
//!
//! Invariant: a part that the device stops measuring has not recovered, and a part that it renames has no new fault.

use model::observation::Fault;

use super::{findings::Findings, presence::Presence};

/// The faults of the previous poll that have a subject.
#[derive(Default)]
pub(super) struct Continuity(Vec<Fault>);

impl Continuity {
    /// `presence` must already have the parts of this poll.
    pub(super) fn apply(&mut self, findings: &mut Findings, presence: &Presence) {
        for previous in std::mem::take(&mut self.0) {
            let Some(subject) = previous.subject() else { continue };
            let is_unmeasured = presence.is_missing(subject) || findings.unknown.contains(subject);
            let same_row = findings.faults.iter_mut().find(|fault| fault.name == previous.name);
            match same_row {
                Some(fault) if fault.subject() == Some(subject) => {}
                _ if is_unmeasured => findings.faults.push(previous.unmeasured()),
                // Cisco writes a supply's state into its name.
                Some(fault) if !presence.is_expected(subject) => {
                    *fault = fault.clone().about(subject);
                }
                _ => {}
            }
        }
        self.0 =
            findings.faults.iter().filter(|fault| fault.subject().is_some()).cloned().collect();
    }
}

//! Relates the faults of a poll to those of the previous one, which may belong to an earlier run of the source.
//!
//! Invariant: a part that the device stops measuring has not recovered, and a part that it renames has no new fault.

use model::{fault::subject_name, observation::Fault};
use tokio::time::Instant;

use super::{
    findings::{Findings, part_of},
    parts::RETENTION,
    presence::Presence,
    readings::Readings,
};

#[derive(Default)]
pub(super) struct Continuity {
    /// The faults of the previous poll that are about a part.
    previous: Vec<Fault>,
    /// The faults of an earlier run whose parts this run has not read yet, each with the time of its takeover.
    inherited: Vec<(Fault, Instant)>,
}

impl Continuity {
    pub(super) fn inherit(&mut self, fault: &Fault, now: Instant) {
        let mut known = self.previous.iter().chain(self.inherited.iter().map(|(known, _)| known));
        if part_of(fault).is_some() && known.all(|known| known.id() != fault.id()) {
            self.inherited.push((fault.clone(), now));
        }
    }

    /// Treats the inherited faults whose parts this poll has read like those of the previous poll.
    pub(super) fn adopt(&mut self, findings: &Findings, readings: &Readings, now: Instant) {
        self.inherited.retain(|(_, since)| now.duration_since(*since) < RETENTION);
        let is_read = |fault: &Fault| {
            let mut listed = findings.listed.iter().map(|part| subject_name(&part.name));
            listed.any(|name| Some(name.as_str()) == part_of(fault))
                || findings.faults.iter().any(|found| found.id() == fault.id())
                || readings.has_read(&fault.name)
        };
        let read = self.inherited.extract_if(.., |(fault, _)| is_read(fault));
        self.previous.extend(read.map(|(fault, _)| fault));
    }

    /// `presence` must already have the parts of this poll.
    pub(super) fn apply(&mut self, findings: &mut Findings, presence: &Presence) {
        for previous in std::mem::take(&mut self.previous) {
            let Some(part) = part_of(&previous) else { continue };
            let is_unmeasured = presence.is_missing(part) || findings.unknown.contains(part);
            let same_row = findings.faults.iter_mut().find(|fault| fault.name == previous.name);
            match same_row {
                Some(fault) if fault.subject() == previous.subject() => {}
                _ if is_unmeasured => findings.faults.push(previous.unmeasured()),
                // Cisco writes a supply's state into its name.
                Some(fault) if !presence.is_expected(part) => *fault = fault.clone().about(part),
                _ => {}
            }
        }
        self.previous =
            findings.faults.iter().filter(|fault| part_of(fault).is_some()).cloned().collect();
        findings.faults.extend(self.inherited.iter().map(|(fault, _)| fault.clone().unmeasured()));
    }
}

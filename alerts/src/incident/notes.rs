//! Notes and the assignee of an incident. Unlike timeline entries, notes are never dropped.

use model::WallTime;
use serde::{Deserialize, Serialize};

use super::{Incident, TimelineEvent};

/// Maximum number of notes of one incident.
const MAX_NOTES: usize = 100;
/// Maximum size of their texts. The record of an incident is rewritten for each timeline entry.
const MAX_NOTES_BYTES: usize = 64 * 1_024;

/// A responder's note on an incident.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// Unique id, so that a request that a new leader applies again adds no second note.
    pub id: String,
    /// Time at which it was written.
    pub at: WallTime,
    /// Its author.
    pub by: String,
    /// Its text, which may have several lines.
    pub text: String,
    /// True if it describes work that remains after the incident.
    pub is_follow_up: bool,
}

impl Incident {
    /// Checks that a note fits.
    ///
    /// # Errors
    ///
    /// Fails if it would exceed the number or total size of notes.
    pub fn check_note(&self, note: &Note) -> Result<(), String> {
        let bytes: usize = self.notes.iter().chain([note]).map(|one| one.text.len()).sum();
        if self.notes.len() < MAX_NOTES && bytes <= MAX_NOTES_BYTES {
            return Ok(());
        }
        Err(format!(
            "the note was not added: incident {} may have at most {MAX_NOTES} notes with {} KiB of text in total",
            self.id,
            MAX_NOTES_BYTES / 1_024
        ))
    }

    /// True if the note was added.
    #[must_use]
    pub fn has_note(&self, note: &Note) -> bool {
        self.notes.iter().any(|one| one.id == note.id)
    }

    pub(crate) fn add_note(&mut self, note: Note) {
        if !self.has_note(&note) && self.check_note(&note).is_ok() {
            self.notes.push(note);
        }
    }

    pub(crate) fn assign(&mut self, assignee: Option<String>, by: &str, at: WallTime) {
        if self.assignee != assignee {
            let event = TimelineEvent::Assigned { to: assignee.clone(), by: by.to_owned() };
            self.add_to_timeline(at, event);
            self.assignee = assignee;
        }
    }
}

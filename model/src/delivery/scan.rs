//! Scans a sink at the start of a session, to determine where sending resumes.

use super::{Change, InFlightMessages, SinkCursor, Span, Tail};
use crate::Offset;

/// The sink's state around the position in a cursor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SinkBounds<P> {
    /// True if this is the same sink incarnation as in the cursor. Positions of another one are meaningless.
    pub same: bool,
    /// The first message at or after the cursor's position.
    pub found: Option<P>,
    /// The oldest message.
    pub oldest: Option<P>,
    /// The last position that the sink has assigned; `None` if it does not report one.
    pub end: Option<P>,
}

/// The start of the scan, which runs in order up to the sink's end after the session was taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadFrom<P> {
    /// From the message after this one.
    After(P),
    /// From the oldest message.
    Oldest,
}

/// The scan of one session, which must already have been taken.
#[derive(Debug, Clone)]
pub struct SinkScan<P> {
    cursor: SinkCursor<P>,
    lost: bool,
    tail: Tail<P>,
}

impl<P: Ord + Clone> SinkScan<P> {
    /// Starts the scan from the cursor that the session received.
    ///
    /// Positions are never reused. If the message at the cursor's position is gone, it was either trimmed from the
    /// front after being consumed, or the sink has lost its end.
    #[must_use]
    pub fn begin(cursor: SinkCursor<P>, bounds: &SinkBounds<P>) -> (Self, ReadFrom<P>) {
        let (epoch, offset) = (cursor.epoch, cursor.offset);
        let after = Tail::after(epoch, offset, cursor.position.clone());
        let (lost, tail, from) = match &cursor.position {
            None => (false, after, ReadFrom::Oldest),
            Some(position) if bounds.same && bounds.found.as_ref() == Some(position) => {
                (false, after, ReadFrom::After(position.clone()))
            }
            Some(position) if bounds.same && was_trimmed(position, bounds) => {
                (false, after, ReadFrom::Oldest)
            }
            Some(_) => (true, Tail::from_first_message(epoch, offset), ReadFrom::Oldest),
        };
        (Self { cursor, lost, tail }, from)
    }

    /// Processes the next message.
    pub fn record(&mut self, epoch: u64, span: Span, position: P) {
        self.tail.record(epoch, span, position);
    }

    /// Returns the point where sending resumes and, if the sink holds less than the cursor records, the change to apply
    /// before sending.
    #[must_use]
    pub fn finish(self) -> (InFlightMessages<P>, Option<Change<P>>) {
        let Self { cursor, lost, tail } = self;
        // If no prefix is confirmed, resend all retained events, with a gap for the rest.
        let (offset, position) = tail.held().unwrap_or((Offset(0), None));
        let (session, confirmed) = (cursor.session, position.clone());
        let correction = lost.then_some(Change::Tell { session, offset, position: confirmed });
        (InFlightMessages::after(offset, position), correction)
    }
}

fn was_trimmed<P: Ord>(position: &P, bounds: &SinkBounds<P>) -> bool {
    match &bounds.oldest {
        Some(oldest) => oldest > position,
        None => bounds.end.as_ref().is_some_and(|end| end >= position),
    }
}

//! Scans a sink at the start of a session, to determine where sending resumes.

use super::{Change, Flight, SinkCursor, Span, Tail};
use crate::Offset;

/// The sink's state around the position in a cursor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place<P> {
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
pub struct Reading<P> {
    cursor: SinkCursor<P>,
    lost: bool,
    tail: Tail<P>,
}

impl<P: Ord + Clone> Reading<P> {
    /// Starts the scan from the cursor that the session received.
    ///
    /// Positions are never reused. If the message at the cursor's position is gone, it was either trimmed from the
    /// front after being consumed, or the sink has lost its end.
    #[must_use]
    pub fn begin(cursor: SinkCursor<P>, place: &Place<P>) -> (Self, ReadFrom<P>) {
        let (epoch, offset) = (cursor.epoch, cursor.offset);
        let after = Tail::after(epoch, offset, cursor.position.clone());
        let (lost, tail, from) = match &cursor.position {
            None => (false, after, ReadFrom::Oldest),
            Some(position) if place.same && place.found.as_ref() == Some(position) => {
                (false, after, ReadFrom::After(position.clone()))
            }
            Some(position) if place.same && was_taken_away(position, place) => {
                (false, after, ReadFrom::Oldest)
            }
            Some(_) => (true, Tail::whole(epoch, offset), ReadFrom::Oldest),
        };
        (Self { cursor, lost, tail }, from)
    }

    /// Processes the next message.
    pub fn take(&mut self, epoch: u64, span: Span, position: P) {
        self.tail.take(epoch, span, position);
    }

    /// Returns the point where sending resumes and, if the sink holds less than the cursor records, the change to apply
    /// before sending.
    #[must_use]
    pub fn end(self) -> (Flight<P>, Option<Change<P>>) {
        let Self { cursor, lost, tail } = self;
        // If no prefix is confirmed, resend all retained events, with a gap for the rest.
        let (offset, position) = tail.held().unwrap_or((Offset(0), None));
        let (session, told) = (cursor.session, position.clone());
        let tell = lost.then_some(Change::Tell { session, offset, position: told });
        (Flight::after(offset, position), tell)
    }
}

fn was_taken_away<P: Ord>(position: &P, place: &Place<P>) -> bool {
    match &place.oldest {
        Some(oldest) => oldest > position,
        None => place.end.as_ref().is_some_and(|end| end >= position),
    }
}

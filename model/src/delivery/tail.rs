//! Computes the contiguous prefix of a shard's events that a sink holds, starting from the cursor's position.

use std::collections::BTreeMap;

use crate::Offset;

/// Maximum number of spans tracked beyond a hole. Untracked ones are sent again.
const MAX_BUFFERED_SPANS: usize = 65_536;

/// The offsets that a message covers: one for an event, all missing ones for a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// The first offset.
    pub first: Offset,
    /// The last offset, at least `first`.
    pub last: Offset,
}

impl Span {
    /// Creates the span of a single event.
    #[must_use]
    pub fn of(offset: Offset) -> Self {
        Self { first: offset, last: offset }
    }
}

/// Processes a sink's messages in stored order, and tracks the offset up to which they are contiguous.
#[derive(Debug, Clone)]
pub struct Tail<P> {
    epoch: u64,
    /// The sink holds every event up to this offset. Without a trusted cursor, it is unknown until the first message.
    held: Option<Offset>,
    /// The highest offset at which the prefix may start.
    first_by: Offset,
    /// The position of the message that last advanced `held`.
    position: Option<P>,
    /// The first and last offsets of spans beyond a hole.
    beyond: BTreeMap<Offset, Offset>,
}

impl<P> Tail<P> {
    /// Starts from a cursor, trusting that the sink holds everything up to its offset.
    #[must_use]
    pub fn after(epoch: u64, offset: Offset, position: Option<P>) -> Self {
        let first_by = offset.next();
        Self { epoch, held: Some(offset), first_by, position, beyond: BTreeMap::new() }
    }

    /// Starts from the first message, unless that is beyond the acknowledged offset. Earlier messages must have been
    /// trimmed after consumption, because a sink loses data only from its end.
    #[must_use]
    pub fn from_first_message(epoch: u64, acknowledged: Offset) -> Self {
        let first_by = acknowledged.next();
        Self { epoch, held: None, first_by, position: None, beyond: BTreeMap::new() }
    }

    /// Processes the next message. Messages of another epoch are ignored (SEMANTICS 10).
    pub fn record(&mut self, epoch: u64, span: Span, position: P) {
        if epoch != self.epoch {
            return;
        }
        if self.held.is_none() && span.first <= self.first_by {
            self.held = Some(Offset(span.first.0.saturating_sub(1)));
        }
        let Some(held) = self.held else { return self.buffer(span) };
        if span.first > held.next() {
            self.buffer(span);
        } else if span.last > held {
            self.held = Some(self.extend_with_buffered(span.last));
            self.position = Some(position);
        }
    }

    /// Returns the end of the contiguous prefix and the position of its last message, or `None` if there is no prefix.
    #[must_use]
    pub fn held(self) -> Option<(Offset, Option<P>)> {
        Some((self.held?, self.position))
    }

    fn buffer(&mut self, span: Span) {
        let last = self.beyond.entry(span.first).or_insert(span.last);
        *last = span.last.max(*last);
        if self.beyond.len() > MAX_BUFFERED_SPANS {
            self.beyond.pop_last();
        }
    }

    /// Extends `held` with the buffered spans that are now contiguous.
    fn extend_with_buffered(&mut self, mut held: Offset) -> Offset {
        while let Some(next) = self.beyond.first_entry().filter(|next| *next.key() <= held.next()) {
            held = held.max(next.remove());
        }
        held
    }
}

//! Tracks messages that were sent on a connection and have no receipt yet.

use std::collections::VecDeque;

use crate::Offset;

/// The in-flight messages. Receipts may arrive in any order; only a contiguous prefix counts as acknowledged.
#[derive(Debug, Clone)]
pub struct InFlightMessages<P> {
    acknowledged: Offset,
    position: Option<P>,
    /// The last offset of each sent message, in order, with its receipt if that is waiting for earlier ones.
    sent: VecDeque<(Offset, Option<P>)>,
}

impl<P> InFlightMessages<P> {
    /// Starts after the offset that the sink holds.
    #[must_use]
    pub fn after(held: Offset, position: Option<P>) -> Self {
        Self { acknowledged: held, position, sent: VecDeque::new() }
    }

    /// Returns the offset up to which all events are durable at the sink.
    #[must_use]
    pub fn acknowledged(&self) -> Offset {
        self.acknowledged
    }

    /// Returns the position of the last acknowledged message, or `None` if nothing was ever sent.
    #[must_use]
    pub fn position(&self) -> Option<&P> {
        self.position.as_ref()
    }

    /// Returns the offset up to which all events were sent.
    #[must_use]
    pub fn sent(&self) -> Offset {
        self.sent.back().map_or(self.acknowledged, |(last, _)| *last)
    }

    /// Returns the number of unacknowledged messages.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.sent.len()
    }

    /// Records a sent message that ends at offset `last`.
    pub fn send(&mut self, last: Offset) {
        self.sent.push_back((last, None));
    }

    /// Records the receipt for the message that ends at `last`. Returns true if the acknowledged offset advanced.
    pub fn receive(&mut self, last: Offset, position: P) -> bool {
        let Ok(index) = self.sent.binary_search_by_key(&last, |(last, _)| *last) else {
            return false;
        };
        self.sent[index].1 = Some(position);
        let before = self.acknowledged;
        while let Some((_, Some(_))) = self.sent.front() {
            let (last, position) = self.sent.pop_front().expect("there is a front");
            (self.acknowledged, self.position) = (last, position);
        }
        self.acknowledged > before
    }
}

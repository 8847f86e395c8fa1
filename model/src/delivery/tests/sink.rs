//! A simulated sink: a log that may lose its end, and connections that deliver in order, late, or never.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{Offset, Span};

/// A message's position: the sink's incarnation, the segment between two losses, and the index in it. Never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) incarnation: u64,
    ledger: u64,
    entry: u64,
}

/// A published message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Message {
    pub(super) epoch: u64,
    pub(super) span: Span,
    /// The payload of an event; `None` for a gap.
    pub(super) says: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Record {
    pub(super) position: Position,
    pub(super) message: Message,
}

/// The sink's response to the first message on a connection.
#[derive(Debug, Clone, Copy)]
pub(super) enum Receipt {
    Stored(Message, Position),
    Rejected,
}

#[derive(Debug, Default)]
pub(super) struct Connection {
    queue: VecDeque<Message>,
    pub(super) receipts: VecDeque<Receipt>,
    pub(super) broken: bool,
}

#[derive(Debug, Default)]
pub(super) struct Sink {
    incarnation: u64,
    ledger: u64,
    entry: u64,
    log: VecDeque<Record>,
    /// The last message that was trimmed after consumption.
    trimmed: Option<Position>,
    pub(super) connections: BTreeMap<u64, Connection>,
    opened: u64,
    /// Every offset that ever arrived, by the epoch in which it was sent.
    received: BTreeMap<u64, BTreeSet<Offset>>,
}

impl Sink {
    pub(super) fn open(&mut self) -> u64 {
        self.opened += 1;
        self.connections.insert(self.opened, Connection::default());
        self.opened
    }

    /// Queues a message. Returns true if the connection accepted it, which does not imply delivery.
    pub(super) fn send(&mut self, connection: u64, message: Message) -> bool {
        let connection = self.connections.get_mut(&connection).expect("it was opened");
        if !connection.broken {
            connection.queue.push_back(message);
        }
        !connection.broken
    }

    /// Delivers the first message on a connection, if any; the sink rejects or stores it.
    pub(super) fn deliver(&mut self, connection: u64, rejected: bool) {
        let Some(connection) = self.connections.get_mut(&connection) else { return };
        let Some(message) = connection.queue.pop_front() else { return };
        if rejected {
            connection.receipts.push_back(Receipt::Rejected);
            return;
        }
        let position =
            Position { incarnation: self.incarnation, ledger: self.ledger, entry: self.entry };
        self.entry += 1;
        let span = message.span.first.0..=message.span.last.0;
        self.received.entry(message.epoch).or_default().extend(span.map(Offset));
        self.log.push_back(Record { position, message });
        connection.receipts.push_back(Receipt::Stored(message, position));
    }

    /// Breaks a connection, dropping its undelivered messages and pending receipts.
    pub(super) fn break_off(&mut self, connection: u64) {
        let connection = self.connections.get_mut(&connection).expect("it was opened");
        connection.broken = true;
        connection.queue.clear();
        connection.receipts.clear();
    }

    pub(super) fn is_broken(&self, connection: u64) -> bool {
        self.connections[&connection].broken
    }

    /// Restarts the sink without its last `count` messages.
    pub(super) fn lose(&mut self, count: usize) {
        self.log.truncate(self.log.len().saturating_sub(count));
        (self.ledger, self.entry) = (self.ledger + 1, 0);
        self.break_all();
    }

    /// Restarts the sink as a new, empty incarnation.
    pub(super) fn empty(&mut self) {
        self.log.clear();
        self.trimmed = None;
        (self.incarnation, self.ledger, self.entry) = (self.incarnation + 1, 0, 0);
        self.break_all();
    }

    pub(super) fn break_all(&mut self) {
        for connection in 1..=self.opened {
            self.break_off(connection);
        }
    }

    /// Deletes messages up to a position.
    pub(super) fn trim(&mut self, upto: Position) {
        while self.log.front().is_some_and(|record| record.position <= upto) {
            self.trimmed = self.log.pop_front().map(|record| record.position);
        }
    }

    /// Returns true if an event, or a gap that covers it, ever arrived in an epoch.
    pub(super) fn was_received(&self, epoch: u64, offset: Offset) -> bool {
        self.received.get(&epoch).is_some_and(|offsets| offsets.contains(&offset))
    }

    pub(super) fn incarnation(&self) -> u64 {
        self.incarnation
    }

    pub(super) fn oldest(&self) -> Option<Position> {
        self.log.front().map(|record| record.position)
    }

    /// Returns the position of the last message, whether retained or trimmed.
    pub(super) fn end(&self) -> Option<Position> {
        self.log.back().map(|record| record.position).or(self.trimmed)
    }

    /// Returns the connections with messages in flight.
    pub(super) fn busy(&self) -> Vec<u64> {
        let busy = self.connections.iter().filter(|(_, connection)| !connection.queue.is_empty());
        busy.map(|(number, _)| *number).collect()
    }

    /// Returns the connections that are not broken.
    pub(super) fn live(&self) -> Vec<u64> {
        let live = self.connections.iter().filter(|(_, connection)| !connection.broken);
        live.map(|(number, _)| *number).collect()
    }

    /// Returns the first message at or after a position, or the oldest.
    pub(super) fn from(&self, position: Option<Position>) -> Option<Record> {
        let index = self.log.partition_point(|record| Some(record.position) < position);
        self.log.get(index).copied()
    }

    /// Returns the first message after a position, or the oldest.
    pub(super) fn after(&self, position: Option<Position>) -> Option<Record> {
        let index = self.log.partition_point(|record| Some(record.position) <= position);
        self.log.get(index).copied()
    }
}

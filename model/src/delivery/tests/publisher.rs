//! A simulated publisher built on the publishing logic, with optional seeded bugs.

use super::{
    Bug, Change, InFlightMessages, Offset, ReadFrom, SinkBounds, SinkScan, Span,
    sink::{Message, Position, Receipt, Sink},
    world::{Cursor, Proposals, Shard},
};

/// Maximum number of in-flight messages.
const WINDOW: usize = 4;

#[derive(Debug)]
pub(super) enum Stage {
    Idle,
    Opened {
        connection: Option<u64>,
    },
    /// The session is being taken.
    Taking {
        connection: Option<u64>,
        proposal: u64,
    },
    Scanning(Scanning),
    /// The cursor is being corrected to what the sink holds.
    Correcting {
        sending: Sending,
        proposal: u64,
    },
    Sending(Sending),
}

#[derive(Debug)]
pub(super) struct Scanning {
    connection: Option<u64>,
    cursor: Cursor,
    reading: SinkScan<Position>,
    /// The message that was read last.
    at: Option<Position>,
    /// The highest offset of this epoch read so far.
    last: Offset,
}

#[derive(Debug)]
pub(super) struct Sending {
    pub(super) connection: u64,
    pub(super) cursor: Cursor,
    pub(super) flight: InFlightMessages<Position>,
    /// The id of the last cursor proposal.
    last_proposal: Option<u64>,
    /// The sent messages, for the bug that resends them on another connection.
    sent: Vec<Message>,
}

/// Counts of rare situations, to verify that the schedules exercise them.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RareCases {
    pub(super) lost: u64,
    pub(super) outdated: u64,
}

impl RareCases {
    pub(super) fn and(self, other: Self) -> Self {
        Self { lost: self.lost + other.lost, outdated: self.outdated + other.outdated }
    }
}

#[derive(Debug)]
pub(super) struct Publisher {
    pub(super) stage: Stage,
    /// The stale state of a deposed leader: the shard as committed when it was deposed.
    pub(super) deposed: Option<Shard>,
    /// Proposed, and not committed yet.
    pub(super) proposed: Option<u64>,
    pub(super) rare_cases: RareCases,
    bug: Option<Bug>,
}

/// The environment of one step.
pub(super) struct Environment<'a> {
    pub(super) shard: &'a Shard,
    pub(super) sink: &'a mut Sink,
    pub(super) proposals: &'a mut Proposals,
    /// True to process a receipt instead of sending.
    pub(super) receive: bool,
    /// True to stop waiting for a pending proposal.
    pub(super) impatient: bool,
}

impl Sending {
    fn new(connection: u64, cursor: Cursor, flight: InFlightMessages<Position>) -> Self {
        Self { connection, cursor, flight, last_proposal: None, sent: Vec::new() }
    }

    /// Reconnects and resends, like a client library that hides a lost connection.
    fn replace(&mut self, sink: &mut Sink) {
        self.connection = sink.open();
        let acknowledged = self.flight.acknowledged();
        self.sent.retain(|message| message.span.last > acknowledged);
        for message in &self.sent {
            sink.send(self.connection, *message);
        }
    }
}

impl Publisher {
    pub(super) fn new(bug: Option<Bug>) -> Self {
        Self {
            stage: Stage::Idle,
            deposed: None,
            proposed: None,
            rare_cases: RareCases::default(),
            bug,
        }
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Runs one step of the session.
    pub(super) fn step(&mut self, env: &mut Environment<'_>) {
        let known = self.deposed.clone();
        let shard = known.as_ref().unwrap_or(env.shard);
        self.stage = match std::mem::replace(&mut self.stage, Stage::Idle) {
            Stage::Idle if self.has(Bug::ReadBeforeOpen) => Stage::Opened { connection: None },
            Stage::Idle => Stage::Opened { connection: Some(env.sink.open()) },
            Stage::Opened { connection } => self.take(connection, shard, env),
            Stage::Taking { connection, proposal } => self.taken(connection, proposal, env),
            Stage::Scanning(scanning) => self.scan(scanning, env),
            Stage::Correcting { sending, proposal } => {
                self.await_correction(sending, proposal, env)
            }
            Stage::Sending(sending) => self.send_or_receive(sending, shard, env),
        };
    }

    fn take(&mut self, connection: Option<u64>, shard: &Shard, env: &mut Environment<'_>) -> Stage {
        if self.has(Bug::StaleCursor) {
            return self.begin(connection, shard.cursor.clone(), env.sink);
        }
        let change = Change::Take { after: shard.cursor.session };
        Stage::Taking { connection, proposal: env.proposals.propose(change) }
    }

    fn taken(
        &mut self,
        connection: Option<u64>,
        proposal: u64,
        env: &mut Environment<'_>,
    ) -> Stage {
        match env.proposals.outcome(proposal) {
            Some(Ok(cursor)) => self.begin(connection, cursor, env.sink),
            Some(Err(_)) => self.outdated(),
            None if env.impatient => Stage::Idle,
            None => Stage::Taking { connection, proposal },
        }
    }

    fn outdated(&mut self) -> Stage {
        self.rare_cases.outdated += 1;
        Stage::Idle
    }

    fn begin(&mut self, connection: Option<u64>, cursor: Cursor, sink: &Sink) -> Stage {
        if let (true, Some(connection)) = (self.has(Bug::NoTailRead), connection) {
            let flight = InFlightMessages::after(cursor.offset, cursor.position);
            return Stage::Sending(Sending::new(connection, cursor, flight));
        }
        let bounds = SinkBounds {
            same: cursor.position.is_none_or(|position| position.incarnation == sink.incarnation()),
            found: sink.from(cursor.position).map(|record| record.position),
            oldest: sink.oldest(),
            end: sink.end(),
        };
        let last = cursor.offset;
        let (reading, from) = SinkScan::begin(cursor.clone(), &bounds);
        let at = match from {
            ReadFrom::After(position) => Some(position),
            ReadFrom::Oldest => None,
        };
        Stage::Scanning(Scanning { connection, cursor, reading, at, last })
    }

    fn scan(&mut self, mut scanning: Scanning, env: &mut Environment<'_>) -> Stage {
        for _ in 0..3 {
            let Some(record) = env.sink.after(scanning.at) else {
                return self.decide(scanning, env);
            };
            let Message { epoch, span, .. } = record.message;
            let own = scanning.cursor.epoch;
            let counted = if self.has(Bug::CountEveryEpoch) { own } else { epoch };
            scanning.reading.record(counted, span, record.position);
            scanning.at = Some(record.position);
            if epoch == own {
                scanning.last = scanning.last.max(span.last);
            }
        }
        Stage::Scanning(scanning)
    }

    fn decide(&mut self, scanning: Scanning, env: &mut Environment<'_>) -> Stage {
        let Scanning { connection, cursor, reading, last, .. } = scanning;
        let (mut flight, correction) = reading.finish();
        if self.has(Bug::ResumeAfterTheLast) {
            flight = InFlightMessages::after(last, flight.position().copied());
        }
        self.rare_cases.lost += u64::from(correction.is_some());
        let connection = connection.unwrap_or_else(|| env.sink.open());
        let sending = Sending::new(connection, cursor, flight);
        match correction.filter(|_| !self.has(Bug::KeepTheCursor)) {
            Some(change) => Stage::Correcting { sending, proposal: env.proposals.propose(change) },
            None => Stage::Sending(sending),
        }
    }

    fn await_correction(
        &mut self,
        sending: Sending,
        proposal: u64,
        env: &mut Environment<'_>,
    ) -> Stage {
        match env.proposals.outcome(proposal) {
            Some(Ok(_)) => Stage::Sending(sending),
            Some(Err(_)) => self.outdated(),
            None if env.impatient => Stage::Idle,
            None => Stage::Correcting { sending, proposal },
        }
    }

    fn send_or_receive(
        &mut self,
        mut sending: Sending,
        shard: &Shard,
        env: &mut Environment<'_>,
    ) -> Stage {
        if env.sink.is_broken(sending.connection) {
            if !self.has(Bug::Reconnect) {
                return Stage::Idle;
            }
            sending.replace(env.sink);
        }
        let reported = sending.last_proposal.and_then(|reported| env.proposals.outcome(reported));
        if matches!(reported, Some(Err(_))) {
            return self.outdated();
        }
        // The visible state shows that a newer session has started.
        if shard.cursor.session > sending.cursor.session {
            return self.outdated();
        }
        if env.receive {
            return receive_one(sending, env.sink);
        }
        if sending.flight.waiting() < WINDOW
            && let Some(message) = self.next(sending.flight.sent(), sending.cursor.epoch, shard)
        {
            if !env.sink.send(sending.connection, message) {
                return Stage::Idle;
            }
            sending.flight.send(message.span.last);
            sending.sent.push(message);
        }
        Stage::Sending(sending)
    }

    /// Returns the message after an offset: an event, or a gap if retention has deleted events.
    fn next(&self, after: Offset, epoch: u64, shard: &Shard) -> Option<Message> {
        let first = after.next();
        if first <= shard.purged {
            let span = Span { first, last: shard.purged };
            return Some(Message { epoch, span, says: None });
        }
        let early = self.proposed.filter(|_| self.has(Bug::PublishBeforeCommit));
        let early = early.filter(|_| first == shard.head().next());
        let payload = shard.payload(first).or(early)?;
        Some(Message { epoch, span: Span::of(first), says: Some(payload) })
    }

    /// Proposes the acknowledged offset if it has advanced.
    pub(super) fn propose_cursor(&mut self, proposals: &mut Proposals) {
        let early = self.has(Bug::CursorBeforeReceipt);
        let Stage::Sending(sending) = &mut self.stage else { return };
        let Sending { cursor, flight, last_proposal, .. } = sending;
        // Only one proposal at a time, because they may commit in any order.
        if last_proposal.is_some_and(|last_proposal| proposals.is_pending(last_proposal)) {
            return;
        }
        let offset = if early { flight.sent() } else { flight.acknowledged() };
        if offset > cursor.offset || flight.position() > cursor.position.as_ref() {
            let (session, position) = (cursor.session, flight.position().copied());
            (cursor.offset, cursor.position) = (offset, position);
            let change = Change::Tell { session, offset, position };
            *last_proposal = Some(proposals.propose(change));
        }
    }
}

fn receive_one(mut sending: Sending, sink: &mut Sink) -> Stage {
    let connection = sink.connections.get_mut(&sending.connection).expect("it was opened");
    match connection.receipts.pop_front() {
        Some(Receipt::Rejected) => return Stage::Idle,
        Some(Receipt::Stored(message, position)) => {
            sending.flight.receive(message.span.last, position);
        }
        None => {}
    }
    Stage::Sending(sending)
}

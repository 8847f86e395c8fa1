//! Generates and runs one schedule from a seed.

use std::collections::BTreeSet;

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{
    Bug, Change, Offset,
    consumer::Consumer,
    invariants,
    publisher::{Environment, Publisher, RareCases, Sending, Stage},
    sink::Sink,
    world::{Proposals, Shard},
};

/// The faults that the sink exhibits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SinkFaults {
    /// Connections break, and the sink loses its end or everything.
    Usual,
    /// Connections break, and the sink rejects a message but accepts later ones.
    RejectsOne,
}

/// The parameters of a schedule.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    pub(super) faults: SinkFaults,
    pub(super) bug: Option<Bug>,
}

const STEPS: u32 = 150;
/// More than enough steps to finish once the faults stop.
const MAX_SETTLE_STEPS: u32 = 10_000;

pub(super) struct Run {
    random: StdRng,
    pub(super) scenario: Scenario,
    pub(super) shard: Shard,
    proposals: Proposals,
    pub(super) sink: Sink,
    /// The last one is the leader.
    publishers: Vec<Publisher>,
    pub(super) consumer: Consumer,
    /// Events that a reset skipped and the sink did not hold, which may be missing.
    pub(super) skipped: BTreeSet<Offset>,
    /// Events that any reset ever skipped. If delivered at all, they may be out of order.
    pub(super) may_be_late: BTreeSet<Offset>,
    /// The offset of the last reset.
    pub(super) reset_to: Offset,
    pub(super) violation: Option<String>,
    pub(super) rare_cases: RareCases,
}

/// Runs a schedule. Returns the violated invariant, or the counts of rare cases.
pub(super) fn run(scenario: &Scenario) -> Result<RareCases, String> {
    let mut run = Run {
        random: StdRng::seed_from_u64(scenario.seed),
        scenario: *scenario,
        shard: Shard::default(),
        proposals: Proposals::default(),
        sink: Sink::default(),
        publishers: vec![Publisher::new(scenario.bug)],
        consumer: Consumer::default(),
        skipped: BTreeSet::new(),
        may_be_late: BTreeSet::new(),
        reset_to: Offset(0),
        violation: None,
        rare_cases: RareCases::default(),
    };
    for _ in 0..STEPS {
        run.step();
    }
    run.finish()?;
    invariants::check(&run)?;
    let rare_cases = |n: usize| run.publishers[n].rare_cases;
    let all = (0..run.publishers.len()).map(rare_cases).chain([run.rare_cases]);
    Ok(all.fold(RareCases::default(), RareCases::and))
}

impl Run {
    fn chance(&mut self, below: u64) -> u64 {
        self.random.random_range(0..below)
    }

    fn one_of(&mut self, numbers: &[u64]) -> Option<u64> {
        let index = self.chance(numbers.len().max(1) as u64);
        numbers.get(usize::try_from(index).ok()?).copied()
    }

    fn step(&mut self) {
        let loses = self.scenario.faults == SinkFaults::Usual;
        match self.chance(1_000) {
            0..150 => self.decide(),
            150..450 => self.publish(),
            450..610 => self.deliver(),
            610..700 => _ = self.consumer.step(&self.sink, self.shard.purged),
            700..760 => self.propose_cursor(),
            760..870 => self.land(),
            870..900 => self.break_one(),
            900..910 => self.give_up(),
            910..935 => self.take_over(),
            935..945 => self.transfer_gracefully(),
            945..970 if loses => {
                let count = 1 + self.chance(4);
                self.sink.lose(usize::try_from(count).unwrap_or(1));
            }
            970..974 if loses => self.sink.empty(),
            974..986 => self.trim(),
            986..993 => self.retain(),
            993.. => self.reset(),
            _ => {}
        }
    }

    fn leader(&mut self) -> &mut Publisher {
        self.publishers.last_mut().expect("there is a leader")
    }

    /// Runs one step of a publisher, by default the leader.
    fn work(&mut self, index: Option<usize>, receive: bool, impatient: bool) {
        let index = index.unwrap_or(self.publishers.len() - 1);
        let (shard, sink, proposals) = (&self.shard, &mut self.sink, &mut self.proposals);
        let mut env = Environment { shard, sink, proposals, receive, impatient };
        self.publishers[index].step(&mut env);
    }

    fn decide(&mut self) {
        let payload = self.random.random();
        match self.leader().proposed.take() {
            Some(proposed) => self.shard.commit(proposed),
            None => self.leader().proposed = Some(payload),
        }
    }

    fn any_publisher(&mut self) -> usize {
        let deposed = self.publishers.len() - 1;
        match self.chance(4) {
            0 if deposed > 0 => usize::try_from(self.chance(deposed as u64)).unwrap_or(deposed),
            _ => deposed,
        }
    }

    fn publish(&mut self) {
        let index = self.any_publisher();
        let (receive, impatient) = (self.chance(2) == 0, self.chance(20) == 0);
        self.work(Some(index), receive, impatient);
    }

    /// Ends a session while its connection is alive and its messages are in flight.
    fn give_up(&mut self) {
        let index = self.any_publisher();
        self.publishers[index].stage = Stage::Idle;
    }

    fn propose_cursor(&mut self) {
        let index = self.any_publisher();
        self.propose_cursor_of(index);
    }

    fn propose_cursor_of(&mut self, index: usize) {
        self.publishers[index].propose_cursor(&mut self.proposals);
    }

    fn land(&mut self) {
        let pending = self.proposals.pending();
        if let Some(number) = self.one_of(&pending) {
            self.proposals.land(number, &mut self.shard, self.scenario.bug);
        }
    }

    fn land_all(&mut self) {
        for number in self.proposals.pending() {
            self.proposals.land(number, &mut self.shard, self.scenario.bug);
        }
    }

    fn deliver(&mut self) {
        let rejected = self.scenario.faults == SinkFaults::RejectsOne && self.chance(10) == 0;
        let busy = self.sink.busy();
        if let Some(connection) = self.one_of(&busy) {
            self.sink.deliver(connection, rejected);
        }
    }

    fn break_one(&mut self) {
        let live = self.sink.live();
        if let Some(connection) = self.one_of(&live) {
            self.sink.break_off(connection);
        }
    }

    /// Fails over. The old leader continues with stale state, and its pending proposal may or may not commit.
    fn take_over(&mut self) {
        if self.chance(2) == 0
            && let Some(proposed) = self.leader().proposed.take()
        {
            self.shard.commit(proposed);
        }
        self.leader().deposed = Some(self.shard.clone());
        self.publishers.push(Publisher::new(self.scenario.bug));
    }

    /// Transfers leadership gracefully: waits for all receipts and updates the cursor, so that the new leader resends
    /// nothing.
    fn transfer_gracefully(&mut self) {
        let Some(acknowledged) = self.drain() else { return };
        self.land_all();
        self.propose_cursor_of(self.publishers.len() - 1);
        self.land_all();
        self.rare_cases = self.rare_cases.and(self.leader().rare_cases);
        self.publishers.pop();
        self.publishers.push(Publisher::new(self.scenario.bug));
        for _ in 0..MAX_SETTLE_STEPS {
            if let Stage::Sending(Sending { flight, .. }) = &self.leader().stage {
                let goes_on = flight.acknowledged();
                if goes_on < acknowledged && self.scenario.faults == SinkFaults::Usual {
                    let text = format!(
                        "a graceful transfer resumed after {goes_on} instead of {acknowledged}"
                    );
                    self.violation.get_or_insert(text);
                }
                return;
            }
            self.work(None, false, false);
            self.land_all();
        }
        self.violation.get_or_insert_with(|| "a graceful transfer does not finish".to_owned());
    }

    /// Waits for the leader's receipts. Returns `None` if its connection is broken or its session is fenced.
    fn drain(&mut self) -> Option<Offset> {
        loop {
            let session = self.shard.cursor.session;
            let Stage::Sending(Sending { connection, flight, cursor, .. }) = &self.leader().stage
            else {
                return None;
            };
            let (connection, waiting) = (*connection, flight.waiting());
            let (own, acknowledged) = (cursor.session, flight.acknowledged());
            if own != session || self.sink.is_broken(connection) {
                return None;
            }
            if waiting == 0 {
                return Some(acknowledged);
            }
            self.sink.deliver(connection, false);
            self.work(None, true, false);
        }
    }

    /// Trims the messages that the consumer has read.
    fn trim(&mut self) {
        if let Some(position) = self.consumer.position() {
            self.sink.trim(position);
        }
    }

    /// Applies retention. That takes days, so no earlier message is still in flight.
    fn retain(&mut self) {
        self.publishers.drain(..self.publishers.len() - 1);
        self.sink.break_all();
        let left = self.shard.head().0 - self.shard.purged.0;
        let more = self.chance(left + 1);
        self.shard.purged = Offset(self.shard.purged.0 + more);
    }

    /// Resets the cursor. Events up to there that the sink had not acknowledged, or had no position for, are skipped.
    fn reset(&mut self) {
        let (taken, head) = (self.shard.purged.0, self.shard.head().0);
        let offset = Offset(taken + self.chance(head - taken + 1));
        let previous = self.shard.cursor.clone();
        if self.shard.cursor.change(Change::Reset { offset }).is_err() {
            return;
        }
        self.reset_to = offset;
        let vouched = previous.position.map_or(Offset(0), |_| previous.offset);
        let left_out = |offset: &Offset| {
            let vouched = *offset <= vouched && !self.skipped.contains(offset);
            !vouched && !self.consumer.has(*offset)
        };
        self.skipped = (1..=offset.0).map(Offset).filter(left_out).collect();
        self.may_be_late.extend(&self.skipped);
    }

    /// Runs without faults until everything is delivered.
    fn finish(&mut self) -> Result<(), String> {
        for n in 0..MAX_SETTLE_STEPS {
            for index in 0..self.publishers.len() {
                self.work(Some(index), n % 2 == 0, false);
            }
            self.propose_cursor_of(self.publishers.len() - 1);
            self.land_all();
            let busy = self.sink.busy();
            busy.iter().for_each(|connection| self.sink.deliver(*connection, false));
            while self.consumer.step(&self.sink, self.shard.purged) {}
            if busy.is_empty() && self.is_done() {
                return Ok(());
            }
        }
        Err(format!("it stays at {:?} of {}", self.shard.cursor, self.shard.head()))
    }

    /// Returns true if the leader's session is current and everything is acknowledged.
    fn is_done(&mut self) -> bool {
        let (session, head) = (self.shard.cursor.session, self.shard.head());
        let Stage::Sending(Sending { connection, cursor, flight, .. }) = &self.leader().stage
        else {
            return false;
        };
        let (connection, own) = (*connection, cursor.session);
        let all = flight.acknowledged() >= head;
        all && own == session && !self.sink.is_broken(connection)
    }
}

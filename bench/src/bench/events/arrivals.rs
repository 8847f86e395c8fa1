//! Records the events received from the topic, and verifies them against the acknowledged transitions.

use std::{
    collections::HashSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use anyhow::{Context, Result, ensure};

use super::{
    super::topic::Arrival,
    load::{AckedTransition, RESOURCES, number},
};
use crate::peer::pulsar::Sample;

/// Sequence number of a resource's first transition. Event 1 is its declaration.
const FIRST_TRANSITION: usize = 2;

/// Record of received events. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Arrivals(Arc<Mutex<ArrivalLog>>);

#[derive(Default)]
struct ArrivalLog {
    /// Arrival times, by resource and sequence number.
    arrival_times: Vec<Vec<Option<Instant>>>,
    messages: HashSet<(u64, u64, i32, i32)>,
    distinct: usize,
    duplicates: usize,
    /// Only events sent at or after this time, in Unix milliseconds, can set `first`.
    since_ms: u64,
    first: Option<Instant>,
    last: Option<Instant>,
    sample: Option<Sample>,
}

impl Arrivals {
    /// Records a message.
    pub(super) fn record(&self, arrival: &Arrival) -> Result<()> {
        let mut log = self.log();
        if !log.messages.insert(arrival.message_id()) {
            // The broker redelivers messages that were not acknowledged in time. These are not duplicates sent by the
            // node.
            return Ok(());
        }
        let resource =
            number(arrival.property("subject")?).context("event for an unknown resource")?;
        let sequence: usize = arrival.property("sequence")?.parse()?;
        let is_transition = arrival.property("type")?.ends_with("status.updated.v1");
        ensure!(
            is_transition == (sequence >= FIRST_TRANSITION),
            "event {sequence} has an unexpected type"
        );
        if is_transition && log.sample.is_none() {
            log.sample = Some(arrival.sample());
        }
        let next = log.arrival_times.get(resource).map_or(0, Vec::len).max(1);
        ensure!(
            sequence <= next,
            "event {sequence} of resource {resource} arrived before event {next}"
        );
        log.record(resource, sequence, arrival.at);
        if arrival.sent_ms() >= log.since_ms {
            log.first.get_or_insert(arrival.at);
        }
        Ok(())
    }

    /// Resets `first` to track the first event sent at or after `moment`, in Unix milliseconds.
    pub(super) fn track_first_since(&self, moment: u64) {
        let mut log = self.log();
        (log.since_ms, log.first) = (moment, None);
    }

    /// Returns the arrival time of the first tracked event.
    pub(super) fn first(&self) -> Option<Instant> {
        self.log().first
    }

    /// Returns the number of distinct events, including declarations, and the number of duplicates.
    pub(super) fn counts(&self) -> (usize, usize) {
        let log = self.log();
        (log.distinct, log.duplicates)
    }

    /// Returns the arrival time of the last event that was not a duplicate.
    pub(super) fn last(&self) -> Option<Instant> {
        self.log().last
    }

    /// Returns a representative message.
    pub(super) fn sample(&self) -> Result<Sample> {
        self.log().sample.clone().context("no transition was received")
    }

    /// Returns the arrival time of a transition.
    pub(super) fn arrival_time(&self, acked: &AckedTransition) -> Option<Instant> {
        let sequence = acked.number + FIRST_TRANSITION;
        self.log().arrival_times.get(acked.resource)?.get(sequence).copied().flatten()
    }

    /// Returns the arrival times of all events.
    pub(super) fn arrival_times(&self) -> Vec<Instant> {
        self.log().arrival_times.iter().flatten().copied().flatten().collect()
    }

    /// # Errors
    ///
    /// Fails if an acknowledged transition is missing or the topic has extra events.
    pub(super) fn check(&self, acked: &[AckedTransition]) -> Result<()> {
        let lost = acked.iter().filter(|acked| self.arrival_time(acked).is_none()).count();
        ensure!(lost == 0, "{lost} acknowledged transitions are not in the topic");
        let (received, expected) = (self.counts().0, acked.len() + RESOURCES);
        ensure!(
            received == expected,
            "{received} events are in the topic, {expected} were acknowledged"
        );
        Ok(())
    }

    fn log(&self) -> MutexGuard<'_, ArrivalLog> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ArrivalLog {
    fn record(&mut self, resource: usize, sequence: usize, at: Instant) {
        self.arrival_times.resize_with(RESOURCES, Vec::new);
        let received = &mut self.arrival_times[resource];
        if received.len() <= sequence {
            received.resize(sequence + 1, None);
        }
        if received[sequence].is_some() {
            self.duplicates += 1;
            return;
        }
        received[sequence] = Some(at);
        self.distinct += 1;
        self.last = Some(at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_and_extra_events_are_errors() {
        let (arrivals, now) = (Arrivals::default(), Instant::now());
        (0..RESOURCES).for_each(|n| arrivals.log().record(n, 1, now));
        let acked = [AckedTransition { resource: 7, number: 0, due: now, acknowledged: now }];
        let missing = arrivals.check(&acked).unwrap_err().to_string();
        assert!(missing.starts_with("1 acknowledged"), "{missing}");
        arrivals.log().record(7, 2, now);
        arrivals.log().record(7, 2, now);
        arrivals.check(&acked).unwrap();
        assert_eq!(arrivals.counts(), (RESOURCES + 1, 1));
        arrivals.log().record(8, 2, now);
        assert!(arrivals.check(&acked).is_err());
    }
}

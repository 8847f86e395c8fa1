//! The health of each target as the topic's consumer knows it, and since when.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::{bench::topic::Arrival, peer::pulsar::Sample};

/// Record of received events. Clones share it.
#[derive(Clone)]
pub(super) struct Arrivals(Arc<Mutex<Received>>);

struct Received {
    /// The latest health, by target.
    targets: Vec<Option<Health>>,
    sample: Option<Sample>,
}

#[derive(Clone, Copy)]
struct Health {
    /// The number of the event among those of its resource.
    sequence: u64,
    is_up: bool,
    arrived_at: Instant,
}

#[derive(Deserialize)]
struct Body {
    infrastructure_status: Status,
}

#[derive(Deserialize)]
struct Status {
    health_status: String,
}

impl Arrivals {
    pub(super) fn new(targets: usize) -> Self {
        Self(Arc::new(Mutex::new(Received { targets: vec![None; targets], sample: None })))
    }

    /// Records a message. Ignores declarations and unknown health.
    pub(super) fn record(&self, arrival: &Arrival) -> Result<()> {
        if !arrival.property("type")?.ends_with("status.updated.v1") {
            return Ok(());
        }
        let Some(target) = arrival.property("subject")?.strip_prefix("endpoint:") else {
            return Ok(());
        };
        let body: Body = serde_json::from_slice(arrival.body())?;
        let is_up = match body.infrastructure_status.health_status.as_str() {
            "HEALTHY" => true,
            "UNKNOWN" => return Ok(()),
            _ => false,
        };
        let sequence = arrival.property("sequence")?.parse()?;
        let mut received = self.received();
        if !is_up && received.sample.is_none() {
            received.sample = Some(arrival.sample());
        }
        received.update(target.parse()?, Health { sequence, is_up, arrived_at: arrival.at })
    }

    /// Returns the arrival times of the events that reported the first `count` targets as up or down.
    ///
    /// # Errors
    ///
    /// Fails if one of them has not arrived.
    pub(super) fn times(&self, count: usize, up: bool) -> Result<Vec<Instant>> {
        let received = self.received();
        let changed =
            received.targets[..count].iter().flatten().filter(|health| health.is_up == up);
        let times: Vec<Instant> = changed.map(|health| health.arrived_at).collect();
        ensure!(times.len() == count, "{} of {count} events are missing", count - times.len());
        Ok(times)
    }

    /// Returns the event of a failure.
    pub(super) fn sample(&self) -> Result<Sample> {
        self.received().sample.clone().context("no failure was received")
    }

    fn received(&self) -> MutexGuard<'_, Received> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Received {
    fn update(&mut self, target: usize, new: Health) -> Result<()> {
        let known = self.targets.get_mut(target).context("event for an unknown target")?;
        // Delivery is at least once, and an event may change only the reason.
        if known.is_none_or(|old| new.sequence > old.sequence && new.is_up != old.is_up) {
            *known = Some(new);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_the_first_event_of_a_change_counts_and_a_missing_one_is_an_error() {
        let arrivals = Arrivals::new(2);
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let events = [(2, true, 0), (3, false, 1), (2, true, 2), (3, false, 3), (4, false, 4)];
        for (sequence, is_up, second) in events {
            let health = Health { sequence, is_up, arrived_at: at(second) };
            arrivals.received().update(0, health).unwrap();
        }
        assert_eq!(arrivals.times(1, false).unwrap(), [at(1)]);
        assert_eq!(arrivals.times(2, false).unwrap_err().to_string(), "1 of 2 events are missing");
    }
}

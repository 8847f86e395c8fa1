//! One resource between two listings.

use std::{sync::Arc, time::Duration};

use kit::source::{Found, Look};
use model::{HealthStatus, Metrics, Resource, ResourceSpec};
use tokio::time::Instant;

use crate::{State, Thing, Trouble, Usage, cost::PER_DAY, names};

/// A resource, and what is known of it.
#[derive(Debug)]
pub(crate) struct Item {
    pub(crate) spec: Arc<ResourceSpec>,
    /// How it was when the cloud last said so.
    known: Option<State>,
    /// The same in words, if a former start has heard it and this one not yet.
    inherited: Option<(HealthStatus, String)>,
    /// When that was, or when this start has learnt of it.
    heard: Instant,
    /// Why it is UNKNOWN by now.
    unheard: Option<String>,
    /// How many whole listings in a row have lacked it.
    pub(super) missing: u32,
    /// What its listing has measured.
    own: Metrics,
    /// Metrics that were paid for, each with when it is too old.
    readings: Vec<(&'static str, f64, Instant)>,
    /// What a former start has read of the bill, until this one has.
    former_cost: Vec<(String, f64)>,
    pub(crate) billed_as: Option<String>,
    pub(crate) usage: Usage,
}

impl Item {
    pub(super) fn new(spec: Arc<ResourceSpec>) -> Self {
        Self {
            spec,
            known: None,
            inherited: None,
            heard: Instant::now(),
            unheard: None,
            missing: 0,
            own: Metrics::default(),
            readings: Vec::new(),
            former_cost: Vec::new(),
            billed_as: None,
            usage: Usage::Used,
        }
    }

    /// Takes over what a former start has left: its metrics need not be paid for again. Says whether it has any.
    pub(super) fn inherit(&mut self, row: &Resource, until: Instant) -> bool {
        if self.known.is_none() {
            self.inherited = Some((row.status(), row.state.health.reason()));
        }
        let metrics = &row.state.metrics;
        if self.readings.is_empty() {
            let reading = |name: &'static str| Some((name, metrics.get(name)?, until));
            self.readings = names::ALL.into_iter().filter_map(reading).collect();
        }
        let cost = metrics
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(PER_DAY)?.to_owned(), value)));
        self.former_cost = cost.collect();
        !self.readings.is_empty()
    }

    /// A listing has it. Says whether it may look otherwise.
    pub(super) fn listed(&mut self, spec: ResourceSpec, thing: Thing, ttl: Duration) -> bool {
        let mut is_news =
            *self.spec != spec || self.own != thing.metrics || self.billed_as != thing.billed_as;
        if is_news {
            self.spec = Arc::new(spec);
        }
        (self.missing, self.own, self.billed_as, self.usage) =
            (0, thing.metrics, thing.billed_as, thing.usage);
        let (readings, now) = (self.readings.len(), Instant::now());
        self.readings.retain(|(.., until)| *until > now && self.usage == Usage::Used);
        is_news |= self.readings.len() < readings;
        match thing.state {
            Ok(state) => {
                is_news |= self.unheard.take().is_some() || self.known.as_ref() != Some(&state);
                (self.known, self.inherited, self.heard) = (Some(state), None, now);
                is_news
            }
            Err(trouble) => self.not_heard(&trouble, ttl) || is_news,
        }
    }

    /// The cloud has not said how it is. What is known holds for a while. Says whether it may look otherwise.
    pub(super) fn not_heard(&mut self, why: &Trouble, ttl: Duration) -> bool {
        let before = self.known.as_ref().map(|state| (state.status(), state.reason()));
        let before =
            before.or(self.inherited.as_ref().map(|(status, reason)| (*status, reason.as_str())));
        let before = before.filter(|(status, _)| *status != HealthStatus::Unknown);
        // The words of an error may differ each time; the first stay.
        if self.unheard.is_some() || before.is_some() && self.heard.elapsed() < ttl {
            return false;
        }
        self.unheard = Some(match before {
            Some((status, "")) => format!("{why}; before that {status}"),
            Some((status, reason)) => format!("{why}; before that {status}: {reason}"),
            None => why.to_string(),
        });
        true
    }

    /// For how long the cloud has not said how it is.
    pub(super) fn silence(&self) -> Duration {
        self.heard.elapsed()
    }

    /// Takes in a metric that was asked for; what was not measured is absent.
    pub(super) fn read(&mut self, name: &'static str, value: Option<f64>, until: Instant) {
        self.readings.retain(|(known, ..)| *known != name);
        self.readings.extend(value.map(|value| (name, value, until)));
    }

    /// No reading holds for longer than its metric may.
    pub(crate) fn expire(&mut self, latest: impl Fn(&str) -> Instant) {
        self.readings.iter_mut().for_each(|(name, _, until)| *until = latest(name).min(*until));
    }

    /// Whether only a former start has seen it.
    pub(crate) fn is_inherited(&self) -> bool {
        self.inherited.is_some() && self.billed_as.is_none()
    }

    pub(crate) fn reading(&self, name: &str) -> Option<f64> {
        self.readings.iter().find(|(known, ..)| *known == name).map(|(_, value, _)| *value)
    }

    /// How it looks, with what it costs a day by currency, if the bill has been read.
    pub(super) fn look(&self, cost: Option<&[(String, f64)]>) -> Look {
        let mut sighting = match (&self.unheard, &self.known) {
            (Some(why), _) => State::unknown(why).sighting(),
            (None, Some(state)) => state.sighting(),
            (None, None) => return Look::Unsure,
        };
        sighting.metrics = self.own.clone();
        // A limit that was exceeded long ago would outrank UNKNOWN.
        for (name, value, _) in self.readings.iter().filter(|_| self.unheard.is_none()) {
            names::set(&mut sighting.metrics, name, *value);
        }
        for (currency, amount) in cost.unwrap_or(&self.former_cost) {
            sighting.metrics.set(&format!("{PER_DAY}{currency}"), *amount);
        }
        let spec = (*self.spec).clone();
        Look::There(Box::new(Found { spec, sighting, again: None, early: None, machine: None }))
    }
}

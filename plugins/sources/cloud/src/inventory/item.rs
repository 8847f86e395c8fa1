//! Cached state of one resource.

use std::{borrow::Cow, sync::Arc, time::Duration};

use kit::source::{DiscoveredResource, ResourceLookup};
use model::{HealthStatus, Metrics, Resource, ResourceSpec};
use tokio::time::Instant;

use crate::{
    CallError, CloudResource, SharedCost, State, Usage, cost::PER_DAY, findings::Assessed,
    metrics::Round, names,
};

/// A resource and its last known state.
#[derive(Debug)]
pub(crate) struct TrackedResource {
    pub(crate) spec: Arc<ResourceSpec>,
    /// The state that the provider last reported.
    known: Option<State>,
    /// Status and reason inherited from a previous run, until this run has a state.
    inherited: Option<(HealthStatus, String)>,
    /// When the state was last reported, or when this run first learned of the resource.
    reported_at: Instant,
    /// The reason why the resource has become UNKNOWN, if it has.
    unknown_reason: Option<String>,
    /// Number of consecutive complete listings without this resource.
    pub(super) missing: u32,
    /// Metrics that came with the listing.
    listing_metrics: Metrics,
    /// Billable metrics, each with its expiry time.
    readings: Vec<(Cow<'static, str>, f64, Instant)>,
    /// Daily cost inherited from a previous run, until this run has read the bill.
    inherited_cost: Vec<(String, f64)>,
    pub(crate) billed_as: Option<String>,
    pub(crate) billed_with: Option<SharedCost>,
    pub(crate) usage: Usage,
    pub(crate) assessed: Option<Assessed>,
}

impl TrackedResource {
    pub(super) fn new(spec: Arc<ResourceSpec>) -> Self {
        Self {
            spec,
            known: None,
            inherited: None,
            reported_at: Instant::now(),
            unknown_reason: None,
            missing: 0,
            listing_metrics: Metrics::default(),
            readings: Vec::new(),
            inherited_cost: Vec::new(),
            billed_as: None,
            billed_with: None,
            usage: Usage::Used,
            assessed: None,
        }
    }

    /// Inherits the state of a previous run, so that its metrics are not paid for again. Returns their rounds.
    pub(super) fn inherit(
        &mut self,
        row: &Resource,
        is_service: bool,
        until: Instant,
    ) -> Vec<Round> {
        if self.known.is_none() {
            self.inherited = Some((row.status(), row.state.health.reason()));
        }
        let metrics = &row.state.metrics;
        if self.readings.is_empty() && is_service {
            self.readings = metrics
                .iter()
                .map(|(name, value)| (Cow::Owned(name.to_owned()), value, until))
                .collect();
        } else if self.readings.is_empty() {
            let reading =
                |name: &'static str| Some((Cow::Borrowed(name), metrics.get(name)?, until));
            self.readings = names::ALL.into_iter().filter_map(reading).collect();
        }
        let cost = metrics
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(PER_DAY)?.to_owned(), value)));
        self.inherited_cost = cost.collect();
        self.readings.iter().map(|(name, ..)| Round::of(name)).collect()
    }

    /// Updates the resource from a listing. Returns true if it may have changed.
    pub(super) fn listed(
        &mut self,
        spec: Arc<ResourceSpec>,
        resource: CloudResource,
        ttl: Duration,
    ) -> bool {
        let mut has_changed = self.listing_metrics != resource.metrics
            || self.billed_as != resource.billed_as
            || self.billed_with != resource.billed_with;
        // An unchanged spec stays, because the shard shares it.
        if self.spec != spec {
            self.spec = spec;
            has_changed = true;
        }
        (self.missing, self.listing_metrics, self.billed_as, self.usage) =
            (0, resource.metrics, resource.billed_as, resource.usage);
        self.billed_with = resource.billed_with;
        let (readings, now) = (self.readings.len(), Instant::now());
        self.readings.retain(|(.., until)| *until > now && self.usage == Usage::Used);
        has_changed |= self.readings.len() < readings;
        match resource.state {
            Ok(state) => {
                has_changed |=
                    self.unknown_reason.take().is_some() || self.known.as_ref() != Some(&state);
                (self.known, self.inherited, self.reported_at) = (Some(state), None, now);
                has_changed
            }
            Err(error) => self.mark_unreported(&error, ttl) || has_changed,
        }
    }

    /// Records that the provider did not report the state. The last state stays valid for `ttl`. Returns true if the
    /// resource may have changed.
    pub(super) fn mark_unreported(&mut self, error: &CallError, ttl: Duration) -> bool {
        let before = self.known.as_ref().map(|state| (state.status(), state.reason()));
        let before =
            before.or(self.inherited.as_ref().map(|(status, reason)| (*status, reason.as_str())));
        let before = before.filter(|(status, _)| *status != HealthStatus::Unknown);
        // The error text may differ each time; keep the first.
        if self.unknown_reason.is_some() || before.is_some() && self.reported_at.elapsed() < ttl {
            return false;
        }
        self.unknown_reason = Some(match before {
            Some((status, "")) => format!("{error}; last known state: {status}"),
            Some((status, reason)) => format!("{error}; last known state: {status}: {reason}"),
            None => error.to_string(),
        });
        true
    }

    /// Time since the provider last reported the state.
    pub(super) fn state_age(&self) -> Duration {
        self.reported_at.elapsed()
    }

    /// Stores a queried metric; `None` removes it.
    pub(super) fn set_reading(
        &mut self,
        name: Cow<'static, str>,
        value: Option<f64>,
        until: Instant,
    ) {
        self.readings.retain(|(known, ..)| *known != name);
        self.readings.reserve_exact(usize::from(value.is_some()));
        self.readings.extend(value.map(|value| (name, value, until)));
    }

    /// Caps the expiry time of each metric at `latest`.
    pub(crate) fn expire(&mut self, latest: impl Fn(&str) -> Instant) {
        self.readings.iter_mut().for_each(|(name, _, until)| *until = latest(name).min(*until));
    }

    /// Returns true if only a previous run has listed this resource.
    pub(crate) fn is_inherited(&self) -> bool {
        self.inherited.is_some() && self.billed_as.is_none()
    }

    pub(crate) fn reading(&self, name: &str) -> Option<f64> {
        self.readings.iter().find(|(known, ..)| *known == name).map(|(_, value, _)| *value)
    }

    /// Returns the current view of the resource, with its daily cost by currency if the bill has been read.
    pub(super) fn view(&self, cost: Option<&[(String, f64)]>) -> ResourceLookup {
        let mut sighting = match (&self.unknown_reason, &self.known) {
            (Some(error), _) => State::unknown(error).to_observation(),
            (None, Some(state)) => state.to_observation(),
            (None, None) => return ResourceLookup::Unknown,
        };
        sighting.metrics = self.listing_metrics.clone();
        // A stale value above a threshold would outrank UNKNOWN.
        for (name, value, _) in self.readings.iter().filter(|_| self.unknown_reason.is_none()) {
            names::set(&mut sighting.metrics, name, *value);
        }
        for (currency, amount) in cost.unwrap_or(&self.inherited_cost) {
            sighting.metrics.set(&format!("{PER_DAY}{currency}"), *amount);
        }
        let spec = (*self.spec).clone();
        ResourceLookup::Present(Box::new(DiscoveredResource {
            spec,
            sighting,
            recheck_after: None,
            settle_time: None,
            machine: None,
        }))
    }
}

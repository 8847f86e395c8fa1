//! One actor per resource, which holds its probe and the slot in flight.
//!
//! Invariant: at most one probe per resource runs at a time, and each requested slot ends in exactly one report or is
//! left to the next leader.

mod crashes;
mod delay;
mod in_flight;
mod span;
#[cfg(test)]
mod tests;
mod uncheckable;

use std::{panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration};

use futures_util::FutureExt;
use kit::{Idle, Probe, ProbeResult};
use model::{Millis, Miss, ResourceSpec, pause, spec::Origin};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use raft::{ReportBody, failpoint};
use tasks::panic_message;
use tokio::time::{Instant, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::warn;

use crate::{
    admission::Permit,
    declared::ScheduledResource,
    feeder,
    metrics::CheckLabel,
    pool::Pool,
    probe::BuildProbe,
    report::{BRIEF_DELAY, Reporter, body_of},
};
use crashes::Crashes;
use in_flight::InFlight;
use uncheckable::{Reason, UncheckableState};

/// The time for `meta` to catch up with the keys of a check that was just declared.
const KEYS_TIMEOUT: Duration = Duration::from_millis(500);

/// A declaration with the keys of its check, or the reason why this node does not have them.
type Unsealed = Result<Arc<ResourceSpec>, String>;

/// A message to a resource actor.
pub(crate) enum ResourceMessage {
    /// A slot of a schedule epoch is due; the next one is due at `until`.
    Run { epoch: u32, slot: u64, due: Instant, until: Instant, permit: Option<Permit> },
    /// The slot in flight has ended. Carries the probe's outcome, unless the probe was skipped.
    Ended { probed: Option<Probed> },
    /// The resource's spec was updated.
    Updated(Arc<ScheduledResource>),
    /// Makes the actor crash, for tests.
    #[cfg(test)]
    Crash,
}

/// The outcome of a probe, or its panic message.
pub(crate) type Probed = Result<Reported, String>;

/// The kind of report that was made for a slot.
pub(crate) enum Reported {
    /// A result for the target.
    Result { has_failed: bool },
    /// A timeout that does not count, because this node was stalled.
    Stalled,
    /// The reason why the resource cannot be checked.
    Uncheckable(Reason),
    /// Nothing that affects the next slot.
    Nothing,
}

/// Dependencies shared by all resource actors of a shard.
pub(crate) struct ResourceContext {
    pub(crate) build_probe: BuildProbe,
    pub(crate) pool: Pool,
    pub(crate) reporter: Reporter,
}

/// Arguments for starting a resource actor.
pub(crate) struct ResourceArguments {
    pub(crate) resource: Arc<ScheduledResource>,
    pub(crate) tools: Arc<ResourceContext>,
    /// Set if the actor itself kept crashing: it then stops probing and reports this reason.
    pub(crate) parked: Option<String>,
}

pub(crate) struct ResourceActor;

pub(crate) struct ResourceState {
    resource: Arc<ScheduledResource>,
    /// The declaration that `probe` was built from.
    unsealed: Unsealed,
    /// True if the declaration is sealed. Cached, because finding out searches its document.
    is_sealed: bool,
    probe: Arc<dyn Probe>,
    /// For a source: stops its feeder when dropped.
    feeding: Option<DropGuard>,
    tools: Arc<ResourceContext>,
    in_flight: Option<InFlight>,
    /// The latest requested slot of this schedule epoch.
    newest: Option<u64>,
    waiting: Option<(u64, Instant, Instant)>,
    crashes: Crashes,
    uncheckable: UncheckableState,
    /// True if the latest slot was skipped for a pause.
    is_paused: bool,
    /// True from a discounted timeout for as long as the check keeps failing; see [`Pool::run_extended`].
    is_extended: bool,
}

impl Actor for ResourceActor {
    type Msg = ResourceMessage;
    type State = ResourceState;
    type Arguments = ResourceArguments;

    async fn pre_start(
        &self,
        _myself: ActorRef<ResourceMessage>,
        arguments: ResourceArguments,
    ) -> Result<ResourceState, ActorProcessingErr> {
        let ResourceArguments { resource, tools: resource_context, parked } = arguments;
        let unsealed = resource_context.reporter.shards.unsealed(&resource.spec);
        let probe = resource_context.probe(&unsealed, resource.origin);
        let feeding = resource_context.feed(&resource, &probe);
        let crashes = parked.map_or_else(Crashes::default, Crashes::parked);
        let uncheckable = UncheckableState::at_start(&resource, resource_context.now());
        let (in_flight, newest, waiting) = (None, None, None);
        Ok(ResourceState {
            is_sealed: resource.spec.check.sealed().is_some(),
            resource,
            unsealed,
            probe,
            feeding,
            tools: resource_context,
            in_flight,
            newest,
            waiting,
            crashes,
            uncheckable,
            is_paused: false,
            is_extended: false,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<ResourceMessage>,
        message: ResourceMessage,
        state: &mut ResourceState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            ResourceMessage::Run { epoch, slot, .. }
                if epoch != state.resource.epoch.number || state.newest >= Some(slot) =>
            {
                // Ignore a slot of an old schedule, or a duplicate of one that is running or has ended.
            }
            ResourceMessage::Run { slot, due, until, .. } if state.in_flight.is_some() => {
                state.newest = Some(slot);
                // The previous probe ends with its own slot, so the wait is brief.
                let skipped = state.waiting.replace((slot, due, until));
                state.tools.reporter.count_shed(skipped.is_some().into());
            }
            ResourceMessage::Run { slot, due, until, permit, .. } => {
                state.newest = Some(slot);
                failpoint!("actor-panics");
                state.refresh_keys().await;
                state.start(&myself, slot, due, until, permit);
            }
            ResourceMessage::Ended { probed } => {
                state.in_flight = None;
                state.record_outcome(probed);
                if let Some((slot, due, until)) = state.waiting.take() {
                    state.refresh_keys().await;
                    state.start(&myself, slot, due, until, None);
                }
            }
            ResourceMessage::Updated(resource) => state.update_spec(resource),
            #[cfg(test)]
            ResourceMessage::Crash => panic!("crash requested by a test"),
        }
        Ok(())
    }

    async fn post_stop(
        &self,
        _myself: ActorRef<ResourceMessage>,
        state: &mut ResourceState,
    ) -> Result<(), ActorProcessingErr> {
        if let Some(in_flight) = state.in_flight.take() {
            in_flight.end().await;
        }
        Ok(())
    }
}

impl ResourceContext {
    fn probe(&self, unsealed: &Unsealed, origin: Origin) -> Arc<dyn Probe> {
        match unsealed {
            Ok(spec) => (self.build_probe)(spec, origin),
            Err(detail) => Arc::new(Idle { reason: Miss::Secret, detail: detail.clone() }),
        }
    }

    /// Starts the feeder if the resource is a source.
    fn feed(&self, resource: &ScheduledResource, probe: &Arc<dyn Probe>) -> Option<DropGuard> {
        let source = probe.source()?;
        Some(feeder::start(self.reporter.shards.clone(), resource.id().clone(), source))
    }

    fn now(&self) -> Millis {
        Millis(self.reporter.shards.clock().boot_millis())
    }
}

impl ResourceState {
    fn record_outcome(&mut self, probed: Option<Probed>) {
        let Some(ended) = probed else { return };
        let reported = match ended {
            Ok(reported) => reported,
            Err(error) => return self.crashes.record(Err(error)),
        };
        self.crashes.record(Ok(()));
        self.is_extended = match reported {
            Reported::Stalled => true,
            Reported::Result { has_failed } => self.is_extended && has_failed,
            Reported::Uncheckable(_) | Reported::Nothing => false,
        };
        match reported {
            Reported::Result { .. } => self.uncheckable.on_result(self.tools.now()),
            Reported::Uncheckable(reason) => self.uncheckable.on_reported(reason),
            Reported::Stalled | Reported::Nothing => {}
        }
    }

    fn update_spec(&mut self, resource: Arc<ScheduledResource>) {
        let (is, was) = (&resource, &self.resource);
        if (&is.spec, is.origin) != (&was.spec, was.origin) {
            self.is_sealed = resource.spec.check.sealed().is_some();
            self.unsealed = self.tools.reporter.shards.unsealed(&resource.spec);
            self.probe = self.tools.probe(&self.unsealed, resource.origin);
            self.feeding = self.tools.feed(&resource, &self.probe);
            self.crashes = Crashes::default();
            self.uncheckable.on_spec_update();
        }
        if resource.epoch.number != self.resource.epoch.number {
            // A new interval restarts the slot numbers, and the earlier slots have ended.
            (self.newest, self.waiting) = (None, None);
        }
        self.resource = resource;
    }

    /// Rebuilds the probe if its keys have arrived or were rotated, which does not change the declaration.
    async fn refresh_keys(&mut self) {
        if !self.is_sealed {
            return;
        }
        let shards = self.tools.reporter.shards.clone();
        let mut unsealed = shards.unsealed(&self.resource.spec);
        if unsealed.is_err() {
            let _ = timeout(KEYS_TIMEOUT, shards.meta_barrier()).await;
            unsealed = shards.unsealed(&self.resource.spec);
        }
        if unsealed != self.unsealed {
            self.probe = self.tools.probe(&unsealed, self.resource.origin);
            self.feeding = self.tools.feed(&self.resource, &self.probe);
            self.unsealed = unsealed;
        }
    }

    /// Returns the report of a paused check. A source keeps running, because its resources are not paused.
    fn skip_if_paused(&mut self) -> Option<ReportBody> {
        let shards = &self.tools.reporter.shards;
        let row = shards.local_resource(self.resource.id()).filter(|_| self.feeding.is_none());
        // The first condition spares all other checks the lock of `meta`.
        let is_paused = row.is_some_and(|row| {
            row.state.health.is_paused() && pause::stops_check(&row, shards.rules_version())
        });
        if is_paused && !self.is_paused {
            // Dropping the probe closes its connections.
            self.probe = self.tools.probe(&self.unsealed, self.resource.origin);
        }
        self.is_paused = is_paused;
        is_paused.then_some(ReportBody::Missed { reason: Miss::Paused })
    }

    fn start(
        &mut self,
        myself: &ActorRef<ResourceMessage>,
        slot: u64,
        due: Instant,
        until: Instant,
        permit: Option<Permit>,
    ) {
        let (resource, resource_context) = (Arc::clone(&self.resource), Arc::clone(&self.tools));
        let (myself, cancel) = (myself.clone(), CancellationToken::new());
        if let Some(verdict) = self.skip_if_paused().or_else(|| self.crashes.skip_report()) {
            // A slot gets a report even while the probe is paused, parked or backing off.
            let delay = if self.is_paused { BRIEF_DELAY } else { Duration::ZERO };
            self.in_flight = Some(InFlight::begin(cancel, async move {
                resource_context.reporter.commit(&resource, slot, verdict, delay).await;
                let _ = myself.cast(ResourceMessage::Ended { probed: None });
            }));
            return;
        }
        let (probe, uncheckable) = (Arc::clone(&self.probe), self.uncheckable.clone());
        let is_extended = self.is_extended;
        self.in_flight = Some(InFlight::begin(cancel.clone(), async move {
            let slot = Slot { resource, number: slot, due, until, is_extended, cancel };
            let ended = slot.probe_and_report(&resource_context, probe, &uncheckable, permit).await;
            let _ = myself.cast(ResourceMessage::Ended { probed: Some(ended) });
        }));
    }
}

/// A slot in flight.
struct Slot {
    resource: Arc<ScheduledResource>,
    number: u64,
    due: Instant,
    until: Instant,
    is_extended: bool,
    cancel: CancellationToken,
}

impl Slot {
    /// Runs the probe and commits its result. Commits nothing if the probe is cancelled.
    async fn probe_and_report(
        &self,
        resource_context: &ResourceContext,
        probe: Arc<dyn Probe>,
        uncheckable: &UncheckableState,
        mut permit: Option<Permit>,
    ) -> Probed {
        let (began, metrics) = (Instant::now(), &resource_context.reporter.metrics);
        metrics.lateness.observe(began.saturating_duration_since(self.due).as_secs_f64());
        let mut span = span::start(&self.resource.spec);
        let probing =
            self.cancel.run_until_cancelled(span.scope(self.probe(resource_context, probe)));
        let probing = release_if_slow(&mut permit, probing);
        let Some((result, crashed)) = probing.await else { return Ok(Reported::Nothing) };
        let check = CheckLabel { check: self.resource.spec.check.kind().to_owned() };
        metrics.duration.get_or_create(&check).observe(began.elapsed().as_secs_f64());
        let policy = &self.resource.spec.policy;
        let is_discounted = result.attempt().is_stalled();
        let result = result.discounted_for(policy);
        // A panic message is reported only once the probe is parked.
        let broken = crashed
            .is_none()
            .then(|| uncheckable.reason_to_report(&result, policy, resource_context.now()));
        span::record(&mut span, &result);
        let (body, reported) = match broken.flatten() {
            Some(reason) => {
                let detail = reason.message();
                span.in_scope(|| warn!(resource = %self.resource.id(), "{detail}"));
                (
                    ReportBody::Unchecked { reason: reason.miss(), detail },
                    Reported::Uncheckable(reason),
                )
            }
            None => {
                let body = body_of(&resource_context.reporter.shards, self.resource.id(), result);
                let reported = match body.outcome() {
                    Some(outcome) => Reported::Result { has_failed: !outcome.is_passed() },
                    None if is_discounted => Reported::Stalled,
                    None => Reported::Nothing,
                };
                (body, reported)
            }
        };
        drop(span);
        let delay = self.delay(&resource_context.reporter, &body).unwrap_or_default();
        // Other checks are waiting for the permit.
        let delay = if permit.is_some() { delay.min(BRIEF_DELAY) } else { delay };
        resource_context.reporter.commit(&self.resource, self.number, body, delay).await;
        crashed.map_or(Ok(reported), Err)
    }

    fn delay(&self, reporter: &Reporter, body: &ReportBody) -> Option<Duration> {
        if self.number == 0 {
            // A user is waiting for the first result of a schedule, but may have declared thousands.
            return body.outcome()?.is_passed().then_some(BRIEF_DELAY);
        }
        let row = reporter.shards.local_resource(self.resource.id())?;
        let left = self.until - Instant::now();
        Some(delay::of(&row, body, reporter.shard_time()?, left))
    }

    /// Returns the probe's result, and the panic message if it panicked.
    async fn probe(
        &self,
        resource_context: &ResourceContext,
        probe: Arc<dyn Probe>,
    ) -> (ProbeResult, Option<String>) {
        let timeout = self.resource.spec.timeout.as_duration();
        let extension = if self.is_extended { timeout } else { Duration::ZERO };
        let local =
            resource_context.pool.run_extended(Arc::clone(&probe), timeout, extension, self.until);
        let probing = AssertUnwindSafe(probe.with_peers(local.boxed()));
        match probing.catch_unwind().await {
            Ok(result) => (result, None),
            Err(panic) => {
                let detail = format!("the probe crashed: {}", panic_message(&*panic));
                warn!(resource = %self.resource.id(), detail, "a probe crashed");
                (
                    ProbeResult::Missed { reason: Miss::Crashed, detail: detail.clone() },
                    Some(detail),
                )
            }
        }
    }
}

/// Runs a probe. A slow target must not keep other checks from starting, so its permit is released early.
async fn release_if_slow<T>(permit: &mut Option<Permit>, probing: impl Future<Output = T>) -> T {
    let mut probing = pin!(probing);
    if let Some(limit) = permit.as_ref().map(|permit| permit.probe_limit) {
        match timeout(limit, &mut probing).await {
            Ok(done) => return done,
            Err(_) => *permit = None,
        }
    }
    probing.await
}

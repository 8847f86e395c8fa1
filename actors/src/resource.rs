//! One actor per resource, which holds its probe and the slot in flight.
//!
//! Invariant: at most one probe per resource runs at a time, and each requested slot ends in exactly one report or is
//! left to the next leader.

mod calm;
mod crashes;
mod flight;
mod silence;
#[cfg(test)]
mod tests;

use std::{any::Any, panic::AssertUnwindSafe, pin::pin, sync::Arc};

use futures_util::FutureExt;
use kit::{Finding, Probe};
use model::{Millis, Miss};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use raft::{ReportBody, failpoint};
use tokio::time::{Instant, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::warn;

use crate::{
    admission::Permit,
    declared::Declared,
    feeder,
    metrics::CheckLabel,
    pool::Pool,
    probe::BuildProbe,
    report::{News, Reporter, body_of},
};
use calm::{Calm, Kind};
use crashes::Crashes;
use flight::Flight;
use silence::{Reason, Silence};

/// A message to a resource actor.
pub(crate) enum ResourceMessage {
    /// A slot of a schedule epoch is due; the next one is due at `until`.
    Run { epoch: u32, slot: u64, due: Instant, until: Instant, permit: Option<Permit> },
    /// The slot in flight has ended. Carries the probe's outcome, unless the probe was skipped.
    Ended { probed: Option<Probed> },
    /// The resource's spec was updated.
    Redeclared(Arc<Declared>),
    /// Makes the actor crash, for tests.
    #[cfg(test)]
    Crash,
}

/// The outcome of a probe, or its panic message.
pub(crate) type Probed = Result<Told, String>;

/// The kind of report that was made for a slot.
pub(crate) enum Told {
    /// A result of this kind.
    Result(Kind),
    /// The reason why the resource cannot be checked.
    Silence(Reason),
    /// Nothing that affects the next slot.
    Nothing,
}

/// Dependencies shared by all resource actors of a shard.
pub(crate) struct Tools {
    pub(crate) build_probe: BuildProbe,
    pub(crate) pool: Pool,
    pub(crate) reporter: Reporter,
}

/// Arguments for starting a resource actor.
pub(crate) struct ResourceArguments {
    pub(crate) resource: Arc<Declared>,
    pub(crate) tools: Arc<Tools>,
    /// Set if the actor itself kept crashing: it then stops probing and reports this reason.
    pub(crate) parked: Option<String>,
}

pub(crate) struct ResourceActor;

pub(crate) struct ResourceState {
    resource: Arc<Declared>,
    probe: Arc<dyn Probe>,
    /// For a source: stops its feeder when dropped.
    feeding: Option<DropGuard>,
    tools: Arc<Tools>,
    in_flight: Option<Flight>,
    /// The latest requested slot of this schedule epoch.
    newest: Option<u64>,
    waiting: Option<(u64, Instant, Instant)>,
    crashes: Crashes,
    calm: Calm,
    silence: Silence,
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
        let ResourceArguments { resource, tools, parked } = arguments;
        let probe = (tools.build_probe)(&resource.spec, resource.origin);
        let feeding = tools.feed(&resource, &probe);
        let crashes = parked.map_or_else(Crashes::default, Crashes::parked);
        let calm = Calm::at_start(&resource, tools.now());
        let silence = Silence::at_start(&resource, tools.now());
        let (in_flight, newest, waiting) = (None, None, None);
        Ok(ResourceState {
            resource,
            probe,
            feeding,
            tools,
            in_flight,
            newest,
            waiting,
            crashes,
            calm,
            silence,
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
                state.start(&myself, slot, due, until, permit);
            }
            ResourceMessage::Ended { probed } => {
                state.in_flight = None;
                state.take_in(probed);
                if let Some((slot, due, until)) = state.waiting.take() {
                    state.start(&myself, slot, due, until, None);
                }
            }
            ResourceMessage::Redeclared(resource) => state.redeclare(resource),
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
        if let Some(flight) = state.in_flight.take() {
            flight.end().await;
        }
        Ok(())
    }
}

impl Tools {
    /// Starts the feeder if the resource is a source.
    fn feed(&self, resource: &Declared, probe: &Arc<dyn Probe>) -> Option<DropGuard> {
        let source = probe.source()?;
        Some(feeder::begin(self.reporter.shards.clone(), resource.id().clone(), source))
    }

    fn now(&self) -> Millis {
        Millis(self.reporter.shards.clock().boot_millis())
    }
}

impl ResourceState {
    fn take_in(&mut self, probed: Option<Probed>) {
        let Some(ended) = probed else { return };
        let told = match ended {
            Ok(told) => told,
            Err(why) => return self.crashes.record(Err(why)),
        };
        self.crashes.record(Ok(()));
        match told {
            Told::Result(kind) => {
                self.calm.record(kind, self.tools.now());
                self.silence.end(self.tools.now());
            }
            Told::Silence(reason) => self.silence.tell(reason),
            Told::Nothing => {}
        }
    }

    fn redeclare(&mut self, resource: Arc<Declared>) {
        let (is, was) = (&resource, &self.resource);
        if (&is.spec, is.origin) != (&was.spec, was.origin) {
            self.probe = (self.tools.build_probe)(&resource.spec, resource.origin);
            self.feeding = self.tools.feed(&resource, &self.probe);
            self.crashes = Crashes::default();
            self.calm = Calm::at_start(&resource, self.tools.now());
            self.silence.redeclared();
        }
        if resource.epoch.number != self.resource.epoch.number {
            // A new interval restarts the slot numbers, and the earlier slots have ended.
            (self.newest, self.waiting) = (None, None);
        }
        self.resource = resource;
    }

    fn start(
        &mut self,
        myself: &ActorRef<ResourceMessage>,
        slot: u64,
        due: Instant,
        until: Instant,
        permit: Option<Permit>,
    ) {
        let (resource, tools) = (Arc::clone(&self.resource), Arc::clone(&self.tools));
        let (myself, given_up) = (myself.clone(), CancellationToken::new());
        if let Some(verdict) = self.crashes.verdict() {
            // A slot gets a report even while the probe is parked or backing off.
            self.in_flight = Some(Flight::begin(given_up, async move {
                tools.reporter.commit(&resource, slot, verdict, News::Possible).await;
                let _ = myself.cast(ResourceMessage::Ended { probed: None });
            }));
            return;
        }
        let (probe, calm, silence) = (Arc::clone(&self.probe), self.calm, self.silence.clone());
        self.in_flight = Some(Flight::begin(given_up.clone(), async move {
            let slot = Slot { resource, number: slot, due, until, given_up };
            let ended = slot.probe_and_report(&tools, probe, calm, &silence, permit).await;
            let _ = myself.cast(ResourceMessage::Ended { probed: Some(ended) });
        }));
    }
}

/// A slot in flight.
struct Slot {
    resource: Arc<Declared>,
    number: u64,
    due: Instant,
    until: Instant,
    given_up: CancellationToken,
}

impl Slot {
    /// Runs the probe and commits its result. Commits nothing if the probe is cancelled.
    async fn probe_and_report(
        &self,
        tools: &Tools,
        probe: Arc<dyn Probe>,
        calm: Calm,
        silence: &Silence,
        mut permit: Option<Permit>,
    ) -> Probed {
        let (began, metrics) = (Instant::now(), &tools.reporter.metrics);
        metrics.lateness.observe(began.saturating_duration_since(self.due).as_secs_f64());
        let probing = self.given_up.run_until_cancelled(self.probe(tools, probe));
        let probing = release_if_slow(&mut permit, probing);
        let Some((finding, crashed)) = probing.await else { return Ok(Told::Nothing) };
        let check = CheckLabel { check: self.resource.spec.check.kind().to_owned() };
        metrics.duration.get_or_create(&check).observe(began.elapsed().as_secs_f64());
        let policy = &self.resource.spec.policy;
        // A panic message is reported only once the probe is parked.
        let broken = crashed.is_none().then(|| silence.broken_by(&finding, policy, tools.now()));
        let (body, told) = match broken.flatten() {
            Some(reason) => {
                let detail = reason.shown();
                warn!(resource = %self.resource.id(), "{detail}");
                (ReportBody::Unchecked { reason: reason.miss(), detail }, Told::Silence(reason))
            }
            None => {
                let body = body_of(&tools.reporter.shards, &self.resource, finding);
                let kind = Kind::of(&body);
                (body, kind.map_or(Told::Nothing, Told::Result))
            }
        };
        let news = calm.judge(policy, &body, tools.now());
        tools.reporter.commit(&self.resource, self.number, body, news).await;
        crashed.map_or(Ok(told), Err)
    }

    /// Returns the probe's result, and the panic message if it panicked.
    async fn probe(&self, tools: &Tools, probe: Arc<dyn Probe>) -> (Finding, Option<String>) {
        let timeout = self.resource.spec.timeout.as_duration();
        let probing = AssertUnwindSafe(tools.pool.run(probe, timeout, self.until));
        match probing.catch_unwind().await {
            Ok(finding) => (finding, None),
            Err(panic) => {
                let detail = format!("the probe crashed: {}", text_of(&*panic));
                warn!(resource = %self.resource.id(), detail, "a probe crashed");
                (Finding::Missed { reason: Miss::Crashed, detail: detail.clone() }, Some(detail))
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

/// Extracts the message of a panic.
fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("no panic message")
}

//! One actor per resource: holds its probe and the slot in flight.
//!
//! Invariant: at most one probe of a resource runs at a time, and each slot that it was asked
//! for ends in exactly one report, or is left to who leads next.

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

/// What a resource actor is told.
pub(crate) enum ResourceMessage {
    /// A slot of a schedule epoch is due; the next one is due at `until`.
    Run { epoch: u32, slot: u64, due: Instant, until: Instant, permit: Option<Permit> },
    /// The slot in flight has its end. Says how the probe ended, unless it was left out.
    Ended { probed: Option<Probed> },
    /// The resource was declared anew.
    Redeclared(Arc<Declared>),
    /// A test's way to see a crash.
    #[cfg(test)]
    Crash,
}

/// How a probe ended, or how it crashed.
pub(crate) type Probed = Result<Told, String>;

/// What was reported of a slot.
pub(crate) enum Told {
    /// A result of this kind.
    Result(Kind),
    /// Why the resource cannot be checked.
    Silence(Reason),
    /// Nothing that matters to the next slot.
    Nothing,
}

/// What every resource actor of a shard shares.
pub(crate) struct Tools {
    pub(crate) build_probe: BuildProbe,
    pub(crate) pool: Pool,
    pub(crate) reporter: Reporter,
}

/// How to start one.
pub(crate) struct ResourceArguments {
    pub(crate) resource: Arc<Declared>,
    pub(crate) tools: Arc<Tools>,
    /// Set where the actor itself kept crashing: it probes no more and says why.
    pub(crate) parked: Option<String>,
}

pub(crate) struct ResourceActor;

pub(crate) struct ResourceState {
    resource: Arc<Declared>,
    probe: Arc<dyn Probe>,
    /// Of a source: ends what feeds others.
    feeding: Option<DropGuard>,
    tools: Arc<Tools>,
    in_flight: Option<Flight>,
    /// The latest slot of this schedule epoch that it was asked for.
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
                // Of a schedule that is over, or told again: the slot is running, or it has its end.
            }
            ResourceMessage::Run { slot, due, until, .. } if state.in_flight.is_some() => {
                state.newest = Some(slot);
                // The probe before it ends with its own slot: at most a moment from now.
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
            ResourceMessage::Crash => panic!("a test asked for it"),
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
    /// Begins to feed what a source finds.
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
            // Another interval counts its slots anew, and those before it have their end.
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
            // Neither parked nor backing off leaves a slot without its end.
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

/// One slot of a resource, under way.
struct Slot {
    resource: Arc<Declared>,
    number: u64,
    due: Instant,
    until: Instant,
    given_up: CancellationToken,
}

impl Slot {
    /// Probes and commits what was found; nothing where the probe is given up.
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
        // What a panic says is told once the probe is parked.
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

    /// What the probe finds, and how it crashed, if it did.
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

/// Runs a probe. A slow target must not keep other checks from starting, so its permit goes early.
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

/// What a panic said.
fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("it does not say why")
}

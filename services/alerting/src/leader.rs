//! Main loop of the `meta` leader: decide which notifications are due, store that, send them, and store the outcomes.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use alerts::{Changes, LeaderRequest, Notification, Now, Outcome, Receipt};
use parking_lot::Mutex;
use raft::{KvChange, Leadership};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::sync::CancellationToken;
use tracing::{Instrument, debug, warn};

use crate::{
    Evaluations, Settings, Shared, external_store,
    extra_checks::ExtraChecks,
    finished, forward, heartbeat,
    incidents::{archive, selectors},
    last_delivery,
    leader_state::{LeaderState, store},
    on_call,
    records::{self, REQUESTS},
    rules, self_alerts,
    send::send,
    senders::Lease,
    steps::{self, HealthPass},
    unwind_on_panic, uptime,
};

/// Minimum time between two full passes.
const TICK: Duration = Duration::from_millis(250);
/// A pass that is shorter than this costs less than moving the other tasks to another thread.
const QUICK_PASS: Duration = Duration::from_millis(2);
/// Time for which a former leader tries to report the outcomes of its notifications. After that they have been sent
/// again anyway.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(12);

/// Clears the state that only a leader has, also after a panic.
struct TermGuard(Arc<Shared>);

impl Drop for TermGuard {
    fn drop(&mut self) {
        *self.0.evaluations.lock() = None;
        *self.0.stored.lock() = None;
        self.0.counts.reset_gauges();
    }
}

/// Runs for one term. A panic of a child task may leave the dispatcher half updated, so all of them start again from
/// the stored state.
pub(crate) async fn lead(shared: Arc<Shared>, leadership: Leadership, ended: CancellationToken) {
    let _guard = TermGuard(Arc::clone(&shared));
    let term = leadership.term;
    let elected = *shared.stored.lock().insert(Instant::now());
    // Once this entry is applied, so is everything that earlier leaders stored.
    let Some(time) = store(&shared, KvChange { term: Some(term), ..KvChange::default() }).await
    else {
        return;
    };
    let began = (time, Instant::now());
    tokio::task::block_in_place(|| shared.refresh());
    let mut settings = shared.settings.subscribe();
    let current = Arc::clone(&settings.borrow_and_update());
    let (dispatcher, undecodable) = steps::take_over(
        &shared.shards,
        &records::of_dispatcher(&shared.shards),
        &current,
        term,
        uuid::Uuid::new_v4().simple().to_string(),
        Now { time, wall: shared.shards.now() },
    );
    for key in undecodable {
        store::report_undecodable(&key);
    }
    *shared.evaluations.lock() = Some(Evaluations::stored(&shared));
    let leader = Arc::new(LeaderState {
        shared,
        dispatcher: Arc::new(Mutex::new(dispatcher)),
        caught_up: Mutex::default(),
        confirmed: Mutex::new(elected),
        term,
        began,
        is_local: false,
    });
    let (mut sends, mut receipts) = (JoinSet::new(), Vec::new());
    for generation in 0.. {
        let current = Arc::clone(&settings.borrow_and_update());
        if let Some(reason) = current.why_no_one_is_notified() {
            warn!(
                "no one will be notified of outages: {reason}; run `bellwether receiver create NAME URL`"
            );
        }
        let mut tasks = leader.start_tasks(&current, generation > 0);
        let still_leader = leader
            .dispatch_loop(&current, &settings, &mut tasks, (&mut sends, &mut receipts), &ended)
            .await;
        // No task may raise an alert from outdated settings.
        tasks.shutdown().await;
        if still_leader.is_none() {
            break;
        }
    }
    // Runs as a separate task, because this node may become leader again immediately.
    let (shared, is_stopping) = (Arc::clone(&leader.shared), leader.shared.stop.is_cancelled());
    let handover = tokio::spawn(hand_over(shared, sends, receipts).in_current_span());
    if is_stopping {
        let _ = handover.await;
    }
}

/// Reports delivery outcomes to the next leader, so that it does not send the notifications again.
async fn hand_over(shared: Arc<Shared>, mut sends: JoinSet<Receipt>, mut receipts: Vec<Receipt>) {
    while !(receipts.is_empty() && sends.is_empty()) {
        if receipts.is_empty() {
            receipts.extend(sends.join_next().await.and_then(Result::ok));
        }
        receipts.extend(std::iter::from_fn(|| sends.try_join_next()).flatten());
        if shared.shards.rules_version() < crate::FOLLOW_UP_RULES {
            for receipt in &mut receipts {
                receipt.outcome = receipt.outcome.clone().into_legacy();
            }
        }
        let (request, until) = (
            LeaderRequest::Receipts(std::mem::take(&mut receipts)),
            Instant::now() + HANDOVER_TIMEOUT,
        );
        // This node may be partitioned briefly.
        while shared.store_request(&request).await.is_err()
            && Instant::now() < until
            && !shared.stop.is_cancelled()
        {
            sleep(TICK).await;
        }
    }
}

impl LeaderState {
    /// Starts the background tasks for these settings.
    fn start_tasks(self: &Arc<Self>, settings: &Arc<Settings>, is_reload: bool) -> JoinSet<()> {
        let origins: BTreeSet<&str> = settings
            .rules
            .iter()
            .flat_map(|group| &group.rules)
            .map(|rule| &*rule.origin)
            .collect();
        let exists = |origin: &str| !origin.starts_with("rule/") || origins.contains(origin);
        let mut dispatcher = self.dispatcher.lock();
        let longest = settings
            .rules
            .iter()
            .map(|group| group.interval.unwrap_or(settings.evaluation_interval))
            .max();
        dispatcher.retain_origins(exists, longest.unwrap_or_default().times(2), self.now());
        dispatcher.reconfigure(&settings.dispatch, self.now());
        dispatcher.retry(is_reload);
        dispatcher.set_team_labels(selectors::team_labels(&self.shared.shards, settings));
        self.shared.counts.failing.lock().clear();
        self.shared.evaluations.lock().iter_mut().for_each(|all| {
            all.errors.retain(|origin, _| exists(origin));
            all.log_outages.retain(|origin, _| exists(origin));
            all.paused.retain(|origin| exists(origin));
        });
        let (mut tasks, both) = (JoinSet::new(), || (Arc::clone(self), Arc::clone(settings)));
        tasks.spawn(self_alerts::run(both()).in_current_span());
        tasks.spawn(crate::not_in_force::run(both()).in_current_span());
        tasks.spawn(uptime::watch_budgets(both()).in_current_span());
        tasks.spawn(heartbeat::run(both()).in_current_span());
        tasks.spawn(crate::polls::run(both()).in_current_span());
        tasks.spawn(archive::delete_expired(Arc::clone(self)).in_current_span());
        tasks.spawn(crate::incidents::eviction::run(Arc::clone(self)).in_current_span());
        tasks.spawn(on_call::delete_old(Arc::clone(self)).in_current_span());
        tasks.spawn(crate::schedule_history::run(Arc::clone(self)).in_current_span());
        tasks.spawn(rules::publish(both()).in_current_span());
        let dependencies = Arc::default();
        let watch = external_store::watch(
            Arc::clone(&self.shared),
            Arc::clone(settings),
            Arc::clone(&dependencies),
        );
        tasks.spawn(watch.in_current_span());
        for group in 0..settings.rules.len() {
            tasks.spawn(rules::run(both(), group, Arc::clone(&dependencies)).in_current_span());
        }
        let forwarded = forward::Source {
            shared: Arc::clone(&self.shared),
            settings: Arc::clone(settings),
            dispatcher: Arc::clone(&self.dispatcher),
            needs_quorum: true,
        };
        forwarded.spawn(&mut tasks);
        tasks
    }

    /// Runs until the settings change. Returns `None` when the term ends or the node stops.
    async fn dispatch_loop(
        &self,
        settings: &Arc<Settings>,
        newer: &tokio::sync::watch::Receiver<Arc<Settings>>,
        tasks: &mut JoinSet<()>,
        (sends, receipts): (&mut JoinSet<Receipt>, &mut Vec<Receipt>),
        ended: &CancellationToken,
    ) -> Option<()> {
        let shards = &self.shared.shards;
        let current_version = || {
            let of_records = records::dispatcher_version(shards).max(REQUESTS.version(shards));
            (of_records, shards.maintenance_version())
        };
        let mut version = None;
        let mut next = Instant::now();
        let (mut applied, mut health) = (shards.meta_applied(), HealthPass::default());
        let mut obsolete = last_delivery::obsolete(shards, settings);
        let mut was_quick = false;
        let mut extra_checks = ExtraChecks::default();
        let mut selectors = selectors::Watcher::default();
        let mut refreshed = None;
        while !newer.has_changed().ok()? {
            tokio::select! {
                () = ended.cancelled() => return None,
                () = sleep_until(next) => {}
                Some(joined) = tasks.join_next() => unwind_on_panic(joined)?,
                Some(sent) = sends.join_next() => receipts.extend(unwind_on_panic(sent)),
                Ok(()) = applied.changed() => if version == Some(current_version()) { continue },
            }
            // A change during the wait may already be acknowledged, so its former receivers must get no new alert.
            // The first pass does not look for one, or a stream of changes could hold back all pages.
            let revision = *applied.borrow();
            if version.is_some() && refreshed.replace(revision) != Some(revision) {
                self.shared.refresh_briefly().await;
            }
            if newer.has_changed().ok()? {
                break;
            }
            receipts.extend(std::iter::from_fn(|| finished(sends)));
            let is_new = version.replace(current_version()) != version;
            if selectors.may_have_changed(shards) {
                let team_labels = selectors::team_labels(shards, settings);
                self.dispatcher.lock().set_team_labels(team_labels);
            }
            extra_checks.record_finished(&mut health);
            let began = Instant::now();
            let mut decide = || self.decide(settings, &mut health, receipts, is_new, &mut next);
            let (notifications, mut changes) =
                if was_quick { decide() } else { tokio::task::block_in_place(decide) };
            was_quick = began.elapsed() < QUICK_PASS;
            extra_checks.start(&self.shared, &mut health);
            changes.live.append(&mut obsolete);
            changes.live.extend(last_delivery::records(shards, settings, receipts));
            let stored = self.store(changes).await;
            if stored.is_none() {
                // These attempts may have been stored, but were never made.
                let unsent = |notification: Notification| {
                    notification
                        .receipt
                        .with_outcome(Outcome::NotSent("the leader has changed".to_owned(), None))
                };
                receipts.extend(notifications.into_iter().map(unsent));
                return None;
            }
            receipts.clear();
            *self.shared.stored.lock() = Some(Instant::now());
            let lease = Lease { term: self.term, confirmed: *self.confirmed.lock() };
            for notification in notifications {
                let shared = Arc::clone(&self.shared);
                let sending = send(shared, Arc::clone(settings), notification, Some(lease));
                sends.spawn(sending.in_current_span());
            }
        }
        Some(())
    }

    fn decide(
        &self,
        settings: &Settings,
        health: &mut HealthPass,
        receipts: &[Receipt],
        is_new: bool,
        next: &mut Instant,
    ) -> (Vec<Notification>, Changes) {
        let (shards, began, now) = (&self.shared.shards, Instant::now(), self.now());
        let mut dispatcher = self.dispatcher.lock();
        for receipt in receipts {
            dispatcher.record_outcome(receipt, now);
        }
        let mut is_due = began >= *next;
        if is_new {
            is_due |= health.has_outdated_windows(shards);
            if dispatcher.read_silences(&records::of_silences(shards)) {
                debug!(silences = dispatcher.silences().count(), "a silence is new or changed");
                is_due = true;
            }
            for record in REQUESTS.records(shards, "") {
                // A request from a newer node waits for a leader that understands it.
                let Ok(request) = record.decode() else { continue };
                if let Err(reason) = archive::restore_for(&self.shared, &mut dispatcher, &request) {
                    warn!(%reason, "cannot read an archived incident; the request stays queued");
                    continue;
                }
                debug!(request = record.name(), "applying a request");
                dispatcher.apply_request(record.key().to_owned(), request, now);
            }
        }
        if is_due {
            let caught_up = self.caught_up.lock().clone();
            health.run(&mut dispatcher, shards, &caught_up, settings, now);
            self.shared.counts.update_gauges(&dispatcher);
            // Limits this loop to a fifth of one CPU when there are very many alerts.
            *next = Instant::now() + TICK.max(began.elapsed() * 4);
        }
        let notifications = dispatcher.due_notifications(&settings.dispatch, self.now());
        dispatcher.record_mentions(&|id| {
            Some(self.shared.shards.local_resource(&id.parse().ok()?)?.owner_labels().into_owned())
        });
        (notifications, dispatcher.take_changes())
    }
}

//! Main loop of the `meta` leader: decide, store the decisions, and only then respond and make calls.

use std::{collections::BTreeSet, time::Duration};

use alerts::Now;
use futures_util::{FutureExt, future::join_all};
use model::{Millis, ShardTime, Term, event::ACTION_RULES};
use raft::{Leadership, Shards};
use store::{Change, Record, Undecodable};
use tokio::{
    sync::{mpsc, watch},
    task::{JoinSet, block_in_place},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;
use tracing::{Instrument, debug, error};

use crate::{
    Actions, Run, State,
    freshness::StaleRules,
    ledger::{HEAD, Inputs, Ledger, RUNS},
    notify::Wanted,
    perform::StepResult,
    service::{MAX_QUEUED_REQUESTS, Queued},
    snapshot::{self, LocalInventory},
};

const TICK: Duration = Duration::from_millis(500);
/// If storing an intent takes longer, the leadership is confirmed again before the call.
const SLOW_WRITE: Duration = Duration::from_secs(2);
/// Time that a new leader waits for its replicas of the shards to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// Size at which changes are split into another log entry.
const MAX_ENTRY_BYTES: usize = 512 * 1_024;
/// Maximum number of concurrent preparations and inspections, and of concurrent publications.
const MAX_TASKS: usize = 32;

/// Leads for one term. Each run starts from the stored state.
pub(crate) async fn run(service: Actions, leadership: Leadership, ended: CancellationToken) {
    let leading = async {
        let mut queued = service.queued.lock().await;
        Leader::lead(&service, leadership.term, &mut queued).await;
        // Each attempt writes a log entry, and an unreadable record stays so.
        sleep(TICK * 10).await;
    };
    ended.run_until_cancelled(leading).await;
}

enum Completed {
    Prepared(StepResult),
    Inspected(StepResult),
    Published(usize),
}

/// Lives as long as one term.
struct Leader<'a> {
    service: &'a Actions,
    term: Term,
    began: (ShardTime, Instant),
    ledger: Ledger,
    stale_rules: StaleRules,
    tasks: JoinSet<(u64, Completed)>,
    /// The runs that are being prepared or inspected.
    reading: BTreeSet<u64>,
    publishing: BTreeSet<u64>,
    alerts: watch::Sender<Option<Wanted>>,
}

impl<'a> Leader<'a> {
    async fn lead(
        service: &'a Actions,
        term: Term,
        queued: &mut mpsc::Receiver<Queued>,
    ) -> Option<()> {
        let (mut configured, mut requests) = (service.configured.clone(), Vec::new());
        // A cluster that does not use actions writes nothing and never wakes up.
        if !HEAD.contains(&service.shards, "") && RUNS.count(&service.shards) == 0 {
            tokio::select! {
                true = configured.wait_for(|actions| !actions.is_empty()).map(|found| found.is_ok()) => {}
                _ = queued.recv_many(&mut requests, MAX_QUEUED_REQUESTS) => {}
            }
        }
        let (mut leader, mut completed) = (Self::load(service, term).await?, Vec::new());
        loop {
            let busy =
                leader.pass(std::mem::take(&mut requests), std::mem::take(&mut completed)).await?;
            // Leaves most of a CPU to the checks during an alert storm.
            sleep((busy * 4).min(TICK * 4)).await;
            tokio::select! {
                () = sleep(TICK) => {}
                _ = queued.recv_many(&mut requests, MAX_QUEUED_REQUESTS) => {}
                Some(task) = leader.tasks.join_next() => completed.push(task.ok()?),
            }
            requests
                .extend(std::iter::from_fn(|| queued.try_recv().ok()).take(MAX_QUEUED_REQUESTS));
            while let Some(task) = leader.tasks.try_join_next() {
                completed.push(task.ok()?);
            }
        }
    }

    async fn load(service: &'a Actions, term: Term) -> Option<Self> {
        let shards = &service.shards;
        while shards.rules_version() < ACTION_RULES {
            sleep(TICK).await;
        }
        // Once this entry is applied, so is everything that earlier leaders stored.
        let began = (write(service, term, Vec::new()).await, Instant::now());
        let _ = timeout(
            CATCH_UP_TIMEOUT,
            join_all(shards.shard_ids().map(|shard| shards.barrier(shard))),
        )
        .await;
        let ledger = load_ledger(shards)
            .inspect_err(
                |error| error!(%error, "no action runs, because a stored record is unreadable"),
            )
            .ok()?;
        let (alerts, wanted) = watch::channel(None);
        let notify = move |service: Actions| service.notify(wanted.clone());
        tokio::spawn(tasks::supervised("actions-alerts", service.clone(), notify));
        let (tasks, reading, publishing) = Default::default();
        let stale_rules = StaleRules::default();
        Some(Self { service, term, began, ledger, stale_rules, tasks, reading, publishing, alerts })
    }

    fn now(&self) -> Now {
        Now {
            time: self.began.0.plus(Millis::of(self.began.1.elapsed())),
            wall: self.service.shards.now(),
        }
    }

    /// Returns the time that deciding took, or `None` if the node is stopping.
    async fn pass(
        &mut self,
        requests: Vec<Queued>,
        completed: Vec<(u64, Completed)>,
    ) -> Option<Duration> {
        let (service, began) = (self.service, Instant::now());
        let (dispatcher, settings) = service.pager.local_state().await.ok()?;
        // A stop must not fall between an intent and its call.
        let deciding = service.calls.token();
        let (responses, calls) = block_in_place(|| {
            let now = self.now();
            let outage_ended = service.shards.meta_recovered_at();
            self.stale_rules.update(&settings, &service.pager.evaluations(), outage_ended, now);
            let inputs = Inputs {
                now,
                cluster: service.shards.cluster(),
                actions: &service.configured(),
                alerts: &snapshot::firing(&dispatcher, &settings, &self.stale_rules, now.wall),
                recommendations: &service.analyzer.local_recommendations(),
                inventory: &LocalInventory::new(&service.shards),
            };
            completed.into_iter().for_each(|(id, task)| self.complete(id, task, &inputs));
            // A request that has timed out may be from long ago.
            let waiting = requests.into_iter().filter(|(_, reply)| !reply.is_closed());
            let responses: Vec<_> = waiting
                .map(|(request, reply)| (reply, self.ledger.apply(request, &inputs)))
                .collect();
            (
                responses,
                if service.calls.is_closed() { Vec::new() } else { self.ledger.advance(&inputs) },
            )
        });
        let (busy, storing) = (began.elapsed(), Instant::now());
        self.store().await;
        // A process that was paused during the write may have been deposed since.
        if !calls.is_empty() && storing.elapsed() > SLOW_WRITE {
            write(service, self.term, Vec::new()).await;
        }
        for run in calls {
            debug!(run = run.call.run, action = run.call.action, "calling an action");
            service.calls.spawn(service.clone().execute(run).in_current_span());
        }
        drop(deciding);
        for (reply, response) in responses {
            let _ = reply.send(response);
        }
        self.spawn_tasks();
        let wanted = Some(service.wanted_alerts(&self.ledger));
        self.alerts.send_if_modified(|current| std::mem::replace(current, wanted) != *current);
        Some(busy)
    }

    fn complete(&mut self, id: u64, task: Completed, inputs: &Inputs<'_>) {
        match task {
            Completed::Prepared(result) => self.ledger.prepared(id, result, inputs),
            Completed::Inspected(result) => self.ledger.inspected(id, result, inputs),
            Completed::Published(count) => {
                self.publishing.remove(&id);
                return self.ledger.mark_published(id, count);
            }
        }
        self.reading.remove(&id);
    }

    async fn store(&mut self) {
        let (mut records, mut bytes) = (Vec::new(), 0);
        for (key, value) in self.ledger.take_changes() {
            bytes += key.len() + value.as_ref().map_or(0, |value| value.len());
            records.push((key, value));
            if bytes >= MAX_ENTRY_BYTES {
                write(self.service, self.term, std::mem::take(&mut records)).await;
                bytes = 0;
            }
        }
        if !records.is_empty() {
            write(self.service, self.term, records).await;
        }
    }

    /// Starts the work that is safe to repeat after a failover.
    fn spawn_tasks(&mut self) {
        let now = self.now().time;
        let claim = |busy: &mut BTreeSet<u64>, run: &Run| {
            (busy.len() < MAX_TASKS && busy.insert(run.call.run))
                .then(|| (self.service.clone(), run.clone()))
        };
        for run in self.ledger.runs() {
            let is_overdue = run.state == State::Running && now >= run.deadline.time;
            if (is_overdue || run.state == State::Preparing)
                && let Some((service, run)) = claim(&mut self.reading, run)
            {
                let reading = async move {
                    let task = if is_overdue {
                        Completed::Inspected(service.inspect(&run).await)
                    } else {
                        Completed::Prepared(service.prepare(&run).await)
                    };
                    (run.call.run, task)
                };
                self.tasks.spawn(reading.in_current_span());
            }
            if !run.unpublished.is_empty()
                && let Some((service, run)) = claim(&mut self.publishing, run)
            {
                let publishing = async move {
                    service.publish(&run).await;
                    (run.call.run, Completed::Published(run.unpublished.len()))
                };
                self.tasks.spawn(publishing.in_current_span());
            }
        }
    }
}

/// Fails on any undecodable record, because skipping it could lift a stop or a limit.
fn load_ledger(shards: &Shards) -> Result<Ledger, Undecodable> {
    let head = HEAD.try_get(shards, "")?.unwrap_or_default();
    let runs = RUNS.records(shards, "").iter().map(Record::decode).collect::<Result<_, _>>()?;
    Ok(Ledger::new(head, runs))
}

/// Stores records in a term. Retries until [`run`] drops the future at the end of that term.
async fn write(service: &Actions, term: Term, changes: Vec<Change>) -> ShardTime {
    loop {
        match store::write_in_term(&service.shards, term, changes.clone()).await {
            Ok(time) => return time,
            Err(_) => sleep(TICK).await,
        }
    }
}

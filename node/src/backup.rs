//! Scheduled backups: the `backup` section, and the loop that the leader of `meta` runs.
//!
//! Invariant: a scheduled time counts as done only once a backup that began after it is recorded as a success.

mod record;

use std::{
    path::PathBuf,
    sync::{Arc, atomic::Ordering::Relaxed},
    thread,
    time::Duration,
};

use api::ApiState;
use history::History;
use model::{
    Millis, Term,
    cron::{Calendar, MAX_SCHEDULE, decode_schedule, decode_time_zone},
    kind::{CustomType, Key, Table, ValueType},
};
use pager::Pager;
use raft::{Leadership, ProposeError, Shards};
use serde_json::{Value, json};
use store::{Collection, Limits, Prefix};
use tokio::{
    runtime::Handle,
    sync::{Semaphore, oneshot, watch},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::cli::scheduled_backup::{self, Control, LocalNode, Saved};
use record::{Record, STALL_TIMEOUT, Target};

/// The `backup` section.
pub(crate) const KEY: Key = Key::new(
    "backup",
    ValueType::Object(KEYS),
    "Scheduled backups, which one node makes for the whole cluster. Set it on every node. Off if absent.",
);

const KEYS: &[Key] = &[
    Key::new("schedule", ValueType::Text(MAX_SCHEDULE), "Cron schedule, such as `0 3 * * *`.")
        .required(),
    Key::new("time_zone", ValueType::Text(64), "Time zone of `schedule`. Default: UTC."),
    Key::new("destination", ValueType::Text(4_096), "A directory, or `s3://BUCKET/PREFIX`.")
        .required(),
    Key::new("keep", ValueType::Integer(1, 1_000), "Number of scheduled backups to retain.")
        .defaults_to("14"),
    Key::new(
        "age_recipient",
        RECIPIENTS,
        "Encrypts backups to this age public key (`age1…`), or to each in a list.",
    ),
];

const RECIPIENTS: ValueType = ValueType::Custom(&CustomType {
    read: read_recipients,
    schema: || {
        json!({
            "title": "string or list of strings",
            "anyOf": [{"type": "string"}, {"type": "array", "items": {"type": "string"}, "minItems": 1}],
        })
    },
});

/// The interval at which a running backup records its progress, and a waiting leader reads the clock, which may jump.
const TICK: Millis = Millis::from_secs(60);
/// Maximum time to wait for a cancelled backup to remove its files.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(60);

static RECORD: Collection<Record> = Collection::json(Prefix::ScheduledBackup, Limits::NONE);

/// The decoded `backup` section.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Settings {
    pub(crate) calendar: Calendar,
    /// A directory, or an S3 URL.
    pub(crate) destination: String,
    pub(crate) keep: usize,
    /// Sorted public keys; empty for no encryption.
    pub(crate) recipients: Vec<String>,
}

/// Decodes the section, and reports every problem.
pub(crate) fn decode(
    root: &Table<'_>,
    resolve_path: &dyn Fn(&str, &str) -> PathBuf,
) -> Option<Settings> {
    let table = root.table(KEY.name)?;
    let schedule = table.parse("schedule", decode_schedule);
    let time_zone = table.parse("time_zone", decode_time_zone);
    let destination = table.parse("destination", |value| {
        let written = value.as_str().unwrap_or_default();
        scheduled_backup::check_location(written)?;
        if written.contains("://") {
            return Ok(written.to_owned());
        }
        Ok(resolve_path(&table.at("destination"), written).display().to_string())
    });
    Some(Settings {
        calendar: Calendar::new(&schedule?, time_zone.as_deref()),
        destination: destination?,
        keep: table.value("keep"),
        recipients: table.value("age_recipient"),
    })
}

fn read_recipients(value: &Value) -> Result<Value, String> {
    let list = if value.is_array() { value.clone() } else { json!([value]) };
    let written = serde_json::from_value::<Vec<String>>(list).ok().filter(|keys| !keys.is_empty());
    let written =
        written.ok_or("expected a public key that starts with `age1`, or a list of them")?;
    scheduled_backup::normalize_recipients(&written).map(Value::from)
}

/// Makes backups whenever this node leads `meta`, and reports their failures, until `stop` is cancelled.
pub(crate) fn start(
    settings: watch::Receiver<Option<Settings>>,
    shards: &Shards,
    history: &History,
    pager: &Pager,
    api: ApiState,
    stop: &CancellationToken,
) {
    // Every node judges the record, so that a leader without the section is noticed too.
    let (configured, replica) = (settings.clone(), shards.clone());
    pager.watch_problems(move || {
        let Some(settings) = configured.borrow().clone() else { return Vec::new() };
        let record = RECORD.get(&replica, "").unwrap_or_default();
        Vec::from_iter(record.problem(&settings.calendar, replica.now()))
    });
    let node =
        LocalNode { shards: shards.clone(), history: history.clone(), runtime: Handle::current() };
    let scheduler = Scheduler { settings, node, api, thread: Arc::new(Semaphore::new(1)) };
    tokio::spawn(shards.while_leader("backups", stop, scheduler, lead));
}

#[derive(Clone)]
struct Scheduler {
    settings: watch::Receiver<Option<Settings>>,
    node: LocalNode,
    api: ApiState,
    /// Held by the thread of a backup. One that hangs on a mount cannot be killed, so no second one may start.
    thread: Arc<Semaphore>,
}

async fn lead(scheduler: Scheduler, leadership: Leadership, ended: CancellationToken) {
    let work = Box::pin(scheduler.run(leadership.term));
    if let Some(Err(error)) = ended.run_until_cancelled(work).await {
        warn!(%error, "cannot record the state of scheduled backups; retrying");
    }
}

impl Scheduler {
    /// Returns when the section is removed or a write fails, and is then started again.
    async fn run(mut self, term: Term) -> Result<(), ProposeError> {
        let is_configured = self.settings.wait_for(Option::is_some).await.is_ok();
        if !is_configured {
            return Ok(());
        }
        let shards = self.node.shards.clone();
        store::write_in_term(&shards, term, Vec::new()).await?;
        let mut record = RECORD.get(&shards, "").unwrap_or_default();
        let mut tried: Option<Settings> = None;
        loop {
            let settings = self.settings.borrow_and_update().clone();
            let Some(settings) = settings else { return Ok(()) };
            let now = shards.now();
            // A new target has no backup yet, and is best tested while its author is watching.
            let target = Target {
                destination: settings.destination.clone(),
                recipients: settings.recipients.clone(),
            };
            let is_new_target = record.target.as_ref().is_some_and(|last| *last != target);
            // Changed settings may fix a failure, so they skip the backoff.
            let has_changed = tried.as_ref().is_some_and(|tried| *tried != settings);
            let start = if is_new_target || has_changed && record.is_failing() {
                Some(now)
            } else {
                record.next_attempt(&settings.calendar, now)
            };
            let wait = start.map_or(TICK, |start| start.since(now).min(TICK));
            if wait > Millis(0) {
                tokio::select! {
                    () = sleep(wait.as_duration()) => {}
                    Ok(()) = self.settings.changed() => {}
                }
                continue;
            }
            record.target = Some(target);
            record.begin(self.node.shards.node_name(self.node.shards.node_id()), now);
            self.save(term, &record).await?;
            match self.attempt(term, &settings, &mut record).await {
                Ok(saved) => {
                    info!(backup = %saved.backup, "made a scheduled backup");
                    if let Some(reason) = &saved.retention_error {
                        warn!(%reason, "cannot delete old backups");
                    }
                    self.api.record_backup().await;
                    record.succeed(saved);
                }
                Err(reason) => {
                    warn!(%reason, "a scheduled backup failed; retrying");
                    record.fail(&reason, shards.now());
                }
            }
            self.save(term, &record).await?;
            tried = Some(settings);
        }
    }

    /// Runs a backup on a thread of its own, for as long as it makes progress. Dropping the future cancels it.
    async fn attempt(
        &self,
        term: Term,
        settings: &Settings,
        record: &mut Record,
    ) -> Result<Saved, String> {
        let Ok(Ok(permit)) =
            timeout(CANCEL_TIMEOUT, Arc::clone(&self.thread).acquire_owned()).await
        else {
            return Err(
                "an earlier backup still hangs; check the destination, or restart the node"
                    .to_owned(),
            );
        };
        let control = Arc::new(Control::default());
        let _cancel = control.cancel.clone().drop_guard();
        let (sender, mut outcome) = oneshot::channel();
        let work = {
            let (node, settings, control) =
                (self.node.clone(), settings.clone(), Arc::clone(&control));
            move || {
                let _permit = permit;
                let _ = sender.send(scheduled_backup::run(&node, &settings, &control));
            }
        };
        thread::Builder::new()
            .name("backup".to_owned())
            .spawn(work)
            .map_err(|error| format!("cannot start a thread: {error}"))?;
        let mut advanced = Instant::now();
        loop {
            if let Ok(outcome) = timeout(TICK.as_duration(), &mut outcome).await {
                return outcome
                    .unwrap_or_else(|_| Err("it panicked; see the node's log".to_owned()));
            }
            if control.has_advanced.swap(false, Relaxed) {
                advanced = Instant::now();
                record.active_at = self.node.shards.now();
                // The backup is worth more than this write, which the next tick repeats.
                let _ = self.save(term, record).await;
            } else if advanced.elapsed() >= STALL_TIMEOUT.as_duration() {
                let destination = &settings.destination;
                return Err(format!(
                    "it made no progress for {STALL_TIMEOUT}; check {destination}"
                ));
            }
        }
    }

    async fn save(&self, term: Term, record: &Record) -> Result<(), ProposeError> {
        store::write_in_term(&self.node.shards, term, vec![RECORD.put("", record)]).await.map(drop)
    }
}

#[cfg(test)]
#[expect(deprecated, reason = "`age-keygen` makes these keys by default")]
mod tests {
    use model::decode::Problems;

    use super::*;

    fn decoded(section: &Value) -> (Option<Settings>, Vec<String>) {
        const ROOT: &[Key] = &[KEY];
        let document = json!({"backup": section});
        let problems = Problems::default();
        let resolve_path = |_: &str, written: &str| PathBuf::from("/etc").join(written);
        let settings = decode(&Table::new(ROOT, &document, "", &problems).unwrap(), &resolve_path);
        (settings, problems.into_vec().into_iter().map(|problem| problem.pointer).collect())
    }

    #[test]
    fn one_recipient_equals_a_list_and_a_directory_is_resolved() {
        let key = age::x25519::Identity::generate().to_public().to_string();
        let expected = Settings {
            calendar: Calendar::new("@daily", None),
            destination: "/etc/b".to_owned(),
            keep: 14,
            recipients: vec![key.clone()],
        };
        for written in [json!(key), json!([key, key])] {
            let section =
                json!({"schedule": "@daily", "destination": "b", "age_recipient": written});
            assert_eq!(decoded(&section), (Some(expected.clone()), vec![]));
        }
    }

    #[test]
    fn each_invalid_key_is_reported() {
        for (key, value) in [
            ("schedule", json!("0 3 30 2 *")),
            ("time_zone", json!("Mars/Olympus")),
            ("destination", json!("gs://backups")),
            ("destination", json!("s3://key:password@backups")),
            ("keep", json!(0)),
            ("age_recipient", json!("age1typo")),
            ("age_recipient", json!([])),
        ] {
            let mut section = json!({"schedule": "@daily", "destination": "b"});
            section[key] = value;
            assert_eq!(decoded(&section).1, [format!("/backup/{key}")], "{section}");
        }
    }
}

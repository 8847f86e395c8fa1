//! One run of a check: loads its state, reads its input, and stores the state again.
//!
//! Invariant: the runs of one resource never overlap, and a run that outlasts its deadline still stores its findings.

use std::{
    io::ErrorKind,
    sync::Arc,
    time::{Duration, SystemTime},
};

use client::{ProbeError, file_threads::FileThreads};
use futures_util::future::BoxFuture;
use kit::{CheckContext, Probe, ProbeResult, Prober, Shared, conclude};
use model::{
    Metrics, Miss, Outcome, ResourceSpec, WallTime,
    details::{Details, Table},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tail::{Budget, Gap, Matcher, Redactor, Sample, Scan, files::Files, unix_millis};
use tokio::time::{Instant, timeout_at};

use crate::{
    Allow, Logs, Purpose,
    declared::{Input, LogCheck},
    journal::{self, Journal},
    state::State,
    syslog::Subscription,
    window::{Run, matching_lines, redacted},
};

/// At the default interval of 10 s, this sustains 25 MiB/s.
const MAX_RUN_BYTES: u64 = 256 << 20;
/// A test reads the last few hundred lines.
const TEST_BYTES: u64 = 64 << 10;

/// Separate from the threads of other checks, so that a flood does not delay their certificates and secrets.
static THREADS: FileThreads = FileThreads::new(8);
static TEST_THREADS: FileThreads = FileThreads::new(2);

pub(crate) struct LogProber {
    pub(crate) logs: Option<Arc<Logs>>,
    pub(crate) purpose: Purpose,
}

impl Prober for LogProber {
    type Check = LogCheck;

    fn new(_shared: Arc<Shared>) -> Self {
        Self { logs: None, purpose: Purpose::Test }
    }

    fn probe(&self, check: LogCheck, context: CheckContext<'_>) -> Result<Arc<dyn Probe>, String> {
        let logs = self.logs.clone().ok_or("only a running node or agent reads logs")?;
        let reader = Arc::new(Reader::new(logs, check, context.spec.clone())?);
        Ok(Arc::new(LogProbe { reader, purpose: self.purpose }))
    }
}

struct LogProbe {
    reader: Arc<Reader>,
    purpose: Purpose,
}

impl LogProbe {
    async fn run_for(&self, purpose: Purpose, deadline: Instant) -> ProbeResult {
        let reader = Arc::clone(&self.reader);
        let work = move || {
            // The other half is for the last chunk of each file, and for storing the state.
            let time = deadline.saturating_duration_since(Instant::now()) / 2;
            reader.run(purpose, unix_millis(SystemTime::now()), time)
        };
        let threads = if purpose == Purpose::Test { &TEST_THREADS } else { &THREADS };
        let detail =
            match timeout_at(deadline, threads.run(self.reader.spec.id.as_str(), work)).await {
                Ok(Ok(result)) => return result,
                Ok(Err(_)) => "the check crashed; see the node's log",
                Err(_) => "the log could not be read in time; look for a stuck disk or mount",
            };
        ProbeResult::Missed { reason: Miss::Crashed, detail: detail.to_owned() }
    }
}

impl Probe for LogProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(self.run_for(self.purpose, deadline))
    }

    fn run_unattended(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(self.run_for(Purpose::Unattended, deadline))
    }

    fn details(&self) -> Option<Arc<Details>> {
        self.reader.details.lock().clone()
    }
}

/// The blocking part of a probe.
pub(crate) struct Reader {
    logs: Arc<Logs>,
    check: LogCheck,
    spec: ResourceSpec,
    matcher: Matcher,
    redactor: Redactor,
    details: Mutex<Option<Arc<Details>>>,
}

impl Reader {
    pub(crate) fn new(
        logs: Arc<Logs>,
        check: LogCheck,
        spec: ResourceSpec,
    ) -> Result<Self, String> {
        let compile = |pattern: &Option<String>| pattern.as_deref().map(tail::compile).transpose();
        let matcher = Matcher {
            alert: compile(&check.alert)?,
            ignore: compile(&check.ignore)?,
            recover: compile(&check.recover)?,
            expect: compile(&check.expect)?,
            following_lines: check.following_lines,
        };
        let redactor = Redactor::new(check.redact.as_deref())?;
        Ok(Self { logs, check, spec, matcher, redactor, details: Mutex::default() })
    }

    /// Runs the check, and reads for at most `time`.
    pub(crate) fn run(&self, purpose: Purpose, now: u64, time: Duration) -> ProbeResult {
        let run = Run {
            check: &self.check,
            now,
            interval: self.spec.interval,
            failures: self.spec.policy.failures,
            is_attended: purpose == Purpose::Health,
        };
        let attempt = Attempt {
            reader: self,
            run,
            allow: self.logs.allow_for(&self.spec.id, &self.check.input, purpose),
            budget: Budget { bytes: MAX_RUN_BYTES, until: std::time::Instant::now() + time },
            scan: Scan::new(&self.matcher),
        };
        let result = if purpose == Purpose::Test { attempt.preview() } else { attempt.advance() };
        result.unwrap_or_else(|detail| {
            conclude(Err(ProbeError::missed(Miss::Secret, detail)), Metrics::default())
        })
    }
}

struct Attempt<'a> {
    reader: &'a Reader,
    run: Run<'a>,
    allow: Allow,
    budget: Budget,
    scan: Scan<'a>,
}

impl Attempt<'_> {
    /// Reads the recent lines. They do not fail the test, because the saved check starts after them.
    fn preview(mut self) -> Result<ProbeResult, String> {
        let since = self.run.now.saturating_sub(self.run.check.window.0);
        self.read(State::default(), since, TEST_BYTES);
        let Scan { problem, lines, matches, expected_at, samples, .. } = self.scan;
        if let Some(problem) = problem {
            return Err(problem);
        }
        let mut message = format!("{} among the last {lines}", matching_lines(matches));
        if self.run.check.expect.is_some() {
            let found = if expected_at.is_some() { "one" } else { "none" };
            message += &format!(", of which {found} is the expected line");
        }
        message += "; only new lines will count";
        if let Some(last) = samples.back().filter(|_| self.run.check.quote) {
            message += &format!("; last match: {}", self.reader.redactor.clean(&last.line));
        }
        Ok(conclude(Ok(Outcome::Passed { message }), Metrics::default()))
    }

    fn advance(mut self) -> Result<ProbeResult, String> {
        let Reader { logs, spec, redactor, details, .. } = self.reader;
        let now = self.run.now;
        let unusable = |error| {
            format!("cannot store the position in {}: {error}", logs.store.directory.display())
        };
        let stored = match logs.store.load(&spec.id) {
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                let reason = "the stored position was damaged, so lines may be missing".to_owned();
                self.scan.skipped(0, Gap { reason, is_loss: true });
                None
            }
            other => other.map_err(unusable)?,
        };
        let ran_at = stored.as_ref().map_or(now, |stored| stored.ran_at.min(now));
        let before = stored.map(|stored| stored.state).unwrap_or_default();
        let mut state = self.read(before.clone(), ran_at, 0);
        // A file server's clock may be wrong, but a line cannot be much older than the previous run.
        self.scan.expected_at = self.scan.expected_at.map(|at| at.max(ran_at));
        state.window.select(self.selection(), now);
        state.window.add(&self.run, &self.scan, redactor);
        if let Err(error) = logs.store.save(&spec.id, (state != before).then_some(&state), now) {
            self.scan.unreadable(unusable(error));
        }
        // `redact` may have changed since the lines were stored.
        for sample in &mut state.window.samples {
            *sample = redacted(sample, redactor);
        }
        let outcome = state.window.outcome(&self.run, &self.scan);
        let samples = state.window.samples.make_contiguous();
        *details.lock() = outcome.is_ok().then(|| Arc::new(describe(samples, now)));
        let mut metrics = state.window.metrics(now, &self.scan);
        let faults = state.window.faults(&self.run, &self.scan, redactor);
        if !faults.is_empty() {
            metrics.facts_mut().faults = faults;
        }
        Ok(conclude(Ok(outcome?), metrics))
    }

    /// Reads the input, and returns the state with the new position.
    fn read(&mut self, before: State, ran_at: u64, look_back: u64) -> State {
        let Run { check, now, .. } = self.run;
        let mut state = State { window: before.window, ..State::default() };
        let result = match &check.input {
            Input::Files(patterns) => {
                let files = Files {
                    patterns,
                    allowed: &self.allow.files,
                    allow_missing: check.allow_missing,
                    look_back,
                    now,
                    ran_at,
                    is_after_outage: self.run.is_long_after(ran_at),
                };
                let position = state.files.insert(before.files.unwrap_or_default());
                files.read(position, self.budget, &mut self.scan);
                Ok(())
            }
            Input::Journal(units) => {
                let journal =
                    Journal { units, check, allow: &self.allow, budget: self.budget, now };
                let position = before.journal.unwrap_or_else(|| journal::Position::at(ran_at));
                journal.read(state.journal.insert(position), &mut self.scan)
            }
            Input::Syslog(devices) => {
                state.syslog = before.syslog;
                self.subscription(devices).and_then(|subscription| {
                    let syslog = &self.reader.logs.syslog;
                    syslog.read(
                        &subscription,
                        &mut state.syslog,
                        look_back,
                        self.budget,
                        &mut self.scan,
                    )
                })
            }
        };
        if let Err(problem) = result {
            self.scan.unreadable(problem);
        }
        state
    }

    fn subscription(&self, devices: &[String]) -> Result<Subscription, String> {
        let labels = &self.reader.spec.labels;
        Subscription::new(devices, self.run.check.max_priority(), &self.allow, labels)
    }

    /// Describes the settings that select lines. They include the hidden devices, because another team may reuse an id.
    fn selection(&self) -> String {
        let check = self.run.check;
        let input = match &check.input {
            Input::Files(names) | Input::Journal(names) => json!(names),
            Input::Syslog(devices) => {
                json!([devices, self.subscription(devices).ok().map(|one| one.hidden())])
            }
        };
        json!([input, check.alert, check.ignore, check.expect, check.max_priority()]).to_string()
    }
}

fn describe(samples: &[Sample], now: u64) -> Details {
    let columns = [("time", ""), ("source", ""), ("line", "")];
    let mut table = Table::new("matches", "Last matching lines", &columns);
    for Sample { source, at, line, following } in samples.iter().rev() {
        table.push([json!(WallTime(now.min(*at).cast_signed())), json!(source), json!(line)]);
        for line in following {
            table.push([Value::Null, Value::Null, json!(line)]);
        }
    }
    Details {
        collected_at: WallTime(now.cast_signed()),
        facts: Vec::new(),
        tables: if samples.is_empty() { Vec::new() } else { vec![table] },
        notes: Vec::new(),
    }
}

//! Assesses the target of a check for security findings, in the background.
//!
//! Invariant: a check never waits for its assessment, and has at most one in flight.

use std::{sync::Arc, time::Duration};

use kit::findings::{Assessment, FindingStore, Verdict};
use model::{Millis, ResourceId, ResourceSpec};
use parking_lot::Mutex;
use tokio::{task::JoinHandle, time::Instant};

/// Time between two assessments, so that a check with a short interval shows a change within a minute.
const MIN_PERIOD: Duration = Duration::from_secs(30);
/// Renewing a result costs a write, so it stays valid for this long even with a short interval.
const MIN_VALIDITY: Millis = Millis::from_secs(3_600);

/// The verdict of each rule, by the rule's id.
pub(crate) type Verdicts = Vec<(&'static str, Verdict)>;

/// Runs and reports the assessments of one check.
pub(crate) struct Assessor {
    store: Arc<dyn FindingStore>,
    id: ResourceId,
    subject: String,
    valid_for: Millis,
    last: Mutex<Option<Run>>,
}

struct Run {
    started: Instant,
    task: JoinHandle<()>,
}

impl Assessor {
    /// `subject` distinguishes several targets of a check, and is usually empty.
    pub(crate) fn new(store: Arc<dyn FindingStore>, spec: &ResourceSpec, subject: &str) -> Self {
        Self {
            store,
            id: spec.id.clone(),
            subject: subject.to_owned(),
            valid_for: spec.interval.times(4).max(MIN_VALIDITY),
            last: Mutex::new(None),
        }
    }

    /// Calls `assess` if findings are enabled and an assessment is due, and reports the verdicts once it has finished.
    pub(crate) fn start_if_due<F>(&self, assess: impl FnOnce() -> F)
    where
        F: Future<Output = Verdicts> + Send + 'static,
    {
        let mut last = self.last.lock();
        let is_over = |run: &Run| run.task.is_finished() && run.started.elapsed() >= MIN_PERIOD;
        if !self.store.is_enabled() || !last.as_ref().is_none_or(is_over) {
            return;
        }
        // The handle retains the task's memory, but not that of a boxed future.
        let verdicts = Box::pin(assess());
        let store = Arc::clone(&self.store);
        let id = self.id.clone();
        let subject = self.subject.clone();
        let mut assessment = Assessment::new(&format!("target{subject}"), &[], self.valid_for);
        let task = tokio::spawn(async move {
            for (rule, verdict) in verdicts.await {
                assessment.rules.push(rule.to_owned());
                assessment.push(rule, &id, &subject, verdict);
            }
            store.report(&id, assessment);
        });
        *last = Some(Run { started: Instant::now(), task });
    }
}

/// A verdict that is expensive to obtain.
pub(crate) struct Cached {
    pub(crate) verdict: Verdict,
    until: Instant,
}

impl Cached {
    /// Caches a pass for `period`. Other verdicts expire sooner, because somebody may be waiting to see a fix.
    pub(crate) fn new(verdict: Verdict, period: Duration) -> Self {
        let period = if verdict == Verdict::Pass { period } else { Duration::from_secs(900) };
        Self { verdict, until: Instant::now() + period }
    }

    pub(crate) fn is_expired(&self) -> bool {
        self.until <= Instant::now()
    }
}

//! A check's runs and records, with a scripted probe and paused time.

use futures_util::future::BoxFuture;
use kit::{Shared, action::ActionContext, conclude};
use link::protocol::{FromAgent, Record};
use model::{Metrics, Millis, Outcome, ResourceId, ResourceType, WallTime};
use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::time::sleep;

use super::*;
use crate::{clock::Clock, outbox::Outbox, settings::Settings};

const LIMIT: Duration = Duration::from_secs(5);

/// Passes with the second at which it started.
struct Scripted {
    since: Instant,
    duration: Duration,
    starts: Mutex<Vec<u64>>,
}

impl Probe for Scripted {
    fn run(&self, _deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async {
            let second = self.since.elapsed().as_secs();
            self.starts.lock().push(second);
            sleep(self.duration).await;
            passed(second)
        })
    }
}

fn passed(second: u64) -> ProbeResult {
    conclude(Ok(Outcome::Passed { message: second.to_string() }), Metrics::default())
}

/// Asserts that the result is that of the run which began in this second.
fn assert_passed(result: &ProbeResult, second: u64) {
    let outcome = result.measured().map(|(outcome, _)| outcome);
    assert_eq!(outcome, Some(&Outcome::Passed { message: second.to_string() }));
}

/// A check with an interval of 30 s on a connected agent.
struct Fixture {
    check: Check,
    probe: Arc<Scripted>,
    recorder: Arc<Recorder>,
    outbox: Outbox,
    _directory: TempDir,
}

impl Fixture {
    fn start(duration: Duration) -> Self {
        let (directory, clock) = (tempfile::tempdir().unwrap(), Clock::default());
        let outbox = Outbox::open(directory.path().to_owned(), 1 << 20).unwrap();
        clock.set(WallTime(1_000_000));
        let recorder = Arc::new(Recorder::new(clock, outbox.clone()));
        recorder.connected();
        let settings = Settings::parse("{}").unwrap();
        let context = ActionContext { client: Arc::new(settings.client().unwrap()) };
        let context = Arc::new(Context {
            secrets: Vec::new(),
            actions: Arc::new(Actions { entries: Default::default(), context }),
            probes: Probes::new(Shared::new(settings.client().unwrap()), &[]),
            allow: Arc::new(settings.allow),
            recorder: Arc::clone(&recorder),
            diagnoses: Arc::default(),
            permits: Semaphore::new(1),
            stalls: tasks::stalls::Stalls::watch(),
        });
        let id = ResourceId::from_natural("service:a");
        let mut spec = ResourceSpec::fed(id, ResourceType::Service, "a", "");
        (spec.interval, spec.timeout) = (Millis::from_secs(30), Millis::of(LIMIT));
        let probe =
            Arc::new(Scripted { since: Instant::now(), duration, starts: Mutex::default() });
        let mut attempt = Attempt::new(&context, Arc::new(spec));
        attempt.probe = probe.clone();
        let check = Check::spawn(&context, attempt, true);
        Self { check, probe, recorder, outbox, _directory: directory }
    }

    async fn at(&self, second: u64) -> &Check {
        sleep_until(self.probe.since + Duration::from_secs(second)).await;
        &self.check
    }

    /// Returns the sorted starts of the next `count` or more uploaded results.
    async fn uploaded(&self, count: usize) -> Vec<u64> {
        let mut starts = Vec::new();
        while starts.len() < count {
            let FromAgent::Upload { number, records, .. } = self.outbox.next().await else {
                panic!()
            };
            for record in records {
                let Record::Result(result) = record else { panic!("{record:?}") };
                let Outcome::Passed { message } = result.outcome else { panic!("{result:?}") };
                starts.push(message.parse().unwrap());
            }
            self.outbox.ack(number);
        }
        starts.sort_unstable();
        starts
    }
}

#[tokio::test(start_paused = true)]
async fn every_slot_gets_one_run_with_or_without_requests() {
    let fixture = Fixture::start(Duration::ZERO);
    for second in [5, 35, 125, 155] {
        assert_passed(&fixture.at(second).await.request(LIMIT).await, second);
    }
    fixture.at(160).await.stop();
    fixture.at(300).await;
    assert_eq!(*fixture.probe.starts.lock(), [5, 35, 67, 97, 125, 155]);
    assert_eq!(fixture.uploaded(4).await, [5, 35, 67, 97], "responses may have been lost");
    fixture.recorder.disconnected();
    assert_eq!(fixture.uploaded(2).await, [125, 155]);
    assert_eq!(fixture.check.request(LIMIT).await, reassigned());
}

#[tokio::test(start_paused = true)]
async fn late_request_shares_the_run_in_progress() {
    let fixture = Fixture::start(Duration::from_secs(3));
    fixture.at(5).await.request(LIMIT).await;
    assert_passed(&fixture.at(38).await.request(LIMIT).await, 37);
    assert_eq!(*fixture.probe.starts.lock(), [5, 37]);
}

#[tokio::test(start_paused = true)]
async fn hung_probe_and_excess_requests_are_missed_not_failed() {
    let fixture = Fixture::start(Duration::from_secs(3_600));
    let request = async |second| match fixture.at(second).await.request(LIMIT).await {
        ProbeResult::Missed { reason, .. } => reason,
        other => panic!("{other:?}"),
    };
    let reasons = tokio::join!(request(1), request(2), request(3), request(4));
    assert_eq!(reasons, (Miss::Crashed, Miss::Crashed, Miss::Crashed, Miss::Overload));
}

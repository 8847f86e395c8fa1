//! Tests of late results.

use model::{
    HealthStatus::{Critical, Healthy, Unknown, Warning},
    Metrics, NodeId, ResourceSpec, ResourceType, WallTime,
    agent::LateResult,
    observation::SourceObservation,
    uptime::{Mark, timeline},
};

use super::*;
use crate::{
    command::{Backfill, FeedStatus, Proposal, SourceBatch, SourceUpdate, Stamp},
    state::JournalEntry,
    store::keys::Kind,
};

/// A shard whose wall clock equals its time, with the resource `a`, which the agent `edge` checks every second.
struct Site {
    log: Harness,
    now: u64,
}

impl Site {
    fn new(failures: u32) -> Self {
        let mut log = Harness::bootstrapped();
        log.state.journal_enabled = true;
        log.apply(Command::RaiseRules(model::health::RULES));
        log.declare("a");
        log.redeclare("a", |spec| {
            (spec.probe_agent, spec.policy.failures) = (Some("edge".to_owned()), failures);
        });
        Self { log, now: 0 }
    }

    fn due(&self, slot: u64) -> u64 {
        self.log.resource("a").state.ledger.epoch().due(slot).0
    }

    fn entry(&mut self, now: u64, commands: Vec<Command>) -> Vec<Reply> {
        self.now = now;
        let (wall, elapsed) = (WallTime(now.cast_signed()), now);
        let stamp =
            Stamp { node: NodeId(1), first_of_term: false, elapsed, boot: 1, boot_millis: 0, wall };
        self.log
            .entry(&Proposal { stamp, envelopes: commands.into_iter().map(Into::into).collect() })
    }

    /// Ends the next slots on time: `.` passes, `x` fails and `-` is missed.
    fn live(&mut self, slots: &str) {
        for slot in slots.chars() {
            let now = self.due(self.log.resource("a").state.ledger.next()) + 20;
            let observed_at = WallTime(now.cast_signed());
            let body = match slot {
                '-' => ReportBody::Missed { reason: Miss::NoProber },
                _ => ReportBody::Result {
                    outcome: outcome(slot),
                    metrics: Metrics::default(),
                    observed_at,
                },
            };
            let report = self.log.report_of("a", now, body);
            self.entry(now, vec![Command::Observe(vec![report])]);
        }
    }

    /// Results in the middle of consecutive slots.
    fn results(&self, first: u64, slots: &str) -> Vec<LateResult> {
        (first..).zip(slots.chars()).map(|(n, slot)| late("a", self.due(n) + 500, slot)).collect()
    }

    fn backfill(&mut self, results: &[LateResult]) -> Reply {
        self.entry(self.now, vec![command("edge", results)]).remove(0)
    }

    fn slots(&self) -> String {
        let mut slots = String::new();
        for run in self.log.runs("a") {
            assert_eq!(run.from, slots.len() as u64, "the runs have no gap or overlap");
            let slot = match run.ended {
                SlotResult::Ok => '.',
                SlotResult::Failed => 'x',
                SlotResult::Missed(_) => '-',
            };
            slots.extend((run.from..run.to).map(|_| slot));
        }
        slots
    }

    /// The start and status of each span since `from`.
    fn uptime(&self, id: &str, from: u64) -> Vec<(u64, HealthStatus)> {
        let first = self.log.keys.resource(Kind::Mark, &id.parse().unwrap());
        let marks: Vec<Mark> = self.log.records((first.clone(), crate::store::keys::after(&first)));
        let period = WallTime(from.cast_signed())..WallTime(self.now.cast_signed() + 1);
        let spans = timeline(&marks, &[], &period).into_iter();
        spans.map(|span| (span.time.start.0.unsigned_abs(), span.status)).collect()
    }

    fn journaled(&self) -> Vec<WallTime> {
        let entries: Vec<JournalEntry> =
            self.log.records((Keys::journal(1, 0), Keys::journal(2, 0)));
        entries.into_iter().flat_map(|entry| entry.late).map(|(at, _)| at).collect()
    }
}

fn outcome(slot: char) -> Outcome {
    match slot {
        '.' => Outcome::passed(),
        'w' => Outcome::warning("slow"),
        _ => Outcome::critical("refused"),
    }
}

fn late(id: &str, at: u64, slot: char) -> LateResult {
    let (at, metrics) = (WallTime(at.cast_signed()), Metrics::default().with("load", 1.0));
    LateResult { resource: id.parse().unwrap(), at, outcome: outcome(slot), metrics }
}

fn command(agent: &str, results: &[LateResult]) -> Command {
    let sources = vec![format!("source:{agent}").parse().unwrap()];
    Command::Backfill(Box::new(Backfill {
        agent: agent.to_owned(),
        sources,
        results: results.to_vec(),
    }))
}

#[test]
fn late_results_fill_slots_uptime_and_history_but_not_health_or_events() {
    let mut site = Site::new(2);
    site.live("..--------..");
    let (before, events) = (site.log.resource("a"), site.log.events());
    let results = site.results(2, "x.xxx...");
    assert_eq!(site.backfill(&results), Reply::Version(0));
    assert_eq!(site.slots(), "..x.xxx.....");
    let expected = [(site.due(1), Healthy), (site.due(5), Critical), (site.due(7), Healthy)];
    assert_eq!(site.uptime("a", site.due(1)), expected);
    assert_eq!(site.journaled(), results.iter().map(|result| result.at).collect::<Vec<_>>());
    let mut state = site.log.resource("a").state.clone();
    state.ledger = before.state.ledger.clone();
    assert_eq!((&state, site.log.events()), (&before.state, events));
    site.log.reload();
    site.live("x");
    assert_eq!(site.slots(), "..x.xxx.....x");
}

#[test]
fn results_that_a_later_one_has_overtaken_count_once() {
    let mut site = Site::new(1);
    site.live("..-----..");
    site.backfill(&site.results(2, ".."));
    site.backfill(&site.results(6, "."));
    for _ in 0..2 {
        site.backfill(&site.results(4, "xx"));
        assert_eq!(site.slots(), "....xx...");
        assert_eq!(site.journaled().len(), 5);
        let expected = [(site.due(1), Healthy), (site.due(4), Critical), (site.due(6), Healthy)];
        assert_eq!(site.uptime("a", site.due(1)), expected);
    }
}

#[test]
fn a_known_status_resumes_after_the_late_results() {
    let mut site = Site::new(1);
    site.live("..--..");
    site.backfill(&site.results(1, "x.xx"));
    assert_eq!(site.slots(), "...x..", "checked slots stay as they are");
    let expected = [(site.due(1), Healthy), (site.due(3), Critical), (site.due(4), Healthy)];
    assert_eq!(site.uptime("a", site.due(1)), expected);
    assert_eq!(site.journaled().len(), 2);
}

#[test]
fn a_slot_without_a_check_does_not_take_the_next_result() {
    let mut site = Site::new(1);
    site.live(".--x.");
    site.backfill(&[late("a", site.due(1) + 250, '.'), late("a", site.due(3) + 250, 'x')]);
    assert_eq!((&*site.slots(), site.journaled().len()), ("..-x.", 1));
}

#[test]
fn a_check_that_was_requested_in_the_first_half_of_its_slot_does_not_fill_the_next() {
    // The agent's own run may precede a late request. It dates both a quarter of an interval ahead.
    for own_runs in 0..2 {
        let mut site = Site::new(1);
        site.live("..-.");
        let results = [0, 499].map(|lateness| late("a", site.due(1) + lateness + 250, '.'));
        site.backfill(&results[1 - own_runs..]);
        assert_eq!((&*site.slots(), site.journaled()), ("..-.", vec![]));
    }
}

#[test]
fn semantics_30_a_resource_without_results_names_its_agent() {
    let mut site = Site::new(1);
    site.live(".-----");
    let reason = site.log.resource("a").state.health.reason();
    assert!(reason.starts_with("no result for 3s: agent edge is silent"), "{reason}");
}

#[test]
fn a_failure_from_before_the_outage_continues_at_once() {
    let mut site = Site::new(3);
    site.live("xxxx-----.");
    site.backfill(&site.results(4, "xxx.."));
    assert_eq!(site.uptime("a", site.due(3)), [(site.due(3), Critical), (site.due(7), Healthy)]);
}

#[test]
fn only_the_agent_that_runs_a_check_can_fill_it() {
    let mut site = Site::new(1);
    site.live(".--.");
    site.entry(site.now, vec![command("other", &site.results(1, ".."))]);
    assert_eq!((&*site.slots(), site.journaled()), (".--.", vec![]));
}

#[test]
fn a_result_waits_while_its_slot_may_get_a_current_one() {
    let mut site = Site::new(1);
    site.live(".-");
    let results = site.results(1, "xx");
    site.now = site.due(2) + 600;
    assert_eq!((site.backfill(&results), &*site.slots()), (Reply::Version(1), ".x"));
    site.now = site.due(2) + 3_100;
    assert_eq!((site.backfill(&results), &*site.slots()), (Reply::Version(0), ".xx"));
}

#[test]
fn results_fill_a_schedule_that_has_ended() {
    let mut site = Site::new(1);
    site.live(".---.");
    let results = site.results(1, "...");
    site.log.at(site.now).redeclare("a", |spec| spec.interval = Millis::from_secs(5));
    site.backfill(&results);
    assert_eq!(site.slots(), ".....");
}

#[test]
fn states_of_a_discovered_resource_replace_only_unknown_time() {
    let mut site = Site::new(1);
    let feed = |number, updates, error: Option<&str>| {
        let feeds = vec![FeedStatus { feed: "all".to_owned(), error: error.map(str::to_owned) }];
        let source = "source:edge".parse().unwrap();
        Command::Feed(Box::new(SourceBatch { source, epoch: 1, number, updates, feeds }))
    };
    let spec = ResourceSpec::fed("c".parse().unwrap(), ResourceType::Container, "c", "all");
    let seen = vec![SourceUpdate::Declared(spec.into(), SourceObservation::default())];
    site.entry(1_000, vec![feed(0, Vec::new(), None), feed(1, seen.clone(), None)]);
    site.entry(40_000, vec![feed(2, Vec::new(), Some("the agent is gone"))]);
    site.entry(400_000, vec![feed(3, seen, None)]);
    let states = [(30, 'w'), (60, 'x'), (90, '.'), (360, 'x'), (390, 'w')];
    let results = states.map(|(second, state)| late("c", second * 1_000, state));
    site.entry(500_000, vec![command("other", &results)]);
    assert_eq!(site.journaled(), []);
    site.backfill(&results[..2]);
    site.backfill(&results);
    let expected = [
        (1, Healthy),
        (40, Warning),
        (60, Critical),
        (90, Healthy),
        (180, Unknown),
        (360, Critical),
        (390, Warning),
        (400, Healthy),
    ];
    let found = site.uptime("c", 1_000);
    assert_eq!(found[..8], expected.map(|(second, status)| (second * 1_000, status)));
    assert_eq!(site.journaled().len(), results.len());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: proptest::test_runner::RngSeed::Fixed(46), ..ProptestConfig::default() })]
    #[test]
    fn jitter_batching_and_repeats_do_not_change_the_outcome(
        checks in prop::collection::vec((any::<bool>(), 0..100_u64), 1..20),
        offset in 0..1_000_u64,
        size in 1..8_usize,
        is_one_entry: bool,
    ) {
        let slots: String = checks.iter().map(|(passes, _)| if *passes { '.' } else { 'x' }).collect();
        let [mut whole, mut split] = [(); 2].map(|()| Site::new(2));
        let times = (2..).zip(&checks).map(|(slot, (_, jitter))| whole.due(slot) + offset + jitter);
        let results: Vec<_> = times.zip(slots.chars()).map(|(at, slot)| late("a", at, slot)).collect();
        for site in [&mut whole, &mut split] {
            site.live(&format!("..{}..", "-".repeat(checks.len() + 2)));
        }
        whole.backfill(&results);
        prop_assert_eq!(whole.slots()[2..].trim_start_matches('-').split('-').next().map(str::to_owned), Some(slots));
        let commands = results.chunks(size).chain(results.chunks(size + 1)).map(|part| command("edge", part));
        if is_one_entry {
            split.entry(split.now, commands.collect());
        } else {
            commands.for_each(|command| drop(split.entry(split.now, vec![command])));
        }
        prop_assert_eq!(split.log.runs("a"), whole.log.runs("a"));
        prop_assert_eq!(split.uptime("a", 0), whole.uptime("a", 0));
        prop_assert_eq!(split.journaled(), whole.journaled());
    }
}

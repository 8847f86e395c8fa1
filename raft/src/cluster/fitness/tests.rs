//! Histories of three nodes on a virtual clock.

use model::WallTime;

use super::{
    tracker::{META_QUIET_PERIOD, QUIET_PERIOD},
    *,
};
use crate::{cluster::survey::NodeReport, group::slowdown::Factor};

const SECOND: Duration = Duration::from_secs(1);
const CALM: Sample = Sample { cpu: Factor::ONE, has_contact: true };
const SLOW: Sample = Sample { cpu: Factor::MAX, ..CALM };
const CUT_OFF: Sample = Sample { has_contact: false, ..CALM };

struct World {
    now: Instant,
    trackers: [Tracker; 3],
}

impl World {
    fn new() -> Self {
        let now = Instant::now();
        let mut world = Self { now, trackers: std::array::from_fn(|_| Tracker::new(now)) };
        world.run(60 * SECOND, [CALM; 3]);
        world
    }

    fn run(&mut self, span: Duration, samples: [Sample; 3]) {
        let until = self.now + span;
        while self.now < until {
            self.now += SAMPLE_INTERVAL;
            for (tracker, sample) in self.trackers.iter_mut().zip(samples) {
                tracker.record(self.now, sample);
            }
        }
    }

    /// Runs a fault for three seconds, and then lets all nodes recover.
    fn flap(&mut self, samples: [Sample; 3]) {
        self.run(3 * SECOND, samples);
        self.run(3 * SECOND, [CALM; 3]);
    }

    fn restart(&mut self, index: usize) {
        self.trackers[index] = Tracker::new(self.now);
    }

    fn fitness(&self) -> Vec<Fitness> {
        let reports = (1..).map(NodeId).zip(&self.trackers).map(|(node, tracker)| {
            let report = NodeReport {
                node,
                groups: BTreeMap::new(),
                disk: None,
                move_lines: Vec::new(),
                rules: 0,
                started: WallTime(0),
                ready: true,
                move_details: Vec::new(),
                strain: tracker.strain(self.now),
            };
            (node, report)
        });
        let survey = Survey { reports: reports.collect(), ..Survey::default() };
        judge(&survey, &BTreeSet::new()).into_values().collect()
    }

    fn has_no_handicaps(&self) -> bool {
        self.fitness().iter().all(|fitness| fitness.handicaps.is_empty())
    }
}

#[test]
fn a_starved_node_gets_shards_after_a_quiet_period_and_meta_much_later() {
    let mut world = World::new();
    world.run(10 * SECOND, [SLOW, CALM, CALM]);
    assert_eq!(world.fitness()[0], Fitness::default(), "a burst");
    world.run(SECOND, [CALM; 3]);
    world.run(7 * SECOND, [SLOW, CALM, CALM]);
    assert_eq!(world.fitness()[0].handicaps, [Handicap::Starved]);
    world.run(QUIET_PERIOD / 2, [CALM; 3]);
    assert_eq!(world.fitness()[0].handicaps, [Handicap::Starved]);
    world.run(QUIET_PERIOD / 2, [CALM; 3]);
    assert_eq!(world.fitness()[0], Fitness { declines_meta: true, ..Fitness::default() });
    world.run(META_QUIET_PERIOD, [CALM; 3]);
    assert_eq!(world.fitness()[0], Fitness::default());
}

#[test]
fn nodes_that_are_about_equally_slow_have_no_handicap() {
    let busy = Sample { cpu: Factor::from_percent(250), ..CALM };
    for samples in [[SLOW; 3], [SLOW, SLOW, CALM], [SLOW, busy, busy]] {
        let mut world = World::new();
        world.run(60 * SECOND, samples);
        assert!(world.has_no_handicaps(), "{samples:?}");
        world.run(60 * SECOND, [CALM; 3]);
        assert!(world.has_no_handicaps(), "after {samples:?}");
    }
}

#[test]
fn pauses_and_elections_are_no_trouble() {
    let mut world = World::new();
    for _ in 0..3 {
        world.now += 60 * SECOND;
        world.run(SAMPLE_INTERVAL, [Sample { has_contact: false, ..SLOW }, CALM, CALM]);
        world.run(3 * SECOND, [CALM; 3]);
        world.run(3 * SAMPLE_INTERVAL, [CUT_OFF; 3]);
        world.run(3 * SECOND, [CALM; 3]);
    }
    assert_eq!(world.fitness(), vec![Fitness::default(); 3]);
}

#[test]
fn a_second_outage_within_the_quiet_period_is_flapping() {
    let mut world = World::new();
    world.flap([CUT_OFF, CALM, CALM]);
    world.run(QUIET_PERIOD, [CALM; 3]);
    world.flap([CUT_OFF, CALM, CALM]);
    assert_eq!(world.fitness()[0], Fitness { declines_meta: true, ..Fitness::default() });
    world.flap([CUT_OFF, CALM, CALM]);
    assert_eq!(world.fitness()[0].handicaps, [Handicap::Flapping]);
    assert_eq!(world.fitness()[1], Fitness::default());
    world.run(QUIET_PERIOD, [CALM; 3]);
    assert_eq!(world.fitness()[0].reason(), None);
}

#[test]
fn outages_that_peers_cause_are_no_handicap() {
    let mut world = World::new();
    for _ in 0..3 {
        world.run(3 * SECOND, [CUT_OFF; 3]);
        world.restart(1);
        world.restart(2);
        world.run(30 * SECOND, [CALM; 3]);
    }
    assert!(world.has_no_handicaps(), "both peers restart");
    assert_eq!(world.fitness()[1], Fitness::default(), "a restarted node may lead at once");

    let mut world = World::new();
    world.flap([CUT_OFF; 3]);
    world.flap([CUT_OFF; 3]);
    world.restart(2);
    world.run(30 * SECOND, [CALM; 3]);
    assert!(world.has_no_handicaps(), "one peer flaps while the other is down");
}

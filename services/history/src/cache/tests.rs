//! Compares cached with uncached results while a store changes at random.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use promql::QueryLimits;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use series::{
    Batch, DAY, Datum, Deletion, Histogram, Labels, NAME, Policy, Rollup, STALE, Scope, Store,
};
use tempfile::TempDir;

use super::*;

const MINUTE: i64 = 60_000;
const PER_STEP: &[&str] = &[
    "g",
    "mixed",
    "time() + step()",
    "timestamp(g offset 7m)",
    "rate(g[4m])",
    "rate(mixed[4m])",
    "sum by (zone) (increase(c_total[10m]))",
    "avg(mixed)",
    "max(mixed)",
    "stddev(avg_over_time(g[6m] offset 20m))",
    "topk(2, round(g))",
    "limitk(2, g)",
    "count(count by (zone) (g))",
    "count_values('v', round(g))",
    "max_over_time(sum(rate(c_total[3m]))[9m:70s] offset 1m)",
    "sum_over_time(max(mixed)[20s:15s])",
    "quantile(scalar(g{id='0'}) / 2.9, g)",
    "g / on (zone) (c_total > 2.9)",
    "g > 2 or c_total unless mixed",
    "absent(g{id='1'})",
    "predict_linear(g[8m], 60)",
    "histogram_quantile(0.5, mixed)",
    "label_replace(g, 'x', '$1', 'id', '(.*)')",
    "sort(g)",
];
const WHOLE: &[&str] = &[
    "g offset -9m",
    "g @ end()",
    "g - g @ start()",
    "g @ 86400",
    "max_over_time((g offset -5m)[3m:])",
    "max_over_time(g[range()])",
    "sum_over_time(g[10m:range() / 10])",
    "time() - start()",
    "topk(1, group by (zone) (g))",
    "stddev(sum by (zone) (g))",
    "last_over_time((g > 2.8 or -g)[2m:])",
    "info(g)",
];

struct World {
    store: Store,
    random: StdRng,
    now: i64,
    /// The contents of a block, to be restored later.
    backup: Option<Vec<u8>>,
    directory: TempDir,
}

impl World {
    fn new(seed: u64) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (store, random) = (Store::open(directory.path()).unwrap(), StdRng::seed_from_u64(seed));
        let mut world = Self { store, random, now: DAY - 80 * MINUTE, backup: None, directory };
        (0..60).for_each(|_| world.advance());
        world
    }

    fn advance(&mut self) {
        self.now += MINUTE;
        self.write(self.now);
    }

    /// Series come and go, and `mixed` alternates between floats and histograms.
    fn write(&mut self, time: i64) {
        let mut batch = Batch::default();
        for name in ["g", "c_total", "mixed"] {
            for id in (0..5).filter(|id| (time / (17 * MINUTE) + id) % 3 > 0) {
                let value = self.random.random_range(0.0..3.0);
                let datum = if name == "mixed" && (time / (25 * MINUTE) + id / 4) % 3 == 0 {
                    let positive = vec![(1, value)];
                    Datum::Histogram(Box::new(Histogram {
                        count: value,
                        positive,
                        ..Histogram::default()
                    }))
                } else {
                    Datum::Float(if value < 0.1 { STALE } else { value })
                };
                let (zone, id) = ((id % 3).to_string(), id.to_string());
                batch.push(
                    Labels::of([(NAME, name), ("id", &id), ("zone", &zone)]).view(),
                    time,
                    &datum,
                );
            }
        }
        self.store.append(&batch);
    }

    fn change(&mut self) {
        let past = self.now - self.random.random_range(0..120) * MINUTE / 2;
        let (store, retention) = (&self.store, self.now - past);
        let mut policy = Policy {
            retention,
            disk_bytes: u64::MAX,
            scratch_bytes: u64::MAX,
            late: 0,
            rollups: Vec::new(),
        };
        match self.random.random_range(0..20) {
            0..3 => self.write(past),
            3 => {
                let selectors = vec![promql::selector("{zone='1'}").unwrap()];
                store.delete(&[Deletion { selectors, range: past..=past + 9 * MINUTE }]).unwrap();
            }
            4 => drop(store.expire(self.now, &policy).unwrap()),
            kind @ (5 | 6) => {
                policy
                    .rollups
                    .extend((kind == 6).then_some(Rollup { after: 0, every: 10 * MINUTE }));
                store.purge(u64::MAX).unwrap();
                while store.compact(self.now, &policy, true).unwrap() {}
            }
            7 | 8 => {
                store.flush().unwrap();
                let block = store.valid_blocks(&(0..=self.now)).pop();
                let bytes = block.map(|block| block.bytes(0, usize::MAX).unwrap());
                if let Some(bytes) = std::mem::replace(&mut self.backup, bytes) {
                    let path = store.temp_path();
                    std::fs::write(&path, bytes).unwrap();
                    store.import_block(&path).unwrap();
                }
            }
            9 => drop(store.discard_unflushed()),
            10 => drop(store.evict_inactive(self.now + 59 * MINUTE, 500).unwrap()),
            _ => (0..3).for_each(|_| self.advance()),
        }
    }

    /// Returns a recent range, or at times the previous one.
    fn steps(&mut self, previous: Steps) -> Steps {
        let mut pick = |all: &[i64]| all[self.random.random_range(0..all.len())];
        let step = pick(&[1, 1, 1, 2]) * MINUTE;
        let end = (self.now / step - pick(&[0, 0, 1, 6, -3])) * step + pick(&[0, 0, 0, 0, 7_001]);
        let steps =
            Steps { start: end - pick(&[20, 20, 30]) * step, end: end + pick(&[0, 999]), step };
        if pick(&[0, 1, 2]) == 0 { previous } else { steps }
    }

    fn context(&self) -> QueryContext<'_> {
        let deadline = Instant::now() + Duration::from_secs(600);
        let bounds = QueryLimits {
            bytes: 1 << 30,
            deadline,
            cancelled: Arc::default(),
            lookback: 5 * MINUTE,
            scope: Scope::ALL,
        };
        QueryContext { store: &self.store, bounds, warnings: Vec::new(), remote: None, local: None }
    }
}

fn cache(capacity: usize) -> Cache {
    Cache::new(&CacheSettings { enabled: true, warm: false, redis: None }, 16 * capacity, "")
}

/// `Debug` distinguishes all floats, and makes NaN equal to itself.
fn text(result: Result<&Extent, &Error>) -> String {
    format!("{:?}", result.map(|extent| (&extent.series, &extent.annotations)))
}

/// Returns the number of results that reused steps from memory, and from an exported entry.
fn compare(seed: u64) -> [usize; 2] {
    let (mut world, cache, mut counts) = (World::new(seed), cache(1 << 26), [0; 2]);
    let mut exported = HashMap::<Key, String>::new();
    let mut steps = Steps { start: world.now - 20 * MINUTE, end: world.now, step: MINUTE };
    for round in 0..60 {
        world.change();
        steps = world.steps(steps);
        let (context, state) = (world.context(), (world.store.version().unwrap(), world.now));
        for query in PER_STEP.iter().chain(WHOLE) {
            let case = format!("BELLWETHER_SEED={seed}, round {round}: {query} over {steps:?}");
            let key = Key::new(query, &Scope::ALL, steps, context.bounds.lookback, world.now);
            let query = &Query::parse(query).unwrap();
            let evaluator = Evaluator { store: &world.store, query, limits: &context.bounds };
            let expected = text(evaluator.evaluate(steps).as_ref());
            let cached = cache.compute(&context, &key, steps, state);
            assert_eq!(text(cached.as_ref().map(|(entry, _)| &*entry.extent)), expected, "{case}");
            if let Some((imported, _)) =
                exported.get(&key).and_then(|value| evaluator.import("name", value, steps))
            {
                assert_eq!(text(Ok(&imported)), expected, "imported: {case}");
                counts[1] += 1;
            }
            let Ok((entry, reused)) = cached else { continue };
            counts[0] += usize::from(reused > 0);
            let value = evaluator.export("name", &entry, world.now - MINUTE);
            cache.store(&key, entry, (world.now, world.now));
            exported.extend(value.map(|value| (key, value)));
        }
    }
    counts
}

#[test]
fn cached_results_equal_uncached_ones_while_the_store_changes() {
    for seed in mutate::seeds(2) {
        let counts = compare(seed);
        assert!(counts.iter().all(|count| *count > 200), "seed {seed} reused only {counts:?}");
    }
}

#[test]
fn only_queries_that_depend_on_their_range_are_evaluated_as_a_whole() {
    for query in PER_STEP.iter().chain(WHOLE) {
        let dependence = Query::parse(query).unwrap().dependence();
        assert_eq!(dependence.is_per_step, PER_STEP.contains(query), "{query}");
    }
}

#[test]
fn an_entry_has_only_the_series_of_its_scope_whoever_computes_it() {
    let (world, cache) = (World::new(1), cache(1 << 26));
    let steps = Steps { start: world.now - 40 * MINUTE, end: world.now, step: MINUTE };
    let state = (world.store.version().unwrap(), world.now);
    for (scope, expected) in [("", 5), ("zone=1", 2), ("zone=2", 1), ("", 5)] {
        let key = Key::new("g", &scope.parse().unwrap(), steps, MINUTE, world.now);
        let (entry, _) = cache.compute(&world.context(), &key, steps, state).unwrap();
        assert_eq!(entry.extent.series.len(), expected, "{scope}");
        cache.store(&key, entry, (world.now, world.now));
    }
}

#[test]
fn a_full_cache_evicts_the_least_recently_used() {
    let (world, cache) = (World::new(1), cache(50_000));
    let steps = Steps { start: world.now - 20 * MINUTE, end: world.now, step: MINUTE };
    let is_cached = |number: i64, now| {
        let key = Key::new(&format!("g + {number}"), &Scope::ALL, steps, MINUTE, 0);
        let state = (world.store.version().unwrap(), now);
        let (entry, reused) = cache.compute(&world.context(), &key, steps, state).unwrap();
        cache.store(&key, entry, (now, now));
        reused > 0
    };
    for number in 0..100 {
        assert!(!is_cached(number, number) && is_cached(0, number));
        assert!(cache.bytes() <= 50_000);
    }
    assert!(is_cached(99, 100) && !is_cached(1, 100));
}

#[test]
fn a_damaged_store_has_no_version_and_its_repair_changes_everything() {
    let World { store, directory, .. } = World::new(1);
    store.flush().unwrap();
    let (before, block) = (store.version().unwrap(), store.valid_blocks(&(0..=DAY)).remove(0));
    let (mut bytes, copy) = (block.bytes(0, usize::MAX).unwrap(), store.temp_path());
    std::fs::write(&copy, &bytes).unwrap();
    bytes[10] ^= 1;
    std::fs::write(directory.path().join(block.name()), bytes).unwrap();
    assert!(!block.verify() && store.version().is_none());
    store.import_block(&copy).unwrap();
    assert_eq!(store.changed_from(before), i64::MIN);
}

use std::collections::BTreeMap;

use proptest::{prelude::*, test_runner::RngSeed};

use super::*;
use crate::{DAY, Histogram, Labels, Matcher, NAME, Operator, STALE, Samples};

const ALWAYS: std::ops::RangeInclusive<i64> = i64::MIN..=i64::MAX;

fn policy() -> Policy {
    Policy {
        retention: 30 * DAY,
        disk_bytes: u64::MAX,
        scratch_bytes: u64::MAX,
        late: 0,
        rollups: Vec::new(),
    }
}

fn put(store: &Store, name: &str, samples: impl IntoIterator<Item = (i64, f64)>) {
    let (labels, mut batch) = (Labels::of([(NAME, name)]), Batch::default());
    samples.into_iter().for_each(|(time, value)| batch.push_float(&labels, time, value));
    store.append(&batch);
}

/// Returns the samples of a metric, and true if none was corrupt.
fn read(store: &Store, name: &str) -> (Samples, bool) {
    let selection = store.select(&[Matcher::equal(NAME, name)], ALWAYS, usize::MAX).unwrap();
    let mut samples = Samples::default();
    selection
        .read(usize::MAX, |_, found| {
            std::mem::swap(&mut samples, found);
            Ok::<_, SelectionTooLarge>(())
        })
        .unwrap();
    (samples, selection.is_complete())
}

fn compact_all(store: &Store, now: i64, policy: &Policy) {
    while store.compact(now, policy, false).unwrap() {}
}

fn value() -> impl Strategy<Value = f64> {
    prop_oneof![
        200 => (-50_000..50_000).prop_map(|cents| f64::from(cents) / 100.0),
        1 => any::<u64>().prop_map(f64::from_bits),
        1 => prop::sample::select(vec![STALE, f64::NAN, -0.0, f64::INFINITY, 1e300, 9.3e18]),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: RngSeed::Fixed(31), ..ProptestConfig::default() })]

    #[test]
    fn samples_round_trip_bit_for_bit_through_flush_compaction_and_reopen(
        steps in prop::collection::vec((0..5, prop::collection::vec((-300_i64..300, value()), 0..300)), 1..10),
    ) {
        let directory = tempfile::tempdir().unwrap();
        let (mut store, mut expected) = (Store::open(directory.path()).unwrap(), BTreeMap::new());
        for (then, samples) in steps {
            for (time, value) in &samples {
                let retained = expected.entry(*time).or_insert(0);
                *retained = value.to_bits().max(*retained);
            }
            put(&store, "m", samples);
            if then > 0 {
                store.flush().unwrap();
            }
            match then {
                2 => compact_all(&store, DAY, &policy()),
                3 => store = Store::open(directory.path()).unwrap(),
                _ => store.remove_empty_series(),
            }
            let found: Vec<_> = read(&store, "m").0.floats().map(|(time, value)| (time, value.to_bits())).collect();
            prop_assert_eq!(found, expected.clone().into_iter().collect::<Vec<_>>());
        }
    }
}

#[test]
fn floats_and_histograms_of_several_days_are_all_stored() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path()).unwrap();
    let (labels, mut batch) = (Labels::of([(NAME, "m")]), Batch::default());
    let histogram = Histogram { count: 2.0, positive: vec![(1, 2.0)], ..Histogram::default() };
    for day in [0, 1, 3] {
        batch.push(labels.view(), day * DAY + 1, &Datum::Histogram(Box::new(histogram.clone())));
    }
    store.append(&batch);
    put(&store, "m", [(DAY, 1.0), (2 * DAY, 2.0)]);
    store.flush().unwrap();
    let (samples, _) = read(&Store::open(directory.path()).unwrap(), "m");
    assert_eq!((samples.times.len(), samples.histograms.len()), (2, 3));
    assert_eq!(*samples.histograms[2].1, histogram);
}

#[test]
fn five_minutes_of_frequent_scrapes_are_stored_exactly_in_under_two_bytes_per_sample() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path()).unwrap();
    let scrapes = |number: i32| {
        let value = move |step: i32| match number % 10 {
            0 => f64::from(step).sqrt(),
            1 | 2 => f64::from(step * step + number) / 100.0,
            _ => f64::from(number),
        };
        (0..60).map(move |step| (i64::from(step) * 5_000, value(step)))
    };
    for number in 0..100 {
        put(&store, &format!("m{number}"), scrapes(number));
    }
    store.flush().unwrap();
    let store = Store::open(directory.path()).unwrap();
    for number in 0..100 {
        let (samples, _) = read(&store, &format!("m{number}"));
        assert!(samples.floats().eq(scrapes(number)), "m{number}");
    }
    let usage = store.usage();
    assert!(usage.disk_bytes < 2 * usage.samples, "{} bytes", usage.disk_bytes);
}

#[test]
fn a_label_that_is_absent_has_the_empty_value() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut batch) = (Store::open(directory.path()).unwrap(), Batch::default());
    for zone in ["", "a", "ab"] {
        batch.push_float(&Labels::of([(NAME, "m"), ("zone", zone)]), 0, 1.0);
    }
    store.append(&batch);
    for (operator, value, expected) in [
        (Operator::Equal, "", &[""][..]),
        (Operator::NotEqual, "a", &["", "ab"]),
        (Operator::Matches, "a.*", &["a", "ab"]),
        (Operator::Matches, "a|", &["", "a"]),
        (Operator::MatchesNot, ".+", &[""]),
    ] {
        let matchers =
            vec![Matcher::new("zone", operator, value).unwrap(), Matcher::equal(NAME, "m")];
        let found = store.series(&[matchers], &ALWAYS, 10);
        assert_eq!(found.iter().map(|labels| labels.get("zone")).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn oldest_days_and_their_series_are_deleted_first() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path()).unwrap();
    for (day, name) in [(0, "ancient"), (39, "old"), (40, "new")] {
        put(&store, name, (0..10).map(|second| (day * DAY + second * 1_000, 1.0)));
    }
    store.flush().unwrap();
    assert_eq!((store.expire(40 * DAY, &policy()).unwrap(), store.usage().blocks), (0, 2));
    let tight = Policy { disk_bytes: store.usage().disk_bytes - 1, ..policy() };
    assert!(store.expire(40 * DAY, &tight).unwrap() > 0);
    store.remove_empty_series();
    assert_eq!(store.label_values(NAME, &[], &ALWAYS), ["new".to_owned()].into());
    put(&store, "heir", [(40 * DAY, 7.0)]);
    assert_eq!((read(&store, "heir").0.values, read(&store, "new").0.len()), (vec![7.0], 10));
}

#[test]
fn existing_series_accept_samples_at_the_memory_limit() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut batch) = (Store::open(directory.path()).unwrap(), Batch::default());
    put(&store, "known", [(0, 1.0)]);
    ["new", "known"]
        .into_iter()
        .for_each(|name| batch.push_float(&Labels::of([(NAME, name)]), 1, 2.0));
    assert_eq!(store.append_within(&batch, 1), 1);
    assert_eq!((read(&store, "known").0.len(), store.usage().series), (2, 1));
}

#[test]
fn parallel_decoding_preserves_order_and_reading_can_stop_early() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path()).unwrap();
    (100..400)
        .for_each(|count| put(&store, &format!("m{count}"), (0..count).map(|time| (time, 1.0))));
    let selection = store
        .select(&[Matcher::new(NAME, Operator::Matches, ".+").unwrap()], ALWAYS, usize::MAX)
        .unwrap();
    // Only the smaller series fit in the decoder threads' memory limit.
    for (max, expected) in [(50_000, (Ok(()), 300)), (150, (Err(SelectionTooLarge), 51))] {
        let mut counts = Vec::new();
        let read = selection.read(max, |_, samples| {
            counts.push(samples.len());
            Ok(())
        });
        assert_eq!((read, counts), (expected.0, (100..100 + expected.1).collect()));
    }
}

#[test]
fn rollup_retains_the_extremes_and_the_increase_of_a_counter() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path()).unwrap();
    let saw = |step: i64| (step * 15_000, (step % 47) as f64);
    put(&store, "hits_total", (0..2_000).map(saw));
    let grown = |values: &[f64]| {
        values
            .windows(2)
            .map(|two| if two[1] < two[0] { two[1] } else { two[1] - two[0] })
            .sum::<f64>()
    };
    let before = read(&store, "hits_total").0;
    store.flush().unwrap();
    compact_all(
        &store,
        9 * DAY,
        &Policy { rollups: vec![Rollup { after: DAY, every: 3_600_000 }], ..policy() },
    );
    let after = read(&store, "hits_total").0;
    assert!(after.len() < before.len() / 10 && after.values.contains(&46.0));
    assert_eq!(grown(&after.values), grown(&before.values));
}

/// Returns the count, the sum, and true if both are exact.
fn totals(store: &Store, range: std::ops::RangeInclusive<i64>) -> (f64, f64, bool) {
    let mut samples = read(store, "m").0;
    samples.retain(|time, _| range.contains(&time));
    let floats = (samples.times.as_slice(), samples.values.as_slice());
    let found = crate::RangeTotals::of(floats, &samples.summaries, &range);
    (found.count, found.sum, !found.is_incomplete && found.estimated == 0.0)
}

#[test]
fn counts_and_sums_survive_rollups_copies_and_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path()).unwrap();
    put(&store, "m", (0..2_000_i64).map(|step| (step * 15_000, (step % 47) as f64)));
    store.flush().unwrap();
    let second_hour = || 3_600_001..=7_200_000;
    let both = |store: &Store| [totals(store, ALWAYS), totals(store, second_hour())];
    let expected = both(&store);
    for every in [300_000, 3_600_000] {
        let copy = store.valid_blocks(&ALWAYS)[0].bytes(0, 1 << 20).unwrap();
        let policy = Policy { rollups: vec![Rollup { after: DAY, every }], ..policy() };
        compact_all(&store, 9 * DAY, &policy);
        assert_eq!(both(&store), expected);
        let path = store.temp_path();
        fs::write(&path, copy).unwrap();
        store.import_block(&path).unwrap();
        assert_eq!(both(&store), expected);
        compact_all(&store, 9 * DAY, &policy);
    }
    drop(store);
    let store = Store::open(directory.path()).unwrap();
    assert!(read(&store, "m").0.len() < 50);
    assert_eq!(both(&store), expected);
    let (count, _, is_exact) = totals(&store, 0..=1_799_999);
    assert!((count - 120.0).abs() < 1.0 && !is_exact, "{count}");
    store.delete(&[deletion("m", 60_000..=120_000)]).unwrap();
    assert!(!totals(&store, ALWAYS).2);
    assert_eq!(totals(&store, second_hour()), expected[1]);
}

#[test]
fn a_rollup_of_version_0_4_0_opens_and_stays_marked_as_incomplete() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("0_0.part");
    let mut writer = crate::block::BlockWriter::create(&path, 300_000, false).unwrap();
    let labels = Labels::of([(NAME, "m")]);
    writer.add((0, &labels), (&[0, 285_000][..], &[1.0, 2.0][..]), &[], &[]).unwrap();
    writer.finish().unwrap();
    let store = Store::open(directory.path()).unwrap();
    assert_eq!(totals(&store, ALWAYS), (2.0, 3.0, false));
    let rollups = vec![Rollup { after: DAY, every: 3_600_000 }];
    compact_all(&store, 9 * DAY, &Policy { rollups, ..policy() });
    assert_eq!(totals(&store, ALWAYS), (2.0, 3.0, false));
}

#[test]
fn flipped_byte_is_never_served_and_a_copy_repairs_it() {
    let (ours, theirs) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let peer = Store::open(theirs.path()).unwrap();
    put(&peer, "m", (0..100).map(|step| (step * 1_000, step as f64)));
    peer.flush().unwrap();
    let valid = peer.valid_blocks(&ALWAYS)[0].bytes(0, 1 << 20).unwrap();
    for position in 0..valid.len() {
        let directory = ours.path().join(position.to_string());
        let mut bytes = valid.clone();
        bytes[position] ^= 0x10;
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join("0_0.part"), bytes).unwrap();
        let store = Store::open(&directory).unwrap();
        let (samples, is_complete) = read(&store, "m");
        assert!(samples.is_empty() && !is_complete, "byte {position}");
        assert_eq!(store.corrupt_days(), [0..=DAY - 1], "byte {position}");
        let temp_path = store.temp_path();
        fs::write(&temp_path, &valid).unwrap();
        store.import_block(&temp_path).unwrap();
        store.mark_repaired(&(0..=DAY - 1)).unwrap();
        compact_all(&store, 0, &policy());
        let (samples, is_complete) = read(&store, "m");
        assert!(is_complete && samples.len() == 100 && store.corrupt_days().is_empty());
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
    }
}

fn deletion(name: &str, range: std::ops::RangeInclusive<i64>) -> Deletion {
    Deletion { selectors: vec![vec![Matcher::equal(NAME, name)]], range }
}

#[test]
fn deleted_samples_stay_deleted_and_later_writes_are_unaffected() {
    let steps: [fn(Store, &Path) -> Store; 3] = [
        |_, directory| Store::open(directory).unwrap(),
        |store, _| {
            compact_all(&store, 9 * DAY, &policy());
            store
        },
        |store, _| {
            assert!(store.purge(u64::MAX).unwrap());
            store
        },
    ];
    for order in [[0, 1, 2, 0], [1, 0, 2, 0], [2, 0, 1, 0]] {
        let directory = tempfile::tempdir().unwrap();
        let mut store = Store::open(directory.path()).unwrap();
        for name in ["secret", "part", "other"] {
            put(&store, name, [(1, 9.0), (2, 9.0), (DAY, 9.0)]);
        }
        store.flush().unwrap();
        put(&store, "secret", [(3, 9.0)]);
        store.delete(&[deletion("secret", ALWAYS), deletion("part", 2..=DAY)]).unwrap();
        put(&store, "part", [(2, 5.0)]);
        store.flush().unwrap();
        for step in order {
            assert_eq!(Vec::from_iter(store.label_values(NAME, &[], &ALWAYS)), ["other", "part"]);
            let values = ["secret", "part", "other"].map(|name| read(&store, name).0.values);
            assert_eq!(values, [vec![], vec![9.0, 5.0], vec![9.0; 3]]);
            store = steps[step](store, directory.path());
        }
        assert_eq!((store.usage().series, store.usage().samples), (2, 5));
    }
}

#[test]
fn eviction_takes_the_largest_inactive_metric_and_spares_active_series() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut batch) = (Store::open(directory.path()).unwrap(), Batch::default());
    put(&store, "yearly", [(0, 1.0)]);
    for id in 0..100 {
        let labels = Labels::of([(NAME, "burst"), ("id", &*id.to_string())]);
        batch.push_float(&labels, if id == 0 { DAY } else { 1_000 }, 1.0);
    }
    store.append(&batch);
    let before = store.usage().series_bytes;
    let evicted = store.evict_inactive(DAY, before / 2).unwrap();
    assert_eq!(Vec::from_iter(evicted.keys()), ["burst"]);
    assert!(store.purge(u64::MAX).unwrap());
    assert!((before / 3..before * 6 / 10).contains(&store.usage().series_bytes));
    store.evict_inactive(DAY, usize::MAX).unwrap();
    assert_eq!(Vec::from_iter(store.label_values("id", &[], &ALWAYS)), ["0"]);
}

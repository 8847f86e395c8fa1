//! Compares generated queries within a scope with the same queries on a store that has nothing else.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use bellwether_promql::{
    Error, Query, QueryLimits, QueryResult, Steps, StoreLabels, evaluate, restrict,
};
use series::{Batch, Labels, NAME, Scope, Store};

const MINUTE: i64 = 60_000;
const SELECTORS: &[&str] = &[
    "m",
    "sum",
    "only_bank",
    "m{}",
    "m{team='bank'}",
    "m{team=\"shop\",}",
    "m{team=''}",
    "m{team!~`s.*`}",
    "m # {\n {job='1'}",
    "{'m'}",
    "{job=~'.+'}",
];
/// `$` stands for an expression, and `§` for a selector.
const FORMS: &[&str] = &[
    "§ offset 2m",
    "§ @ 300",
    "rate(§[3m])",
    "absent(§)",
    "absent_over_time(§[2m])",
    "timestamp(§)",
    "-($)",
    "sum by (team) ($)",
    "count($)",
    "topk(scalar($), $)",
    "count_values('v', $)",
    "max_over_time(($)[4m:1m])",
    "label_replace($, 'team', 'bank', 'job', '.*')",
    "($) + on (job) group_left (team) ($)",
    "($) > bool ignoring (team) ($)",
    "($) / sum by (job, team) (§)",
    "sum without (job) ($) >=bool(sum by (team) (§))",
    "§ or $",
    "$ unless §",
    "vector(scalar($))",
    "info($)",
    "info($, {team=~'.*'})",
];

/// A linear congruential generator, with Knuth's constants for MMIX.
struct Random(u64);

impl Random {
    fn pick(&mut self, all: &[&'static str]) -> &'static str {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        all[(self.0 >> 33) as usize % all.len()]
    }

    fn expression(&mut self, depth: usize) -> String {
        let form = if depth == 0 { "§" } else { self.pick(FORMS) };
        let parts = form.chars().map(|found| match found {
            '$' => self.expression(depth - 1),
            '§' => self.pick(SELECTORS).to_owned(),
            _ => found.to_string(),
        });
        parts.collect()
    }
}

fn fill(store: &Store, scope: &Scope) {
    fill_as(store, scope, Labels::clone);
}

fn fill_as(store: &Store, scope: &Scope, stored: impl Fn(&Labels) -> Labels) {
    let mut batch = Batch::default();
    for (team, factor) in [("shop", 1), ("bank", 7), ("", 31)] {
        let names = ["m", "sum", "target_info", if team == "bank" { "only_bank" } else { "n" }];
        for (name, job) in names.into_iter().flat_map(|name| [(name, "1"), (name, "2")]) {
            let owner = if name == "target_info" { team } else { "" };
            let labels = Labels::of([(NAME, name), ("job", job), ("team", team), ("owner", owner)]);
            for step in (0..10).filter(|_| scope.includes(|name| labels.get(name))) {
                batch.push_float(&stored(&labels), step * MINUTE, (step * factor) as f64);
            }
        }
    }
    store.append(&batch);
}

/// Returns the value and the annotations, or the error.
fn outcome(store: &Store, text: &str, scope: &Scope) -> String {
    format!("{:?}", run(store, text, scope))
}

fn run(store: &Store, text: &str, scope: &Scope) -> Result<QueryResult, Error> {
    let limits = QueryLimits {
        bytes: 64 << 20,
        deadline: Instant::now() + Duration::from_secs(60),
        cancelled: Arc::default(),
        lookback: 5 * MINUTE,
        scope: scope.clone(),
    };
    let query = Query::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    let steps = Steps { start: 5 * MINUTE, end: 7 * MINUTE, step: MINUTE };
    evaluate(store, &query, steps, &limits)
}

#[test]
fn a_scope_hides_all_other_series_locally_and_in_remote_storage() {
    let seed = mutate::seed();
    let mut random = Random(seed);
    for scope in ["team=shop", "team!=bank", "team in (shop,x),job=1", "!team"] {
        let scope: Scope = scope.parse().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let [shared, alone] =
            ["shared", "alone"].map(|name| Store::open(&directory.path().join(name)).unwrap());
        fill(&shared, &Scope::ALL);
        fill(&alone, &scope);
        let mut sensitive = 0;
        for round in 0..200 {
            let text = random.expression(round % 4);
            let case = format!("BELLWETHER_SEED={seed}: {text} within {scope}");
            let expected = outcome(&alone, &text, &Scope::ALL);
            assert_eq!(outcome(&shared, &text, &scope), expected, "{case}");
            match restrict(&text, &scope, &StoreLabels::default()) {
                Ok(sent) => assert_eq!(outcome(&shared, &sent, &Scope::ALL), expected, "{case}"),
                Err(error) => assert!(text.contains("info("), "{case}: {error}"),
            }
            sensitive += usize::from(outcome(&shared, &text, &Scope::ALL) != expected);
        }
        assert!(sensitive > 50, "only {sensitive} queries would have read outside {scope}");
    }
}

#[test]
fn the_labels_of_an_external_store_change_no_result() {
    let seed = mutate::seed();
    let mut random = Random(seed);
    // The external label collides with that of the series and of the scope.
    let of_cluster = |cluster| StoreLabels {
        external: Labels::of([("team", cluster)]),
        added: Labels::of([("tenant_id", "default")]),
        reserved: Some("job"),
    };
    let directory = tempfile::tempdir().unwrap();
    let [local, remote] =
        ["local", "remote"].map(|name| Store::open(&directory.path().join(name)).unwrap());
    fill(&local, &Scope::ALL);
    for labels in ["shop", "other"].map(of_cluster) {
        fill_as(&remote, &Scope::ALL, |own| {
            let start = Labels::of(labels.external.iter().chain(labels.added.iter()));
            own.iter().fold(start, |all, (name, value)| all.with(&labels.stored_name(name), value))
        });
    }
    let restored = |store, text: &str, scope: &Scope, labels: &StoreLabels| {
        let all = run(store, text, scope).ok()?.value.into_series();
        let lines =
            all.iter().map(|one| format!("{} {:?}", labels.restore(&one.labels), one.samples));
        Some(std::collections::BTreeSet::from_iter(lines))
    };
    let labels = of_cluster("shop");
    for round in 0..400 {
        let scope = random.pick(&["", "team=shop", "!team"]).parse().unwrap();
        let text = random.expression(round % 4);
        // Ties depend on the order of the series.
        if text.contains("info(") || text.contains("topk(") {
            continue;
        }
        let sent = restrict(&text, &scope, &labels).unwrap();
        let expected = restored(&local, &text, &scope, &StoreLabels::default());
        assert_eq!(
            restored(&remote, &sent, &Scope::ALL, &labels),
            expected,
            "BELLWETHER_SEED={seed}: {sent}"
        );
    }
}

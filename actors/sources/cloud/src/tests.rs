//! Tests of a source with a mock provider and a paused clock.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::{BoxFuture, FutureExt, pending, ready};
use kit::{
    Finding, Probe,
    source::{Found, Listener, Look, Sight, Source},
};
use model::{
    Health, Outcome, Owner, Resource, ResourceId,
    health::Input,
    resource::{Identity, ResourceState},
    schedule::Epoch,
    slots::Ledger,
    spec::MAX_LABELS,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Asked, Caller, Cause, Clock, Gauge, Kind, Listing, Meter, Points, Provider, Quote, Scope,
    Series, State, Thing, Trouble,
    cost::Export,
    names,
    source::{Cloud, Watched},
    testing::settings,
};

/// Slightly longer than `refresh`.
const ROUND: Duration = Duration::from_secs(34);
const TTL: Duration = Duration::from_secs(121);

/// The mock response of a region.
#[derive(Clone)]
enum Says {
    These(Vec<Thing>),
    Some(Vec<Thing>),
    /// All resources, but with some health data missing.
    Unchecked(Vec<Thing>),
    No,
    Nothing,
    Nonsense,
}

#[derive(Default)]
struct Sky {
    regions: Mutex<BTreeMap<&'static str, Says>>,
    listed: Mutex<BTreeMap<String, usize>>,
    measured: AtomicUsize,
}

impl Provider for Arc<Sky> {
    fn accounts<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, Trouble>> {
        ready(Ok(vec!["a".to_owned()])).boxed()
    }

    fn scopes<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, Trouble>> {
        ready(Ok(self
            .regions
            .lock()
            .keys()
            .map(|region| Scope::new("a", region, "instances"))
            .collect()))
        .boxed()
    }

    fn declares(&self, scope: &Scope) -> bool {
        scope.region != "dropped"
    }

    fn list<'a>(
        &'a self,
        _: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, Trouble>> {
        *self.listed.lock().entry(scope.region.clone()).or_default() += 1;
        let fog = Trouble::new(Cause::Passing, "fog");
        match self.regions.lock()[scope.region.as_str()].clone() {
            Says::These(things) => ready(Ok(Listing::of(things))).boxed(),
            Says::Some(things) => {
                ready(Ok(Listing { gap: Some(fog), ..Listing::of(things) })).boxed()
            }
            Says::Unchecked(things) => {
                ready(Ok(Listing { gap: Some(fog), has_all: true, ..Listing::of(things) })).boxed()
            }
            Says::No => ready(Err(fog)).boxed(),
            Says::Nothing => pending().boxed(),
            Says::Nonsense => async { panic!("panic requested by the test") }.boxed(),
        }
    }

    fn gauges(&self) -> &'static [Gauge] {
        const ALL: &[Gauge] = &[
            Gauge::new(&["instance"], names::CPU, &[Series::mean("cpu")]),
            Gauge::new(&["instance"], names::NETWORK, &[Series::sum("in"), Series::sum("out")]),
            Gauge::new(&["instance"], names::MEMORY, &[Series::mean("absent")]),
        ];
        ALL
    }

    fn batch(&self, _: usize) -> usize {
        2
    }

    fn quote(&self, _: &Asked) -> Quote {
        Quote { calls: 1.0, dollars: 0.001 }
    }

    fn measure<'a>(
        &'a self,
        _: &'a Caller,
        asked: &'a Asked,
    ) -> BoxFuture<'a, Result<Points, Trouble>> {
        self.measured.fetch_add(1, Relaxed);
        let places =
            (0..asked.meters.len()).flat_map(|meter| (0..3).map(move |series| (meter, series)));
        ready(Ok(places.map(|place| (place, vec![30.0, 60.0])).collect())).boxed()
    }

    fn export<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Export, Trouble>> {
        pending().boxed()
    }
}

struct Deaf;

impl Listener for Deaf {
    fn changed(&self, _: ResourceId) {}

    fn turned(&self) {}
}

struct Bench {
    sky: Arc<Sky>,
    source: Watched,
    _watching: AbortOnDropHandle<()>,
}

impl Bench {
    async fn start(keys: &Value, regions: &[(&'static str, Says)], left: &[Arc<Resource>]) -> Self {
        let sky = Arc::new(Sky::default());
        sky.regions.lock().extend(regions.iter().cloned());
        let source = Watched {
            cloud: Cloud::new(Box::new(Arc::clone(&sky)), settings(keys), Clock::default()),
            has_threads: false,
        };
        source.inherit(left);
        let watched = source.clone();
        let watching =
            AbortOnDropHandle::new(tokio::spawn(async move { watched.watch(&Deaf).await }));
        sleep(Duration::from_secs(3)).await;
        Self { sky, source, _watching: watching }
    }

    async fn of(regions: &[(&'static str, Says)]) -> Self {
        Self::start(&json!({}), regions, &[]).await
    }

    async fn says(&self, region: &'static str, says: Says, span: Duration) {
        self.sky.regions.lock().insert(region, says);
        sleep(span).await;
    }

    /// Returns once a region has been listed again.
    async fn listed(&self, region: &str) {
        let before = self.sky.listed.lock()[region];
        while self.sky.listed.lock()[region] == before {
            sleep(Duration::from_secs(1)).await;
        }
    }

    fn look(&self, name: &str) -> Look {
        self.source.look(&Kind::Instance.id("a", name))
    }

    fn found(&self, name: &str) -> Found {
        let Look::There(found) = self.look(name) else { panic!("{name} is {:?}", self.look(name)) };
        *found
    }

    fn sight(&self, region: &str) -> Option<Sight> {
        self.source
            .feeds()
            .into_iter()
            .find(|feed| feed.name == format!("a/{region}/instances"))
            .map(|feed| feed.sight)
    }

    async fn outcome(&self) -> Outcome {
        let Finding::Concluded { outcome, .. } = self.source.run(Instant::now()).await else {
            panic!("the check has no outcome")
        };
        outcome
    }

    /// Returns a resource as the shards would store it.
    fn row(&self, name: &str) -> Arc<Resource> {
        let Found { spec, sighting, .. } = self.found(name);
        let mut health = Health::by(model::health::RULES);
        health.observe(&spec.policy, model::ShardTime(0), &Input::Seen(sighting.clone()));
        let identity = Identity {
            owner: Owner::Api,
            incarnation: Default::default(),
            generation: Default::default(),
            config_version: 0,
        };
        let state = ResourceState {
            health,
            metrics: sighting.metrics,
            last_updated: Default::default(),
            heard: Default::default(),
            pushed_at: None,
            health_since: Default::default(),
            sequence: Default::default(),
            changed: Default::default(),
            ledger: Ledger::new(Epoch {
                number: 0,
                start: Default::default(),
                interval: spec.interval,
                phase: Default::default(),
            }),
            suppressed_by: None,
            term: Default::default(),
            missed: None,
        };
        Arc::new(Resource { spec: Arc::new(spec), identity, state })
    }
}

fn instance(name: &str) -> Thing {
    let mut thing =
        Thing::new(Kind::Instance, Kind::Instance.id("a", name), name, Ok(State::well("running")));
    thing.meter = Some(Meter { class: "instance", ..Meter::default() });
    thing
}

fn these(names: &[&str]) -> Says {
    Says::These(names.iter().map(|name| instance(name)).collect())
}

#[tokio::test(start_paused = true)]
async fn a_region_that_fails_keeps_its_states_for_a_while_and_harms_no_other() {
    for (says, reason) in [
        (Says::No, "a in east: fog"),
        (Says::Nothing, "a in east: no response for 2m"),
        (Says::Nonsense, "panic while processing the response"),
    ] {
        let bench = Bench::of(&[("east", these(&["e"])), ("west", these(&["w"]))]).await;
        bench.says("east", says, ROUND * 2).await;
        assert_eq!(bench.sight("east"), Some(Sight::Sees));
        bench.says("west", these(&["w", "new"]), ROUND * 2).await;
        assert!(
            matches!(bench.sight("east"), Some(Sight::Blind(why)) if why.contains(reason)),
            "{:?}",
            bench.sight("east")
        );
        assert_eq!(bench.sight("west"), Some(Sight::Sees));
        assert!(
            bench.found("e").sighting.faults.is_empty()
                && bench.found("new").sighting.faults.is_empty()
        );
        assert!(matches!(
            bench.outcome().await,
            Outcome::Failed { severity: model::Severity::Warning, .. }
        ));
    }
}

#[tokio::test(start_paused = true)]
async fn a_source_that_sees_nothing_is_critical_and_recovers() {
    let bench = Bench::of(&[("east", Says::No)]).await;
    assert_eq!(bench.outcome().await, Outcome::critical("cannot list any resources: a in east: fog"));
    bench.says("east", these(&["e"]), ROUND).await;
    assert!(bench.outcome().await.is_passed());
}

#[tokio::test(start_paused = true)]
async fn a_resource_is_gone_after_two_whole_listings_without_it() {
    let bench = Bench::of(&[("east", these(&["a", "b"]))]).await;
    for (says, is_there) in [
        (these(&["a"]), true),
        (these(&["a", "b"]), true),
        (these(&["a"]), true),
        (Says::No, true),
        (Says::Some(vec![instance("a")]), true),
        (Says::Unchecked(vec![instance("a")]), false),
    ] {
        bench.says("east", says, Duration::ZERO).await;
        bench.listed("east").await;
        assert_eq!(bench.look("b") != Look::Gone, is_there);
    }
}

#[tokio::test(start_paused = true)]
async fn most_of_a_listing_vanishes_only_after_the_time_that_states_hold() {
    let bench = Bench::of(&[("east", these(&["a", "b", "c", "d", "e", "f"]))]).await;
    bench.says("east", these(&["a"]), ROUND * 3).await;
    assert_ne!(bench.look("f"), Look::Gone);
    sleep(ROUND * 2).await;
    assert_eq!(bench.look("f"), Look::Gone);
}

#[tokio::test(start_paused = true)]
async fn what_a_listing_with_a_gap_lacks_turns_unknown_and_is_never_removed() {
    let bench = Bench::of(&[("east", these(&["a", "b"]))]).await;
    bench.says("east", Says::Some(vec![instance("a")]), ROUND * 2).await;
    assert!(bench.found("b").sighting.faults.is_empty());
    sleep(TTL * 9).await;
    assert_eq!(
        bench.found("b").sighting.faults[0].reason,
        "a in east: fog; last known state: HEALTHY: running"
    );
    assert_eq!(bench.found("b").sighting.metrics.cpu_usage_percent, None);
    assert!(bench.found("a").sighting.faults.is_empty());
    bench.says("east", these(&["a", "b"]), ROUND).await;
    assert!(bench.found("b").sighting.faults.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_empty_region_is_asked_seldom_unless_somebody_has_named_it() {
    for (keys, times) in [(json!({}), 4..=5), (json!({"regions": ["east", "void"]}), 110..=130)] {
        let bench =
            Bench::start(&keys, &[("east", these(&["e"])), ("void", these(&[]))], &[]).await;
        sleep(Duration::from_secs(3_600)).await;
        let listed = bench.sky.listed.lock().clone();
        assert!(
            times.contains(&listed["void"]) && (110..=130).contains(&listed["east"]),
            "{listed:?}"
        );
        assert_eq!(bench.sight("void"), None, "an empty listing is not reported to the shards");
    }
}

#[tokio::test(start_paused = true)]
async fn a_takeover_removes_nothing_by_one_listing_and_pays_for_no_metrics_again() {
    let former = Bench::of(&[
        ("east", these(&["a", "b"])),
        ("dropped", these(&["d"])),
        ("closed", these(&["c"])),
    ])
    .await;
    let left = ["a", "b", "c", "d"].map(|name| former.row(name));
    let bench =
        Bench::start(&json!({"metrics": {"every": "1d"}}), &[("east", these(&["a"]))], &left).await;
    assert_eq!(
        (bench.look("b"), bench.look("d"), bench.sight("dropped")),
        (Look::Unsure, Look::Gone, Some(Sight::Sees))
    );
    assert_eq!(
        (bench.found("a").sighting.metrics.cpu_usage_percent, bench.sky.measured.load(Relaxed)),
        (Some(45.0), 0)
    );
    sleep(TTL).await;
    assert_eq!((bench.look("b"), bench.look("c")), (Look::Gone, Look::Unsure));
    assert!(
        matches!(bench.sight("closed"), Some(Sight::Blind(why)) if why.contains("no longer offers a/closed"))
    );
}

#[tokio::test(start_paused = true)]
async fn metrics_come_in_batches_and_what_is_missing_is_absent() {
    let bench = Bench::of(&[("east", these(&["a", "b", "c"]))]).await;
    let metrics = bench.found("c").sighting.metrics;
    assert_eq!(
        (metrics.cpu_usage_percent, metrics.network_io_bytes_per_sec, metrics.memory_usage_percent),
        (Some(45.0), Some(0.3), None)
    );
    assert_eq!(bench.sky.measured.load(Relaxed), 2);
    let Finding::Concluded { metrics, .. } = bench.source.run(Instant::now()).await else {
        panic!("the check has no outcome")
    };
    assert_eq!(metrics.get("usd_per_day"), Some(0.576), "two batches every five minutes");
}

#[tokio::test(start_paused = true)]
async fn resources_that_appear_when_the_money_is_spent_wait_for_the_next_day() {
    let keys = json!({"metrics": {"usd_per_day": 0.002, "every": "1d"}});
    let bench =
        Bench::start(&keys, &[("east", these(&["a", "b", "c"])), ("west", Says::No)], &[]).await;
    bench.says("east", these(&[]), ROUND).await;
    bench.says("west", these(&["w"]), ROUND * 3).await;
    assert_eq!(bench.sky.measured.load(Relaxed), 2);
    assert_eq!(
        bench.outcome().await,
        Outcome::warning("metrics are not read: a: today's budget (`metrics.usd_per_day`) is exhausted")
    );
}

#[tokio::test(start_paused = true)]
async fn ten_thousand_tags_are_selected_by_and_then_cut_to_what_a_resource_may_have() {
    let tagged = |name: &str, env: &str| {
        let many =
            (0..10_000).map(|n| (format!("k{n}"), "ü".repeat(if n == 0 { 5_000 } else { 1 })));
        let own = [("zenv", env), ("account", "forged"), ("", "nameless")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        Thing { tags: Some(many.chain(own).collect()), ..instance(name) }
    };
    let bench = Bench::start(
        &json!({"tags": "zenv=prod"}),
        &[("east", Says::These(vec![tagged("a", "prod"), tagged("b", "test")]))],
        &[],
    )
    .await;
    let labels = bench.found("a").spec.labels;
    let label = |key: &str| labels.get(key).map(|value| &**value);
    assert_eq!(
        (labels.len(), label("zenv"), label("account")),
        (MAX_LABELS, Some("prod"), Some("a"))
    );
    assert_eq!(
        (label("k0").map(|value| value.chars().count()), bench.look("b")),
        (Some(1_024), Look::Gone)
    );
}

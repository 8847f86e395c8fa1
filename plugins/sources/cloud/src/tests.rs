//! Tests of a source with a mock provider and a paused clock.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::{BoxFuture, FutureExt, pending, ready};
use kit::{
    Probe, ProbeResult,
    findings::{Assessment, FindingStore},
    source::{DiscoveredResource, FeedState, Listener, ResourceLookup, Source},
};
use model::{Outcome, Resource, ResourceId, health::Input, spec::MAX_LABELS};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    CallError, Caller, Clock, CloudResource, CostEstimate, ErrorClass, Kind, Listing,
    MetricMapping, MetricQuery, MetricTarget, PartialPoints, Provider, Scope, Series, State,
    cost::Export,
    findings::Reporter,
    firewall::{Exposure, Interface},
    names,
    source::{Cloud, CloudSource},
    testing::settings,
};

/// Slightly longer than `refresh`.
const ROUND: Duration = Duration::from_secs(34);
const TTL: Duration = Duration::from_secs(121);

/// The mock response of a region.
#[derive(Clone)]
pub(crate) enum RegionResponse {
    Complete(Vec<CloudResource>),
    Some(Vec<CloudResource>),
    /// All resources, but with some health data missing.
    Unchecked(Vec<CloudResource>),
    Fails,
    Hangs,
    Panics,
}

#[derive(Default)]
pub(crate) struct MockCloud {
    regions: Mutex<BTreeMap<&'static str, RegionResponse>>,
    listed: Mutex<BTreeMap<String, usize>>,
    pub(crate) measured: AtomicUsize,
    pub(crate) firewall_reads: AtomicUsize,
    /// If set, metric queries fail with this error.
    pub(crate) metrics_failure: Mutex<Option<CallError>>,
    /// If set, metric queries return this error and no data points.
    pub(crate) metrics_gap: Mutex<Option<CallError>>,
}

impl Provider for Arc<MockCloud> {
    fn accounts<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, CallError>> {
        ready(Ok(vec!["a".to_owned()])).boxed()
    }

    fn scopes<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, CallError>> {
        ready(Ok(self
            .regions
            .lock()
            .keys()
            .map(|region| Scope::new("a", region, "instances"))
            .collect()))
        .boxed()
    }

    fn is_configured(&self, scope: &Scope) -> bool {
        scope.region != "dropped"
    }

    fn list<'a>(
        &'a self,
        _: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, CallError>> {
        *self.listed.lock().entry(scope.region.clone()).or_default() += 1;
        let fog = CallError::new(ErrorClass::Transient, "fog");
        match self.regions.lock()[scope.region.as_str()].clone() {
            RegionResponse::Complete(resources) => ready(Ok(Listing::of(resources))).boxed(),
            RegionResponse::Some(resources) => {
                ready(Ok(Listing { partial_error: Some(fog), ..Listing::of(resources) })).boxed()
            }
            RegionResponse::Unchecked(resources) => ready(Ok(Listing {
                partial_error: Some(fog),
                has_all: true,
                ..Listing::of(resources)
            }))
            .boxed(),
            RegionResponse::Fails => ready(Err(fog)).boxed(),
            RegionResponse::Hangs => pending().boxed(),
            RegionResponse::Panics => async { panic!("panic requested by the test") }.boxed(),
        }
    }

    fn exposures<'a>(
        &'a self,
        _: &'a Caller,
        _: &'a [Interface],
    ) -> BoxFuture<'a, Result<Vec<Exposure>, CallError>> {
        self.firewall_reads.fetch_add(1, Relaxed);
        ready(Err(CallError::new(ErrorClass::Denied, "denied"))).boxed()
    }

    fn metric_mappings(&self) -> &'static [MetricMapping] {
        const ALL: &[MetricMapping] = &[
            MetricMapping::new(&["instance"], names::CPU, &[Series::mean("cpu")]),
            MetricMapping::new(
                &["instance"],
                names::NETWORK,
                &[Series::sum("in"), Series::sum("out")],
            ),
            MetricMapping::new(&["instance"], names::MEMORY, &[Series::mean("absent")]),
        ];
        ALL
    }

    fn batch_size(&self, _: usize) -> usize {
        2
    }

    fn estimate_cost(&self, _: &MetricQuery) -> CostEstimate {
        CostEstimate { calls: 1.0, dollars: 0.001 }
    }

    fn query_metrics<'a>(
        &'a self,
        _: &'a Caller,
        query: &'a MetricQuery,
    ) -> BoxFuture<'a, Result<PartialPoints, CallError>> {
        self.measured.fetch_add(1, Relaxed);
        if let Some(error) = self.metrics_failure.lock().clone() {
            return ready(Err(error)).boxed();
        }
        if let Some(error) = self.metrics_gap.lock().clone() {
            return ready(Ok((crate::Points::new(), Some(error)))).boxed();
        }
        let places = (0..query.meters.len())
            .flat_map(|metric_target| (0..3).map(move |series| (metric_target, series)));
        let points = places.map(|place| (place, vec![30.0, 60.0])).collect();
        ready(Ok((points, None))).boxed()
    }

    fn export<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Export, CallError>> {
        pending().boxed()
    }
}

struct NoopListener;

impl Listener for NoopListener {
    fn changed(&self, _: ResourceId) {}

    fn feed_changed(&self) {}
}

#[derive(Default)]
pub(crate) struct MockFindings {
    pub(crate) is_enabled: AtomicBool,
    pub(crate) last: Mutex<Option<Assessment>>,
}

impl FindingStore for MockFindings {
    fn is_enabled(&self) -> bool {
        self.is_enabled.load(Relaxed)
    }

    fn report(&self, _: &ResourceId, assessment: Assessment) {
        *self.last.lock() = Some(assessment);
    }
}

pub(crate) struct Fixture {
    pub(crate) findings: Arc<MockFindings>,
    pub(crate) provider: Arc<MockCloud>,
    pub(crate) source: CloudSource,
    _watching: AbortOnDropHandle<()>,
}

impl Fixture {
    pub(crate) async fn start(
        keys: &Value,
        regions: &[(&'static str, RegionResponse)],
        left: &[Arc<Resource>],
    ) -> Self {
        let provider = Arc::new(MockCloud::default());
        provider.regions.lock().extend(regions.iter().cloned());
        let findings = Arc::new(MockFindings::default());
        let reporter = Reporter { store: findings.clone(), source: ResourceId::of_source("prod") };
        let source = CloudSource {
            cloud: Cloud::new(
                Box::new(Arc::clone(&provider)),
                settings(keys),
                Clock::default(),
                Some(reporter),
            ),
            use_cloud_runtime: false,
        };
        source.inherit(left);
        let cloud_source = source.clone();
        let watching =
            AbortOnDropHandle::new(tokio::spawn(
                async move { cloud_source.watch(&NoopListener).await },
            ));
        sleep(Duration::from_secs(3)).await;
        Self { findings, provider, source, _watching: watching }
    }

    pub(crate) async fn of(regions: &[(&'static str, RegionResponse)]) -> Self {
        Self::start(&json!({}), regions, &[]).await
    }

    pub(crate) async fn set_response(
        &self,
        region: &'static str,
        response: RegionResponse,
        span: Duration,
    ) {
        self.provider.regions.lock().insert(region, response);
        sleep(span).await;
    }

    /// Returns once a region has been listed again.
    async fn listed(&self, region: &str) {
        let before = self.provider.listed.lock()[region];
        while self.provider.listed.lock()[region] == before {
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// Looks up an id, or the name of an instance.
    fn look(&self, name: &str) -> ResourceLookup {
        let id = name.contains(':').then(|| ResourceId::from_natural(name));
        self.source.lookup(&id.unwrap_or_else(|| Kind::Instance.id("a", name)))
    }

    pub(crate) fn found(&self, name: &str) -> DiscoveredResource {
        let ResourceLookup::Present(found) = self.look(name) else {
            panic!("{name} is {:?}", self.look(name))
        };
        *found
    }

    fn sight(&self, region: &str) -> Option<FeedState> {
        self.source
            .feeds()
            .into_iter()
            .find(|feed| feed.name == format!("a/{region}/instances"))
            .map(|feed| feed.state)
    }

    pub(crate) async fn outcome(&self) -> Outcome {
        let ProbeResult::Concluded { outcome, .. } = self.source.run(Instant::now()).await else {
            panic!("the check has no outcome")
        };
        outcome
    }

    /// Returns a resource as the shards would store it.
    pub(crate) fn row(&self, name: &str) -> Arc<Resource> {
        let DiscoveredResource { spec, sighting, .. } = self.found(name);
        let mut row = Resource::detached(Arc::new(spec));
        row.state.metrics = sighting.metrics.clone();
        row.state.health.observe(&row.spec.policy, model::ShardTime(0), &Input::Seen(sighting));
        Arc::new(row)
    }
}

pub(crate) fn instance(name: &str) -> CloudResource {
    let mut resource = CloudResource::new(
        Kind::Instance,
        Kind::Instance.id("a", name),
        name,
        Ok(State::healthy("running")),
    );
    resource.metric_target = Some(MetricTarget { class: "instance", ..MetricTarget::default() });
    resource
}

pub(crate) fn complete(names: &[&str]) -> RegionResponse {
    RegionResponse::Complete(names.iter().map(|name| instance(name)).collect())
}

#[tokio::test(start_paused = true)]
async fn failing_region_retains_states_until_ttl_and_does_not_affect_others() {
    for (response, reason) in [
        (RegionResponse::Fails, "a in east: fog"),
        (RegionResponse::Hangs, "a in east: no response for 2m"),
        (RegionResponse::Panics, "panic while processing the response"),
    ] {
        let fixture = Fixture::of(&[("east", complete(&["e"])), ("west", complete(&["w"]))]).await;
        fixture.set_response("east", response, ROUND * 2).await;
        assert_eq!(fixture.sight("east"), Some(FeedState::Synced));
        fixture.set_response("west", complete(&["w", "new"]), ROUND * 2).await;
        assert!(
            matches!(fixture.sight("east"), Some(FeedState::Failed(error)) if error.contains(reason)),
            "{:?}",
            fixture.sight("east")
        );
        assert_eq!(fixture.sight("west"), Some(FeedState::Synced));
        assert!(
            fixture.found("e").sighting.faults.is_empty()
                && fixture.found("new").sighting.faults.is_empty()
        );
        assert!(matches!(
            fixture.outcome().await,
            Outcome::Failed { severity: model::Severity::Warning, .. }
        ));
    }
}

#[tokio::test(start_paused = true)]
async fn source_without_any_listing_is_critical_and_recovers() {
    let fixture = Fixture::of(&[("east", RegionResponse::Fails)]).await;
    assert_eq!(
        fixture.outcome().await,
        Outcome::critical("cannot list any resources: a in east: fog")
    );
    fixture.set_response("east", complete(&["e"]), ROUND).await;
    assert!(fixture.outcome().await.is_passed());
}

#[tokio::test(start_paused = true)]
async fn resource_is_removed_after_two_complete_listings_without_it() {
    let fixture = Fixture::of(&[("east", complete(&["a", "b"]))]).await;
    for (response, is_there) in [
        (complete(&["a"]), true),
        (complete(&["a", "b"]), true),
        (complete(&["a"]), true),
        (RegionResponse::Fails, true),
        (RegionResponse::Some(vec![instance("a")]), true),
        (RegionResponse::Unchecked(vec![instance("a")]), false),
    ] {
        fixture.set_response("east", response, Duration::ZERO).await;
        fixture.listed("east").await;
        assert_eq!(fixture.look("b") != ResourceLookup::Gone, is_there);
    }
}

#[tokio::test(start_paused = true)]
async fn mass_removal_is_delayed_until_ttl() {
    let fixture = Fixture::of(&[("east", complete(&["a", "b", "c", "d", "e", "f"]))]).await;
    fixture.set_response("east", complete(&["a"]), ROUND * 3).await;
    assert_ne!(fixture.look("f"), ResourceLookup::Gone);
    sleep(ROUND * 2).await;
    assert_eq!(fixture.look("f"), ResourceLookup::Gone);
}

#[tokio::test(start_paused = true)]
async fn resource_missing_from_partial_listing_becomes_unknown_and_is_not_removed() {
    let fixture = Fixture::of(&[("east", complete(&["a", "b"]))]).await;
    fixture.set_response("east", RegionResponse::Some(vec![instance("a")]), ROUND * 2).await;
    assert!(fixture.found("b").sighting.faults.is_empty());
    sleep(TTL * 9).await;
    assert_eq!(
        fixture.found("b").sighting.faults[0].reason,
        "a in east: fog; last known state: HEALTHY: running"
    );
    assert_eq!(fixture.found("b").sighting.metrics.cpu_usage_percent, None);
    assert!(fixture.found("a").sighting.faults.is_empty());
    fixture.set_response("east", complete(&["a", "b"]), ROUND).await;
    assert!(fixture.found("b").sighting.faults.is_empty());
}

#[tokio::test(start_paused = true)]
async fn empty_region_is_polled_infrequently_unless_configured_explicitly() {
    for (keys, times) in [(json!({}), 4..=5), (json!({"regions": ["east", "void"]}), 110..=130)] {
        let fixture =
            Fixture::start(&keys, &[("east", complete(&["e"])), ("void", complete(&[]))], &[])
                .await;
        sleep(Duration::from_secs(3_600)).await;
        let listed = fixture.provider.listed.lock().clone();
        assert!(
            times.contains(&listed["void"]) && (110..=130).contains(&listed["east"]),
            "{listed:?}"
        );
        assert_eq!(fixture.sight("void"), None, "an empty listing is not reported to the shards");
    }
}

#[tokio::test(start_paused = true)]
async fn takeover_removes_nothing_after_one_listing_and_reuses_metrics() {
    let previous = Fixture::of(&[
        ("east", complete(&["a", "b"])),
        ("dropped", complete(&["d"])),
        ("closed", complete(&["c"])),
    ])
    .await;
    let left = ["a", "b", "c", "d"].map(|name| previous.row(name));
    let fixture =
        Fixture::start(&json!({"metrics": {"every": "1d"}}), &[("east", complete(&["a"]))], &left)
            .await;
    assert_eq!(
        (fixture.look("b"), fixture.look("d"), fixture.sight("dropped")),
        (ResourceLookup::Unknown, ResourceLookup::Gone, Some(FeedState::Synced))
    );
    assert_eq!(
        (
            fixture.found("a").sighting.metrics.cpu_usage_percent,
            fixture.provider.measured.load(Relaxed)
        ),
        (Some(45.0), 0)
    );
    sleep(TTL).await;
    assert_eq!(
        (fixture.look("b"), fixture.look("c")),
        (ResourceLookup::Gone, ResourceLookup::Unknown)
    );
    assert!(
        matches!(fixture.sight("closed"), Some(FeedState::Failed(error)) if error.contains("no longer offers a/closed"))
    );
}

#[tokio::test(start_paused = true)]
async fn metrics_are_batched_and_missing_series_are_omitted() {
    let fixture = Fixture::of(&[("east", complete(&["a", "b", "c"]))]).await;
    let metrics = fixture.found("c").sighting.metrics;
    assert_eq!(
        (metrics.cpu_usage_percent, metrics.network_io_bytes_per_sec, metrics.memory_usage_percent),
        (Some(45.0), Some(0.3), None)
    );
    assert_eq!(fixture.provider.measured.load(Relaxed), 2);
    let ProbeResult::Concluded { metrics, .. } = fixture.source.run(Instant::now()).await else {
        panic!("the check has no outcome")
    };
    assert_eq!(metrics.get("usd_per_day"), Some(0.576), "two batches every five minutes");
}

#[test]
fn targets_can_be_left_out_without_their_load_balancers() {
    let without = settings(&json!({"targets": false}));
    assert!(without.has_kind(Kind::Balancer) && !without.has_kind(Kind::Target));
    assert!(settings(&json!({})).has_kind(Kind::Target));
}

#[test]
fn kinds_that_need_further_permissions_are_off_by_default() {
    for kind in [Kind::Subnet, Kind::Nat, Kind::Vpn] {
        assert!(!settings(&json!({})).has_kind(kind));
        assert!(settings(&json!({"kinds": [kind.config_name()]})).has_kind(kind));
    }
}

#[tokio::test(start_paused = true)]
async fn new_resources_wait_for_the_next_day_when_the_budget_is_exhausted() {
    let keys = json!({"metrics": {"usd_per_day": 0.002, "every": "1d"}});
    let fixture = Fixture::start(
        &keys,
        &[("east", complete(&["a", "b", "c"])), ("west", RegionResponse::Fails)],
        &[],
    )
    .await;
    fixture.set_response("east", complete(&[]), ROUND).await;
    fixture.set_response("west", complete(&["w"]), ROUND * 3).await;
    assert_eq!(fixture.provider.measured.load(Relaxed), 2);
    assert_eq!(
        fixture.outcome().await,
        Outcome::warning(
            "metrics are not read: a: today's budget (`metrics.usd_per_day`) is exhausted"
        )
    );
}

#[tokio::test(start_paused = true)]
async fn tag_selector_applies_before_labels_are_truncated() {
    let tagged = |name: &str, env: &str| {
        let many =
            (0..10_000).map(|n| (format!("k{n}"), "ü".repeat(if n == 0 { 5_000 } else { 1 })));
        let own = [("zenv", env), ("account", "forged"), ("", "nameless")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        CloudResource { tags: Some(many.chain(own).collect()), ..instance(name) }
    };
    let fixture = Fixture::start(
        &json!({"tags": "zenv=prod"}),
        &[("east", RegionResponse::Complete(vec![tagged("a", "prod"), tagged("b", "test")]))],
        &[],
    )
    .await;
    let labels = fixture.found("a").spec.labels;
    let label = |key: &str| labels.get(key).map(|value| &**value);
    assert_eq!(
        (labels.len(), label("zenv"), label("account")),
        (MAX_LABELS, Some("prod"), Some("a"))
    );
    assert_eq!(
        (label("k0").map(|value| value.chars().count()), fixture.look("b")),
        (Some(1_024), ResourceLookup::Gone)
    );
}

//! Tracks outages of the history's external store, and the rules that they affect.
//!
//! Invariant: an outage is stored with the status of the rules, so that a new leader knows of it.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use alerts::rules::Rule;
use history::QueryContext;
use model::{Millis, WallTime};
use promql::Steps;
use serde::{Deserialize, Serialize};
use series::{Matcher, NAME};
use tokio::{sync::Mutex, time::Instant};

use crate::{Settings, Shared};

/// Senders retry with backoff, and recording rules refill their series: two scrapes, plus one as a margin.
const MAX_RECOVERY: Millis = Millis::from_secs(180);
/// Half of the interval at which the cluster's own alerts are raised.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The dependencies change only as the local history grows, or as senders appear.
const MAX_AGE: Duration = Duration::from_secs(60);
/// A sender counts as active for twice PromQL's lookback delta.
const SENDER_TIMEOUT: Millis = Millis::from_secs(600);
/// The local metrics that the analysis computes, partly from the external store.
const ANALYSIS_PREFIXES: [&str; 3] =
    ["bellwether_forecast_", "bellwether_baseline_", "bellwether_anomaly_"];

/// A time in which the store was unreachable, incomplete or behind.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct Outage {
    from: WallTime,
    until: Option<WallTime>,
}

impl Outage {
    /// Applies the outcome of a check. An outage lasts until as much time has passed again, up to [`MAX_RECOVERY`].
    pub(crate) fn after(known: Option<Self>, is_complete: bool, now: WallTime) -> Option<Self> {
        if !is_complete {
            return Some(Self { from: known.map_or(now, |outage| outage.from), until: None });
        }
        let Self { from, until } = known?;
        let until = until.unwrap_or(now);
        let recovery = until.since(from).min(MAX_RECOVERY);
        (now.0.abs_diff(until.0) < recovery.0).then_some(Self { from, until: Some(until) })
    }
}

impl Shared {
    /// Returns the time up to which the store has all samples, and records an outage otherwise.
    pub(crate) async fn check_store(&self) -> Result<WallTime, String> {
        let result = Box::pin(self.history.complete_until()).await.map_err(|reason| reason.0);
        if let Some(all) = self.evaluations.lock().as_mut() {
            all.outage = Outage::after(all.outage, result.is_ok(), self.history.now());
        }
        // The history checks `history.external` itself, but not `read_url`.
        if let Err(reason) = &result
            && self.history.external().is_none()
        {
            self.history.report_store_failure(reason);
        }
        result
    }

    /// Returns the outage because of which series may still be missing.
    pub(crate) fn store_outage(&self) -> Option<Outage> {
        self.evaluations.lock().as_ref()?.outage
    }
}

/// The way in which a rule depends on the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dependency {
    /// It queries the store.
    Direct,
    /// It reads local series that stop during an outage.
    Indirect,
}

/// The rules that depend on the store, by origin.
pub(crate) type Dependencies = Arc<HashMap<String, Dependency>>;

/// Caches the dependencies of one version of the rules.
#[derive(Default)]
pub(crate) struct DependencyCache(Mutex<Cached>);

#[derive(Default)]
struct Cached {
    dependencies: Dependencies,
    at: Option<Instant>,
    periods: usize,
}

impl DependencyCache {
    pub(crate) async fn get(&self, shared: &Shared, settings: &Arc<Settings>) -> Dependencies {
        let history = &shared.history;
        if !history.has_external_store() {
            return Dependencies::default();
        }
        let periods = history.external_periods().len();
        let mut cached = self.0.lock().await;
        if cached.periods != periods || cached.at.is_none_or(|at| at.elapsed() > MAX_AGE) {
            let now = history.now();
            let targets = history.targets();
            let inputs = Inputs {
                settings: Arc::clone(settings),
                now,
                is_relaying: history.external().is_some(),
                scraped_jobs: targets
                    .iter()
                    .map(|target| target.labels.get("job").to_owned())
                    .collect(),
                active_since: shared
                    .store_outage()
                    .map_or(now, |outage| outage.from)
                    .minus(SENDER_TIMEOUT),
            };
            // After a failure, the rules' own queries fail too, and report the reason.
            if let Ok(dependencies) =
                history.query(MAX_AGE, move |context| inputs.classify(&context)).await
            {
                *cached = Cached { dependencies, at: Some(Instant::now()), periods };
            }
        }
        Arc::clone(&cached.dependencies)
    }
}

struct Inputs {
    settings: Arc<Settings>,
    now: WallTime,
    /// True if remote write senders are rejected during an outage.
    is_relaying: bool,
    scraped_jobs: HashSet<String>,
    active_since: WallTime,
}

impl Inputs {
    fn classify(&self, context: &QueryContext<'_>) -> Dependencies {
        let mut independent: Vec<&Rule> = Vec::new();
        let mut pending = Vec::new();
        for group in &self.settings.rules {
            let at = self.now.minus(group.query_offset.unwrap_or_default());
            let stops = |matchers| self.stops_in_outage(group.scope.restrict(matchers), context);
            for rule in &group.rules {
                let Some(query) = &rule.query else { continue };
                if !context.is_local_query(query, Steps::at(at.0)) {
                    pending.push((rule, Dependency::Direct));
                } else if self.is_relaying && query.selectors().into_iter().any(stops) {
                    pending.push((rule, Dependency::Indirect));
                } else {
                    independent.push(rule);
                }
            }
        }
        let mut all = HashMap::new();
        while let Some((rule, dependency)) = pending.pop() {
            all.insert(rule.origin.clone(), dependency);
            let readers =
                independent.extract_if(.., |other| !rule.is_alert && other.depends_on(rule));
            pending.extend(readers.map(|reader| (reader, Dependency::Indirect)));
        }
        Arc::new(all)
    }

    /// True for results of the analysis, and for a series such as `up` that another server scrapes and sends.
    fn stops_in_outage(&self, matchers: Vec<Matcher>, context: &QueryContext<'_>) -> bool {
        let has_prefix =
            |prefix| matchers.iter().any(|one| one.name == NAME && one.value.starts_with(prefix));
        if has_prefix("bellwether_") || has_prefix("ALERTS") {
            return ANALYSIS_PREFIXES.into_iter().any(has_prefix);
        }
        let jobs =
            context.store.label_values("job", &[matchers], &(self.active_since.0..=i64::MAX));
        jobs.iter().any(|job| !self.scraped_jobs.contains(job))
    }
}

/// Notices the start and end of an outage between evaluations.
pub(crate) async fn watch(
    shared: Arc<Shared>,
    settings: Arc<Settings>,
    cache: Arc<DependencyCache>,
) {
    loop {
        if shared.store_outage().is_some() || !cache.get(&shared, &settings).await.is_empty() {
            // The outcome is recorded.
            let _ = shared.check_store().await;
        }
        raft::next_poll(CHECK_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns true if an outage lasts after checks at these seconds.
    fn lasts(checks: &[(i64, bool)]) -> bool {
        let apply = |known, &(seconds, is_complete): &(i64, bool)| {
            Outage::after(known, is_complete, WallTime(seconds * 1_000))
        };
        checks.iter().fold(None, apply).is_some()
    }

    #[test]
    fn recovery_takes_as_long_as_the_outage_up_to_three_minutes() {
        assert!(!lasts(&[(0, true)]));
        assert!(lasts(&[(0, false), (10, true), (19, true)]));
        assert!(!lasts(&[(0, false), (10, true), (20, true)]));
        assert!(lasts(&[(0, false), (9_000, true), (9_179, true)]));
        assert!(!lasts(&[(0, false), (9_000, true), (9_180, true)]));
    }

    #[test]
    fn a_failure_during_recovery_continues_the_outage() {
        assert!(lasts(&[(0, false), (600, true), (605, false), (610, true), (789, true)]));
    }
}

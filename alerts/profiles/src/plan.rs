//! Decides which profiles apply to which series.
//!
//! Invariant: a team's job or profile is evaluated within its scope, and its ids cannot be those of anyone else.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{ResourceId, WallTime};
use promql::{QueryLimits, Queryable, Steps};
use series::Scope;

use crate::{
    AUTO, Catalog, Job, Profile, SOURCE, adjustment::Adjustment, catalog::narrower, fallback,
    profile::Kind,
};

/// The work for one scope. The default has none, and so removes all resources.
#[derive(Debug, Default)]
pub struct Plan {
    /// The series that it reads, and the resources that it may create.
    pub scope: Scope,
    pub(crate) jobs: BTreeMap<String, Job>,
    pub(crate) applications: Vec<Arc<Application>>,
}

/// One profile within one scope.
#[derive(Debug, Clone)]
pub(crate) struct Application {
    pub(crate) profile: Arc<Profile>,
    pub(crate) scope: Scope,
    /// The names of the jobs that ask for it.
    pub(crate) jobs: BTreeSet<String>,
    /// True if it applies to all series in the scope.
    pub(crate) is_pushed: bool,
    /// The same profile in narrower scopes. With `is_pushed`, what they monitor gets no second resource.
    pub(crate) narrower: Vec<Self>,
    /// For the fallback profile, the profiles that other plans apply to its jobs.
    pub(crate) preferred: Vec<Self>,
    /// A later one wins.
    pub(crate) adjustments: Vec<Arc<Adjustment>>,
    pub(crate) feed: String,
    prefix: String,
}

impl Catalog {
    /// Returns the plans, by the name of their feed.
    #[must_use]
    pub fn plans(&self) -> BTreeMap<String, Plan> {
        let mut plans = BTreeMap::<String, Plan>::new();
        if !self.is_in_use() {
            return plans;
        }
        let mut profiles = self.visible(&Scope::ALL);
        // The first resource of a target pages for its exporter. That should be Kafka's, not its JVM's.
        profiles.sort_by_key(|profile| Reverse(profile.kinds.len()));
        let mut all: Vec<_> = profiles.iter().flat_map(|one| self.applications(one)).collect();
        let mut fallbacks = self.applications(&fallback::PROFILE);
        for fallback in &mut fallbacks {
            let competes = |other: &&Application| {
                other.feed != fallback.feed && !other.jobs.is_disjoint(&fallback.jobs)
            };
            fallback.preferred = all.iter().filter(competes).cloned().collect();
        }
        // Last, because they take the targets that the others leave.
        all.extend(fallbacks);
        for application in all {
            let plan = plans.entry(application.feed.clone()).or_default();
            plan.scope = application.scope.clone();
            plan.jobs.extend(
                application.jobs.iter().map(|name| (name.clone(), self.jobs[name].clone())),
            );
            plan.applications.push(Arc::new(application));
        }
        plans
    }

    fn applications(&self, profile: &Arc<Profile>) -> Vec<Application> {
        let mut all = BTreeMap::new();
        let asking =
            self.jobs.iter().filter(|(_, job)| job.profile == AUTO || job.profile == profile.name);
        let pushed =
            self.adjustments.iter().filter(|one| one.is_pushed && one.profile == profile.name);
        let requests = asking.map(|(name, job)| (&job.scope, Some(name)));
        for (scope, job) in requests.chain(pushed.map(|one| (&one.scope, None))) {
            let Some(scope) = narrower(scope, &profile.scope) else { continue };
            let application =
                all.entry(scope.to_string()).or_insert_with(|| self.application(profile, scope));
            application.is_pushed |= job.is_none();
            application.jobs.extend(job.cloned());
        }
        let with_narrower = |wide: &Application| {
            let is_narrower = |other: &&Application| {
                wide.is_pushed
                    && wide.scope.contains(&other.scope)
                    && !other.scope.contains(&wide.scope)
            };
            Application {
                narrower: all.values().filter(is_narrower).cloned().collect(),
                ..wide.clone()
            }
        };
        all.values().map(with_narrower).collect()
    }

    pub(crate) fn application(&self, profile: &Arc<Profile>, scope: &Scope) -> Application {
        let mut adjustments = self.adjustments.clone();
        adjustments.retain(|one| one.profile == profile.name);
        // A team's limits win over the general ones.
        adjustments.sort_by_key(|one| one.scope.matchers().len());
        Application {
            profile: Arc::clone(profile),
            scope: scope.clone(),
            jobs: BTreeSet::new(),
            is_pushed: false,
            narrower: Vec::new(),
            preferred: Vec::new(),
            adjustments,
            feed: qualified(SOURCE, scope),
            prefix: qualified(&profile.name, scope),
        }
    }
}

impl Plan {
    /// Returns true if it applies no profile.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.applications.is_empty()
    }

    /// Returns each caller with a resource that it sends requests to. Either may not exist.
    ///
    /// # Errors
    ///
    /// A query has failed.
    pub fn calls(
        &self,
        store: &dyn Queryable,
        bounds: &QueryLimits,
        at: WallTime,
    ) -> Result<BTreeSet<(ResourceId, ResourceId)>, promql::Error> {
        let bounds = QueryLimits { scope: self.scope.clone(), ..bounds.clone() };
        let mut all = BTreeSet::new();
        for application in &self.applications {
            for kind in &application.profile.kinds {
                let Some(calls) = &kind.calls else { continue };
                let found =
                    store.evaluate(&calls.query, Steps::at(at.0), &bounds)?.value.into_series();
                for series in
                    found.iter().filter(|one| one.samples.values.iter().any(|rate| *rate > 0.0))
                {
                    let end = |names: &[String]| {
                        application.id(kind, names.iter().map(|name| series.labels.get(name)))
                    };
                    all.extend(
                        end(&calls.from).zip(end(&calls.to)).filter(|(from, to)| from != to),
                    );
                }
            }
        }
        Ok(all)
    }
}

impl Application {
    /// True if it applies only to targets that no other profile recognizes.
    pub(crate) fn is_fallback(&self) -> bool {
        self.profile.name == AUTO
    }

    /// Returns the id of the resource with these values of `by`, unless all are empty.
    pub(crate) fn id<'a>(
        &self,
        kind: &Kind,
        values: impl Iterator<Item = &'a str>,
    ) -> Option<ResourceId> {
        let mut id = String::with_capacity(model::ids::MAX_RESOURCE_ID);
        id.extend([self.prefix.as_str(), ":", kind.name.as_str()]);
        let mut has_value = false;
        for value in values {
            id.extend([":", value]);
            has_value |= !value.is_empty();
        }
        has_value.then(|| ResourceId::from_natural(&id))
    }

    /// Returns the id of the resource that a series belongs to.
    pub(crate) fn id_of(&self, kind: &Kind, labels: &series::Labels) -> Option<ResourceId> {
        self.id(kind, kind.by.iter().map(|name| labels.get(name)))
    }
}

/// Makes a name unique to a scope.
pub(crate) fn qualified(name: &str, scope: &Scope) -> String {
    if scope.is_all() {
        return name.to_owned();
    }
    format!("{name}@{:.16}", alerts::digest(&scope.to_string()))
}

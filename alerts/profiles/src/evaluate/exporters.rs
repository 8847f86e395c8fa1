//! Stands in for a target that fails without having a resource of its own, such as one that has never responded.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use model::{Millis, ResourceId, ResourceSpec, ResourceType, outcome::sanitize};

use super::{
    Context, DISCOVERY_TIME, MAX_INTERVAL, ROUNDS_PER_REFRESH, Round,
    describe::{self, KIND_LABEL},
    gaps::{Gap, Group},
    label,
    run::Run,
    targets::{ScrapeState, Target, TargetKey},
    tracked::Tracked,
};
use crate::{AUTO, INSTANCE, JOB, PROFILE_LABEL, Plan, SOURCE, plan::qualified};

const KIND: &str = "exporter";
/// It is HEALTHY for this long before its removal, so that its alert resolves as recovered.
const LINGER: Millis = Millis::from_secs(30);

#[derive(Default)]
pub(super) struct Exporters(BTreeMap<TargetKey, Tracked>);

impl Exporters {
    /// Drops a resource of any other kind.
    pub(super) fn adopt(&mut self, tracked: Tracked) {
        let spec = &tracked.spec;
        if label(spec, KIND_LABEL) == KIND && label(spec, PROFILE_LABEL).is_empty() {
            self.0.entry(TargetKey::of_resource(spec)).or_insert(tracked);
        }
    }

    pub(super) fn resources_mut(&mut self) -> impl Iterator<Item = &mut Tracked> {
        self.0.values_mut()
    }

    pub(super) fn judge(
        &mut self,
        plan: &Plan,
        runs: &[Run],
        context: &Context<'_>,
        round: &mut Round,
    ) {
        let now = context.inputs.at;
        let with_gap = runs.iter().flat_map(Run::of_targets).filter(|one| one.gap.is_some());
        let covered: HashSet<_> = with_gap.map(|one| TargetKey::of_resource(&one.spec)).collect();
        let mut gaps = BTreeMap::new();
        let mut unrecognized = Vec::new();
        for (key, target) in &context.targets.all {
            let Some(job) = target.job.as_ref().and_then(|name| plan.jobs.get(name)) else {
                continue;
            };
            // The plan of the job's own scope has this target, too.
            if covered.contains(key) || job.profile == AUTO && job.scope != plan.scope {
                continue;
            }
            let gap = if target.state != ScrapeState::Up {
                Gap::of_target(target)
            } else if runs.iter().any(|run| run.recognized.contains(key)) {
                continue;
            } else if job.profile == AUTO {
                unrecognized.push(key.instance.as_str());
                continue;
            } else {
                let reason = format!(
                    "{} has none of the series of the profile {}. Check the job's path and `profile`",
                    key.instance, job.profile
                );
                Gap::new(
                    reason,
                    Group::Series { profile: job.profile.clone(), job: key.job.clone() },
                )
            };
            let spec = Arc::new(declare(plan, key, target));
            let tracked = self
                .0
                .entry(key.clone())
                .or_insert_with(|| Tracked::new(Arc::clone(&spec), Some(now)));
            tracked.spec = spec;
            // A new target needs time for its first scrape and its recognition.
            let wait = match target.state {
                ScrapeState::Down => Millis(0),
                ScrapeState::Up | ScrapeState::NotScraped => {
                    target.interval.times(ROUNDS_PER_REFRESH).max(MAX_INTERVAL)
                }
            };
            tracked.is_undecided =
                tracked.unreported_since.is_some_and(|since| now.since(since) < wait);
            gaps.insert(key.clone(), gap);
        }
        if let Some(first) = unrecognized.first() {
            let count = unrecognized.len();
            round
                .not_monitored
                .push(format!("targets that no profile recognizes: {count}, such as {first}"));
        }
        self.0.retain(|key, tracked| {
            tracked.faults.clear();
            tracked.set_gap(gaps.remove(key), now);
            if tracked.gap.is_some() {
                tracked.absent_since = None;
                return true;
            }
            let state = context.targets.all.get(key).map(|target| target.state);
            tracked.is_undecided = state != Some(ScrapeState::Up);
            let linger = if tracked.is_undecided { DISCOVERY_TIME } else { LINGER };
            let has_expired = now.since(*tracked.absent_since.get_or_insert(now)) > linger;
            tracked.unreported_since.is_none()
                && !(has_expired && context.targets.knows_job(&key.job))
        });
    }
}

fn declare(plan: &Plan, key: &TargetKey, target: &Target) -> ResourceSpec {
    let TargetKey { job, instance } = key;
    let id =
        ResourceId::from_natural(&format!("{}:{job}:{instance}", qualified(KIND, &plan.scope)));
    let name = sanitize(&format!("Exporter {instance}"));
    let own = [
        (JOB, job.as_str()),
        (INSTANCE, instance.as_str()),
        (KIND_LABEL, KIND),
        (PROFILE_LABEL, ""),
    ];
    ResourceSpec {
        labels: describe::labels(
            &plan.scope,
            &target.labels,
            own.into_iter().chain(target.labels.iter()),
        ),
        depends_on: target.parents.clone(),
        ..ResourceSpec::fed(id, ResourceType::Endpoint, &name, &qualified(SOURCE, &plan.scope))
    }
}

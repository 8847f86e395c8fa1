//! Finds scrape targets that deliver no samples, and jobs whose product has a profile that they do not use.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use history::{QueryContext, TargetState};
use model::Resource;
use promql::{Query, QueryValue, Steps};
use series::{Labels, NAME};

use super::{
    Doctor,
    check::{Check, Outcome, fix},
};

pub(super) const FAILING: Check = Check {
    name: "failing_scrapes",
    title: "Scrape targets",
    weight: 10,
    problem: "scrape targets that fail",
};

/// A suggestion, which does not lower the score: a job may have alerting rules of its own.
pub(super) const PROFILES: Check = Check {
    name: "unused_profiles",
    title: "Profiles",
    weight: 0,
    problem: "scrape jobs that could have a profile",
};

pub(super) fn failing(doctor: &Doctor, context: &QueryContext<'_>, _: &[Arc<Resource>]) -> Outcome {
    let is_own = |target: &&TargetState| doctor.scope.includes(|name| target.labels.get(name));
    let targets: Vec<_> = doctor.targets.iter().filter(is_own).collect();
    let now = Steps::at(doctor.shards.now().0);
    let found = Query::parse("up")
        .and_then(|query| promql::evaluate(context.store, &query, now, &context.bounds));
    let Ok(QueryValue::Vector(ups)) = found.map(|found| found.value) else {
        return Outcome::skipped("`up` cannot be read within the limits of a query");
    };
    let ups: HashMap<_, _> =
        ups.iter().map(|up| (up.labels.with(NAME, ""), up.samples.values == [1.0])).collect();
    let fails = |target: &TargetState| match ups.get(&target.labels) {
        Some(is_up) => !is_up || target.is_unmonitored,
        None => target.error.is_some(),
    };
    let jobs = doctor.history.as_ref().map(|history| history.incomplete_jobs(&doctor.scope));
    let jobs = jobs.unwrap_or_default();
    let mut outcome = Outcome::of(targets.len() + jobs.len(), "there are no scrape targets");
    for (name, problem) in jobs {
        outcome.add(None, &name, problem);
    }
    for target in targets.iter().filter(|target| fails(target)) {
        let subject = format!("{} on {}", target.job, target.labels.get("instance"));
        let error = target.error.as_deref().unwrap_or("the last scrape failed");
        outcome.add(None, &subject, error.to_owned());
    }
    let text =
        "Correct or remove each target. To be notified, add an alerting rule with this query.";
    Outcome { fix: Some(fix(text, Some("bellwether query 'up == 0'"), None)), ..outcome }
}

pub(super) fn without_profile(
    doctor: &Doctor,
    context: &QueryContext<'_>,
    _: &[Arc<Resource>],
) -> Outcome {
    let mut jobs = BTreeMap::<&str, Vec<&TargetState>>::new();
    for target in doctor.targets.iter().filter(|target| doctor.scope.contains(&target.scope)) {
        jobs.entry(&target.job).or_default().push(target);
    }
    let mut outcome = Outcome::of(jobs.len(), "there are no scrape targets");
    jobs.retain(|name, _| !doctor.profiles.jobs.contains_key(*name));
    if jobs.is_empty() {
        return outcome;
    }
    let Some(found) = recognizing_series(doctor, context) else {
        return Outcome::skipped("the jobs' series cannot be read within the limits of a query");
    };
    for (name, targets) in jobs {
        // Relabeling may change the label `job`.
        let labels: BTreeSet<_> = targets.iter().map(|target| target.labels.get("job")).collect();
        let has = |metric: &str| {
            labels.iter().any(|job| found.contains(&Labels::of([(NAME, metric), ("job", *job)])))
        };
        let profiles = doctor.profiles.recognize(&targets[0].scope, has);
        let titles: Vec<_> = profiles.iter().map(|profile| profile.title.as_str()).collect();
        if !titles.is_empty() {
            outcome.add(None, name, format!("it has the metrics of {}", titles.join(" and ")));
        }
    }
    let text = "For health rules and a dashboard, add `profile: auto` to each job, in its file or with this command.";
    outcome.with_fix(text, "bellwether scrape-job edit --set profile=auto", None)
}

/// Returns the name and the job of the current series by which any profile recognizes its product.
fn recognizing_series(doctor: &Doctor, context: &QueryContext<'_>) -> Option<HashSet<Labels>> {
    let products = doctor.profiles.products(&doctor.scope);
    let names: Vec<_> = products.into_iter().flat_map(|product| product.matches).collect();
    let query = format!("group by ({NAME}, job) ({{{NAME}=~{:?}}})", names.join("|"));
    match context.query(&query, Steps::at(doctor.shards.now().0)).ok()?.value {
        QueryValue::Vector(all) => Some(all.into_iter().map(|series| series.labels).collect()),
        _ => None,
    }
}

//! Selects the series that a profile reads. A series does not record who wrote it, so only labels tell teams apart.

use std::collections::{BTreeSet, HashSet};

use model::selector::{Requirement, Selector};
use series::{Labels, Scope};

use super::targets::{Target, Targets};
use crate::{INSTANCE, JOB, plan::Application};

/// Each selector lists this many values of a label at most, which covers the members of a cluster.
const MAX_LISTED_VALUES: usize = 64;

/// Returns the series of one application.
pub(super) fn scope_of(application: &Application, targets: &Targets) -> Scope {
    let own = targets.all.values().filter(|one| one.job.is_some() && one.is_for(application));
    if !application.is_pushed {
        return within_targets(&targets.own_scope, own);
    }
    let wide = application.scope.selector();
    let mut selector = wide.clone();
    for team in application.narrower.iter().filter(|team| team.is_pushed) {
        let mut added = team.scope.selector().requirements().to_vec();
        added.retain(|requirement| !wide.requirements().contains(requirement));
        // A selector can negate only a single requirement.
        if let [Requirement::In(key, values)] = &added[..]
            && values.len() == 1
            && !own.clone().any(|target| team.scope.includes(|name| target.labels.get(name)))
        {
            selector =
                selector.and(&Selector::from(Requirement::NotIn(key.clone(), values.clone())));
        }
    }
    Scope::new(&selector)
}

/// Narrows a scope to the series of these targets. Their `job` is not enough, because another team may use it too.
pub(super) fn within_targets<'a>(
    scope: &Scope,
    targets: impl Iterator<Item = &'a Target>,
) -> Scope {
    let targets: Vec<_> = targets.collect();
    let values_of = |name: &str| -> BTreeSet<&str> {
        targets.iter().map(|target| target.labels.get(name)).collect()
    };
    let one_of = |name: &str, values: BTreeSet<&str>| {
        let values = values.into_iter().map(str::to_owned).collect();
        Selector::from(Requirement::In(name.to_owned(), values))
    };
    let mut selector = one_of(JOB, values_of(JOB)).and(scope.selector());
    if let Some(first) = targets.first()
        && !targets.iter().any(|target| target.overrides_labels)
    {
        // A scope cannot express a label that it would rename.
        let names = first.labels.iter().map(|(name, _)| name);
        for name in names.filter(|name| *name != JOB && series::label_name(name) == *name) {
            let mut values = values_of(name);
            if values.len() <= MAX_LISTED_VALUES && !values.contains("") {
                // A recording rule may have aggregated the label away.
                values.insert("");
                selector = selector.and(&one_of(name, values));
            }
        }
    }
    Scope::new(&selector)
}

/// Narrows a scope so that it omits the targets in `found` that are not in `own`.
pub(super) fn without_others(scope: &Scope, own: &HashSet<&Labels>, found: &[Labels]) -> Scope {
    let mut others: Vec<_> = found.iter().filter(|labels| !own.contains(labels)).collect();
    // If an external store adds a label to every series, no target is known to be another's.
    if others.len() == found.len() {
        return scope.clone();
    }
    let names: BTreeSet<&str> =
        others.iter().copied().flat_map(Labels::iter).map(|(name, _)| name).collect();
    let mut selector = scope.selector().clone();
    // One label is enough for each. An exporter is least likely to use the first two itself.
    for name in [INSTANCE, "team"].into_iter().chain(names) {
        let mut values: BTreeSet<_> =
            others.iter().map(|labels| labels.get(name).to_owned()).collect();
        for taken in own.iter().map(|labels| labels.get(name)).chain([""]) {
            values.remove(taken);
        }
        if (1..=MAX_LISTED_VALUES).contains(&values.len()) && series::label_name(name) == name {
            others.retain(|labels| !values.contains(labels.get(name)));
            selector = selector.and(&Selector::from(Requirement::NotIn(name.to_owned(), values)));
        }
    }
    Scope::new(&selector)
}

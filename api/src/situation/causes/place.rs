//! Where a trouble is: what its resources share, and the healthy ones do not.

use std::sync::Arc;

use model::{HealthStatus, Resource};

/// What says where one resource is, the most exact first.
const PLACES: [&str; 5] =
    ["zone", "topology.kubernetes.io/zone", "namespace", "region", "cluster_id"];
/// Resources that are looked at for a comparison.
const SAMPLE: usize = 2_000;

/// `key=value`, if these resources share anything.
pub(super) fn of(members: &[&Resource], all: &[Arc<Resource>]) -> Option<String> {
    let first = *members.first()?;
    // Any label of a single resource sets it apart, and says nothing.
    let labels = first.spec.labels.iter().map(|(key, _)| key).filter(|_| members.len() > 1);
    let pairs = PLACES.into_iter().chain(labels).filter_map(|key| Some((key, value(first, key)?)));
    let has = |row: &Resource, (key, wanted): (&str, &str)| value(row, key) == Some(wanted);
    let mut shared = pairs.filter(|pair| members.iter().all(|row| has(row, *pair)));
    let (key, wanted) = if members.len() == 1 {
        shared.next()?
    } else {
        let sample = all.iter().step_by(all.len().div_ceil(SAMPLE).max(1));
        let is_peer = |row: &&Arc<Resource>| {
            row.status() == HealthStatus::Healthy
                && row.spec.resource_type == first.spec.resource_type
        };
        let healthy: Vec<_> = sample.filter(is_peer).collect();
        shared.min_by_key(|pair| healthy.iter().filter(|row| has(row, *pair)).count())?
    };
    Some(format!("{key}={wanted}"))
}

fn value<'a>(row: &'a Resource, key: &str) -> Option<&'a str> {
    match key {
        "namespace" => row.spec.namespace.as_deref(),
        "region" => row.spec.region.as_deref(),
        "cluster_id" => row.spec.cluster_id.as_deref(),
        _ => row.spec.labels.get(key).map(|value| &**value),
    }
}

//! ResourceQuotas. An exhausted quota is often intentional, so it only appears in its namespace's message. It is a
//! fault for a workload that cannot create pods because of it.

use kit::source::FeedState;
use model::{Pairs, ResourceType, WallTime, details::Table, observation::Fault};
use serde::Deserialize;

use crate::{
    ApiResource, ClusterState, Kind, Name, Object, Scope, conditions::Conditions,
    namespaces::Namespace, object::nullable, times::minutes, usage::quantity,
};

/// Prefixes of the API server's quota errors: the quota is exhausted, or it requires limits that the pod does not set.
const QUOTA_ERROR_PREFIXES: [&str; 2] = ["exceeded quota: ", "failed quota: "];

/// The fields of a ResourceQuota that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Quota {
    #[serde(deserialize_with = "nullable")]
    status: Amounts,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Amounts {
    #[serde(deserialize_with = "nullable")]
    hard: Pairs<Box<str>>,
    #[serde(deserialize_with = "nullable")]
    used: Pairs<Box<str>>,
}

impl Quota {
    /// Returns the exhausted resources, such as `pods=10`.
    fn used_up(&self) -> Vec<String> {
        let Amounts { hard, used } = &self.status;
        // A limit of 0 forbids the resource; it does not count as exhausted.
        let used_up =
            hard.iter().filter(|&(name, limit)| &**limit != "0" && used.get(name) == Some(limit));
        used_up.map(|(name, limit)| format!("{name}={limit}")).collect()
    }

    fn percent_used(&self, resource: &str) -> Option<f64> {
        let limit = quantity(self.status.hard.get(resource)?).filter(|limit| *limit > 0.0)?;
        Some((quantity(self.status.used.get(resource)?)? / limit * 1e4).round() / 100.0)
    }
}

impl Kind for Quota {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "",
        version: "v1",
        kind: "ResourceQuota",
        plural: "resourcequotas",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "quota";
    const TYPE: Option<ResourceType> = None;

    fn references(quota: &Object<Self>) -> Vec<Name> {
        quota.name.namespace().map(|name| Name::of::<Namespace>(None, name)).into_iter().collect()
    }
}

/// Describes the exhausted quotas of a namespace, for its status message.
pub(crate) fn exhausted(namespace: &Name, cluster_state: &ClusterState) -> Option<String> {
    let quotas =
        cluster_state.referring::<Quota>(namespace).filter(|quota| !quota.used_up().is_empty());
    let messages = quotas.map(|quota| {
        format!("quota {} is exhausted: {}", quota.name.short(), quota.used_up().join(", "))
    });
    messages.reduce(|all, one| format!("{all}; {one}"))
}

/// Returns the percentage of the limit that a namespace is closest to.
pub(crate) fn highest_usage(namespace: &Name, cluster_state: &ClusterState) -> Option<f64> {
    let all = current(namespace, cluster_state).flat_map(|quota| {
        quota.status.hard.iter().filter_map(|(resource, _)| quota.percent_used(resource))
    });
    all.reduce(f64::max)
}

/// Lists the limits of a namespace.
pub(crate) fn table(namespace: &Name, cluster_state: &ClusterState) -> Table {
    let columns = [("quota", ""), ("resource", ""), ("used", ""), ("limit", ""), ("usage", "%")];
    let mut table = Table::new("quotas", "Quotas", &columns);
    for quota in current(namespace, cluster_state) {
        for (resource, limit) in quota.status.hard.iter() {
            let used = quota.status.used.get(resource).map(|used| &**used);
            table.push([
                quota.name.short().into(),
                resource.into(),
                used.into(),
                (&**limit).into(),
                quota.percent_used(resource).into(),
            ]);
        }
    }
    table
}

fn current<'a>(
    namespace: &'a Name,
    cluster_state: &'a ClusterState,
) -> impl Iterator<Item = &'a Object<Quota>> {
    let has_failed =
        matches!(cluster_state.watches.of(Quota::API_RESOURCE.plural), FeedState::Failed(_));
    cluster_state.referring::<Quota>(namespace).filter(move |_| !has_failed)
}

/// A quota prevents the workload with these conditions from creating pods.
pub(crate) fn blocked_by_quota(conditions: &Conditions, now: WallTime) -> Option<Fault> {
    let failure = conditions.get_true("ReplicaFailure")?;
    let begins = QUOTA_ERROR_PREFIXES.iter().find_map(|prefix| failure.message.find(prefix))?;
    // During a rollout, a new pod may exceed the quota until an old one is gone.
    let fault = Fault::new("quota", &failure.message[begins..]).warning(minutes(2));
    Some(fault.lasting(failure.duration(now)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{ago, now};

    #[test]
    fn namespace_with_an_exhausted_quota_is_healthy_and_mentions_it() {
        let namespace = json!({"metadata": {"name": "web"}, "status": {"phase": "Active"}});
        let quota = |name: &str, used: &str| {
            json!({"metadata": {"name": name, "namespace": "web"}, "spec": {"hard": {"pods": "10"}},
                "status": {"hard": {"pods": "10", "requests.cpu": "4", "services.nodeports": "0"},
                    "used": {"pods": used, "requests.cpu": "1500m", "services.nodeports": "0"}}})
        };
        let cluster_state = ClusterState::new("prod")
            .with::<Namespace>(&namespace)
            .with::<Quota>(&quota("team", "10"))
            .with::<Quota>(&quota("wide", "9"));
        let (observation, _) =
            cluster_state.evaluated::<Namespace>(&Name::new("namespace", None, "web"));
        assert_eq!(
            (observation.faults, &*observation.note),
            (vec![], "no workloads; quota team is exhausted: pods=10")
        );
    }

    #[test]
    fn workload_blocked_by_a_quota_names_it() {
        let rejected = |reason: &str| {
            let message = format!("pods \"shop-7d9f-\" is forbidden: {reason}");
            let manifest: Value = json!([{"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate",
                "message": message, "lastTransitionTime": ago(minutes(3))}]);
            blocked_by_quota(&serde_json::from_value(manifest).unwrap(), now())
        };
        for reason in [
            "exceeded quota: team, requested: pods=1, used: pods=10, limited: pods=10",
            "failed quota: team: must specify limits.cpu for: app",
        ] {
            let expected = Fault::new("quota", reason).warning(minutes(2)).lasting(minutes(3));
            assert_eq!(rejected(reason), Some(expected));
        }
        assert_eq!(rejected("violates PodSecurity \"restricted:latest\""), None);
    }
}

//! ResourceQuotas. An exhausted quota is often intentional, so it only appears in its namespace's message. It is a
//! fault for a workload that cannot create pods because of it.

use model::{Pairs, ResourceType, WallTime, sighting::Fault};
use serde::Deserialize;

use crate::{
    Kind, Name, Object, Scope, Served, World, conditions::Conditions, namespaces::Namespace,
    object::nullable, times::minutes,
};

/// Prefixes of the API server's quota errors: the quota is exhausted, or it requires limits that the pod does not set.
const REFUSALS: [&str; 2] = ["exceeded quota: ", "failed quota: "];

/// The fields of a ResourceQuota that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(from = "Sent")]
pub(crate) struct Quota {
    /// The exhausted resources, such as `pods=10`.
    used_up: Box<[Box<str>]>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Sent {
    #[serde(deserialize_with = "nullable")]
    status: Amounts,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Amounts {
    #[serde(deserialize_with = "nullable")]
    hard: Pairs<Box<str>>,
    #[serde(deserialize_with = "nullable")]
    used: Pairs<Box<str>>,
}

impl From<Sent> for Quota {
    fn from(Sent { status: Amounts { hard, used } }: Sent) -> Self {
        let used_up = hard.iter().filter_map(|(name, most)| {
            // A limit of 0 forbids the resource; it does not count as exhausted.
            let is_used_up = &**most != "0" && used.get(name) == Some(most);
            is_used_up.then(|| format!("{name}={most}").into())
        });
        Self { used_up: used_up.collect() }
    }
}

impl Kind for Quota {
    const SERVED: Served = Served {
        group: "",
        version: "v1",
        kind: "ResourceQuota",
        plural: "resourcequotas",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "quota";
    const TYPE: Option<ResourceType> = None;

    fn refers(quota: &Object<Self>) -> Vec<Name> {
        quota.name.namespace().map(|name| Name::of::<Namespace>(None, name)).into_iter().collect()
    }
}

/// Describes the exhausted quotas of a namespace, for its status message.
pub(crate) fn used_up(namespace: &Name, world: &World) -> Option<String> {
    let quotas = world.referring::<Quota>(namespace).filter(|quota| !quota.used_up.is_empty());
    let told = quotas.map(|quota| {
        format!("quota {} is exhausted: {}", quota.name.short(), quota.used_up.join(", "))
    });
    told.reduce(|all, one| format!("{all}; {one}"))
}

/// A quota prevents the workload with these conditions from creating pods.
pub(crate) fn refuses(conditions: &Conditions, now: WallTime) -> Option<Fault> {
    let failure = conditions.holding("ReplicaFailure")?;
    let begins = REFUSALS.iter().find_map(|refusal| failure.message.find(refusal))?;
    // During a rollout, a new pod may exceed the quota until an old one is gone.
    let fault = Fault::new("quota", &failure.message[begins..]).warning(minutes(2));
    Some(fault.lasting(failure.lasted(now)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::{ago, now};

    #[test]
    fn a_namespace_whose_quota_is_used_up_is_well_and_says_so() {
        let namespace = json!({"metadata": {"name": "web"}, "status": {"phase": "Active"}});
        let quota = |name: &str, used: &str| {
            json!({"metadata": {"name": name, "namespace": "web"}, "spec": {"hard": {"pods": "10"}},
                "status": {"hard": {"pods": "10", "requests.cpu": "4", "services.nodeports": "0"},
                    "used": {"pods": used, "requests.cpu": "1500m", "services.nodeports": "0"}}})
        };
        let world = World::new("prod")
            .with::<Namespace>(&namespace)
            .with::<Quota>(&quota("team", "10"))
            .with::<Quota>(&quota("wide", "9"));
        let (sighting, _) = world.judged::<Namespace>(&Name::new("namespace", None, "web"));
        assert_eq!(
            (sighting.faults, &*sighting.note),
            (vec![], "no workloads; quota team is exhausted: pods=10")
        );
    }

    #[test]
    fn a_workload_that_gets_no_pods_names_the_quota() {
        let refused = |why: &str| {
            let message = format!("pods \"shop-7d9f-\" is forbidden: {why}");
            let sent: Value = json!([{"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate",
                "message": message, "lastTransitionTime": ago(minutes(3))}]);
            refuses(&serde_json::from_value(sent).unwrap(), now())
        };
        for why in [
            "exceeded quota: team, requested: pods=1, used: pods=10, limited: pods=10",
            "failed quota: team: must specify limits.cpu for: app",
        ] {
            let expected = Fault::new("quota", why).warning(minutes(2)).lasting(minutes(3));
            assert_eq!(refused(why), Some(expected));
        }
        assert_eq!(refused("violates PodSecurity \"restricted:latest\""), None);
    }
}

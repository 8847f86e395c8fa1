//! Groups the uptime of resources by their [infrastructure](model::infrastructure).

use std::collections::BTreeMap;

use model::{Labels, ResourceId, infrastructure, uptime::UptimeTotals};
use uuid::Uuid;

/// The type of an infrastructure of which no member has one.
const UNKNOWN_TYPE: &str = "unknown";

/// The infrastructures of a summary, including removed ones.
#[derive(Debug, Clone, Default)]
pub struct Infrastructures(BTreeMap<Uuid, Vec<Member>>);

/// One tenure of a resource.
#[derive(Debug, Clone)]
struct Member {
    id: ResourceId,
    labels: Labels,
    totals: UptimeTotals,
}

impl Infrastructures {
    /// Returns the type and the totals of each infrastructure. Its root decides whether it is up, because a cluster may
    /// survive the loss of a container. Without a root, all members count.
    #[must_use]
    pub fn totals(&self) -> Vec<(&str, UptimeTotals)> {
        self.0.values().map(|members| (type_of(members), totals_of(members))).collect()
    }

    /// Counts the infrastructures of which a member `exists`, by type.
    #[must_use]
    pub fn count_by_type(&self, exists: &dyn Fn(&ResourceId) -> bool) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for members in self.0.values() {
            if members.iter().any(|member| exists(&member.id)) {
                *counts.entry(type_of(members).to_owned()).or_default() += 1;
            }
        }
        counts
    }

    /// Adds a resource, if it belongs to an infrastructure.
    pub(super) fn add(&mut self, id: &ResourceId, labels: &Labels, totals: UptimeTotals) {
        if infrastructure::is_member(labels) {
            let members = self.0.entry(infrastructure::id_of(id, Some(labels))).or_default();
            members.push(Member { id: id.clone(), labels: labels.clone(), totals });
        }
    }
}

fn type_of(members: &[Member]) -> &str {
    let labelled = members.iter().map(|member| (&member.id, &member.labels));
    infrastructure::type_of(labelled).unwrap_or(UNKNOWN_TYPE)
}

fn totals_of(members: &[Member]) -> UptimeTotals {
    let has_root = members.iter().any(|member| infrastructure::is_root(&member.id));
    let mut sum = UptimeTotals::default();
    for member in members.iter().filter(|member| infrastructure::is_root(&member.id) == has_root) {
        sum += member.totals;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    fn up(millis: u64) -> UptimeTotals {
        UptimeTotals { up: millis, ..UptimeTotals::default() }
    }

    fn example() -> Infrastructures {
        let mut all = Infrastructures::default();
        for (id, group, name, millis) in [
            ("container:local:a", Some(1), Some("dind"), 1),
            ("container:local:b", Some(1), None, 2),
            ("infrastructure:p:1", Some(1), Some("nginx_cluster"), 4),
            ("container:local:c", Some(2), None, 8),
            ("container:local:d", Some(2), None, 16),
            ("host:unrelated", None, None, 32),
        ] {
            let mut labels = Labels::default();
            if let Some(group) = group {
                labels.insert(infrastructure::ID_LABEL, Uuid::from_u128(group).to_string().into());
            }
            if let Some(name) = name {
                labels.insert(infrastructure::TYPE_LABEL, Box::<str>::from(name));
            }
            all.add(&ResourceId::from_natural(id), &labels, up(millis));
        }
        all
    }

    #[test]
    fn an_infrastructure_has_the_type_and_uptime_of_its_root_or_else_of_all_members() {
        assert_eq!(example().totals(), [("nginx_cluster", up(4)), ("unknown", up(24))]);
    }

    #[test]
    fn an_infrastructure_counts_once_while_any_member_exists() {
        let counts = example().count_by_type(&|id| id.as_str() < "container:local:c");
        assert_eq!(counts, BTreeMap::from([("nginx_cluster".to_owned(), 1)]));
    }
}

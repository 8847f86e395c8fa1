//! Changes of a monitored system that its shard detects or its source reports, such as rollouts and failovers.
//!
//! The titles are replicated state: changing one requires a new rules version.

use serde::{Deserialize, Serialize};

use crate::{
    Offset, Owner, Resource, ResourceSpec, ResourceType, WallTime, diagnosis::Diagnosis,
    infrastructure, outcome::sanitize,
};

/// First rules version whose nodes know [`Runtime`] and [`ResourceChange`].
pub const CHANGE_RULES: u32 = 8;
/// The kind of change for a new image, version or pod template.
pub const ROLLOUT: &str = "rollout";
/// The kind of change for a promoted replica.
pub const FAILOVER: &str = "failover";
/// Labels of a resource that name its version.
pub const VERSION_LABELS: [&str; 3] = ["image", "app.kubernetes.io/version", "version"];
/// More than a pod with all the usual sidecars has.
const MAX_IMAGES: usize = 16;

/// The software that a discovered resource runs. As labels, it would split the resource's series at every rollout.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Runtime {
    /// The images of its containers.
    pub images: Vec<String>,
    /// An image id or the digest of a pod template, which shows a rollout that keeps the names of the images.
    pub revision: String,
    /// The id that the container engine has assigned.
    pub container_id: Option<String>,
    /// The IP address or host name at which scrape jobs reach it, while it runs.
    pub address: Option<String>,
}

/// A change, as the event of its resource carries it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceChange {
    /// [`ROLLOUT`], or a lifecycle action.
    pub kind: String,
    /// One line, without the resource's name.
    pub title: String,
    /// The initiator, such as `user`; empty if it is unknown.
    pub by: String,
    /// The time of the change, which a source may report much later.
    pub at: WallTime,
    /// The event of the previous change that the shard detected, or 0. Readers follow it to skip all other events.
    pub previous: Offset,
}

impl Runtime {
    /// Returns the runtime of a resource of which only the address is known.
    #[must_use]
    pub fn at(address: impl std::fmt::Display) -> Box<Self> {
        Box::new(Self { address: Some(address.to_string()), ..Self::default() })
    }

    /// Enforces the size limits and replaces control characters.
    #[must_use]
    pub fn sanitized(&self) -> Self {
        Self {
            images: self.images.iter().take(MAX_IMAGES).map(|image| sanitize(image)).collect(),
            revision: sanitize(&self.revision),
            container_id: self.container_id.as_deref().map(sanitize),
            address: self.address.as_deref().map(sanitize),
        }
    }

    fn images_missing_from(&self, other: &Self) -> String {
        let missing = self.images.iter().filter(|image| !other.images.contains(image));
        missing.map(String::as_str).collect::<Vec<_>>().join(", ")
    }
}

/// Returns the title of the rollout that a new declaration shows, if any.
#[must_use]
pub fn rollout(before: &Resource, after: &ResourceSpec) -> Option<String> {
    if let (Some(old), Some(new)) = (&before.spec.runtime, &after.runtime) {
        return new_runtime(old, new, after.resource_type);
    }
    // Pods, Services and checks copy the labels of their workload or container, whose rollout would count again.
    let is_discovered = matches!(before.identity.owner, Owner::Source(_));
    if is_discovered && !after.labels.contains_key(infrastructure::TYPE_LABEL) {
        return None;
    }
    VERSION_LABELS.into_iter().find_map(|key| {
        let old = before.spec.labels.get(key)?;
        let new = after.labels.get(key)?;
        let noun = if key == "image" { key } else { "version" };
        (old != new).then(|| format!("{noun} changed from {old} to {new}"))
    })
}

fn new_runtime(old: &Runtime, new: &Runtime, of: ResourceType) -> Option<String> {
    let removed = old.images_missing_from(new);
    let added = new.images_missing_from(old);
    if !removed.is_empty() && !added.is_empty() {
        return Some(format!("image changed from {removed} to {added}"));
    }
    (old.revision != new.revision).then(|| match of {
        ResourceType::Container => format!("runs a new build of {}", new.images.join(", ")),
        _ => "pod template changed".to_owned(),
    })
}

/// Returns the title of the failover that two consecutive diagnoses of a database show, if any.
#[must_use]
pub fn failover(before: &Diagnosis, after: &Diagnosis) -> Option<String> {
    let old = before.member.as_ref().filter(|member| member.is_replica)?;
    let new = after.member.as_ref().filter(|member| !member.is_replica)?;
    // A load balancer may pick another server for each check. The first name identifies the running server, and the
    // last one is its declared address.
    let is_same_process = old.names.first() == new.names.first();
    let has_restarted = !before.is_reachable && old.names.last() == new.names.last();
    (is_same_process || has_restarted).then(|| "promoted from replica to primary".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::Member;

    #[test]
    fn a_rollout_names_only_the_images_that_changed() {
        let runtime = |image: &str, revision: &str| Runtime {
            address: None,
            images: vec![image.to_owned(), "proxy:1".to_owned()],
            revision: revision.to_owned(),
            container_id: None,
        };
        let title = |new| new_runtime(&runtime("shop:1", "a"), &new, ResourceType::Workload);
        assert_eq!(title(runtime("shop:2", "b")).unwrap(), "image changed from shop:1 to shop:2");
        assert_eq!(title(runtime("shop:1", "b")).unwrap(), "pod template changed");
        let recreated = Runtime { container_id: Some("f00d".to_owned()), ..runtime("shop:1", "a") };
        assert_eq!(title(recreated), None);
    }

    #[test]
    fn another_server_behind_the_same_address_is_no_failover() {
        let server = |process: &str, is_replica| {
            let names = vec![process.to_owned(), "db:5432".to_owned()];
            let member = Some(Member { names, is_replica, ..Member::default() });
            Diagnosis { is_reachable: true, member, ..Diagnosis::default() }
        };
        let replica = server("a", true);
        assert!(failover(&replica, &server("a", false)).is_some());
        assert!(failover(&replica.unreachable(), &server("b", false)).is_some());
        assert_eq!(failover(&replica, &server("b", false)), None);
        assert_eq!(failover(&server("a", false), &replica), None);
    }
}

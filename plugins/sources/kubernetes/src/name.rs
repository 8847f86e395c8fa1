//! Object names: a resource id without the cluster.

use std::{borrow::Borrow, fmt, sync::Arc};

use model::ResourceId;

use crate::Kind;

/// `pod:web:shop-1`, or `node:n1` for a cluster-scoped object. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Name(Arc<str>);

impl Name {
    /// Builds the name of an object of a watched kind.
    pub(crate) fn of<K: Kind>(namespace: Option<&str>, name: &str) -> Self {
        Self::new(K::PREFIX, namespace, name)
    }

    /// Builds the name of an object from its kind's id prefix.
    pub(crate) fn new(prefix: &str, namespace: Option<&str>, name: &str) -> Self {
        Self(match namespace {
            Some(namespace) => [prefix, namespace, name].join(":").into(),
            None => [prefix, name].join(":").into(),
        })
    }

    /// Returns the name of the cluster itself.
    pub(crate) fn cluster() -> Self {
        Self("cluster".into())
    }

    /// Returns true for [`Self::cluster`], the only name without a kind.
    pub(crate) fn is_cluster(&self) -> bool {
        self.rest().is_empty()
    }

    /// Builds a name from an object reference, whose kind is written like `ReplicaSet`.
    pub(crate) fn from_reference(kind: &str, namespace: Option<&str>, name: &str) -> Self {
        match kind {
            "PersistentVolumeClaim" => Self::new("pvc", namespace, name),
            "HorizontalPodAutoscaler" => Self::new("hpa", namespace, name),
            _ => Self::new(&kind.to_ascii_lowercase(), namespace, name),
        }
    }

    /// Returns the id prefix of the object's kind.
    pub(crate) fn prefix(&self) -> &str {
        self.0.split_once(':').map_or(&self.0, |(prefix, _)| prefix)
    }

    /// Returns the object's namespace.
    pub(crate) fn namespace(&self) -> Option<&str> {
        self.rest().split_once(':').map(|(namespace, _)| namespace)
    }

    /// Returns the object's `metadata.name`.
    pub(crate) fn short(&self) -> &str {
        self.rest().split_once(':').map_or(self.rest(), |(_, name)| name)
    }

    /// Returns the name without the kind.
    pub(crate) fn rest(&self) -> &str {
        self.0.split_once(':').map_or("", |(_, rest)| rest)
    }

    /// Returns the resource id in the given cluster. An id that is too long ends in a hash (SEMANTICS 27).
    pub(crate) fn id(&self, cluster: &str) -> ResourceId {
        ResourceId::from_natural(&self.natural(cluster))
    }

    /// Returns true if the id is hashed, so that the name cannot be recovered from it.
    pub(crate) fn is_hashed(&self, cluster: &str) -> bool {
        ResourceId::new(self.natural(cluster)).is_err()
    }

    fn natural(&self, cluster: &str) -> String {
        match self.0.split_once(':') {
            Some((prefix, rest)) => [prefix, cluster, rest].join(":"),
            None => format!("{}:{cluster}", self.0),
        }
    }

    /// Recovers the name from a resource id that is not hashed.
    pub(crate) fn read(id: &ResourceId, cluster: &str) -> Option<Self> {
        let (prefix, rest) = id.as_str().split_once(':')?;
        let rest = rest.strip_prefix(cluster)?.strip_prefix(':')?;
        Some(Self::new(prefix, None, rest))
    }
}

impl Borrow<str> for Name {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_the_id_without_the_cluster() {
        for (name, id, parts) in [
            (Name::new("node", None, "n1"), "node:prod:eu:n1", (None, "n1")),
            (
                Name::new("pod", Some("web"), "shop-1"),
                "pod:prod:eu:web:shop-1",
                (Some("web"), "shop-1"),
            ),
        ] {
            assert_eq!(name.id("prod:eu").as_str(), id);
            assert_eq!((name.namespace(), name.short()), parts);
            assert_eq!(Name::read(&name.id("prod:eu"), "prod:eu"), Some(name));
        }
    }

    #[test]
    fn the_id_of_a_long_name_is_hashed() {
        let name = Name::new("pod", Some("web"), &"x".repeat(250));
        assert!(name.is_hashed("prod") && !Name::new("node", None, "n1").is_hashed("prod"));
    }
}

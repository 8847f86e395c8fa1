//! Parses a resource type from its own name, or from the name that kubectl or a cloud uses.

use model::ResourceType::{
    self, KubernetesCluster, KubernetesNode, KubernetesPod, Namespace, Service, StorageVolume,
    Workload,
};

/// Selects resources by type and, optionally, by id prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TypeFilter {
    /// The type.
    pub(super) resource_type: ResourceType,
    prefix: &'static str,
}

/// The aliases: singular name, short name, resource type and id prefix.
const ALIASES: [(&str, &str, ResourceType, &str); 25] = [
    ("cluster", "", KubernetesCluster, ""),
    ("node", "no", KubernetesNode, ""),
    ("pod", "po", KubernetesPod, ""),
    ("namespace", "ns", Namespace, ""),
    ("service", "svc", Service, ""),
    ("ingress", "ing", ResourceType::LoadBalancer, "ingress:"),
    ("deployment", "deploy", Workload, "deployment:"),
    ("statefulset", "sts", Workload, "statefulset:"),
    ("daemonset", "ds", Workload, "daemonset:"),
    ("job", "", Workload, "job:"),
    ("cronjob", "cj", Workload, "cronjob:"),
    ("horizontalpodautoscaler", "hpa", Workload, "hpa:"),
    ("persistentvolumeclaim", "pvc", StorageVolume, "pvc:"),
    ("instance", "vm", ResourceType::CloudInstance, ""),
    ("volume", "", StorageVolume, ""),
    ("balancer", "lb", ResourceType::LoadBalancer, ""),
    ("target", "", ResourceType::Endpoint, "target:"),
    ("group", "", Workload, "group:"),
    ("budget", "", Service, "budget:"),
    ("subnet", "", Service, "subnet:"),
    ("nat", "", Service, "nat:"),
    ("vpn", "", Service, "vpn:"),
    ("device", "", ResourceType::NetworkDevice, ""),
    ("port", "", ResourceType::NetworkInterface, ""),
    ("interface", "", ResourceType::NetworkInterface, ""),
];

impl TypeFilter {
    /// Parses a type name. Ignores case, and accepts dashes and plurals.
    pub(super) fn named(argument: &str) -> Option<Self> {
        let name = argument.replace('-', "_").to_lowercase();
        let ending = if name.ends_with("sses") { "es" } else { "s" };
        let singular = name.strip_suffix(ending).unwrap_or(&name);
        if let Ok(resource_type) = name.parse().or_else(|_| singular.parse()) {
            return Some(Self { resource_type, prefix: "" });
        }
        let is_meant = |(long, short, ..): &&(&str, &str, _, _)| {
            *long == name || *long == singular || (*short == name && !name.is_empty())
        };
        let (_, _, resource_type, prefix) = *ALIASES.iter().find(is_meant)?;
        Some(Self { resource_type, prefix })
    }

    /// Returns true if the id has the required prefix.
    pub(super) fn includes(&self, id: &str) -> bool {
        id.starts_with(self.prefix)
    }
}

/// Returns all accepted type names.
pub(super) fn known() -> impl Iterator<Item = &'static str> {
    let words = ALIASES.iter().flat_map(|(long, short, ..)| [*long, *short]);
    let types = ResourceType::ALL.iter().map(|known| known.as_str());
    words.filter(|word| !word.is_empty()).chain(types)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn type_names_are_parsed_in_any_spelling() {
        let whole = |resource_type| Some(TypeFilter { resource_type, prefix: "" });
        for name in ["endpoint", "ENDPOINTS", "Endpoint"] {
            assert_eq!(TypeFilter::named(name), whole(ResourceType::Endpoint), "{name}");
        }
        for name in ["kubernetes-node", "node", "nodes", "no"] {
            assert_eq!(TypeFilter::named(name), whole(KubernetesNode), "{name}");
        }
        for name in ["service", "services", "svc"] {
            assert_eq!(TypeFilter::named(name), whole(Service), "{name}");
        }
        assert_eq!(TypeFilter::named("ns"), whole(Namespace));
        for other in ["host:n1", "", "s", "deploymnt"] {
            assert_eq!(TypeFilter::named(other), None, "{other}");
        }
    }

    #[test]
    fn aliases_of_one_type_are_distinguished_by_id_prefix() {
        for name in ["deployment", "deployments", "deploy"] {
            let found = TypeFilter::named(name).unwrap();
            assert_eq!(found.resource_type, Workload);
            assert!(
                found.includes("deployment:prod:web:shop") && !found.includes("job:prod:web:shop")
            );
        }
        for name in ["ds", "sts", "jobs", "cj", "hpa", "pvc", "ing", "ingress", "ingresses"] {
            assert_ne!(TypeFilter::named(name).unwrap().prefix, "", "{name}");
        }
    }
}

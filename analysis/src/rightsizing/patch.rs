//! Kubernetes' notation for quantities, and the command that patches a workload.

use super::{Field, MIB};

/// A workload whose pod template can be patched.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Workload {
    /// The cluster's name; may be empty.
    pub cluster: String,
    /// The namespace.
    pub namespace: String,
    /// `deployment`, `statefulset`, `daemonset`, `cronjob`, or Argo's `rollout`.
    pub kind: &'static str,
    /// The name.
    pub name: String,
}

impl Workload {
    /// Returns `None` for other kinds, such as a Job, whose template is immutable.
    #[must_use]
    pub fn new(cluster: &str, namespace: &str, kind: &str, name: &str) -> Option<Self> {
        let kinds = ["deployment", "statefulset", "daemonset", "cronjob", "rollout"];
        let kind = kinds.into_iter().find(|known| known.eq_ignore_ascii_case(kind))?;
        Some(Self { cluster: cluster.into(), namespace: namespace.into(), kind, name: name.into() })
    }

    /// Returns the keys that lead from the object to its pods' `spec`; `None` for a custom resource, which rejects
    /// strategic merge patches.
    #[must_use]
    pub fn pod_spec_path(&self) -> Option<&'static [&'static str]> {
        let path = &["spec", "jobTemplate", "spec", "template", "spec"];
        match self.kind {
            "rollout" => None,
            "cronjob" => Some(path),
            _ => Some(&path[2..]),
        }
    }

    /// Returns the shell command that applies a strategic merge patch.
    #[must_use]
    pub fn patch_command(&self, patch: &str) -> String {
        let object = format!("{}/{}", self.kind, self.name);
        let [object, namespace, patch] = [&object, &self.namespace, patch].map(quote);
        format!("kubectl patch {object} --namespace={namespace} --patch {patch}")
    }
}

impl Field {
    /// Returns the keys under a container's `resources`.
    #[must_use]
    pub const fn path(self) -> [&'static str; 2] {
        match self {
            Self::CpuRequest => ["requests", "cpu"],
            Self::MemoryRequest => ["requests", "memory"],
            Self::MemoryLimit => ["limits", "memory"],
            Self::CpuLimit => ["limits", "cpu"],
            Self::HostCpu => ["size", "cpu"],
            Self::HostMemory => ["size", "memory"],
        }
    }

    /// Formats cores or bytes as a quantity. Memory is exact, because a rounded request could exceed its limit.
    #[must_use]
    pub fn quantity(self, value: f64) -> String {
        match self {
            Self::CpuRequest | Self::CpuLimit => return format!("{:.0}m", value * 1_000.0),
            Self::HostCpu => return format!("{value:.0}"),
            Self::HostMemory => return format!("{}Gi", (value / MIB / 102.4).round() / 10.0),
            Self::MemoryRequest | Self::MemoryLimit => {}
        }
        let units = [(1_024.0 * MIB, "Gi"), (MIB, "Mi"), (1e9, "G"), (1e6, "M")];
        let (size, unit) =
            units.into_iter().find(|(size, _)| value % size == 0.0).unwrap_or((1.0, ""));
        format!("{:.0}{unit}", value / size)
    }
}

/// Quotes text as one word of a POSIX shell.
#[must_use]
pub fn quote(text: &str) -> String {
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "-_./:@".contains(one);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

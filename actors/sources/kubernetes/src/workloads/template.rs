//! The pod template of a workload.

use model::Labels;
use serde::Deserialize;

use crate::{object::nullable, selection::Pods};

/// The fields of a pod template that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Template {
    metadata: Metadata,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Metadata {
    #[serde(deserialize_with = "nullable")]
    labels: Labels,
}

impl Template {
    /// Returns the template's labels with the desired number of pods.
    pub(super) fn pods(&self, wanted: i32) -> Option<Pods<'_>> {
        self.metadata.pods(wanted)
    }
}

impl Metadata {
    /// See [`Template::pods`].
    pub(super) fn pods(&self, wanted: i32) -> Option<Pods<'_>> {
        Some(Pods { labels: &self.labels, wanted: u32::try_from(wanted).unwrap_or(0) })
    }
}

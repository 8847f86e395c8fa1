//! The properties of a pod that findings and its namespace's usage need. Replicas have the same, and share one copy.

use std::{collections::HashSet, sync::Arc};

use super::Violation;
use crate::usage::Amount;

#[derive(Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Common {
    pub(crate) violations: Box<[Violation]>,
    pub(crate) images: Box<[Image]>,
    pub(crate) uses_host_network: bool,
    /// The amounts that the scheduler reserves.
    pub(crate) requests: Amount,
}

/// The image of a container.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Image {
    /// As in the `spec`.
    pub(crate) name: Box<str>,
    /// Such as `sha256:…`, once the image has been pulled.
    pub(crate) digest: Option<Box<str>>,
}

/// Deduplicates equal values.
#[derive(Debug, Default)]
pub(crate) struct Interner(HashSet<Arc<Common>>);

impl Interner {
    pub(super) fn intern(&mut self, common: &mut Arc<Common>) {
        if let Some(known) = self.0.get(&*common) {
            *common = Arc::clone(known);
        } else {
            self.0.insert(Arc::clone(common));
        }
    }

    pub(crate) fn remove_unused(&mut self) {
        self.0.retain(|common| Arc::strong_count(common) > 1);
    }
}

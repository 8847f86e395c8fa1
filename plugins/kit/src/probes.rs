//! Builds a node's probes from its registered check kinds.

use std::{collections::BTreeMap, sync::Arc};

use futures_util::future::BoxFuture;
use model::{Miss, ResourceSpec, outcome::sanitize, spec::Origin};
use tokio::time::Instant;

use crate::{
    probe::{Probe, ProbeResult},
    prober::{CheckContext, CheckKind, ProbeFactory, Prober, Shared, factory},
};

/// Builds probes and holds their shared state.
pub struct Probes {
    kinds: BTreeMap<&'static str, (CheckKind, ProbeFactory)>,
}

impl Probes {
    /// Creates a prober for each kind. Opens no socket and reads no file.
    #[must_use]
    pub fn new(shared: Shared, kinds: &[CheckKind]) -> Self {
        let shared = Arc::new(shared);
        let factories = kinds
            .iter()
            .map(|kind| (kind.description.name, (*kind, (kind.init)(Arc::clone(&shared)))));
        Self { kinds: factories.collect() }
    }

    /// Replaces the prober of a kind, for one that needs more than [`Shared`].
    #[must_use]
    pub fn with_prober<P: Prober>(mut self, prober: P) -> Self {
        let kind = CheckKind::of::<P>();
        self.kinds.insert(kind.description.name, (kind, factory(prober)));
        self
    }

    /// Builds the probe of a resource declared at `origin`. If that fails, the returned probe reports the error as a
    /// miss on every run. Files are read when the probe runs, because they may appear later.
    #[must_use]
    pub fn build(&self, spec: &ResourceSpec, origin: Origin) -> Arc<dyn Probe> {
        self.try_build(CheckContext { spec, origin }).unwrap_or_else(|detail| {
            Arc::new(Idle { reason: Miss::NoProber, detail: sanitize(&detail) })
        })
    }

    fn try_build(&self, context: CheckContext<'_>) -> Result<Arc<dyn Probe>, String> {
        let check = &context.spec.check;
        let Some((kind, factory)) = self.kinds.get(check.kind()) else {
            return Err(format!("this node's version does not know `{}` checks", check.kind()));
        };
        // The API also rejects this, but the check may come from a cluster member that does not.
        if context.origin == Origin::Api && kind.description.names_file(check) {
            return Err("only the configuration file may name files of the node".to_owned());
        }
        factory(context)
    }
}

/// A probe that checks nothing and always reports the same miss.
pub struct Idle {
    /// The cause, for the coverage ledger.
    pub reason: Miss,
    /// The message for the user.
    pub detail: String,
}

impl Probe for Idle {
    fn run(&self, _deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        let result = ProbeResult::Missed { reason: self.reason, detail: self.detail.clone() };
        Box::pin(std::future::ready(result))
    }
}

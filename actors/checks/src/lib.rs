//! Probes: one check of one resource, run once and classified by SEMANTICS 4. Each kind has a folder.
//!
//! Invariant: a probe answers before its deadline, and what this host could not do is
//! never reported as the target's failure.

pub mod dns;
pub mod exec;
pub mod host;
pub mod http;
pub mod icmp;
pub mod push;
pub mod tcp;
pub mod tls;

mod kind;
mod shared;

/// What must hold of any bytes that a target answers with.
#[doc(hidden)]
pub mod fuzzing {
    pub use super::{dns::fuzzing::answer as dns_answer, http::fuzzing::answer as http_answer};
}
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use futures_util::future::BoxFuture;
use kit::{Finding, Probe};
use model::{Miss, ResourceSpec, origins::AllowedOrigin, outcome::clean, spec::Origin};
use serde_json::{Map, Value};
use tokio::time::Instant;

use self::{kind::Make, shared::resolve::Resolver};
pub use self::{
    kind::{CheckKind, Declared, Prober, descriptions},
    shared::{Shared, reach::Reach, trust::has_certificates},
};

/// What probes need to know of the node that they run on.
#[derive(Debug, Clone, Default)]
pub struct ProbeSettings {
    /// The node's name: some checks are for one node alone.
    pub node: String,
    /// The node's `secrets:` map.
    pub secrets: BTreeMap<String, Secret>,
    /// What kinds of check have in sections of their own, by the section's name.
    pub sections: BTreeMap<&'static str, Map<String, Value>>,
    /// Where checks may connect to that were declared over the API; everywhere if absent.
    pub reach: Option<Reach>,
}

/// An entry of the node's `secrets:` map.
#[derive(Debug, Clone)]
pub struct Secret {
    /// The file that holds it.
    pub file: PathBuf,
    /// Where it may go; where checks of the configuration send it if there are none.
    pub origins: Vec<AllowedOrigin>,
}

/// Why no probe can be built at all.
#[derive(Debug, thiserror::Error)]
pub enum ProbesError {
    /// The TLS library offers none of the protocol versions that are asked for.
    #[error("cannot set up TLS: {0}")]
    Tls(#[from] rustls::Error),
}

/// Builds probes and holds what they share.
pub struct Probes {
    kinds: BTreeMap<&'static str, (CheckKind, Make)>,
}

impl Probes {
    /// Prepares what probes of these kinds share. Opens no socket and reads no file but `/etc/resolv.conf`
    /// and `/etc/hosts`.
    ///
    /// # Errors
    /// [`ProbesError`] where TLS cannot be configured.
    pub fn new(settings: ProbeSettings, kinds: &[CheckKind]) -> Result<Self, ProbesError> {
        let shared = Arc::new(Shared::new(settings, Resolver::system())?);
        Ok(Self::with(&shared, kinds))
    }

    fn with(shared: &Arc<Shared>, kinds: &[CheckKind]) -> Self {
        let begun = kinds
            .iter()
            .map(|kind| (kind.description.name, (*kind, (kind.begin)(Arc::clone(shared)))));
        Self { kinds: begun.collect() }
    }

    /// The probe of a resource, whose declaration comes from there. What cannot be prepared becomes a probe that says
    /// so each time it runs; files are read when it runs, because they may appear later.
    #[must_use]
    pub fn build(&self, spec: &ResourceSpec, origin: Origin) -> Arc<dyn Probe> {
        self.make(Declared { spec, origin }).unwrap_or_else(|detail| {
            Arc::new(Idle { reason: Miss::NoProber, detail: clean(&detail) })
        })
    }

    fn make(&self, declared: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        let check = &declared.spec.check;
        let Some((kind, make)) = self.kinds.get(check.kind()) else {
            return Err(format!("this node's version does not know `{}` checks", check.kind()));
        };
        // The API refuses it, too; this one may come from a member that does not.
        if declared.origin == Origin::Api && kind.description.names_file(check) {
            return Err("only the configuration file may name files of the node".to_owned());
        }
        make(declared)
    }
}

/// A resource that no probe can examine.
struct Idle {
    reason: Miss,
    detail: String,
}

impl Probe for Idle {
    fn run(&self, _deadline: Instant) -> BoxFuture<'_, Finding> {
        let finding = Finding::Missed { reason: self.reason, detail: self.detail.clone() };
        Box::pin(std::future::ready(finding))
    }
}

//! What a kind of check brings: its description, and what makes its probes.

use std::{collections::BTreeMap, sync::Arc};

use client::Client;
use model::{
    Kinds, ResourceSpec,
    kind::{Check, Kind, open},
    spec::Origin,
};
use serde_json::{Map, Value};

use crate::probe::Probe;

/// The state that all probes of a node share.
pub struct Shared {
    /// Resolver, dialer, TLS and secrets.
    pub client: Arc<Client>,
    /// The node's name: some checks are for one node alone.
    pub node: String,
    /// Configuration sections that belong to kinds of check, by name.
    pub sections: BTreeMap<&'static str, Map<String, Value>>,
    /// The kinds of check in this build, for sources that declare checks of their own.
    pub kinds: Kinds,
}

impl Shared {
    /// Shares a client, without a node name, sections or kinds.
    #[must_use]
    pub fn new(client: impl Into<Arc<Client>>) -> Self {
        Self {
            client: client.into(),
            node: String::new(),
            sections: BTreeMap::new(),
            kinds: Kinds::default(),
        }
    }
}

/// Makes the probes of one kind, and holds what they share.
pub trait Prober: Send + Sync + Sized + 'static {
    /// What they are made from.
    type Check: Check;

    /// Prepares what they share. Opens no socket and reads no file.
    fn new(shared: Arc<Shared>) -> Self;

    /// Prepares a probe. Files are read when it runs, because they may appear later.
    ///
    /// # Errors
    /// Says why there can be none: the resource is UNKNOWN with that reason.
    fn probe(&self, check: Self::Check, declared: Declared<'_>) -> Result<Arc<dyn Probe>, String>;
}

/// What else is known of a check.
#[derive(Debug, Clone, Copy)]
pub struct Declared<'a> {
    /// The resource that it is of.
    pub spec: &'a ResourceSpec,
    /// Who declared it.
    pub origin: Origin,
}

/// Prepares a probe from any check of the kind.
pub(crate) type Make = Box<dyn Fn(Declared<'_>) -> Result<Arc<dyn Probe>, String> + Send + Sync>;

/// A kind, for the list of those that a build has.
#[derive(Clone, Copy)]
pub struct CheckKind {
    pub(crate) description: Kind,
    pub(crate) begin: fn(Arc<Shared>) -> Make,
}

impl CheckKind {
    /// That of these probes.
    #[must_use]
    pub const fn of<P: Prober>() -> Self {
        Self {
            description: Kind::of::<P::Check>(),
            begin: |shared| {
                let prober = P::new(shared);
                Box::new(move |declared| prober.probe(open(&declared.spec.check)?, declared))
            },
        }
    }
}

/// What is known of kinds without running them.
#[must_use]
pub const fn descriptions<const N: usize>(kinds: &[CheckKind]) -> [Kind; N] {
    let mut all = [kinds[0].description; N];
    let mut n = 1;
    while n < N {
        all[n] = kinds[n].description;
        n += 1;
    }
    all
}

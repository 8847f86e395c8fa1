//! The `log` check: alerts on the lines of files, of the journal and of syslog senders.
//!
//! Invariant: a probe holds no state. Each run loads it from the machine that has the log, and stores it again, so it
//! does not matter which leader requests the run or whether the response arrives.

mod allow;
mod declared;
mod journal;
mod probe;
mod state;
mod syslog;
#[cfg(test)]
mod tests;
mod window;

use std::{collections::BTreeMap, path::Path, sync::Arc};

use kit::{CheckKind, Probes};
use model::{ResourceId, ResourceSpec, kind::open};
use parking_lot::Mutex;

pub use self::{
    allow::{Allow, FILES, JOURNAL, JOURNAL_DIRECTORY, SYSLOG},
    syslog::fuzz as fuzz_syslog,
};
use self::{
    declared::{Input, LogCheck},
    probe::LogProber,
    state::Store,
    syslog::Syslog,
};

/// The `log` check kind. Its probes run only after [`Logs::serve`].
pub const KIND: CheckKind = CheckKind::of::<LogProber>();

/// The use of a run's result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// It decides the resource's health.
    Health,
    /// It does not reach the leader, so later runs must report its findings again.
    Unattended,
    /// It shows a user what an unsaved check would match. The run neither reads nor changes any state.
    Test,
}

/// The inputs of the `log` checks in a node's own file, which need no `allow` entry.
#[derive(Debug, Default)]
pub struct OwnChecks(BTreeMap<ResourceId, Input>);

impl OwnChecks {
    /// Selects the checks that run on `node`.
    #[must_use]
    pub fn of(resources: &[ResourceSpec], node: &str) -> Self {
        let is_own =
            |spec: &&ResourceSpec| spec.check.kind() == "log" && spec.check.node() == Some(node);
        let input = |spec: &ResourceSpec| {
            Some((spec.id.clone(), open::<LogCheck>(&spec.check).ok()?.input))
        };
        Self(resources.iter().filter(is_own).filter_map(input).collect())
    }
}

/// The logs of this machine: its permissions, the state of its checks, and its syslog listener.
pub struct Logs {
    store: Store,
    syslog: Syslog,
    allow: Mutex<Allow>,
    own: Mutex<OwnChecks>,
}

impl Logs {
    /// Allows nothing until [`Self::configure`]. Creates `directory` when it has something to store.
    #[must_use]
    pub fn open(directory: &Path) -> Arc<Self> {
        Arc::new(Self {
            store: Store::open(directory.join("checks")),
            syslog: Syslog::new(directory.join("syslog")),
            allow: Mutex::default(),
            own: Mutex::default(),
        })
    }

    /// Applies the machine's own file to all later runs, and starts or stops the listener.
    pub fn configure(&self, allow: Allow, own: OwnChecks) {
        self.syslog.configure(allow.syslog.clone());
        *self.allow.lock() = allow;
        *self.own.lock() = own;
    }

    /// Lets the `log` checks among `probes` read this machine.
    #[must_use]
    pub fn serve(self: &Arc<Self>, probes: Probes, purpose: Purpose) -> Probes {
        probes.with_prober(LogProber { logs: Some(Arc::clone(self)), purpose })
    }

    fn allow_for(&self, id: &ResourceId, input: &Input, purpose: Purpose) -> Allow {
        let mut allow = self.allow.lock().clone();
        // A test can have any id, so it cannot use the permission of the resource with that id.
        if purpose != Purpose::Test && self.own.lock().0.get(id) == Some(input) {
            allow.add(input);
        }
        allow
    }
}

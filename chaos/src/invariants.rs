//! Checkers for the invariants that must hold under any fault. There is one file per invariant, identified by its
//! letter in the fault matrix.
//!
//! Invariant: a checker reads only the history, and has a unit test that shows it failing on a tampered history. An
//! invariant that could not be checked is reported with the reason, never as held.

mod acknowledged;
mod blame;
mod bounded;
mod convergence;
mod corruption;
mod delivered;
mod discovery;
mod events;
#[cfg(test)]
mod fixture;
mod gap;
mod isolation;
mod linearizability;
mod minority;
pub(crate) mod notified;
mod poller;
mod porcupine;
mod timers;

use serde::{Deserialize, Serialize};

use crate::history::History;

pub(crate) use discovery::differences;
pub(crate) use poller::{IN_FLIGHT_MS, STALE_LEADER_MS};

/// One invariant.
#[derive(Debug, Clone, Copy)]
pub struct Invariant {
    /// Its letter in the fault matrix.
    pub letter: char,
    /// Human-readable statement of the invariant.
    pub description: &'static str,
    /// The checker.
    pub check: fn(&History) -> CheckResult,
}

/// The result of checking an invariant against a history.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// Descriptions of the violations.
    pub broken: Vec<String>,
    /// The reason the check was incomplete. If set, the invariant does not count as held, even without violations.
    pub not_judged: Option<String>,
}

impl CheckResult {
    /// Returns true if the check was complete and found no violation.
    #[must_use]
    pub fn held(&self) -> bool {
        self.broken.is_empty() && self.not_judged.is_none()
    }
}

impl From<Vec<String>> for CheckResult {
    fn from(broken: Vec<String>) -> Self {
        Self { broken, not_judged: None }
    }
}

/// All invariants in the order of the fault matrix, followed by those specific to single rows.
pub const ALL: [Invariant; 13] = [
    Invariant {
        letter: 'A',
        description: "no acknowledged write is lost",
        check: |history| acknowledged::violations(history).into(),
    },
    Invariant {
        letter: 'E',
        description: "events are gapless, ordered and unique",
        check: |history| events::violations(history).into(),
    },
    Invariant {
        letter: 'P',
        description: "one accepted result per scheduled check, and the ledger balances",
        check: |history| poller::violations(history).into(),
    },
    Invariant {
        letter: 'L',
        description: "linearizable reads are linearizable",
        check: linearizability::check,
    },
    Invariant {
        letter: 'G',
        description: "the gap between checks never exceeds their interval plus a bound",
        check: |history| gap::violations(history).into(),
    },
    Invariant {
        letter: 'C',
        description: "reported health converges on the targets' state after faults are healed",
        check: |history| convergence::violations(history).into(),
    },
    Invariant {
        letter: 'D',
        description: "corruption is detected and never served",
        check: |history| corruption::violations(history).into(),
    },
    Invariant {
        letter: 'M',
        description: "memory is bounded and no process exits unexpectedly",
        check: |history| bounded::violations(history).into(),
    },
    Invariant {
        letter: 'U',
        description: "a fault of the monitor is never reported as a failure of the target",
        check: |history| blame::violations(history).into(),
    },
    Invariant {
        letter: 'T',
        description: "a consumer of the topic gets every event, in order, exactly once after deduplication",
        check: delivered::check,
    },
    Invariant {
        letter: 'S',
        description: "overloading or moving one shard slows writes to other shards by at most 20%",
        check: isolation::check,
    },
    Invariant {
        letter: 'F',
        description: "discovered resources match the source's API, and none is ever wrongly removed",
        check: discovery::check,
    },
    Invariant {
        letter: 'N',
        description: "outages are paged within two minutes, one node's bad network is not, and every alert is resolved",
        check: |history| notified::violations(history).into(),
    },
];

/// Returns the invariants with these letters, in matrix order.
#[must_use]
pub fn select(letters: &str) -> Vec<Invariant> {
    ALL.into_iter().filter(|invariant| letters.contains(invariant.letter)).collect()
}

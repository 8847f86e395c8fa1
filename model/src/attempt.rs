//! The record of one try to reach a target, and the decision whose fault a failure is.
//!
//! Invariant: the decision reads only this record, never a message, because messages quote the target.

mod blame;
#[cfg(test)]
mod tests;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Metrics, Millis, Miss, NodeId, Outcome, facts::Facts};
pub use blame::{Blame, blame, remember};

/// The result of one try of a check, scrape, source or receiver.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Attempt {
    /// The phase in which it ended.
    pub phase: Phase,
    /// The reason that it ended.
    pub cause: Cause,
    /// True if the target's address is on the node's own machine, so that no network lies between them.
    pub is_node_local: bool,
    /// The node that made it, unless that is the node that holds this record.
    pub node: Option<NodeId>,
    /// Absent until the node or agent that made it has measured its own stalls.
    pub timing: Option<Timing>,
}

crate::schema_evolution::extensible!(Attempt, "Attempt");

/// The phase of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Name resolution.
    Resolving,
    /// The TCP handshake.
    Connecting,
    /// The TLS handshake.
    Handshake,
    /// Between the request and the response.
    Waiting,
    /// The body of the response.
    Body,
}

/// The reason that an attempt ended. Peers exchange it, so new variants are added last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The target responded as expected.
    Passed,
    /// The target responded with an error, or with something unexpected.
    BadResponse,
    /// The target rejected the node's address or credentials.
    Denied,
    /// The name does not exist, or has no address.
    NoAddress,
    /// The connection was refused.
    Refused,
    /// The connection was reset, or closed early.
    Closed,
    /// There was no response in time.
    TimedOut,
    /// A router or a proxy reported the target as unreachable, or the connection failed in another way.
    Unreachable,
    /// Packets were lost.
    Lost,
    /// The node could not make the attempt.
    Missed(Miss),
}

/// The duration of an attempt, and the part of it for which the node itself stood still.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The declared timeout.
    pub timeout: Millis,
    /// The time that was added to the timeout to make up for stalls.
    pub extension: Millis,
    /// The time from start to end.
    pub took: Millis,
    /// The time for which the node could not run.
    pub stalled: Millis,
}

/// The side that one attempt points to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The attempt shows the state of the target, good or bad.
    Target,
    /// The attempt shows nothing about the target.
    Own,
    /// The target or the node's network is at fault. Only other nodes can tell; see [`blame()`].
    Either,
}

impl Attempt {
    /// Creates the record of an attempt of this node.
    #[must_use]
    pub const fn new(phase: Phase, cause: Cause) -> Self {
        Self { phase, cause, is_node_local: false, node: None, timing: None }
    }

    /// Creates the record of an attempt to which the target responded.
    #[must_use]
    pub fn responded(outcome: &Outcome) -> Self {
        let cause = if outcome.is_passed() { Cause::Passed } else { Cause::BadResponse };
        Self::new(Phase::Waiting, cause)
    }

    /// Creates the record of an attempt that got a response with this HTTP status.
    #[must_use]
    pub const fn of_status(status: u16) -> Self {
        let cause = match status {
            200..300 => Cause::Passed,
            401 | 403 | 407 => Cause::Denied,
            _ => Cause::BadResponse,
        };
        Self::new(Phase::Waiting, cause)
    }

    /// Creates the record of an attempt that this node could not make.
    #[must_use]
    pub const fn missed(miss: Miss) -> Self {
        let phase =
            if matches!(miss, Miss::Resolver) { Phase::Resolving } else { Phase::Connecting };
        Self::new(phase, Cause::Missed(miss))
    }

    /// Attributes the attempt to another node.
    #[must_use]
    pub const fn by(self, node: NodeId) -> Self {
        Self { node: Some(node), ..self }
    }

    /// Returns the side that this attempt points to.
    #[must_use]
    pub fn side(&self) -> Side {
        match self.cause {
            Cause::Missed(_) => Side::Own,
            _ if self.is_stalled() => Side::Own,
            Cause::Passed | Cause::BadResponse => Side::Target,
            _ if self.is_node_local => Side::Target,
            Cause::Denied
            | Cause::NoAddress
            | Cause::Refused
            | Cause::Closed
            | Cause::TimedOut
            | Cause::Unreachable
            | Cause::Lost => Side::Either,
        }
    }

    /// Returns true if a stall of the node may have caused the failure: a response may have arrived but not been read
    /// (SEMANTICS 4).
    #[must_use]
    pub fn is_stalled(&self) -> bool {
        let Some(timing) = self.timing else { return false };
        match self.cause {
            Cause::Closed | Cause::TimedOut | Cause::Lost => {
                timing.ran_out_in_stall() || timing.is_mostly_stalled()
            }
            Cause::BadResponse => timing.ran_out_in_stall(),
            Cause::Passed
            | Cause::Denied
            | Cause::NoAddress
            | Cause::Refused
            | Cause::Unreachable
            | Cause::Missed(_) => false,
        }
    }

    /// Returns true if the attempt failed, and the same attempt may end differently on another node.
    #[must_use]
    pub fn may_depend_on_node(&self) -> bool {
        match self.cause {
            // A local firewall that rejects a connection causes `Permission`.
            Cause::Missed(miss) => {
                matches!(miss, Miss::Resolver | Miss::NoRoute | Miss::Resources | Miss::Permission)
            }
            _ => !self.is_node_local && self.side() != Side::Target,
        }
    }
}

impl Timing {
    /// Returns the part of the extension that the attempt used.
    #[must_use]
    pub fn made_up(&self) -> Millis {
        Millis(self.took.0.saturating_sub(self.timeout.0).min(self.extension.0))
    }

    fn ran_out_in_stall(&self) -> bool {
        // A probe reserves at most a tenth of its time for reporting the error.
        let reserve = self.timeout.0 / 10;
        let has_run_out = self.took.0 >= self.timeout.0 - reserve;
        has_run_out && self.stalled.0 > reserve.saturating_add(self.made_up().0)
    }

    /// Covers the shorter timeouts within a probe, and those of the target. An extension does not lengthen them, so
    /// the rule ends with the first attempt: a node that is always short of CPU must still report an outage.
    fn is_mostly_stalled(&self) -> bool {
        self.extension.0 == 0 && self.stalled.0 > (self.timeout.0 / 10).max(self.took.0 / 2)
    }
}

impl Cause {
    /// Returns the name used in metrics.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::BadResponse => "bad_response",
            Self::Denied => "denied",
            Self::NoAddress => "no_address",
            Self::Refused => "refused",
            Self::Closed => "closed",
            Self::TimedOut => "timed_out",
            Self::Unreachable => "unreachable",
            Self::Lost => "lost",
            Self::Missed(miss) => miss.as_str(),
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Resolving => "while resolving the name",
            Self::Connecting => "while connecting",
            Self::Handshake => "in the TLS handshake",
            Self::Waiting => "while waiting for the response",
            Self::Body => "in the body",
        })
    }
}

impl Metrics {
    /// Records the attempt that produced these metrics.
    pub fn set_attempt(&mut self, attempt: Attempt) {
        self.facts_mut().attempt = Some(attempt);
    }

    /// Removes the attempt before a result is stored, because its timing would make every result differ from the last.
    pub fn clear_attempt(&mut self, outcome: &Outcome) {
        if self.facts().attempt.is_none() {
            return;
        }
        self.facts_mut().attempt = None;
        self.facts_mut().uncorrected = crate::Pairs::default();
        // A failure without facts would pass for one of version 0.4.0.
        if outcome.is_passed() && *self.facts() == Facts::default() {
            self.facts = None;
        }
    }
}

//! Classifies errors as failures of the target or as misses of this host (SEMANTICS 4).
//!
//! Invariant: only errors caused by the target or the network path to it are failures; local errors are misses.

use std::{error::Error, fmt, io, iter::successors};

pub use model::attempt::Phase;
use model::{
    Miss, Severity,
    attempt::{Attempt, Blame, Cause, blame},
};
use rustix::io::Errno;

use crate::node_local::is_local_peer;

/// The reason that a probe ended early.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProbeError {
    /// The target failed the check.
    Failed {
        /// The status that it counts towards.
        severity: Severity,
        /// The message for the user.
        reason: String,
        /// The phase and the cause. Decisions use these, never the message.
        attempt: Attempt,
    },
    /// This host could not run the check.
    Missed {
        /// The cause, for the coverage ledger.
        reason: Miss,
        /// The message for the user.
        detail: String,
    },
}

/// A failed lookup, as the cause of a library's error.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.clone().into_detail())]
pub struct ResolveError(pub ProbeError);

impl ProbeError {
    /// Creates the failure of a target that has responded. It counts towards CRITICAL.
    pub fn failed(reason: impl Into<String>) -> Self {
        Self::of(Attempt::new(Phase::Waiting, Cause::BadResponse), reason)
    }

    /// Creates a failure of the connection to `peer`, which is an address or an origin.
    pub fn unreached(
        phase: Phase,
        cause: Cause,
        peer: impl fmt::Display,
        reason: impl Into<String>,
    ) -> Self {
        Self::of(unreached(phase, cause, peer), reason)
    }

    /// Creates the failure for a name without an address.
    pub fn no_address(reason: impl Into<String>) -> Self {
        Self::of(Attempt::new(Phase::Resolving, Cause::NoAddress), reason)
    }

    /// Creates the error for an attempt that did not pass.
    pub fn of(attempt: Attempt, reason: impl Into<String>) -> Self {
        match attempt.cause {
            Cause::Missed(miss) => Self::missed(miss, reason),
            _ => Self::Failed { severity: Severity::Critical, reason: reason.into(), attempt },
        }
    }

    /// Creates a miss: an error of this host.
    pub fn missed(reason: Miss, detail: impl Into<String>) -> Self {
        Self::Missed { reason, detail: detail.into() }
    }

    /// Creates the failure for a timeout.
    pub fn timed_out(phase: Phase, peer: impl fmt::Display) -> Self {
        Self::unreached(phase, Cause::TimedOut, &peer, format!("timed out {phase} ({peer})"))
    }

    /// Creates the failure for a connection that the peer closed.
    pub fn closed(phase: Phase, peer: impl fmt::Display) -> Self {
        Self::unreached(phase, Cause::Closed, &peer, format!("connection closed by {peer} {phase}"))
    }

    /// Classifies a socket error.
    pub fn io(error: &io::Error, phase: Phase, peer: impl fmt::Display) -> Self {
        if let Some(miss) = local_miss(error) {
            return Self::missed(miss, format!("{error} ({peer})"));
        }
        let (cause, reason) = match error.kind() {
            io::ErrorKind::ConnectionRefused => {
                (Cause::Refused, format!("connection refused by {peer}"))
            }
            io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => {
                (Cause::Closed, format!("connection reset by {peer} {phase}"))
            }
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionAborted => {
                return Self::closed(phase, peer);
            }
            io::ErrorKind::TimedOut => return Self::timed_out(phase, peer),
            io::ErrorKind::HostUnreachable => {
                (Cause::Unreachable, format!("host unreachable: {peer}"))
            }
            _ => {
                // Libraries report data that they cannot parse as errors without a code.
                let is_of_socket = phase == Phase::Connecting || error.raw_os_error().is_some();
                let cause = if is_of_socket { Cause::Unreachable } else { Cause::BadResponse };
                (cause, format!("{} {phase} ({peer})", without_os_code(error)))
            }
        };
        Self::unreached(phase, cause, peer, reason)
    }

    /// Returns the attempt that ended with this error.
    pub fn attempt(&self) -> Attempt {
        match self {
            Self::Failed { attempt, .. } => *attempt,
            Self::Missed { reason, .. } => Attempt::missed(*reason),
        }
    }

    /// Rewrites the message of a failure, and retains its cause. A miss is not about the target, and stays unchanged.
    pub fn map_reason(mut self, rewrite: impl FnOnce(&str) -> String) -> Self {
        if let Self::Failed { reason, .. } = &mut self {
            *reason = rewrite(reason);
        }
        self
    }

    /// Returns the message for the user.
    pub fn into_detail(self) -> String {
        match self {
            Self::Failed { reason, .. } => reason,
            Self::Missed { detail, .. } => detail,
        }
    }

    /// Returns true if the error is a failure of the target.
    pub fn is_failure(&self) -> bool {
        matches!(self, Self::Failed { .. })
    }

    /// Selects the error to report of two attempts: the later one, except that a failure takes precedence over a later
    /// miss.
    pub fn or_later(self, later: Self) -> Self {
        if self.is_failure() && !later.is_failure() { self } else { later }
    }

    /// Like [`Self::or_later`], with an optional earlier error.
    pub fn last_of(earlier: Option<Self>, later: Self) -> Self {
        match earlier {
            Some(earlier) => earlier.or_later(later),
            None => later,
        }
    }
}

/// Returns the record of a failed connection to `peer`, which is an address or an origin.
pub fn unreached(phase: Phase, cause: Cause, peer: impl fmt::Display) -> Attempt {
    Attempt { is_node_local: is_local_peer(&peer.to_string()), ..Attempt::new(phase, cause) }
}

/// Returns the attempt behind a library's error, if a lookup or a socket has caused it.
pub fn attempt_of(
    error: &(dyn Error + 'static),
    phase: Phase,
    peer: impl fmt::Display,
) -> Option<Attempt> {
    if let Some(ResolveError(error)) = cause(error) {
        return Some(error.attempt());
    }
    let mut io_errors = chain(error).filter_map(|error| error.downcast_ref::<io::Error>());
    let of_socket = io_errors.find(|error| error.raw_os_error().is_some())?;
    Some(ProbeError::io(of_socket, phase, peer).attempt())
}

/// Returns the remedy for a failed attempt if [`blame`] attributes it to the node or agent that made it.
pub fn own_fault(attempt: Attempt) -> Option<&'static str> {
    if blame(attempt.node, &[attempt]) != Blame::OwnSide {
        return None;
    }
    Some(match attempt.cause {
        Cause::Missed(Miss::Resolver) => "the fault is on Bellwether's side: check its resolver",
        Cause::Missed(Miss::NoRoute) => "the fault is on Bellwether's side: check its routes",
        Cause::Missed(Miss::Resources) => {
            "the fault is on Bellwether's side: check its free ports, file descriptors and memory"
        }
        Cause::Missed(Miss::Permission) => {
            "the fault is on Bellwether's side: check its firewall and address policy"
        }
        Cause::Missed(_) => "the fault is on Bellwether's side",
        _ => "the fault is on Bellwether's side: it was paused or short of CPU",
    })
}

/// Appends [`own_fault`] to the message of a failure.
pub fn with_blame(message: String, attempt: Option<Attempt>) -> String {
    match attempt.and_then(own_fault) {
        Some(remedy) => format!("{message}; {remedy}"),
        None => message,
    }
}

/// Finds the first error of type `E` in a chain of causes.
pub fn cause<'a, E: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a E> {
    chain(error).find_map(|error| error.downcast_ref())
}

/// Iterates over an error and its causes, from the outermost to the innermost.
pub fn chain<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    successors(Some(error), |error| source_of(*error))
}

fn source_of<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    // `io::Error::source` skips the wrapped error and returns that error's source.
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(inside) => Some(inside),
        None => error.source(),
    }
}

/// Returns the miss if the error is local. "Host unreachable" counts as a failure, because the network reports a host
/// that is down in the same way.
pub(crate) fn local_miss(error: &io::Error) -> Option<Miss> {
    match error.kind() {
        io::ErrorKind::NetworkUnreachable | io::ErrorKind::NetworkDown => {
            return Some(Miss::NoRoute);
        }
        io::ErrorKind::AddrNotAvailable | io::ErrorKind::AddrInUse | io::ErrorKind::OutOfMemory => {
            return Some(Miss::Resources);
        }
        io::ErrorKind::PermissionDenied => return Some(Miss::Permission),
        _ => {}
    }
    match Errno::from_io_error(error)? {
        Errno::MFILE | Errno::NFILE | Errno::NOBUFS | Errno::NOMEM | Errno::AGAIN => {
            Some(Miss::Resources)
        }
        Errno::AFNOSUPPORT => Some(Miss::NoRoute),
        _ => None,
    }
}

/// Formats an error without the `(os error N)` suffix.
fn without_os_code(error: &io::Error) -> String {
    let text = error.to_string();
    match text.rfind(" (os error") {
        Some(end) => text[..end].to_lowercase(),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn io(errno: Errno) -> ProbeError {
        ProbeError::io(&io::Error::from(errno), Phase::Connecting, "10.0.0.1:80")
    }

    #[test]
    fn semantics_4_errors_of_the_target_are_failures() {
        for (errno, cause, reason) in [
            (Errno::CONNREFUSED, Cause::Refused, "connection refused by 10.0.0.1:80"),
            (Errno::CONNRESET, Cause::Closed, "connection reset by 10.0.0.1:80 while connecting"),
            (Errno::TIMEDOUT, Cause::TimedOut, "timed out while connecting (10.0.0.1:80)"),
            (Errno::HOSTUNREACH, Cause::Unreachable, "host unreachable: 10.0.0.1:80"),
            (Errno::PROTO, Cause::Unreachable, "protocol error while connecting (10.0.0.1:80)"),
        ] {
            assert_eq!(io(errno), ProbeError::of(Attempt::new(Phase::Connecting, cause), reason));
        }
    }

    #[test]
    fn a_failure_depends_on_the_node_unless_the_peer_is_on_its_machine() {
        for (peer, depends) in [
            ("10.0.0.1:80", true),
            ("2001:db8::1", true),
            ("https://shop.example", true),
            ("127.0.1.1:80", false),
            ("[::1]:80", false),
            ("::1", false),
            ("http://localhost:9090", false),
        ] {
            let error = ProbeError::timed_out(Phase::Waiting, peer).map_reason(|_| "late".into());
            assert_eq!(error.attempt().may_depend_on_node(), depends, "{peer}");
        }
    }

    #[test]
    fn semantics_4_local_errors_are_misses() {
        for (errno, miss) in [
            (Errno::NETUNREACH, Miss::NoRoute),
            (Errno::NETDOWN, Miss::NoRoute),
            (Errno::AFNOSUPPORT, Miss::NoRoute),
            (Errno::MFILE, Miss::Resources),
            (Errno::NFILE, Miss::Resources),
            (Errno::NOBUFS, Miss::Resources),
            (Errno::NOMEM, Miss::Resources),
            (Errno::ADDRNOTAVAIL, Miss::Resources),
            (Errno::PERM, Miss::Permission),
            (Errno::ACCESS, Miss::Permission),
        ] {
            assert!(
                matches!(io(errno), ProbeError::Missed { reason, .. } if reason == miss),
                "{errno:?}"
            );
        }
    }

    #[test]
    fn a_wrapped_error_is_called_ours_only_if_it_is_a_miss() {
        let message = |inner: io::Error| {
            let attempt = attempt_of(&io::Error::other(inner), Phase::Connecting, "10.0.0.1:80");
            with_blame("failed".to_owned(), attempt)
        };
        let lookup = |error| io::Error::other(ResolveError(error));
        assert!(message(Errno::NETUNREACH.into()).ends_with("check its routes"));
        assert!(message(lookup(ProbeError::missed(Miss::Resolver, ""))).ends_with("its resolver"));
        assert_eq!(message(Errno::CONNREFUSED.into()), "failed");
        assert_eq!(message(lookup(ProbeError::no_address(""))), "failed");
    }

    #[test]
    fn failure_takes_precedence_over_a_later_miss() {
        let refused_error = io(Errno::CONNREFUSED);
        let no_route = io(Errno::NETUNREACH);
        assert_eq!(refused_error.clone().or_later(no_route.clone()), refused_error);
        assert_eq!(no_route.or_later(refused_error.clone()), refused_error);
    }
}

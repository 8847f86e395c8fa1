//! Derives an attempt from the message of a 0.4.0 node, which sends no typed one.

use crate::attempt::{Attempt, Cause, Phase};

/// The words in which 0.4.0 reports that a check or source did not reach its target.
const CONNECTION_FAILURES: [&str; 17] = [
    "timed out",
    "while connecting",
    "connection refused",
    "connection reset",
    "connection closed",
    "cannot connect",
    "cannot reach",
    "cannot resolve",
    "unreachable",
    "no route",
    "no reply",
    "no response",
    "not respond",
    "packet loss",
    "requests were lost",
    "nxdomain",
    "has no address",
];

/// Returns the attempt behind the reason of a failed check or source.
#[must_use]
pub fn of_check(reason: &str) -> Attempt {
    let reason = reason.to_lowercase();
    if CONNECTION_FAILURES.iter().any(|words| reason.contains(words)) {
        return Attempt::new(Phase::Connecting, Cause::Unreachable);
    }
    Attempt::new(Phase::Waiting, Cause::BadResponse)
}

/// Returns the status in the error of a receiver or a remote write, such as `HTTP 409 Conflict`.
#[must_use]
pub fn http_status(reason: &str) -> Option<u16> {
    reason.strip_prefix("HTTP ")?.get(..3)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_old_nodes_are_classified() {
        assert_eq!(of_check("NXDOMAIN: db.example does not exist").cause, Cause::Unreachable);
        assert_eq!(of_check("GET http://shop.example/ returned 500").cause, Cause::BadResponse);
        assert_eq!(http_status("HTTP 409 Conflict: duplicate sample"), Some(409));
        assert_eq!(http_status("connection refused"), None);
    }
}

//! The reasons with which nodes up to version 0.4.0 reject a call that they have not run.

/// Returns true if the node has not registered any call yet.
#[must_use]
pub fn is_starting(reason: &str) -> bool {
    reason == "this node is starting"
}

/// Returns true if the node does not have the call. A reason that a handler passes on from a third node has a prefix.
#[must_use]
pub fn is_unsupported(reason: &str) -> bool {
    // Version 0.2.0 cannot decode a named call at all.
    let is_undecodable = reason.starts_with("the peer sent ")
        && reason.ends_with(" bytes that are no message of the protocol between nodes");
    is_undecodable || reason.starts_with("this node has no handler for the call `")
}

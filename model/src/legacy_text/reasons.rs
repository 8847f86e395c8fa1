//! Facts that version 0.4.0 and earlier give only in a resource's reason.

/// Returns true if the reason of a push check says that it has never reported.
#[must_use]
pub fn has_never_reported(reason: &str) -> bool {
    reason.starts_with("not checked yet")
        || reason.ends_with("; this check has never reported")
        // The wording of 0.2.0.
        || reason.ends_with(", and none before")
}

/// Returns true if the reason of a healthy port says that it has no link.
pub(crate) fn is_unused_port(reason: &str) -> bool {
    ["not connected", "disabled", "not present"].iter().any(|state| reason.starts_with(state))
}

//! The plan of an action, as an agent sends it.

/// Returns true if the plan's summary repeats the recommended values. Only that tells an agent of version 0.3.0 from
/// later ones: it would run its command without them.
#[must_use]
pub fn includes_changes(summary: &str, changes: &str) -> bool {
    summary.ends_with(changes)
}

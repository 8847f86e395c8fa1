//! A late report, which only the reason shows before [`crate::fault::FAULT_RULES`].

/// Returns true if a stale resource's reason is that of a late report.
pub(crate) fn is_overdue(reason: &str) -> bool {
    reason.contains("no report for ")
}

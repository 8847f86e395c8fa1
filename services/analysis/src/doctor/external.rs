//! Checks that the external store returns the samples that the cluster writes.

use api_types::doctor::DoctorCheckView;
use history::History;
use model::WallTime;

use super::check::{Check, Outcome, fix};

const EXTERNAL: Check =
    Check { name: "external_history", title: "External metric store", weight: 10, problem: "" };

/// Returns `None` without an external store.
pub(super) fn examine(history: &History) -> Option<DoctorCheckView> {
    let status = history.external_status()?;
    let has_passed = status.problems.is_empty();
    let confirmed = status.complete_until.filter(|time| Some(*time) > status.since);
    let state = match confirmed {
        _ if !has_passed => status.problems.join("; "),
        Some(time) => format!("it has all samples up to {}", WallTime(time)),
        None => return Some(EXTERNAL.view(Outcome::skipped("it has returned no new samples"))),
    };
    let queued = status.queued_bytes.div_ceil(1 << 10);
    let summary = format!("{state}; {queued} KiB are queued on this node");
    let text =
        "Check the store, and the URLs, credentials, tenant and labels in `history.external`.";
    Some(EXTERNAL.view(Outcome::single(has_passed, summary, fix(text, None, None))))
}

//! What the end of a plugin says of its target (SEMANTICS 4).

use std::process::ExitStatus;

use client::ProbeError;
use model::{Miss, Outcome, Severity};

/// Only WARNING and CRITICAL are the target's failures. By the guidelines for plugins 3, UNKNOWN, says that the plugin
/// itself could not do its work, and Icinga takes every other status and every signal for the same.
pub(super) fn of(program: &str, status: ExitStatus, text: &str) -> Result<Outcome, ProbeError> {
    let said = if text.is_empty() { "it said nothing" } else { text };
    let (severity, state) = match status.code() {
        Some(0) => return Ok(Outcome::Passed { message: without_state(text, "OK").to_owned() }),
        Some(1) => (Severity::Warning, "WARNING"),
        Some(2) => (Severity::Critical, "CRITICAL"),
        Some(3) => {
            return Err(unknown(format!(
                "{program} cannot tell: {}",
                without_state(said, "UNKNOWN")
            )));
        }
        _ => return Err(unknown(format!("{program} ended ({status}): {said}"))),
    };
    Ok(Outcome::Failed { severity, reason: without_state(said, state).to_owned() })
}

fn unknown(detail: String) -> ProbeError {
    ProbeError::missed(Miss::Crashed, detail)
}

/// The text without a state at its begin, as in `CRITICAL - no answer`, because the state is shown beside it.
fn without_state<'a>(text: &'a str, state: &str) -> &'a str {
    let rest = text.strip_prefix(state).map(str::trim_start);
    let rest = rest.and_then(|rest| rest.strip_prefix(['-', ':'])).map(str::trim_start);
    rest.filter(|rest| !rest.is_empty()).unwrap_or(text)
}

//! Text matching for the results that 0.4.0 has stored.

use model::WallTime;

/// Returns the time that the result of an `agent` check names.
pub(crate) fn silent_since(result: &str) -> Option<WallTime> {
    let (_, rest) = result.split_once("silent since ")?;
    WallTime::parse_rfc3339(rest.split_inclusive('Z').next()?)
}

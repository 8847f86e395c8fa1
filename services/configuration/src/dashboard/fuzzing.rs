//! The property that the fuzz target `grafana` checks.

use serde_json::Value;

use super::normalize;

/// Asserts that any JSON is rejected, or converted to a valid dashboard that is not taken for Grafana's again.
///
/// # Panics
/// If a property is violated.
pub fn grafana(bytes: &[u8]) {
    let Ok(document) = serde_json::from_slice::<Value>(bytes) else { return };
    let Ok(converted) = config::grafana::convert(document) else { return };
    assert!(!config::grafana::is_export(&converted), "{converted}");
    if let Err(problems) = normalize(&converted) {
        panic!("{problems:?} in {converted}");
    }
}

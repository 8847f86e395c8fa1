//! Kinds that exist but are not compiled into this build. Their error explains how to enable them, instead of "unknown
//! key".

use model::decode::{Problems, child};
use serde_json::Value;

/// The name and the error message of each kind of check, source or sink that a build leaves out.
pub type Omitted<'a> = &'a [(&'static str, String)];

/// Reports the omitted kind that is a key of `value`. Returns true if there is one.
pub(crate) fn reject(
    omitted: Omitted<'_>,
    value: &Value,
    pointer: &str,
    problems: &Problems,
) -> bool {
    let found = omitted.iter().find(|(kind, _)| value.get(kind).is_some());
    found.inspect(|(kind, message)| problems.report(child(pointer, kind), message)).is_some()
}

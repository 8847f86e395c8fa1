//! Describes resources for people: by name and target instead of by id.
//!
//! Invariant: a stored text names other resources by id, because redaction finds them by it. Names are filled in after
//! redaction, for one reader.

use std::sync::Arc;

use alerts::replace_words;
use model::{CheckSpec, Owner, Resource, ResourceId};

/// Keys that name the target in the various check kinds, the most specific first.
const TARGET_KEYS: [&str; 5] = ["url", "address", "host", "name", "server"];
/// An agent has the name of its host, and a source often that of its cluster. Only the id tells them apart.
const QUALIFYING_PREFIXES: [&str; 2] = ["agent:", "source:"];
/// The id of the source whose resources come from service profiles.
pub(crate) const PROFILE_SOURCE: &str = "source:profiles";

/// Returns the words for a resource in a notification or report.
///
/// A discovered name such as `api` or `eth0` is ambiguous, so it keeps the id, which says where the resource is.
#[must_use]
pub fn name(resource: &Resource) -> String {
    let id = resource.id().as_str();
    let name = resource.spec.name.as_str();
    // The author of a profile has written a name that says where the resource is.
    if has_given_name(resource) || is_of_profile(resource) {
        name.to_owned()
    } else if id.contains(name) {
        id.to_owned()
    } else {
        format!("{name} ({id})")
    }
}

pub(crate) fn is_of_profile(resource: &Resource) -> bool {
    matches!(&resource.identity.owner, Owner::Source(source) if source == PROFILE_SOURCE)
}

/// Replaces the ids in a text with the names that people gave. `lookup` must find only resources that the reader may see.
pub fn replace_ids(text: &mut String, lookup: &dyn Fn(&ResourceId) -> Option<Arc<Resource>>) {
    replace_words(text, |before, word, _| {
        // An id without a colon cannot be told from a word, and one in a URL or a command must keep working.
        let stands_alone = before.is_empty() || before.ends_with([' ', '(']);
        if !word.contains(':') || !stands_alone || before.matches('`').count() % 2 == 1 {
            return None;
        }
        let resource = lookup(&word.parse().ok()?)?;
        has_given_name(&resource).then(|| resource.spec.name.clone())
    });
}

/// Returns the URL, address or name that a check probes, without credentials.
#[must_use]
pub fn target(check: &CheckSpec) -> Option<String> {
    if !check.is_probed() {
        return None;
    }
    let document = check.document();
    let own = TARGET_KEYS.iter().find_map(|key| document[key].as_str());
    own.or_else(|| document["steps"][0]["url"].as_str()).map(model::redact::url)
}

fn has_given_name(resource: &Resource) -> bool {
    let id = resource.id().as_str();
    !matches!(resource.identity.owner, Owner::Source(_))
        && !QUALIFYING_PREFIXES.iter().any(|prefix| id.starts_with(prefix))
}

//! The property that the fuzz target `lifecycle_messages` checks.

use std::collections::BTreeSet;

use kit::source::ResourceLookup;
use model::{Kinds, ResourceId, ResourceSpec, ResourceType};
use serde_json::{Map, json};

use crate::changes::{Changes, Templates};

/// Folds one message per line, with a template for `http` checks, which must be among `kinds`.
///
/// # Panics
///
/// A message has changed more of the URL than its variable, or the changes disagree with the existing resources.
pub fn messages(bytes: &[u8], kinds: Kinds) {
    let url = "http://${metadata.cluster_name}.test/";
    let web = json!({"type": "CONTAINER", "name": "${user_id}", "check": {"http": {"url": url}}});
    let source = ResourceSpec::fed(ResourceId::of_source("s"), ResourceType::Service, "s", "");
    let templates = Templates::new(&source, Map::from_iter([("web".to_owned(), web)]), kinds);
    let (mut changes, mut existing) = (Changes::default(), BTreeSet::new());
    for line in bytes.split(|byte| *byte == b'\n') {
        let _ = changes.add(line, "", "", &templates, &mut existing);
    }
    assert!(changes.resources.keys().eq(&existing));
    assert!(changes.pauses.iter().all(|(id, is_paused)| *is_paused && existing.contains(id)));
    for found in changes.resources.values() {
        let ResourceLookup::Checked(spec) = found else { panic!("{found:?} never existed") };
        let check = spec.check.document();
        let host = check["url"]
            .as_str()
            .and_then(|url| url.strip_prefix("http://")?.strip_suffix(".test/"));
        assert!(
            host.is_some_and(|host| !host.contains(['/', '\\', '@', ':', '?', '#'])),
            "{check}"
        );
    }
}

//! Describes a change to the admin who approves it. Only names appear, because values can be secrets.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Change;

impl Change {
    /// Returns the version that the change replaces.
    #[must_use]
    pub fn base_version(&self) -> u64 {
        self.view.version
    }

    /// Returns the totals, and then a line for each setting, object and resource that changes.
    #[must_use]
    pub fn describe(&self) -> Vec<String> {
        let view = &self.view;
        let mut lines = vec![format!(
            "resources: {} added, {} changed, {} removed; other objects: {} added, changed or removed",
            view.added.count(),
            view.changed.count(),
            view.removed.count(),
            view.objects.len()
        )];
        lines.extend(self.changed_keys.iter().map(|key| format!("changed settings in {key}")));
        lines.extend(view.objects.iter().cloned());
        lines.extend(view.adopted.iter().map(|name| format!("taken over from the API: {name}")));
        for (verb, ids) in
            [("removed", &view.removed), ("changed", &view.changed), ("added", &view.added)]
        {
            lines.extend(ids.first().iter().map(|id| format!("{verb} resource {id}")));
        }
        lines
    }
}

/// Returns the keys of the first two levels whose values differ, such as `alerts.route`.
pub(super) fn changed_keys(before: &Value, after: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    for section in differing_keys(before, after) {
        let keys = differing_keys(&before[section], &after[section]);
        if keys.is_empty() {
            paths.push(section.to_owned());
        }
        paths.extend(keys.iter().map(|key| format!("{section}.{key}")));
    }
    paths
}

fn differing_keys<'a>(before: &'a Value, after: &'a Value) -> BTreeSet<&'a str> {
    let keys = [before, after].into_iter().filter_map(Value::as_object).flat_map(|map| map.keys());
    keys.map(String::as_str).filter(|key| before[*key] != after[*key]).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn changed_settings_are_named_without_their_values() {
        let before = json!({"alerts": {"global": {"key": "a"}, "route": 1}, "links": [1]});
        let after = json!({"alerts": {"global": {"key": "b"}, "route": 1}, "defaults": {"ttl": 1}});
        assert_eq!(changed_keys(&before, &after), ["alerts.global", "defaults.ttl", "links"]);
    }
}

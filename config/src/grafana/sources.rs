//! Recognises the data sources that do not speak PromQL. The node stands in for all that do.

use std::collections::BTreeMap;

use serde_json::Value;

/// The plugin of each input and variable that names a data source.
pub(super) struct Sources(BTreeMap<String, String>);

impl Sources {
    pub(super) fn new(inputs: &[Value], variables: &[Value]) -> Self {
        let mut plugins = BTreeMap::new();
        for (list, key) in [(inputs, "pluginId"), (variables, "query")] {
            for item in list.iter().filter(|item| item["type"] == "datasource") {
                if let (Some(name), Some(plugin)) = (item["name"].as_str(), item[key].as_str()) {
                    plugins.insert(name.to_owned(), plugin.to_owned());
                }
            }
        }
        Self(plugins)
    }

    /// Returns the plugin of a data source that does not speak PromQL. `source` is a name, or has a `type` and a `uid`.
    pub(super) fn foreign<'a>(&'a self, source: &'a Value) -> Option<&'a str> {
        let name = source.as_str().or(source["uid"].as_str()).unwrap_or_default();
        let variable = name.trim_matches(['$', '{', '}', '[', ']']);
        let declared = self.0.get(variable).filter(|_| variable != name).map(String::as_str);
        // Loki's queries have the same keys as those of Prometheus, and a bare name is all that old files record.
        let named = name.to_ascii_lowercase().contains("loki").then_some("loki");
        let plugin = declared.or(source["type"].as_str()).or(named)?;
        let speaks_promql = plugin.contains("prometheus")
            || ["victoriametrics-datasource", "victoriametrics-metrics-datasource"]
                .contains(&plugin);
        // These leave the choice to each query.
        let is_neutral = ["", "datasource", "mixed"].contains(&plugin);
        (!speaks_promql && !is_neutral).then_some(plugin)
    }
}

//! Warns about saved objectives and status pages that select no resource, which is usually a misspelt label.

use std::collections::BTreeSet;

use model::ResourceSpec;

use crate::{
    Active, Configuration,
    kind::{self, Kind},
    references::resources,
};

impl Configuration {
    /// Returns the warnings for the objects of a kind with these names. Blocks.
    pub(super) fn empty_selections(
        &self,
        after: &Active,
        kind: &Kind,
        names: &BTreeSet<&str>,
    ) -> Vec<String> {
        let find = if kind == kind::OBJECTIVES {
            of_objectives
        } else if kind == kind::STATUS_PAGES {
            of_status_pages
        } else {
            return Vec::new();
        };
        let rows: Vec<_> = resources(self.shards()).collect();
        let specs: Vec<&ResourceSpec> = rows.iter().map(|row| &*row.spec).collect();
        find(after, names, &specs)
    }
}

fn of_objectives(after: &Active, names: &BTreeSet<&str>, specs: &[&ResourceSpec]) -> Vec<String> {
    let mut warnings = Vec::new();
    for objective in &after.settings.alerts.objectives {
        let name = objective.name.as_str();
        let is_selected =
            |spec: &&ResourceSpec| objective.selects(spec.resource_type, spec.all_labels());
        if names.contains(name) && objective.ratio.is_none() && !specs.iter().any(is_selected) {
            warnings
                .push(format!("the objective {name} selects no resource now, so it cannot alert"));
        }
    }
    warnings
}

fn of_status_pages(after: &Active, names: &BTreeSet<&str>, specs: &[&ResourceSpec]) -> Vec<String> {
    let mut warnings = Vec::new();
    for page in after.settings.status_pages.iter().filter(|page| names.contains(page.name())) {
        let name = page.name();
        for selector in page.unmatched_selectors(specs) {
            warnings
                .push(format!("`{selector}` in the status page {name} selects no resource now"));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use model::ResourceType;
    use serde_json::json;

    use super::*;
    use crate::{active::Layers, testing::BUILD};

    #[test]
    fn only_saved_objects_that_select_nothing_in_their_scope_get_a_warning() {
        let files = json!({
            "alerts": {"objectives": [
                {"name": "right", "selector": "app=shop", "target_percent": 99},
                {"name": "typo", "selector": "app=shpo", "target_percent": 99},
                {"name": "unsaved", "selector": "app=shpo", "target_percent": 99},
                {"name": "ratio", "errors": "failed_total", "total": "all_total", "target_percent": 99},
            ]},
            "status_pages": [
                {"name": "right", "selector": "app=shop"},
                {"name": "typo", "components": [{"name": "Web", "selector": "app=shpo"}]},
                {"name": "unsaved", "selector": "app=shpo"},
                {"name": "bank", "scope": "team=bank", "selector": "app=shop"},
            ],
        });
        let active = Active::new(&BUILD, None, Layers { files, ..Layers::default() });
        let mut spec = ResourceSpec::fed("host:a".parse().unwrap(), ResourceType::Host, "a", "");
        spec.labels.insert("app", "shop".into());
        let names = BTreeSet::from(["right", "typo", "ratio", "bank"]);

        assert_eq!(
            of_objectives(&active, &names, &[&spec]),
            ["the objective typo selects no resource now, so it cannot alert"]
        );
        let mut warnings = of_status_pages(&active, &names, &[&spec]);
        warnings.sort();
        assert_eq!(
            warnings,
            [
                "`app=shop` in the status page bank selects no resource now",
                "`app=shpo` in the status page typo selects no resource now",
            ]
        );
    }
}

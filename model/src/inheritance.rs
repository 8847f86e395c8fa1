//! A discovered resource belongs to the team of its source, unless it names a team itself.
//!
//! Invariant: only scopes and adjustments see inherited labels. Other selectors, events, series and fingerprints have a
//! resource's own labels, so a change of its owner restarts nothing.

use std::borrow::Cow;

use crate::{
    Labels, Resource, ResourceSpec,
    selector::{Requirement, Selector},
};

/// First rules version whose nodes store [`ResourceSpec::inherited`].
pub const INHERITANCE_RULES: u32 = 9;

/// The labels of a resource, with those that it inherits.
#[derive(Debug, Clone, Copy)]
pub struct ResourceLabels<'a> {
    own: &'a Labels,
    inherited: Option<&'a Labels>,
}

impl<'a> ResourceLabels<'a> {
    /// Combines them. An own label hides an inherited one with the same key.
    #[must_use]
    pub fn new(own: &'a Labels, inherited: &'a Labels) -> Self {
        Self { own, inherited: (!inherited.is_empty()).then_some(inherited) }
    }

    /// Returns the resource's own labels.
    #[must_use]
    pub fn own(self) -> &'a Labels {
        self.own
    }

    /// Returns the value of an own or inherited label.
    #[must_use]
    pub fn get(self, key: &str) -> Option<&'a str> {
        let value = self.own.get(key).or_else(|| self.inherited?.get(key));
        value.map(|value| &**value)
    }

    /// Returns the own and the inherited labels together.
    #[must_use]
    pub fn merged(self) -> Cow<'a, Labels> {
        let Some(inherited) = self.inherited else { return Cow::Borrowed(self.own) };
        let all = inherited.iter().chain(self.own.iter());
        Cow::Owned(all.map(|(key, value)| (key, value.clone())).collect())
    }

    /// Returns true if the resource is in the scope.
    #[must_use]
    pub fn is_within(self, scope: &Selector) -> bool {
        scope.requirements().iter().all(|one| one.accepts(self.get(one.key())))
    }

    /// Returns true if the selector of an author with this scope selects the resource. It may repeat the scope, whose
    /// requirements an inherited label meets too.
    #[must_use]
    pub fn is_selected_by(self, selector: &Selector, scope: &Selector) -> bool {
        let is_met =
            |one: &Requirement| one.matches(self.own) || scope.requirements().contains(one);
        selector.requirements().iter().all(is_met) && self.is_within(scope)
    }
}

/// For something that inherits nothing.
impl<'a> From<&'a Labels> for ResourceLabels<'a> {
    fn from(own: &'a Labels) -> Self {
        Self { own, inherited: None }
    }
}

impl Selector {
    /// Returns true if the resource is in this scope. For a user's selector, call [`Self::matches`].
    #[must_use]
    pub fn contains(&self, spec: &ResourceSpec) -> bool {
        spec.all_labels().is_within(self)
    }
}

impl ResourceSpec {
    /// Returns its own and its inherited labels.
    #[must_use]
    pub fn all_labels(&self) -> ResourceLabels<'_> {
        ResourceLabels::new(&self.labels, &self.inherited)
    }

    /// See [`Resource::owner_labels`].
    #[must_use]
    pub fn owner_labels(&self) -> Cow<'_, Labels> {
        self.all_labels().merged()
    }

    /// Returns the labels that it inherits from a source with these labels.
    #[must_use]
    pub fn inheritance_from(&self, source: &Labels) -> Labels {
        let missing = source.iter().filter(|(key, _)| !self.labels.contains_key(key));
        missing.map(|(key, value)| (key, value.clone())).collect()
    }
}

impl Resource {
    /// Returns the labels that decide its owner: its own, and those of its source where it has none with that key. To
    /// match a scope without a copy, call [`Selector::contains`].
    #[must_use]
    pub fn owner_labels(&self) -> Cow<'_, Labels> {
        self.spec.owner_labels()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{ResourceType, WallTime, schema_evolution, uptime::RemovedResource};

    fn encoded(value: &impl serde::Serialize) -> Vec<u8> {
        postcard::to_vec(value).unwrap()
    }

    fn labels(text: &str) -> Labels {
        let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
        pairs.map(|(key, value)| (key, value.into())).collect()
    }

    fn selector(text: &str) -> Selector {
        text.parse().unwrap()
    }

    fn pod(own: &str, source: &str) -> ResourceSpec {
        let id = "pod:prod:web:a".parse().unwrap();
        let mut spec = ResourceSpec::fed(id, ResourceType::KubernetesPod, "a", "pods");
        spec.labels = labels(own);
        spec.inherited = spec.inheritance_from(&labels(source));
        spec
    }

    #[test]
    fn a_resource_belongs_to_the_team_of_its_source_unless_it_names_one() {
        let unnamed = pod("app=web", "team=shop");
        let named = pod("team=bank", "team=shop");

        assert!(selector("team=shop,app=web").contains(&unnamed));
        assert!(!selector("!team").contains(&unnamed));
        assert!(selector("team=bank").contains(&named) && !selector("team=shop").contains(&named));
        assert!(named.inherited.is_empty());
        let row = Resource::detached(Arc::new(unnamed));
        assert_eq!(*row.owner_labels(), labels("app=web,team=shop"));
        assert_eq!(row.spec.to_json()["labels"], serde_json::json!({"app": "web"}));
    }

    #[test]
    fn the_record_of_a_removed_resource_grows_only_if_it_inherits() {
        let mut removed = RemovedResource {
            id: "pod:prod:web:a".parse().unwrap(),
            resource_type: ResourceType::KubernetesPod,
            labels: labels("app=web"),
            removed_at: WallTime(1),
            marks: Vec::new(),
            inherited: Labels::default(),
        };
        let RemovedResource { id, resource_type, labels: own, removed_at, marks, .. } = &removed;
        let released = encoded(&(id, resource_type, own, removed_at, marks));
        assert_eq!(encoded(&removed), released);
        assert!(schema_evolution::read::<RemovedResource>(&released).unwrap().inherited.is_empty());

        removed.inherited = labels("team=shop");
        let stored: RemovedResource = schema_evolution::read(&encoded(&removed)).unwrap();
        assert!(stored.all_labels().is_within(&selector("team=shop")));
    }

    #[test]
    fn only_the_scope_in_a_selector_sees_inherited_labels() {
        let spec = pod("app=web", "team=shop,env=prod");
        for (written, scope, expected) in [
            ("app=web,team=shop", "team=shop", true),
            ("app=db,team=shop", "team=shop", false),
            ("env=prod,team=shop", "team=shop", false),
            ("app=web,team=bank", "team=bank", false),
            ("app=web", "", true),
            ("env=prod", "", false),
        ] {
            let found = spec.all_labels().is_selected_by(&selector(written), &selector(scope));
            assert_eq!(found, expected, "{written} within {scope}");
        }
    }
}

//! The limits that keep one team from exhausting the cluster.

use model::{
    kind::{Key, Table, ValueType},
    resource,
};

use crate::{Labels, Scope, label_name};

const DEFAULT_SERIES: usize = 100_000;

const QUOTA: &[Key] = &[
    Key::new(
        "scope",
        Scope::KEY.value_type,
        "The team's label selector. Without it, the limits apply to each team that has no entry.",
    ),
    Key::new(
        "resources",
        ValueType::Integer(0, 10_000_000),
        "The maximum number of resources. By default, only the cluster's limit applies.",
    ),
    Key::new(
        "series",
        ValueType::Integer(0, 1_000_000_000),
        "The maximum number of active series. The default is 100,000.",
    ),
];

#[derive(Debug, Clone, PartialEq, Eq)]
struct Quota {
    scope: Scope,
    resources: Option<usize>,
    series: Option<usize>,
}

/// The section `quotas`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Quotas(Vec<Quota>);

impl Quotas {
    /// The declaration of the section.
    pub const KEY: Key = Key::new(
        "quotas",
        ValueType::List(1_000, &ValueType::Object(QUOTA)),
        "Limits on what callers and rules with a selector may add.",
    );

    /// Decodes the section from the table that contains [`Self::KEY`].
    #[must_use]
    pub fn decode(root: &Table<'_>) -> Self {
        let quota = |table: &Table<'_>| {
            Some(Quota {
                scope: Scope::decode(table),
                resources: table.get("resources"),
                series: table.get("series"),
            })
        };
        Self(root.each(Self::KEY.name, quota))
    }

    /// Adds to the target of a check those labels of its resource by which a listed team selects it. Other labels are
    /// left out, because each change of them would start new series.
    #[must_use]
    pub fn label_target(&self, target: &Labels, resource: &resource::Labels) -> Labels {
        let selectors = self.0.iter().map(|quota| quota.scope.selector());
        let mut labels = target.clone();
        for selector in selectors.filter(|selector| selector.matches(resource)) {
            for key in selector.keys() {
                let name = label_name(key);
                if let Some(value) = resource.get(key)
                    && target.get(&name).is_empty()
                {
                    labels = labels.with(&name, value);
                }
            }
        }
        labels
    }

    /// Returns the limits for a writer with this scope: the resources to count, and their maximum number.
    #[must_use]
    pub fn resources(&self, writer: &Scope) -> Vec<(Scope, usize)> {
        self.limits(writer, |quota| quota.resources, None)
    }

    /// Returns the limits for a writer with this scope: the series to count, and their maximum number.
    #[must_use]
    pub fn series(&self, writer: &Scope) -> Vec<(Scope, usize)> {
        self.limits(writer, |quota| quota.series, Some(DEFAULT_SERIES))
    }

    fn limits(
        &self,
        writer: &Scope,
        limit: fn(&Quota) -> Option<usize>,
        built_in: Option<usize>,
    ) -> Vec<(Scope, usize)> {
        if writer.is_all() {
            return Vec::new();
        }
        let applying = self.0.iter().filter(|quota| quota.scope.contains(writer));
        let applying = applying.filter_map(|quota| Some((quota.scope.clone(), limit(quota)?)));
        let (defaults, own): (Vec<_>, Vec<_>) = applying.partition(|(scope, _)| scope.is_all());
        if !own.is_empty() {
            return own;
        }
        let default = defaults.first().map(|(_, limit)| *limit).or(built_in);
        default.map(|limit| (writer.clone(), limit)).into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_gets_only_the_labels_by_which_a_listed_team_selects_its_resource() {
        let scope = "team=data,job".parse().unwrap();
        let quotas = Quotas(vec![Quota { scope, resources: None, series: None }]);
        let target = Labels::of([("job", "postgres")]);
        let labelled = |team: &str| {
            let labels = serde_json::json!({"team": team, "job": "other", "rack": "a"});
            quotas.label_target(&target, &serde_json::from_value(labels).unwrap())
        };
        assert_eq!(labelled("data"), target.with("team", "data"));
        assert_eq!(labelled("shop"), target);
    }

    #[test]
    fn a_narrower_token_counts_against_its_team() {
        let scope = |text: &str| text.parse::<Scope>().unwrap();
        let quota = |text, resources| Quota {
            scope: scope(text),
            resources: Some(resources),
            series: None,
        };
        let quotas = Quotas(vec![quota("", 5), quota("team=shop", 9)]);
        assert_eq!(quotas.resources(&scope("team=shop,env=test")), [(scope("team=shop"), 9)]);
        assert_eq!(quotas.resources(&scope("team=bank")), [(scope("team=bank"), 5)]);
        assert_eq!(quotas.series(&scope("team=shop")), [(scope("team=shop"), DEFAULT_SERIES)]);
        assert_eq!(quotas.resources(&Scope::ALL), []);
    }
}

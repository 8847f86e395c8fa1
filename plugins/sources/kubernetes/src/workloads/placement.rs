//! The nodes that a DaemonSet targets, by the node selector, node affinity and tolerations of its pods.

use model::Labels;
use serde::Deserialize;

use crate::{
    Object,
    nodes::{Node, Taint},
    object::nullable,
};

/// Prefix of the taints that reflect a node's state. The controller tolerates most of them for every DaemonSet.
const STATE_TAINTS: &str = "node.kubernetes.io/";

/// The scheduling constraints of a pod spec.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Placement {
    node_name: Box<str>,
    #[serde(deserialize_with = "nullable")]
    node_selector: Labels,
    #[serde(deserialize_with = "nullable")]
    tolerations: Box<[Toleration]>,
    affinity: Affinity,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Toleration {
    /// An empty key or effect matches all.
    key: Box<str>,
    effect: Box<str>,
    operator: Box<str>,
    value: Box<str>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Affinity {
    node_affinity: NodeAffinity,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct NodeAffinity {
    #[serde(rename = "requiredDuringSchedulingIgnoredDuringExecution")]
    required: Option<NodeSelector>,
}

/// Matches a node if any term does.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct NodeSelector {
    node_selector_terms: Box<[Term]>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Term {
    match_expressions: Box<[Requirement]>,
    /// Requirements on `metadata.name`, the only supported field.
    match_fields: Box<[Requirement]>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Requirement {
    key: Box<str>,
    operator: Box<str>,
    values: Box<[Box<str>]>,
}

impl Placement {
    /// Returns true if the constraints allow a pod on this node.
    pub(super) fn targets(&self, node: &Object<Node>) -> bool {
        let required = self.affinity.node_affinity.required.as_ref();
        (self.node_name.is_empty() || *self.node_name == *node.name.short())
            && self.node_selector.iter().all(|(label, value)| node.labels.get(label) == Some(value))
            && required.is_none_or(|any| any.node_selector_terms.iter().any(|it| it.matches(node)))
            && node.spec.taints.iter().all(|taint| self.tolerates(taint))
    }

    fn tolerates(&self, taint: &Taint) -> bool {
        let matches = |toleration: &Toleration| {
            (toleration.key.is_empty() || toleration.key == taint.key)
                && (toleration.effect.is_empty() || toleration.effect == taint.effect)
                && (&*toleration.operator == "Exists" || toleration.value == taint.value)
        };
        &*taint.effect == "PreferNoSchedule"
            || taint.key.starts_with(STATE_TAINTS)
            || self.tolerations.iter().any(matches)
    }
}

impl Term {
    fn matches(&self, node: &Object<Node>) -> bool {
        let by_label = |it: &Requirement| it.matches_labels(&node.labels);
        let is_empty = self.match_expressions.is_empty() && self.match_fields.is_empty();
        !is_empty
            && self.match_expressions.iter().all(by_label)
            && self.match_fields.iter().all(|it| it.matches(Some(node.name.short())))
    }
}

impl Requirement {
    pub(crate) fn matches_labels(&self, labels: &Labels) -> bool {
        self.matches(labels.get(&self.key).map(|value| &**value))
    }

    fn matches(&self, own: Option<&str>) -> bool {
        let is_listed = self.values.iter().any(|value| Some(&**value) == own);
        let number = |text: &str| text.parse::<i64>().ok();
        let numbers = own.and_then(number).zip(self.values.first().and_then(|it| number(it)));
        match &*self.operator {
            "In" => is_listed,
            "NotIn" => !is_listed,
            "Exists" => own.is_some(),
            "DoesNotExist" => own.is_none(),
            "Gt" => numbers.is_some_and(|(own, bound)| own > bound),
            "Lt" => numbers.is_some_and(|(own, bound)| own < bound),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::object;

    fn targets(spec: Value, taints: &Value) -> bool {
        let metadata = json!({"name": "n1", "labels": {"pool": "gpu", "cards": "4"}});
        let node = object::<Node>(&json!({"metadata": metadata, "spec": {"taints": taints}}));
        serde_json::from_value::<Placement>(spec).unwrap().targets(&node)
    }

    #[test]
    fn node_affinity_is_applied() {
        for (field, key, operator, value, expected) in [
            ("matchExpressions", "pool", "In", "gpu", true),
            ("matchExpressions", "pool", "NotIn", "gpu", false),
            ("matchExpressions", "zone", "NotIn", "a", true),
            ("matchExpressions", "zone", "Exists", "", false),
            ("matchExpressions", "pool", "DoesNotExist", "", false),
            ("matchExpressions", "cards", "Gt", "3", true),
            ("matchExpressions", "cards", "Lt", "3", false),
            ("matchFields", "metadata.name", "In", "n2", false),
        ] {
            let term = json!({field: [{"key": key, "operator": operator, "values": [value]}]});
            let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}});
            let spec = json!({"affinity": {"nodeAffinity": required}});
            assert_eq!(targets(spec, &json!([])), expected, "{key} {operator} {value}");
        }
    }

    #[test]
    fn toleration_must_match_value_and_effect() {
        let taint = |effect| json!([{"key": "team", "value": "ml", "effect": effect}]);
        for (toleration, expected) in [
            (json!({"key": "team", "value": "ml"}), true),
            (json!({"key": "team", "value": "web"}), false),
            (json!({"operator": "Exists", "effect": "NoExecute"}), false),
        ] {
            let spec = json!({"tolerations": [toleration]});
            assert_eq!(targets(spec, &taint("NoSchedule")), expected, "{toleration}");
        }
        assert!(targets(json!({}), &taint("PreferNoSchedule")));
    }
}

//! API representation of a resource.

mod check;
mod faults;
mod fields;

use std::{borrow::Cow, collections::BTreeMap};

use api_types::{
    problem::FieldView,
    resources::{
        PendingView, ResourceChange, ResourceView, SuppressedBy,
        metrics::MetricsView,
        policy::{FlappingView, ThresholdView},
    },
    schema::name_of,
};
use model::{Kinds, Owner, Policy, Resource, machine::Membership};
use raft::{DeclareOutcome, Row};

pub(crate) use check::schemas as check_schemas;
pub(crate) use faults::{ended_faults, open_faults};
pub(crate) use fields::Fields;

fn resource_change(outcome: DeclareOutcome) -> ResourceChange {
    match outcome {
        DeclareOutcome::Created => ResourceChange::Created,
        DeclareOutcome::Replaced => ResourceChange::Changed,
        DeclareOutcome::Unchanged => ResourceChange::Unchanged,
    }
}

pub(crate) fn resource_view(row: &Row, kinds: Kinds) -> ResourceView<'_> {
    let (spec, state) = (&row.resource.spec, &row.resource.state);
    let identity = &row.resource.identity;
    // Clients write this view back, and a node of version 0.4.0 would reject the keys that came with faults.
    let tracked = state.health.tracks_faults().then_some(&*row.resource);
    ResourceView {
        resource_id: spec.id.as_str().into(),
        resource_type: spec.resource_type.as_str().into(),
        name: Cow::Borrowed(&spec.name),
        namespace: spec.namespace.as_deref().map(Cow::from),
        cluster_id: spec.cluster_id.as_deref().map(Cow::from),
        labels: Cow::Borrowed(&spec.labels),
        region: spec.region.as_deref().map(Cow::from),
        probe_region: spec.probe_region.as_deref().map(Cow::from),
        confirm: spec.skips_confirmation.then_some(false),
        probe_agent: spec.probe_agent.as_deref().map(Cow::from),
        machine: spec.machine.as_ref().map(Membership::to_json),
        machine_name: None,
        health_status: row.resource.status().as_str().into(),
        reason: state.health.reason(),
        reason_code: tracked.map(|resource| resource.reason_code().as_str().into()),
        faults: tracked.map(open_faults),
        ended_faults: ended_faults(&row.resource),
        never_observed: tracked.is_some_and(Resource::is_never_observed).then_some(true),
        metrics: MetricsView::of(&state.metrics),
        last_updated: state.last_updated,
        health_since: state.health_since,
        sequence: state.sequence,
        incarnation: identity.incarnation.to_string(),
        generation: identity.generation.0,
        revision: row.resource.revision(),
        shard: row.shard,
        term: row.term,
        managed_by: identity.owner.to_string(),
        declared_in: declared_in(&row.resource).map(Cow::from),
        check: check::displayed(kinds, &spec.check),
        // Clients write this view back, and a node of version 0.3.0 would reject these two keys.
        check_kind: None,
        target: None,
        interval: spec.interval,
        timeout: spec.timeout,
        failures: spec.policy.failures,
        successes: spec.policy.successes,
        stale_after: spec.policy.stale_after,
        thresholds: thresholds(&spec.policy),
        flapping: spec.policy.flapping.map(FlappingView::from),
        description: spec.description.as_deref().map(Cow::from),
        depends_on: spec.depends_on.iter().map(|id| id.as_str().into()).collect(),
        depends_on_any: spec.depends_on_any.iter().map(|id| id.as_str().into()).collect(),
        problems: spec.warnings(kinds).iter().map(FieldView::from).collect(),
        suppressed_by: state.suppressed_by.as_ref().map(|(id, revision)| SuppressedBy {
            resource_id: id.as_str().into(),
            revision: *revision,
        }),
        pending: row.resource.pending().into_iter().map(PendingView::from).collect(),
        not_monitored: row.resource.not_monitored(kinds),
        stale_since: row.stale_since,
        change: None,
        ping_url: None,
    }
}

pub(crate) fn declared_in(resource: &Resource) -> Option<&'static str> {
    let spec = &resource.spec;
    let is_enrolled =
        spec.check.kind() == "agent" || spec.check.kind() == "host" && spec.probe_agent.is_some();
    match resource.identity.owner {
        Owner::Config => Some("file"),
        Owner::Applied => Some("config apply"),
        Owner::Api => is_enrolled.then_some("agent"),
        Owner::Source(_) => None,
    }
}

/// Adds the effect of a declaration, for the response to it.
pub(crate) fn with_change(view: ResourceView<'_>, outcome: DeclareOutcome) -> ResourceView<'_> {
    ResourceView { change: Some(name_of(resource_change(outcome))), ..view }
}

fn thresholds(policy: &Policy) -> BTreeMap<Cow<'_, str>, ThresholdView> {
    policy
        .thresholds
        .iter()
        .map(|(metric, limits)| (metric.as_str().into(), limits.into()))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{ResourceSpec, ResourceType, ShardId, Term, fault::FAULT_RULES};
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_that_an_older_node_would_reject_are_omitted_until_all_nodes_know_them() {
        for (rules, is_shown) in [(FAULT_RULES - 1, false), (FAULT_RULES, true)] {
            let spec = ResourceSpec::fed("host:a".parse().unwrap(), ResourceType::Host, "a", "all");
            let mut resource = Resource::detached(Arc::new(spec));
            resource.state.health.set_rules(rules);
            let resource = Arc::new(resource);
            let row = Row { resource, shard: ShardId(0), term: Term(1), stale_since: None };
            let view = json!(resource_view(&row, Kinds::default()));
            for key in ["reason_code", "faults", "never_observed"] {
                assert_eq!(view.get(key).is_some(), is_shown, "{key} under rules {rules}");
            }
        }
    }
}
